"""Failed firmware and microcode stay behind: snapshot, state machine, pin and take together."""

import gzip
import lzma
import shlex
import subprocess
from dataclasses import replace

import pytest

from tests.fakes.microcode import OTHER_XEON, XEON, intel
from tests.unit.loaders.host_folder import refuse_links
from tests.unit.scenarios.node import GPU, ICE, LOADED, NEW, OLD
from tests.unit.scenarios.whole_nodes import REQUIREMENTS
from tests.unit.workers.fleet_host import GO
from tests.unit.workers.server import AT, GOOD_ICE, make_server
from trialboot.core import daemon_paths
from trialboot.core.errors import BootStoreError
from trialboot.core.formats.cpio_archive import build_archive
from trialboot.core.menus.menu import CANDIDATE, KNOWN_GOOD
from trialboot.core.rollout.board import BoardMembership, LastBoardAnswer
from trialboot.core.status_enums import Phase
from trialboot.core.trial.events import Retried
from trialboot.core.trial.held_back_firmware import FirmwareFailure
from trialboot.loaders.grub import Grub
from trialboot.readers import cpu_disk_and_cgroups, initrd
from trialboot.readers.initrd_firmware import read_firmware_files
from trialboot.records import fleet_records
from trialboot.records.failed_firmware_on_board import save_fleet_firmware_failures
from trialboot.records.migrations import BROUGHT, FirmwareOfFailedUpdate
from trialboot.report.disarm_warning import read_why_own_default_is_bad
from trialboot.report.screens.next_screen import failed_firmware_rows
from trialboot.workers import keep_boot_sets, take_turn
from trialboot.writers.boot_store import file_layout
from trialboot.writers.boot_store.free_space import measure_firmware_bytes

pytestmark = REQUIREMENTS


@pytest.fixture
def server(tmp_path):
    return make_server(tmp_path)


@pytest.fixture
def burnt(server):
    """Bad firmware was rolled back, and a new kernel is installed."""
    server.install_firmware({ICE: "bad"})
    server.fail_trial()
    server.install_next()
    return server


def test_later_kernel_is_kept_without_the_bad_file_until_a_package_mends_it(burnt):
    burnt.install_firmware({GPU: "dmc 1.5"})
    seen = burnt.settle()
    assert burnt.next_entry.id == CANDIDATE
    assert [part.split()[1] for part in seen.parts] == [GPU, NEW]
    assert [burnt.kept_file(path).read_text() for path in (ICE, GPU)] == [GOOD_ICE, "dmc 1.5"]
    assert GOOD_ICE.encode() in gzip.decompress(
        burnt.host.path(burnt.kept_initrds()[1]).read_bytes()
    )
    assert burnt.host.read_text(f"/lib/firmware/{ICE}") == "bad"
    assert not burnt.host.exists(f"{daemon_paths.STATE}/unpacked")
    for _ in range(2):  # the trial, and a boot on probation
        burnt.restart(NEW)
        after = burnt.settle()
        assert (burnt.trial.phase, burnt.trial.known_good) == (Phase.STEADY, seen.wanted.boot_set)
        assert (after.changes, after.damage, burnt.next_entry.id) == ((), (), CANDIDATE)
    row, _ = failed_firmware_rows({"next": {"failed_firmware": after.failed_firmware}})
    assert f"{ICE} was in a boot that failed on this node" in row[1]

    burnt.install_firmware({ICE: "mended"})
    assert not burnt.settle().failed_firmware
    assert burnt.kept_file(ICE).read_text() == "mended"
    burnt.restart(NEW)
    assert CANDIDATE not in burnt.host.read_text("/boot/grub/grub.cfg")


def test_kernel_that_fails_without_the_bad_file_is_not_tried_with_it(burnt):
    burnt.fail_trial(NEW)


def test_retry_tries_the_installed_firmware(burnt):
    burnt.settle()
    burnt.tell(Retried(at=AT))
    burnt.settle()
    assert burnt.kept_file(ICE).read_text() == "bad"


@pytest.mark.parametrize("before", [intel(XEON, 1), b""], ids=["older", "none"])
def test_initrd_offers_the_known_goods_microcode_first(tmp_path, before):
    server = make_server(tmp_path, lambda made: made.offer(OLD, before))
    server.offer(OLD, intel(XEON, 2))
    assert server.look().parts[-1] == "microcode 06-55-07 0x2"
    server.fail_trial()
    server.install_next(intel(XEON, 2) + intel(OTHER_XEON, 9))
    assert len(server.settle().parts) == 1
    files = [(path, 0) for path in server.kept_initrds()]
    assert initrd.read_microcode_file(server.host, files, "GenuineIntel.bin") == (
        before or bytes(48)
    )
    server.restart(NEW)
    assert server.settle().changes == ()
    server.offer(NEW, intel(XEON, 3))
    assert server.settle().parts[-1] == "microcode 06-55-07 0x3"


