"""trialboot-kexec.service, at shutdown: loads the candidate that kexec starts once.

When the kernel has the candidate in memory, this worker leaves a mark in /run. Once all file
systems are unmounted, /usr/lib/systemd/system-shutdown/trialboot-kexec finds the mark and starts
the candidate instead of a reboot. The last step here deletes the one-shot from its block. After a
power cut before that step the candidate still waits; after a later one it counts as never come up.
"""

import secrets
import sys
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Final

from trialboot.config import is_armed
from trialboot.core import daemon_paths
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.errors import HostError, LoaderError
from trialboot.core.menus.menu import KEXEC_WORD, MenuEntry
from trialboot.core.trial.execution.kexec_staging import KexecFacts, select_kexec_entry
from trialboot.core.trial.state import Decision
from trialboot.host.boot import efi_variables, kexec_load
from trialboot.host.host import Host
from trialboot.loaders.menu_files import menu_path_to_host_path, read_menu
from trialboot.loaders.one_shots.kexec import KexecCarrier
from trialboot.readers import kernel, systemd_startup_state, uefi_boot_next
from trialboot.records import trial_records
from trialboot.workers import service

MARK: Final = f"{daemon_paths.RUN}/kexec"
"""Exists when the staged kernel is ours. It is in memory, so it is gone after any reboot."""
_FIRMWARE_SETUP: Final = 0x1
"""EFI_OS_INDICATIONS_BOOT_TO_FW_UI (UEFI specification 2.10, 8.5.4)."""


def work(
    host: Host,
    stage: Callable[[Path, Sequence[Path], str], None] = kexec_load.stage_kernel_for_kexec,
    unstage: Callable[[], None] = kexec_load.unstage_kernel,
) -> None:
    """Stage the candidate that is to be booted once, or print why this is an ordinary reboot."""
    if KexecCarrier(host).read_one_shot_entry() == "":
        return
    entry = select_kexec_entry(_read_kexec_facts(host))
    try:
        token = entry if isinstance(entry, Unknown) else _load_candidate_kernel(host, entry, stage)
        if isinstance(token, Unknown):
            service.print_to_journal_and_console(f"an ordinary reboot: {token.why}")
            return
        _write_boot_mark_and_clear_one_shot(host, token, unstage)
    except OSError as error:
        raise HostError(f"an ordinary reboot: kexec cannot load the candidate: {error}") from error
    service.print_to_journal_and_console("the candidate is staged: this reboot starts it by kexec")


def _read_kexec_facts(host: Host) -> KexecFacts:
    running = kernel.read_running_kernel_info(host)
    decision = trial_records.read_decision(host)
    return KexecFacts(
        rebooting=systemd_startup_state.is_rebooting(host),
        armed=is_armed(host),
        against=KexecCarrier(host).why_unusable(),
        taken=isinstance(running, Unknown) or running.kexec_staged,
        trial=decision.trial if isinstance(decision, Decision) else decision,
        menu=read_menu(host),
        boot_next=_read_firmware_boot_override(host),
    )


def _read_firmware_boot_override(host: Host) -> str | Unknown:
    """Return what the firmware would start after a reset instead of the boot loader, or empty."""
    try:
        indications = efi_variables.read(host, "OsIndications") or b""
    except OSError as error:
        return Unknown(f"OsIndications: {error.strerror}")
    setup = int.from_bytes(indications[:8], "little") & _FIRMWARE_SETUP
    return "the firmware's setup" if setup else uefi_boot_next.describe_efi_boot_next(host)


def _load_candidate_kernel(
    host: Host, entry: MenuEntry, stage: Callable[[Path, Sequence[Path], str], None]
) -> str | Unknown:
    """Load the candidate into the kernel; return the token by which its boot is recognized."""
    files = []
    for file in (entry.kernel, *entry.initrds):
        path = menu_path_to_host_path(host, file)
        if isinstance(path, Unknown):
            return path
        files.append(host.path(path))
    token = secrets.token_hex(8)
    line = f"BOOT_IMAGE={entry.kernel} {entry.arguments} {KEXEC_WORD}={token}"
    stage(files[0], files[1:], line)
    return token


def _write_boot_mark_and_clear_one_shot(
    host: Host, token: str, unstage: Callable[[], None]
) -> None:
    """Write the mark, then delete the one-shot. On failure undo the staging: it still waits."""
    mark = host.path(MARK)
    try:
        mark.write_bytes(b"")
        KexecCarrier(host).consume_one_shot(token)
    except (LoaderError, OSError):
        mark.unlink(missing_ok=True)
        unstage()
        raise


if __name__ == "__main__":  # pragma: no cover
    sys.exit(service.run_worker_main("stage-kexec", work))
