"""Implements `trialboot install` and `uninstall`, for hosts without a package of trialboot.

They put the units, hooks and scripts of the wheel on the host, and remove them again.
"""

import os
from pathlib import Path
from typing import Final

from trialboot.cli.terminal import print_lines, print_message_to_stderr, warn_and_confirm
from trialboot.core.daemon_paths import STATE
from trialboot.core.errors import HostError
from trialboot.core.protection.doctor_setting import DoctorSetting
from trialboot.features.doctor.migrations import renew_drop_in
from trialboot.features.install import install_system_files
from trialboot.features.install.install_system_files import PythonEnvironment
from trialboot.features.install.python_environment import current_python_environment
from trialboot.features.install.rules.file_destinations import FileChanges
from trialboot.host import systemd
from trialboot.host.host import Host
from trialboot.loaders.boot_files import GRUB_CFG
from trialboot.loaders.menu_files import KEPT_FIRMWARE, kept_boot_sets_dir
from trialboot.report.disarm_warning import require_safe_removal
from trialboot.writers import doctor_setting_files

_INIT: Final = ("/usr/lib/systemd/systemd", "/lib/systemd/systemd")
_UNITS: Final = "/etc/systemd/system/"
_STARTED: Final = (
    *("trialbootd.service", "trialboot-metrics.socket"),
    *("trialboot-before-reboot.service", "trialboot-kexec.service"),
    *("trialboot-ask.service", "trialboot-take.service"),
)
"""The other units wait for the next boot, as with the distribution packages."""
_RESTARTED: Final = _STARTED[:2]
"""The other units act when they are stopped, which must not happen for an upgrade."""
_HIDDEN: Final = ("/home", "/root", "/run/user", "/tmp", "/var/tmp")  # noqa: S108  nothing is written there
"""Folders that the sandboxes of our units hide."""
_IMPORTS: Final = (
    "import trialboot.daemon.process, trialboot.workers.node, trialboot.workers.render, "
    "trialboot.workers.verify"
)
"""Loads every library that the daemon and its workers need."""
_BUS: Final = ("org.freedesktop.DBus", "/org/freedesktop/DBus", "org.freedesktop.DBus")
_UPDATE_GRUB: Final = "/usr/sbin/update-grub"
_LABELS: Final = "/usr/lib/trialboot/selinux-labels"
_STOP_SECONDS: Final = 300.0
_GIVE_BACK_SECONDS: Final = 600.0


def install_command(
    host: Host, environment: PythonEnvironment | None = None, *, dry_run: bool
) -> int:
    """Put the files of this environment on the host, and start the daemon. Raises `HostError`."""
    environment = environment or current_python_environment()
    _require_installable_host(host)
    wanted = install_system_files.collect_files_to_install(host, environment)
    _require_usable_python_environment(host, environment)
    changes = install_system_files.plan_installation(host, wanted)
    print_lines(_format_install_plan(changes))
    if dry_run or not (changes.write or changes.remove):
        return 0
    is_first = not host.exists(install_system_files.ORIGIN)
    listed, _ = install_system_files.read_installed_files_list(host)
    install_system_files.apply_file_changes(host, changes, wanted)
    new = [path for path in wanted if is_first or path not in listed]
    units = [path.removeprefix(_UNITS) for path in new if path.startswith(_UNITS)]
    if names := [unit for unit in units if b"\n[Install]\n" in wanted[f"{_UNITS}{unit}"]]:
        host.run(("systemctl", "--no-reload", "enable", *names))
    _update_selinux_labels(host, "add")
    renew_drop_in(host)
    if systemd.is_booted_with_systemd(host):
        _reload_systemd_and_start_units(host, is_first=is_first)
    install_system_files.mark_install_complete(host, changes, wanted)
    print_message_to_stderr(
        "installed; «trialboot status» shows what it sees, «trialboot uninstall» removes it"
    )
    return 0


def _update_selinux_labels(host: Host, verb: str) -> None:
    """Add or remove the SELinux labels of the boot store, if the host has a policy."""
    if host.exists("/etc/selinux/config") and host.exists(_LABELS):
        host.run((_LABELS, verb), timeout=_STOP_SECONDS)


