"""Unpacks module files and looks up aliases of modules, with libkmod and libzstd.

Both are C libraries, called through ctypes, because `modinfo` or `modprobe --resolve-alias` would
need one process for each lookup. Python has xz and gzip, and libkmod unpacks those no faster.
"""

import ctypes
import lzma
import os
import struct
import zlib
from collections.abc import Iterable, Iterator, MutableMapping
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Final

from trialboot.core.errors import HostError
from trialboot.host.c_library import Functions, load_c_library

MAX_MODULE_BYTES: Final = 64 << 20
"""The maximum size of a module file, packed or unpacked, in bytes."""

LIBKMOD: Final = "libkmod.so.2"
LIBZSTD: Final = "libzstd.so.1"

_CUT: Final = "it cannot be unpacked: it is cut short"
_CHUNK: Final = 4 << 20  # bytes unpacked at a time
_XZ_MEMORY: Final = 128 << 20  # the kernel's own modules ask for 2 MiB
_GZIP: Final = 16 + zlib.MAX_WBITS  # with gzip's header and nothing else
_ZSTD_DAMAGED: Final = (1 << 64) - 2  # ZSTD_CONTENTSIZE_ERROR
_INVALID: Final = -22  # -EINVAL
_SILENT: Final = -1  # below LOG_EMERG: libkmod's return values are enough
_INDEX: Final = struct.Struct(">III")  # magic, version, offset of the root
_INDEX_BEGINS: Final = (0xB007F457, 0x00020001)
_INDEXES: Final = ("modules.dep.bin", "modules.alias.bin", "modules.builtin.bin")
_INDEX_OF_BUILTIN: Final = "modules.builtin.alias.bin"  # optional, also for libkmod
_OFFSET_IN_FILE: Final = 0x0FFFFFFF  # the upper four bits of an offset are the node's flags
_PREFIX, _VALUES, _CHILDREN = 0x80000000, 0x40000000, 0x20000000  # libkmod/libkmod-index.c
_NUMBER: Final = struct.Struct(">I")
_MAX_PATH: Final = 2048  # libkmod joins the folder and a path in PATH_MAX bytes
_MAX_TEXT: Final = 1 << 16  # a module with all that it depends on
_MAX_DEPTH: Final = 4096  # characters in the longest alias; libkmod recurses once for each

_KMOD_FUNCTIONS: Final[Functions] = {
    "kmod_new": (ctypes.c_void_p, (ctypes.c_char_p, ctypes.c_void_p)),
    "kmod_unref": (ctypes.c_void_p, (ctypes.c_void_p,)),
    "kmod_set_log_priority": (None, (ctypes.c_void_p, ctypes.c_int)),
    "kmod_load_resources": (ctypes.c_int, (ctypes.c_void_p,)),
    "kmod_module_new_from_lookup": (
        ctypes.c_int,
        (ctypes.c_void_p, ctypes.c_char_p, ctypes.POINTER(ctypes.c_void_p)),
    ),
    "kmod_list_next": (ctypes.c_void_p, (ctypes.c_void_p, ctypes.c_void_p)),
    "kmod_module_get_module": (ctypes.c_void_p, (ctypes.c_void_p,)),
    "kmod_module_get_name": (ctypes.c_char_p, (ctypes.c_void_p,)),
    "kmod_module_unref": (ctypes.c_void_p, (ctypes.c_void_p,)),
    "kmod_module_unref_list": (ctypes.c_int, (ctypes.c_void_p,)),
}
_ZSTD_FUNCTIONS: Final[Functions] = {
    "ZSTD_decompressBound": (ctypes.c_ulonglong, (ctypes.c_char_p, ctypes.c_size_t)),
    "ZSTD_decompress": (
        ctypes.c_size_t,
        (ctypes.c_void_p, ctypes.c_size_t, ctypes.c_char_p, ctypes.c_size_t),
    ),
    "ZSTD_isError": (ctypes.c_uint, (ctypes.c_size_t,)),
}


def unpack_xz(packed: bytes, *, most: int = MAX_MODULE_BYTES) -> memoryview:
    """Unpack one xz stream to at most `most` bytes. Raises `HostError`."""
    return _join_chunks_with_limit(_iter_xz_chunks(packed), lzma.LZMAError, most)


