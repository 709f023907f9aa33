"""What UEFI starts before the kernel: shim and GRUB on the ESP, and who verifies them."""

import struct
from dataclasses import replace
from pathlib import Path

import pytest

from tests.fakes.boot_programs import sbat, sbat_level, uefi_program
from tests.unit.loaders.efi_host import DEBIAN, Firmware, uefi_node
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.menus.efi import encode_load_option
from trialboot.core.menus.grub_image import hash_grub_core_code_in_efi_image
from trialboot.core.update.boot_loader_programs import BootPrograms
from trialboot.host.host import Host
from trialboot.readers.boot_loader_programs import has_pe_signature, read_esp_programs

SHIM_VENDOR = "605dab50-e046-4300-abb6-3dd810dd8b23"
LEVEL = "sbat,1,2025021800\nshim,4\ngrub,5\n"
SHIM = uefi_program(
    signature=64,
    __text=b"shim",
    __sbatlevel=sbat_level(LEVEL),
    __sbat=sbat("shim,4,1", "shim.debian,1,16.1"),
)
SIGNED = uefi_program(
    signature=64, __text=b"grub", __sbat=sbat("grub,5,2.06", "grub.debian,5,2.06-13+deb12u2")
)
PLAIN = uefi_program(__text=b"grub of this host", mods=b"ext2")
FOLDER = "/boot/efi/EFI/debian"


def esp_host(root: Path, shim: bytes = SHIM, grub: bytes = SIGNED) -> tuple[Host, Firmware]:
    node, firmware = uefi_node(root)
    for name, content in (("shimx64", shim), ("grubx64", grub)):
        (root / f"boot/efi/EFI/debian/{name}.efi").write_bytes(content)
    return node.host, firmware


def read(host: Host) -> BootPrograms:
    found = read_esp_programs(host, {})
    assert isinstance(found, BootPrograms)
    return found


def set_of_shim(root: Path, name: str, value: bytes) -> None:
    place = root / f"sys/firmware/efi/efivars/{name}-{SHIM_VENDOR}"
    place.write_bytes(struct.pack("<I", 6) + value)


def test_shim_and_grub_versions_and_sbat_generations_are_read(tmp_path: Path) -> None:
    host, _ = esp_host(tmp_path)
    assert [
        (each.place, each.version, each.generations, each.revokes, each.build, each.damage)
        for each in read(host).programs
    ] == [
        (f"{FOLDER}/shimx64.efi", "16.1", (("shim", 4), ("shim.debian", 1)), LEVEL, "", ""),
        (
            f"{FOLDER}/grubx64.efi",
            "2.06-13+deb12u2",
            (("grub", 5), ("grub.debian", 5)),
            "",
            "",
            "",
        ),
    ]


def test_unsigned_grub_has_same_build_id_as_its_modules_in_boot_folder(tmp_path: Path) -> None:
    host, _ = esp_host(tmp_path, grub=PLAIN)
    (tmp_path / "boot/grub/x86_64-efi").mkdir(parents=True)
    (tmp_path / "boot/grub/x86_64-efi/normal.mod").write_bytes(b"normal")
    (tmp_path / "boot/grub/x86_64-efi/core.efi").write_bytes(PLAIN)
    found = read(host)
    assert (
        found.programs[1].build == found.modules.build == hash_grub_core_code_in_efi_image(PLAIN)
    )


def test_monolithic_grub_has_empty_build_id(tmp_path: Path) -> None:
    host, _ = esp_host(tmp_path, grub=uefi_program(__text=b"grub", mods=bytes(1 << 20)))
    assert read(host).programs[1].build == ""


def test_truncated_signature_is_reported_as_damage_only_with_secure_boot(tmp_path: Path) -> None:
    host, firmware = esp_host(tmp_path, grub=SIGNED[:-10])
    assert read(host).programs[1].damage == ""
    firmware.put("SecureBoot", b"\1")
    assert read(host).programs[1].damage == "cut short"


def test_shim_is_omitted_when_firmware_starts_grub_directly(tmp_path: Path) -> None:
    host, firmware = esp_host(tmp_path)
    firmware.put("Boot0000", encode_load_option(replace(DEBIAN, file="/efi/Debian/GRUBX64.efi")))
    assert [program.place for program in read(host).programs] == [f"{FOLDER}/grubx64.efi"]


@pytest.mark.parametrize(
    ("content", "damage"),
    [(b"", "empty"), (SIGNED[:1500], "cut short"), (bytes(4096), "no program")],
)
def test_empty_truncated_or_zeroed_grub_is_reported_as_damaged(
    tmp_path: Path, content: bytes, damage: str
) -> None:
    host, _ = esp_host(tmp_path, grub=content)
    assert read(host).programs[1].damage == damage


VERIFIED = {
    "on": (b"\1", b"", True),
    "off": (b"\0", b"", False),
    "on, and shim was told to verify nothing": (b"\1", b"\1", False),
    "on, and shim was told to verify": (b"\1", b"\0", True),
}


@pytest.mark.parametrize(("secure", "insecure", "is_verified"), VERIFIED.values(), ids=VERIFIED)
def test_secure_boot_is_reported_as_off_if_shim_validation_is_disabled(
    tmp_path: Path,
    secure: bytes,
    insecure: bytes,
    is_verified: bool,
) -> None:
    host, firmware = esp_host(tmp_path)
    firmware.put("SecureBoot", secure)
    set_of_shim(tmp_path, "SbatLevelRT", LEVEL.encode())
    if insecure:
        set_of_shim(tmp_path, "MokSBStateRT", insecure)
    found = read(host)
    assert (found.is_verified, found.revoked) == (is_verified, LEVEL)


def test_shim_revocation_level_is_omitted_when_sbat_policy_is_set(tmp_path: Path) -> None:
    host, _ = esp_host(tmp_path)
    set_of_shim(tmp_path, "SbatPolicy", b"\1")
    assert read(host).programs[0].revokes == ""


def test_unmounted_esp_yields_no_programs(tmp_path: Path) -> None:
    host, _ = esp_host(tmp_path)
    (tmp_path / "proc/self/mountinfo").write_text("22 1 8:2 / / rw - ext4 /dev/sda2 rw\n")
    assert read(host).programs == ()


def test_unidentifiable_boot_loader_yields_no_programs(tmp_path: Path) -> None:
    host, firmware = esp_host(tmp_path)
    for name in ("shimx64", "grubx64"):
        (tmp_path / f"boot/efi/EFI/debian/{name}.efi").unlink()
    assert read(host).programs == ()
    firmware.put("BootOrder", b"\0")
    assert read(host).programs == ()
    (tmp_path / "run/udev/data/b8:1").unlink()
    assert read(host).programs == ()


def test_unreadable_secure_boot_variable_makes_result_unknown(tmp_path: Path) -> None:
    host, firmware = esp_host(tmp_path)
    firmware.file("SecureBoot").mkdir()
    assert isinstance(read_esp_programs(host, {}), Unknown)


def test_kernel_image_is_classified_as_signed_unsigned_or_unknown(tmp_path: Path) -> None:
    for name, content in (("signed", SIGNED), ("plain", PLAIN), ("other", b"\x7fELF")):
        (tmp_path / name).write_bytes(content)
    host = Host(root=tmp_path)
    assert has_pe_signature(host, "/signed") is True
    assert has_pe_signature(host, "/plain") is False
    assert isinstance(has_pe_signature(host, "/other"), Unknown)
    assert isinstance(has_pe_signature(host, "/missing"), Unknown)
