"""Calls kexec_file_load(2) through ctypes: stages a kernel in memory, or removes it again.

reboot(2) with LINUX_REBOOT_CMD_KEXEC starts the staged kernel; any other reboot loses it. Number
and flags: arch/x86/entry/syscalls/syscall_64.tbl and include/uapi/linux/kexec.h.
"""

import ctypes
import os
import shutil
from collections.abc import Sequence
from contextlib import ExitStack
from pathlib import Path
from typing import BinaryIO, Final

from trialboot.core.architecture import KEXEC_FILE_LOAD
from trialboot.host.c_library import LIBC, check_libc_result, create_file_in_memory
from trialboot.host.files import open_fd

_SYSCALL: Final = LIBC["syscall"]
_SYSCALL.restype = ctypes.c_long
_SYSCALL.argtypes = (
    *(ctypes.c_long, ctypes.c_int, ctypes.c_int),
    *(ctypes.c_ulong, ctypes.c_char_p, ctypes.c_ulong),
)
_UNLOAD: Final = 0x1
_NO_INITRAMFS: Final = 0x4


def stage_kernel_for_kexec(kernel: Path, initrds: Sequence[Path], command_line: str) -> None:
    """Load a kernel into memory, with its initrds concatenated. Raises `OSError`."""
    with ExitStack() as files:
        image = files.enter_context(open_fd(kernel))
        if not initrds:
            _kexec_file_load(image, -1, command_line, _NO_INITRAMFS)
            return
        archive = files.enter_context(open_concatenated_initrds(initrds))
        _kexec_file_load(image, archive.fileno(), command_line, 0)


def unstage_kernel() -> None:
    """Remove the staged kernel. Raises `OSError`."""
    _kexec_file_load(-1, -1, "", _UNLOAD)


def open_concatenated_initrds(initrds: Sequence[Path]) -> BinaryIO:
    """Open the only initrd, or concatenate several, each padded to a multiple of four bytes.

    Linux, Documentation/driver-api/early-userspace/buffer-format.rst.
    """
    first, *others = initrds
    if not others:
        return first.open("rb")
    archive = os.fdopen(create_file_in_memory("initrds"), "w+b", buffering=0)
    for initrd in initrds:
        with initrd.open("rb") as file:
            shutil.copyfileobj(file, archive)
        archive.write(bytes(-archive.tell() % 4))
    return archive


def _kexec_file_load(kernel: int, initrd: int, command_line: str, flags: int) -> None:
    number = KEXEC_FILE_LOAD.get(os.uname().machine)
    if number is None:
        raise OSError(f"the number of kexec_file_load(2) is not known on {os.uname().machine}")
    line = os.fsencode(command_line) + b"\0"
    check_libc_result(
        _SYSCALL(number, kernel, initrd, len(line), line, flags), "kexec_file_load(2)"
    )
