"""Rehearses the next boot: tests its kernel in a small virtual machine for this node's needs."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import replace
from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.errors import HostError
from trialboot.core.trial.next_boot_summary import NextBoot
from trialboot.core.trial.state_types import BootSetWithEntry
from trialboot.features.load_test import bpf_object_store
from trialboot.features.load_test.rules.result import KeptObjectsManifest
from trialboot.features.rehearsal.guest.root_disk import MAKER
from trialboot.features.rehearsal.rules.initrd_check import InitrdTestResult
from trialboot.features.rehearsal.rules.result import (
    RehearsalResult,
    add_guest_results_to_rehearsal,
    has_guest_passed_all_tests,
    why_rehearsal_must_wait,
)
from trialboot.features.rehearsal.rules.root_disk import RootDisk, choose_root_disk
from trialboot.features.rehearsal.rules.virtual_machine import FOLDER, NetworkNeeds
from trialboot.features.rehearsal.virtual_machines import (
    GuestRunner,
    Run,
    resolve_kernel_and_initrd_files,
)
from trialboot.host.boot.raid import list_underlying_raid_members
from trialboot.host.file_systems.mounts import find_mount_for_path, read_udev_properties
from trialboot.host.files import free_bytes, reraise_oserror_as
from trialboot.host.host import Host, find_executable
from trialboot.loaders.menu_files import read_menu
from trialboot.writers.boot_store.file_layout import remove_folder


def rehearse(
    host: Host, next_boot: NextBoot, run: Run, read_needs: Callable[[str], NetworkNeeds]
) -> RehearsalResult | None:
    """Rehearse the kernel of the next boot; return None if the next boot changes nothing.

    Raises `TrialbootError` if it is not known what boots, or if the guest cannot be built.
    """
    wanted, running = next_boot.wanted, next_boot.running
    if isinstance(wanted, Unknown):
        raise HostError(f"what the next boot loads is not known: {wanted.why}")
    if (
        isinstance(running, BootSetWithEntry)
        and running.boot_set.fingerprint == wanted.boot_set.fingerprint
    ):
        return None
    if next_boot.substitution:  # our entry exists only once it is armed; a guest loads no firmware
        wanted = replace(wanted, entry=next_boot.substitution.entry)
    began = host.monotonic()
    manifest = bpf_object_store.MANIFEST.load(host)
    kept = manifest if isinstance(manifest, KeptObjectsManifest) else None
    found = RehearsalResult(
        fingerprint=wanted.boot_set.fingerprint,
        release=wanted.boot_set.release,
        programs=kept.seen if kept else "",
        at=host.timestamp(),
    )
    places = {name: f"/proc/pressure/{name}" for name in ("memory", "io")}
    pressure = {name: host.read_text(path) for name, path in places.items() if host.exists(path)}
    if why := why_rehearsal_must_wait(
        host.read_text("/proc/meminfo"), pressure, free_bytes(host.path(FOLDER))
    ):
        return replace(found, unknown=why)
    with _temporary_work_folder(host):
        found = _run_guests_and_compare(
            host, GuestRunner(host, run, kept, read_needs), kept, found, wanted, running
        )
    return replace(found, seconds=round(host.monotonic() - began, 1))


@contextmanager
def _temporary_work_folder(host: Host) -> Iterator[None]:
    """Create an empty folder, and delete it afterwards: it may hold 100 MiB."""
    folder = host.path(FOLDER)
    with reraise_oserror_as(HostError):
        remove_folder(folder)
        folder.mkdir(mode=0o700, parents=True)
        try:
            yield
        finally:
            remove_folder(folder)


def _run_guests_and_compare(  # noqa: PLR0917  each has a type of its own
    host: Host,
    machines: GuestRunner,
    manifest: KeptObjectsManifest | None,
    found: RehearsalResult,
    wanted: BootSetWithEntry,
    running: BootSetWithEntry | Unknown,
) -> RehearsalResult:
    """Boot the next kernel; if it refuses something, boot the running one, then the next again."""
    menu = read_menu(host)
    following = resolve_kernel_and_initrd_files(host, menu, wanted)
    root = plan_guest_root_disk(host, wanted.boot_set.command_line)
    test = machines.run_initrd_test(following, root)
    if test.why_unusable:
        # The initrd is at fault only if it fails twice and the running one works: some healthy
        # Ubuntu initrds make the kernel complain, and boot anyway.
        control = machines.run_initrd_test(
            resolve_kernel_and_initrd_files(host, menu, running), root
        )
        test = machines.run_initrd_test(following, root) if control.works else InitrdTestResult()
    found = replace(found, initrd=test.why_unusable, finds_root=test.finds_root)
    first = machines.boot_kernel_and_run_tests(following)
    if isinstance(first, Unknown):
        return replace(found, unknown=first.why)
    if has_guest_passed_all_tests(manifest, first):
        return add_guest_results_to_rehearsal(found, manifest, first)
    # Only what the running kernel accepts in the same virtual machine can be lost.
    baseline = machines.boot_kernel_and_run_tests(
        resolve_kernel_and_initrd_files(host, menu, running)
    )
    return add_guest_results_to_rehearsal(
        found, manifest, first, machines.boot_kernel_and_run_tests(following), baseline
    )


# --- the root disk ------------------------------------------------------------------------------

_NVME: Final = "nvme"
"""A multipath NVMe disk has no controller above it in sysfs, so it is recognized by its name."""
_ABOVE: Final = frozenset({"sd"})
"""Generic disk drivers that sit above every SCSI and SATA controller."""


def plan_guest_root_disk(host: Host, command_line: str) -> RootDisk | Unknown:
    """Return the disk on which a boot with this command line can be rehearsed."""
    if not find_executable(host, MAKER):
        return Unknown(f"{MAKER} is not installed")
    mount = find_mount_for_path(host, "/")
    if isinstance(mount, Unknown):
        return mount
    udev = read_udev_properties(host, mount.device)
    if isinstance(udev, Unknown):
        return udev
    members = [member.number for member in list_underlying_raid_members(host, mount.device)]
    drivers = (_disk_controller_driver(host, number) for number in members or [mount.device])
    return choose_root_disk(command_line, udev, frozenset(drivers))


def _disk_controller_driver(host: Host, number: str) -> str:
    """Return the driver of the controller of a disk or partition; empty if it is not known."""
    device = host.path(f"/sys/dev/block/{number}").resolve()
    for folder in (device, *device.parents):
        if folder.name.startswith(_NVME):
            return _NVME
        link = folder / "driver"
        if link.is_symlink() and link.readlink().name not in _ABOVE:
            return link.readlink().name
    return ""
