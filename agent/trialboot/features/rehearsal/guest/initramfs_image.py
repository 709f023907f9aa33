"""Writes the initramfs of a rehearsal: our program, the CNI's objects and the plan."""

import json
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Final

from trialboot.core.errors import StoreError
from trialboot.core.record_codec import to_json_value
from trialboot.features.load_test import libbpf
from trialboot.features.rehearsal.guest.initramfs_files import InitramfsBuilder
from trialboot.features.rehearsal.guest.modules import GuestModules, add_kernel_modules
from trialboot.features.rehearsal.guest.python import add_python_program
from trialboot.features.rehearsal.rules.pod_to_service_test import POD
from trialboot.features.rehearsal.rules.virtual_machine import PLAN, GuestTestPlan
from trialboot.host.files import reraise_oserror_as
from trialboot.host.host import Host

_PROGRAM: Final = "trialboot.features.rehearsal.guest.init"
_POD_PROGRAM: Final = "trialboot.features.rehearsal.guest.pod"
_LIBRARIES: Final = (*libbpf.LIBRARIES, "libgcc_s.so.1")
"""Libraries that are loaded by name at run time; libgcc_s when a thread exits."""
_EMPTY: Final = ("dev", "proc", "sys", "run", "tmp", "root", "var")


@dataclass(frozen=True, slots=True, kw_only=True)
class GuestContents:
    """What the guest gets in addition to our program."""

    plan: GuestTestPlan
    files: Mapping[str, bytes]
    """Path in the guest -> content."""
    taken: tuple[str, ...] = ()
    """Files and programs of this host, each added at its own path."""
    modules: GuestModules | None = None
    """Where the modules are that the plan names; None for a kernel without modules."""


def write_initramfs(host: Host, path: str, contents: GuestContents) -> None:
    """Write the initramfs. Raises `TrialbootError`."""
    files = InitramfsBuilder(host)
    for folder in _EMPTY:
        files.add_folder(folder)
    files.add_device("dev/console", 5, 1)
    files.add_device("dev/urandom", 1, 9)  # Python asks for random numbers before it runs anything
    add_python_program(files, host, _PROGRAM)
    if any(step.command[0] == POD for step in contents.plan.steps):
        add_python_program(files, host, _POD_PROGRAM, POD)
    for name in _LIBRARIES:
        files.add_host_library(name)
    files.add_file(PLAN, json.dumps(to_json_value(contents.plan)).encode())
    for place, content in contents.files.items():
        files.add_file(place, content, 0o755)  # some are programs
    files.add_host_files(contents.taken)
    if contents.modules is not None:
        add_kernel_modules(files, host, contents.modules, contents.plan.modules)
    target = host.path(path)
    with reraise_oserror_as(StoreError, f"{path} cannot be written"):
        target.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
        target.write_bytes(files.pack_archive())
