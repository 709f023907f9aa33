"""Decides whether the wanted boot set is armed, refused or disarmed: the event `Seen`."""

from dataclasses import replace

from trialboot.core.boot_set import BootSet
from trialboot.core.facts import Unknown
from trialboot.core.timestamp import Timestamp
from trialboot.core.trial import doubt, drill, guard
from trialboot.core.trial.actions import Action, BootOnce, ForgetOnce, Keep, PinKnownGood, Unpin
from trialboot.core.trial.events import Seen, UnknownForLong
from trialboot.core.trial.hold_expiry import end_hold_if_expired
from trialboot.core.trial.values import (
    Choice,
    Decision,
    Policy,
    Refused,
    Trial,
    is_failed_boot_set,
    is_network_drill_active,
    is_own_one_shot,
    is_same_entry_or_boot_set,
    make_node_update_action,
    obstacles_and_objections,
    remaining_objections,
    trial_obstacles,
    with_timeline_entry,
    without_candidate,
)
from trialboot.core.words import Phase, short_fingerprint


def on_snapshot(trial: Trial, event: Seen, policy: Policy) -> Decision:
    """Decide what follows from what the host would boot next."""
    unknown = event.wanted.why if isinstance(event.wanted, Unknown) and policy.armed else ""
    trial = replace(trial, next_unknown=unknown)
    trial = end_hold_if_expired(trial, event.at, clock_is_right=event.clock_is_right)
    if not policy.armed:
        return _unpin_and_uncordon(_record_objections(trial, event), event)
    first = guard.end_guard_or_probation(trial, event, policy)
    trial, good = first.trial, first.trial.known_good
    if good is None or not trial.pinned or first.todo:
        return (
            first  # the same snapshot then counts again: `guard.updated_snapshot_if_guard_ended`
        )
    trial = _forget_lost_one_shots(doubt.end_pause_if_due(trial, event, policy), event)
    rest = _reconcile_one_shot(_on_snapshot_while_pinned(trial, event, good), event, good)
    return rest if rest.todo else guard.set_guard(rest.trial, event)


def _forget_lost_one_shots(trial: Trial, event: Seen) -> Trial:
    """Give a host that has lost its one-shots a new chance with each new update."""
    refused, wanted = trial.refused, event.wanted
    if (
        refused
        and isinstance(wanted, Choice)
        and refused.fingerprint != wanted.boot_set.fingerprint
    ):
        return replace(trial, loses_once="")
    return trial


def on_next_boot_unknown_too_long(trial: Trial, event: UnknownForLong) -> Decision:
    """Unpin the boot loader of a host at rest that would otherwise stay on the known-good forever.

    It is pinned again after a sound verdict, once the wanted boot set is known.
    """
    good, is_at_rest = trial.known_good, trial.phase is Phase.STEADY and not trial.condemned
    if good is None or not (trial.pinned and trial.next_unknown and is_at_rest):
        return Decision(trial=trial)
    forget = () if _find_foreign_one_shot(trial, event) else (ForgetOnce(),)
    words = (
        f"for a day it was not known what this host itself boots next ({trial.next_unknown}): the "
        f"boot loader is its own again, and {good.release} is not the default any more"
    )
    tell = make_node_update_action(trial, event.at, "NextBootUnknown", words)
    # The record says pinned until `Unpin` has been performed (see `loader_release`).
    return Decision(trial=replace(trial, drill=None), todo=(*forget, Unpin(), tell))


def _on_snapshot_while_pinned(trial: Trial, event: Seen, good: BootSet) -> Decision:
    if (
        isinstance(event.wanted, Unknown)
        or trial.running is None
        or is_network_drill_active(trial)
    ):
        # A candidate may be running, or a drill: nothing is armed or disarmed meanwhile.
        return Decision(trial=trial)
    if trial.drill:
        return _on_snapshot_before_drill(trial, event, event.wanted, good)
    match trial.phase:
        case Phase.STEADY | Phase.RECOVERED:
            return _on_snapshot_at_rest(trial, event, event.wanted, good)
        case Phase.ARMED:
            return _on_snapshot_while_armed(trial, event, event.wanted, good)
        case Phase.TRIAL | Phase.CONDEMNED | Phase.STRANDED:
            return Decision(trial=trial)


