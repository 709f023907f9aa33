"""Decides the course of a drill: a single boot of the known-good that is made to fail on purpose.

The host's menu has its own entry for the known-good, in addition to ours. The boot loader gets a
one-shot for that entry, as for a trial, and the drill ends with the following boot, whatever that
loads. A drill is not a trial: the phase stays steady, no boot set is marked as failed, and the
fleet is not asked.

A boot without a network keeps running until its verdict triggers a reboot, as a candidate would.
"""

from dataclasses import dataclass, replace
from datetime import datetime
from typing import ClassVar, Final

from trialboot.core.basic_host_facts import BootId, EntryId
from trialboot.core.boot_set import BootSet
from trialboot.core.status_enums import KNOWN_GOOD, Outcome, Phase
from trialboot.core.timestamp import NEVER, Timestamp
from trialboot.core.trial.actions import Reboot, Repair
from trialboot.core.trial.checks_of_this_boot import without_verdict
from trialboot.core.trial.events import Booted, DrillCalledOff, DrillWanted, Judgement
from trialboot.core.trial.state import (
    Decision,
    Trial,
    is_known_good,
    is_network_drill_active,
    summarize_verdict_reasons,
    with_timeline_entry,
)
from trialboot.core.trial.state_machine.node_object_updates import make_node_update_action
from trialboot.core.trial.state_types import (
    BootSetWithEntry,
    Drill,
    DrillFault,
    DrillResult,
    SteadyStage,
)
from trialboot.core.trial.timeline_tags import TimelineTag
from trialboot.core.trial.trial_settings import TrialSettings

CUT_OFF: Final = (
    "this boot has no network, for a drill, and is left by itself: «trialboot drill --call-off» "
    "leaves it now"
)
_UNIT: Final = "trialboot-drill.service"


def why_drill_cannot_start(trial: Trial, event: DrillWanted, policy: TrialSettings) -> str:
    """Return why a drill cannot start now; empty if it can."""
    if not policy.armed:
        return "this host is not armed: its boot loader is its own (trialboot arm)"
    if trial.running is None or event.boot != trial.boot:
        return "what runs is not known yet: try again in a moment"
    unsteady = why_phase_forbids_drill(trial.phase, pinned=trial.pinned)
    return unsteady or _why_host_not_ready_for_drill(trial, trial.running)


def why_phase_forbids_drill(phase: Phase, *, pinned: bool) -> str:
    """Return why a host in this phase cannot run a drill; empty if it can."""
    if not pinned:
        return "there is no known-good yet to come back to: that needs a sound verdict"
    if phase is not Phase.STEADY:
        return f"this host is in phase {phase}, not steady: «trialboot status» says what to do"
    return ""


def _why_host_not_ready_for_drill(trial: Trial, running: BootSetWithEntry) -> str:
    if not is_known_good(trial, running):
        return "what runs is not the known-good: a reboot leads back to that"
    if trial.hold:
        return "the operator holds all updates: «trialboot release» first"
    if trial.drill:
        waits = "a drill waits for its boot already: «trialboot drill --call-off» cancels it"
        return CUT_OFF if is_network_drill_active(trial) else waits
    if trial.judged is None or trial.judged.outcome is not Outcome.SOUND:
        return "this boot has no sound verdict: a drill could not show that the network comes back"
    return ""


def on_drill_requested(trial: Trial, event: DrillWanted, policy: TrialSettings) -> Decision:
    """Record that a drill is wanted. The next `SnapshotTaken` names the entry for it."""
    if why_drill_cannot_start(trial, event, policy):
        return Decision(trial=trial)
    drill = Drill(failure=event.failure, at=event.at, boot=event.boot)
    words = f"the next boot is to end in a {event.failure.display_name} on purpose"
    trial = with_timeline_entry(
        replace(trial, stage=SteadyStage(drill)), event.at, words, TimelineTag.DRILL
    )
    return Decision(trial=trial)


def why_drill_cannot_be_cancelled(trial: Trial, policy: TrialSettings) -> str:
    """Return why a drill cannot be called off now; empty if it can."""
    if trial.drill is None:
        return "no drill is under way"
    if is_network_drill_active(trial) and not policy.armed:
        return "this boot has no network, for a drill: a reboot brings it back"
    return ""


def on_cancel_requested(trial: Trial, event: DrillCalledOff, policy: TrialSettings) -> Decision:
    """Call a drill off on request. If it has cut this boot off from the network, reboot."""
    if why_drill_cannot_be_cancelled(trial, policy):
        return Decision(trial=trial)
    if is_network_drill_active(trial):
        return _reboot_to_known_good(trial, event.at, f"the drill is called off: {event.why}")
    return Decision(trial=cancel_drill(trial, event.at, event.why))


def cancel_drill(trial: Trial, at: Timestamp, why: str) -> Trial:
    """Cancel a drill that has not booted."""
    words = f"the drill is called off: {why}"
    return with_timeline_entry(replace(trial, stage=SteadyStage()), at, words)


def why_drill_must_be_cancelled(trial: Trial, wanted: BootSetWithEntry, good: BootSet) -> str:
    """Return why the host's next boot is no longer suitable for a drill; empty if it is."""
    if trial.hold:
        return "the operator holds all updates"
    if wanted.boot_set.fingerprint != good.fingerprint:
        return f"the next boot brings an update ({wanted.boot_set.release})"
    if wanted.entry == KNOWN_GOOD:
        return "the menu has no entry for the known-good but our own"
    return wanted.obstacles[0] if wanted.obstacles else ""


