"""Which modules a node's work uses, for how long that counts, and when a lack is an objection."""

from dataclasses import replace
from datetime import date, timedelta

import pytest

from tests.unit.core.update.module_trees import compared, tree
from trialboot.core.update.change_summary import summarize_changes
from trialboot.core.update.compare_boots import list_failed_pre_checks
from trialboot.core.update.modules_and_devices import Interface, Module, ModuleFile, ModuleTree
from trialboot.core.update.used_modules import (
    UsedModule,
    module_name_on_disk,
    module_names_in_use,
    update_used_modules,
)

TODAY = date(2026, 3, 1)
NVME = Module(name="nvme_tcp", references=3, path="kernel/drivers/nvme/host/nvme-tcp.ko")
IDLE = replace(NVME, references=0)
NVIDIA = Module(name="nvidia", references=9, path="updates/dkms/nvidia-current.ko")
CARD, DISK = "pci:v10DE", "pci:v1000"


@pytest.mark.parametrize(
    ("path", "counts"),
    [
        ("kernel/drivers/block/rbd.ko.xz", True),
        ("kernel/drivers/md/linear.ko", True),
        ("kernel/fs/nfs/nfsv4.ko", True),
        ("kernel/arch/x86/kvm/kvm-intel.ko", True),
        ("kernel/drivers/gpu/drm/amd/amdgpu/amdgpu.ko", True),
        ("kernel/zfs/zfs.ko.zst", True),
        ("updates/dkms/zfs.ko", True),
        ("kernel/drivers/gpu/drm/drm.ko", False),
        ("kernel/drivers/gpu/drm/tiny/bochs.ko", False),
        ("kernel/net/rfkill/rfkill.ko", False),
        ("kernel/mm/z3fold.ko", False),
        ("kernel/crypto/cfb.ko", False),
        ("kernel/arch/x86/crypto/aesni-intel.ko", False),
        ("kernel/sound/core/snd.ko", False),
        ("", False),
    ],
)
def test_only_workload_relevant_modules_count_as_in_use(path: str, *, counts: bool) -> None:
    assert bool(module_names_in_use([replace(NVME, path=path)])) is counts


def test_module_is_not_in_use_if_idle_or_only_a_dependency_or_a_live_patch() -> None:
    library = replace(NVME, references=1, users=("other",))
    assert not module_names_in_use([IDLE, library, replace(NVME, is_live_patch=True)])
    assert module_names_in_use([replace(library, references=2)]) == {"nvme_tcp"}


@pytest.mark.parametrize(("days", "is_kept"), [(0, True), (7, True), (8, False)])
def test_module_use_is_remembered_for_seven_days(days: int, *, is_kept: bool) -> None:
    known, later = update_used_modules((), [NVME], TODAY), TODAY + timedelta(days=days)
    assert update_used_modules(known, [IDLE], later) == (known if is_kept else ())
    assert update_used_modules(known, [NVME], later) == (
        UsedModule(name="nvme_tcp", day=later.toordinal()),
    )


def test_future_usage_date_is_clamped_to_today() -> None:
    known = update_used_modules((), [NVME], date(2099, 1, 1))
    assert update_used_modules(known, [], TODAY) == update_used_modules((), [NVME], TODAY)


def test_missing_module_is_objection_only_if_in_use() -> None:
    (objection,) = list_failed_pre_checks(compared(tree("nvme_tcp"), tree(), NVME))
    assert objection.startswith("nvme_tcp is missing from the next kernel (in use); is a package")
    assert not list_failed_pre_checks(compared(tree("nvme_tcp"), tree(), IDLE))


@pytest.mark.parametrize(("loaded", "word"), [((IDLE,), "loaded"), ((), "used")])
def test_missing_module_is_objection_if_used_in_last_seven_days(
    loaded: tuple[Module, ...], word: str
) -> None:
    rows = compared(tree("nvme_tcp"), tree(), *loaded, lately=("nvme_tcp",))
    (objection,) = list_failed_pre_checks(rows)
    assert "nvme_tcp is missing from the next kernel (used in the last 7 days)" in objection
    assert summarize_changes(rows).endswith(f"1 {word} module is missing from it: nvme_tcp.")


def test_module_also_missing_from_known_good_is_ignored() -> None:
    assert compared(tree(), tree(), lately=("nvme_tcp",)) == []


