"""The signed shim and GRUB of each Debian release take a one-shot from each carrier, under UEFI.

No Linux boots. The firmware's shell starts shim, and GRUB prints its default and returns.
"""

from __future__ import annotations

import re
import shutil
from collections.abc import Mapping, Sequence
from pathlib import Path

import pytest

from tests.host.carrier_scripts import disk, own_block
from tests.vm import command, packages, qemu, releases
from trialboot.core.formats.small_fat_image import SmallFatContent, build_small_fat_image
from trialboot.core.menus.grub import format_environment

pytestmark = [pytest.mark.vm, pytest.mark.long]

PROGRAMS = {
    "shimx64.efi": "usr/lib/shim/shimx64.efi.signed",
    "grubx64.efi": "usr/lib/grub/x86_64-efi-signed/grubx64.efi.signed",
}
INSTALLED, COPY = "debian", "trialboot"
"""The folders below EFI: the host's own GRUB, and the copy that BootNext starts."""
ESP_SERIAL = "FABE-1AFD"
"""QEMU gives it to each FAT that it makes from a folder."""
MEMBER_SERIAL = "1A2B-3C4D"
BLOCK = format_environment({"trialboot_once": "candidate"})
STUB = f"search.fs_uuid {ESP_SERIAL} root\nset prefix=($root)/grub\nconfigfile $prefix/grub.cfg\n"
MENU = 'set default=good\n{script}\necho "+default=$default+"\nexit\n'


@pytest.fixture(scope="module", params=releases.chosen(), ids=lambda release: release.name)
def signed(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The unpacked packages of shim and GRUB."""
    folder = tmp_path_factory.mktemp("signed")
    names = ("shim-signed", "grub-efi-amd64-signed")
    for package in packages.download(folder, *names, release=request.param):
        command.output("dpkg-deb", "-x", package, folder / "root")
    return folder / "root"


def write_esp(signed: Path, folder: Path, files: Mapping[str, bytes]) -> Path:
    """Write a disk whose ESP has both copies of shim and GRUB, and these files."""
    contents = {f"EFI/{INSTALLED}/grub.cfg": STUB.encode(), **files}
    for name, source in PROGRAMS.items():
        program = (signed / source).read_bytes()
        contents |= {f"EFI/{place}/{name}": program for place in (INSTALLED, COPY)}
    for name, content in contents.items():
        path = folder / "esp" / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(content)
    image = folder / "esp.qcow2"
    command.output("qemu-img", "convert", "-O", "qcow2", f"fat:{folder}/esp", image, timeout=300)
    return image


def defaults(
    signed: Path, folder: Path, script: str, starts: Sequence[str], block: str = ""
) -> list[str]:
    """Start the GRUB of each folder in turn, and return what each would boot.

    The one-shot is in the file `block` of the ESP, or else in the boot sectors of a second disk.
    """
    lines = [*(f"fs0:\\EFI\\{place}\\shimx64.efi" for place in starts), "reset -s", ""]
    files = {
        "startup.nsh": "\r\n".join(lines).encode(),
        "grub/grub.cfg": MENU.format(script=script).encode(),
    }
    esp = write_esp(signed, folder, (files | {block: BLOCK}) if block else files)
    member, console = folder / "member", folder / "console"
    member.write_bytes(
        disk(build_small_fat_image(SmallFatContent(MEMBER_SERIAL, BLOCK))).ljust(1 << 20, b"\0")
    )
    code, variables = qemu.firmware(releases.AMD64)
    words = [
        *qemu.machine(releases.AMD64, "tcg"),
        *("-smp", "1", "-drive", f"if=pflash,format=raw,readonly=on,file={code}"),
        *("-drive", f"if=pflash,format=raw,file={shutil.copy(variables, folder)}"),
        *qemu.disk(esp, "qcow2", "unsafe"),
        *(() if block else qemu.disk(member, "raw", "unsafe")),
        *qemu.serial(console),
    ]
    command.run_for(300, words, folder / "qemu.log")
    return re.findall(r"\+default=([a-z]*)\+", console.read_text(errors="replace"))


def test_bootnext_one_shot_is_used_by_our_copy_of_grub_but_not_by_host_grub(
    signed: Path, tmp_path: Path
) -> None:
    script, block = own_block("boot-next:/boot/efi"), f"EFI/{COPY}/trial.env"
    booted = defaults(signed, tmp_path, script, [INSTALLED, COPY, COPY], block)
    assert booted == ["good", "candidate", "good"]


def test_one_shot_in_env_block_on_esp_boots_candidate_once(signed: Path, tmp_path: Path) -> None:
    script = own_block("own-block:/boot/efi", CARRIER_UUID=ESP_SERIAL)
    booted = defaults(signed, tmp_path, script, [INSTALLED, INSTALLED], "trialboot/trial.env")
    assert booted == ["candidate", "good"]


def test_one_shot_on_raid_member_boots_candidate_once(signed: Path, tmp_path: Path) -> None:
    script = own_block(f"raid-member:{MEMBER_SERIAL}")
    assert defaults(signed, tmp_path, script, [INSTALLED, INSTALLED]) == ["candidate", "good"]