@pytest.mark.parametrize("can_link", [True, False])
def test_link_gets_its_old_target_back(tmp_path, monkeypatch, can_link):
    def install(made, version):
        made.remove(f"/lib/firmware/{ICE}")
        made.install_firmware({f"{version}/ice.pkg": version})
        made.link(f"/lib/firmware/{ICE}", f"../../../{version}/ice.pkg")

    server = make_server(tmp_path, lambda made: install(made, "old"))
    server.remove("/lib/firmware/old/ice.pkg")
    server.host.path("/lib/firmware/old").rmdir()
    install(server, "bad")
    server.fail_trial()
    server.install_next()
    if not can_link:
        refuse_links(monkeypatch)
    server.settle()
    assert server.kept_file(ICE).read_text() == "old"
    assert (server.kept_file(ICE).stat().st_nlink > 1) is can_link
    assert not server.kept_file("bad/ice.pkg").exists()


def test_failure_on_another_node_counts_and_the_candidate_waits_for_permission(server):
    fleet_records.MEMBERSHIP.save(server.host, BoardMembership(seen=True))
    server.install_firmware({ICE: "bad"})
    failure = FirmwareFailure(parts=server.look().parts, is_proven=True, release="", node="b")
    save_fleet_firmware_failures(server.host, (failure,))
    assert server.settle().parts == failure.parts
    server.install_next()
    seen = server.settle()
    assert "failed on b" in seen.failed_firmware
    assert server.next_entry.id == KNOWN_GOOD
    Grub(server.host).remove_candidate()
    server.settle()
    asked = LastBoardAnswer(at=AT, permission=GO, fingerprint=seen.wanted.boot_set.fingerprint)
    fleet_records.PERMISSION.save(server.host, asked)
    take_turn.work(server.host)
    assert server.next_entry.id == CANDIDATE


def test_host_that_cannot_substitute_prints_a_command_that_works(burnt):
    burnt.remove("/run/trialboot/second-initrd-ran")
    seen = burnt.look()
    assert "cannot be left behind: the initrd runs no hook" in seen.failed_firmware
    *copying, last = seen.firmware_command.split(" && ")
    assert last == f"update-initramfs -u -k {NEW}"
    for words in map(shlex.split, copying):
        subprocess.run([burnt.host.path(w) if w[0] == "/" else w for w in words], check=True)
    assert [part.split()[0] for part in burnt.look().parts] == ["kernel"]


@pytest.mark.parametrize(
    ("path", "why"),
    [("/etc/grub.d/09_trialboot", "an older release"), (f"KEPT/{ICE}", "is damaged")],
)
def test_obstacle_is_reported(burnt, path, why):
    kept = file_layout.kept_firmware_path(burnt.trial.known_good.fingerprint)
    burnt.write(path.replace("KEPT", kept), "other")
    seen = burnt.look()
    assert seen.failed_firmware.endswith(why)
    assert seen.wanted.entry != CANDIDATE


def test_candidate_is_not_kept_if_the_known_good_was_lost_since_the_snapshot(burnt):
    wanted = burnt.look().wanted
    burnt.remove(f"/boot/trialboot/{burnt.trial.known_good.fingerprint}/manifest.json")
    with pytest.raises(BootStoreError, match="known-good's firmware cannot be read"):
        keep_boot_sets.keep_menu_entry_files(burnt.host, Grub(burnt.host), wanted, {})


def test_file_of_a_driver_that_takes_a_card_over_is_a_part(server):
    server.install_next(without=["i915"], other={"xe": replace(LOADED["i915"], asks=("xe.bin",))})
    server.install_firmware({"xe.bin": "1"})
    assert server.look().parts[0].startswith("firmware xe.bin ")


@pytest.mark.parametrize("file", ["kubepods.slice/cgroup.controllers", "memory/kubepods/tasks"])
def test_kernel_without_the_pods_memory_controller_is_refused(server, file):
    server.install_next(options={"MEMCG": "n"})
    assert not server.look().wanted.objections
    server.write(f"/sys/fs/cgroup/{file}", "cpu memory\n")
    assert "cgroup controller memory" in server.look().wanted.objections[0]


