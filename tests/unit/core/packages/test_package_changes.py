"""Differences of the package database add up, and those that matter for a boot are known."""

from dataclasses import replace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from trialboot.core.basic_host_facts import Package
from trialboot.core.packages.package_changes import (
    PackageChange,
    describe_package_changes,
    diff_packages,
    group_by_source,
    has_boot_package,
    merge_package_changes,
    select_most_relevant_changes,
)


def change(name: str, before: str = "1", after: str = "2") -> PackageChange:
    return PackageChange(name=name, architecture="amd64", before=before, after=after)


_PACKAGES = st.lists(
    st.builds(
        Package,
        name=st.sampled_from("abc"),
        architecture=st.sampled_from(["amd64", "all"]),
        version=st.sampled_from("123"),
    ),
    unique=True,
).map(lambda packages: tuple(sorted(packages)))


def package(name: str, version: str) -> Package:
    return Package(name=name, architecture="amd64", version=version)


def test_added_and_removed_and_upgraded_packages_appear_in_diff() -> None:
    before = (package("a", "1"), package("b", "1"), package("c", "1"))
    after = (package("b", "2"), package("c", "1"), package("d", "1"))
    assert diff_packages(before, after) == (
        change("a", "1", ""),
        change("b", "1", "2"),
        change("d", "", "1"),
    )


def test_each_coinstalled_kernel_version_is_separate_change() -> None:
    before = (package("kernel-core", "1"), package("kernel-core", "2"))
    after = (package("kernel-core", "3"),)
    assert diff_packages(before, after) == (
        change("kernel-core", "", "3"),
        change("kernel-core", "1", ""),
        change("kernel-core", "2", ""),
    )


@given(_PACKAGES, _PACKAGES, _PACKAGES)
def test_merging_consecutive_diffs_equals_diff_of_first_and_last_list(
    first: tuple[Package, ...], second: tuple[Package, ...], third: tuple[Package, ...]
) -> None:
    over = merge_package_changes(diff_packages(first, second), diff_packages(second, third))
    assert over == diff_packages(first, third)
    assert diff_packages(first, first) == ()
    once = diff_packages(first, second)
    assert merge_package_changes(once, once) == once, "the same difference twice is one"


def test_changes_keep_their_source_and_are_grouped_by_it() -> None:
    def installed(version: str, *names: str) -> tuple[Package, ...]:
        rebuilt = (package(name, f"{version}+b1") for name in names)
        return tuple(replace(each, source="s", source_version=version) for each in rebuilt)

    lists = (installed("1", "b", "c"), installed("2", "b", "c"), installed("3", "a", "b"))
    rows = merge_package_changes(diff_packages(*lists[:2]), diff_packages(*lists[1:]))
    (source,) = group_by_source(rows)
    assert (source.name, source.before, source.after, len(source.packages)) == ("s", "1", "3", 3)


def test_each_source_is_described_once_with_its_versions() -> None:
    renamed = [replace(x, source="e") for x in (change("e1", "1", ""), change("e2", "", "1"))]
    rows = [change("a"), change("b", ""), change("c", "1", ""), *renamed, change("d")]
    assert describe_package_changes(rows) == (
        "a 1 → 2, b 2 (new), c (removed), e 1 (other packages of it), and 1 more"
    )
    assert describe_package_changes(rows[:1]) == "a 1 → 2"
    assert describe_package_changes(renamed[:1]) == "e1 (removed)", "the rest of e may stay"


def test_truncated_change_list_keeps_boot_packages() -> None:
    changes = (change("a"), change("b"), change("linux-image-6.1"))
    assert select_most_relevant_changes(changes, 2) == (change("a"), change("linux-image-6.1"))
    assert select_most_relevant_changes(changes, 3) == changes


BOOTS = """
    linux-image-amd64 linux-image-6.1.0-56-amd64 linux-image-unsigned-5.15.0-204-generic
    linux-modules-5.15.0-204-generic linux-modules-extra-6.8.0-40-generic linux-binary-7.1.0-amd64
    linux-base linux-base-7.1.0-amd64 kernel kernel-core kernel-modules-extra kernel-rt-core
    kernel-64k kernel-uki-virt proxmox-kernel-6.8 pve-kernel-6.2 xen-hypervisor-4.17-amd64
    linux-firmware linux-firmware-raspi firmware-misc-nonfree firmware-linux-free raspi-firmware
    amd-gpu-firmware wireless-regdb intel-microcode amd64-microcode microcode_ctl ucode-intel
    initramfs-tools initramfs-tools-core cryptsetup-initramfs dracut dracut-core mkinitcpio
    grub-pc grub-efi-amd64-bin grub2-common grub2-efi-x64 grubby shim shim-signed
    shim-x64 systemd-boot systemd-boot-efi systemd-ukify u-boot-rpi flash-kernel extlinux
    dkms zfs-dkms nvidia-dkms-535 akmod-nvidia kmod-nvidia linux-image-amd64:amd64
"""
OTHERS = """
    linux-headers-amd64 linux-libc-dev linux-perf linux-doc kernel-headers kernel-devel
    kernel-tools kernelshark kmod libc6 systemd bash initramfs dkmsx grub shimmer a-firmwares
    python3-firmware2 fwupd microcode xlinux-image-6.1 busybox
"""


@pytest.mark.parametrize("name", BOOTS.split())
def test_boot_related_packages_are_recognized(name: str) -> None:
    assert has_boot_package(("bash", name, "vim"))


def test_unrelated_packages_are_not_recognized_as_boot_packages() -> None:
    assert not has_boot_package(OTHERS.split())
    assert not has_boot_package(())


@pytest.mark.parametrize(
    ("old", "new", "sources", "expected"),
    [
        ("1-3+b5", "1-3+b6", ("1-3", "1-3"), ("1-3+b5", "1-3+b6")),
        ("1-3+b1", "1-3", ("1-3", ""), ("1-3+b1", "1-3")),
        ("2:1-3", "2:1-3+b1", ("1-3", "1-3"), ("1-3", "1-3+b1")),
        ("1+b1", "1+b1+b1", ("", "1+b1"), ("1+b1", "1+b1+b1")),
        # A node that has only the source's data gets this name too, and so does 0.9.0.
        ("1-2+b9", "1-3+b6", ("1-2", "1-3"), ("1-2", "1-3")),
    ],
)
def test_rebuild_is_named_only_if_it_is_the_whole_change(
    old: str, new: str, sources: tuple[str, str], expected: tuple[str, str]
) -> None:
    row = PackageChange(
        name="tool",
        architecture="amd64",
        before=old,
        after=new,
        source_before=sources[0],
        source_after=sources[1],
    )
    (found,) = group_by_source([row])
    assert (found.before, found.after) == expected
