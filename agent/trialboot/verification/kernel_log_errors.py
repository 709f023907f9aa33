"""Remembers the kernel's errors of a good boot, and gathers those of a trial or a bad boot."""

from typing import Final

from trialboot.core.baseline.baseline import Baseline
from trialboot.core.basic_host_facts import Unknown, empty_if_unknown
from trialboot.core.checks.kernel_errors import BootKernelErrors
from trialboot.core.checks.usual_kernel_errors import limit_kernel_error_lines, select_new_errors
from trialboot.core.errors import HostError
from trialboot.core.status_enums import Outcome, Phase
from trialboot.core.timestamp import seconds_between
from trialboot.core.trial.events import Judgement
from trialboot.core.trial.next_boot_summary import NextBoot
from trialboot.core.trial.state import Trial, is_known_good
from trialboot.core.trial.state_types import BootSetWithEntry
from trialboot.core.update.next_boot_change import Change
from trialboot.core.update.suspects import compare_boot_sets, is_new_kernel, mentions_change
from trialboot.host.file_systems.bind_mounts import MODULES
from trialboot.host.host import Host
from trialboot.readers.kernel_log import read_kernel_errors
from trialboot.records import (
    duration_and_counter_records,
    next_and_past_boot_records,
    trial_records,
)
from trialboot.records.earlier_verification_records import USUAL_ERRORS, UsualKernelErrors
from trialboot.verification.judge_samples import VerdictInputs

_RENEW_SECONDS: Final = 6 * 3600.0
_MAX_CHANGES: Final = 100


def remember_errors_if_sound(host: Host, judgement: Judgement, recording: VerdictInputs) -> None:
    """Store the errors of a sound boot, and add to them now and then. Raises `StoreError`."""
    if judgement.verdict.outcome is not Outcome.SOUND:
        return
    known = USUAL_ERRORS.load(host)
    earlier: tuple[str, ...] = ()
    if isinstance(known, UsualKernelErrors) and known.boot == judgement.boot:
        if abs(seconds_between(known.at, judgement.at)) < _RENEW_SECONDS:
            return
        earlier = known.lines  # the journal may have dropped them since
    expectations = recording.expectations
    errors = recording.kernel.errors if expectations.on_trial else read_kernel_errors(host)
    # After a rollback, the same known-good has not yet run for long enough to log all of them.
    older = (
        recording.kernel.usual if expectations.on_trial and not expectations.is_candidate else None
    )
    if not isinstance(errors, Unknown):
        lines = limit_kernel_error_lines((*earlier, *errors, *(older or ())))
        USUAL_ERRORS.save(
            host, UsualKernelErrors(boot=judgement.boot, at=judgement.at, lines=lines)
        )


def read_kernel_evidence(host: Host, baseline: Baseline | None) -> BootKernelErrors:
    """Return this boot's errors, with the usual ones and the changes that they may name."""
    errors, known = read_kernel_errors(host), USUAL_ERRORS.load(host)
    usual = known.lines if isinstance(known, UsualKernelErrors) else None
    lines = select_new_errors(empty_if_unknown(errors), usual or ())
    trial = trial_records.read_trial(host)
    changes = sorted(
        _read_changes(host, trial) if lines else (),
        key=lambda one: not (is_new_kernel(one) or any(mentions_change(x, one) for x in lines)),
    )
    is_back = (
        trial.phase is Phase.CONDEMNED and trial.running and is_known_good(trial, trial.running)
    )
    return BootKernelErrors(
        errors=errors,
        usual=usual,
        changes=tuple(changes[:_MAX_CHANGES]),
        built_in=_select_built_in(host, baseline.modules) if baseline else (),
        of_failed_trial=trial.condemned[-1].kernel_errors if is_back and trial.condemned else (),
    )


def _read_changes(host: Host, trial: Trial) -> tuple[Change, ...]:
    """Return how this boot differs from the last good one. Only a kept one has its files."""
    good = (
        trial.known_good
        if trial.pinned
        else duration_and_counter_records.load_observed_boots(host).good
    )
    if not (good and trial.running) or trial.running.boot_set == good:
        return ()
    next_boot, running = next_and_past_boot_records.NEXT_BOOT.load(host), trial.running.boot_set
    if (
        trial.pinned
        and isinstance(next_boot, NextBoot)
        and isinstance(next_boot.wanted, BootSetWithEntry)
        and next_boot.wanted.boot_set == running
        and not isinstance(next_boot.changes, Unknown)
    ):
        return next_boot.changes
    return compare_boot_sets(good, running)


def _select_built_in(host: Host, modules: tuple[str, ...]) -> tuple[str, ...]:
    try:
        release = host.read_text("/proc/sys/kernel/osrelease").strip()
        index = host.read_text(f"{MODULES}/{release}/modules.builtin").replace("-", "_")
    except HostError:
        return ()
    return tuple(name for name in modules if f"/{name}.ko" in index)
