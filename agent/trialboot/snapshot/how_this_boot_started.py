"""Reads how the last boot went: what the boot loader started, and what was needed."""

from dataclasses import dataclass

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.formats.kernel_command_line import get_argument_value
from trialboot.core.menus.menu import INSTEAD_WORD, Menu
from trialboot.core.status_enums import Phase
from trialboot.core.trial.events import FALLBACK, PICKED
from trialboot.core.trial.queries.boot_marker_evidence import (
    find_evidence_of_other_boot_menu,
    find_maintenance_that_used_a_boot,
    has_candidate_booted,
    why_one_shot_skipped,
)
from trialboot.core.trial.state import Trial, one_shot_for_probation
from trialboot.core.update.running_kernel import Kernel
from trialboot.host.host import Host
from trialboot.loaders.one_shots.carriers import why_one_shot_may_be_lost
from trialboot.snapshot.boot_marker_files import (
    read_boot_markers,
    read_predicted_boot_entry,
    read_seconds_down_before_this_boot,
    was_trial_abandoned,
)


@dataclass(frozen=True, slots=True, kw_only=True)
class BootStartFacts:
    """What the last start shows, as in `events.Booted`."""

    instead: str = ""
    unproven: str = ""
    needed_by: str = ""
    misled: str = ""
    silent_seconds: float = 0.0
    abandoned: bool = False


def read_how_this_boot_started(
    host: Host, kernel: Kernel, menu: Menu | Unknown, trial: Trial
) -> BootStartFacts:
    """Return what the boot marks, the boot loader and the last shutdown recorded.

    A kernel started by kexec shows nothing about the boot loader.
    """
    if not trial.pinned:
        return BootStartFacts()
    marks = read_boot_markers(host, kernel.boot)
    reason = get_argument_value(kernel.command_line, INSTEAD_WORD)
    reason = reason if isinstance(reason, str) else why_one_shot_skipped(marks)
    foretold = None if kernel.by_kexec else read_predicted_boot_entry(host, kernel.boot)
    unproven = misled = ""
    if isinstance(menu, Menu):
        candidate = (
            trial.candidate if trial.phase is Phase.ARMED else one_shot_for_probation(trial)
        )
        if candidate and not has_candidate_booted(marks, candidate.boot_set):
            unproven = why_one_shot_may_be_lost(host, menu, candidate.entry)
            if foretold and foretold.entry != candidate.entry:
                unproven = f"the next boot was «{foretold.entry}» when the machine went down"
        misled = (
            find_evidence_of_other_boot_menu(foretold, menu, kernel.command_line)
            if foretold
            else ""
        )
    return BootStartFacts(
        instead=reason if reason in {PICKED, FALLBACK} else "",
        unproven=unproven,
        needed_by=find_maintenance_that_used_a_boot(marks),
        misled=misled,
        abandoned=was_trial_abandoned(host),
        silent_seconds=read_seconds_down_before_this_boot(host, kernel.boot, kernel.boot_time)
        if trial.candidate
        else 0.0,
    )
