"""Runs the virtual machines of a rehearsal, and reads their output."""

import secrets
from collections.abc import Callable
from dataclasses import dataclass, replace
from typing import Final, TypeAlias

from trialboot.core import daemon_paths
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.errors import HostError
from trialboot.core.menus.menu import Menu
from trialboot.core.trial.state_types import BootSetWithEntry
from trialboot.features.load_test import bpf_object_store
from trialboot.features.load_test.rules.result import KeptObjectsManifest
from trialboot.features.rehearsal.guest.initramfs_image import GuestContents, write_initramfs
from trialboot.features.rehearsal.guest.modules import GuestModules
from trialboot.features.rehearsal.guest.root_disk import write_root_disk
from trialboot.features.rehearsal.rules.initrd_check import (
    NO_PROGRAM,
    InitrdTestResult,
    kernel_args_for_root_disk,
    parse_initrd_test_result,
)
from trialboot.features.rehearsal.rules.root_disk import RootDisk
from trialboot.features.rehearsal.rules.virtual_machine import (
    FOLDER,
    GuestResults,
    GuestTestPlan,
    NetworkNeeds,
    VirtualMachineBoot,
    find_failure_line_in_console,
    parse_guest_report,
)
from trialboot.host import records
from trialboot.host.file_systems.file_trees import copy_byte_range
from trialboot.host.files import reraise_oserror_as
from trialboot.host.host import Host
from trialboot.snapshot.boot_set_details import entry_file_paths
from trialboot.snapshot.read_errors import try_read

Run: TypeAlias = Callable[[VirtualMachineBoot], None]
"""Runs a guest until it exits, with its output in `FOLDER`. Raises `HostError`."""

_IMAGE: Final = f"{FOLDER}/guest.cpio"
_INITRD: Final = f"{FOLDER}/initrd"
_KVM: Final = "/dev/kvm"
_NO_KVM: Final = f"{daemon_paths.RUN}/no-kvm"
"""Exists if, in this boot, a KVM guest has failed even to start its kernel."""
_TRIES: Final = 3
_OBJECT_SECONDS: Final = 120.0


@dataclass(frozen=True, slots=True, kw_only=True)
class EntryFiles:
    """The kernel of an entry, and its initrds in the order of loading."""

    release: str
    kernel: str
    initrds: tuple[str, ...] = ()


def resolve_kernel_and_initrd_files(
    host: Host, menu: Menu | Unknown, target: BootSetWithEntry | Unknown
) -> EntryFiles | Unknown:
    """Return the files of a menu entry. Those of a unified image are unpacked into `FOLDER`.

    Raises `HostError`.
    """
    if isinstance(target, Unknown):
        return target
    if isinstance(menu, Unknown):
        return menu
    entry = next((each for each in menu.entries if each.id == target.entry), None)
    if entry is None:
        return Unknown(f"the boot menu has no entry «{target.entry}»")
    files = try_read(lambda: entry_file_paths(host, entry))
    if isinstance(files, Unknown):
        return files
    if len(files) <= len(entry.initrds):
        return Unknown(f"an initrd of «{entry.id}» is missing: GRUB would load none")
    if entry.image is not None:
        image, place = host.path(files[0]), "".join(c if c.isalnum() else "-" for c in entry.id)
        files = [f"{FOLDER}/{name}-of-{place}" for name in entry.image.files]
        with reraise_oserror_as(HostError):
            for file, part in zip(files, entry.image.files.values(), strict=True):
                copy_byte_range(image, part, host.path(file))
    return EntryFiles(release=target.boot_set.release, kernel=files[0], initrds=tuple(files[1:]))


