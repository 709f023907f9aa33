"""What each carrier of a one-shot does alike, where GRUB cannot write its own block."""

import pytest

from tests.unit.loaders.carriers import MAKERS
from tests.unit.loaders.host_folder import OLD, SIMPLE, every_cut, pinned, reached
from tests.unit.loaders.machines import tree
from trialboot.core.menus.menu import KNOWN_GOOD
from trialboot.writers.boot_store import boot_sets


def give_back(node, grub):
    for _ in range(2):
        grub.remove()
    boot_sets.delete_boot_set(node.host, node.boot_set().fingerprint)


@pytest.mark.parametrize("make", MAKERS)
def test_operations_are_idempotent_and_removal_restores_host(tmp_path, make):
    node = make(tmp_path)
    before = tree(tmp_path)
    grub = pinned(node)
    for entry in (SIMPLE, OLD):
        for _ in range(2):
            grub.boot_once(entry)
        assert reached(node) == entry
        for _ in range(2):
            grub.clear_one_shot()
        assert reached(node) == KNOWN_GOOD
    grub.boot_once(OLD)
    give_back(node, grub)
    assert tree(tmp_path) == before


@pytest.mark.deep
@pytest.mark.parametrize("make", MAKERS)
def test_host_stays_bootable_if_power_fails_while_one_shot_is_being_set(tmp_path, make):
    for cut in every_cut(tmp_path):
        node = make(cut.root)
        before = tree(cut.root)
        grub = pinned(node)
        with cut.power():
            grub.boot_once(SIMPLE)
        assert reached(node) in {KNOWN_GOOD, SIMPLE}
        grub.boot_once(SIMPLE)
        assert reached(node) == SIMPLE
        give_back(node, grub)
        assert tree(cut.root) == before
