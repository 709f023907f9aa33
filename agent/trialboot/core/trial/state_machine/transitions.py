"""The state machine of a trial: `step`, and the table of legal moves between phases.

`step(trial, event, policy)` is a pure function that returns a `Decision`: the new state, and the
actions to perform. The daemon stores the decision first and performs the actions afterwards, so it
can resume after a crash or a power cut. The terms are defined in docs/terminology.md.

A change usually takes one of these paths (`LEGAL` lists every move):

    steady -> armed -> trial -> steady                    the candidate becomes the known-good
    steady -> armed -> trial -> condemned -> recovered    its verdict is worse: it is rolled back
    steady -> armed ----------> condemned -> recovered    it never comes up

`condemned` is the released name of "failed". If the known-good fails too, or is damaged and has no
usable predecessor, the phase becomes `stranded`: the node stays cordoned and is not rebooted. If
the known-good's fault may lie outside the node, the phase becomes `recovered` instead.

Every decision must obey the following laws (see also tests/unit/core/trial/laws.py).

Rollback:

- The boot loader's default is the known-good from the moment a change is seen. If a candidate
  never comes up, the boot loader alone is therefore enough to return to the known-good.
- Only a candidate on trial, or a known-good that keeps crashing on probation, is rolled back
  automatically. Without a change, a bad verdict causes no reboot.
- Every `Reboot` action leads to a kept boot set whose hashes were checked just before. If the
  candidate cannot mount these files, the check at the previous shutdown counts.
- Missing information never leads to a blessing. An unsure verdict on a candidate is inconclusive.

Which boot sets are tried:

- A boot set that has failed with proof is not armed again. After an inconclusive failure it is,
  once (see `inconclusive`), so each candidate causes at most two rollbacks. Neither is another one
  with all its suspects, until something changes that the failure depended on (see
  `core/trial/blame.py`).
- A boot set that fails a pre-check is not tried, unless the operator allows that boot set.
- A boot set that the host cannot try at all is not tried, whatever the operator allows.

What does not count as a failure:

- A person's choice in the boot menu. It is respected, and starts no trial either.
- A candidate that may never have been started, or whose boot was needed for other work, such as an
  offline update.
- A drill. It makes one boot fail on purpose, and ends with the boot after that one.

A fault that the known-good shares is not blamed on the change: it is inconclusive (see
`known_good_comparison`). If it is only a known loss, the trial does not count at all.

In observe mode nothing is tried, cordoned or rebooted (see `observe_mode`). The known-good stays
pinned only while the host's own default has failed (see `handback_delay`).

Handlers change the state, and may ask for an update of the Node, a reboot, or work on the boot
store. None sets the boot loader: `state.desired_loader_state` derives that, and
`boot_loader_actions` the actions.

`step` handles `Damaged` itself, and passes every other event to one of these modules:

- `after_boot`: the machine has booted.
- `arm_update`: a snapshot shows what the host would boot next.
- `disarm`: the same in observe mode, by way of `arm_update`.
- `trial_end`: a verdict has arrived, or the boot store has failed or needs too much space.
- `probation`: what the end of the last boot means for a new known-good, and a recall.
- `probation_one_shot`: whether the previous known-good is the default during a probation.
- `drill`: a drill is requested or called off.
- `operator_requests`: the operator's other commands.
"""

from collections.abc import Mapping
from dataclasses import replace
from types import MappingProxyType
from typing import Final

from trialboot.core.status_enums import Phase
from trialboot.core.trial.actions import Repair, UpdateNode
from trialboot.core.trial.events import (
    Allowed,
    Blessed,
    Booted,
    BootPartitionFull,
    Damaged,
    DrillCalledOff,
    DrillWanted,
    Event,
    GoesAlone,
    Held,
    Judgement,
    KeepFailed,
    NextBootUnknownForLong,
    Recalled,
    Released,
    Retried,
    RolledBack,
    SnapshotTaken,
)
from trialboot.core.trial.state import (
    Decision,
    Trial,
    desired_loader_state,
    with_recurring_timeline_entry,
)
from trialboot.core.trial.state_machine import (
    drill,
    failure_list,
    operator_requests,
    probation,
    second_trial,
)
from trialboot.core.trial.state_machine.after_boot import on_boot
from trialboot.core.trial.state_machine.arm_update import (
    on_next_boot_unknown_too_long,
    on_snapshot,
)
from trialboot.core.trial.state_machine.boot_loader_actions import with_loader_actions
from trialboot.core.trial.state_machine.trial_end import (
    on_boot_partition_full,
    on_boot_store_failure,
    on_verdict,
)
from trialboot.core.trial.trial_settings import TrialSettings