def test_controller_above_the_root_disk_is_found(server):
    disk = "devices/pci0000:00/0000:18:00.0/host0/block/sda"
    server.write(f"/sys/{disk}/dev", "8:0\n")
    server.link("/sys/block/sda", f"../{disk}")
    assert cpu_disk_and_cgroups.read_root_disk_drivers(server.host) == ("megaraid_sas",)


def pack_installed_file(server, release, paths=(ICE,)):
    files = {
        f"usr/lib/firmware/{path}": (0o644, server.host.path(f"/lib/firmware/{path}").read_bytes())
        for path in paths
    }
    server.write(server.initrd.format(release), gzip.compress(build_archive(files)))


def file_in_candidates_initrds(server):
    initrds = [(path, 0, None) for path in server.kept_initrds()]
    return read_firmware_files(server.host, initrds, [ICE], 99)[ICE].decode()


def test_file_behind_a_stale_initrd_is_loaded_by_its_one_trial(tmp_path):
    server = make_server(tmp_path, lambda made: pack_installed_file(made, OLD))
    server.install_firmware({ICE: "newer"})
    server.settle()
    assert (server.next_entry.id, file_in_candidates_initrds(server)) == (CANDIDATE, "newer")
    server.restart(OLD)
    assert (server.settle().changes, server.trial.phase) == ((), Phase.STEADY)


@pytest.mark.parametrize("path", [ICE, f"updates/{ICE}"])
def test_first_known_good_has_not_passed_a_file_that_its_initrd_hides(tmp_path, path):
    def prepare(made):
        pack_installed_file(made, OLD)
        made.install_firmware({path: "bad"})

    server = make_server(tmp_path, prepare)
    server.fail_trial()
    server.install_next()
    pack_installed_file(server, NEW, [path])
    assert server.settle().held_firmware == (path,)
    assert server.kept_file(ICE).read_text() == GOOD_ICE
    assert not server.kept_file(f"updates/{ICE}").exists()
    assert file_in_candidates_initrds(server) == GOOD_ICE
    server.restart(NEW)
    assert server.settle().changes == ()


def test_file_that_no_trial_can_load_is_a_part_once_the_initrd_is_rebuilt(tmp_path):
    server = make_server(tmp_path, lambda made: pack_installed_file(made, OLD))
    server.write("/etc/grub.d/09_trialboot", "older")
    server.install_firmware({ICE: "newer"})
    seen = server.settle()
    assert (seen.wanted.update.parts, "update-initramfs" in seen.not_seen[0]) == ((), True)
    server.restart(OLD)
    pack_installed_file(server, OLD)
    assert [part.split()[1] for part in server.look().parts] == [ICE]


def test_firmware_that_an_older_release_held_back_stays_so_after_leaving(burnt):
    wanted, (failed,) = burnt.look().wanted, burnt.trial.condemned
    old = FirmwareOfFailedUpdate(
        fingerprint=failed.fingerprint, parts=failed.blame.parts, is_alone=True
    )
    BROUGHT.save(burnt.host, (old,))
    burnt.remember(replace(burnt.trial, condemned=(replace(failed, blame=None),)))
    seen = burnt.settle()
    assert seen.wanted == wanted
    assert f"loads the installed {ICE}" in read_why_own_default_is_bad(burnt.host)


@pytest.mark.parametrize(("content", "is_held"), [(b"bad", True), (b"fixed", False)])
def test_bad_file_stays_held_back_once_a_package_compresses_it(burnt, content, is_held):
    burnt.host.path(f"/lib/firmware/{ICE}").unlink()
    burnt.install_firmware({f"{ICE}.xz": lzma.compress(content, check=lzma.CHECK_CRC32)})
    assert burnt.settle().held_firmware == ((ICE, f"{ICE}.xz") if is_held else ())
    assert burnt.trial.phase is Phase.ARMED


def test_compressing_a_file_changes_nothing_that_a_kernels_failure_depends_on(server):
    server.install_next()
    before = server.settle().wanted.update.dependencies
    server.host.path(f"/lib/firmware/{ICE}").unlink()
    packed = lzma.compress(GOOD_ICE.encode(), check=lzma.CHECK_CRC32)
    server.install_firmware({f"{ICE}.xz": packed})
    assert server.settle().wanted.update.dependencies == before


def test_replaced_firmware_takes_room_of_its_own(server):
    installed, kept = measure_firmware_bytes(server.host)
    assert (installed >= len(GOOD_ICE), kept) == (True, 0)
    server.install_firmware({ICE: f"{GOOD_ICE}+"})
    after, kept = measure_firmware_bytes(server.host)
    assert (after, kept > 0) == (installed + 1, True)
