"""Variables of the firmware as files: what is read, what is written, and the flag that guards."""

import errno
import fcntl
import os
import shutil
import struct
import subprocess
from pathlib import Path

import pytest

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.menus.efi import LoadOption, encode_load_option
from trialboot.host.boot import efi_variables
from trialboot.host.host import Host

GUID = "8be4df61-93ca-11d2-aa0d-00e098032b8c"


def file(root: Path, name: str) -> Path:
    folder = root / "sys/firmware/efi/efivars"
    folder.mkdir(parents=True, exist_ok=True)
    return folder / f"{name}-{GUID}"


def test_variable_is_written_with_attributes_and_can_be_removed(tmp_path: Path) -> None:
    host, place = Host(root=tmp_path), file(tmp_path, "BootNext")
    assert efi_variables.read(host, "BootNext") is None
    for _ in range(2):
        efi_variables.write(host, "BootNext", b"\3\0")
    assert place.read_bytes() == struct.pack("<I", 7) + b"\3\0"
    for _ in range(2):
        efi_variables.remove(host, "BootNext")
    assert not place.exists()


def test_unchanged_value_is_not_rewritten(tmp_path: Path) -> None:
    host, place = Host(root=tmp_path), file(tmp_path, "BootNext")
    efi_variables.write(host, "BootNext", b"\3\0")
    first = place.stat()
    efi_variables.write(host, "BootNext", b"\3\0")
    assert place.stat().st_mtime_ns == first.st_mtime_ns


def test_variable_with_different_attributes_is_rewritten(tmp_path: Path) -> None:
    host, place = Host(root=tmp_path), file(tmp_path, "BootNext")
    place.write_bytes(b"\6\0\0\0\3\0")
    efi_variables.write(host, "BootNext", b"\3\0")
    assert place.read_bytes() == b"\7\0\0\0\3\0"


def test_variables_are_separated_by_vendor_guid(tmp_path: Path) -> None:
    host = Host(root=tmp_path)
    file(tmp_path, "BootNext")
    efi_variables.write(host, "X", b"ours", "4a67b082-0a4c-41cf-b6c7-440b29bb8c4f")
    assert efi_variables.read(host, "X") is None
    assert efi_variables.read(host, "X", "4a67b082-0a4c-41cf-b6c7-440b29bb8c4f") == b"ours"


def test_write_rejected_by_firmware_leaves_no_file(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    host, place = Host(root=tmp_path), file(tmp_path, "BootNext")

    def refuse(*_: object) -> int:
        raise OSError(errno.ENOSPC, "No space left on device")

    monkeypatch.setattr(os, "write", refuse)
    with pytest.raises(OSError, match="No space left"):
        efi_variables.write(host, "BootNext", b"\3\0")
    assert not place.exists()


def test_directory_in_place_of_efi_variable_raises_oserror(tmp_path: Path) -> None:
    host = Host(root=tmp_path)
    file(tmp_path, "BootNext").mkdir()
    for act in (efi_variables.read, efi_variables.remove):
        with pytest.raises(OSError, match="directory"):
            act(host, "BootNext")


def test_host_without_uefi_has_no_boot_options(tmp_path: Path) -> None:
    assert efi_variables.read_boot_options(Host(root=tmp_path)) == {}


def test_boot_options_are_listed_by_exact_variable_name(tmp_path: Path) -> None:
    known = LoadOption(description="x")
    for name in ("Boot000a", "Boot000A"):
        file(tmp_path, name).write_bytes(struct.pack("<I", 7) + encode_load_option(known))
    file(tmp_path, "Boot0001").write_bytes(b"")
    for other in ("BootOrder", "OsIndications", "Boot00001"):
        file(tmp_path, other).write_bytes(b"\7\0\0\0x")
    (file(tmp_path, "x").parent / "Boot0002-00000000-0000-0000-0000-000000000000").write_bytes(b"")
    found = efi_variables.read_boot_options(Host(root=tmp_path))
    assert found == {
        "Boot000A": known,
        "Boot000a": known,
        "Boot0001": Unknown("the description has no end"),
    }


def is_guarded(place: Path) -> bool:
    with place.open("rb") as opened:
        flags: int = struct.unpack("q", fcntl.ioctl(opened, 0x80086601, bytes(8)))[0]
    return bool(flags & 0x10)


def guard(place: Path, sign: str) -> bool:
    words = [shutil.which("chattr") or "chattr", sign, str(place)]
    return subprocess.run(words, check=False, capture_output=True).returncode == 0


def test_immutable_variable_is_written_and_made_immutable_again(tmp_path: Path) -> None:
    host, place = Host(root=tmp_path), file(tmp_path, "Guarded")
    place.write_bytes(b"\7\0\0\0old")
    if os.getuid() != 0 or not guard(place, "+i"):
        pytest.skip("needs root, and a file system with the immutable flag")
    try:
        efi_variables.write(host, "Guarded", b"other")
        assert place.read_bytes() == b"\7\0\0\0other"
        assert is_guarded(place)
        efi_variables.remove(host, "Guarded")
        assert not place.exists()
    finally:
        guard(place, "-i")
