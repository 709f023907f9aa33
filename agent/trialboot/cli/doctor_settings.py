"""Implements `doctor --set` and `--unset`: settings for more protection, each in its own file.

A setting without the intended effect is removed again. If it needs a restart or a new initrd, the
command says so and does neither.
"""

from collections.abc import Mapping
from typing import Final

from trialboot.cli.terminal import log
from trialboot.core.doctor.safety import against_panic, against_runtime, against_watchdog
from trialboot.core.errors import HostError, LoaderError, TrialbootError
from trialboot.core.facts import Unknown
from trialboot.core.loaders.menu import wanted_entry
from trialboot.host.door import Host
from trialboot.loaders import safety_facts
from trialboot.loaders.choice import loader_of
from trialboot.loaders.grub import Grub
from trialboot.loaders.menu_files import read_menu
from trialboot.readers.settings import read_manager_source
from trialboot.writers import dropins
from trialboot.writers.dropins import DROP_INS, DoctorSetting

_TRIAL: Final = "is a change: armed, the next boot is a trial"
_DRACUT: Final = "/usr/bin/dracut"
_LOST_ROOT: Final = (
    "dracut ignores panic= when it cannot find the root, and waits: «--set watchdog-in-initrd» "
    "ends that, or «rd.timeout=180 rd.shell=0 rd.emergency=reboot» if no password is typed at boot"
)
_IN_FORCE: Final[Mapping[DoctorSetting, str]] = {
    DoctorSetting.PANIC: f"a changed command line {_TRIAL}",
    DoctorSetting.WATCHDOG: (
        "in force from the next boot on, or now with «systemctl daemon-reexec»"
    ),
    # An initrd that still arms the watchdog sees that the file is gone, and disarms it again.
    DoctorSetting.WATCHDOG_IN_INITRD: (
        "in force in initrds that are built from now on: «update-initramfs -u -k all», with "
        f"dracut «dracut -f --regenerate-all». A rebuilt initrd {_TRIAL}"
    ),
}
"""When setting or removing each setting takes effect."""


def write(host: Host, setting: DoctorSetting) -> int:
    """Write a setting. Raises `HostError` or `LoaderError`; then nothing has changed."""
    match setting:
        case DoctorSetting.PANIC:
            grub = _grub(host)
            if host.exists(_DRACUT):
                log(_LOST_ROOT)
            if not _panic_problems(host):
                log("panic= is on the next command line already: nothing to do")
                return 0
            _set_panic(host, grub)
        case DoctorSetting.WATCHDOG:
            _set_watchdog(host)
        case DoctorSetting.WATCHDOG_IN_INITRD:
            _set_watchdog_in_initrd(host)
    log(f"written: {DROP_INS[setting].path}")
    log(_IN_FORCE[setting])
    return 0


def remove(host: Host, setting: DoctorSetting) -> int:
    """Remove one of our settings. Raises `HostError` or `LoaderError`; then it stays."""
    if not dropins.is_set(host, setting):
        log(f"{DROP_INS[setting].path} is not there: nothing to remove")
        return 0
    needs_it = dropins.is_set(host, DoctorSetting.WATCHDOG_IN_INITRD)
    if setting is DoctorSetting.WATCHDOG and needs_it:
        raise HostError("first «trialboot doctor --unset watchdog-in-initrd»: systemd feeds it")
    grub = _grub(host) if setting is DoctorSetting.PANIC else None
    dropins.remove(host, setting)
    try:
        if grub:
            grub.refresh()
    except TrialbootError:
        dropins.put(host, setting)
        raise
    log(f"removed; {_IN_FORCE[setting]}")
    return 0


def _set_panic(host: Host, grub: Grub) -> None:
    dropins.put(host, DoctorSetting.PANIC)
    try:
        grub.refresh()
        if against := _panic_problems(host):
            raise LoaderError(f"{against[0]}; another file sets GRUB_CMDLINE_LINUX after ours")
    except TrialbootError:
        dropins.remove(host, DoctorSetting.PANIC)
        grub.refresh()
        raise


def _grub(host: Host) -> Grub:
    loader = loader_of(host, read_menu(host))
    if isinstance(loader, Grub):
        return loader
    why = loader.why if isinstance(loader, Unknown) else "its boot loader is not GRUB"
    raise LoaderError(
        f"{why}: put panic=10 on the command line by hand, with systemd-boot in "
        "/etc/kernel/cmdline, with grubby by «grubby --update-kernel=/boot/vmlinuz-RELEASE "
        "--args=panic=10» for each kernel: ALL would change the known-good's entry too"
    )


def _panic_problems(host: Host) -> tuple[str, ...]:
    menu = read_menu(host)
    wanted = menu if isinstance(menu, Unknown) else wanted_entry(menu)
    line = wanted if isinstance(wanted, Unknown) else wanted.entry.arguments
    return against_panic("next", line)


def _set_watchdog(host: Host) -> None:
    _check_hardware(host)
    dropins.put(host, DoctorSetting.WATCHDOG)
    source = read_manager_source(host, "RuntimeWatchdogSec")
    if source != DROP_INS[DoctorSetting.WATCHDOG].path:
        dropins.remove(host, DoctorSetting.WATCHDOG)
        raise HostError(f"{source} sets RuntimeWatchdogSec after ours")


def _check_hardware(host: Host) -> None:
    """Raise `HostError` if no hardware can end a hang."""
    if against := against_watchdog(safety_facts.watchdogs(host)):
        raise HostError(f"{against[0]}: nothing to arm")


def _set_watchdog_in_initrd(host: Host) -> None:
    _check_hardware(host)
    # If systemd does not take over an armed watchdog, it resets a healthy machine.
    if against := against_runtime(safety_facts.watchdog_seconds(host)):
        raise HostError(
            f"{against[0]}: first «trialboot doctor --set watchdog», then "
            "«systemctl daemon-reexec»"
        )
    dropins.put(host, DoctorSetting.WATCHDOG_IN_INITRD)
