"""The packages of an initrd: those with hooks, the others of their sources, and firmware."""

from tests.unit.core.packages.changed_packages import row
from trialboot.core.basic_host_facts import Package
from trialboot.core.packages.initrd_packages import list_changes_by_hooks, list_initrd_versions
from trialboot.core.packages.package_contents import PackageContents


def package(name, version="1", source=""):
    return Package(name=name, architecture="amd64", version=version, source=source)


def hooks(*packages):
    return [PackageContents(package=each, has_initrd_hook=True) for each in packages]


UDEV, KERNEL = package("udev", source="systemd"), package("linux-image-6.1", source="linux")


def test_hooks_firmware_and_microcode_are_inside_but_no_kernel_and_no_editor() -> None:
    others = map(package, ("firmware-bnx2", "intel-microcode", "vim"))
    contents = [*hooks(UDEV, KERNEL), PackageContents(package=package("vim"), has_settings=True)]
    found = list_initrd_versions([UDEV, KERNEL, *others], contents)
    assert found == ["firmware-bnx2 1", "intel-microcode 1", "systemd 1"]


def test_package_of_the_same_source_counts_by_its_version_alone() -> None:
    hook = package("cryptsetup-initramfs", source="cryptsetup")
    alone, same, newer = (
        list_initrd_versions(
            [hook, *(package("cryptsetup-bin", x, "cryptsetup") for x in more)], hooks(hook)
        )
        for more in ((), ("1",), ("2",))
    )
    assert alone == same != newer


def test_version_that_is_gone_puts_nothing_into_the_initrd() -> None:
    assert list_initrd_versions([package("a", "2")], hooks(package("a", "1"))) == []


def test_change_without_its_own_hook_counts_only_as_an_upgrade() -> None:
    changes = (
        row("libudev1", source="systemd"),
        row("systemd-resolved", "", "2", source="systemd"),
        row("mdadm", "", "2"),
        row("vim"),
    )
    found = list_changes_by_hooks(changes, hooks(UDEV, package("mdadm", "2")))
    assert found == ("libudev1", "mdadm")
