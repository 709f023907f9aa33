"""Reads how the last boot went: what the boot loader started, and what was needed."""

from trialboot.core.command_line import word_of
from trialboot.core.dataclass import dataclass
from trialboot.core.facts import Unknown
from trialboot.core.kernel import Kernel
from trialboot.core.loaders.menu import INSTEAD_WORD, Menu
from trialboot.core.trial.events import FALLBACK, PICKED
from trialboot.core.trial.marks import came_up, instead_of_once, needed_by, why_misled
from trialboot.core.trial.values import Trial, guard_of
from trialboot.core.words import Phase
from trialboot.host.door import Host
from trialboot.loaders.one_shots.carriers import why_perhaps_lost
from trialboot.nextboot.boot_marks import read_foretold, read_marks


@dataclass(frozen=True, slots=True, kw_only=True)
class LastStart:
    """What the last start shows, as in `events.Booted`."""

    instead: str = ""
    unproven: str = ""
    needed_by: str = ""
    misled: str = ""


def read_last_start(host: Host, kernel: Kernel, menu: Menu | Unknown, trial: Trial) -> LastStart:
    """Return what the boot marks, the boot loader and the last shutdown recorded.

    A kernel started by kexec shows nothing about the boot loader.
    """
    if not trial.pinned:
        return LastStart()
    marks = read_marks(host, kernel.boot)
    reason = word_of(kernel.command_line, INSTEAD_WORD)
    reason = reason if isinstance(reason, str) else instead_of_once(marks)
    foretold = None if kernel.by_kexec else read_foretold(host, kernel.boot)
    unproven = misled = ""
    if isinstance(menu, Menu):
        candidate = trial.candidate if trial.phase is Phase.ARMED else guard_of(trial)
        if candidate and not came_up(marks, candidate.boot_set):
            unproven = why_perhaps_lost(host, menu, candidate.entry)
            if foretold and foretold.entry != candidate.entry:
                unproven = f"the next boot was «{foretold.entry}» when the machine went down"
        misled = why_misled(foretold, menu, kernel.command_line) if foretold else ""
    return LastStart(
        instead=reason if reason in {PICKED, FALLBACK} else "",
        unproven=unproven,
        needed_by=needed_by(marks),
        misled=misled,
    )