def _require_installable_host(host: Host) -> None:
    if not os.access(host.path("/etc"), os.W_OK):
        raise HostError("/etc cannot be written: are you root?")
    if not any(host.exists(path) for path in _INIT):
        raise HostError("this host has no systemd, which the daemon needs")
    if install_system_files.is_package_installed(host):
        raise HostError("trialboot's package is installed, and brings all of this")
    if install_system_files.has_dpkg_conffiles(host):
        raise HostError("trialboot's package has left its configuration: apt purge trialboot")


def _require_usable_python_environment(host: Host, environment: PythonEnvironment) -> None:
    for place in (environment.python, environment.base):
        if any(Path(place).is_relative_to(folder) for folder in _HIDDEN):
            raise HostError(
                f"{place} is closed to services: install trialboot into an environment elsewhere, "
                "such as /opt/trialboot"
            )
    if set(environment.python) & set(" \t\n\"'\\$%;"):
        raise HostError(f"«{environment.python}» cannot be used in a unit: choose a plainer path")
    try:
        host.run((environment.python, "-I", "-c", _IMPORTS))
    except HostError as error:
        raise HostError(f"the daemon could not start from this environment: {error}") from error


def _format_install_plan(changes: FileChanges) -> list[str]:
    lines = [
        *(f"write   {path}" for path in changes.write),
        *(f"remove  {path}" for path in changes.remove),
        *(f"leave   {path}: it has changed since trialboot wrote it" for path in changes.left),
    ]
    return lines or ["all is in place"]


def _reload_systemd_and_start_units(host: Host, *, is_first: bool) -> None:
    host.run(("systemctl", "daemon-reload"))
    host.run(("systemd-tmpfiles", "--create", "trialboot.conf"))
    host.call(*_BUS, "ReloadConfig")
    if is_first:
        systemd.start_or_restart_trialboot_units(host, "start", *_STARTED)
    else:
        systemd.start_or_restart_trialboot_units(host, "try-restart", *_RESTARTED)


def uninstall_command(
    host: Host, environment: PythonEnvironment | None = None, *, yes: bool = False
) -> int:
    """Give the boot loader back, and delete what `install` wrote.

    Raises `HostError` and `RemovalRefusedError`.
    """
    if not os.access(host.path("/etc"), os.W_OK):
        raise HostError("/etc cannot be written: are you root?")
    if not host.exists(install_system_files.LIST):
        print_message_to_stderr("nothing on this host was written by «trialboot install»")
        return 0
    warn_and_confirm(require_safe_removal(host), yes=yes)
    _stop_daemon_and_restore_loader(host, environment or current_python_environment())
    for setting in DoctorSetting:
        if doctor_setting_files.drop_in_exists(host, setting):
            try:
                doctor_setting_files.remove_drop_in(host, setting)
            except HostError as error:
                print_message_to_stderr(str(error))
    _update_selinux_labels(host, "remove")
    host.run((install_system_files.REMOVE,), timeout=_STOP_SECONDS)
    if host.exists(GRUB_CFG) and host.exists(_UPDATE_GRUB):
        host.run((_UPDATE_GRUB,), timeout=_STOP_SECONDS)
    print_message_to_stderr("removed")
    places = (STATE, kept_boot_sets_dir(host), KEPT_FIRMWARE, "/etc/trialboot")
    if rest := [place for place in places if host.exists(place)]:
        print_message_to_stderr(
            f"what was kept and learned stays, to be deleted by hand: {' '.join(rest)}"
        )
    return 0


def _stop_daemon_and_restore_loader(host: Host, environment: PythonEnvironment) -> None:
    """Stop the daemon and give the boot loader back; if that fails, start the daemon again."""
    is_running = systemd.is_booted_with_systemd(host)
    if is_running:
        host.run(("systemctl", "stop", "trialboot*"), timeout=_STOP_SECONDS)
    worker = (environment.python, "-I", "-B", "-m", "trialboot.workers.uninstall")
    try:
        host.run(worker, timeout=_GIVE_BACK_SECONDS)
    except HostError as error:
        if is_running:
            systemd.start_or_restart_trialboot_units(host, "start", *_STARTED)
        raise HostError(
            f"nothing was removed: the boot loader could not be given back: {error}. Repair "
            f"that, or give it back by hand (recovery.md) and run {install_system_files.REMOVE}"
        ) from error
