"""After a rollback: which package run brought the change, and what takes it back."""

from dataclasses import replace

import pytest

from tests.unit.core.changed import (
    BAD_FILE,
    FIRMWARE,
    INITRD,
    MODULE,
    NEW_KERNEL,
    REBUILT_KERNEL,
    arguments,
    differing,
)
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.packages.package_changes import PackageChange
from trialboot.core.packages.transaction import Journal, Transaction
from trialboot.core.update.update_origin import find_boot_set_origin

NEW = "6.12.117-amd64"
FEDORA = "6.11.4-301.fc41.x86_64"


def row(name: str, before: str, after: str, architecture: str = "amd64") -> PackageChange:
    return PackageChange(name=name, architecture=architecture, before=before, after=after)


def run(time: str, *rows: PackageChange) -> Transaction:
    changes = tuple(sorted(rows))
    return Transaction(key=time, manager="apt", boot="b", opened_at=1, time=time, changes=changes)


BY_HAND = row("linux-image-6.12.117-amd64", "", "6.12.117-1")
GRUB_GONE = row("grub2", "1", "", "noarch")
KERNEL = run(
    "2",
    BY_HAND,
    row("linux-image-amd64", "6.1.170-1", "6.12.117-1"),
    row("curl", "7", "8"),
)
MICROCODE = run("3", row("intel-microcode", "3.2024", "3.2025"))
EDITOR = run("4", row("vim", "1", "2"))
REMOVED = run("6", row("linux-image-6.12.117-amd64", "6.12.117-1", ""))
WAIT = "nothing: the next kernel is tried when it is installed"
UBUNTU = "6.8.0-50-generic"


def advised(release: str, *rows: PackageChange, new_kernel: bool = True) -> tuple[str, str, str]:
    changes = [NEW_KERNEL] if new_kernel else [REBUILT_KERNEL, FIRMWARE, MODULE]
    found = find_boot_set_origin((run("2", *rows),), differing(*changes, release=release))
    assert found
    return found.advice, found.undo, found.hold


def test_new_kernel_is_traced_to_its_package_run() -> None:
    found = find_boot_set_origin(
        (KERNEL, MICROCODE, EDITOR, REMOVED), differing(NEW_KERNEL, release=NEW)
    )
    assert found
    assert found.run == KERNEL


def test_non_kernel_change_is_traced_to_last_boot_related_package_run() -> None:
    found = find_boot_set_origin((KERNEL, MICROCODE, EDITOR), differing(INITRD))
    assert found
    assert found.run == MICROCODE


@pytest.mark.parametrize("journal", [(KERNEL,), (KERNEL, MICROCODE)])
def test_no_run_is_blamed_for_a_self_built_kernel(journal: Journal) -> None:
    assert find_boot_set_origin(journal, differing(NEW_KERNEL, release="6.13.0-mine")) is None


@pytest.mark.parametrize(
    ("release", "kernel", "metapackage"),
    [
        (NEW, BY_HAND.name, row("linux-image-amd64", "1", "2")),
        (UBUNTU, f"linux-image-{UBUNTU}", row("linux-image-generic-hwe-22.04", "", "2")),
        (
            "6.8.12-4-pve",
            "proxmox-kernel-6.8.12-4-pve-signed",
            row("proxmox-kernel-6.8", "1", "2"),
        ),
    ],
)
def test_no_removal_or_apt_hold_is_advised_for_kernel_installed_by_metapackage(
    release: str, kernel: str, metapackage: PackageChange
) -> None:
    assert advised(release, row(kernel, "", "2"), metapackage) == (WAIT, "", "")


def test_no_downgrade_or_hold_is_advised_for_kernel_replaced_in_place() -> None:
    rebuilt = row(BY_HAND.name, "1", "2"), row("linux-image-amd64", "1", "2")
    assert advised(NEW, *rebuilt, new_kernel=False) == (WAIT, "", "")
    board = row("linux-image-current-rockchip64", "24.5.1", "24.8.1", "arm64")
    assert advised("6.6.47-current-rockchip64", board) == (WAIT, "", "")


def test_undo_command_for_manually_installed_kernel_removes_only_its_packages() -> None:
    names = [f"linux-{part}-{UBUNTU}" for part in ("headers", "image-unsigned", "modules")]
    rows = [*(row(name, "", "2") for name in names), row("firmware-a", "1", "2")]
    advice, undo, hold = advised(UBUNTU, *rows)
    assert (undo, hold) == (f"dpkg --remove {' '.join(names)}", "")
    assert advice.startswith(f"«{undo}» removes this kernel")


