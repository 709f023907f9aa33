"""Imitates upgrade.yml without variables, started each morning in place of apt's timer.

As the real play does, it reboots each node on which it has installed anything, leaves no version
out, and stops at the first node or application that fails. The next morning it runs again.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Generator, Iterator
from contextlib import suppress
from fnmatch import fnmatchcase
from typing import TYPE_CHECKING, Final

from tests.fleet import maintenance
from tests.fleet.agenda import DAY, HOUR, MINUTE
from tests.fleet.hosts import Host
from tests.fleet.pods import App
from tests.fleet.rebooters import is_reboot_due
from trialboot.cli.may_reboot import HELD_BACK, SERVER_WAITS, STOPPED
from trialboot.core.status_enums import Outcome, Phase
from trialboot.core.verdict import does_work_fail

if TYPE_CHECKING:
    from tests.fleet.apt import AptSite

_TURN_TIMEOUT: Final = 26 * HOUR
_LENDS_AFTER: Final = 5 * MINUTE
"""A drained node that waits longer for its reboot takes pods again meanwhile."""
_WATCH: Final = 5 * MINUTE
_APPLICATIONS_MAY_FAIL: Final = 10 * MINUTE


class _StopError(Exception):
    """The play stops, and leaves the later nodes alone."""


class _RollbackWaitsError(_StopError):
    """It first reboots the nodes that wait for their rollback."""


class DrainingPlay:
    def __init__(self, site: AptSite, first_run: float) -> None:
        self._site = site
        self.stopped_by = ""
        """Why the last run has stopped; empty if it has not."""
        self._is_running = False
        self._to_reboot: dict[Host, int] = {}
        """The boot in which the play has installed something on each host."""
        self._old_faults: dict[Host, frozenset[str]] = {}
        """What each host had before the play changed it, until the play is done with it."""
        self._watched: set[tuple[str, int]] = set()
        self._usual: Counter[App] = Counter()
        self._noted: Counter[App] = Counter()
        """The usual number of pods of the applications at which a run has stopped."""
        site.agenda.every(DAY, first_run, self._start)

    def _start(self) -> None:
        if not self._is_running and any(map(self._has_work, self._site.hosts)):
            maintenance.follow(self._site, self._run())

    def _has_work(self, host: Host) -> bool:
        is_open = host.is_drained or self._needs_reboot(host)
        return is_open or bool(self._site.list_upgradable(host))

    def _needs_reboot(self, host: Host) -> bool:
        return is_reboot_due(host) or self._to_reboot.get(host) == host.epoch

    def _run(self) -> Iterator[float]:
        site, self._is_running = self._site, True
        hosts = sorted(site.hosts, key=lambda one: (one.is_server, not one.is_drained))
        host = next((x for x in hosts if not maintenance.is_reached(site, x)), hosts[0])
        self._watched, self._usual = set(), self._count_working_pods() | self._noted
        try:
            self._require_answer(host)
            yield from self._roll_back_nodes()
            for host in hosts:
                yield from self._visit(host)
            self.stopped_by, self._noted = "", Counter()
        except _StopError as stop:
            self.stopped_by = str(stop)
            site.note(host.name, f"the play stops: {stop}")
            if host not in self._old_faults or self._is_unharmed(host):
                maintenance.uncordon(site, host)
            if isinstance(stop, _RollbackWaitsError):
                with suppress(_StopError):
                    yield from self._roll_back_nodes()
        self._is_running = False

    def _visit(self, host: Host) -> Iterator[float]:
        yield from self._await_verdict(host)
        if self._site.list_upgradable(host):
            yield from self._install(host)
        answer = HELD_BACK
        if self._needs_reboot(host):
            answer = yield from self._wait_to_reboot(host, reserves=False)
        if answer == 0 and self._needs_reboot(host):
            yield from self._drain_while_applications_work(host)
            answer = yield from self._wait_to_reboot(host, reserves=True)
            if answer == 0:
                self._old_faults.setdefault(host, _list_faults(host))
                self._site.reboot_at_rest(host)
        yield from self._await_verdict(host)
        _require(host.node.trial.phase in {Phase.STEADY, Phase.ARMED}, "an update has failed")
        _require(self._is_unharmed(host), "a node has a new fault")
        maintenance.uncordon(self._site, host)
        if host in self._old_faults:
            yield from self._await_applications()
        if answer != SERVER_WAITS:
            self._old_faults.pop(host, None)

    # --- applications ---------------------------------------------------------------------------

    def _count_working_pods(self) -> Counter[App]:
        pods = (pod for app in self._site.scheduler.apps for pod in app.pods if not app.is_task)
        return Counter(pod.app for pod in pods if pod.is_healthy)

    def _await_applications(self, except_on: Host | None = None) -> Iterator[float]:
        until = self._site.agenda.seconds + _APPLICATIONS_MAY_FAIL
        while failing := self._list_failing_applications(except_on):
            if self._site.agenda.seconds >= until:
                self._noted = Counter({app: self._usual[app] for app in failing})
                raise _StopError("an application fails")
            yield MINUTE

    def _list_failing_applications(self, except_on: Host | None) -> list[App]:
        site = self._site
        away = {host for host in site.hosts if host.is_drained}
        excused = away | ({None} if away else set()) | ({except_on} - {None})
        return [
            app
            for app in self._usual - self._count_working_pods()
            if any(not pod.is_healthy and pod.host not in excused for pod in app.pods)
            and not any(fnmatchcase(f"application: ns/{app.name}", line) for line in site.ignored)
        ]

    # --- rollbacks ------------------------------------------------------------------------------

    def _roll_back_nodes(self) -> Iterator[float]:
        site = self._site
        for host in [*site.hosts] * 3:
            if host.node.trial.wants_reboot and (yield from self._await_turn_to_roll_back(host)):
                _require((yield from maintenance.drain(site, host)), "a drain does not end")
                _require(not maintenance.ask_for_reboot(host, reserves=True), "no turn to reboot")
                site.reboot_at_rest(host)
                yield from self._await_verdict(host)
                _require(_works(host), "a node has a new fault")
                maintenance.uncordon(site, host)

    def _await_turn_to_roll_back(self, host: Host) -> maintenance.Step:
        for _ in range(5):
            yield from self._await_verdict(host)
            if maintenance.ask_for_reboot(host, reserves=False) == 0:
                return True
            if _list_nodes_rolling_back(host):
                break
            yield MINUTE
        return False

    # --- packages -------------------------------------------------------------------------------

    def _install(self, host: Host) -> Iterator[float]:
        site, was_unharmed = self._site, self._is_unharmed(host)
        plan = site.list_upgradable(host)
        yield from self._wait_to_upgrade(host, plan, _TURN_TIMEOUT)
        site.on_turn(host, plan)
        has_applications = any(pod.is_healthy and not pod.app.is_task for pod in host.pods)
        is_first = has_applications and not self._watched.issuperset(plan.items())
        if is_first:
            yield from self._await_applications(except_on=host)
        else:
            yield from self._drain_while_applications_work(host)
        yield from self._wait_to_upgrade(host, plan, 10 * MINUTE)
        yield from self._await_verdict(host)
        self._old_faults.setdefault(host, _list_faults(host))
        self._to_reboot[host] = host.epoch
        site._upgrade(host, plan)
        yield MINUTE + _WATCH * is_first
        yield from self._await_verdict(host)
        _require(self._is_unharmed(host) or not was_unharmed, "a node has a new fault")
        if is_first:
            yield from self._await_applications()
            self._watched.update(plan.items())

    def _wait_to_upgrade(self, host: Host, plan: dict[str, int], most: float) -> Iterator[float]:
        def has_turn() -> bool:
            if host.node.ask_for_upgrade(plan):
                return True
            wait = host.node.asked.upgrade_wait
            _require(not (wait and wait.is_stopped), "a version is stopped")
            return False

        _require((yield from self._poll(host, has_turn, most)), "no turn to upgrade comes")

    # --- reboots --------------------------------------------------------------------------------

    def _wait_to_reboot(self, host: Host, *, reserves: bool) -> Generator[float, None, int]:
        """Return the final exit code of «may-reboot»."""
        final, answers = {0, STOPPED, HELD_BACK, SERVER_WAITS}, []

        def is_final() -> bool:
            answers.append(maintenance.ask_for_reboot(host, reserves=reserves))
            return answers[-1] in final

        if not (yield from self._poll(host, is_final, _LENDS_AFTER)):
            if not reserves and self._is_unharmed(host):
                maintenance.uncordon(self._site, host)
            has_answer = yield from self._poll(host, is_final, _TURN_TIMEOUT)
            _require(has_answer, "no turn to reboot comes")
        _require(answers[-1] != STOPPED, "an update has failed elsewhere")
        return answers[-1]

    # --- what the steps share -------------------------------------------------------------------

    def _poll(self, host: Host, is_done: Callable[[], bool], most: float) -> maintenance.Step:
        """Ask each minute. The questions of a long wait are played less often, up to each 15."""
        agenda, since = self._site.agenda, self._site.agenda.seconds
        while agenda.seconds <= since + most:
            if not (host.is_at_rest and maintenance.is_reached(self._site, host)):
                yield from self._await_verdict(host)
            if is_done():
                return True
            if _list_nodes_rolling_back(host):
                raise _RollbackWaitsError("a node waits for its rollback")
            yield min(15 * MINUTE, max(MINUTE, (agenda.seconds - since) / 10))
        return False

    def _drain_while_applications_work(self, host: Host) -> Iterator[float]:
        others = [one for one in self._site.servers if host.is_server and one is not host]
        for server in others:
            yield from self._await_verdict(server)
            _require(_works(server), "another server does not work")
        yield from self._await_applications()
        _require((yield from maintenance.drain(self._site, host)), "a drain does not end")
        yield from self._await_applications()

    def _await_verdict(self, host: Host) -> Iterator[float]:
        _require((yield from maintenance.await_verdict(self._site, host)), "a node is silent")

    def _require_answer(self, host: Host) -> None:
        _require(maintenance.is_reached(self._site, host), "a node is silent")

    def _is_unharmed(self, host: Host) -> bool:
        faults = _list_faults(host)
        return _works(host) and faults <= self._old_faults.get(host, faults)


def _require(holds: bool, otherwise: str) -> None:
    if not holds:
        raise _StopError(otherwise)


def _list_nodes_rolling_back(host: Host) -> tuple[str, ...]:
    asked = host.node.asked
    return asked.news.rolling_back if asked and asked.news else ()


def _works(host: Host) -> bool:
    trial = host.node.trial
    if not host.is_at_rest or host.is_cut_off or trial.broken:
        return False
    return trial.judged.outcome is not Outcome.UNSURE and not does_work_fail(trial.judged)


def _list_faults(host: Host) -> frozenset[str]:
    verdict = host.node.trial.judged
    return frozenset(verdict.reasons if verdict and verdict.outcome is not Outcome.SOUND else ())