def _on_snapshot_before_drill(
    trial: Trial, event: Seen, wanted: Choice, good: BootSet
) -> Decision:
    """Prepare a drill, or call it off and decide as if there were none."""
    if once := _find_foreign_one_shot(trial, event):
        trial = replace(trial, drill=None)
        words = f"the drill is called off: {_describe_foreign_one_shot(once)}"
        return _on_snapshot_at_rest(
            with_timeline_entry(trial, event.at, words), event, wanted, good
        )
    why = drill.why_drill_must_be_cancelled(trial, wanted, good)
    if not why:
        return drill.on_snapshot(trial, event, wanted, good)
    off = drill.cancel_drill(trial, event.at, why)
    after = _on_snapshot_at_rest(off.trial, replace(event, once=None), wanted, good)
    # The drill's one-shot is deleted even right before a `BootOnce`, which observe mode may skip.
    return replace(after, todo=(*after.todo[:-1], *off.todo, *after.todo[-1:]))


def _find_foreign_one_shot(trial: Trial, event: Seen | UnknownForLong) -> Choice | None:
    """Return a one-shot that somebody else has set, for example with grub-reboot; or None."""
    once, wanted = event.once, event.wanted if isinstance(event, Seen) else None
    if not isinstance(once, Choice):
        return None
    as_wanted = isinstance(wanted, Choice) and is_same_entry_or_boot_set(once, wanted)
    as_wanted |= trial.drill is not None and once.entry == trial.drill.entry
    ours = as_wanted or is_own_one_shot(trial, once) or is_failed_boot_set(trial, once.boot_set)
    return None if ours else once


def _reconcile_one_shot(decision: Decision, event: Seen, good: BootSet) -> Decision:
    """Correct a one-shot that does not fit the decision; an operator's own one-shot stays.

    Without its one-shot a candidate is not booted, and would count as failed without a trial.
    """
    trial, once = decision.trial, event.once
    if any(isinstance(action, BootOnce | ForgetOnce) for action in decision.todo):
        return decision
    candidate = trial.candidate if trial.phase is Phase.ARMED else None
    if candidate and trial.running is None:
        return decision  # the candidate may be running, and have consumed its one-shot
    if isinstance(once, Choice) and is_failed_boot_set(trial, once.boot_set):
        words = (
            f"a one-shot led to {once.boot_set.release}, which has failed here: deleted "
            "(«trialboot retry» first)"
        )
    elif once is None and candidate:
        words = f"the one-shot for {candidate.boot_set.release} was gone: set again"
    else:
        return decision
    todo = _make_arming_actions(good, candidate) if candidate else (ForgetOnce(), *decision.todo)
    return Decision(trial=with_timeline_entry(trial, event.at, words), todo=todo)


def _unpin_and_uncordon(trial: Trial, event: Seen) -> Decision:
    """Undo the pin and the cordon in observe mode, in any phase."""
    if not trial.pinned and not trial.cordon:
        return Decision(trial=trial)
    forget = () if _find_foreign_one_shot(trial, event) else (ForgetOnce(),)
    unpinned = replace(without_candidate(trial), hold=None, drill=None)
    words = "observe mode: boot loader and cordon are the host's own again"
    tell = make_node_update_action(trial, event.at, "Observing", words)
    if trial.pinned:  # the record says so until `Unpin` has been performed (see `loader_release`)
        return Decision(trial=unpinned, todo=(*forget, Unpin(), tell))
    return Decision(trial=with_timeline_entry(unpinned, event.at, words), todo=(tell,))


def _record_objections(trial: Trial, event: Seen) -> Trial:
    """Record the objections to the wanted boot set in observe mode, where it boots anyway."""
    if isinstance(event.wanted, Unknown):
        return trial
    # Obstacles only prevent trials, and there are none in observe mode.
    wanted = replace(event.wanted, obstacles=())
    if _has_obstacle_or_objection(trial, wanted):
        return _refuse_boot_set(trial, event.at, wanted).trial
    return replace(trial, refused=None)


