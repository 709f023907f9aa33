"""What started before the kernel of this boot is remembered from its first snapshot on."""

from pathlib import Path

import pytest

from tests.fakes.boot_programs import core_image, installed, with_efi_stub
from tests.fakes.kernel_images import kernel_image
from tests.unit.scenarios.node import BUILDS, NEW, OLD, Node, node
from tests.unit.workers.debian_host import NEXT_BOOT
from trialboot.core.update.host_snapshot import StartedLoaderPrograms
from trialboot.core.update.next_boot_change import ChangeKind
from trialboot.host import records

RECORD = "/var/lib/trialboot/started.json"
THIRD_BOOT = "33333333-3333-3333-3333-333333333333"


def install(host: Node, version: str, *, boot_sectors: bool = True) -> None:
    host.write("/boot/grub/i386-pc/normal.mod", f"normal {version}")
    host.write("/boot/grub/i386-pc/core.img", core_image(version))
    if boot_sectors:
        host.write("/dev/sda", installed(core_image(version)))


@pytest.fixture
def host(tmp_path: Path) -> Node:
    made = node(tmp_path)
    made.write("/sys/block/sda/dev", "8:0\n")
    install(made, "2.02")
    made.boots(OLD, boot=NEXT_BOOT)
    made.look()
    return made


def kinds(host: Node) -> list[ChangeKind]:
    changes = host.look().changes
    assert isinstance(changes, tuple)
    return [row.kind for row in changes]


def test_replaced_boot_loader_is_reported_until_next_boot(host: Node) -> None:
    install(host, "2.04")
    assert kinds(host) == kinds(host) == [ChangeKind.LOADER_REPLACED]
    host.boots(OLD, boot=THIRD_BOOT)
    assert kinds(host) == []


def test_mismatch_between_grub_core_and_modules_is_reported_until_next_boot(host: Node) -> None:
    """Else a reboot daemon that asks `next --exit-code` reboots for ever."""
    install(host, "2.04", boot_sectors=False)
    assert kinds(host) == [ChangeKind.GRUB_MISFIT]
    host.boots(OLD, boot=THIRD_BOOT)
    assert kinds(host) == []


def test_record_of_boot_loader_programs_is_kept_across_kexec(host: Node) -> None:
    install(host, "2.04")
    before = records.load(host.host, RECORD, StartedLoaderPrograms)
    host.boots(OLD, boot=THIRD_BOOT)
    host.write("/proc/sys/kernel/bootloader_type", f"{0xD1}\n")
    host.look()
    assert isinstance(before, StartedLoaderPrograms)
    assert records.load(host.host, RECORD, StartedLoaderPrograms) == before


def test_boot_loader_replaced_since_boot_is_not_recorded_as_the_one_that_ran(host: Node) -> None:
    host.boots(OLD, boot=THIRD_BOOT, started=1_765_000_000)
    host.look()
    stored = records.load(host.host, RECORD, StartedLoaderPrograms)
    assert isinstance(stored, StartedLoaderPrograms)
    assert stored.boot == NEXT_BOOT


def test_change_from_signed_to_unsigned_kernel_is_reported_under_secure_boot(host: Node) -> None:
    """GRUB's first entry has one id, whichever kernel is the newest."""
    host.efi(SecureBoot=b"\1")
    for release, signature in ((OLD, 8), (NEW, 0)):
        if release == NEW:
            host.install_next()
        image = with_efi_stub(kernel_image(release, BUILDS[release]), signature=signature)
        host.write(host.image.format(release), image)
        if release == OLD:
            host.boots(OLD, boot=THIRD_BOOT)
            assert kinds(host) == []
    assert ChangeKind.KERNEL_UNSIGNED in kinds(host)
    host.efi(SecureBoot=b"\0")
    assert ChangeKind.KERNEL_UNSIGNED not in kinds(host)


def test_signature_is_not_compared_if_running_kernel_file_has_changed(host: Node) -> None:
    host.efi(SecureBoot=b"\1")
    host.install_next()
    plain = with_efi_stub(kernel_image(NEW, BUILDS[NEW]))
    host.write(host.image.format(NEW), plain)
    host.write(host.image.format(OLD), with_efi_stub(kernel_image(OLD, "#2"), signature=8))
    assert ChangeKind.KERNEL_UNSIGNED not in kinds(host)
