"""Defines what a node knows of its package runs. See `name_version` for versions."""

from collections.abc import Collection, Iterable
from dataclasses import dataclass, replace
from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.checks.accepted_losses import list_losses_not_accepted
from trialboot.core.kubernetes.remembered_pods import UsualApplicationHealth
from trialboot.core.moment import Moment
from trialboot.core.packages.package_changes import PackageChange, group_by_source
from trialboot.core.packages.run_order import find_end_of_period, find_place_after_run
from trialboot.core.packages.transaction import Journal
from trialboot.core.timestamp import NEVER, Timestamp, add_seconds, seconds_between
from trialboot.core.trial.state import Trial
from trialboot.package_rollout.failures.failure_states import (
    APPLICATIONS_FAIL,
    BLAMING,
    LASTING,
    FailureEvent,
    FailureState,
    find_next_failure_state,
)
from trialboot.package_rollout.repair.repair_progress import list_source_changes
from trialboot.package_rollout.turn.turn_states import UNJUDGED, TurnEvent, TurnState
from trialboot.package_rollout.turn.upgrade_turn import UpgradeTurn

ASKER_WAITS: Final = 120.0
"""Seconds for which `may-upgrade` may still be there to use a yes."""
RUN_STAYS_SUSPECT: Final = 1800.0
"""Seconds for which a run stays a suspect, with or without a turn."""
APPLICATIONS_RECOVER_WITHIN: Final = 1200.0
"""Seconds after a repair: the kubelet's longest back-off, ten minutes without a crash, a poll."""
MAX_FAILING: Final = 16
"""The most digests that a report asks about at a time: entries are small."""
UNKNOWN_VERSIONS: Final = "unknown"
"""Stands for the versions of an upgrade that has no plan. They are always new."""
_LASTING_STATES: Final = {(x in APPLICATIONS_FAIL, x in BLAMING): x for x in LASTING}


@dataclass(frozen=True, slots=True, kw_only=True)
class PackageFailure:
    """A loss that came with changed packages.

    Its `state` is stored as `losses`, `is_of_applications`, `is_certain` and `in_doubt`.
    """

    at: Timestamp
    why: str
    suspects: tuple[str, ...]
    """The likeliest first."""
    is_complete: bool = False
    put_back: tuple[str, ...] = ()
    """Those that the node has downgraded or removed since."""
    replaced: tuple[str, ...] = ()
    """Those of which it has installed a newer version since."""
    losses: tuple[str, ...] = ()
    """The subjects that it has broken; empty once the node has them back."""
    digests: tuple[str, ...] = ()
    """Those of its losses, by which other nodes answer."""
    is_of_applications: bool = False
    untested: tuple[str, ...] = ()
    """For applications: as in `PackageFinding`."""
    run: Timestamp = NEVER
    """The last package run before it. Older records may lack it: see `find_place_of_failure`."""
    watch: Timestamp = NEVER
    """For applications: the `PackageWatch.since` under which it began."""
    was_first: bool = False
    """For applications: no other node had soaked these versions."""
    is_certain: bool = True
    """False while it lasts, and its cause may lie outside the node or in the application."""
    stops_work: bool = True
    is_accepted: bool = False
    followed_boot: bool = False
    """It showed only at a boot, so nothing but a boot can clear a suspect."""
    in_doubt: bool = False
    """The node has recovered, and has put no suspect back."""
    boot: str = ""
    uptime: float = 0.0

    @property
    def began(self) -> Moment:
        """When it began."""
        return Moment(at=self.at, boot=self.boot, uptime=self.uptime)

    @property
    def state(self) -> FailureState:
        """The state for which its fields stand."""
        if not self.losses:
            return FailureState.INCONCLUSIVE if self.in_doubt else FailureState.REPAIRED
        return _LASTING_STATES[self.is_of_applications, self.is_certain]

    def with_state(self, state: FailureState) -> "PackageFailure":
        """Return it with the fields of a state. A repair leaves the suspects that are put back."""
        if state in LASTING:
            return replace(
                self, is_of_applications=state in APPLICATIONS_FAIL, is_certain=state in BLAMING
            )
        ended = replace(self, losses=(), untested=(), is_certain=True, stops_work=False)
        if state is FailureState.INCONCLUSIVE:
            return replace(ended, in_doubt=True)
        return replace(ended, in_doubt=False, suspects=self.put_back, is_complete=True)

    def after(self, event: FailureEvent) -> "PackageFailure | None":
        """Return it after an event; None if that withdraws it."""
        state = find_next_failure_state(self.state, event)
        return None if state is FailureState.NONE else self.with_state(state)


