"""Finds the true cause of each failure that a node reports, from what the world has done to it."""

from __future__ import annotations

import re
from collections.abc import Iterable
from dataclasses import fields
from typing import TYPE_CHECKING, Final, NamedTuple, TypeAlias

from tests.fleet.agenda import DAY
from tests.fleet.changes import CARD_LEAVES, CHANGES
from tests.fleet.faults import OF_SOME_PODS, Fault
from tests.fleet.hosts import Host
from tests.fleet.pods import App
from tests.fleet.true_node import Setup, TrueScene
from trialboot.core.rollout.board_entries import Entry, Failed, PackagesFailed
from trialboot.core.status_enums import Outcome, Phase
from trialboot.core.verdict import Verdict

if TYPE_CHECKING:
    from tests.fleet.mixed_world import MixedWorld

BAD_PACKAGE, BAD_KERNEL, CARD = "the bad package", "a bad kernel", "a card leaves all nodes"
ACCIDENT, OUTAGE, CHANGE = "an accident", "an outage", "a harmless change"
SWITCH_OUTAGE, APPLICATION = "an outage of the switch", "an application's own trouble"
UNEXPLAINED: Final = "nothing that the world has done"
BLOCKED_DRAIN: Final = "a disruption budget blocks a drain"
REAL_FAULTS: Final = frozenset({BAD_PACKAGE, BAD_KERNEL, CARD})
HARMLESS: Final = frozenset({ACCIDENT, OUTAGE, CHANGE, SWITCH_OUTAGE, APPLICATION, UNEXPLAINED})
_AFTER_A_TRIAL: Final = frozenset({Phase.CONDEMNED, Phase.RECOVERED, Phase.STRANDED})
_QUOTED: Final = 40
"""So many characters of a verdict's first reason identify it in a report."""
_OF_CNI: Final = "flannel|cilium|tunnel|route"
_WORDS: Final = {
    "gateway": "gateway|route",
    "has_routing_rule": "rule",
    "is_tunnelled": _OF_CNI,
    "has_unused_tunnel": _OF_CNI,
}
"""How a verdict names the fields of a `Setup`, if not by their own name."""
_ECHO: Final = 3 * DAY
"""An accident may strike for so long after it has begun."""


class Cause(NamedTuple):
    kind: str
    detail: str = ""

    def __str__(self) -> str:
        return f"{self.kind} ({self.detail})" if self.detail else self.kind


Causes: TypeAlias = frozenset[Cause]


def list_kinds(causes: Iterable[Cause]) -> set[str]:
    return {one.kind for one in causes}


def count_events(causes: Causes) -> int:
    """Count what has happened. All harmless changes count as one, since they only add losses."""
    return len({CHANGE if one.kind == CHANGE else one for one in causes})


def describe(causes: Causes) -> str:
    return " and ".join(sorted(map(str, causes)))


