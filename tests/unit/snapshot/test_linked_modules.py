"""What the next boot changes for a driver that is a link to the module of another kernel."""

from dataclasses import replace
from pathlib import Path

import pytest

from tests.unit.core.trial.flat import flat_trial
from tests.unit.scenarios import node
from tests.unit.scenarios.node import NEW, OLD, Node, Part
from trialboot.core.basic_host_facts import EntryId
from trialboot.core.menus.kept_boot_files import KeptBootFiles
from trialboot.core.menus.menu import KNOWN_GOOD
from trialboot.core.trial.actions import Repair
from trialboot.core.trial.events import Damaged
from trialboot.core.trial.next_boot_summary import NextBoot
from trialboot.core.trial.state_machine.transitions import step
from trialboot.core.trial.state_types import BootSetWithEntry
from trialboot.core.trial.trial_settings import TrialSettings
from trialboot.core.update.file_tree import hash_file_tree
from trialboot.core.update.next_boot_change import ChangeKind
from trialboot.host.file_systems.hashes import MODULE_ENDINGS, hash_tree
from trialboot.loaders.grub import Grub
from trialboot.workers import pin
from trialboot.writers.boot_store import boot_sets
from trialboot.writers.boot_store.boot_sets import BootSetSources

NIC = Part(folder="", references=1, version="2.13.0", aliases=("pci:v00001D0Fd0000EC20sv*",))
MODULE = f"/lib/modules/{OLD}/extra/ena/ena.ko"
SOURCES = BootSetSources(
    kernel=f"/boot/vmlinuz-{NEW}",
    initrds=(f"/boot/initrd.img-{NEW}",),
    firmware="/lib/firmware",
    modules=f"/lib/modules/{NEW}",
)


@pytest.fixture
def made(tmp_path: Path) -> Node:
    """A node that runs NEW, with a network driver that is installed for OLD."""
    made = node.furnish(Node(tmp_path), OLD, NEW)
    made.loaded["ena"] = NIC
    install(made, "2.13.0")
    made.link(f"/lib/modules/{NEW}/weak-updates/ena/ena.ko", f"../../../{OLD}/extra/ena/ena.ko")
    for release in (OLD, NEW):
        made.depmod(release)
    made.menu(NEW)
    made.boots(NEW)
    return made


def install(made: Node, version: str) -> None:
    """Replace the module as a package manager does."""
    content = node.module_of("ena", replace(NIC, version=version), OLD, version)
    made.write(f"{MODULE}.new", content)
    made.host.path(f"{MODULE}.new").replace(made.host.path(MODULE))


class AnyLoader(Grub):
    """A boot loader that takes what it is given: this is about the boot store."""

    def install(self, kept: KeptBootFiles) -> EntryId:
        """Name the entry of the known-good."""
        assert kept.kernel
        return KNOWN_GOOD

    def make_default(self, entry: EntryId) -> None:
        """Take the known-good as default."""
        assert entry == KNOWN_GOOD


def rows(next_boot: NextBoot) -> list[tuple[ChangeKind, str, str]]:
    assert isinstance(next_boot.changes, tuple)
    return [(row.kind, row.before, row.after) for row in next_boot.changes]


def test_changed_target_of_module_symlink_is_reported(made: Node) -> None:
    made.prove(NEW)
    assert rows(made.look()) == []
    install(made, "2.15.0")
    assert rows(made.look()) == [(ChangeKind.MODULE_VERSION, "2.13.0", "2.15.0")]


@pytest.mark.parametrize("has_run", [True, False], ids=["depmod", "no-depmod"])
def test_dangling_module_symlink_is_reported_as_missing_module(
    made: Node, *, has_run: bool
) -> None:
    made.prove(NEW)
    made.remove(MODULE)
    if has_run:
        made.depmod(NEW)
    assert (ChangeKind.MODULE_MISSING, "loaded", "missing") in rows(made.look())


def test_known_good_whose_module_is_only_a_symlink_is_repaired_without_trial(made: Node) -> None:
    """Its identity has the text of the link."""
    running = made.look().running
    assert isinstance(running, BootSetWithEntry)
    tree = hash_tree(made.host.path(f"/lib/modules/{NEW}"), endings=MODULE_ENDINGS)
    earlier = replace(running.boot_set, modules=hash_file_tree(tree))
    assert earlier != running.boot_set
    boot_sets.keep_boot_set(made.host, earlier, SOURCES)
    made.arm()
    made.remember(flat_trial(known_good=earlier, pinned=True, running=running))
    next_boot = made.look()
    assert rows(next_boot) == []
    assert isinstance(next_boot.wanted, BootSetWithEntry)
    assert next_boot.wanted.boot_set == earlier
    bare = "the kept weak-updates/ena/ena.ko is only a link to a module of another kernel"
    assert bare in next_boot.damage
    trial = flat_trial(known_good=earlier, pinned=True, running=running)
    found = Damaged(at=next_boot.taken_at, why=next_boot.damage)
    assert step(trial, found, TrialSettings(armed=True)).todo == (Repair(earlier),)
    pin.perform_action(made.host, AnyLoader(made.host), Repair(earlier), {})
    repaired = made.look()
    assert rows(repaired) == []
    assert repaired.damage == tuple(why for why in next_boot.damage if why != bare)
    install(made, "2.15.0")
    assert rows(made.look()) == [(ChangeKind.MODULE_VERSION, "2.13.0", "2.15.0")]
    boot_sets.verify_kept_boot_set(made.host, earlier.fingerprint)