@dataclass(frozen=True, slots=True, kw_only=True)
class PackageWatch:
    """The last runs, or the first boot after them, which failing applications count against."""

    since: Timestamp
    versions: tuple[str, ...]
    is_complete: bool = True
    booted: tuple[str, ...] = ()
    """Those of them that this boot is the first to load."""
    newest: tuple[str, ...] = ()
    """Those of them that came with the last runs. A boot also loads those of earlier runs."""
    vital: tuple[str, ...] = ()
    """The vital ones of the last runs. An application that has passed them can hold only these."""
    before: UsualApplicationHealth | None = None
    released: tuple[str, ...] = ()
    """The applications that failed before those runs, or that a control or `retry` has cleared."""
    unexplained: tuple[str, ...] = ()
    """The applications that have begun to fail since, without a suspect."""
    boot: str = ""
    uptime: float = 0.0

    @property
    def began(self) -> Moment:
        """When the last of its runs began, or that boot was first seen."""
        return Moment(at=self.since, boot=self.boot, uptime=self.uptime)


@dataclass(frozen=True, slots=True, kw_only=True)
class PackageResults:
    """What the daemon knows of this node's package runs."""

    failures: tuple[PackageFailure, ...] = ()
    """The newest last."""
    old_losses: tuple[str, ...] = ()
    """The losses that no package run has caused."""
    onsets: tuple[tuple[str, Timestamp], ...] = ()
    """The digests of the last such losses, each with the time when it began."""
    unbooted: tuple[str, ...] = ()
    """The versions that were installed in this boot."""
    recent: tuple[str, ...] = ()
    """Those of the last runs in any boot."""
    last_run: Timestamp = NEVER
    first_verdict: Timestamp | None = None
    """When that run was first judged. Ask `awaits_first_verdict`, which knows the other values."""
    judged_after: float = 0.0
    """The seconds from the beginning of that run to its first verdict."""
    booted_run: Timestamp | None = None
    """The last run whose first boot has a verdict. None until the journal was read."""
    watch: PackageWatch | None = None
    are_new_pods_untested: bool = False
    """The node has had pods, and none has started since the packages of this boot."""
    last_retry: Timestamp | None = None
    """The retry that was applied last. None until the first look at it."""
    are_old_losses_unknown: bool = False
    """The node has had verdicts before it had this record."""
    last_judged_by: str = ""
    """The earlier release that has made the last verdict; empty if this one has."""

    @property
    def awaits_first_verdict(self) -> bool:
        """Whether the last run has no verdict yet. `first_verdict` is None before any run."""
        return self.first_verdict == NEVER


@dataclass(frozen=True, slots=True, kw_only=True)
class UpgradeRequest:
    """The last question of `may-upgrade` that has had no yes."""

    at: Timestamp
    plan: tuple[str, ...] | Unknown
    """What the upgrade would install. What has waited longest comes first."""
    taker: str = ""
    """The run of the service that asks; empty for a person, a script or a play."""
    since: Timestamp = NEVER
    """When the first question without a yes was asked; empty if that is this one."""
    later: tuple[tuple[str, Timestamp], ...] = ()
    """The versions that have joined the plan since then, each with its first question."""
    boot: str = ""
    uptime: float = 0.0

    @property
    def asked(self) -> Moment:
        """When it was asked."""
        return Moment(at=self.at, boot=self.boot, uptime=self.uptime)

    @property
    def known_plan(self) -> tuple[str, ...]:
        """The plan; empty if it is not known."""
        return () if isinstance(self.plan, Unknown) else self.plan

    @property
    def versions(self) -> tuple[str, ...]:
        """The plan, or `UNKNOWN_VERSIONS` in its place."""
        return self.known_plan or (UNKNOWN_VERSIONS,)

    def measure_wait(self, versions: Collection[str]) -> float:
        """Return the seconds for which the node has waited for each of these versions."""
        joined = (at for version, at in self.later if version in versions)
        return seconds_between(max((self.since or self.at, *joined)), self.at)


@dataclass(frozen=True, slots=True, kw_only=True)
class PackageFacts:
    """All that a poll needs to know of packages."""

    results: PackageResults = PackageResults()
    turn: UpgradeTurn | None = None
    """None once it has ended."""
    request: UpgradeRequest | None = None
    proven: tuple[str, ...] = ()
    """The versions whose soak has ended well in this poll."""
    was_idle: bool = False
    """That soak has not seen the node's usual applications, or any."""
    did_all_fail: bool = False
    """It has seen applications, and none of them has worked."""

    @property
    def turn_state(self) -> TurnState:
        """Where its turn stands."""
        return self.turn.state if self.turn else TurnState.NONE

    @property
    def has_turn_failed(self) -> bool:
        """Whether a failure has begun in its turn."""
        failures = {each.at for each in self.results.failures}
        return self.turn is not None and not failures.issubset(self.turn.earlier_failures)


def find_place_of_failure(journal: Journal, failure: PackageFailure) -> int:
    """Return where the runs after a failure begin. For an older record only its date tells."""
    if failure.run:
        return find_place_after_run(journal, failure.run)
    return find_end_of_period(journal, failure.at)


def find_end_of_wait_for_applications(failure: PackageFailure, last_run: Timestamp) -> Timestamp:
    """Return until when failing applications may need to recover from a downgrade; or empty."""
    is_awaited = failure.state in APPLICATIONS_FAIL and failure.put_back
    return add_seconds(last_run, APPLICATIONS_RECOVER_WITHIN) if is_awaited else NEVER


