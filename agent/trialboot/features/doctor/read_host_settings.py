"""Reads what a trial relies on: GRUB's settings, lockups, disk space, units, kexec, Secure Boot.

Each is read separately: one that cannot be read is Unknown, and the others are still read.
"""

import os
import re
from collections.abc import Iterator
from functools import partial
from itertools import pairwise
from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.errors import HostError
from trialboot.features.doctor.rules.cluster import METRICS_SOCKET
from trialboot.features.doctor.rules.facts_and_rows import (
    DiskSpace,
    GrubConfigFacts,
    MetricsSocket,
)
from trialboot.host.boot import efi_variables
from trialboot.host.host import Host
from trialboot.host.systemd import is_booted_with_systemd, read_unit_property
from trialboot.loaders.boot_files import GRUB_CFG
from trialboot.loaders.one_shots.kexec import why_kexec_tools_conflict

OUR_SCRIPT: Final = "/etc/grub.d/09_trialboot"
SETTINGS: Final = "/etc/default/grub.d"
OUR_SETTINGS: Final = "trialboot.cfg"
_UNITS: Final = "/etc/systemd/system"
_RESCUE: Final = (
    "emergency.target.wants/trialboot-standstill.service",
    "rescue.target.wants/trialboot-standstill.service",
    "sysinit.target.wants/trialboot-late-start.timer",
)
_UNIT_FOLDERS: Final = (_UNITS, "/run/systemd/system", "/usr/lib/systemd/system")
_INSTALL: Final = re.compile(r"^(WantedBy|RequiredBy)=(\S+)", re.MULTILINE)
_GATE: Final = "boot-complete.target.requires/trialboot-boot-check.service"
_LOCKUPS: Final = ("softlockup_panic", "hung_task_panic")
_SECTION: Final = re.compile(r"^### (BEGIN|END) (\S+) ###$", re.MULTILINE)
"""The markers that grub-mkconfig writes around the output of each script."""
_ENTRY: Final = re.compile(r"^[ \t]*(?:menuentry|submenu)\b", re.MULTILINE)
_WAITS: Final = re.compile(r"^[ \t]*set timeout=-1$", re.MULTILINE)
_PASSWORD: Final = re.compile(r"^[ \t]*set superusers=[\"']?[^\"'\s]", re.MULTILINE)
_LINUX_ENTRY: Final = re.compile(r"^[ \t]*menuentry\b.*--class gnu-linux\b.*$", re.MULTILINE)
_SETS_DEFAULT: Final = re.compile(
    r"^[ \t]*(?:export[ \t]+)?(?:GRUB_DEFAULT=|GRUB_SAVEDEFAULT=[\"']?true\b)", re.MULTILINE
)
_KEPT_BY_APT: Final = re.compile(r'"(?:\^linux-\.\*)?-(\S+?)(?:\(-\(un\)\?signed\)\?)?\$"')
"""The pattern for the packages of a release, in both forms that the file may have."""


def read_grub_files(host: Host) -> GrubConfigFacts | Unknown:
    """Read the parts of GRUB's configuration that can override ours."""
    try:
        text = host.read_text(GRUB_CFG)
        return GrubConfigFacts(
            script=os.access(host.path(OUR_SCRIPT), os.X_OK),
            before_ours=find_grub_scripts_before_ours(text),
            other_default=tuple(_files_overriding_default(host)),
            waits=_WAITS.search(text) is not None,
            password=menu_requires_password(text),
        )
    except HostError as error:
        return Unknown(str(error))
    except OSError as error:
        return Unknown(f"{SETTINGS}: {error.strerror}")


def find_grub_scripts_before_ours(text: str) -> tuple[str, ...]:
    """Return the scripts of a generated grub.cfg that sort before ours and write menu entries."""
    scripts = []
    for begin, end in pairwise(_SECTION.finditer(text)):
        script = begin[2]
        is_section = begin[1] == "BEGIN" and (end[1], end[2]) == ("END", script)
        if is_section and script < OUR_SCRIPT and _ENTRY.search(text, begin.end(), end.start()):
            scripts.append(script)
    return tuple(scripts)


def menu_requires_password(text: str) -> bool:
    """Return whether a menu has a password that some Linux entry of the host itself asks for."""
    if not _PASSWORD.search(text):
        return False
    own = [line for line in _LINUX_ENTRY.findall(text) if "trialboot-known-good" not in line]
    return any("--unrestricted" not in line for line in own)


def _files_overriding_default(host: Host) -> Iterator[str]:
    """Yield the files that are read after ours, in the shell's order, and set another default."""
    for path in sorted(host.path(SETTINGS).glob("*.cfg")):
        shown = f"{SETTINGS}/{path.name}"
        if path.name > OUR_SETTINGS and _SETS_DEFAULT.search(host.read_text(shown)):
            yield shown


def read_lockup_sysctls(host: Host) -> tuple[tuple[str, int], ...]:
    """Read whether this kernel panics on lockups; a setting that it does not have is left out."""
    texts = ((name, _read_text_or_empty(host, f"/proc/sys/kernel/{name}")) for name in _LOCKUPS)
    return tuple((name, int(text)) for name, text in texts if text.isdecimal())