@pytest.mark.parametrize(
    ("release", "kernel"),
    [
        (FEDORA, row("kernel-core", "", "6.11.4-301.fc41", "x86_64")),
        (FEDORA, row("kernel-core", "6.9.1-100.fc41", "6.11.4-301.fc41", "x86_64")),
        ("6.1.1-2.amzn2023.x86_64", row("kernel", "", "1:6.1.1-2.amzn2023", "x86_64")),
        ("6.12.0-55.el10.aarch64+64k", row("kernel-64k-core", "", "6.12.0-55.el10", "aarch64")),
        ("6.12.1-2.amzn2023.x86_64", row("kernel6.12", "", "1:6.12.1-2.amzn2023", "x86_64")),
    ],
    ids=["added", "rotated by installonly_limit", "with an epoch", "a variant", "a series"],
)
def test_dnf_undo_command_only_removes_new_kernel(release: str, kernel: PackageChange) -> None:
    assert advised(release, kernel) == (WAIT, f"dnf remove {kernel.name}-{kernel.after}", "")


@pytest.mark.parametrize(
    ("rows", "undo", "hold"),
    [
        (
            [row("firmware-a", "1", "2"), row("firmware-b", "1", "")],
            "apt-get install --allow-downgrades --no-remove firmware-a=1 firmware-b=1",
            "apt-mark hold firmware-a",
        ),
        (
            [row(f"kmod-{name}", "1", "2") for name in "abcd"],
            "apt-get install --allow-downgrades --no-remove kmod-a=1 kmod-b=1 kmod-c=1 kmod-d=1",
            "apt-mark hold kmod-a kmod-b kmod-c kmod-d",
        ),
        ([row("zfs-dkms", "", "2")], "dpkg --remove zfs-dkms", ""),
        (
            [row("linux-firmware", "1-1", "2-1", "noarch"), GRUB_GONE],
            "dnf install linux-firmware-1-1",
            "",
        ),
        ([row("kmod-zfs", "", "2-1", "x86_64")], "dnf remove kmod-zfs-2-1", ""),
    ],
)
def test_undo_command_reverts_boot_packages_other_than_kernel(
    rows: list[PackageChange], undo: str, hold: str
) -> None:
    condition = " if your archive still has that version" * (" install " in undo)
    advice = f"«{undo}» undoes the update{condition}, or wait for a newer one"
    assert advised("6.1", *rows, new_kernel=False) == (advice, undo, hold)


def test_no_downgrade_is_advised_if_same_run_installed_a_kernel() -> None:
    rows = BY_HAND, row("linux-image-amd64", "1", "2"), row("firmware-a", "1", "2")
    assert advised("6.1.0", *rows, new_kernel=False) == (
        "install a newer version of what failed",
        "",
        "",
    )


def test_origin_is_none_without_matching_package_run() -> None:
    blind = replace(KERNEL, changes=Unknown("no list"))
    assert find_boot_set_origin((blind, EDITOR), differing(NEW_KERNEL, release=NEW)) is None
    assert find_boot_set_origin((KERNEL,), differing(NEW_KERNEL, release=NEW, until="1")) is None


def test_no_command_removes_a_package_that_may_have_replaced_files_of_another() -> None:
    rows = (row("firmware-a", "1", "2"), row("firmware-b", "", "2"))
    found = find_boot_set_origin((run("2", *rows),), differing(FIRMWARE, since="1"))
    assert found
    assert (found.advice, found.undo) == ("install a newer version of what failed", "")


def test_no_run_is_blamed_for_a_difference_that_it_cannot_have_brought() -> None:
    journal = (KERNEL, MICROCODE)
    assert not find_boot_set_origin(journal, differing(arguments("bad"), INITRD, release=NEW))
    assert not find_boot_set_origin((KERNEL,), differing(FIRMWARE, release=NEW))


def test_run_from_before_the_known_good_booted_is_not_blamed() -> None:
    assert not find_boot_set_origin((MICROCODE,), differing(INITRD, since="4"))


def test_run_of_the_file_that_the_kernel_names_is_blamed_and_not_the_kernels() -> None:
    update = run("1", row("firmware-a", "1", "2"))
    both = differing(NEW_KERNEL, FIRMWARE, release=NEW, error=BAD_FILE)
    found = find_boot_set_origin((update, KERNEL), both)
    assert found
    assert found.run == update


def test_undo_goes_back_to_the_version_of_the_known_good() -> None:
    runs = (run("2", row("firmware-a", "1", "2")), run("3", row("firmware-a", "2", "3")))
    found = find_boot_set_origin(runs, differing(FIRMWARE, since="1"))
    assert found
    assert (found.undo.split()[-1], found.earlier_runs) == ("firmware-a=1", 1)
    undone = (*runs, run("4", row("firmware-a", "3", "1")))
    assert not find_boot_set_origin(undone, differing(FIRMWARE, since="1"))


def test_initrd_is_traced_to_a_package_with_a_hook_but_firmware_is_not() -> None:
    upgrade = replace(run("2", row("mdadm", "1", "2"), row("vim", "1", "2")), in_initrd=("mdadm",))
    found = find_boot_set_origin((upgrade, EDITOR), differing(INITRD))
    assert found
    assert (found.run, found.undo.split()[-2:]) == (upgrade, ["--no-remove", "mdadm=1"])
    assert not find_boot_set_origin((upgrade,), differing(FIRMWARE))
