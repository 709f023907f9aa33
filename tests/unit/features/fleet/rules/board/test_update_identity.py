"""Hosts with the same packages call a change the same, whatever each of them has built itself."""

from dataclasses import replace

import pytest

from tests.unit.core.checks.samples import baseline
from tests.unit.core.update import snapshots
from tests.unit.core.update.snapshots import BEFORE, NEXT, TREE, USE
from tests.unit.features.fleet.rules.samples import make_entry
from trialboot.core.baseline.baseline import Baseline, BaselineCni
from trialboot.core.basic_host_facts import Package, Unknown
from trialboot.core.packages.package_contents import PackageContents
from trialboot.core.rollout.board import BoardUpdate
from trialboot.core.status_enums import BoardReportKind
from trialboot.core.update.compare_boots import list_boot_changes
from trialboot.core.update.file_tree import HashedFileTree
from trialboot.core.update.host_snapshot import BootSetDetails
from trialboot.core.update.modules_and_devices import Interface, ModuleFile
from trialboot.features.fleet.rules.board.board_format import (
    BYTES_BY_PART_KIND,
    MAX_ENTRY_BYTES,
    MAX_PARTS_BYTES,
    MAX_PARTS_OF_A_KIND,
    parse_board,
    serialize_entry,
)
from trialboot.features.fleet.rules.board.update_identity import (
    compute_node_group_id,
    identify_changed_parts,
)

KERNEL = replace(NEXT, build="#2 SMP Debian 6.2.1-1")
INITRD = replace(BEFORE, boot_set=replace(BEFORE.boot_set, initrd="rebuilt"))


def parts(
    after: BootSetDetails, before: BootSetDetails = BEFORE, *packages: Package
) -> tuple[str, ...]:
    hooks = [PackageContents(package=x, has_initrd_hook=x.name == "kmod") for x in packages]
    return identify_changed_parts(
        before, after, list_boot_changes(before, after, USE), packages, hooks
    )


def with_words(words: str, detail: BootSetDetails = INITRD) -> BootSetDetails:
    return replace(detail, boot_set=replace(detail.boot_set, command_line=words))


def with_firmware(*files: tuple[str, str]) -> BootSetDetails:
    changed = replace(INITRD.boot_set, firmware="other")
    return replace(INITRD, boot_set=changed, firmware=HashedFileTree(files=files))


def with_module(
    detail: BootSetDetails, path: str, version: str, srcversion: str = ""
) -> BootSetDetails:
    file = ModuleFile(name="mlx5_core", path=path, version=version, srcversion=srcversion)
    return replace(detail, modules=replace(detail.modules, used=(file,)))


# --- kernel -------------------------------------------------------------------------------------


def test_unchanged_boot_set_has_no_change_parts() -> None:
    assert parts(BEFORE) == ()


def test_kernel_is_identified_by_banner_regardless_of_signature() -> None:
    signed = replace(KERNEL, boot_set=replace(KERNEL.boot_set, kernel="signed", initrd="own"))
    elsewhere = with_words("ro root=UUID=2", BEFORE)
    assert parts(KERNEL) == ("kernel 6.2-new #2 SMP Debian 6.2.1-1",)
    assert parts(with_words("ro root=UUID=2", signed), elsewhere) == parts(KERNEL)


def test_rebuilt_kernel_is_a_kernel_change_but_signed_kernel_is_not() -> None:
    other = replace(BEFORE, boot_set=replace(BEFORE.boot_set, kernel="0123456789abcdef"))
    assert parts(replace(other, build="#2 SMP")) == ("kernel 6.1-old #2 SMP",)
    assert parts(other)[0].startswith("initrd 6.1-old ")


def test_new_release_with_same_build_string_is_a_kernel_change() -> None:
    assert parts(replace(KERNEL, build=BEFORE.build)) == ("kernel 6.2-new #1 SMP Debian 6.1.1-1",)


def test_same_image_with_unknown_banner_is_not_a_kernel_change() -> None:
    (part,) = parts(replace(INITRD, build=""), replace(BEFORE, build=""))
    assert part.startswith("initrd ")


