"""Changed firmware is loaded by its trial, whatever the initrd's compressor."""

import gzip
import os
from dataclasses import replace

import pytest

from tests.fakes.initrds import LZOP, lz4
from tests.unit.scenarios.node import GPU, ICE, NEW, OLD
from tests.unit.scenarios.whole_nodes import REQUIREMENTS
from tests.unit.workers.server import GOOD_ICE, make_server
from trialboot.core.formats.cpio_archive import build_archive
from trialboot.core.menus.menu import CANDIDATE, KNOWN_GOOD
from trialboot.core.status_enums import Phase
from trialboot.core.trial.actions import Repair
from trialboot.core.trial.state import Decision
from trialboot.core.update.next_boot_change import ChangeKind
from trialboot.host.file_systems.hashes import file_sha256
from trialboot.readers.initrd_firmware import read_firmware_files
from trialboot.records import trial_records
from trialboot.workers import pin
from trialboot.writers.boot_store import kept_parts, manifest

pytestmark = REQUIREMENTS


def lzop(plain):
    return LZOP + plain


def build_initrd(server, pack, release=OLD):
    file = server.host.path(f"/lib/firmware/{ICE}").read_bytes()
    archive = build_archive({f"usr/lib/firmware/{ICE}": (0o644, file)})
    server.write(server.initrd.format(release), pack(archive))


def make(root, pack):
    return make_server(root, lambda made: build_initrd(made, pack))


def added(server):
    last = [(server.kept_initrds()[-1], 0, None)]
    return read_firmware_files(server.host, last, [ICE, GPU], 99)


@pytest.mark.parametrize("pack", [lz4, lzop])
def test_changed_file_is_added_and_stays_without_another_trial(tmp_path, pack):
    server = make(tmp_path, pack)
    server.install_firmware({ICE: "newer"})
    seen = server.settle()
    assert (server.next_entry.id, added(server)) == (CANDIDATE, {ICE: b"newer"})
    assert any("in the initrd" in each for each in seen.not_seen) is (pack is lzop)
    assert [x.after for x in seen.changes if x.kind is ChangeKind.INITRD_REBUILT] == [
        "with other firmware"
    ]
    server.restart(OLD)
    assert (server.settle().changes, server.trial.phase) == ((), Phase.STEADY)
    server.install_firmware({GPU: "another"})
    server.settle()
    assert added(server)[ICE] == b"newer"


@pytest.mark.parametrize("pack", [lz4, lzop])
def test_bad_file_fails_its_own_trial_and_the_next_kernel_goes_without_it(tmp_path, pack):
    server = make(tmp_path, pack)
    server.install_firmware({ICE: "bad"})
    server.fail_trial()
    server.install_next()
    build_initrd(server, pack, NEW)
    assert server.settle().held_firmware == (ICE,)
    assert added(server) == {ICE: GOOD_ICE.encode()}
    server.restart(NEW)
    assert server.settle().changes == ()


def test_update_waits_for_a_newer_initrd_if_no_file_can_be_added(tmp_path):
    server = make(tmp_path, lzop)
    server.write("/etc/grub.d/09_trialboot", "older")
    server.install_firmware({ICE: "newer"})
    assert "update-initramfs -u" in server.settle().wanted.obstacles[-1]
    assert server.next_entry.id == KNOWN_GOOD
    build_initrd(server, lzop)
    place = server.host.path(server.initrd.format(OLD))
    installed = server.host.path(f"/lib/firmware/{ICE}").stat().st_mtime
    os.utime(place, (installed - 60,) * 2)  # rebuilt, but before the file came
    assert server.look().wanted.obstacles
    os.utime(place, (installed + 60,) * 2)
    seen = server.settle()
    assert (server.trial.phase, seen.parts[0].split()[1]) == (Phase.ARMED, ICE)


def test_kept_initrds_after_lz4_begin_with_zeros_and_an_older_one_is_repaired(tmp_path):
    server = make(tmp_path, lz4)
    good = server.trial.known_good.fingerprint
    folder = kept_parts.kept_boot_files_folder(server.host, good)
    second = folder / kept_parts.SECOND
    whole = second.read_bytes()
    assert (whole[:4], gzip.decompress(whole[4:])[:6]) == (bytes(4), b"070701")
    second.write_bytes(whole[4:])
    kept = replace(kept_parts.read_manifest(server.host, good), second=file_sha256(second))
    manifest.write(folder, kept, server.host.now())
    assert server.look().damage == (f"the kernel does not find the kept {kept_parts.SECOND}",)
    trial = server.trial
    trial_records.save_decision(
        server.host, Decision(trial=trial, todo=(Repair(trial.known_good),))
    )
    pin.work(server.host)
    assert (second.read_bytes(), server.look().damage) == (whole, ())
    server.install_firmware({ICE: "newer"})
    server.settle()
    assert server.host.path(server.kept_initrds()[-1]).read_bytes()[:6] == b"\0\0\0\0\x1f\x8b"
