"""Reads kernel modules: those that are loaded, and those that a kernel's tree has for this host.

Of an uncompressed module file only a few pieces are read, with pread(2); a compressed one is
unpacked as a whole. The results are cached. `modinfo` would need one process for each module.
"""

import errno
import functools
import json
import os
import re
import stat
from collections.abc import Callable, Collection, Iterator, Mapping
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any, Final, TypeVar

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.errors import HostError
from trialboot.core.formats import elf
from trialboot.core.record_codec import parse_record
from trialboot.core.update.modules_and_devices import (
    Module,
    ModuleFile,
    ModulesForDevice,
    ModuleTree,
)
from trialboot.core.update.used_modules import IN_TREE
from trialboot.host.file_systems.hashes import Cache, file_cache_key, is_kernel_module_path
from trialboot.host.file_systems.size_limited_reads import (
    read_proc_or_sysfs_value,
    read_with_size_limit,
)
from trialboot.host.files import open_fd, reraise_oserror_as
from trialboot.host.host import Host
from trialboot.host.kernel import kmod
from trialboot.host.kernel.kmod import MAX_MODULE_BYTES, unpack_gzip, unpack_xz, unpack_zstd

_T = TypeVar("_T")
_FACTS: Final[Any] = tuple[str, str, str, bool, tuple[str, ...], tuple[str, ...], tuple[str, ...]]
"""The type of a file's cache entry: see `_read_module_file_with_cache`."""

_UNPACK: Final[Mapping[str, Callable[[bytes], memoryview]]] = {
    ".xz": unpack_xz,
    ".zst": unpack_zstd,
    ".gz": unpack_gzip,
}
_MODINFO: Final = ".modinfo"
_NOTES: Final = ".note.gnu.build-id"
_PROTOCOL: Final = "net-pf-"
_LIVE_PATCH: Final = b"K"  # Documentation/admin-guide/tainted-kernels.rst
_DEVICES: Final = "/sys/devices"
_MAX_DEPTH: Final = 32  # folders below /sys/devices; a disk behind several switches is at 16
_NO_DEVICE_BELOW: Final = frozenset(
    (
        *("power", "queues", "statistics", "msi_irqs", "cache", "cpuidle", "cpufreq", "topology"),
        *("mq", "wakeup"),
    )
)
"""Attribute groups and wake-up counters: more than half of all folders. The folders of network
interfaces are not listed, because FCoE disks appear below them."""
_NO_DEVICE_IN: Final = frozenset({"system/memory", "system/node"})  # thousands on large machines
_WENT_AWAY: Final = (errno.ENOENT, errno.ENODEV, errno.ENXIO, errno.ENOTDIR)
_NOT_THERE: Final = Unknown(os.strerror(errno.ENOENT))
_COUNT: Final = re.compile(r"\d{1,9}", re.ASCII)  # a C int


def read_loaded_modules(
    host: Host, release: str, *, cache: Cache | None = None
) -> tuple[Module, ...] | Unknown:
    """Read the loaded modules from /proc and /sys, and the firmware names from their files.

    A module without a file in the running kernel's tree has no firmware names; if its file is not
    understood, they are Unknown.
    """
    folder = f"/lib/modules/{release}"
    try:
        loaded = parse_proc_modules(_read_text_file(host, "/proc/modules"))
        paths = _read_module_paths(host, release, folder)
    except HostError as error:
        return Unknown(str(error))
    read = partial(
        _read_module_in_tree, os.fspath(host.path(folder)), {} if cache is None else cache
    )
    found = (
        _read_loaded_module(host, name, uses, read(name, paths[name]) if name in paths else None)
        for name, uses in sorted(loaded.items())
    )
    return tuple(replace(one, path=_find_module_file_path(one, paths, read)) for one in found)


