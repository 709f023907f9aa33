"""A cluster gets planned kernels, one every two weeks, each with its accident. Nobody types."""

import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from functools import cache, partial
from math import inf
from typing import Final

from tests.fleet import accidents, rebooters
from tests.fleet.agenda import DAY, HOUR, WEEK
from tests.fleet.faults import Fault
from tests.fleet.hosts import Host, Update
from tests.fleet.rebooters import Rebooter
from tests.fleet.site import Site
from trialboot.core.status_enums import Phase
from trialboot.core.timestamp import seconds_between

PERIOD: Final = 2 * WEEK
WITH_PROOF: Final = (Fault.LOST_DRIVER, Fault.PANIC)
_PATIENCE: Final = 12 * WEEK
"""The time in which the last update must reach all nodes."""


@dataclass(frozen=True, slots=True)
class Plan:
    """One update, and the accident that its first trial meets."""

    fault: Fault | None = None
    accident: str = ""
    has_firmware: bool = False


@dataclass(kw_only=True)
class Fate:
    """What has become of one update."""

    number: int
    fault: Fault | None
    accidents: Sequence[str]
    trials: int
    most_at_once: int
    is_stopped: bool
    """When the next one came out, nodes lacked it, and waited for more than a window."""
    days: float
    """Until all nodes ran it or a later good one."""


@dataclass(kw_only=True)
class Report:
    fates: list[Fate] = field(default_factory=list)
    silent_days: float = 0.0
    """The longest time for which a node was behind without an alert."""
    pools: int = 1
    overlaps: int = 0
    left_behind: list[str] = field(default_factory=list)
    """The nodes that, in the end, are out of service or do not run the last update."""


class KernelSeries(Site):
    """A cluster with up to three servers. From 12 nodes on, each fourth is of a second kind."""

    def __init__(self, nodes: int, rebooter: Rebooter, seed: int = 1, servers: int = 3) -> None:
        super().__init__(seed)
        self._report = Report()
        self._has_window = rebooter in rebooters.WITH_WINDOW
        self._accident = ""
        self._arrived: dict[Update, float] = {}
        self._silent_since: dict[Host, float] = {}
        for number in range(nodes):
            node_group = "gpu" if nodes >= 12 and number % 4 == 3 else "plain"
            self.add_host(self.updates[0], node_group, is_server=number < servers)
        self.on_trial = self._on_trial
        self.on_change.append(self._watch_progress)
        self.agenda.run_for(HOUR)
        rebooters.start(rebooter, self)
        self.agenda.every(6 * HOUR, 0, self._watch_alerts)
        self.agenda.every(3 * DAY, 2 * DAY, self.release_an_application)

    def run(self, plans: Sequence[Plan]) -> Report:
        """Release the updates in turn, and wait for the last one."""
        stopped = [self._roll_out(plan) for plan in plans]
        last, report = self.updates[-1], self._report
        if not last.fault:
            self.agenda.run(last.at + _PATIENCE, lambda: last in self._arrived)
            self.agenda.run_for(HOUR)
        report.fates = [
            Fate(
                number=update.number,
                fault=update.fault,
                accidents=update.accidents,
                trials=len(update.trials),
                most_at_once=update.most_at_once,
                is_stopped=is_stopped,
                days=(self._arrived.get(update, inf) - update.at) / DAY,
            )
            for update, is_stopped in zip(self.updates[1:], stopped, strict=True)
        ]
        report.pools = len({host.node.node_group for host in self.hosts})
        report.overlaps = self.overlaps
        report.left_behind = [
            host.name for host in self.hosts if host.proven is not last or not host.is_in_service
        ]
        return report

    def _roll_out(self, plan: Plan) -> bool:
        """Play two weeks; return whether the update is stopped at their end."""
        before = self.updates[-1]
        update = Update(before.number + 1, plan.fault, before.firmware + plan.has_firmware)
        self._accident = plan.accident
        if plan.accident == accidents.FIREWALL:
            accidents.drop_pings(self)
            update.accidents.append(plan.accident)
        self.agenda.run_for(HOUR)
        self.release(update, 6 * HOUR)
        self.agenda.run_for(PERIOD - HOUR)
        lacking = [host for host in self.hosts if host.proven is not update]
        if not self._has_window or any(one.node.trial.phase is not Phase.ARMED for one in lacking):
            return bool(lacking)
        return bool(lacking) and not any(one.is_up and one.node.may_reboot() for one in lacking)

    def _on_trial(self, host: Host) -> None:
        update = host.runs
        if update.fault is Fault.KILLS:
            self.agenda.after(HOUR, partial(self.replace_host, host, host.proven))
        if update.fault:
            return
        name, self._accident = self._accident, ""
        if name in accidents.ACCIDENTS:
            self.note(host.name, f"accident: {name}")
            update.accidents.append(name)
            accidents.ACCIDENTS[name](self, host)

    def _watch_progress(self, host: Host | None) -> None:
        if host is None:
            return
        if host.menu[host.node.wanted.entry] is not host.proven:
            self._silent_since.setdefault(host, self.agenda.seconds)
            self._arrived.pop(host.menu[host.node.wanted.entry], None)  # it has gone back
        elif self._silent_since.pop(host, None) is not None:
            oldest = min(0 if one.proven.fault else one.proven.number for one in self.hosts)
            for update in self.updates[: oldest + 1]:
                self._arrived.setdefault(update, self.agenda.seconds)

    def _watch_alerts(self) -> None:
        now, report = self.agenda.seconds, self._report
        for host, since in self._silent_since.items():
            if host.is_up:
                report.silent_days = max(report.silent_days, (now - since) / DAY)
            if now - since > WEEK and self._has_alert(host):
                self._silent_since[host] = now

    def _has_alert(self, host: Host) -> bool:
        behind = host.node.behind
        return (
            behind is not None
            and seconds_between(behind.since, self.agenda.timestamp()) > behind_alert_after()
        )


@cache
def behind_alert_after() -> float:
    """Return the seconds from which TrialbootNodeBehind fires, by the shipped rule."""
    rules = (rebooters.PACKAGING / "cluster/prometheus/trialboot.rules.yml").read_text()
    found = re.search(r"alert: TrialbootNodeBehind.*?> (\d+) \* 86400 \+ (\d+)", rules, re.DOTALL)
    assert found
    return int(found[1]) * DAY + int(found[2])


def broken_laws(report: Report) -> Iterator[str]:
    """Yield what must not happen in any series whose last update is good."""
    if report.left_behind:
        yield f"the last update does not reach {', '.join(report.left_behind[:3])}"
    if report.overlaps:
        yield f"{report.overlaps} times a server went down while another was not back"
    if report.silent_days > 14:
        yield f"a node was behind for {report.silent_days:.0f} days without an alert"
    for fate in report.fates:
        name = f"kernel {fate.number}"
        if fate.fault is None:
            if fate.is_stopped and len(fate.accidents) <= 1:
                yield f"{name} needs a person after: {''.join(fate.accidents) or 'no accident'}"
        elif fate.trials > _most_trials(fate.fault, report.pools) or fate.most_at_once > 1:
            yield f"{name} had {fate.trials} trials, {fate.most_at_once} at once: {fate.fault}"


def _most_trials(fault: Fault, pools: int) -> int:
    """Return the trials that a bad kernel may have. A DaemonSet may fail in one pool alone."""
    if fault in WITH_PROOF:
        return 1
    if fault is Fault.APPS_CRASH:
        return 4  # two nodes go back after inconclusive failures, and each may try again
    return 3 if fault is Fault.BACKEND_DOWN and pools > 1 else 2