LEGAL: Final[Mapping[tuple[Phase, Phase], str]] = MappingProxyType(
    {
        (Phase.STEADY, Phase.ARMED): "change seen",
        (Phase.STEADY, Phase.CONDEMNED): "roll-back, or failed on probation",
        (
            Phase.ARMED,
            Phase.STEADY,
        ): "undone, refused, held, not started, another picked or booted once, or observe",
        (Phase.ARMED, Phase.TRIAL): "candidate booted",
        (Phase.ARMED, Phase.CONDEMNED): "never came up, roll-back, or failed on probation",
        (Phase.TRIAL, Phase.STEADY): "sound: blessed, left for other work, or observe",
        (Phase.TRIAL, Phase.CONDEMNED): "worse, left unproven, or roll-back",
        (Phase.CONDEMNED, Phase.RECOVERED): "known-good proven, or fault elsewhere",
        (Phase.CONDEMNED, Phase.STRANDED): "known-good fails or is damaged",
        (Phase.CONDEMNED, Phase.STEADY): "bless, or observe",
        (Phase.RECOVERED, Phase.ARMED): "new change",
        (Phase.RECOVERED, Phase.CONDEMNED): "roll-back, or failed on probation",
        (Phase.RECOVERED, Phase.STEADY): "change undone, retry, bless or observe",
        (Phase.STRANDED, Phase.RECOVERED): "known-good proven",
        (Phase.STRANDED, Phase.STEADY): "retry, bless or observe",
    }
)
"""Every legal move between phases, with its label in the diagram."""


class IllegalMoveError(AssertionError):
    """A move that is not in `LEGAL`: a bug in this package, never an operator's mistake."""


def step(trial: Trial, event: Event, policy: TrialSettings) -> Decision:
    """Return the new state of a trial after an event, and the actions that follow."""
    policy = replace(policy, armed=False) if trial.report_only else policy
    decision = _dispatch_event(trial, event, policy)
    after = second_trial.limit_second_trials(decision.trial, policy)
    if trial.probation and not after.probation:  # it may have been recalled, or rolled back
        blessed = trial.probation.blessed
        after = failure_list.assign_blame_where_missing(
            after, {blessed.boot_set.fingerprint: blessed.update}
        )
    if trial.phase is not after.phase and (trial.phase, after.phase) not in LEGAL:
        raise IllegalMoveError(f"{trial.phase} to {after.phase}")
    for action in decision.todo:
        if isinstance(action, UpdateNode):
            after = replace(after, cordon=action.desired.cordoned)
    return with_loader_actions(trial, replace(decision, trial=after), event)


def _dispatch_event(trial: Trial, event: Event, policy: TrialSettings) -> Decision:  # noqa: C901, PLR0911, PLR0912  one case for each event
    match event:
        case Booted():
            return probation.update_probation_on_boot(
                trial, on_boot(trial, event, policy), event, policy
            )
        case SnapshotTaken():
            return on_snapshot(trial, event, policy)
        case NextBootUnknownForLong():
            return (
                on_next_boot_unknown_too_long(trial, event)
                if policy.armed
                else Decision(trial=trial)
            )
        case Judgement():
            return on_verdict(trial, event, policy)
        case KeepFailed():
            return on_boot_store_failure(trial, event, policy)
        case Damaged():
            return _on_known_good_damaged(trial, event, policy)
        case BootPartitionFull():
            return on_boot_partition_full(trial, event, policy)
        case Recalled():
            return probation.on_recall(trial, event, policy)
        case DrillWanted():
            return drill.on_drill_requested(trial, event, policy)
        case DrillCalledOff():
            return drill.on_cancel_requested(trial, event, policy)
        case Retried():
            return operator_requests.on_retry_request(trial, event)
        case Allowed():
            return operator_requests.on_allow_request(trial, event)
        case Held():
            return operator_requests.on_hold_request(trial, event, policy)
        case Released():
            return operator_requests.on_hold_released(trial, event)
        case GoesAlone():
            return operator_requests.on_request_to_bypass_fleet(trial, event, policy)
        case RolledBack():
            return operator_requests.on_rollback_request(trial, event, policy)
        case Blessed():
            return operator_requests.on_bless_request(trial, event, policy)


def _on_known_good_damaged(trial: Trial, event: Damaged, policy: TrialSettings) -> Decision:
    """Repair the known-good in any phase, because every rollback depends on it."""
    good = desired_loader_state(trial).default
    if not (policy.armed or trial.delayed_handback) or good is None or not event.why:
        return Decision(trial=trial)
    words = f"the known-good is damaged, and is being repaired: {event.why[0]}"
    trial = with_recurring_timeline_entry(trial, event.at, words)
    return Decision(trial=trial, todo=(Repair(good),))