def _on_snapshot_at_rest(trial: Trial, event: Seen, wanted: Choice, good: BootSet) -> Decision:
    if wanted.boot_set.fingerprint == good.fingerprint:
        trial = replace(trial, refused=None)
        if trial.phase is Phase.RECOVERED:
            words = "the change that failed is gone from this host"
            trial = with_timeline_entry(without_candidate(trial), event.at, words)
        return Decision(trial=trial)
    if trial.hold or is_failed_boot_set(trial, wanted.boot_set):
        return Decision(trial=replace(trial, refused=None))
    if _has_obstacle_or_objection(trial, wanted):
        return _refuse_boot_set(trial, event.at, wanted)
    if once := _find_foreign_one_shot(trial, event):
        # Arm nothing now: the first snapshot after that boot arms the change.
        why = f"{_describe_foreign_one_shot(once)}; the change is tried after that"
        return _refuse_boot_set(
            trial, event.at, replace(wanted, obstacles=(why,)), head="not armed yet"
        )
    return _arm_candidate(replace(trial, story=()), event.at, wanted, good)


def _on_snapshot_while_armed(trial: Trial, event: Seen, wanted: Choice, good: BootSet) -> Decision:
    at, armed, disarmed = event.at, trial.candidate, without_candidate(trial)
    fingerprint = wanted.boot_set.fingerprint
    if once := _find_foreign_one_shot(trial, event):
        # It has replaced our one-shot. A failure of its boot must not count against our candidate.
        disarmed = with_timeline_entry(
            disarmed, at, f"no longer armed: {_describe_foreign_one_shot(once)}"
        )
        return _on_snapshot_at_rest(disarmed, event, wanted, good)
    if trial.hold:
        words = "no longer armed: the operator holds changes"
        return Decision(trial=with_timeline_entry(disarmed, at, words), todo=(ForgetOnce(),))
    if _has_obstacle_or_objection(trial, wanted):
        # This can happen to an armed candidate: a module may have come into use since.
        return replace(_refuse_boot_set(disarmed, at, wanted), todo=(ForgetOnce(),))
    if armed and armed.entry == wanted.entry and armed.boot_set.fingerprint == fingerprint:
        return Decision(trial=trial)
    if fingerprint == good.fingerprint:
        words = "the change was undone"
    elif is_failed_boot_set(trial, wanted.boot_set):
        words = "the host is back at a boot set that has failed: not tried again"
    else:
        return _arm_candidate(trial, at, wanted, good)
    return Decision(trial=with_timeline_entry(disarmed, at, words), todo=(ForgetOnce(),))


def _has_obstacle_or_objection(trial: Trial, wanted: Choice) -> bool:
    return bool(obstacles_and_objections(trial, wanted))


def _describe_foreign_one_shot(once: Choice) -> str:
    return f"somebody has set «{once.entry}» to boot once"


def _refuse_boot_set(trial: Trial, at: Timestamp, wanted: Choice, *, head: str = "") -> Decision:
    """Record why a boot set is not tried. The boot loader's default is the known-good already."""
    refused = Refused(
        fingerprint=wanted.boot_set.fingerprint,
        release=wanted.boot_set.release,
        objections=remaining_objections(trial, wanted),
        at=at,
        obstacles=trial_obstacles(trial, wanted),
    )
    if trial.refused and replace(trial.refused, at=at) == refused:
        return Decision(trial=trial)
    why = "this host cannot try it" if refused.obstacles else "a pre-check failed"
    words = f"{head or why}: {refused.release}: {obstacles_and_objections(trial, wanted)[0]}"
    return Decision(trial=with_timeline_entry(replace(trial, refused=refused), at, words))


def _arm_candidate(trial: Trial, at: Timestamp, wanted: Choice, good: BootSet) -> Decision:
    replaced = trial.candidate if trial.phase is Phase.ARMED else None
    trial = replace(trial, phase=Phase.ARMED, candidate=wanted, replaced=replaced)
    trial = replace(trial, refused=None, lack=None)
    name = (
        f"{wanted.summary or wanted.boot_set.release} "
        f"({short_fingerprint(wanted.boot_set.fingerprint)})"
    )
    if first := doubt.first_doubt(trial, wanted.boot_set.fingerprint):
        name += f", for a second trial; the first ended in doubt: {first.why}"
    return Decision(
        trial=with_timeline_entry(trial, at, f"armed: {name}"),
        todo=_make_arming_actions(good, wanted),
    )


def _make_arming_actions(good: BootSet, wanted: Choice) -> tuple[Action, ...]:
    # The candidate is kept before its trial: package files may change during the trial.
    keep = Keep(wanted.boot_set, wanted.entry)
    return (PinKnownGood(good), keep, BootOnce(wanted.entry))