def with_drill_menu_entry(trial: Trial, entry: EntryId) -> Trial:
    """Name the menu entry that the drill boots once."""
    return replace(trial, stage=SteadyStage(trial.drill and replace(trial.drill, entry=entry)))


def on_boot(trial: Trial, event: Booted, running: BootSetWithEntry) -> Decision:
    """End a drill in the boot after it. The node is cordoned until that boot is proven."""
    drill = trial.drill
    if drill is None or event.boot == drill.boot:
        return Decision(trial=trial)
    is_back = running.entry == KNOWN_GOOD and is_known_good(trial, running)
    survived = is_back and bool(event.failed_at) and (drill.cut_off is None or bool(drill.left))
    text = _describe_drill_result(event, drill, is_back=is_back)
    drilled = DrillResult(
        failure=drill.failure, at=event.at, boot=event.boot, survived=survived, text=text
    )
    trial = with_timeline_entry(
        replace(trial, stage=SteadyStage(), drilled=drilled), event.at, text
    )
    return Decision(trial=trial, todo=(make_node_update_action(trial, event.at, "Drilled", text),))


def is_network_drill_boot(drill: Drill, event: Booted) -> bool:
    """Return whether a boot has lost its network for a drill."""
    return drill.failure is DrillFault.NETWORK and event.failed == event.boot


def on_network_drill_boot(trial: Trial, event: Booted, drill: Drill) -> Decision:
    """Record that this boot has no network, and wait for its verdict, whatever it has loaded."""
    running = event.running if isinstance(event.running, BootSetWithEntry) else None
    trial = replace(without_verdict(trial, event.boot), running=running)
    if drill.cut_off == event.boot:
        return Decision(trial=trial)
    trial = replace(trial, stage=SteadyStage(replace(drill, cut_off=event.boot)))
    trial = with_timeline_entry(
        trial, event.at, "this boot has no network on purpose", TimelineTag.DRILL
    )
    return Decision(trial=trial)


def on_verdict(trial: Trial, event: Judgement) -> Decision:
    """Reboot out of a boot without a network, whatever its verdict."""
    drill = trial.drill
    if drill is None or drill.left:
        return Decision(trial=trial)
    outcome = event.verdict.outcome
    if outcome is Outcome.SOUND:
        return _reboot_to_known_good(
            trial, event.at, "the drill has failed: the lost network was not noticed"
        )
    words = f"verdict {outcome}: {summarize_verdict_reasons(event.verdict)}"
    trial = replace(trial, stage=SteadyStage(replace(drill, left=words)))
    return _reboot_to_known_good(trial, event.at, words, TimelineTag.DRILL)


def on_known_good_damaged(trial: Trial, at: Timestamp, why: str) -> Decision:
    """Repair the known-good, then reboot out of the drill's boot, which runs the same boot set."""
    left = _reboot_to_known_good(
        trial, at, f"the known-good is damaged, and is being repaired: {why}"
    )
    repair = (Repair(trial.known_good),) if trial.known_good else ()
    return replace(left, todo=(*repair, *left.todo))


def _reboot_to_known_good(
    trial: Trial, at: Timestamp, words: str, tag: TimelineTag = TimelineTag.NONE
) -> Decision:
    reboot = Reboot(tag.with_details(words), trial.boot)
    return Decision(trial=with_timeline_entry(trial, at, words, tag), todo=(reboot,))


def _describe_drill_result(event: Booted, drill: Drill, *, is_back: bool) -> str:
    """Return in one sentence how a drill has ended."""
    failure = drill.failure.display_name
    if is_back and drill.cut_off and not drill.left:
        return f"the drill has failed: after a {failure} this host did not roll back by itself"
    if is_back and event.failed_at:
        return f"this host survives a {failure}{_describe_downtime(event.failed_at, event.at)}"
    if is_back:
        return (
            f"the drill did not take place: the known-good was booted, and not «{drill.entry}» to "
            f"end in a {failure}"
        )
    if event.failed_at:
        return (
            f"the drill has failed: after a {failure} this host did not come back by the "
            "known-good's entry; a reboot leads there"
        )
    return (
        f"the drill's boot has come up, and did not end in a {failure}: «journalctl -b -u "
        f"{_UNIT}» says why; a reboot leads back to the known-good's entry"
    )


def _describe_downtime(failed_at: Timestamp, at: Timestamp) -> str:
    """Return the phrase that says how long the host was down; empty if its clock has jumped."""
    try:
        failed, back = (datetime.fromisoformat(t.replace("Z", "+00:00")) for t in (failed_at, at))
        seconds = (back - failed).total_seconds()
    except (ValueError, TypeError):  # a damaged record
        return ""
    return f": back after {seconds:.0f} s" if seconds > 0 else ""


@dataclass(frozen=True, slots=True, kw_only=True)
class DrillOrder:
    """The stored order to fail. A boot records that it obeys the order before it fails."""

    STORED_AS: ClassVar[str] = "Order"

    at: Timestamp
    """`Drill.at` of the drill to which the order belongs."""
    boot: BootId
    """`Drill.boot` of that drill."""
    failed_at: Timestamp = NEVER
    """When a boot obeyed the order. Only one boot does."""
    failed: BootId | None = None
    """The boot that obeyed it."""