def read_module_tree(
    host: Host,
    release: str,
    names: Collection[str],
    aliases: Collection[str] | Unknown,
    *,
    folder: str | None = None,
    cache: Cache | None = None,
) -> ModuleTree | Unknown:
    """Read the modules of one kernel: the names of all, and the files of those in `names`.

    `aliases` are looked up: the modaliases of this host's devices (`read_modaliases`) and others.
    `folder` is the tree's path if it is not in /lib/modules. Unknown if depmod has not run for
    this kernel. A module that depmod lists counts as missing if its file has been deleted; only
    the modules in `names` are checked for this.
    """
    folder = folder or f"/lib/modules/{release}"
    try:
        paths = _read_module_paths(host, release, folder)
        builtin = _read_and_parse_file(host, f"{folder}/modules.builtin", parse_modules_builtin)
    except HostError as error:
        return Unknown(str(error))
    read = partial(
        _read_module_in_tree, os.fspath(host.path(folder)), {} if cache is None else cache
    )
    drivers = _resolve_drivers_for_aliases(host.path(folder), release, aliases, cache)
    wanted = {*names, *_find_drivers_of_unclaimed_devices(drivers, {*names}, paths)}
    files = {paths[name]: read(name, paths[name]) for name in sorted(wanted & set(paths))}
    lost = {path for path, file in files.items() if file == _NOT_THERE}
    return ModuleTree(
        release=release,
        names=tuple(sorted(name for name, path in paths.items() if path not in lost)),
        builtin=builtin,
        used=tuple(file for file in files.values() if isinstance(file, ModuleFile)),
        unread=tuple(
            f"{path} of {release} is not understood: {file.why}"
            for path, file in files.items()
            if isinstance(file, Unknown) and path not in lost
        ),
        drivers=drivers,
    )


def _find_drivers_of_unclaimed_devices(
    drivers: tuple[ModulesForDevice, ...] | Unknown, known: set[str], paths: Mapping[str, str]
) -> Iterator[str]:
    """Yield a kernel's own drivers for the cards that none of the `known` modules matches."""
    for driver in () if isinstance(drivers, Unknown) else drivers:
        if driver.alias.startswith(("pci:", "usb:")) and known.isdisjoint(driver.modules):
            yield from (name for name in driver.modules if paths.get(name, "").startswith(IN_TREE))


def read_modaliases(host: Host) -> tuple[str, ...] | Unknown:
    """Read the modalias of every device below /sys/devices, sorted, each once."""
    try:
        aliases = set(_walk_modaliases(os.fspath(host.path(_DEVICES))))
    except OSError as error:
        return Unknown(f"{error.filename}: {error.strerror}")
    return tuple(sorted(aliases - {""}))


def parse_proc_modules(text: str) -> dict[str, tuple[int, tuple[str, ...]]]:
    """Return how often each module in `/proc/modules` is in use, and by which other modules.

    Raises `HostError` on a name that no module can have.
    """
    loaded = {}
    for line in text.splitlines():
        columns = [*line.split(), "", "", "", ""]
        name, references, users = columns[0], columns[2], columns[3]
        if "/" in name or name in {".", ".."}:
            raise HostError(f"/proc/modules: {name!r} is not a module name")
        if name:
            count = _COUNT.fullmatch(references)
            others = tuple(user for user in users.split(",") if user not in {"", "-"})
            loaded[name] = (int(count[0]) if count else 0, others)
    return loaded


@functools.lru_cache(maxsize=2)  # a kept tree has the same text as the installed one
def parse_modules_dep(text: str) -> Mapping[str, str]:
    """Return the path of each module in `modules.dep`, below the tree. Raises `HostError`."""
    return _parse_module_paths_by_name(text, lambda line: line.rpartition(":")[0], "run depmod")


def parse_modules_builtin(text: str) -> tuple[str, ...]:
    """Return the names of the modules in `modules.builtin`, sorted. Raises `HostError`."""
    return tuple(
        sorted(_parse_module_paths_by_name(text, str.strip, "install the kernel's package again"))
    )


def _parse_module_paths_by_name(
    text: str, path_in: Callable[[str], str], advice: str
) -> dict[str, str]:
    """Return the path of each module by its name; `path_in` finds it in a line."""
    paths = {}
    for number, line in enumerate(text.splitlines(), 1):
        path = path_in(line)
        if is_kernel_module_path(path):
            paths[_module_name_from_path(path)] = path
        elif line.strip():
            raise HostError(f"line {number} names no module: {advice}")
    return paths


def parse_module_file(piece: elf.Piece, size: int) -> ModuleFile | Unknown:
    """Parse a module file of `size` bytes; name and path of the result are empty."""
    sections = elf.read_sections(piece, size, (_MODINFO, _NOTES))
    if isinstance(sections, Unknown):
        return sections
    if _MODINFO not in sections:
        return Unknown(f"it has no section {_MODINFO}")
    build_id = elf.parse_build_id(sections.get(_NOTES, b""))
    if isinstance(build_id, Unknown):
        return build_id
    words = elf.parse_modinfo(sections[_MODINFO])
    tail = piece(len(elf.SIGNATURE), max(size - len(elf.SIGNATURE), 0))
    return ModuleFile(
        name="",
        path="",
        version=words.get("version", ("",))[0],
        srcversion=words.get("srcversion", ("",))[0],
        build_id=build_id,
        signed=tail == elf.SIGNATURE,
        firmware=tuple(sorted(set(words.get("firmware", ())))),
        parameters=elf.parse_module_parameters(words),
        protocols=tuple(sorted(a for a in words.get("alias", ()) if a.startswith(_PROTOCOL))),
    )


