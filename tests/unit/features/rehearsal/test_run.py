"""Rehearsals on a folder: the guests' serial ports are files that the tests write."""

import json
import re
import sys
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

import pytest

from tests.unit.boot_hosts import BootHost
from tests.unit.core.checks.samples import boot_set
from tests.unit.features.fleet.rules.samples import make_entry
from trialboot.core.basic_host_facts import BootId, EntryId, Unknown
from trialboot.core.boot_set import Fingerprint
from trialboot.core.errors import HostError
from trialboot.core.record_codec import to_json_value
from trialboot.core.rollout.board import LastBoardAnswer, Permission
from trialboot.core.status_enums import BoardAnswer, BoardReportKind, ChangeRisk
from trialboot.core.trial.next_boot_summary import NextBoot
from trialboot.core.trial.state_types import BootSetWithEntry
from trialboot.core.update.next_boot_change import Change, ChangeKind
from trialboot.core.update.update_on_board import BoardUpdate
from trialboot.features.load_test import bpf_object_store
from trialboot.features.load_test.rules.result import (
    Accepted,
    KeptBpfObject,
    KeptObjectsManifest,
    LoadTestResults,
    ObjectLoadResult,
)
from trialboot.features.load_test.rules.result import RefusedProgram as RefusedByVerifier
from trialboot.features.rehearsal.guest.initramfs_image import GuestContents, write_initramfs
from trialboot.features.rehearsal.last_result import (
    RECORD,
    add_rehearsal_result_to_changes,
    can_rehearse,
)
from trialboot.features.rehearsal.rules.result import NewlyRefusedProgram, RehearsalResult
from trialboot.features.rehearsal.rules.root_disk import RootDisk
from trialboot.features.rehearsal.rules.virtual_machine import (
    FOLDER,
    GuestResults,
    GuestTestPlan,
    NetworkNeeds,
    VirtualMachineBoot,
)
from trialboot.features.rehearsal.run import plan_guest_root_disk, rehearse
from trialboot.host import records
from trialboot.records import fleet_records

OLD, NEW = "6.12-old", "7.2-new"
MENU = "".join(
    f"menuentry '{release}' $menuentry_id_option '{release}' {{\n"
    f"  linux /boot/vmlinuz-{release} ro\n  initrd /boot/initrd.img-{release}\n}}\n"
    for release in (NEW, OLD)
)
BOOT = BootId("b" * 32)
Say = Callable[[VirtualMachineBoot], str]


def _choice(release: str) -> BootSetWithEntry:
    return BootSetWithEntry(
        entry=EntryId(release), boot_set=replace(boot_set(release), release=release)
    )


NEXT_BOOT = NextBoot(
    taken_at="", boot=BOOT, running=_choice(OLD), wanted=_choice(NEW), next_entry=EntryId(NEW),
    once_pending=False, changes=(), sentence="", protection=Unknown(""),
)  # fmt: skip


class Guests:
    """Starts of the virtual machine, each with what it wrote."""

    def __init__(self, host: BootHost) -> None:
        self.host = host
        self.refusing = ""
        self.silent = 0
        self.complaining: tuple[str, ...] = ()
        """Kernels that complain of their own initrd."""
        self.mute = ""
        """A kernel that says nothing of its own initrd."""
        self.started: list[VirtualMachineBoot] = []

    def run(self, guest: VirtualMachineBoot) -> None:
        self.started.append(guest)
        if self.silent:
            self.silent -= 1
            return
        if self.mute and self.mute in guest.initrd:
            return
        complains = any(name in guest.initrd for name in self.complaining)
        refusal = "Initramfs unpacking failed: Decoding failed"
        words = refusal if complains else "Unable to mount root fs"
        self.host.write(f"{FOLDER}/console", f"[ 1.0] {words}\n")
        image = self.host.root / guest.initrd.lstrip("/")
        nonce = re.search(rb'"nonce": "(\w+)"', image.read_bytes())
        if nonce:  # the kernel's own initrd has no plan
            refuses = self.refusing and self.refusing in guest.kernel
            report = GuestResults(nonce=nonce[1].decode(), test=_test(refuses=bool(refuses)))
            self.host.write(f"{FOLDER}/result", json.dumps(to_json_value(report)) + "\n")

    @property
    def kernels(self) -> list[str]:
        return [guest.kernel.rpartition("-")[2] for guest in self.started]


