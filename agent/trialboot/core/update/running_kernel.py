"""Defines the running kernel."""

from dataclasses import dataclass

from trialboot.core.basic_host_facts import BootId


@dataclass(frozen=True, slots=True, kw_only=True)
class Kernel:
    """The running kernel: uname(2), /proc/version, /proc/cmdline and its boot id."""

    release: str
    version: str
    command_line: str
    boot: BootId
    boot_time: int = 0
    """Unix time in seconds at which this kernel started (btime of /proc/stat)."""
    build_id: str = ""
    """GNU build-id in hex (`/sys/kernel/notes`); empty if the kernel shows none."""
    kexec_staged: bool = False
    """`/sys/kernel/kexec_loaded`: a reboot may start the staged kernel directly."""
    by_kexec: bool = False
    """kexec started this kernel, not a boot loader. Only x86 always shows it."""