def test_kernel_without_banner_is_identified_by_hash() -> None:
    other = replace(BEFORE, boot_set=replace(BEFORE.boot_set, kernel="0123456789abcdef"), build="")
    assert parts(other) == ("kernel 6.1-old 0123456789ab",)


# --- firmware -----------------------------------------------------------------------------------


def test_firmware_change_is_listed_only_if_loaded_module_uses_the_file() -> None:
    after = with_firmware(("mellanox/a.bin.zst", "3" * 64), ("other.bin", "4" * 64))
    assert parts(after) == ("firmware mellanox/a.bin.zst 333333333333",)
    gone = with_firmware(("other.bin", "2" * 64))
    assert parts(gone) == ("firmware mellanox/a.bin.zst gone",)


def test_many_firmware_changes_collapse_into_one_order_independent_part() -> None:
    blind = replace(USE, modules=Unknown("no permission"))
    files = tuple((f"fw/{n:02}.bin", "5" * 64) for n in range(MAX_PARTS_OF_A_KIND - 1))
    after = with_firmware(*files)
    (part,) = identify_changed_parts(BEFORE, after, list_boot_changes(BEFORE, after, blind))
    assert part.startswith("firmware x13 ")
    backwards = tuple(reversed(list_boot_changes(BEFORE, after, blind)))
    assert identify_changed_parts(BEFORE, after, backwards) == (part,)


# --- modules ------------------------------------------------------------------------------------


def test_out_of_tree_module_is_identified_by_its_version() -> None:
    before = with_module(BEFORE, "updates/dkms/mlx5_core.ko", "23.10")
    assert parts(with_module(KERNEL, "updates/dkms/mlx5_core.ko.zst", "23.10"), before) == (
        "kernel 6.2-new #2 SMP Debian 6.2.1-1",
    )
    assert parts(with_module(INITRD, "extra/mlx5_core.ko", "", "0A1B"), before) == (
        "module mlx5_core 0A1B",
    )
    assert parts(with_module(INITRD, "weak-updates/mlx5_core.ko", "24", "0A1B"), before) == (
        "module mlx5_core 24",
    )
    assert parts(with_module(INITRD, "kernel/drivers/mlx5_core.ko", "6"), before) == (
        "no module mlx5_core",
    )


def test_added_modules_are_listed_as_change_only_if_kernel_is_unchanged() -> None:
    more = replace(INITRD, modules=replace(TREE, names=("ice", *TREE.names)))
    (part,) = parts(more)
    assert part.startswith("modules 6.1-old ")
    newer = replace(KERNEL, modules=replace(TREE, names=("ice", *TREE.names)))
    assert parts(newer) == parts(KERNEL)


# --- command line and initrd --------------------------------------------------------------------


def test_only_added_or_removed_kernel_arguments_are_listed_as_changes() -> None:
    before = with_words("root=UUID=1 ro quiet", BEFORE)
    after = with_words("ro root=UUID=1 mitigations=off", BEFORE)
    assert parts(after, before) == ("argument mitigations=off", "no argument quiet")


def test_overlong_kernel_argument_is_replaced_by_digest() -> None:
    (part,) = parts(with_words(f"ro isolcpus={'1,' * 300}", BEFORE))
    assert part.startswith("argument x1 ")
    (part,) = parts(with_words(f"ro isolcpus={'1,' * 280}", BEFORE))
    assert part.startswith("argument isolcpus=")


def test_initrd_is_identified_by_the_packages_it_is_built_from() -> None:
    kmod, editor = (Package(name=n, architecture="amd64", version="1") for n in ("kmod", "vim"))
    newer = replace(kmod, version="2")
    (part,) = parts(INITRD, BEFORE, kmod, editor)
    assert part.startswith("initrd 6.1-old ")
    assert parts(INITRD, BEFORE, kmod) == (part,)
    assert parts(INITRD, BEFORE, newer, editor) != (part,)
    blind = [
        identify_changed_parts(BEFORE, INITRD, (), [x], Unknown("lost"))
        for x in (editor, replace(editor, version="2"))
    ]
    assert blind[0] != blind[1], "without the hooks, any package may be in it"
    unread = identify_changed_parts(BEFORE, INITRD, (), Unknown("no dpkg"))
    assert unread == parts(INITRD)


