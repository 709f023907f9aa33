"""Records what an armed node would have done with each changed boot of an observing one.

The state machine decides that, on a trial that is never stored and whose actions are dropped.
"""

from dataclasses import dataclass, replace
from typing import ClassVar, Final

from trialboot.core.basic_host_facts import BootId, Unknown
from trialboot.core.boot_set import BootSet
from trialboot.core.python_compat import TextEnum
from trialboot.core.status_enums import Outcome, Phase
from trialboot.core.timestamp import NEVER, Timestamp
from trialboot.core.trial.events import Booted, Judgement
from trialboot.core.trial.state import Trial
from trialboot.core.trial.state_machine.second_trial import find_crash
from trialboot.core.trial.state_machine.transitions import step
from trialboot.core.trial.state_types import NO_BOOT, BootSetWithEntry, Pinned, StartedStage
from trialboot.core.trial.trial_settings import TrialSettings
from trialboot.core.update.suspects import BootSetDifferences, compare_boot_sets

MAX_BOOTS: Final = 32


class OutcomeIfArmed(TextEnum):
    """What an armed node would have done. Records and metrics use these names: keep them."""

    PENDING = "pending"
    KEEP = "kept"
    ROLL_BACK = "rolled-back"
    NOT_TRY = "not-tried"


@dataclass(frozen=True, slots=True, kw_only=True)
class ObservedBoot:
    """A changed boot in observe mode."""

    STORED_KEYS: ClassVar[dict[str, str]] = {"target": "choice"}
    SKIPS_UNKNOWN: ClassVar[bool] = True

    boot: BootId
    """Empty if it crashed before trialboot ran in it."""
    at: Timestamp
    target: BootSetWithEntry
    good: BootSet
    """The last boot set that had worked before it."""
    result: OutcomeIfArmed = OutcomeIfArmed.PENDING
    why: str = ""
    reasons: tuple[str, ...] = ()
    in_doubt: bool = False
    """It would have been rolled back, and tried once more."""
    good_since: Timestamp = NEVER
    """When `good` booted; empty if that was no observed change."""

    @property
    def differences(self) -> BootSetDifferences:
        """How it differs from `good`."""
        return BootSetDifferences(
            release=self.target.boot_set.release,
            changes=compare_boot_sets(self.good, self.target.boot_set),
            since=self.good_since,
            until=self.at,
            reasons=self.reasons,
        )


@dataclass(frozen=True, slots=True, kw_only=True)
class ObservedBoots:
    """The changed boots that were no trials, and what the next one is compared with."""

    STORED_AS: ClassVar[str] = "Observed"
    SKIPS_UNKNOWN: ClassVar[bool] = True

    good: BootSet | None = None
    """The last boot set that has worked."""
    entry: str = ""
    """While another kernel is unproven, the title of the menu entry for that of `good`, if any."""
    unproven: BootId = NO_BOOT
    """The changed boot that is judged as a trial, until it gets a sound verdict."""
    boots: tuple[ObservedBoot, ...] = ()
    """The oldest first."""


def observe_boot(
    observed: ObservedBoots,
    trial: Trial,
    event: Booted,
    wanted: BootSetWithEntry | Unknown,
    policy: TrialSettings,
) -> ObservedBoots:
    """Return the record after a boot. The same event may come again, and then changes nothing."""
    running, good = event.running, observed.good
    if trial.pinned:
        return _follow_known_good(observed, trial)
    if good is None or isinstance(running, Unknown) or observed.unproven == event.boot:
        return observed
    observed = _decide_pending_boot(observed, event, policy)
    if running.boot_set == good:
        observed = replace(observed, unproven=NO_BOOT)
        if isinstance(wanted, BootSetWithEntry) and _has_new_kernel_crashed(event, wanted, good):
            crashed = ObservedBoot(boot=NO_BOOT, at=event.at, target=wanted, good=good)
            return _decide_pending_boot(_with_boot(observed, crashed), event, policy)
        return observed
    if policy.armed and not observed.unproven:
        return observed  # this host is about to get its first known-good
    boot = ObservedBoot(boot=event.boot, at=event.at, target=running, good=good)
    return _with_boot(replace(observed, unproven=event.boot), _apply_pre_checks(boot, trial))