def name_version(source: str, version: str) -> str:
    """Return a source package's version as the board names it. No rule masks this form."""
    return f"{source}@{version or 'removed'}"


def get_source(version: str) -> str:
    """Return the source package of a name from `name_version`."""
    return version.partition("@")[0]


def split_version(name: str) -> tuple[str, str]:
    """Return the source and the version of a name from `name_version`."""
    source, _, version = name.partition("@")
    return source, "" if version == "removed" else version


def list_versions(changes: Iterable[PackageChange]) -> tuple[str, ...]:
    """Return the versions that changes have brought, in their order."""
    return tuple(name_version(source.name, source.after) for source in group_by_source(changes))


def list_past_runs(results: PackageResults) -> tuple[Timestamp, ...]:
    """Return the runs so far that a failure names, or may yet name. Any other one comes later."""
    return tuple(dict.fromkeys((results.last_run, *(each.run for each in results.failures))))


def collect_replaced_versions(journal: Journal) -> set[str]:
    """Return the versions that the last run has replaced or removed."""
    changes = list_source_changes(journal[-1:])
    return {name_version(x.name, x.before) for _, x in changes if x.before not in {"", x.after}}


def collect_perhaps_undone_versions(
    turn: UpgradeTurn | None, results: PackageResults, journal: Journal, boot: str
) -> set[str]:
    """Return the versions that no run has brought, if a turn had not passed before a reboot.

    They may not have been kept back, but installed and downgraded again: a reboot erases the
    runs that a full disk has not stored. What a run has brought is known once it is settled.
    """
    if turn is None or turn.state not in UNJUDGED or turn.boot == boot:
        return set()
    if not all(run.settled for run in journal[-1:]):
        return set()
    return {*turn.new} - {*results.recent, UNKNOWN_VERSIONS}


def continue_wait(before: UpgradeRequest | None, request: UpgradeRequest) -> UpgradeRequest:
    """Return a question with the time for which the one before it has waited for each version.

    Its dates are by the clock as it is set now, so they differ by the time that has really passed.
    """
    if before is None:
        return request
    step = seconds_between(before.at, request.asked.redate(before.asked))
    plan, joined = request.versions, {x: add_seconds(at, step) for x, at in before.later}
    joined |= dict.fromkeys({*plan}.difference(before.versions), request.at)
    later = tuple((version, joined[version]) for version in plan if version in joined)
    return replace(request, since=add_seconds(before.since or before.at, step), later=later)


def find_turn_to_give_back(facts: PackageFacts, taker: str) -> Timestamp:
    """Return the time of the turn that is this taker's alone; empty if there is none.

    A poll may still grant the question of a taker that has gone, so that counts as a turn too.
    """
    if facts.turn:
        return facts.turn.at if {taker}.issuperset(facts.turn.takers) else NEVER
    return facts.request.at if facts.request and facts.request.taker == taker else NEVER


def with_accepted_losses(results: PackageResults, subjects: Collection[str]) -> PackageResults:
    """Return the results after the operator has accepted the loss of these subjects."""
    failures = (
        replace(each, is_accepted=True)
        if len(list_losses_not_accepted(each.losses, subjects)) < len(each.losses)
        else each
        for each in results.failures
    )
    return replace(results, failures=tuple(failures))


def with_retry(results: PackageResults, trial: Trial) -> PackageResults:
    """Return the results without the failures that a new retry has withdrawn.

    It withdraws all of them, whatever their dates, because the clock may have been wrong. Only
    without `last_retry` must the dates tell what came before that retry.
    """
    at, before = trial.forgiven_at, results.last_retry
    if at in {NEVER, before}:
        return replace(results, last_retry=before or at)
    withdrawn = [each for each in results.failures if before is not None or each.at <= at]
    return replace(withdraw_failures(results, withdrawn, FailureEvent.RETRY), last_retry=at)


def end_turn_if_retried(facts: PackageFacts, trial: Trial) -> UpgradeTurn | None:
    """Return the turn, unless there is a retry that the results have yet to follow."""
    before = facts.results.last_retry
    is_new = before is not None and trial.forgiven_at not in {NEVER, before}
    return facts.turn.after(TurnEvent.RETRY) if facts.turn and is_new else facts.turn


def withdraw_failures(
    results: PackageResults, withdrawn: Collection[PackageFailure], event: FailureEvent
) -> PackageResults:
    """Return the results in which the losses of these failures count against no package."""
    old, watch = set(results.old_losses), results.watch
    for each in withdrawn:
        if not each.is_of_applications:
            old.update(each.losses)
        elif watch:
            watch = replace(watch, released=(*watch.released, *each.losses))
    after = (each.after(event) if each in withdrawn else each for each in results.failures)
    left = tuple(filter(None, after))
    return replace(results, failures=left, old_losses=tuple(sorted(old)), watch=watch)
