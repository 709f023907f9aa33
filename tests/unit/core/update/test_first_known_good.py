"""When the running kernel's entry, with its present files, is a fallback from a new kernel."""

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


@pytest.mark.parametrize("banner", [BUILD, f"{BUILD} (Ubuntu 5.15.0-160.170-generic)"])
def test_running_kernel_can_be_provisional_known_good_if_next_kernel_differs(banner: str) -> None:
    assert can_be_first_known_good(
        replace(OLD, build=banner), NEW, TAKEN, release="old", build=BUILD
    )


@pytest.mark.parametrize(
    ("present", "wanted", "build"),
    [
        pytest.param(OLD, OLD, BUILD, id="no other kernel waits"),
        pytest.param(detail("older"), NEW, BUILD, id="another release"),
        pytest.param(OLD, NEW, "#2 SMP Ubuntu", id="another build"),
        pytest.param(OLD, NEW, "", id="the running build is not known"),
        pytest.param(replace(OLD, initrd_damage="empty"), NEW, BUILD, id="empty initrd"),
        pytest.param(
            replace(OLD, modules=replace(OLD.modules, names=())), NEW, BUILD, id="no driver"
        ),
    ],
)
def test_mismatched_or_damaged_boot_set_cannot_be_provisional_known_good(
    present: BootSetDetails, wanted: BootSetDetails, build: str
) -> None:
    assert not can_be_first_known_good(present, wanted, TAKEN, release="old", build=build)
