"""Decides whether to reboot out of a trial that gets no verdict, because the boot is stuck.

trialbootd does not run in emergency or rescue mode, or if the system never finishes starting. Or
it keeps failing (`failing_daemon.py`). Without a verdict the host would wait for a person forever.
A plain reboot is enough, because the boot loader's default is the known-good. There, `after_boot`
counts the candidate as failed, because the record still shows a trial under way.

If unsure, the host is not rebooted. Each trial causes at most one such reboot, because it
leads to the known-good. The host is never rebooted out of the known-good, nor out of another
entry, which a person must have picked.
"""

from dataclasses import dataclass
from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.boot_set import BootSet
from trialboot.core.formats.kernel_command_line import (
    get_argument_value,
    normalize_command_line,
    without_argument,
)
from trialboot.core.menus.booted_entry import (
    possible_booted_entries,
    was_booted_from_known_good_entry,
)
from trialboot.core.menus.menu import (
    BOOT_WORD,
    KEXEC_WORD,
    SYSTEMD_BOOT,
    Menu,
    resolve_next_boot_entry,
)
from trialboot.core.status_enums import Phase
from trialboot.core.trial.state import Trial
from trialboot.core.update.running_kernel import Kernel

_SHELL_WORDS: Final = frozenset(
    {"emergency", "rescue", "single", "-b", "-s", "s", "S", "1", "rd.break", "rd.emergency"}
)
"""Kernel arguments that request a shell (systemd(1), kernel-command-line(7))."""
_UNIT: Final = "systemd.unit="


@dataclass(frozen=True, slots=True, kw_only=True)
class StuckBootFacts:
    """The facts that decide whether to reboot out of a boot that has no verdict."""

    armed: bool | Unknown
    """The operator's mode."""
    trial: Trial | Unknown | None
    """The record; None if there is no file."""
    kernel: Kernel | Unknown
    menu: Menu | Unknown
    boot_next: str | Unknown
    """What the firmware starts once, instead of the boot loader's default; or empty."""
    judged_here: bool
    """trialbootd runs: it judges this boot itself."""
    came_up: bool | Unknown
    """The system had finished starting, so somebody switched to this mode on purpose."""
    by_kexec: bool | Unknown
    """This boot was started by kexec, and not by us as a trial."""
    password_asked: bool
    """The boot asks for a password: it waits for a human by design."""
    at_work: str | Unknown = ""
    """The work that a reset would interrupt; empty if there is none."""
    out_of_reach: str | None = None
    """Why a restart may not boot the known-good, if the boot loader's files are not mounted.

    Empty if it boots the known-good anyway; None if the files are mounted.
    """
    is_abandoned: bool = False
    """The daemon keeps failing. Then it does not matter that it runs, or that the boot came up."""
    is_rollback_due: bool = False
    """The daemon has decided to reboot out of this boot."""
    is_held: bool = False
    """The operator's hold has not expired."""


def why_no_reboot_after_stall(now: StuckBootFacts) -> str:
    """Return the first reason to stay, or an empty string if a reboot must end the trial."""
    if isinstance(now.armed, Unknown):
        return now.armed.why
    if not now.armed:
        return "trialboot is not armed"
    if isinstance(now.trial, Unknown):
        return f"the record cannot be read: {now.trial.why}"
    if now.trial is None:
        return "there is no record: is /var a file system that is not mounted?"
    trial = now.trial
    is_on = trial.phase in {Phase.ARMED, Phase.TRIAL} and trial.candidate and trial.pinned
    if now.is_abandoned and now.is_rollback_due:  # the daemon has found out what runs
        why = trial.report_only or _why_boot_is_not_stalled(now)
    else:
        why = (
            trial.report_only
            or ("" if is_on else "no trial is on")
            or _why_stall_is_not_trial_failure(now, trial)
        )
    if why or now.out_of_reach is not None:
        return why or now.out_of_reach or ""
    return why_reset_may_not_boot_known_good(now.menu, now.boot_next, trial.known_good)


