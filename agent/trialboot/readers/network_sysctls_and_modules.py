"""Reads the running kernel's settings and loaded modules that the pod network uses."""

import os
from collections.abc import Iterator, Sequence
from contextlib import suppress
from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.errors import HostError
from trialboot.core.sample.network_facts import Sysctl
from trialboot.core.update.network_modules import is_network_module
from trialboot.host.file_systems.size_limited_reads import read_proc_or_sysfs_value
from trialboot.host.host import Host

_FOLDER: Final = "/proc/sys"
_LOADED: Final = "/proc/modules"
_ONCE: Final = (
    "net/ipv4/ip_forward",
    "net/ipv6/conf/all/disable_ipv6",
    "net/ipv6/conf/all/forwarding",
    "net/ipv6/conf/default/disable_ipv6",
    "net/ipv6/conf/default/forwarding",
    "net/bridge/bridge-nf-call-arptables",  # these three come with br_netfilter
    "net/bridge/bridge-nf-call-ip6tables",
    "net/bridge/bridge-nf-call-iptables",
    "net/core/bpf_jit_enable",
)
_EACH_LINK: Final = ("forwarding", "rp_filter")
_ALL_LINKS: Final = ("all", "default")


def read_sysctls(host: Host, links: Sequence[str]) -> tuple[Sysctl, ...] | Unknown:
    """Read the settings of the host and of each of these links, sorted by name.

    A setting that this kernel does not have, or whose link went away meanwhile, is left out.
    """
    root = os.fspath(host.path(_FOLDER))
    if not os.access(f"{root}/net", os.X_OK):
        return Unknown(f"{_FOLDER}/net cannot be read")
    settings, path = [], ""
    try:
        for path in _sysctl_paths(links):
            with suppress(FileNotFoundError, NotADirectoryError):
                value = " ".join(
                    read_proc_or_sysfs_value(f"{root}/{path}").decode(errors="replace").split()
                )
                # As sysctl(8) writes it: a dot within a part, as in `eth0.100`, becomes `/`.
                name = path.translate(str.maketrans("./", "/."))
                settings.append(Sysctl(name=name, value=value))
    except OSError as error:
        return Unknown(f"{_FOLDER}/{path}: {error.strerror}")
    return tuple(sorted(settings))


def _sysctl_paths(links: Sequence[str]) -> Iterator[str]:
    yield from _ONCE
    for link in dict.fromkeys((*_ALL_LINKS, *links)):
        # The name must not lead out of the folder.
        if link not in {"", ".", ".."} and not {"/", "\0"} & set(link):
            yield from (f"net/ipv4/conf/{link}/{setting}" for setting in _EACH_LINK)


def read_network_modules(host: Host) -> tuple[str, ...] | Unknown:
    """Return the loaded modules that belong to networking, by name; `readers.modules` is slow."""
    if not host.exists(_LOADED):  # a kernel without CONFIG_MODULES
        return ()
    try:
        lines = host.read_text(_LOADED).splitlines()
    except HostError as error:
        return Unknown(str(error))
    names = (line.partition(" ")[0] for line in lines)
    return tuple(sorted(name for name in names if is_network_module(name)))