def unpack_gzip(packed: bytes, *, most: int = MAX_MODULE_BYTES) -> memoryview:
    """Unpack one gzip member to at most `most` bytes. Raises `HostError`."""
    return _join_chunks_with_limit(_iter_gzip_chunks(packed), zlib.error, most)


def unpack_zstd(
    packed: bytes, *, library: str = LIBZSTD, most: int = MAX_MODULE_BYTES
) -> memoryview:
    """Unpack zstd frames to at most `most` bytes. Raises `HostError`, also without the library."""
    zstd = load_c_library(library, _ZSTD_FUNCTIONS)
    bound = zstd.ZSTD_decompressBound(packed, len(packed))
    if not packed or bound == _ZSTD_DAMAGED:
        raise HostError("it cannot be unpacked: it is not a complete zstd frame")
    if bound > most:
        raise _make_size_limit_error(most)
    buffer = ctypes.create_string_buffer(bound)
    size = zstd.ZSTD_decompress(buffer, bound, packed, len(packed))
    if zstd.ZSTD_isError(size):
        raise HostError("it cannot be unpacked: its zstd frames are damaged")
    return memoryview(buffer)[:size].cast("B")


def resolve_module_aliases(
    folder: Path,
    aliases: Iterable[str],
    *,
    library: str = LIBKMOD,
    known: MutableMapping[str, str] | None = None,
) -> tuple[tuple[str, tuple[str, ...]], ...]:
    """Return the modules of a kernel's folder for each alias, as modprobe finds them.

    Modules built into the kernel are included. This host's modprobe.d (blacklists, own aliases) is
    ignored, so that the results for several kernels can be compared. Raises `HostError` without
    the library or without a complete index; `known` caches which indexes are complete.
    """
    kmod = load_c_library(library, _KMOD_FUNCTIONS)
    whole = {} if known is None else known
    for name in _INDEXES:
        _require_valid_module_index(folder / name, whole)
    with suppress(OSError):  # kernels before 5.2 do not list what is built in
        if (folder / _INDEX_OF_BUILTIN).stat().st_size:
            _require_valid_module_index(folder / _INDEX_OF_BUILTIN, whole)
    with _open_kmod_context(kmod, folder) as context:
        return tuple((alias, _find_modules_for_alias(kmod, context, alias)) for alias in aliases)


def _make_size_limit_error(most: int) -> HostError:
    return HostError(f"it unpacks to more than {most >> 20} MiB")


def _join_chunks_with_limit(
    pieces: Iterable[bytes], error_type: type[Exception], most: int
) -> memoryview:
    """Join the pieces in one buffer, so that a large module is not in memory twice."""
    content = bytearray()
    try:
        for piece in pieces:
            content += piece
            if len(content) > most:
                raise _make_size_limit_error(most)
    except error_type as error:
        raise HostError(f"it cannot be unpacked: {error}") from error
    return memoryview(content)


def _iter_xz_chunks(packed: bytes) -> Iterator[bytes]:
    unpacker = lzma.LZMADecompressor(format=lzma.FORMAT_XZ, memlimit=_XZ_MEMORY)
    rest = packed
    while rest or not unpacker.needs_input:
        yield unpacker.decompress(rest, _CHUNK)
        rest = b""
        if unpacker.eof:
            return
    raise HostError(_CUT)


def _iter_gzip_chunks(packed: bytes) -> Iterator[bytes]:
    unpacker = zlib.decompressobj(_GZIP)
    piece, rest = b"", packed
    while piece or rest:
        piece = unpacker.decompress(rest, _CHUNK)
        rest = unpacker.unconsumed_tail
        yield piece
        if unpacker.eof:
            return
    raise HostError(_CUT)


def _require_valid_module_index(path: Path, known: MutableMapping[str, str]) -> None:
    """Raise `HostError` if an index is incomplete or damaged: libkmod would crash.

    libkmod would read beyond the end of the file, or overflow its stack. The check takes 15 ms for
    a distribution's kernel, so `known` stores the files that have passed.
    """
    try:
        with path.open("rb") as file:
            status = os.fstat(file.fileno())
            key = f"index:{status.st_dev}:{status.st_ino}:{status.st_size}:{status.st_ctime_ns}"
            raw = b"" if key in known else file.read(min(status.st_size, MAX_MODULE_BYTES))
    except OSError as error:
        raise HostError(f"{path.name} cannot be read: {error.strerror}") from error
    if key in known:
        return
    if len(raw) < _INDEX.size:
        raise HostError(f"{path.name} is cut short: run depmod")
    if not _is_valid_module_index(raw):
        raise HostError(f"{path.name} is damaged: run depmod")
    known[key] = "whole"


