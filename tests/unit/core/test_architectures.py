"""What differs by architecture: whole rows, and what is made from them."""

from dataclasses import fields, replace

import pytest

from trialboot.core.architecture import ARCHITECTURES, X86_64, Architecture, lookup_architecture
from trialboot.core.menus.efi import LoadOption, Partition
from trialboot.core.menus.esp_images import LoaderImage, find_booted_grub_image, is_grub_or_shim
from trialboot.features.rehearsal.rules.virtual_machine import (
    VirtualMachineBoot,
    build_qemu_command,
)

ARM64 = ARCHITECTURES["aarch64"]
OPTIONAL = {"disk_controller", "words"}
GUEST = VirtualMachineBoot(kernel="k", initrd="i", disk="d", driver="ahci")


@pytest.mark.parametrize("row", ARCHITECTURES.values(), ids=list(ARCHITECTURES))
def test_each_architecture_has_complete_and_distinct_fields(row: Architecture) -> None:
    for part in (row, row.guest):
        missing = [f.name for f in fields(part) if not getattr(part, f.name)]
        assert set(missing) <= OPTIONAL
    others = [each for each in ARCHITECTURES.values() if each is not row]
    for field in fields(row):
        if field.name != "watchdogs":
            assert getattr(row, field.name) not in [getattr(each, field.name) for each in others]


def test_lookup_of_unsupported_architecture_returns_name_and_empty_fields() -> None:
    other = lookup_architecture("riscv64")
    assert other == Architecture(name="riscv64")
    assert (other.exit(42), other.guest.qemu) == (b"", "")
    assert lookup_architecture("x86_64") is X86_64


def test_machine_code_for_exit_syscall_is_correct() -> None:
    assert X86_64.exit(42) == b"\xbf\x2a\0\0\0\xb8\x3c\0\0\0\x0f\x05"
    # mov x0, #42; mov x8, #93 (exit); svc #0
    assert ARM64.exit(42) == bytes.fromhex("400580d2 a80b80d2 010000d4")


def test_qemu_command_matches_host_architecture() -> None:
    arm = " ".join(build_qemu_command(GUEST, "/f", ARM64))
    assert arm.startswith("qemu-system-aarch64 -machine virt,gic-version=max -accel tcg")
    assert "-cpu cortex-a72" in arm
    assert "-device pci-serial,chardev=result" in arm
    assert "-device ahci,id=ide" in arm
    assert "console=ttyAMA0 " in arm
    native = " ".join(build_qemu_command(replace(GUEST, native=True), "/f", ARM64))
    assert "-accel kvm -cpu host" in native
    x86 = " ".join(build_qemu_command(GUEST, "/f"))
    assert x86.startswith("qemu-system-x86_64 -machine q35 -accel tcg")
    assert "-device ahci" not in x86
    assert "console=ttyS0 " in x86


PARTITION = Partition(number=1, start=2048, size=9, signature=bytes(range(16)), is_gpt=True)
FILES = [
    *("EFI/BOOT/BOOTAA64.EFI", "EFI/BOOT/BOOTX64.EFI"),
    *(f"EFI/debian/{name}{a}.efi" for name in ("grub", "mm", "shim") for a in ("aa64", "x64")),
]


def test_arm64_grub_is_selected_on_esp_that_also_has_x86_files() -> None:
    option = LoadOption(description="x", partition=PARTITION, file="/EFI/debian/shimaa64.efi")
    found = find_booted_grub_image(option, [], [PARTITION], FILES, ARM64)
    assert found == LoaderImage("EFI/debian", ("shimaa64.efi", "grubaa64.efi", "mmaa64.efi"))
    bare = replace(option, file="")
    assert find_booted_grub_image(bare, [], [PARTITION], FILES, ARM64) == LoaderImage(
        "EFI/BOOT", ("BOOTAA64.EFI",)
    )
    assert is_grub_or_shim("/EFI/debian/GRUBAA64.EFI", ARM64)
    assert not is_grub_or_shim("/EFI/debian/grubx64.efi", ARM64)