def _test(*, refuses: bool) -> LoadTestResults:
    refused = RefusedByVerifier(program="cil_sock", error="EINVAL", log=("no",))
    tried = ObjectLoadResult(name="sock.o", digest="d", result=refused if refuses else Accepted())
    return LoadTestResults(boot=BOOT, release=NEW, objects=(tried,))


@pytest.fixture
def host(tmp_path: Path) -> BootHost:
    made = BootHost(tmp_path)
    made.kernels(OLD, NEW)
    made.write("/boot/grub/grub.cfg", MENU)
    made.write("/proc/meminfo", "MemAvailable: 9000000 kB\n")
    kept = KeptBpfObject(name="sock.o", digest="d", size=1, shipped=False, control=Accepted())
    manifest = KeptObjectsManifest(
        boot=BOOT, release=OLD, version="", seen="cni-1", objects=(kept,)
    )
    records.save(made.host, bpf_object_store.MANIFEST, manifest)
    object.__setattr__(made, "host", replace(made.host, run=_run))
    return made


def _run(command: list[str], **_options: object) -> str:
    """Answer for Python, which names its modules, and for ldconfig."""
    return "" if command[0] == "ldconfig" else f"{sys.prefix}/no-module.py\n"


@pytest.fixture
def guests(host: BootHost) -> Guests:
    return Guests(host)


def _rehearse(guests: Guests, next_boot: NextBoot = NEXT_BOOT) -> RehearsalResult:
    found = rehearse(guests.host.host, next_boot, guests.run, lambda _release: NetworkNeeds())
    assert found
    return found


def test_passing_rehearsal_boots_only_the_new_kernel_and_removes_its_files(guests: Guests) -> None:
    found = _rehearse(guests)
    assert (found.release, found.programs, found.taken, found.unknown) == (NEW, "cni-1", 1, "")
    assert guests.kernels == ["new", "new"]  # with its own initrd, and with ours
    assert not guests.host.host.exists(FOLDER)


def test_refusal_is_retried_and_compared_with_running_kernel(guests: Guests) -> None:
    guests.refusing = "new"
    found = _rehearse(guests)
    assert [each.program for each in found.refused] == ["cil_sock"]
    assert sorted(guests.kernels[1:]) == ["new", "new", "old"]


def test_guest_without_output_is_retried_and_result_is_unknown(
    guests: Guests,
) -> None:
    guests.silent = 99
    found = _rehearse(guests)
    assert "did not finish: no console output" in found.unknown
    assert len(guests.started) == 4


def test_failed_kvm_guest_falls_back_to_emulation(guests: Guests) -> None:
    guests.host.write("/dev/kvm")
    guests.host.write("/run/trialboot/any")
    guests.silent = 1
    found = _rehearse(guests)
    assert found.taken == 1
    assert [guest.native for guest in guests.started] == [True, False, False]


@pytest.mark.parametrize(
    ("complaining", "mute", "why"),
    [((NEW,), "", "Decoding failed"), ((OLD, NEW), "", ""), ((), "", ""), ((NEW,), OLD, "")],
    ids=["the next one alone", "both", "none", "the next one, and no answer of the running one"],
)
def test_initrd_failure_is_reported_only_if_current_initrd_works_in_guest(
    guests: Guests, complaining: tuple[str, ...], mute: str, why: str
) -> None:
    guests.complaining, guests.mute = complaining, mute
    assert _rehearse(guests).initrd == why