class CauseFinder:
    def __init__(self, world: MixedWorld) -> None:
        self._world = world
        self._accidents: list[tuple[float, Cause, frozenset[Host]]] = []
        self._sound_with: dict[Host, Setup] = {}
        """What each host had at its last sound verdict."""
        self._of_verdicts: dict[Host, dict[str, Causes]] = {}
        """By the beginning of their first reason."""
        self._blocked: set[Host] = set()
        """The hosts whose last drain has left a pod."""
        self._of_reports: dict[tuple[str, str], Causes] = {}
        """By their node and their time."""

    def note_accident(self, cause: Cause, hosts: Iterable[Host]) -> None:
        self._accidents.append((self._world.agenda.seconds, cause, frozenset(hosts)))

    def note_drain(self, host: Host) -> None:
        (self._blocked.add if host.pods else self._blocked.discard)(host)

    def note_reboot(self, host: Host) -> None:
        self._blocked.discard(host)

    def explain_blocked_drains(self, hosts: Iterable[Host]) -> Causes:
        return frozenset(Cause(BLOCKED_DRAIN) for one in hosts if one in self._blocked)

    def note_verdict(self, host: Host, verdict: Verdict, scene: TrueScene) -> None:
        if verdict.outcome is Outcome.SOUND:
            self._sound_with[host] = scene.setup
        else:
            known = self._of_verdicts.setdefault(host, {})
            known[verdict.reasons[0][:_QUOTED]] = self._explain_scene(host, scene, verdict.reasons)

    def explain_new_failures(self, name: str) -> list[Entry]:
        """Find the causes of the failures that a node has just reported, and return those."""
        reports = self._world.api.board.reports_by(name)
        failures = [one for one in reports if isinstance(one, Failed | PackagesFailed)]
        new = [one for one in failures if (name, one.at) not in self._of_reports]
        for report in new:
            host = next(one for one in self._world.installed if one.name == name)
            self._of_reports[name, report.at] = self._explain_report(host, report)
        return new

    def list_causes(self, failures: Iterable[Entry]) -> Causes:
        return frozenset(x for one in failures for x in self._of_reports[one.node, one.at])

    def list_causes_of_verdict(self, host: Host) -> Causes:
        """Return why a host's present verdict is not sound; nothing if it is."""
        verdict = host.node.trial.judged
        if not verdict or verdict.outcome is Outcome.SOUND:
            return frozenset()
        return self._of_verdicts.get(host, {}).get(verdict.reasons[0][:_QUOTED], frozenset())

    def _explain_report(self, host: Host, report: Entry) -> Causes:
        for words, causes in self._of_verdicts.get(host, {}).items():
            if words in report.why:
                return causes
        names = re.findall(r"\bns/([\w-]+)", report.why)
        if apps := [one for one in self._world.scheduler.apps if one.name in names]:
            return frozenset(self._explain_application(host, one) for one in apps)
        if update := self._find_bad_update(host):
            return frozenset({update})
        if getattr(report, "applications", False) or getattr(report, "blamed", ()):
            return frozenset({Cause(APPLICATION)})
        return self._explain_scene(host, self._world.scene(host), (report.why,))

    def _explain_application(self, host: Host, app: App) -> Cause:
        for pod in (one for one in app.pods if one.host is host):
            if pod.is_hit_by_kernel:
                return Cause(BAD_KERNEL)
            if pod.package_trouble:
                return Cause(BAD_PACKAGE)
        own = Cause(APPLICATION, app.name)
        if app.trouble or any(pod.trouble for pod in host.pods if pod.app is app):
            return own
        database = app.database and app.database.pods[0]
        if database and database.state:
            return self._explain_application(database.host or host, app.database)
        return self._find_bad_update(host) or own

    def _find_bad_update(self, host: Host) -> Cause | None:
        """Return the bad update that a host has, or has had so lately that it reports only now."""
        world = self._world
        repaired_within = DAY + world.bad.person_comes
        is_recent = world.agenda.seconds < host.faulty_since + repaired_within
        if world.bad.fault in host.faults or (host in world.broken_in_all and is_recent):
            return Cause(BAD_PACKAGE)
        kernels = [host.runs]
        if host.node.trial.phase in _AFTER_A_TRIAL:
            kernels.append(host.menu[host.node.wanted.entry])
        return Cause(BAD_KERNEL) if any(x.fault or x.ends_after for x in kernels) else None

    def _explain_scene(self, host: Host, scene: TrueScene, reasons: Iterable[str]) -> Causes:
        """Return what is truly different on a host since it was last sound.

        Beside another cause, a change counts only if the reasons name what it has changed.
        """
        world, update = self._world, self._find_bad_update(host)
        shown = {host.runs.fault, world.bad.fault} & scene.faults - OF_SOME_PODS
        if update and (shown or scene.stuck_pods or Fault.RUNTIME in scene.faults):
            return frozenset({update})
        changes, text = dict(self._list_changes(host, scene.setup)), " ".join(reasons)
        causes = {one for one, words in changes.items() if re.search(words, text)}
        causes |= {Cause(OUTAGE, one.value) for one in scene.outages}
        has_accident = scene.faults - {Fault.API_AWAY} or world.agenda.seconds < world.away_until
        if has_accident and self._accidents:
            causes.add(self._find_accident(host, since=0.0))
        other = update or self._explain_from_outside(host, scene)
        return frozenset(causes or (changes if other.kind == UNEXPLAINED else ()) or {other})

    def _explain_from_outside(self, host: Host, scene: TrueScene) -> Cause:
        world = self._world
        update = next(filter(None, map(self._find_bad_update, world.hosts)), None)
        is_cut_off = Fault.API_AWAY in scene.faults or not all(x.is_reachable for x in scene.peers)
        accident = self._find_accident(host, since=world.agenda.seconds - _ECHO)
        return (is_cut_off and update) or accident or update or Cause(UNEXPLAINED)

    def _find_accident(self, host: Host, *, since: float) -> Cause | None:
        """Return the last accident of a host, or else the last of any."""
        found = [(host in hit, at, cause) for at, cause, hit in self._accidents if at >= since]
        return max(found)[2] if found else None

    def _list_changes(self, host: Host, setup: Setup) -> Iterable[tuple[Cause, str]]:
        """Yield each change since the last sound verdict, with a pattern for what it changes."""
        world = self._world
        first, differs = world.layout.setup, _compare(self._sound_with.get(host, setup), setup)
        for change in (one for one in world.layout.changes if one.at <= world.agenda.seconds):
            if parts := differs & _compare(first, CHANGES[change.name](first)):
                cause = Cause(CARD) if change.name == CARD_LEAVES else Cause(CHANGE, change.name)
                yield cause, "|".join(_WORDS.get(one, one) for one in sorted(parts))


def _compare(one: Setup, other: Setup) -> set[str]:
    """Return the fields that differ, and in place of a set the members that differ."""
    differs = set()
    for name in (field.name for field in fields(Setup)):
        ours, theirs = getattr(one, name), getattr(other, name)
        differs |= ours ^ theirs if isinstance(ours, frozenset) else {*[name] * (ours != theirs)}
    return differs