@pytest.mark.parametrize(
    "after",
    [
        tree("nvme_tcp"),
        tree(builtin=("nvme_tcp",)),
        tree("nvme_net", aliases={"nvme_tcp": "nvme_net"}),
    ],
    ids=["file", "built in", "alias"],
)
@pytest.mark.parametrize("loaded", [(NVME,), ()])
def test_no_objection_if_next_kernel_provides_module_in_any_form(
    after: ModuleTree, loaded: tuple[Module, ...]
) -> None:
    assert not list_failed_pre_checks(
        compared(tree("nvme_tcp"), after, *loaded, lately=("nvme_tcp",))
    )


@pytest.mark.parametrize(("drivers", "objects"), [("new any", False), ("any", True)])
def test_missing_driver_is_accepted_only_if_new_driver_covers_its_devices(
    drivers: str, *, objects: bool
) -> None:
    old = Module(name="old", references=2, path="kernel/drivers/scsi/old.ko")
    before = tree("old", "any", aliases={DISK: "old any", "old": "old", CARD: "other"})
    after = tree(*drivers.split(), aliases={DISK: drivers})
    assert bool(list_failed_pre_checks(compared(before, after, old))) is objects


def test_unbuilt_dkms_driver_is_objection_despite_alternative_driver() -> None:
    before = tree(module_name_on_disk(NVIDIA), aliases={CARD: "nvidia_current"})
    (objection,) = list_failed_pre_checks(
        compared(before, tree(aliases={CARD: "nouveau"}), NVIDIA)
    )
    assert objection.startswith("nvidia is missing from the next kernel (in use, and built apart")
    assert "«dkms status»" in objection
    assert compared(before, before, NVIDIA) == []


def test_objection_mentions_dkms_even_if_dkms_module_is_not_loaded() -> None:
    before = replace(tree("zfs"), used=(ModuleFile(name="zfs", path="updates/dkms/zfs.ko"),))
    (objection,) = list_failed_pre_checks(compared(before, tree(), lately=("zfs",)))
    assert "«dkms status»" in objection


AMDGPU = Module(name="amdgpu", references=2, path="updates/dkms/amdgpu.ko")
OWN_PATH = "kernel/drivers/gpu/drm/amd/amdgpu/amdgpu.ko"
NOT_BUILT = (
    "vendor: dkms has not built it for 7, whose own {} would replace the one in use; "
    "build it («dkms status»), or remove its package if the kernel's own will do"
)


@pytest.mark.parametrize(
    ("loaded", "lately", "path", "built", "objects"),
    [
        pytest.param(AMDGPU, (), OWN_PATH, ("old",), True, id="ROCm#3701"),
        pytest.param(
            replace(AMDGPU, references=0), ("amdgpu",), OWN_PATH, ("old",), True, id="drained"
        ),
        pytest.param(replace(AMDGPU, references=0), (), OWN_PATH, ("old",), False, id="unused"),
        pytest.param(AMDGPU, (), OWN_PATH, (), False, id="package removed"),
        pytest.param(AMDGPU, (), OWN_PATH, ("old", "new"), False, id="built, own is newer"),
        pytest.param(AMDGPU, (), AMDGPU.path, ("old",), False, id="another package failed"),
        pytest.param(replace(AMDGPU, path=OWN_PATH), (), OWN_PATH, ("old",), False, id="own runs"),
    ],
)
def test_unbuilt_dkms_module_in_use_is_objection_despite_namesake(
    loaded: Module, lately: tuple[str, ...], path: str, built: tuple[str, ...], objects: bool
) -> None:
    after = replace(tree("amdgpu"), used=(ModuleFile(name="amdgpu", path=path),))
    rows = compared(tree("amdgpu"), after, loaded, lately=lately, built=built)
    assert list_failed_pre_checks(rows) == ((NOT_BUILT.format("amdgpu"),) if objects else ())


def test_unbuilt_driver_of_the_uplink_is_objection() -> None:
    uplink = Interface(name="eth0", driver="ice", bus="pci", default_route=True)
    ice = Module(name="ice", path="updates/dkms/ice.ko")
    rows = compared(tree("ice"), tree(builtin=("ice",)), ice, built=("old",), links=(uplink,))
    assert list_failed_pre_checks(rows) == (NOT_BUILT.format("ice"),)