@pytest.mark.parametrize("library", ["libbpf.so.1", "libbpf.so.0"])
def test_guest_initramfs_includes_libbpf_from_host(host: BootHost, library: str) -> None:
    """Ubuntu 22.04 has only libbpf.so.0."""
    host.write(f"/usr/lib/{library}", "the library")
    cache = f"\t{library} (libc6,{host.host.architecture.linker}) => /usr/lib/{library}\n"
    with_cache = replace(
        host.host, run=lambda argv: cache if argv[0] == "ldconfig" else _run(argv)
    )
    write_initramfs(
        with_cache, "/image", GuestContents(plan=GuestTestPlan(nonce="", seconds=0), files={})
    )
    assert b"the library" in with_cache.path("/image").read_bytes()


def test_multiple_initrds_are_concatenated_the_same_way_as_by_grub(guests: Guests) -> None:
    guests.host.write("/boot/microcode.img", "odd")
    guests.host.write(
        "/boot/grub/grub.cfg", MENU.replace("initrd /", "initrd /boot/microcode.img /")
    )
    joined = []

    def run(guest: VirtualMachineBoot) -> None:
        joined.append(guests.host.host.path(guest.initrd).read_bytes())
        guests.run(guest)

    rehearse(guests.host.host, NEXT_BOOT, run, lambda _release: NetworkNeeds())
    assert f"odd\0initrd {NEW}".encode() in joined


def test_no_guest_is_started_if_initrd_is_missing(guests: Guests) -> None:
    (guests.host.root / f"boot/initrd.img-{NEW}").unlink()
    found = _rehearse(guests)
    assert "is missing: GRUB would load none" in found.unknown
    assert guests.kernels == []


def test_raid_root_is_emulated_as_one_disk_with_same_driver(host: BootHost) -> None:
    """It lies on an array of two disks: the machine gets one on a controller like theirs."""
    host.write("/proc/self/mountinfo", "22 1 9:0 / / rw,relatime shared:1 - ext4 /dev/md0 rw\n")
    host.write("/run/udev/data/b9:0", "E:ID_FS_TYPE=ext4\nE:ID_FS_UUID=1-2\nE:ID_FS_LABEL=top\n")
    array = host.root / "sys/devices/virtual/block/md0"
    for number, name in enumerate(("sda", "sdb")):
        disk = f"/sys/devices/pci0/0000:00:1f.2/ata{number}/0:0:0:0/block/{name}"
        host.write(f"{disk}/{name}1/dev", f"8:{16 * number + 1}\n")
        host.write(f"{disk}/{name}1/partition", "1\n")
        _link(host, f"{disk}/../../driver", "/sys/bus/scsi/drivers/sd")
        _link(host, f"/sys/dev/block/8:{16 * number + 1}", f"{disk}/{name}1")
        _link(host, f"{array.relative_to(host.root)}/md/dev-{name}1/block", f"{disk}/{name}1")
        host.write(f"/{array.relative_to(host.root)}/md/dev-{name}1/state", "in_sync\n")
    host.write(f"/{array.relative_to(host.root)}/md/metadata_version", "1.2\n")
    host.write(f"/{array.relative_to(host.root)}/md/level", "raid1\n")
    _link(host, "/sys/devices/pci0/0000:00:1f.2/driver", "/sys/bus/pci/drivers/ahci")
    _link(host, "/sys/dev/block/9:0", str(array.relative_to(host.root)))
    assert plan_guest_root_disk(host.host, "root=UUID=1-2 ro") == Unknown(
        "mke2fs is not installed"
    )
    host.write("/usr/sbin/mke2fs")
    assert plan_guest_root_disk(host.host, "root=UUID=1-2 ro") == RootDisk(
        root="UUID=1-2", uuid="1-2", label="top", driver="ahci"
    )


def _link(host: BootHost, path: str, target: str) -> None:
    """Make a symbolic link below the host's folder."""
    place = host.root / path.lstrip("/")
    place.parent.mkdir(parents=True, exist_ok=True)
    place.symlink_to(host.root / target.lstrip("/"))


def test_no_guest_is_started_for_unchanged_or_unknown_boot_set(guests: Guests) -> None:
    unchanged = replace(NEXT_BOOT, wanted=NEXT_BOOT.running)
    assert (
        rehearse(guests.host.host, unchanged, guests.run, lambda _release: NetworkNeeds()) is None
    )
    with pytest.raises(HostError, match="not known: no menu"):
        _rehearse(guests, replace(NEXT_BOOT, wanted=Unknown("no menu")))
    assert guests.started == []