class GuestRunner:
    """The guests of one rehearsal. Each is built from files of this host."""

    def __init__(
        self,
        host: Host,
        run: Run,
        manifest: KeptObjectsManifest | None,
        read_needs: Callable[[str], NetworkNeeds],
    ) -> None:
        self._host = host
        self._run = run
        self._kept = _collect_bpf_objects_for_guest(host, manifest) if manifest else {}
        self._read_needs = read_needs

    def boot_kernel_and_run_tests(self, files: EntryFiles | Unknown) -> GuestResults | Unknown:
        """Boot a kernel with our initramfs, and return its report. Raises `TrialbootError`."""
        if isinstance(files, Unknown):
            return files
        needs = self._read_needs(files.release)
        plan = GuestTestPlan(
            nonce=secrets.token_hex(8),
            seconds=_OBJECT_SECONDS,
            modules=needs.modules,
            steps=needs.steps,
        )
        tree = GuestModules(release=files.release, folder=needs.tree) if needs.tree else None
        write_initramfs(
            self._host,
            _IMAGE,
            GuestContents(plan=plan, files=self._kept, taken=needs.programs, modules=tree),
        )
        why = ""
        guest = VirtualMachineBoot(kernel=files.kernel, initrd=_IMAGE)
        for _ in range(_TRIES):
            began = self._host.monotonic()
            self._run_with_kvm_or_emulation(guest)
            report = parse_guest_report(self._read_guest_output("result"), plan.nonce)
            if isinstance(report, GuestResults):
                return report
            if self._host.monotonic() - began >= guest.seconds:
                return Unknown(f"this host had no time for {files.release} in a virtual machine")
            line = find_failure_line_in_console(self._read_guest_output("console"))
            why = f"{report.why}: {line or 'no console output'}"
        return Unknown(f"{files.release} in the virtual machine: {why}")

    def run_initrd_test(
        self, files: EntryFiles | Unknown, root: RootDisk | Unknown
    ) -> InitrdTestResult:
        """Boot a kernel with its own initrd, which is to find this root.

        Without a root it is only unpacked. Raises `TrialbootError`.
        """
        if isinstance(files, Unknown) or not files.initrds:
            return InitrdTestResult()
        path = (
            files.initrds[0]
            if len(files.initrds) == 1
            else self._concatenate_initrds(files.initrds)
        )
        guest = VirtualMachineBoot(kernel=files.kernel, initrd=path, words=NO_PROGRAM)
        if isinstance(root, RootDisk):
            disk = write_root_disk(self._host, FOLDER, root)
            guest = replace(
                guest, words=kernel_args_for_root_disk(root), disk=disk, driver=root.driver
            )
        self._run_with_kvm_or_emulation(guest)
        return parse_initrd_test_result(self._read_guest_output("console"))

    def _concatenate_initrds(self, initrds: tuple[str, ...]) -> str:
        """Write several initrds into one file, as a boot loader does in memory."""
        with reraise_oserror_as(HostError), self._host.path(_INITRD).open("wb") as whole:
            for path in initrds:
                whole.write(bytes(-whole.tell() % 4))  # the kernel finds only an aligned archive
                whole.write(self._host.path(path).read_bytes())
        return _INITRD

    def _run_with_kvm_or_emulation(self, guest: VirtualMachineBoot) -> None:
        """Run a guest with KVM if that works here, otherwise on an emulated processor."""
        if self._host.exists(_KVM) and not self._host.exists(_NO_KVM):
            self._clear_output_and_run_guest(
                replace(guest, native=True, seconds=guest.seconds / 4)
            )
            if self._read_guest_output("console").strip():
                return
            # /dev/kvm can exist on a host that cannot run a guest.
            self._host.path(_NO_KVM).touch()
        self._clear_output_and_run_guest(guest)

    def _clear_output_and_run_guest(self, guest: VirtualMachineBoot) -> None:
        for name in ("console", "result"):
            self._host.path(f"{FOLDER}/{name}").unlink(missing_ok=True)
        self._run(guest)

    def _read_guest_output(self, name: str) -> str:
        """Return what the guest wrote to one of its ports."""
        try:
            return self._host.read_text(f"{FOLDER}/{name}")
        except HostError:
            return ""


def _collect_bpf_objects_for_guest(host: Host, manifest: KeptObjectsManifest) -> dict[str, bytes]:
    """Return the kept objects, and their manifest as if another kernel had loaded them."""
    files: dict[str, bytes] = {
        bpf_object_store.MANIFEST: records.serialize_record(
            replace(manifest, release="", version="")
        )
    }
    for kept in manifest.objects:
        content = bpf_object_store.read_stored_object(host, kept.digest)
        if isinstance(content, bytes):
            files[f"{bpf_object_store.FOLDER}/{kept.digest}"] = content
    return files
