"""Finds the package run that installed a boot set, how to undo it, and what else came with it."""

import re
from collections.abc import Sequence
from typing import Final

from trialboot.core.dataclass import dataclass
from trialboot.core.facts import Unknown
from trialboot.core.packages.change import PackageChange, combined, touches_boot
from trialboot.core.packages.transaction import Journal, Transaction
from trialboot.core.regex import regex
from trialboot.core.timestamp import Timestamp

_KERNELS: Final = ("linux-image-", "proxmox-kernel-", "pve-kernel-")
"""Name prefixes of dpkg's kernel packages. The package of one kernel has the release in its name;
others, such as linux-image-amd64, always depend on the newest kernel."""
_RPM_ARCHITECTURES: Final = frozenset({"aarch64", "i686", "noarch", "x86_64"})
"""Architecture names that rpm uses and dpkg does not."""
_WITH_KERNEL: Final = regex(r"linux-(headers|kbuild|tools|libc-dev|generic|virtual).*|kernel-.*")
"""Packages that follow the kernel's version, and that a node does not run."""
_NODE_PACKAGES: Final = regex(
    r"(lib)?([ixe]p?b?tables|nftables|nftnl|ipset|iproute|conntrack|containerd|runc|crun|cri-o"
    r"|docker|kube|k3s|rke2|cni|containernetworking|systemd|udev|netplan|network-?manager|ifupdown"
    r"|apparmor|seccomp|selinux|container-selinux|firewalld|ufw|util-linux|open-iscsi|nfs).*",
    re.IGNORECASE,
)
"""Packages that a node's network, containers and volumes depend on. They are listed first."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Brought:
    """The run of a package manager that brought a boot set."""

    run: Transaction
    undo: str
    """The command that undoes the run."""
    hold: str
    """The command that prevents the update from being installed again; empty if there is none."""


def brought_by(
    journal: Journal, release: str, until: Timestamp, *, new_kernel: bool
) -> Brought | None:
    """Return the last run before `until` that changed what boots; None if none is known.

    With a new kernel it is the run that installed the kernel, regardless of later runs.
    """
    runs = [
        (run, rows)
        for run in reversed(journal)
        if run.time <= until and (rows := _boot_changes(run))
    ]
    if not runs:
        return None
    if new_kernel:
        for run, rows in runs:
            if kernels := [row for row in rows if row.after and _is_kernel(row, release)]:
                return _brought(run, kernels, rows)
    run, rows = runs[0]
    return _brought(run, rows, rows)


def others_changed(
    journal: Journal, since: Timestamp, until: Timestamp
) -> tuple[PackageChange, ...] | Unknown:
    """Return a period's package changes that a rollback leaves, the likeliest causes first."""
    rows: tuple[PackageChange, ...] | Unknown = ()
    for run in journal:
        if since <= run.time <= until:
            rows = combined(rows, run.changes)
    if isinstance(rows, Unknown):
        return rows
    others = (r for r in rows if not touches_boot((r.name,)) and not _WITH_KERNEL.match(r.name))
    return tuple(sorted(others, key=lambda row: not _NODE_PACKAGES.match(row.name)))


def _boot_changes(run: Transaction) -> list[PackageChange]:
    changes = run.changes if isinstance(run.changes, tuple) else ()
    return [row for row in changes if touches_boot((row.name,))]


def _is_kernel(row: PackageChange, release: str) -> bool:
    if row.architecture in _RPM_ARCHITECTURES:
        return row.name.startswith("kernel") and f"{row.after}.{row.architecture}" == release
    return row.name.startswith(_KERNELS) and release in row.name


def _brought(
    run: Transaction, rows: Sequence[PackageChange], all_rows: Sequence[PackageChange]
) -> Brought:
    if rows[0].architecture in _RPM_ARCHITECTURES:
        return _by_dnf(run, rows)
    # A new kernel is pulled in by a metapackage that depends on the newest one.
    followers = [name for name in _upgraded(all_rows) if name.startswith(_KERNELS)]
    names = followers or _upgraded(rows)
    hold = f"apt-mark hold {' '.join(names)}" if names else ""
    return Brought(run=run, undo=_undo_by_apt(rows), hold=hold)


def _upgraded(rows: Sequence[PackageChange]) -> list[str]:
    """Return the packages installed both before and after: a removed one cannot be held."""
    return [row.name for row in rows if row.before and row.after]


def _undo_by_apt(rows: Sequence[PackageChange]) -> str:
    new = [row.name for row in rows if not row.before]
    if len(new) == len(rows):
        return f"apt-get remove {' '.join(new)}"
    old = [f"{row.name}={row.before}" for row in rows if row.before]
    return f"apt-get install --allow-downgrades {' '.join([*old, *(f'{name}-' for name in new)])}"


def _by_dnf(run: Transaction, rows: Sequence[PackageChange]) -> Brought:
    old = " ".join(f"{row.name}-{row.before}" for row in rows if row.before)
    new = " ".join(f"{row.name}-{row.after}" for row in rows if row.after)
    return Brought(
        run=run,
        undo=f"dnf downgrade {old}" if old else f"dnf remove {new}",
        hold=f"dnf versionlock exclude {new}" if new else "",
    )
