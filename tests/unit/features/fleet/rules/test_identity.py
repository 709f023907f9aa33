"""Hosts with the same packages call a change the same, whatever each of them has built itself."""

from dataclasses import replace

import pytest

from tests.unit.core.nextboot.snapshots import BEFORE, NEXT, TREE, USE
from tests.unit.core.verify.samples import contract
from trialboot.core.facts import Package, Unknown
from trialboot.core.file_tree import Tree
from trialboot.core.gate.board import Candidate, Entry
from trialboot.core.nextboot.compare import changes
from trialboot.core.nextboot.facts import Interface, ModuleFile
from trialboot.core.nextboot.snapshot import BootDetail
from trialboot.core.verify.contract import CniPromise, Contract
from trialboot.core.words import Said
from trialboot.features.fleet.rules.identity import MAX_OF_A_KIND, ROOM, cohort_of, parts_of
from trialboot.features.fleet.rules.messages import (
    MAX_BYTES,
    MAX_PARTS_BYTES,
    entry_text,
    parse_board,
)

KERNEL = replace(NEXT, build="#2 SMP Debian 6.2.1-1")
INITRD = replace(BEFORE, boot_set=replace(BEFORE.boot_set, initrd="rebuilt"))


def parts(after: BootDetail, before: BootDetail = BEFORE, *packages: Package) -> tuple[str, ...]:
    return parts_of(before, after, changes(before, after, USE), packages)


def with_words(words: str, detail: BootDetail = INITRD) -> BootDetail:
    return replace(detail, boot_set=replace(detail.boot_set, command_line=words))


def with_firmware(*files: tuple[str, str]) -> BootDetail:
    changed = replace(INITRD.boot_set, firmware="other")
    return replace(INITRD, boot_set=changed, firmware=Tree(files=files))


def with_module(detail: BootDetail, path: str, version: str, srcversion: str = "") -> BootDetail:
    file = ModuleFile(name="mlx5_core", path=path, version=version, srcversion=srcversion)
    return replace(detail, modules=replace(detail.modules, used=(file,)))


# --- kernel -------------------------------------------------------------------------------------


def test_what_has_not_changed_has_no_parts() -> None:
    assert parts(BEFORE) == ()


def test_a_kernel_is_named_by_its_banner_however_the_host_has_signed_it() -> None:
    signed = replace(KERNEL, boot_set=replace(KERNEL.boot_set, kernel="signed", initrd="own"))
    elsewhere = with_words("ro root=UUID=2", BEFORE)
    assert parts(KERNEL) == ("kernel 6.2-new #2 SMP Debian 6.2.1-1",)
    assert parts(with_words("ro root=UUID=2", signed), elsewhere) == parts(KERNEL)


def test_a_rebuilt_kernel_is_another_one_and_a_signed_one_is_not() -> None:
    other = replace(BEFORE, boot_set=replace(BEFORE.boot_set, kernel="0123456789abcdef"))
    assert parts(replace(other, build="#2 SMP")) == ("kernel 6.1-old #2 SMP",)
    assert parts(other)[0].startswith("initrd 6.1-old ")


def test_kernels_of_two_releases_differ_even_if_their_builds_are_called_the_same() -> None:
    assert parts(replace(KERNEL, build=BEFORE.build)) == ("kernel 6.2-new #1 SMP Debian 6.1.1-1",)


def test_the_same_image_is_no_change_even_if_its_banner_is_not_known() -> None:
    (part,) = parts(replace(INITRD, build=""), replace(BEFORE, build=""))
    assert part.startswith("initrd ")


def test_a_kernel_without_a_banner_is_named_by_its_hash() -> None:
    other = replace(BEFORE, boot_set=replace(BEFORE.boot_set, kernel="0123456789abcdef"), build="")
    assert parts(other) == ("kernel 6.1-old 0123456789ab",)


# --- firmware -----------------------------------------------------------------------------------


def test_firmware_counts_if_a_loaded_module_asks_for_it() -> None:
    after = with_firmware(("mellanox/a.bin.zst", "3" * 64), ("other.bin", "4" * 64))
    assert parts(after) == ("firmware mellanox/a.bin.zst 333333333333",)
    gone = with_firmware(("other.bin", "2" * 64))
    assert parts(gone) == ("firmware mellanox/a.bin.zst gone",)


def test_many_parts_become_one_that_is_the_same_everywhere() -> None:
    blind = replace(USE, modules=Unknown("no permission"))
    files = tuple((f"fw/{n:02}.bin", "5" * 64) for n in range(MAX_OF_A_KIND - 1))
    after = with_firmware(*files)
    (part,) = parts_of(BEFORE, after, changes(BEFORE, after, blind))
    assert part.startswith("firmware x13 ")
    backwards = tuple(reversed(changes(BEFORE, after, blind)))
    assert parts_of(BEFORE, after, backwards) == (part,)


