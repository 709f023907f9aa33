"""Finds out what this node's network needs from a kernel apart from the CNI's programs."""

from functools import lru_cache
from typing import Final

from trialboot.core.errors import HostError
from trialboot.features.rehearsal.read_host_network import dump_network_state
from trialboot.features.rehearsal.rules.network_needs import (
    build_network_test_steps,
    find_out_of_tree_modules,
    select_modules_to_load,
)
from trialboot.features.rehearsal.rules.virtual_machine import NetworkNeeds, NetworkTestStep
from trialboot.host.host import Host, find_executable

_FOLDERS: Final = (
    "/usr/lib64/xtables", "/usr/lib/xtables",
    "/etc/iproute2", "/usr/share/iproute2", "/usr/lib/iproute2",
)  # fmt: skip
"""What the tools read besides their libraries: iptables extensions, names of tables."""
_LOADED: Final = "/proc/modules"
_FILES: Final = ("/etc/protocols", "/etc/services")
_MAX_MODULE_BYTES: Final = 16 << 20
"""The maximum size of a module file, in bytes. Larger ones are graphics drivers."""


def read_network_needs(host: Host, release: str) -> NetworkNeeds:
    """Return the modules to load and the steps to run under the kernel of a release.

    Empty if its modules cannot be found, because a refusal would show only that they are missing.
    """
    tree = f"/lib/modules/{release}"
    steps = _read_network_test_steps(host)
    programs = _list_files_needed_by_steps(host, steps)
    if not (host.exists(_LOADED) or host.exists(tree)):  # neither kernel has modules
        return NetworkNeeds(steps=steps, programs=programs)
    try:
        loaded = host.read_text(_LOADED) if host.exists(_LOADED) else ""
        files = find_out_of_tree_modules(host.read_text(f"{tree}/modules.dep"))
    except HostError:
        return NetworkNeeds()
    small = [
        name
        for name, path in files.items()
        if _file_size_or_zero(host, f"{tree}/{path}") <= _MAX_MODULE_BYTES
    ]
    return NetworkNeeds(
        modules=select_modules_to_load(loaded, small), steps=steps, programs=programs, tree=tree
    )


@lru_cache(maxsize=1)
def _read_network_test_steps(host: Host) -> tuple[NetworkTestStep, ...]:
    """Read the host once for all kernels: with 10,000 Services its tools take half a minute."""
    return build_network_test_steps(dump_network_state(host))


def _file_size_or_zero(host: Host, path: str) -> int:
    try:
        return host.path(path).stat().st_size
    except OSError:
        return 0


def _list_files_needed_by_steps(host: Host, steps: tuple[NetworkTestStep, ...]) -> tuple[str, ...]:
    """Return the files that the steps use."""
    words = " ".join(word for step in steps for word in step.command).split()
    found = {find_executable(host, word) for word in {"sh", *words} if "/" not in word}
    folders = (f"/usr/lib/{host.architecture.libraries}/xtables", *_FOLDERS)
    read = [path for folder in folders for path in sorted(host.path(folder).rglob("*"))]
    return (
        *sorted(found - {""}),
        *_FILES,
        *(f"/{path.relative_to(host.root)}" for path in read if path.is_file()),
    )