# --- text files -------------------------------------------------------------------------------


def _read_module_paths(host: Host, release: str, tree: str) -> Mapping[str, str]:
    if not host.exists(tree):
        raise HostError(f"{release} has no modules: there is no {tree}")
    path = f"{tree}/modules.dep"
    if not host.exists(path):
        raise HostError(f"depmod has not run for {release}: there is no {path}")
    return _read_and_parse_file(host, path, parse_modules_dep)


def _read_and_parse_file(host: Host, path: str, parse_text: Callable[[str], _T]) -> _T:
    text = _read_text_file(host, path)
    try:
        return parse_text(text)
    except HostError as error:
        raise HostError(f"{path}: {error}") from error


def _read_text_file(host: Host, path: str) -> str:
    """Read a text of at most `MAX_MODULE_BYTES` bytes. Raises `HostError`."""
    with reraise_oserror_as(HostError, path):
        raw = read_with_size_limit(host.path(path), MAX_MODULE_BYTES)
    if b"\0" in raw:
        raise HostError(f"{path} is damaged: it is not text")
    return raw.decode(errors="replace")


def _module_name_from_path(path: str) -> str:
    name = path.rpartition("/")[2]
    return name[: name.rindex(".ko")].replace("-", "_")  # .ko, .ko.xz ...


# --- loaded modules ---------------------------------------------------------------------------


def _read_loaded_module(
    host: Host, name: str, uses: tuple[int, tuple[str, ...]], file: ModuleFile | Unknown | None
) -> Module:
    folder = os.fspath(host.path(f"/sys/module/{name}"))
    build_id = elf.parse_build_id(_read_sysfs_or_empty(f"{folder}/notes/{_NOTES}"))
    return Module(
        name=name,
        firmware=file if isinstance(file, Unknown) else file.firmware if file else (),
        protocols=file.protocols if isinstance(file, ModuleFile) else (),
        references=uses[0],
        users=uses[1],
        version=_read_sysfs_or_empty(f"{folder}/version").decode(errors="replace").strip(),
        srcversion=_read_sysfs_or_empty(f"{folder}/srcversion").decode(errors="replace").strip(),
        build_id=build_id if isinstance(build_id, str) else "",
        is_live_patch=_LIVE_PATCH in _read_sysfs_or_empty(f"{folder}/taint"),
    )


def _find_module_file_path(
    module: Module, paths: Mapping[str, str], read: Callable[[str, str], ModuleFile | Unknown]
) -> str:
    """Return the path of a loaded module's file in its kernel's tree; empty if it has none.

    A file may have a longer name than its module (Debian's `nvidia-current.ko` is `nvidia`). Then
    the build-id identifies it.
    """
    if module.name in paths or not module.build_id:
        return paths.get(module.name, "")
    stem = f"{module.name.partition('_')[0]}_"
    files = (
        read(name, path)
        for name, path in paths.items()
        if name.startswith(stem) and not path.startswith(IN_TREE)
    )
    same = (f for f in files if isinstance(f, ModuleFile) and f.build_id == module.build_id)
    return next((file.path for file in same), "")


def _read_sysfs_or_empty(path: str) -> bytes:
    """Read one attribute of a module; empty if it has none, as most modules have no version."""
    try:
        return read_proc_or_sysfs_value(path)
    except OSError:
        return b""


# --- module files -----------------------------------------------------------------------------


def _read_module_in_tree(folder: str, cache: Cache, name: str, path: str) -> ModuleFile | Unknown:
    """Read the file of a module, whose path is relative to the folder of its kernel's tree."""
    if path.startswith("/") or ".." in path.split("/"):
        return Unknown("it is outside the kernel's tree")
    try:
        return _read_module_file_with_cache(f"{folder}/{path}", cache, name, path)
    except HostError as error:
        return Unknown(str(error))
    except OSError as error:
        return Unknown(str(error.strerror))


