"""Decides whether the daemon is armed, and what it may still do once it is not."""

from collections.abc import Sequence
from dataclasses import replace

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.python_compat import TextEnum
from trialboot.core.trial.actions import Action, ForgetOnce, PinKnownGood, Repair, Unpin
from trialboot.core.trial.next_boot_summary import NextBoot
from trialboot.core.trial.state import Decision, Trial


class PendingRebootAction(TextEnum):
    """What happens to a reboot that was decided earlier."""

    OPEN = "open"
    CALLED_OFF = "called-off"
    """It is dropped from the decision."""
    STOPPING = "stopping"
    """It stays in the decision, for the next daemon."""
    RELOAD = "reload"
    """It stays in the decision until the configuration has been read again."""


def is_config_error_fatal(
    stored: Decision | Unknown | None, *, is_readable: bool, says_observe: bool
) -> bool:
    """Return whether an error in the configuration ends the daemon at its start.

    A mistake must not keep the daemon from observing, giving the loader back or judging a trial:
    with the valid part of the files, a bad candidate is still rolled back. A file that cannot be
    read does not count as a mistake, because nobody would come to correct it.
    """
    is_pinned = isinstance(stored, Decision) and stored.trial.pinned
    return is_readable and not says_observe and not is_pinned


def is_pinned_but_config_lacks_mode(trial: Trial, *, has_mode: bool) -> bool:
    """Return whether this host was armed, and its configuration no longer names a mode."""
    return trial.is_of_armed_host and not has_mode


def is_daemon_armed(
    trial: Trial, next_boot: NextBoot | None, *, says_armed: bool, has_mode: bool
) -> bool:
    """Return whether the daemon is armed: never if trialboot can only read this boot loader.

    A file that has lost its mode does not disarm a host.
    """
    if next_boot is not None and not next_boot.controlled:
        return False
    return says_armed or is_pinned_but_config_lacks_mode(trial, has_mode=has_mode)


def may_run_pin_worker(pins: Sequence[Action], *, armed: bool, stays_pinned: bool = False) -> bool:
    """Return whether the pin worker runs. In observe mode it only undoes our changes.

    With `stays_pinned`, for a delayed handback, it also keeps the known-good the default.
    """
    allowed = (ForgetOnce, Unpin, *([PinKnownGood, Repair] if stays_pinned else []))
    return armed or all(isinstance(action, allowed) for action in pins)


def keep_one_shot_deletion_if_skipped(decision: Decision, skipped: int) -> Decision | None:
    """Return a decision with `ForgetOnce` in place of its skipped actions; None if they have none.

    The record no longer names that one-shot, so it would stay for good, as somebody else's.
    """
    if ForgetOnce() not in decision.todo[:skipped]:
        return None
    return replace(decision, todo=(ForgetOnce(), *decision.todo[skipped:]))


def decide_whether_to_reboot(
    *, stopping: bool, armed: bool, armed_on_disk: bool | Unknown
) -> PendingRebootAction:
    """Return whether a reboot may be requested now.

    `armed_on_disk` is read afresh, because a `Reload` that arrived while a worker ran may not be
    handled yet. A file that cannot be read must not keep a node on a bad candidate.
    """
    if stopping:
        return PendingRebootAction.STOPPING
    if not armed:
        return PendingRebootAction.CALLED_OFF
    return PendingRebootAction.RELOAD if armed_on_disk is False else PendingRebootAction.OPEN
