"""The device tree of a boot set is kept with it, and the known-good's entry loads it."""

from dataclasses import replace

import pytest

from tests.unit.answers import known, why_not
from tests.unit.loaders.machines import MAKERS, debian
from trialboot.core.errors import BootStoreError, LoaderError
from trialboot.core.menus.menu import KNOWN_GOOD
from trialboot.host.file_systems.hashes import file_sha256
from trialboot.loaders.known_good_entry_edits import find_foreign_edits_to_known_good
from trialboot.loaders.menu_files import menu_path_to_host_path
from trialboot.writers.boot_store import boot_sets, intact_parts

TREE = "/boot/board.dtb"


def with_tree(machine):
    """Give the machine's boot set a device tree, and keep it."""
    place = machine.host.path(TREE)
    place.write_text("tree")
    boot_set = replace(machine.boot_set, devicetree=file_sha256(place))
    sources = replace(machine.sources, devicetree=TREE)
    machine = replace(machine, boot_set=boot_set, sources=sources)
    machine.kept()
    return machine


@pytest.mark.parametrize("make", MAKERS)
def test_known_good_entry_loads_device_tree_from_boot_store(tmp_path, make):
    machine = with_tree(make(tmp_path))
    machine.host.path(TREE).unlink()
    kept = machine.files
    machine.loader.install(kept)
    menu = machine.loader.state()
    entry = next(each for each in menu.entries if each.id == KNOWN_GOOD)
    place = menu_path_to_host_path(machine.host, entry.devicetree)
    assert place == kept.devicetree
    assert machine.host.read_text(str(place)) == "tree"
    assert find_foreign_edits_to_known_good(machine.host, menu, kept) == ()
    machine.host.path(kept.devicetree).unlink()
    with pytest.raises(LoaderError, match=r"devicetree\.dtb is not there"):
        machine.loader.install(kept)


def test_damaged_device_tree_is_detected_and_restored_from_host(tmp_path):
    machine = with_tree(debian(tmp_path))
    host, boot_set = machine.host, machine.boot_set
    file = host.path(machine.files.devicetree)
    file.unlink()
    file.write_text("damaged")
    with pytest.raises(BootStoreError, match=r"devicetree\.dtb is not what"):
        boot_sets.verify_kept_boot_set(host, boot_set.fingerprint)
    places = (intact_parts.locate_kept_boot_set_parts(host, boot_set), machine.sources)
    found = known(intact_parts.find_intact_copy_of_each_part(host, boot_set, places, {}))
    assert found.devicetree == TREE
    boot_sets.keep_boot_set(host, boot_set, found)
    boot_sets.verify_kept_boot_set(host, boot_set.fingerprint)
    assert "device tree" in why_not(
        intact_parts.find_intact_copy_of_each_part(
            host, boot_set, [replace(machine.sources, devicetree="/gone")], {}
        )
    )
