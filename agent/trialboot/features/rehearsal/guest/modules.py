"""Adds a kernel's modules to an initramfs, where modprobe looks for them."""

from collections.abc import Iterable
from dataclasses import dataclass
from typing import Final

from trialboot.core.update.used_modules import module_name_from_path
from trialboot.features.rehearsal.guest.initramfs_files import InitramfsBuilder
from trialboot.host.host import Host

_INDEXES: Final = (
    "modules.dep", "modules.dep.bin", "modules.alias.bin", "modules.symbols.bin",
    "modules.builtin.bin", "modules.builtin.alias.bin", "modules.softdep",
)  # fmt: skip
_AUTOLOADED: Final = tuple(
    f"kernel/{folder}/" for folder in (
        "net/netfilter", "net/ipv4", "net/ipv6", "net/bridge", "net/8021q", "net/802", "net/llc",
        "drivers/net/bonding", "drivers/net/ipvlan", "drivers/net/vxlan", "drivers/net/wireguard",
    )
)  # fmt: skip
"""Folders whose modules the kernel requests when a rule or a link needs them."""
_MODPROBE: Final = "/sbin/modprobe"
"""The path by which the kernel runs modprobe."""
_LINKS: Final = "kernel/drivers/net/"
"""Has a module for each kind of link, next to subfolders with the drivers of cards."""


@dataclass(frozen=True, slots=True, kw_only=True)
class GuestModules:
    """The modules of one kernel on this host."""

    release: str
    folder: str
    """`/lib/modules/RELEASE`, or the module tree of a kept boot set."""


def add_kernel_modules(
    files: InitramfsBuilder, host: Host, tree: GuestModules, names: Iterable[str]
) -> None:
    """Add modules, their dependencies, and the modules that the kernel requests by itself.

    Raises `HostError` if depmod has not run for this kernel.
    """
    needs = _parse_modules_dep(host.read_text(f"{tree.folder}/modules.dep"))
    wanted = {path for path in needs if _is_module_autoloaded(path)}
    by_name = {module_name_from_path(path): path for path in needs}
    wanted |= {by_name[name] for name in names if name in by_name}
    wanted |= {path for each in tuple(wanted) for path in needs[each]}
    files.add_host_file(_MODPROBE)
    for path in (*_INDEXES, *sorted(wanted)):
        files.add_host_file_at_other_path(
            f"{tree.folder}/{path}", f"/lib/modules/{tree.release}/{path}"
        )


def _is_module_autoloaded(path: str) -> bool:
    return path.startswith(_AUTOLOADED) or (
        path.startswith(_LINKS) and "/" not in path.removeprefix(_LINKS)
    )


def _parse_modules_dep(text: str) -> dict[str, list[str]]:
    """Parse modules.dep: each module's path with all that it depends on."""
    rows = (line.partition(":") for line in text.splitlines())
    return {path: needs.split() for path, _, needs in rows}
