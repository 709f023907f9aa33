"""After a rollback: which package run brought the change, and what takes it back."""

from dataclasses import replace

import pytest

from trialboot.core.facts import Unknown
from trialboot.core.packages.brought import brought_by, others_changed
from trialboot.core.packages.change import PackageChange
from trialboot.core.packages.transaction import Journal, Transaction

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
DNF = run("2", row("kernel-core", "", "6.11.4-301.fc41", "x86_64"))


UNDO_MICROCODE = (
    *("3", "apt-get install --allow-downgrades intel-microcode=3.2024"),
    "apt-mark hold intel-microcode",
)
BROUGHT = {
    "a new kernel came with the run that installed it": (
        *((KERNEL, MICROCODE, EDITOR, REMOVED), NEW, True),
        ("2", "apt-get remove linux-image-6.12.117-amd64", "apt-mark hold linux-image-amd64"),
    ),
    "no new kernel: the last run that changed what boots": (
        *((KERNEL, MICROCODE, EDITOR), "6.1.0", False),
        UNDO_MICROCODE,
    ),
    "a new kernel that was built by hand": (
        *((KERNEL, MICROCODE, EDITOR), "built-by-hand", True),
        UNDO_MICROCODE,
    ),
    "what was installed and upgraded goes back in one run": (
        *((run("2", row("firmware-a", "1", "2"), row("firmware-b", "", "2")),), "6.1", False),
        (
            *("2", "apt-get install --allow-downgrades firmware-a=1 firmware-b-"),
            "apt-mark hold firmware-a",
        ),
    ),
    "however many packages there are, the commands name all of them": (
        *((run("2", *(row(f"grub-{name}", "1", "2") for name in "abcd")),), "6.1", False),
        (
            "2",
            "apt-get install --allow-downgrades grub-a=1 grub-b=1 grub-c=1 grub-d=1",
            "apt-mark hold grub-a grub-b grub-c grub-d",
        ),
    ),
    "neither firmware of the same run nor a kernel that follows no newest one is held": (
        *((run("2", row("firmware-a", "1", "2"), BY_HAND),), NEW, True),
        ("2", "apt-get remove linux-image-6.12.117-amd64", ""),
    ),
    "a kernel, by dnf": (
        *((DNF,), FEDORA, True),
        (
            *("2", "dnf remove kernel-core-6.11.4-301.fc41"),
            "dnf versionlock exclude kernel-core-6.11.4-301.fc41",
        ),
    ),
    "an upgrade and a removal, by dnf": (
        *((run("2", row("linux-firmware", "1-1", "2-1", "noarch"), GRUB_GONE),), FEDORA, False),
        (
            *("2", "dnf downgrade grub2-1 linux-firmware-1-1"),
            "dnf versionlock exclude linux-firmware-2-1",
        ),
    ),
    "gone, by dnf": (
        (run("2", GRUB_GONE),),
        FEDORA,
        False,
        ("2", "dnf downgrade grub2-1", ""),
    ),
}


@pytest.mark.parametrize(
    ("journal", "release", "new_kernel", "said"), BROUGHT.values(), ids=BROUGHT
)
def test_a_change_is_told_with_its_run_and_the_commands_against_it(
    journal: Journal, release: str, *, new_kernel: bool, said: tuple[str, str, str]
) -> None:
    found = brought_by(journal, release, "5", new_kernel=new_kernel)
    assert found
    assert (found.run.time, found.undo, found.hold) == said


def test_where_no_run_is_known_nothing_is_made_up() -> None:
    blind = replace(KERNEL, changes=Unknown("no list"))
    assert brought_by((blind, EDITOR), NEW, "5", new_kernel=True) is None
    assert brought_by((KERNEL,), NEW, "1", new_kernel=True) is None


def test_other_changes_leave_out_the_boot_set_and_list_the_nodes_packages_first() -> None:
    iptables, headers = row("iptables", "1.8.7", "1.8.8"), row("linux-headers-amd64", "1", "2")
    journal = (run("1", row("runc", "1", "2")), KERNEL, run("3", iptables, headers), EDITOR)
    assert others_changed(journal, "2", "3") == (iptables, row("curl", "7", "8"))


def test_a_package_that_was_changed_back_is_no_other_change() -> None:
    assert others_changed((EDITOR, run("5", row("vim", "2", "1"))), "", "9") == ()


def test_other_changes_are_unknown_if_one_run_is() -> None:
    unread = replace(EDITOR, changes=Unknown("unread"))
    assert others_changed((unread, KERNEL), "", "9") == Unknown("unread")
