"""States and records in which nothing is empty: what they have as JSON is what tools may read."""

from collections.abc import Iterator
from dataclasses import replace
from typing import Any, Final

from tests.unit.core.trial.incident import incident
from tests.unit.report.fleet_states import FAILED, LAST_ANSWER
from tests.unit.report.states import (
    AT,
    GOOD,
    NEW,
    PROVEN,
    REFUSED,
    WISH,
    condemned,
    full_state,
    next_boot,
    observed,
    state,
    trial,
)
from trialboot.core.basic_host_facts import BootId, BpfVerifierCost, EntryId, Unknown
from trialboot.core.boot_set import Fingerprint
from trialboot.core.checks.accepted_losses import AcceptedLoss, LastLostItems, LostBaselineItems
from trialboot.core.kubernetes.drain_blockers import Drain, DrainBlocker
from trialboot.core.packages.hook_note import PackageManagerProcess
from trialboot.core.packages.package_changes import PackageChange
from trialboot.core.packages.transaction import Transaction
from trialboot.core.rollout.board_entries import (
    COMPARISON,
    ApplicationComparisonReport,
    Proven,
    RebootRequested,
    RehearsalFailed,
    Stalled,
)
from trialboot.core.status_enums import KnownGoodComparison, Phase, ProtectionLevel
from trialboot.core.trial.execution.observe_mode import ObservedBoots, OutcomeIfArmed
from trialboot.core.trial.how_boots_ended import BootEnd, BootEndKind, BootEnds, KernelCrashCount
from trialboot.core.trial.queries.pending_update import PendingUpdate, PendingUpdateReason
from trialboot.core.trial.state import Trial
from trialboot.core.trial.state_types import (
    Drill,
    DrillFault,
    DrillResult,
    Hold,
    KnownGoodComparisonState,
    Probation,
)
from trialboot.features.doctor.rules.diagnosis import Diagnosis
from trialboot.features.doctor.rules.facts_and_rows import DoctorRow, Severity
from trialboot.features.history.rules.boots import History
from trialboot.features.notify.rules.notification import Notification, NotifiedEvent
from trialboot.features.rehearsal.rules.result import NewlyRefusedProgram, RehearsalResult
from trialboot.package_rollout.stops.skipped_upgrade import SkippedUpgrade
from trialboot.package_rollout.stops.waiting_packages import (
    Step,
    WaitCause,
    WaitingPackage,
    WaitingPackages,
)
from trialboot.records.node_object_records import DeliveredNodeState
from trialboot.report.metrics import CHECKS
from trialboot.report.to_json.accepted_losses_json import losses_to_json

HISTORY: Final[History] = incident().history

DIAGNOSIS: Final = Diagnosis(
    level=ProtectionLevel.FULL, reasons=("r",), notes=("n",), as_root=True,
    rows=(DoctorRow(Severity.FINE, "f", "r", "s"),),
)  # fmt: skip

_TAKEN: Final = RehearsalResult(fingerprint=Fingerprint("f"), release="r", programs="p", at=AT)
REHEARSALS: Final = {
    "taken": _TAKEN,
    "refused": replace(
        _TAKEN, refused=(NewlyRefusedProgram(name="n", program="p", why="w", shipped=True),)
    ),
    "not known": replace(_TAKEN, unknown="u"),
}
ENTRIES: Final = (
    replace(
        FAILED, shared=True, inconclusive_count=1, retries=True, local=True, is_unhealthy=True
    ),
    FAILED.as_kind(Stalled, boot="b", relapsed=True, inconclusive_at=AT),
    FAILED.as_kind(Stalled, boot="b", since=AT, failing=("a",), blamed=("a",)),
    FAILED.as_kind(ApplicationComparisonReport, update=COMPARISON, worked=("a",), broken=("b",)),
    FAILED.as_kind(RebootRequested, is_offer=True, control_plane=True),
    FAILED.as_kind(Proven, idle=True, rechecked=True, days=1),
    FAILED.as_kind(RehearsalFailed),
)
NOTICE: Final = Notification(
    event=NotifiedEvent.TEST, text="t", at=AT, boot="b", kernel="k", candidate="c", reasons=("r",)
)


def states() -> Iterator[dict[str, Any]]:
    """Give states that together have each key with a value."""
    yield full_state()
    yield busy()
    drill = Drill(failure=DrillFault.PANIC, at=AT, boot=BootId("b"), entry=EntryId("e"))
    yield state(trial(Phase.STEADY, drill=drill))
    yield troubled()
    yield in_doubt()
    yield with_losses()
    skipped = SkippedUpgrade(at=AT, why="w", taker="")
    yield state(trial(Phase.STEADY), is_member=True, skipped_upgrade=skipped)
    failed = {"node": "n", "why": "w", "versions": ["a@1"], "in_doubt": False, "here": "planned"}
    news = {"at": AT, "failures": [failed], "broken": ["b"], "checking": ["c"]}
    news["rolling_back"] = ["d"]
    yield state(trial(Phase.STEADY), failing_so_far=("f",), board_news=news)
    left_out = WaitingPackage(what="upgrade", version="a@2", since=AT, cause=WaitCause.FAILED)
    waiting = WaitingPackages(packages=(left_out,), steps=(Step("t", "c"),))
    yield state(trial(Phase.STEADY), is_member=True, waiting_packages=waiting)
    unknown = Unknown("why")
    yield state(Trial(), next_boot=next_boot(changes=unknown, wanted=unknown))


