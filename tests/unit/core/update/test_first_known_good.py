"""When the running kernel's entry, with its present files, is the first fallback."""

from dataclasses import replace
from typing import Final

import pytest

from tests.unit.core.checks.samples import boot_set
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.packages.transaction import WHOLE
from trialboot.core.timestamp import NEVER
from trialboot.core.update.file_tree import HashedFileTree
from trialboot.core.update.first_known_good import can_be_first_known_good
from trialboot.core.update.host_snapshot import BootSetDetails, Snapshot
from trialboot.core.update.modules_and_devices import Hardware, Interface, Module, ModuleTree

BUILD: Final = "#1 SMP Ubuntu"
UNREAD: Final = Unknown("not read")
TAKEN: Final = Snapshot(
    taken_at=NEVER,
    kernel=UNREAD,
    modules=(Module(name="igb"), Module(name="livepatch_7")),
    firmware=UNREAD,
    packages=UNREAD,
    condition=WHOLE,
    equipment=Hardware(
        interfaces=(Interface(name="eth0", driver="igb", default_route=True),), devices=()
    ),
    dkms=(),
    settings=(),
    boot_next="",
    evidence=(),
)


def detail(release: str) -> BootSetDetails:
    return BootSetDetails(
        boot_set=replace(boot_set(), release=release, modules=release, initrd=release),
        firmware=HashedFileTree(files=()),
        modules=ModuleTree(release=release, names=("igb",), builtin=()),
        build=BUILD,
    )


OLD, NEW = detail("old"), detail("new")


@pytest.mark.parametrize("wanted", [OLD, NEW])
def test_running_kernel_can_be_provisional_known_good(wanted: BootSetDetails) -> None:
    assert can_be_first_known_good(OLD, wanted, TAKEN, release="old")


@pytest.mark.parametrize(
    "present",
    [
        pytest.param(detail("older"), id="another release"),
        pytest.param(replace(OLD, initrd_damage="empty"), id="empty initrd"),
        pytest.param(replace(OLD, modules=replace(OLD.modules, names=())), id="no driver"),
    ],
)
def test_mismatched_or_damaged_boot_set_cannot_be_provisional_known_good(
    present: BootSetDetails,
) -> None:
    assert not can_be_first_known_good(present, NEW, TAKEN, release="old")


@pytest.mark.parametrize(
    "present",
    [
        pytest.param(replace(OLD, initrd_damage="cut short"), id="initrd cut short"),
        pytest.param(replace(OLD, boot_set=replace(OLD.boot_set, initrd="")), id="no initrd"),
    ],
)
def test_damaged_boot_set_is_no_fallback_even_if_no_other_waits(present: BootSetDetails) -> None:
    assert not can_be_first_known_good(present, present, TAKEN, release="old")
