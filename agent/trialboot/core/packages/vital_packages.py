"""Says on which packages a node depends, and which of them can make a given check fail."""

import re
from typing import Final

from trialboot.core.check_table import CheckName

_INIT: Final = "systemd|udev"
_RUNTIME: Final = (
    "containerd|runc|crun|cri-o|docker|moby|kube|k3s|rke2|k0s|apparmor|seccomp|selinux"
)
_NETWORK: Final = (
    "[ixe]p?b?tables|nftables|nftnl|ipset|iproute|conntrack|cni|containernetworking"
    f"|netplan|network-?manager|ifupdown|cloud-init|firewalld|ufw|procps|{_INIT}"
)
_STORAGE: Final = (
    "util-linux|mount|iscsi|nfs|lvm2|mdadm|multipath|zfs|cryptsetup|xfsprogs|e2fsprogs"
)
_DEVICES: Final = "nvidia|cuda|rocm|amdgpu|kmod"
_ALL: Final = f"{_RUNTIME}|{_NETWORK}|{_STORAGE}|{_DEVICES}"
_BY_CHECK: Final[dict[str, str]] = {
    **dict.fromkeys((CheckName.NODE, CheckName.WORKLOADS), f"{_RUNTIME}|{_INIT}"),
    **dict.fromkeys((CheckName.MOUNTS, CheckName.RAIDS), f"{_STORAGE}|{_INIT}"),
    **dict.fromkeys((CheckName.DEVICES, CheckName.RESOURCES), _DEVICES),
    **dict.fromkeys(
        (CheckName.AGENTS, CheckName.CLUSTER, CheckName.UNITS, CheckName.PROCESSES),
        f"{_RUNTIME}|{_NETWORK}",
    ),
    **dict.fromkeys((CheckName.OPERATOR, CheckName.SERVICES), _ALL),
}
"""Parts of the names of the packages on which a check depends. The others need `_NETWORK`."""


def is_vital_package(name: str) -> bool:
    """Return whether a node's work depends on a package, as far as its name shows that."""
    return _has_word(name, _ALL)


def is_c_library(name: str) -> bool:
    """Return whether a package or a source is the C library."""
    return name in {"glibc", "libc6"}


def can_package_fail_check(name: str, check: str) -> bool:
    """Return whether a check depends on a package, as far as its name shows that."""
    return _has_word(name, _BY_CHECK.get(check, _NETWORK))


def _has_word(name: str, beginnings: str) -> bool:
    """Return whether any word of a name begins so, as the second one of `moby-runc` does."""
    return bool(re.search(f"(?:^|-)(?:lib)?(?:{beginnings})", name, re.IGNORECASE))
