"""Lists, in one order, the reasons why a node does not try its update or must not reboot.

`pending_update`, `next_reboot` and `may_reboot` all take their answers from this list, so that
they name the same reason first. `wait_sentences` has the words, and `reboot_holds` the
remedies.
"""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace
from enum import IntEnum, auto

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.status_enums import Phase
from trialboot.core.trial.blame import find_stopping_failure
from trialboot.core.trial.state import Trial, is_known_good
from trialboot.core.trial.state_types import BootSetWithEntry, Failure, Hold


class WaitKind(IntEnum):
    """The kinds of reasons, starting with what must end first. They are never stored."""

    # Work that is under way, and may change every other reason.
    PACKAGE_RUN = auto()
    OUTDATED = auto()
    UNSTORED = auto()
    LOADER_NOT_SET = auto()
    HALF_INSTALLED = auto()
    # This boot.
    DRILL_RUNS = auto()
    DRILL_WAITS = auto()
    REPORT_ONLY = auto()
    STRANDED = auto()
    STRANDED_OFF_KNOWN_GOOD = auto()
    TRIAL = auto()
    ROLLBACK = auto()
    NO_VERDICT = auto()
    NO_BOOT_PASSED = auto()
    NO_FALLBACK = auto()
    # Why the known-good boots in place of the update.
    UPDATE_UNKNOWN = auto()
    HOLD = auto()
    SECOND_TRIAL = auto()
    RECALLED = auto()
    FAILED = auto()
    OBSTACLE = auto()
    REFUSED = auto()
    DISARMED = auto()
    NOT_ARMED = auto()
    FLEET = auto()
    # What is wrong with the next boot.
    NO_SNAPSHOT = auto()
    NEXT_BOOT_UNKNOWN = auto()
    NEXT_BOOT_UNFIT = auto()
    NEXT_BOOT_FAILED = auto()
    KNOWN_GOOD_DAMAGED = auto()
    LOADER_DANGER = auto()
    # A reboot of any purpose waits for other nodes.
    TURN = auto()
    BROKEN_NODES = auto()
    CONTROL_PLANE = auto()
    BOARD_AWAY = auto()
    STORAGE = auto()
    PACKAGES = auto()
    # kured would drain the node in vain.
    DRAIN_BLOCKED = auto()
    OLD_ANSWER = auto()


@dataclass(frozen=True, slots=True)
class WaitReason:
    """One reason why a node waits."""

    kind: WaitKind
    detail: str = ""
    """What its source has found, such as a pre-check or the board. It is shown, never parsed."""
    release: str = ""
    """The kernel release that it is about, if any."""
    hold: Hold | None = None
    failure: Failure | None = None
    """The failure that stops the update, also while its rollback is under way."""


def sort_wait_reasons(reasons: Iterable[WaitReason]) -> tuple[WaitReason, ...]:
    """Return reasons in the order of their kinds."""
    return tuple(sorted(reasons, key=lambda reason: reason.kind))


def list_reasons_why_update_waits(
    trial: Trial, wanted: BootSetWithEntry | Unknown, no_permission: str = ""
) -> tuple[WaitReason, ...]:
    """Return what keeps a node from its update, starting with what must end first.

    `no_permission` is the fleet's reason, if it makes this node wait.
    """
    reasons = [WaitReason(WaitKind.REPORT_ONLY, trial.report_only)] if trial.report_only else []
    if trial.delayed_handback:
        release = wanted.boot_set.release if isinstance(wanted, BootSetWithEntry) else ""
        reasons += [WaitReason(WaitKind.DISARMED, trial.delayed_handback.why, release)]
    elif trial.pinned:
        # A reboot tries an armed candidate, even if the next snapshot is going to disarm it.
        reasons += () if trial.phase is Phase.ARMED else _list_own_waits(trial, wanted)
        reasons += [WaitReason(WaitKind.FLEET, no_permission)] if no_permission else []
    return sort_wait_reasons(reasons)


def find_wait_reason_of_phase(trial: Trial) -> WaitReason | None:
    """Return the reason that a phase is by itself; None for a node at rest."""
    match trial.phase:
        case Phase.TRIAL:
            return WaitReason(WaitKind.TRIAL)
        case Phase.CONDEMNED:
            return WaitReason(WaitKind.ROLLBACK)
        case Phase.STRANDED:
            return find_wait_reason_of_stranded_node(trial)
        case _:
            return None


def find_wait_reason_of_stranded_node(trial: Trial) -> WaitReason:
    """Return how a node is stranded. A known-good that does not run may be intact."""
    is_off = trial.known_good and trial.running and not is_known_good(trial, trial.running)
    return WaitReason(WaitKind.STRANDED_OFF_KNOWN_GOOD if is_off else WaitKind.STRANDED)


def _list_own_waits(trial: Trial, wanted: BootSetWithEntry | Unknown) -> Iterator[WaitReason]:
    failed = (
        find_stopping_failure(trial.condemned, wanted)
        if isinstance(wanted, BootSetWithEntry)
        else None
    )
    release = wanted.boot_set.release if isinstance(wanted, BootSetWithEntry) else ""
    if phase := find_wait_reason_of_phase(trial):
        is_rollback = phase.kind is WaitKind.ROLLBACK
        yield replace(phase, release=release, failure=failed) if is_rollback else phase
    if trial.hold:
        yield WaitReason(WaitKind.HOLD, trial.hold.why, hold=trial.hold)
    if isinstance(wanted, Unknown):
        yield WaitReason(WaitKind.UPDATE_UNKNOWN, wanted.why)
    if failed:
        final = WaitKind.RECALLED if failed.recalled and not failed.in_soak else WaitKind.FAILED
        kind = WaitKind.SECOND_TRIAL if failed.in_doubt else final
        yield WaitReason(kind, failed.why, release, failure=failed)
    if refused := trial.refused:
        yield from (WaitReason(WaitKind.OBSTACLE, x, refused.release) for x in refused.obstacles)
        yield from (WaitReason(WaitKind.REFUSED, x, refused.release) for x in refused.objections)