def test_largest_candidate_is_printable_and_fits_in_board_entry() -> None:
    words = " ".join(f"{n:02}=" + "ü\udcff\x1b" * 6 for n in range(12))
    files = ((f"{n:02}/{'a' * 63}", "1" * 64) for n in range(10))
    after = with_words(f"ro {words}", with_firmware(*files))
    used = replace(USE, modules=Unknown("no permission"))
    found = identify_changed_parts(BEFORE, after, list_boot_changes(BEFORE, after, used))
    assert len(found) == 24
    assert all(part.isprintable() for part in found)
    assert sum(BYTES_BY_PART_KIND.values()) <= MAX_PARTS_BYTES
    entry = make_entry(
        node="a",
        kind=BoardReportKind.SOUND,
        at="2026-01-01T00:00:00Z",
        update=BoardUpdate(parts=found, node_group="b"),
    )
    assert len(serialize_entry(entry).encode()) <= MAX_ENTRY_BYTES
    assert parse_board({"node.a": serialize_entry(entry)}, "1").entries == (entry,)


# --- the node group -----------------------------------------------------------------------------

ICE = Interface(name="eth0", driver="ice", bus="0000:3b:00.0")
CILIUM = replace(
    baseline(), cni=BaselineCni(plugins=("cilium-cni",), images=(("cilium-agent", "cilium:1.11"),))
)
CHAINED = replace(CILIUM, cni=replace(CILIUM.cni, plugins=("cilium-cni", "portmap")))
NEWER = replace(CILIUM, cni=replace(CILIUM.cni, images=(("cilium-agent", "cilium:1.12"),)))


def test_node_group_ignores_interface_names_and_count() -> None:
    pods = Interface(name="lxc1", driver="veth")
    second = replace(ICE, name="enp59s0f1", bus="0000:3b:00.1")
    assert compute_node_group_id((ICE,), CILIUM, "") == compute_node_group_id(
        (second, pods, ICE), CILIUM, ""
    )
    assert len(compute_node_group_id((ICE,), CILIUM, "")) == 12


def test_cluster_node_has_no_node_group_until_it_has_a_baseline() -> None:
    assert compute_node_group_id((ICE,), None, "", has_cni=True) == ""
    assert compute_node_group_id((ICE,), CILIUM, "", has_cni=True) == compute_node_group_id(
        (ICE,), CILIUM, ""
    )


@pytest.mark.parametrize(
    ("interfaces", "learned", "label", "machine"),
    [
        ((replace(ICE, driver="mlx5_core"),), CILIUM, "", ""),
        (Unknown("no permission"), CILIUM, "", ""),
        ((ICE,), NEWER, "", ""),
        ((ICE,), CHAINED, "", ""),
        ((ICE,), None, "", ""),
        ((ICE,), CILIUM, "gpu", ""),
        ((ICE,), CILIUM, "", "aarch64"),
    ],
)
def test_node_group_differs_by_driver_cni_label_and_architecture(
    interfaces: tuple[Interface, ...] | Unknown, learned: Baseline | None, label: str, machine: str
) -> None:
    assert compute_node_group_id(interfaces, learned, label, machine) != compute_node_group_id(
        (ICE,), CILIUM, ""
    )


def test_secret_argument_is_masked_but_differs_from_its_successor():
    def name(secret):
        before = snapshots.BEFORE
        line = f"{before.boot_set.command_line} rd.iscsi.password={secret}"
        after = replace(before, boot_set=replace(before.boot_set, command_line=line))
        return " ".join(identify_changed_parts(before, after, ()))

    assert "first" not in name("first")
    assert name("first") != name("second")
