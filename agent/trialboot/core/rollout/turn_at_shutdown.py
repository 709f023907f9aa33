"""Decides whether this reboot tries the update, or the update waits for a later one.

On a node that asks the fleet, the update waits until a reboot has permission. Until then the
boot loader has no one-shot for it, so any reset boots the known-good. On every node the update
also waits if the next boot is needed for other work, such as an offline update.
"""

from dataclasses import dataclass

from trialboot.core.basic_host_facts import EntryId, Unknown
from trialboot.core.boot_set import Fingerprint
from trialboot.core.python_compat import TextEnum
from trialboot.core.rollout.armed_update import find_armed_update_if_pinned
from trialboot.core.rollout.board import LastBoardAnswer
from trialboot.core.status_enums import Phase
from trialboot.core.trial.actions import PIN_ACTIONS
from trialboot.core.trial.state import Decision, Trial
from trialboot.core.trial.state_types import BootSetWithEntry


class OneShotAction(TextEnum):
    """What becomes of the boot loader's one-shot when the machine goes down."""

    STAY = "stay"
    """Leave the one-shot as it is."""
    TAKE = "take"
    """Set the one-shot for the update, which stops waiting."""
    TAKE_BACK = "take back"
    """Delete the update's one-shot, so that it waits."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ShutdownFacts:
    """The facts that decide whether this reboot tries the update."""

    armed: bool | Unknown
    """The operator's mode."""
    asks: bool
    """This node asks others before it tries an update."""
    waits: bool
    """See `is_awaiting_permission`."""
    decision: Decision
    answer: LastBoardAnswer | None
    """The fleet's answer for this very reboot; None if there was none."""
    once: EntryId | Unknown | None
    """The entry that the boot loader boots once; None without a one-shot."""
    against_default: str
    """Why a reset may not boot the known-good; empty if it does."""
    loads: Fingerprint | Unknown
    """What the update's entry would load now: packages may have changed its files."""
    needed_by: str = ""
    """The other work that needs the next boot, such as `an offline update`; or empty."""
    learned: bool = True
    """The trial has seen the boot that is ending. If not, the update may be running."""


@dataclass(frozen=True, slots=True)
class ShutdownDecision:
    """What to do with the one-shot, and the message for the console, which may be empty."""

    move: OneShotAction
    words: str = ""


def is_one_shot_for_update(trial: Trial, once: EntryId) -> bool:
    """Return whether a one-shot is for the armed update, or the one that it replaced."""
    armed = (trial.candidate, trial.replaced) if trial.phase is Phase.ARMED else ()
    return any(target is not None and target.entry == once for target in armed)


def decide_trial_at_shutdown(now: ShutdownFacts) -> ShutdownDecision:
    """Decide what this reboot does with the update, given the fleet, a hold and other work."""
    armed, once = find_armed_update_if_pinned(now.decision), now.once
    needed = now.needed_by if now.armed is True and now.learned else ""
    # A hold disarms the update at the next snapshot, but this reboot may come first.
    held = "the operator holds it" if now.decision.trial.hold else ""
    has_say = bool(now.asks or held)
    # An update that neither waits nor has a one-shot was booted: the trial must see that.
    may_withdraw_one_shot = has_say and once is not None
    has_choice = now.waits or needed or may_withdraw_one_shot
    if armed is None or not has_choice:
        return ShutdownDecision(OneShotAction.STAY)
    new = armed.boot_set.release
    if isinstance(once, Unknown):
        words = f"what the next boot is cannot be read: {once.why}"
        return ShutdownDecision(OneShotAction.STAY, words)
    if once is not None and not is_one_shot_for_update(now.decision.trial, once):
        words = f"the next boot is «{once}», as somebody has set it, and {new} waits"
        return ShutdownDecision(OneShotAction.STAY, words)
    why = f"{needed} needs this boot" if needed else held
    why = why or _why_update_must_wait(now, armed)
    if now.answer and not why:
        words = f"this reboot tries {new}: {now.answer.permission.why}"
        return ShutdownDecision(OneShotAction.TAKE, words)
    words = f"{new} waits: {why}"
    if not now.against_default and (good := now.decision.trial.known_good):
        # Without an answer this may be a power-off rather than a reboot.
        head = "this reboot boots" if now.answer else "the next boot is"
        words = f"{head} the known-good {good.release}, and {words}"
    # The other work may have replaced the one-shot. The update must wait in that case too.
    move = OneShotAction.TAKE_BACK if once is not None or needed else OneShotAction.STAY
    return ShutdownDecision(move, words)


def _why_update_must_wait(now: ShutdownFacts, armed: BootSetWithEntry) -> str:
    """Return why this reboot must not try the update, or an empty string."""
    if isinstance(now.armed, Unknown):
        return now.armed.why
    if not now.armed:
        return "trialboot is not armed"
    if any(isinstance(action, PIN_ACTIONS) for action in now.decision.todo):
        return "the boot loader is not set as decided yet"
    return (
        _why_not_permitted(now, armed)
        or now.against_default
        or _why_update_files_may_differ(now, armed)
    )


def _why_not_permitted(now: ShutdownFacts, armed: BootSetWithEntry) -> str:
    if now.answer is None:
        return "nobody has given permission for it"
    if now.answer.fingerprint != armed.boot_set.fingerprint:
        return "permission was asked for another one"
    return "" if now.answer.permission.is_granted else now.answer.permission.why


def _why_update_files_may_differ(now: ShutdownFacts, armed: BootSetWithEntry) -> str:
    if isinstance(now.loads, Unknown):
        return f"whether its files are still the same is not known: {now.loads.why}"
    is_same = now.loads == armed.boot_set.fingerprint
    return "" if is_same else "its files have changed since it was armed"