def observe_verdict(
    observed: ObservedBoots, trial: Trial, event: Judgement, policy: TrialSettings
) -> ObservedBoots:
    """Return the record after a verdict."""
    if trial.pinned:
        return _follow_known_good(observed, trial)
    if event.boot != trial.boot or trial.running is None:
        return observed
    observed = _decide_pending_boot(observed, event, policy)
    if event.verdict.outcome is not Outcome.SOUND:
        return observed
    return replace(observed, good=trial.running.boot_set, entry="", unproven=NO_BOOT)


def treat_observed_boot_as_trial(observed: ObservedBoots, trial: Trial) -> Trial:
    """Return the trial for `verdict_timing`: on trial while an observed boot is undecided."""
    is_open = any(
        b.boot == trial.boot and b.result is OutcomeIfArmed.PENDING for b in observed.boots
    )
    return replace(trial, stage=StartedStage(Phase.TRIAL, trial.running)) if is_open else trial


def _follow_known_good(observed: ObservedBoots, trial: Trial) -> ObservedBoots:
    """Return the record of an armed host, ready for the day on which it is disarmed."""
    decided = tuple(boot for boot in observed.boots if boot.result is not OutcomeIfArmed.PENDING)
    return ObservedBoots(good=trial.known_good, boots=decided)


def _has_new_kernel_crashed(event: Booted, wanted: BootSetWithEntry, good: BootSet) -> bool:
    crash = find_crash(event, wanted.boot_set.release)
    return crash is not None and crash.release not in {good.release, ""}


def _boots_of(observed: ObservedBoots, boot_set: BootSet, good: BootSet) -> list[ObservedBoot]:
    """Return the boots of one change that were not kept."""
    return [
        boot
        for boot in observed.boots
        if (boot.target.boot_set, boot.good) == (boot_set, good)
        and boot.result is not OutcomeIfArmed.KEEP
    ]


def _with_boot(observed: ObservedBoots, boot: ObservedBoot) -> ObservedBoots:
    """Add a boot, unless an armed node would not have booted its change again."""
    earlier = _boots_of(observed, boot.target.boot_set, boot.good)
    if earlier and not earlier[-1].in_doubt:
        return observed
    starts = (each.at for each in observed.boots if each.target.boot_set == boot.good)
    boot = replace(boot, good_since=max(starts, default=NEVER))
    return replace(observed, boots=(*observed.boots, boot)[-MAX_BOOTS:])


def _apply_pre_checks(boot: ObservedBoot, trial: Trial) -> ObservedBoot:
    """Mark a boot as not tried if a pre-check objected before the reboot."""
    refused = trial.refused
    if refused is None or refused.fingerprint != boot.target.boot_set.fingerprint:
        return boot
    reasons = (*refused.objections, *refused.obstacles)
    return replace(boot, result=OutcomeIfArmed.NOT_TRY, why=reasons[0], reasons=reasons)


def _decide_pending_boot(
    observed: ObservedBoots, event: Booted | Judgement, policy: TrialSettings
) -> ObservedBoots:
    """Pass an event to the trial that the last changed boot would have been."""
    if not observed.boots or observed.boots[-1].result is not OutcomeIfArmed.PENDING:
        return observed
    boot = observed.boots[-1]
    trial = Trial(
        stage=StartedStage(Phase.TRIAL, boot.target),
        pin=Pinned(boot.good),
        running=boot.target,
        boot=boot.boot,
    )
    if isinstance(event, Booted):  # an armed node would have come back to its known-good
        event = replace(event, running=replace(boot.target, boot_set=boot.good))
    is_first = _boots_of(observed, boot.target.boot_set, boot.good) == [boot]
    after = step(trial, event, replace(policy, armed=True)).trial
    if after.known_good != boot.good:
        boot = replace(boot, result=OutcomeIfArmed.KEEP)
    for failed in after.condemned:
        boot = replace(
            boot,
            result=OutcomeIfArmed.ROLL_BACK,
            why=failed.why,
            reasons=failed.reasons,
            in_doubt=failed.in_doubt and is_first,
        )
    return replace(observed, boots=(*observed.boots[:-1], boot))