# --- modules ------------------------------------------------------------------------------------


def test_a_module_that_does_not_come_with_the_kernel_is_named_by_its_version() -> None:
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


def test_modules_that_came_to_the_same_kernel_are_a_change() -> None:
    more = replace(INITRD, modules=replace(TREE, names=("ice", *TREE.names)))
    (part,) = parts(more)
    assert part.startswith("modules 6.1-old ")
    newer = replace(KERNEL, modules=replace(TREE, names=("ice", *TREE.names)))
    assert parts(newer) == parts(KERNEL)


# --- command line and initrd --------------------------------------------------------------------


def test_only_words_that_came_or_went_count() -> None:
    before = with_words("root=UUID=1 ro quiet", BEFORE)
    after = with_words("ro root=UUID=1 mitigations=off", BEFORE)
    assert parts(after, before) == ("argument mitigations=off", "no argument quiet")


def test_long_words_become_one_part() -> None:
    (part,) = parts(with_words(f"ro isolcpus={'1,' * 300}", BEFORE))
    assert part.startswith("argument x1 ")
    (part,) = parts(with_words(f"ro isolcpus={'1,' * 280}", BEFORE))
    assert part.startswith("argument isolcpus=")


def test_an_initrd_is_named_by_the_packages_that_it_is_made_from() -> None:
    kmod, editor = (Package(name=n, architecture="amd64", version="1") for n in ("kmod", "vim"))
    newer = replace(kmod, version="2")
    (part,) = parts(INITRD, BEFORE, kmod, editor)
    assert part.startswith("initrd 6.1-old ")
    assert parts(INITRD, BEFORE, kmod) == (part,)
    assert parts(INITRD, BEFORE, newer, editor) != (part,)
    unread = parts_of(BEFORE, INITRD, (), Unknown("no dpkg"))
    assert unread == parts(INITRD)


def test_words_that_came_are_printable_and_the_largest_candidate_fits_into_an_entry() -> None:
    words = " ".join(f"{n:02}=" + "ü\udcff\x1b" * 6 for n in range(12))
    files = ((f"{n:02}/{'a' * 63}", "1" * 64) for n in range(10))
    after = with_words(f"ro {words}", with_firmware(*files))
    used = replace(USE, modules=Unknown("no permission"))
    found = parts_of(BEFORE, after, changes(BEFORE, after, used))
    assert len(found) == 24
    assert all(part.isprintable() for part in found)
    assert sum(ROOM.values()) <= MAX_PARTS_BYTES
    entry = Entry(
        node="a",
        said=Said.SOUND,
        at="2026-01-01T00:00:00Z",
        candidate=Candidate(parts=found, like="b"),
    )
    assert len(entry_text(entry).encode()) <= MAX_BYTES
    assert parse_board({"node.a": entry_text(entry)}, "1").entries == (entry,)


# --- the cohort ---------------------------------------------------------------------------------

ICE = Interface(name="eth0", driver="ice", bus="0000:3b:00.0")
CILIUM = replace(
    contract(), cni=CniPromise(plugins=("cilium-cni",), images=(("cilium-agent", "cilium:1.11"),))
)
CHAINED = replace(CILIUM, cni=replace(CILIUM.cni, plugins=("cilium-cni", "portmap")))
NEWER = replace(CILIUM, cni=replace(CILIUM.cni, images=(("cilium-agent", "cilium:1.12"),)))


def test_nodes_are_alike_whatever_their_interfaces_are_called() -> None:
    pods = Interface(name="lxc1", driver="veth")
    second = replace(ICE, name="enp59s0f1", bus="0000:3b:00.1")
    assert cohort_of((ICE,), CILIUM, "") == cohort_of((second, pods, ICE), CILIUM, "")
    assert len(cohort_of((ICE,), CILIUM, "")) == 12


def test_a_node_of_a_cluster_has_no_kind_until_it_has_a_contract() -> None:
    assert cohort_of((ICE,), None, "", has_cni=True) == ""
    assert cohort_of((ICE,), CILIUM, "", has_cni=True) == cohort_of((ICE,), CILIUM, "")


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
def test_nodes_differ_by_driver_cni_label_and_architecture(
    interfaces: tuple[Interface, ...] | Unknown, learned: Contract | None, label: str, machine: str
) -> None:
    assert cohort_of(interfaces, learned, label, machine) != cohort_of((ICE,), CILIUM, "")