def test_low_memory_or_missing_menu_entry_gives_unknown_result(guests: Guests) -> None:
    gone = replace(_choice(NEW), entry=EntryId("gone"))
    found = _rehearse(guests, replace(NEXT_BOOT, wanted=gone))
    assert found.unknown == "the boot menu has no entry «gone»"
    guests.host.write("/proc/meminfo", "MemAvailable: 9000 kB\n")
    found = _rehearse(guests)
    assert found.unknown.startswith("less than 2 GiB")
    assert guests.started == []


# --- what the next snapshot reads of it ---------------------------------------------------------

WANTED = Fingerprint("f" * 64)
ROW = Change(
    kind=ChangeKind.KERNEL_SWITCHED, area=ChangeKind.KERNEL_SWITCHED.area, subject="release",
    before=OLD, after=NEW,
)  # fmt: skip
SHOWN = RehearsalResult(
    fingerprint=WANTED, release=NEW, programs="cni-1", at="2026-01-01T12:00:00Z", taken=1
)
CANDIDATE = BoardUpdate(parts=("kernel",), node_group="c")


def test_rehearsal_is_due_only_if_enabled_and_qemu_is_installed(host: BootHost) -> None:
    assert not can_rehearse(host.host)
    assert not add_rehearsal_result_to_changes(host.host, WANTED, (ROW,), None).is_due
    host.write("/usr/bin/qemu-system-x86_64")
    found = add_rehearsal_result_to_changes(host.host, WANTED, (ROW,), None)
    assert (found.is_due, found.rows, found.sentence) == (True, (ROW,), "")
    only_settings = add_rehearsal_result_to_changes(host.host, WANTED, (ROW,), None, runs=WANTED)
    assert not only_settings.is_due, "else it would begin again each minute"
    host.write("/etc/trialboot/trialboot.toml", "rehearsal.enabled = false")
    assert not can_rehearse(host.host)
    host.write("/etc/trialboot/trialboot.toml", "nonsense")
    assert not can_rehearse(host.host)


def test_stored_result_is_valid_until_cni_programs_change(host: BootHost) -> None:
    host.write("/usr/bin/qemu-system-x86_64")
    records.save(host.host, RECORD, SHOWN)
    found = add_rehearsal_result_to_changes(host.host, WANTED, (ROW,), None)
    assert (found.is_due, found.taken_with) == (False, "cni-1")
    assert found.sentence == f"Rehearsed: {NEW} accepted 1 eBPF object."
    records.save(host.host, RECORD, replace(SHOWN, programs="cni-0"))
    assert add_rehearsal_result_to_changes(host.host, WANTED, (ROW,), None).is_due
    assert (
        add_rehearsal_result_to_changes(host.host, Fingerprint("other"), (ROW,), None).sentence
        == ""
    )


def test_refusal_of_locally_compiled_program_is_downgraded_if_other_node_passed(
    host: BootHost,
) -> None:
    refused = NewlyRefusedProgram(
        name="sock.o", program="cil_sock", why="EINVAL: no", shipped=False
    )
    records.save(host.host, RECORD, replace(SHOWN, refused=(refused,)))
    (row, _) = add_rehearsal_result_to_changes(host.host, WANTED, (ROW,), CANDIDATE).rows
    assert row.risk is ChangeRisk.DANGER
    entry = make_entry(node="node-b", kind=BoardReportKind.SOUND, at="", update=CANDIDATE)
    permission = Permission(answer=BoardAnswer.GO, why="")
    records.save(
        host.host,
        fleet_records.LAST_ANSWER,
        LastBoardAnswer(at="", permission=permission, entries=(entry,)),
    )
    rows = add_rehearsal_result_to_changes(host.host, WANTED, (ROW,), CANDIDATE).rows
    assert {each.risk for each in rows} == {ChangeRisk.CAUTION}
