"""The arguments of kexec_file_load(2), and the error when it refuses."""

import os
from pathlib import Path

import pytest

from tests.fakes.folder import write
from trialboot.host.boot import kexec_load


def test_single_initrd_is_passed_without_copying(tmp_path: Path) -> None:
    initrd = write(tmp_path, "initrd", b"12345")
    with kexec_load.open_concatenated_initrds([initrd]) as file:
        assert os.fstat(file.fileno()).st_ino == initrd.stat().st_ino


def test_multiple_initrds_are_joined_with_four_byte_alignment(tmp_path: Path) -> None:
    initrds = [write(tmp_path, f"{n}", c) for n, c in enumerate((b"12345", b"", b"1234", b"1"))]
    with kexec_load.open_concatenated_initrds(initrds) as file:
        assert os.pread(file.fileno(), 100, 0) == b"12345\0\0\00012341\0\0\0"


@pytest.mark.parametrize("initrds", [0, 1, 2])
def test_invalid_kernel_raises_error_naming_the_syscall(tmp_path: Path, initrds: int) -> None:
    kernel = write(tmp_path, "vmlinuz", b"no kernel")
    files = [write(tmp_path, f"initrd{n}", b"x") for n in range(initrds)]
    with pytest.raises(OSError, match="kexec_file_load") as error:
        kexec_load.stage_kernel_for_kexec(kernel, files, "ro")
    assert error.value.errno


def test_missing_kernel_or_initrd_raises_file_not_found(tmp_path: Path) -> None:
    with pytest.raises(FileNotFoundError):
        kexec_load.stage_kernel_for_kexec(tmp_path / "vmlinuz", [], "ro")
    with pytest.raises(FileNotFoundError):
        kexec_load.stage_kernel_for_kexec(
            write(tmp_path, "vmlinuz", b"x"), [tmp_path / "initrd"], "ro"
        )