def busy() -> dict[str, Any]:
    """Give the state of a node to which everything happens at once."""
    size = BpfVerifierCost(program="p", verified_instructions=1)
    verdict = replace(PROVEN, evidence=("e",), headroom=(size,))
    boot = BootId("b")
    made = trial(
        Phase.RECOVERED,
        candidate=NEW,
        previous=GOOD.boot_set,
        condemned=tuple(replace(one, programs=("p",)) for one in condemned("r")),
        refused=replace(REFUSED, obstacles=("o",)),
        judged=verdict,
        hold=Hold(at=AT, why="w"),
        drilled=DrillResult(failure=DrillFault.PANIC, at=AT, boot=boot, survived=True, text="t"),
    )
    blocker = DrainBlocker(namespace="n", pod="p", budget="b", why="w")
    kernel = PackageChange(name="linux-image-6.1-new", architecture="amd64", before="", after="1")
    run = Transaction(key="k", manager="apt", boot=boot, opened_at=1.0, time=AT, changes=(kernel,))
    return state(
        made,
        transactions=(replace(run, leader=PackageManagerProcess(pid=8, name="apt")),),
        uptime=86400.0,
        next_boot=next_boot(damage=("d",), evidence=("e",), not_seen=("n",), rehearsed="r"),
        delivered=DeliveredNodeState(
            desired=replace(WISH, boot=made.boot),
            cordoned=True,
            foreign=False,
            drain=Drain(blockers=(blocker,), kured_at=AT),
        ),
        trouble=("t",),
        against_reboot=("r",),
        boot_duration=1.0,
        away=1.0,
        asked=LAST_ANSWER,
        no_permission="n",
    )


def troubled() -> dict[str, Any]:
    """Return the state of a node with a crash on probation, a shared fault and a reservation."""
    boot, shared = BootId("b"), KnownGoodComparisonState(result=KnownGoodComparison.ELSEWHERE)
    made = trial(
        Phase.RECOVERED,
        candidate=NEW,
        condemned=tuple(replace(one, comparison=shared) for one in condemned("r")),
        probation=Probation(blessed=GOOD, since=AT, crashes=1, abrupt_ends=1),
    )
    end = BootEnd(
        boot=boot, found_in=boot, at=AT, release="r", how=BootEndKind.PANIC, lines=("l",)
    )
    other = PackageChange(name="containerd", architecture="amd64", before="1", after="2")
    run = Transaction(key="k", manager="apt", boot=boot, opened_at=1.0, time=AT, changes=(other,))
    return state(
        made,
        transactions=(run,),
        last_sound_start=AT,
        ends=BootEnds(boot=boot, ends=(end,), crashes=(KernelCrashCount(release="r", count=1),)),
        asked=replace(
            LAST_ANSWER, reserved_at=AT, permission=replace(LAST_ANSWER.permission, until=AT)
        ),
    )


def in_doubt() -> dict[str, Any]:
    """Return the state of a node that has observed a change, and waits for a second trial."""
    kernel = PackageChange(name="linux-image-6.1-new", architecture="amd64", before="", after="1")
    boot = BootId("b")
    run = Transaction(key="k", manager="apt", boot=boot, opened_at=1.0, time=AT, changes=(kernel,))
    return state(
        trial(Phase.RECOVERED, candidate=NEW, condemned=condemned("r")),
        transactions=(run,),
        next_boot=next_boot(wanted=NEW),
        second_trial_at=AT,
        behind=PendingUpdate(since=AT, release="r", reason=PendingUpdateReason.DOUBT, why="w"),
        observed=ObservedBoots(
            good=GOOD.boot_set, boots=(observed(OutcomeIfArmed.ROLL_BACK, "r"),)
        ),
    )


def with_losses() -> dict[str, Any]:
    """Return the state of a node with one accepted loss, and one that failed its trial."""
    made = trial(Phase.RECOVERED, candidate=NEW, condemned=condemned("r"))
    last = LastLostItems(
        trial=LostBaselineItems(at=AT, subjects=("link: a",), may_be_intended=True)
    )
    return state(made, losses=losses_to_json(made, last, [AcceptedLoss(subject="link: b", at=AT)]))


def measured() -> dict[str, Any]:
    """Give a state from which each metric is made, with the answers of all checks."""
    found = busy() | {key: in_doubt()[key] for key in ("behind", "observed", "second_trial")}
    return {**found, "verdict": {**found["verdict"], "checks": dict.fromkeys(CHECKS, "pass")}}


def armed(why_not: str) -> dict[str, Any]:
    """Give the state of a node whose change waits for the fleet alone."""
    made = trial(Phase.ARMED, candidate=NEW)
    return state(made, no_permission=why_not, is_member=True, against_reboot=(why_not,))