def _why_stall_is_not_trial_failure(now: StuckBootFacts, trial: Trial) -> str:
    if isinstance(now.kernel, Unknown):
        return now.kernel.why
    selected = now.menu.booted if isinstance(now.menu, Menu) else ""
    if was_booted_from_known_good_entry(now.kernel.command_line, selected) is not False:
        return "the known-good runs"
    if isinstance(now.by_kexec, Unknown):
        return now.by_kexec.why
    if now.by_kexec:
        return "this boot was started by kexec: it is no trial"
    if word := _find_kernel_arg_requesting_shell(now.kernel.command_line, trial.known_good):
        return f"«{word}» on the command line asks for it"
    return _why_boot_is_not_stalled(now) or _why_not_candidate_entry(now.menu, now.kernel, trial)


def _find_kernel_arg_requesting_shell(command_line: str, good: BootSet | None) -> str:
    """Return the kernel argument that requests a shell, unless the known-good has it too."""
    usual = good.command_line.split() if good else []
    typed = [word for word in command_line.split() if word not in usual]
    return next((word for word in typed if word in _SHELL_WORDS or word.startswith(_UNIT)), "")


def _why_not_candidate_entry(menu: Menu | Unknown, kernel: Kernel, trial: Trial) -> str:
    """Return which entry somebody picked instead of the candidate; or empty.

    The candidate is recognised by its entry, even if its files have changed since it was armed. If
    the menu was rebuilt meanwhile, it is recognised by the armed release and command line.
    """
    armed = [target for target in (trial.candidate, trial.replaced) if target]
    running = (kernel.release, normalize_command_line(kernel.command_line))
    is_alike = running in [(c.boot_set.release, c.boot_set.command_line) for c in armed]
    if isinstance(menu, Unknown):
        return "" if is_alike else f"the boot loader cannot be read: {menu.why}"
    entries = possible_booted_entries(menu, without_argument(kernel.command_line, KEXEC_WORD))
    if isinstance(entries, Unknown):
        return "" if is_alike else f"what runs is not known to be the candidate: {entries.why}"
    # GRUB's menu may use the candidate's entry for a newer kernel now. systemd-boot reports which
    # entry it has booted.
    if any(c.entry in entries for c in armed) or (is_alike and menu.loader != SYSTEMD_BOOT):
        return ""
    return f"«{entries[0]}» runs, which is not on trial"


def _why_boot_is_not_stalled(now: StuckBootFacts) -> str:
    if now.is_abandoned:
        return "the operator holds this node" if now.is_held else _why_reset_interrupts(now)
    if now.judged_here:
        return "trialbootd runs: it judges this boot"
    if isinstance(now.came_up, Unknown):
        return now.came_up.why
    if now.came_up:
        return "this boot had come up: somebody asked for this mode"
    return _why_reset_interrupts(now)


def _why_reset_interrupts(now: StuckBootFacts) -> str:
    if now.password_asked:
        return "a password is asked for: the boot waits for a human"
    if isinstance(now.at_work, Unknown):
        return now.at_work.why
    return f"{now.at_work} is at work, and must not be cut off" if now.at_work else ""


def why_reset_may_not_boot_known_good(
    menu: Menu | Unknown, boot_next: str | Unknown, good: BootSet | None
) -> str:
    """Return why a reset may not boot the known-good, and so may loop; empty if it does."""
    if isinstance(menu, Unknown):
        return f"the boot loader cannot be read: {menu.why}"
    if isinstance(boot_next, Unknown):
        return boot_next.why
    if menu.once or boot_next:
        return f"«{boot_next or menu.once}» is to be booted once more"
    default = resolve_next_boot_entry(menu)
    if isinstance(default, Unknown):
        return default.why
    if good and get_argument_value(default.entry.arguments, BOOT_WORD) == good.fingerprint:
        return ""
    return f"the boot loader's default, «{default.entry.id}», is not the known-good"
