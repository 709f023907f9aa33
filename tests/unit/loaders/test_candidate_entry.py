"""Each loader has a second entry for a kept candidate, to which only a one-shot leads."""

from dataclasses import replace

import pytest

from tests.unit.loaders import carriers, machines
from tests.unit.loaders.disk import Disk
from trialboot.core.errors import LoaderError
from trialboot.core.menus.menu import (
    CANDIDATE,
    KNOWN_GOOD,
    kept_candidate_fingerprint,
    resolve_wanted_entry,
)
from trialboot.loaders.known_good_file import KNOWN_GOOD_FILE
from trialboot.writers.boot_store import boot_sets, kept_parts


@pytest.fixture(params=[*machines.MAKERS, *carriers.MAKERS])
def machine(request, tmp_path):
    made = request.param(tmp_path)
    made = machines.of_debian(made) if request.param in carriers.MAKERS else made
    made.pin()
    return made


def keep(machine, line="ro candidate"):
    boot_set = replace(machine.boot_set, command_line=line)
    boot_sets.keep_boot_set(machine.host, boot_set, machine.sources)
    return kept_parts.boot_files(machine.host, boot_set.fingerprint, CANDIDATE)


def test_entry_boots_only_once_and_is_never_the_hosts_own_default(machine):
    loader = machine.loader
    wanted = resolve_wanted_entry(loader.state()).entry.id
    for kept in (keep(machine), keep(machine, "ro another")):
        loader.install_candidate(kept)
        assert kept_candidate_fingerprint(loader.state()) == kept.boot_set.fingerprint
    assert resolve_wanted_entry(loader.state()).entry.id == wanted
    order = [entry.id for entry in loader.state().entries]
    assert order.index(KNOWN_GOOD) < order.index(CANDIDATE)
    assert machine.boots().id == KNOWN_GOOD
    loader.boot_once(CANDIDATE)
    assert machine.boots().id == CANDIDATE


def test_repeated_writes_touch_no_file(machine):
    def stamps():
        return {path: path.stat().st_ino for path in machines.tree(machine.host.root)}

    kept = keep(machine)
    machine.loader.install_candidate(kept)
    before = stamps()
    for write in (lambda: machine.loader.install_candidate(kept), machine.install):
        write()
        assert stamps() == before


def test_removed_entry_leaves_nothing(machine):
    kept = keep(machine)
    before = machines.tree(machine.host.root)
    machine.loader.install_candidate(kept)
    machine.loader.remove_candidate()
    assert machines.tree(machine.host.root) == before


def test_disarming_removes_the_entry(machine):
    machine.loader.install_candidate(keep(machine))
    machine.loader.remove()
    assert not kept_candidate_fingerprint(machine.loader.state())


def test_entry_without_its_kernel_is_an_error(machine):
    kept = keep(machine)
    machine.host.path(kept.kernel).unlink()
    with pytest.raises(LoaderError, match="vmlinuz"):
        machine.loader.install_candidate(kept)


def test_grub_menu_that_changes_the_arguments_is_an_error(tmp_path):
    machine = machines.debian(tmp_path, spoil=("ro candidate", "token=a candidate"))
    with pytest.raises(LoaderError, match=r"has «token=\*\*\* candidate"):
        machine.pin().install_candidate(keep(machine))


def test_entry_that_grubs_menu_has_lost_is_written_again_or_forgotten(tmp_path):
    machine = machines.debian(tmp_path)
    loader, kept, menu = machine.pin(), keep(machine), machine.entry.read_text()
    for _ in range(2):
        loader.install_candidate(kept)
        machine.entry.write_text(menu)
    machine.install()
    assert "CANDIDATE" not in machine.host.read_text(KNOWN_GOOD_FILE)


def test_known_good_is_repaired_although_its_file_is_lost_with_the_candidate(tmp_path):
    machine = machines.debian(tmp_path)
    machine.pin().install_candidate(keep(machine))
    machine.host.path(KNOWN_GOOD_FILE).unlink()
    assert machine.install().state().known_good == machine.boot_set.fingerprint


def test_grub_sees_the_boot_entry_without_the_journal(tmp_path, monkeypatch):
    machine, disk = machines.fedora(tmp_path), Disk(monkeypatch)
    machine.pin().install_candidate(keep(machine))
    assert disk.is_checkpointed(machine.entry.parent)
