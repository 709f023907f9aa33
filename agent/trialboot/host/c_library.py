"""Calls functions of C libraries through ctypes."""

import ctypes
import os
from collections.abc import Mapping
from typing import Final, TypeAlias

from trialboot.core.errors import HostError

Functions: TypeAlias = Mapping[str, tuple[object, tuple[object, ...]]]
"""Maps the name of a C function to its result type and argument types."""

LIBC: Final = ctypes.CDLL(None, use_errno=True)
_MFD_CLOEXEC: Final = 1
_BOUND: Final[dict[tuple[str, ...], ctypes.CDLL]] = {}
"""The libraries that this process has loaded, by name and declared functions."""


def load_c_library(name: str, functions: Functions) -> ctypes.CDLL:
    """Load a library by its soname, because the library search of ctypes would start programs.

    Raises `HostError` if the library or one of the functions is missing.
    """
    key = (name, *functions)
    if key in _BOUND:
        return _BOUND[key]
    try:
        library = ctypes.CDLL(name, use_errno=True)
        for function, (result, arguments) in functions.items():
            bound = getattr(library, function)
            bound.restype, bound.argtypes = result, arguments
    except (OSError, AttributeError) as error:
        raise HostError(f"{name} cannot be used: {error}") from error
    _BOUND[key] = library
    return library


def check_libc_result(answer: int, call: str) -> int:
    """Return the result of a call to `LIBC`. Raises `OSError` if it is negative."""
    if answer < 0:
        number = ctypes.get_errno()
        raise OSError(number, os.strerror(number), call)
    return answer


def create_file_in_memory(name: str) -> int:
    """Return the descriptor of a new file that no disk holds. Raises `OSError`.

    A Python that was built against an old glibc has no `os.memfd_create`.
    """
    return check_libc_result(LIBC.memfd_create(name.encode(), _MFD_CLOEXEC), "memfd_create(2)")