def _read_module_file_with_cache(
    place: str, cache: Cache, name: str, path: str
) -> ModuleFile | Unknown:
    """Read a module file, but only once while it does not change.

    The cache may be shared with file hashes, because module keys have their own prefix.
    """
    known = cache.get(f"module:{file_cache_key(os.stat(place))}", "")  # noqa: PTH116  no Path: hundreds of files
    if cached := _parse_cache_entry(known, name, path):
        return cached
    with open_fd(place, os.O_RDONLY | os.O_NONBLOCK) as descriptor:
        status = os.fstat(descriptor)
        file = _read_module_from_open_file(descriptor, status, path.rpartition(".")[2])
    if isinstance(file, Unknown):
        return file
    words = (file.version, file.srcversion, file.build_id)
    facts = (*words, file.signed, file.firmware, file.parameters, file.protocols)
    cache[f"module:{file_cache_key(status)}"] = json.dumps(facts)
    return replace(file, name=name, path=path)


def _read_module_from_open_file(
    descriptor: int, status: os.stat_result, ending: str
) -> ModuleFile | Unknown:
    """Read an open module file. Raises `OSError`, and `HostError` if it cannot be unpacked."""
    if not stat.S_ISREG(status.st_mode):
        return Unknown("it is not a regular file")
    if status.st_size > MAX_MODULE_BYTES:
        return Unknown(f"it has more than {MAX_MODULE_BYTES >> 20} MiB")
    unpack = _UNPACK.get(f".{ending}")
    if unpack is None:
        return parse_module_file(
            lambda length, at: os.pread(descriptor, length, at), status.st_size
        )
    with os.fdopen(descriptor, "rb", closefd=False) as file:
        content = unpack(file.read(MAX_MODULE_BYTES))
    return parse_module_file(lambda length, at: bytes(content[at : at + length]), len(content))


@functools.lru_cache(maxsize=1024)  # a kept file is the installed one, in another tree
def _parse_cache_entry(text: str, name: str, path: str) -> ModuleFile | None:
    """Parse a value of the cache; None if it is invalid, so that the file is read again."""
    try:
        facts = parse_record(_FACTS, json.loads(text))
    except (ValueError, RecursionError):
        return None
    version, srcversion, build_id, signed, firmware, parameters, protocols = facts
    return ModuleFile(
        name=name,
        path=path,
        version=version,
        srcversion=srcversion,
        build_id=build_id,
        signed=signed,
        firmware=firmware,
        parameters=parameters,
        protocols=protocols,
    )


# --- devices ----------------------------------------------------------------------------------


def _resolve_drivers_for_aliases(
    folder: Path, release: str, aliases: Collection[str] | Unknown, cache: Cache | None
) -> tuple[ModulesForDevice, ...] | Unknown:
    if isinstance(aliases, Unknown):
        return aliases
    try:
        drivers = kmod.resolve_module_aliases(folder, sorted(set(aliases)), known=cache)
    except HostError as error:
        return Unknown(f"drivers of {release}: {error}")
    return tuple(ModulesForDevice(alias=alias, modules=modules) for alias, modules in drivers)


def _walk_modaliases(top: str) -> Iterator[str]:
    """Yield the modaliases in sysfs. Raises `OSError`, but not for devices unplugged meanwhile."""
    waiting = [(top, "", _MAX_DEPTH)]
    while waiting:
        folder, below, depth = waiting.pop()
        if depth == 0:
            raise OSError(errno.ELOOP, "devices are nested too deeply", folder)
        for entry in _list_sysfs_folder(folder, is_top=folder == top):
            name = entry.name
            if entry.is_dir(follow_symlinks=False):
                inner = f"{below}/{name}" if below else name
                if name not in _NO_DEVICE_BELOW and inner not in _NO_DEVICE_IN:
                    waiting.append((entry.path, inner, depth - 1))
            elif name == "modalias":
                yield _read_modalias(entry.path)


def _list_sysfs_folder(folder: str, *, is_top: bool) -> list[os.DirEntry[str]]:
    try:
        with os.scandir(folder) as entries:
            return list(entries)
    except OSError as error:
        if is_top or error.errno not in _WENT_AWAY:
            raise
        return []


def _read_modalias(path: str) -> str:
    try:
        return read_proc_or_sysfs_value(path).decode(errors="replace").strip("\n\0 ")
    except OSError as error:
        if error.errno in _WENT_AWAY:
            return ""
        raise