def read_free_space(host: Host, path: str, needed: int = 0) -> DiskSpace | Unknown:
    """Read how many bytes root can still write at a path, which need not exist yet."""
    existing = host.path(path)
    while not existing.exists() and existing != host.root:
        existing = existing.parent
    try:
        status = os.statvfs(existing)
    except OSError as error:
        return Unknown(f"{path}: {error.strerror}")
    return DiskSpace(free=status.f_bfree * status.f_frsize, needed=needed)


def find_missing_rescue_unit_symlinks(host: Host) -> tuple[str, ...]:
    """Return the missing links among those that start our units in emergency and rescue mode."""
    return tuple(link for link in _RESCUE if not _has_unit_symlink(host, link))


def is_boot_check_service_enabled(host: Host) -> bool:
    """Return whether boot-complete.target waits for the verdict."""
    return _has_unit_symlink(host, _GATE)


def find_disabled_units(host: Host) -> tuple[str, ...]:
    """Return our installed units that name a target to start them, but are not linked there."""
    files = (path for folder in _UNIT_FOLDERS for path in host.path(folder).glob("trialboot*"))
    texts = (
        (path.name, _read_text_or_empty(host, f"/{path.relative_to(host.root)}")) for path in files
    )
    links = {
        name: f"{found[2]}.{'wants' if found[1] == 'WantedBy' else 'requires'}/{name}"
        for name, text in texts
        if (found := _INSTALL.search(text))
    }
    return tuple(sorted(name for name, link in links.items() if not _has_unit_symlink(host, link)))


def read_metrics_socket_status(host: Host) -> MetricsSocket | Unknown | None:
    """Ask systemd about the metrics socket; None without systemd, or if it is masked or absent."""
    if not is_booted_with_systemd(host):
        return None
    read = partial(read_unit_property, host, METRICS_SOCKET)
    try:
        if read("Unit", "LoadState") in {"masked", "not-found"}:
            return None
        return MetricsSocket(
            is_active=read("Unit", "ActiveState") == "active",
            is_enabled=read("Unit", "UnitFileState") != "disabled",
            addresses=tuple(str(address) for _kind, address in read("Socket", "Listen") or ()),
            is_for_cluster=read("Socket", "FileDescriptorName") == "cluster",
        )
    except HostError as error:
        return Unknown(str(error))


def _has_unit_symlink(host: Host, link: str) -> bool:
    paths = (host.path(f"{folder}/{link}") for folder in _UNIT_FOLDERS)
    # Links have absolute paths of the host: below another root their targets do not exist.
    return any(path.is_symlink() or path.exists() for path in paths)


def read_release_kept_from_autoremove(host: Host, folder: str, file: str) -> str | Unknown | None:
    """Return the kernel release whose packages apt must keep; None on a host without apt."""
    if not host.exists(folder):
        return None
    if not host.exists(file):
        return ""
    try:
        release = _KEPT_BY_APT.search(host.read_text(file))
    except HostError as error:
        return Unknown(str(error))
    return re.sub(r"\[(.)\]", r"\1", release[1]) if release else ""


def read_kexec_bypass_reasons(host: Host) -> tuple[str, ...]:
    """Return the reasons why a reboot may skip the boot loader.

    The init script of kexec-tools starts a staged kernel instead of a reboot. Debian has since
    masked it; without the script systemd only does so if it is asked to.
    """
    is_staged = _read_text_or_empty(host, "/sys/kernel/kexec_loaded") == "1"
    units = (host.path(f"{folder}/kexec.service") for folder in _UNIT_FOLDERS)
    is_masked = any(unit.is_symlink() and str(unit.readlink()) == os.devnull for unit in units)
    starts_staged = host.exists("/etc/init.d/kexec") and not is_masked
    reasons = (
        "a kernel is staged by kexec" if is_staged else "",
        why_kexec_tools_conflict(host) if starts_staged else "",
    )
    return tuple(filter(None, reasons))


def read_secure_boot(host: Host) -> bool | Unknown | None:
    """Return whether Secure Boot is on; None without UEFI."""
    if not host.exists("/sys/firmware/efi"):
        return None
    try:
        value = efi_variables.read(host, "SecureBoot")
    except OSError as error:
        return Unknown(f"SecureBoot: {error.strerror}")
    if value is not None and len(value) != 1:
        return Unknown("SecureBoot is not one byte")
    return value == b"\1"


def uses_rpm(host: Host) -> bool:
    """Return whether the packages of this host are rpms."""
    has_database = any(host.exists(path) for path in ("/usr/lib/sysimage/rpm", "/var/lib/rpm"))
    return has_database and not host.exists("/var/lib/dpkg/status")


def _read_text_or_empty(host: Host, path: str) -> str:
    try:
        return host.read_text(path).strip()
    except HostError:  # this kernel or this host does not have the file
        return ""
