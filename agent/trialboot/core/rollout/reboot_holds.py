"""Lists everything that can hold a reboot, with what ends it, tells of it and overrules it.

`may_reboot.py` decides which of these apply. The manual's tables are generated from these rows.
"""

from collections.abc import Iterable
from typing import Final, NamedTuple

from trialboot.core.status_enums import RebootRefusal
from trialboot.core.trial.queries.wait_reasons import WaitKind as Kind
from trialboot.core.trial.queries.wait_reasons import WaitReason


class RebootHold(NamedTuple):
    """A row of the table. JSON and metrics use its `name`: never change one."""

    name: str
    refusal: RebootRefusal
    """What it amounts to. With `NONE`, only kured's sentinel says no."""
    kinds: tuple[Kind, ...]
    meaning: str
    ends_with: str
    alert: str
    overruled_by: str


_UNSAFE, _HELD_BACK, _TURN = RebootRefusal.OTHER, RebootRefusal.HELD_BACK, RebootRefusal.TURN
_OPEN_GATE: Final = "`gate: open`"
# fmt: off
REBOOT_HOLDS: Final = (
    RebootHold("busy", _UNSAFE,
        (Kind.PACKAGE_RUN, Kind.OUTDATED, Kind.LOADER_NOT_SET, Kind.NO_SNAPSHOT),
        "A package run or trialboot is still at work.", "time", "TrialbootTrouble", "nothing"),
    RebootHold("disk", _UNSAFE, (Kind.UNSTORED,), "`/var` is full or read-only.",
        "room, or a repair", "TrialbootTrouble", "a reboot by hand"),
    RebootHold("half_installed", _UNSAFE, (Kind.HALF_INSTALLED,), "A package run has failed.",
        "finishing that run", "TrialbootPackageRunFailed", "nothing"),
    RebootHold("drill", _UNSAFE, (Kind.DRILL_RUNS, Kind.DRILL_WAITS), "A drill is under way.",
        "its rollback", "TrialbootTrouble", "`trialboot drill --call-off`"),
    RebootHold("trial", _UNSAFE, (Kind.TRIAL, Kind.ROLLBACK), "A trial or rollback is under way.",
        "its verdict", "TrialbootTrialOverdue", "`trialboot bless`"),
    RebootHold("stranded", _UNSAFE, (Kind.STRANDED, Kind.STRANDED_OFF_KNOWN_GOOD),
        "The rollback did not help.", "a repair", "TrialbootStranded", "`trialboot retry`"),
    RebootHold("no_verdict", _UNSAFE, (Kind.NO_VERDICT,), "A trial could not be judged.",
        "a verdict", "TrialbootUnsure", "`trialboot go-alone`"),
    RebootHold("no_fallback", _UNSAFE, (Kind.REPORT_ONLY, Kind.NO_BOOT_PASSED, Kind.NO_FALLBACK),
        "Nothing could be rolled back.", "a known-good", "TrialbootNoKnownGood",
        "`trialboot disarm`"),
    RebootHold("damaged", _UNSAFE, (Kind.KNOWN_GOOD_DAMAGED,), "The known-good is damaged.",
        "its repair", "TrialbootKnownGoodDamaged", "`trialboot bless`"),
    RebootHold("next_boot", _UNSAFE,
        (Kind.NEXT_BOOT_UNKNOWN, Kind.NEXT_BOOT_UNFIT, Kind.NEXT_BOOT_FAILED, Kind.LOADER_DANGER),
        "The next boot is unknown, or may fail.", "what `trialboot next` advises",
        "TrialbootNextBootUnknown, TrialbootBootSetRefused", "`trialboot allow`, for a pre-check"),
    RebootHold("held_back", _HELD_BACK,
        (Kind.UPDATE_UNKNOWN, Kind.HOLD, Kind.SECOND_TRIAL, Kind.RECALLED, Kind.FAILED,
         Kind.OBSTACLE, Kind.REFUSED, Kind.DISARMED, Kind.NOT_ARMED),
        "This node would not try its update.", "what `trialboot next` advises",
        "TrialbootNodeBehind", "`may_reboot.without_change`, for a hold or failure"),
    RebootHold("rollout", _HELD_BACK, (Kind.FLEET,), "The board does not let it try its update.",
        "its turn", "TrialbootFleetWaits", f"{_OPEN_GATE}, `trialboot go-alone`"),
    RebootHold("rollback_turn", _TURN, (Kind.TURN,), "Other nodes roll back first.",
        "its turn", "TrialbootRollbackOverdue", _OPEN_GATE),
    RebootHold("broken_nodes", _TURN, (Kind.BROKEN_NODES,), "Broken nodes fill the budget.",
        "their repair or deletion", "TrialbootRebootsHeld", _OPEN_GATE),
    RebootHold("control_plane", _TURN, (Kind.CONTROL_PLANE,), "Another server is away.",
        "its sound verdict, or its deletion", "TrialbootNotBack, TrialbootGone", "nothing"),
    RebootHold("board_away", _TURN, (Kind.BOARD_AWAY,), "The board cannot be reached.",
        "an answer of the API server", "TrialbootTrouble", "`trialboot disarm`"),
    RebootHold("storage", _TURN, (Kind.STORAGE,),
        "A Longhorn volume needs this node's replica, or reading the volumes fails.",
        "the other replica's return or rebuild, or an answer",
        "TrialbootRebootWaitsForStorage", _OPEN_GATE),
    RebootHold("packages", _TURN, (Kind.PACKAGES,),
        "Its new packages await a verdict or have failed elsewhere, the rollout is paused, or the "
        "budget is full.",
        "the verdict, another version, `resume`, or its turn",
        "TrialbootPackageStopped, TrialbootPackageWaits",
        f"{_OPEN_GATE}, `trialboot retry` where they failed"),
    RebootHold("drain_blocked", RebootRefusal.NONE, (Kind.DRAIN_BLOCKED,),
        "kured's drain was blocked.", "an hour, or the blocker's end",
        "TrialbootRollbackOverdue, TrialbootNodeBehind", "a reboot by hand"),
    RebootHold("old_answer", RebootRefusal.NONE, (Kind.OLD_ANSWER,), "The board's yes is too old.",
        "the next poll", "TrialbootFleetWaits", "a reboot by hand"),
)
# fmt: on


def find_hold(reason: WaitReason) -> RebootHold:
    """Return the row that a reason belongs to."""
    return next(hold for hold in REBOOT_HOLDS if reason.kind in hold.kinds)


def classify_reasons_against_reboot(reasons: Iterable[WaitReason]) -> RebootRefusal:
    """Return what the reasons against a reboot amount to: the gravest decides."""
    found = {find_hold(reason).refusal for reason in reasons}
    return next((x for x in (_UNSAFE, _TURN, _HELD_BACK) if x in found), RebootRefusal.NONE)
