"""Lists the packages that may have broken a boot, and builds the command that puts them back.

trialboot only prints that command. tests/system/test_undo_advice.py runs it.
"""

import re
import shlex
from collections.abc import Sequence
from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.check_table import CheckName
from trialboot.core.packages.package_changes import (
    RPM_ARCHITECTURES,
    PackageChange,
    has_boot_package,
    merge_package_changes,
)
from trialboot.core.packages.transaction import Journal
from trialboot.core.timestamp import Timestamp
from trialboot.core.verdict import CheckAnswer, Verdict

MAX_UNDONE: Final = 20
"""If more packages have changed, the command names only those that a node depends on."""
_NO_CAUSE: Final = re.compile(
    r"linux-(headers|kbuild|tools|libc-dev|generic|virtual).*|kernel[\d.]*-.*|trialboot(-libs)?"
)
"""Packages that follow the kernel's version and that a node does not run, and trialboot itself."""
_RUNTIME: Final = (
    "containerd|runc|crun|cri-o|docker|kube|k3s|rke2|k0s|apparmor|seccomp|selinux"
    "|container-selinux"
)
_NETWORK: Final = (
    "[ixe]p?b?tables|nftables|nftnl|ipset|iproute|conntrack|cni|kubernetes-cni|containernetworking"
    "|systemd|udev|netplan|network-?manager|ifupdown|cloud-init|firewalld|ufw"
)
_STORAGE: Final = (
    "util-linux|mount|open-iscsi|iscsi|nfs|lvm2|mdadm|multipath|zfs|cryptsetup|xfsprogs|e2fsprogs"
)
_DEVICES: Final = "nvidia|cuda|rocm|amdgpu|kmod"
_BY_CHECK: Final[dict[str, str]] = {
    CheckName.NODE: _RUNTIME,
    CheckName.WORKLOADS: _RUNTIME,
    CheckName.MOUNTS: _STORAGE,
    CheckName.RAIDS: _STORAGE,
    CheckName.DEVICES: _DEVICES,
    CheckName.RESOURCES: _DEVICES,
}
"""How the names of the packages begin on which a check depends. The others need `_NETWORK`."""


def list_changed_packages(
    journal: Journal, since: Timestamp, until: Timestamp, verdict: Verdict | None = None
) -> tuple[PackageChange, ...] | Unknown:
    """Return a period's package changes that no rollback undoes, the likeliest causes first.

    First come the packages that the verdict names, then those on which a failed check depends,
    and then all that a node depends on.
    """
    rows: tuple[PackageChange, ...] | Unknown = ()
    for run in journal:
        if since <= run.time <= until:
            rows = merge_package_changes(rows, run.changes)
    if isinstance(rows, Unknown):
        return rows
    failed = [x for x in (verdict.checks if verdict else ()) if x.answer is CheckAnswer.FAIL]
    words = {word for x in failed for why in x.reasons for word in re.findall(r"[\w+-]+", why)}
    needed = {_BY_CHECK.get(check.name, _NETWORK) for check in failed}

    def rank(row: PackageChange) -> tuple[bool, bool, bool]:
        is_vital = _is_vital(row)
        is_needed = any(_begins_with(row, names) for names in needed)
        return not (is_vital and row.name in words), not is_needed, not is_vital

    others = (x for x in rows if not (has_boot_package((x.name,)) or _NO_CAUSE.fullmatch(x.name)))
    return tuple(sorted(others, key=rank))


def _is_vital(row: PackageChange) -> bool:
    return _begins_with(row, f"{_RUNTIME}|{_NETWORK}|{_STORAGE}|{_DEVICES}")


def _begins_with(row: PackageChange, names: str) -> bool:
    return bool(re.match(f"(lib|lib[a-z]+-|python3-)?({names})", row.name, re.IGNORECASE))


def build_undo_command(rows: Sequence[PackageChange]) -> str:
    """Return the command that puts the previous versions back; empty if there are none.

    If all likely causes are new packages, it removes those, and nothing that needs them.
    """
    if len(rows) > MAX_UNDONE:
        versions = {(row.before, row.after) for row in rows if _is_vital(row)}
        # Packages from one source have the same versions, and may need one another's.
        rows = [row for row in rows if (row.before, row.after) in versions]
    vital = [row for row in rows if _is_vital(row)]
    is_rpm = any(row.architecture in RPM_ARCHITECTURES for row in rows)
    if vital and not any(row.before for row in vital):
        remove = ("rpm", "--erase") if is_rpm else ("dpkg", "--remove")
        return shlex.join([*remove, *(row.name for row in vital)])
    old = [row for row in rows if row.before]
    if not old:
        return ""
    if is_rpm:  # «install» also downgrades, and unlike «downgrade» it restores a removed package
        return shlex.join(
            ["dnf", "install", *(f"{x.name}-{x.before}.{x.architecture}" for x in old)]
        )
    # Without this option, apt would offer to remove whatever needs the new versions. A package
    # that has replaced another one must be removed, though.
    options = ["--allow-downgrades", *(["--no-remove"] if all(x.after for x in rows) else [])]
    return shlex.join(["apt-get", "install", *options, *(_name_for_apt(x, rows) for x in old)])


def _name_for_apt(row: PackageChange, rows: Sequence[PackageChange]) -> str:
    is_multiarch = len({x.architecture for x in rows} - {"all"}) > 1 and row.architecture != "all"
    return f"{row.name}{f':{row.architecture}' if is_multiarch else ''}={row.before}"
