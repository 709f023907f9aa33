"""Determines which update is armed on this node, and whether the fleet lets a reboot try it."""

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.rollout.board import (
    BoardMembership,
    BoardUpdate,
    LastBoardAnswer,
    OneShotAwaitingTurn,
)
from trialboot.core.status_enums import Phase
from trialboot.core.trial.next_boot_summary import NextBoot
from trialboot.core.trial.order_of_events import has_come_after
from trialboot.core.trial.state import Decision, Trial, is_exempt_from_permission
from trialboot.core.trial.state_machine.second_trial import first_inconclusive_failure
from trialboot.core.trial.state_types import BootSetWithEntry
from trialboot.core.update.part import PartKind, parse_part, select_parts
from trialboot.core.update.update import FailureDependency


def find_armed_update_if_pinned(decision: Decision) -> BootSetWithEntry | None:
    """Return the armed update; None if none is, or if the known-good is not pinned."""
    return find_armed_update(decision.trial) if decision.trial.pinned else None


def wanted_update_as_named_on_board(next_boot: NextBoot) -> BoardUpdate | None:
    """Return `NextBoot.wanted` as named in the fleet; None if nothing changes, or if not known."""
    parts = next_boot.parts
    if not parts:
        return None
    update = next_boot.wanted.update if isinstance(next_boot.wanted, BootSetWithEntry) else None
    is_merged = any(parse_part(part).merged for part in parts)
    return BoardUpdate(
        parts=parts,
        node_group=next_boot.node_group,
        cni=FailureDependency.CNI.select(update.dependencies) if update else (),
        unmerged=tuple(x for x in update.parts if x not in parts) if update and is_merged else (),
        loads_firmware=bool(select_parts(parts, PartKind.FIRMWARE)),
    )


def is_awaiting_permission(
    trial: Trial,
    waiting: OneShotAwaitingTurn | Unknown | None,
    membership: BoardMembership,
    *,
    asks: bool,
) -> bool:
    """Return whether the armed update waits for a reboot with permission.

    It also waits if the `OneShotAwaitingTurn` record is lost, provided that this node asks the
    fleet and never had permission for it: no reboot can have tried it, so it must not count as
    failed. The same holds if the record is damaged, because it is deleted when the boot loader
    gets the one-shot.
    """
    armed = find_armed_update(trial)
    if armed is None:
        return False
    fingerprint, last_turn = armed.boot_set.fingerprint, membership.last_turn
    if isinstance(waiting, Unknown) or (waiting and waiting.fingerprint == fingerprint):
        return True
    inconclusive = first_inconclusive_failure(trial, fingerprint)
    if last_turn and inconclusive and has_come_after(last_turn, inconclusive.at):
        last_turn = None  # the first trial has used that permission
    return asks and (last_turn is None or last_turn.fingerprint != fingerprint)


def find_armed_update(trial: Trial) -> BootSetWithEntry | None:
    """Return the update that waits for a reboot; None if none does."""
    return trial.candidate if trial.phase is Phase.ARMED else None


def find_fleet_refusal(trial: Trial, asked: LastBoardAnswer | None, *, seen: bool) -> str:
    """Return why a reboot would not try the armed update; empty if it would, or none is armed.

    `seen` means that this node has seen a board, so a missing answer counts as a refusal. For a
    node that wants a reboot without a trial, this is why it is not its turn.
    """
    if seen and trial.wants_reboot:
        turn = asked.return_turn if asked else None
        if turn is None:
            return "the board has not been asked yet whose turn it is to reboot"
        return turn.refusal
    armed = find_armed_update(trial)
    if armed is None or not seen or is_exempt_from_permission(trial):
        return ""
    if asked is None or not has_board_answer_for_update(armed, asked):
        return "the board has not been asked yet whether it may be tried"
    return asked.permission.refusal


def has_board_answer_for_update(armed: BootSetWithEntry, asked: LastBoardAnswer | None) -> bool:
    """Return whether the last answer is about this update."""
    return asked is not None and asked.fingerprint == armed.boot_set.fingerprint