def _is_valid_module_index(raw: bytes) -> bool:
    """Return whether each reachable node is completely in the file and is reached only once."""
    magic, version, root = _INDEX.unpack_from(raw)
    if (magic, version) != _INDEX_BEGINS:
        return False
    if root == len(raw) == _INDEX.size:
        return True  # a kernel without modules: the root has no flags
    seen: set[int] = set()
    walked = 0
    waiting = [(root, 0)]
    while waiting:
        node, depth = waiting.pop()
        at = node & _OFFSET_IN_FILE
        if at in seen or depth > _MAX_DEPTH or not _INDEX.size <= at < len(raw):
            return False
        seen.add(at)
        try:
            children, end = _parse_module_index_node(raw, node)
        except (struct.error, IndexError, ValueError):
            return False
        walked += end - at
        if walked > len(raw):  # overlapping nodes
            return False
        waiting += [(child, depth + 1) for child in children if child]
    return True


def _parse_module_index_node(raw: bytes, node: int) -> tuple[tuple[int, ...], int]:
    """Return a node's children and its end. Raises `ValueError`, `IndexError`, `struct.error`."""
    at = node & _OFFSET_IN_FILE
    children: tuple[int, ...] = ()
    if node & _PREFIX:
        at = _skip_c_string(raw, at)
    if node & _CHILDREN:
        first, last = raw[at], raw[at + 1]
        children = struct.unpack_from(f">{last - first + 1}I", raw, at + 2)
        at += 2 + len(children) * _NUMBER.size
    if node & _VALUES:
        (count,) = _NUMBER.unpack_from(raw, at)
        at += _NUMBER.size
        for _ in range(count):
            at = _skip_c_string(raw, at + _NUMBER.size)  # after its priority
    return children, at


def _skip_c_string(raw: bytes, at: int) -> int:
    end = raw.index(b"\0", at, at + _MAX_TEXT)
    if end - at > _MAX_PATH and max(map(len, raw[at:end].split(b" "))) > _MAX_PATH:
        raise ValueError("a path is too long")
    return end + 1


@contextmanager
def _open_kmod_context(kmod: ctypes.CDLL, folder: Path) -> Iterator[int]:
    nothing = (ctypes.c_char_p * 1)(None)  # no configuration folders
    context = kmod.kmod_new(os.fsencode(folder), ctypes.byref(nothing))
    if not context:
        raise HostError(f"libkmod cannot open {folder}")
    try:
        kmod.kmod_set_log_priority(context, _SILENT)
        problem = kmod.kmod_load_resources(context)
        if problem < 0:
            raise HostError(f"libkmod cannot read {folder}: {os.strerror(-problem)}")
        yield context
    finally:
        kmod.kmod_unref(context)


def _find_modules_for_alias(kmod: ctypes.CDLL, context: int, alias: str) -> tuple[str, ...]:
    if len(alias) > _MAX_DEPTH:
        return ()  # libkmod would put it on its stack
    modules = ctypes.c_void_p()
    problem = kmod.kmod_module_new_from_lookup(
        context, alias.encode(errors="surrogateescape"), ctypes.byref(modules)
    )
    if problem == _INVALID:
        return ()  # libkmod rejects an alias with unmatched brackets, so no module has it
    if problem < 0:
        raise HostError(f"libkmod cannot look up {alias}: {os.strerror(-problem)}")
    try:
        return tuple(sorted(set(_iter_module_names(kmod, modules))))
    finally:
        kmod.kmod_module_unref_list(modules)


def _iter_module_names(kmod: ctypes.CDLL, modules: ctypes.c_void_p) -> Iterator[str]:
    item = modules.value
    while item:
        module = kmod.kmod_module_get_module(item)
        yield kmod.kmod_module_get_name(module).decode(errors="replace")
        kmod.kmod_module_unref(module)
        item = kmod.kmod_list_next(modules, item)
