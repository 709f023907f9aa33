"""What is certain to fail is refused before the reboot, and nothing else."""

from dataclasses import replace

import pytest

from tests.unit.core.update.snapshots import BEFORE, BLIND, ETH0, NEXT, TREE, USE
from trialboot.core.status_enums import ChangeRisk
from trialboot.core.update.change_summary import summarize_changes
from trialboot.core.update.compare_boots import list_boot_changes, list_failed_pre_checks
from trialboot.core.update.file_tree import HashedFileTree
from trialboot.core.update.host_snapshot import FactsOutsideBootSet
from trialboot.core.update.modules_and_devices import (
    BootTimeSetting,
    Hardware,
    Module,
    ModuleFile,
    ModulesForDevice,
)
from trialboot.core.update.name_changed_firmware import identify_changed_firmware_in_use

V1 = "systemd.unified_cgroup_hierarchy=0"


def objections(after, taken=USE, before=BEFORE, **facts):
    rows = list_boot_changes(before, after, taken, FactsOutsideBootSet(**facts))
    return " ".join(list_failed_pre_checks(rows))


def with_arguments(line, boot=BEFORE):
    return replace(boot, boot_set=replace(boot.boot_set, command_line=line))


def with_files(boot, *used, **more):
    return replace(boot, modules=replace(boot.modules, used=used, **more))


@pytest.mark.parametrize(
    ("driver", "drives", "had", "is_refused"),
    [
        ("qed", "uplink", "other.bin", True),
        ("qed", "root", "other.bin", True),
        ("qed", "spare", "other.bin", False),
        ("qed", "uplink", "never.bin", False),
        ("tg3", "uplink", "other.bin", False),
    ],
)
@pytest.mark.parametrize("through", ["", "qede"])
def test_dropped_firmware_is_refused_for_uplink_and_root(driver, drives, had, is_refused, through):
    top = through or driver
    link = replace(ETH0, driver=top, default_route=drives == "uplink")
    module = Module(name=driver, firmware=(had,), users=tuple(through.split()))
    taken = replace(USE, modules=(module,), equipment=Hardware(interfaces=(link,), devices=()))
    after = with_files(BEFORE, ModuleFile(name=driver, path="", firmware=(had,)))
    after = replace(
        after, firmware=HashedFileTree(files=()), boot_set=replace(after.boot_set, firmware="x")
    )
    found = objections(after, taken, root_drivers=(top,) * (drives == "root"))
    assert ("the firmware other.bin is missing" in found) is is_refused


def test_newer_file_that_a_spare_card_lacks_is_shown_but_not_refused():
    taken = replace(USE, equipment=Hardware(interfaces=(), devices=()))
    after = with_files(NEXT, ModuleFile(name="mlx5_core", path="", firmware=("newer.bin",)))
    assert "is missing: newer.bin" in summarize_changes(list_boot_changes(BEFORE, after, taken))
    assert not objections(after, taken)
    assert "newer.bin is missing" in objections(after)


def test_file_that_only_the_next_kernels_driver_asks_for_is_used():
    idle = ModuleFile(name="nouveau", path="", firmware=("idle.bin",))
    after = with_files(NEXT, idle, ModuleFile(name="successor", path="", firmware=("new.bin",)))
    files = (*BEFORE.firmware.files, ("idle.bin", "3"), ("new.bin", "4"))
    after = replace(after, firmware=HashedFileTree(files=files))
    rows = list_boot_changes(with_files(BEFORE, idle), after, USE)
    assert identify_changed_firmware_in_use(after, rows) == ["firmware new.bin 4"]


@pytest.mark.parametrize(
    ("line", "refused"),
    [
        ("module_blacklist=snd,vxlan", "vxlan"),
        ("module_blacklist=vxlan module_blacklist=snd", ""),
        ("module_blacklist=rbd", "rbd"),
        ("module_blacklist=ext4", ""),
        ("modprobe.blacklist=mlx5-core modprobe.blacklist=snd", "mlx5_core"),
        ("modprobe.blacklist=vxlan", ""),
    ],
)
def test_argument_that_blacklists_a_needed_module_is_refused(line, refused):
    after = with_arguments(line)
    found = objections(after, used_modules=("rbd", "ext4"))
    assert found.partition(" is blacklisted")[0] == refused
    assert not objections(with_arguments(f"{line} quiet"), before=after)


def test_blacklist_is_not_refused_if_the_card_gets_a_driver_anyway():
    after = with_arguments("modprobe.blacklist=mlx5_core")
    by_name = BootTimeSetting(kind="load at boot", subject="mlx5_core", value="load")
    assert not objections(after, replace(USE, settings=(by_name,)))
    both = ModulesForDevice(alias="pci:v15b3", modules=("mlx5_core", "vendors"))
    assert not objections(replace(after, modules=replace(TREE, drivers=(both,))))


def test_blacklist_in_a_file_is_refused_once_it_is_new_and_in_the_initrd():
    never = (
        BootTimeSetting(
            kind="blacklist", subject="vxlan", value="install /bin/false", source="/f"
        ),
    )
    taken = replace(USE, settings=never)
    assert "vxlan is blacklisted in the next boot (drives flannel.1; see /f)" in objections(
        NEXT, taken
    )
    assert not objections(BEFORE, taken)
    assert not objections(NEXT, taken, stale=("/f",))
    assert not objections(NEXT, taken, settings_then=never)
    assert not objections(NEXT, taken, settings_then=BLIND)


@pytest.mark.parametrize(
    ("line", "off", "why"),
    [
        ("cgroup_disable=rdma,memory", "", "cgroup_disable"),
        ("cgroup_disable=memory cgroup_enable=memory", "", ""),
        ("cgroup_disable=rdma", "", ""),
        ("", "MEMCG", "without MEMCG"),
        ("", "MEMCG_V1", ""),
        (V1, "MEMCG_V1", "without MEMCG_V1"),
        (V1, "", ""),
        (f"{V1} cgroup_no_v1=memory", "", "cgroup_no_v1"),
        (f"{V1} cgroup_no_v1=all", "", ""),
    ],
)
def test_lost_cgroup_controller_is_refused_if_pods_need_it(line, off, why):
    after = replace(with_arguments(line, NEXT), options=((off or "OTHER", "n"),))
    found = objections(after, pod_controllers=("memory", "rdma"))
    assert why in found
    assert bool(found) is bool(why)
    assert not objections(after)
    assert not objections(after, before=after, pod_controllers=("memory",))


@pytest.mark.parametrize("tables", [0, 1])
def test_module_that_only_an_idle_one_holds_may_be_missing(tables):
    loaded = (
        Module(name="ebtables", references=1, users=("ebtable_filter",)),
        Module(name="ebtable_filter", references=tables),
    )
    assert ("ebtables is missing" in objections(NEXT, replace(USE, modules=loaded))) == tables


@pytest.mark.parametrize("file", ["nvidia", "nvidia_current"])
def test_new_nvidia_driver_warns_that_its_libraries_stay(file):
    path = f"updates/dkms/{file}.ko"
    taken = replace(USE, modules=(Module(name="nvidia", version="550.90", path=path),))
    after = with_files(NEXT, ModuleFile(name=file, path=path, version="550.107"), names=(file,))
    rows = list_boot_changes(BEFORE, after, taken)
    assert rows[0].risk is ChangeRisk.DANGER
    assert "keeps the module 550.90, but not its libraries" in rows[0].why
    assert "the libraries of nvidia would not be rolled back" in summarize_changes(rows)
    assert not list_failed_pre_checks(rows)
