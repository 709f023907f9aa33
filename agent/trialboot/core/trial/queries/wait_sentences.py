"""Turns the reasons why a node waits into sentences, for screens, JSON and the board."""

from collections.abc import Mapping
from typing import Final

from trialboot.core.status_enums import NOT_LOOKED_AT, KnownGoodComparison
from trialboot.core.trial.blame import list_suspects
from trialboot.core.trial.queries.wait_reasons import WaitKind, WaitReason
from trialboot.core.trial.state_machine.drill import CUT_OFF
from trialboot.core.trial.state_types import Failure
from trialboot.core.update.change_summary import format_truncated_name_list

_SENTENCES: Final[Mapping[WaitKind, str]] = {
    WaitKind.PACKAGE_RUN: "a package run is under way ({detail})",
    WaitKind.OUTDATED: NOT_LOOKED_AT,
    WaitKind.UNSTORED: (
        "the disk accepts no record, so a reboot would lose what this node has found: "
        "make room in /var, or repair its file system"
    ),
    WaitKind.LOADER_NOT_SET: "the boot loader is not set as decided yet",
    WaitKind.DRILL_RUNS: CUT_OFF,
    WaitKind.DRILL_WAITS: "a drill waits: the next boot ends in a {detail} on purpose",
    WaitKind.STRANDED: "no working fallback is left: this node needs a human",
    WaitKind.STRANDED_OFF_KNOWN_GOOD: "the known-good has not booted: this node needs a human",
    WaitKind.TRIAL: "this boot is on trial and has not passed: a reboot counts against it",
    WaitKind.ROLLBACK: "the trial failed and the known-good has not passed yet",
    WaitKind.NO_VERDICT: "a trial could reach no verdict: {detail}",
    WaitKind.NO_BOOT_PASSED: (
        "no boot has passed here yet, so that a reboot would be no trial: ask in a minute"
    ),
    WaitKind.NO_FALLBACK: "a reboot would be no trial, and has no fallback: {detail}",
    WaitKind.UPDATE_UNKNOWN: "what this host itself would boot is not known",
    WaitKind.HOLD: "the operator holds it{until} ({detail})",
    WaitKind.OBSTACLE: "this host cannot try {release}",
    WaitKind.REFUSED: "a pre-check refuses {release}",
    WaitKind.NOT_ARMED: "it is not armed yet",
    WaitKind.NO_SNAPSHOT: "what the next boot loads was not looked at yet",
    WaitKind.NEXT_BOOT_UNKNOWN: "what the next boot loads is not known: {detail}",
    WaitKind.NEXT_BOOT_FAILED: "the next boot loads {release}, which failed its trial: {detail}",
    WaitKind.KNOWN_GOOD_DAMAGED: "the known-good is not whole: {detail}",
    WaitKind.BOARD_AWAY: "whether other nodes are broken is not known: {detail}",
    WaitKind.DRAIN_BLOCKED: "this node's drain is blocked, so other nodes go first",
    WaitKind.OLD_ANSWER: "this node offers its reboot again after its next poll",
}
"""For any other kind, the detail is the whole sentence."""
_NOTHING_IS_TRIED: Final = "nothing else is tried until somebody has looked at this node"
_AS_HELD_BACK: Final[Mapping[WaitKind, str]] = {
    WaitKind.STRANDED: _NOTHING_IS_TRIED,
    WaitKind.STRANDED_OFF_KNOWN_GOOD: _NOTHING_IS_TRIED,
    WaitKind.TRIAL: "this boot is on trial, and has not passed",
    WaitKind.ROLLBACK: "the known-good has to be checked first",
}
"""These differ from the reasons against a reboot. A program that finds `next.held_back` as the
only such reason may conclude that a reboot is safe."""
_TRIES_NOTHING: Final = "this node is stranded, and tries nothing"
_AS_BEHIND: Final[Mapping[WaitKind, str]] = {
    WaitKind.STRANDED: _TRIES_NOTHING,
    WaitKind.STRANDED_OFF_KNOWN_GOOD: _TRIES_NOTHING,
    WaitKind.TRIAL: "a trial is under way",
    WaitKind.ROLLBACK: "a trial is under way",
    WaitKind.HOLD: "the operator holds it: {detail}",
}


def describe_reason_against_reboot(reason: WaitReason) -> str:
    """Return a reason as one against a reboot."""
    if reason.failure and reason.kind is not WaitKind.ROLLBACK:
        return _describe_failure(reason.failure, reason.release)
    until = f" until {reason.hold.until}" if reason.hold and reason.hold.until else ""
    return _SENTENCES.get(reason.kind, "{detail}").format(
        detail=reason.detail, release=reason.release, until=until
    )


def describe_why_update_is_held_back(reason: WaitReason) -> str:
    """Return a reason as why the next boot is the known-good."""
    if reason.failure:
        return _describe_failure(reason.failure, reason.release)
    return _AS_HELD_BACK.get(reason.kind) or describe_reason_against_reboot(reason)


def describe_why_update_is_pending(reason: WaitReason) -> str:
    """Return a reason as the explanation of its label in `PendingUpdate`."""
    return _AS_BEHIND.get(reason.kind, "{detail}").format(detail=reason.detail)


def _describe_failure(failed: Failure, release: str) -> str:
    """Return what a failure means for the update with this kernel release."""
    if failed.release != release:
        suspects = format_truncated_name_list(sorted(list_suspects(failed)))
        return f"{release} would boot with what has failed here: {suspects}"
    if failed.recalled and not failed.in_soak:
        return f"{release} is recalled and is not booted again"
    if failed.in_doubt:
        return f"{release} gets a second trial after a pause"
    if failed.is_shared or failed.control is KnownGoodComparison.DOUBTED:
        return f"{release} did not pass here, and is not booted again by itself"
    return f"{release} has failed here and is not booted again"
