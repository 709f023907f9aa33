"""Imitates upgrade.yml with `drain=true`, started each morning in place of apt's timer.

As the real play does, it reboots each node on which it has installed anything, leaves no version
out, and stops at the first node that fails. The next morning it runs again.
"""

from __future__ import annotations

from collections.abc import Callable, Generator, Iterator
from typing import TYPE_CHECKING, Final

from tests.fleet import maintenance
from tests.fleet.agenda import DAY, HOUR, MINUTE
from tests.fleet.hosts import Host
from tests.fleet.rebooters import is_reboot_due
from trialboot.cli.may_reboot import HELD_BACK, SERVER_WAITS, STOPPED
from trialboot.core.status_enums import Outcome, Phase
from trialboot.core.verdict import does_work_fail

if TYPE_CHECKING:
    from tests.fleet.apt import AptSite

_TURN_TIMEOUT: Final = 26 * HOUR
_LENDS_AFTER: Final = 5 * MINUTE
"""A drained node that waits longer for its reboot takes pods again meanwhile."""


class _StopError(Exception):
    """The play stops, and leaves the later nodes alone."""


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
        visits = [(host, False) for host in hosts]
        host = next((x for x in hosts if not maintenance.is_reached(site, x)), hosts[0])
        try:
            self._require_answer(host)
            while visits:
                host, is_put_off = visits.pop(0)
                if not (yield from self._visit(host, is_put_off=is_put_off)):
                    visits.append((host, True))
            self.stopped_by = ""
        except _StopError as stop:
            self.stopped_by = str(stop)
            site.note(host.name, f"the play stops: {stop}")
            if host not in self._old_faults or self._is_unharmed(host):
                maintenance.uncordon(site, host)
        self._is_running = False

    def _visit(self, host: Host, *, is_put_off: bool) -> maintenance.Step:
        """Take a host through all steps; return False if its reboot waits for `servers_wait`."""
        yield from self._await_verdict(host)
        if not is_put_off and self._site.list_upgradable(host):
            yield from self._install(host)
        answer = HELD_BACK
        if self._needs_reboot(host):
            answer = yield from self._wait_to_reboot(host, reserves=False, outwaits=is_put_off)
        if answer == 0 and self._needs_reboot(host):
            yield from self._drain(host)
            answer = yield from self._wait_to_reboot(host, reserves=True, outwaits=is_put_off)
            if answer == 0:
                self._old_faults.setdefault(host, _list_faults(host))
                self._site.reboot_at_rest(host)
        yield from self._await_verdict(host)
        _require(host.node.trial.phase in {Phase.STEADY, Phase.ARMED}, "an update has failed")
        _require(self._is_unharmed(host), "a node has a new fault")
        maintenance.uncordon(self._site, host)
        if answer != SERVER_WAITS:
            self._old_faults.pop(host, None)
        return answer != SERVER_WAITS

    # --- packages -------------------------------------------------------------------------------

    def _install(self, host: Host) -> Iterator[float]:
        site, was_unharmed = self._site, self._is_unharmed(host)
        plan = site.list_upgradable(host)
        yield from self._wait_to_upgrade(host, plan, _TURN_TIMEOUT)
        site.on_turn(host, plan)
        yield from self._drain(host)
        yield from self._wait_to_upgrade(host, plan, 10 * MINUTE)
        yield from self._await_verdict(host)
        self._old_faults.setdefault(host, _list_faults(host))
        self._to_reboot[host] = host.epoch
        site._upgrade(host, plan)
        yield MINUTE
        yield from self._await_verdict(host)
        _require(self._is_unharmed(host) or not was_unharmed, "a node has a new fault")

    def _wait_to_upgrade(self, host: Host, plan: dict[str, int], most: float) -> Iterator[float]:
        def has_turn() -> bool:
            if host.node.ask_for_upgrade(plan):
                return True
            wait = host.node.asked.upgrade_wait
            _require(not (wait and wait.is_stopped), "a version is stopped")
            return False

        _require((yield from self._poll(host, has_turn, most)), "no turn to upgrade comes")

    # --- reboots --------------------------------------------------------------------------------

    def _wait_to_reboot(
        self, host: Host, *, reserves: bool, outwaits: bool
    ) -> Generator[float, None, int]:
        """Return the final exit code of «may-reboot»."""
        final, answers = {0, STOPPED, HELD_BACK, *[SERVER_WAITS] * (not outwaits)}, []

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
            yield min(15 * MINUTE, max(MINUTE, (agenda.seconds - since) / 10))
        return False

    def _drain(self, host: Host) -> Iterator[float]:
        others = [one for one in self._site.servers if host.is_server and one is not host]
        for server in others:
            yield from self._await_verdict(server)
            _require(_works(server), "another server does not work")
        _require((yield from maintenance.drain(self._site, host)), "a drain does not end")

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


def _works(host: Host) -> bool:
    trial = host.node.trial
    if not host.is_at_rest or host.is_cut_off or trial.broken:
        return False
    return trial.judged.outcome is not Outcome.UNSURE and not does_work_fail(trial.judged)


def _list_faults(host: Host) -> frozenset[str]:
    verdict = host.node.trial.judged
    return frozenset(verdict.reasons if verdict and verdict.outcome is not Outcome.SOUND else ())
