"""Loads whole eBPF objects into the kernel with libbpf, and unloads them again.

libbpf is a C library, called through ctypes (libbpf.h, from 0.3 to 1.x). Nothing is attached or
pinned: the pin paths of maps are removed, so no bpffs is changed and no map of a running CNI is
used. Tables are made small: their size costs memory, and the verifier does not check it.
"""

import ctypes
import errno
import mmap
import os
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from functools import partial
from typing import Any, Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.errors import HostError
from trialboot.features.load_test.iproute2_loader import (
    ENTRIES,
    TABLES,
    Kind,
    load_iproute2_object,
)
from trialboot.features.load_test.rules.bpf_object import patch_object_for_libbpf
from trialboot.features.load_test.rules.iproute2_object import (
    is_iproute2_format,
    parse_iproute2_object,
)
from trialboot.features.load_test.rules.libbpf_log import parse_libbpf_failure_log
from trialboot.features.load_test.rules.programs_in_use import XDP, XDP_OBJECT
from trialboot.features.load_test.rules.result import Accepted, AcceptedProgram, RefusedProgram
from trialboot.host.c_library import load_c_library
from trialboot.host.kernel.bpf import (
    PROGRAMS,
    bpf,
    program_tag,
    read_object_info_by_fd,
    verified_instruction_count,
)

LIBRARIES: Final = ("libbpf.so.1", "libbpf.so.0")

_TYPES: Final = {"xdp": 6, "tc": 3, "tcx": 3, "classifier": 3}
"""BPF_PROG_TYPE_* by section name (up to the first `/`), for names that some libbpf lacks."""
_SCHED_CLS: Final = 3
_CGROUP: Final = "cgroup/"  # Cilium left it out of the names of its sections up to 1.10
_USUAL, _BRIEF = 0, 4  # log levels: libbpf's default; the verifier's result without its steps
_TOO_LARGE: Final = "E2BIG"
_WARNINGS: Final = 0  # LIBBPF_WARN
_MAX_MESSAGE: Final = 16 << 20  # bytes of one message; the verifier's whole log is one message
_FIRST_LINES, _LAST_LINES = 20, 200  # lines kept of each message
_Print: Final = ctypes.CFUNCTYPE(ctypes.c_int, ctypes.c_int, ctypes.c_char_p, ctypes.c_void_p)
_POINTER, _TEXT, _INT = ctypes.c_void_p, ctypes.c_char_p, ctypes.c_int
_FUNCTIONS: Final = {
    "libbpf_set_print": (_POINTER, (_POINTER,)),
    "libbpf_get_error": (ctypes.c_long, (_POINTER,)),
    "bpf_object__open_mem": (_POINTER, (_TEXT, ctypes.c_size_t, _POINTER)),
    "bpf_object__load": (_INT, (_POINTER,)),
    "bpf_object__close": (None, (_POINTER,)),
    "bpf_program__name": (_TEXT, (_POINTER,)),
    "bpf_program__section_name": (_TEXT, (_POINTER,)),
    "bpf_program__get_type": (_INT, (_POINTER,)),
    "bpf_program__set_type": (_INT, (_POINTER, _INT)),
    "bpf_program__fd": (_INT, (_POINTER,)),
    "bpf_program__autoload": (ctypes.c_bool, (_POINTER,)),
    "bpf_program__set_autoload": (_INT, (_POINTER, ctypes.c_bool)),
    "bpf_map__set_pin_path": (_INT, (_POINTER, _TEXT)),
    "libbpf_prog_type_by_name": (_INT, (_TEXT, _POINTER, _POINTER)),
    "bpf_map__type": (_INT, (_POINTER,)),
    "bpf_map__max_entries": (ctypes.c_uint32, (_POINTER,)),
    "bpf_map__set_max_entries": (_INT, (_POINTER, ctypes.c_uint32)),
}
# Newer and older name of a function, each with the position of the object among its arguments.
_RENAMED: Final = {
    "programs": (("bpf_object__next_program", 0), ("bpf_program__next", 1)),
    "maps": (("bpf_object__next_map", 0), ("bpf_map__next", 1)),
}
_NAMES: Final = {os.strerror(number): name for number, name in errno.errorcode.items()} | {
    "Unknown error 524": "ENOTSUPP"  # a kernel-internal errno that the verifier returns
}


class _NotOpened(Unknown):
    """libbpf cannot parse an object. Records take only a plain `Unknown`."""


class _BpfObjectOpenOpts(ctypes.Structure):
    """The beginning of struct bpf_object_open_opts, which all versions share."""

    _fields_ = (("size", ctypes.c_size_t), ("object_name", ctypes.c_char_p))


def load_libbpf(names: tuple[str, ...] = LIBRARIES) -> ctypes.CDLL | Unknown:
    """Load the first library that exists and has all functions."""
    why = []
    for name in names:
        try:
            return load_c_library(name, _FUNCTIONS)
        except HostError as error:  # noqa: PERF203  only two names
            why.append(str(error))
    return Unknown("; ".join(why))


def try_load_object(
    raw: bytes, name: str, library: ctypes.CDLL | Unknown, only: frozenset[str] = frozenset()
) -> Accepted | RefusedProgram | Unknown:
    """Load a whole object, or `only` some of its programs, and unload it.

    `name` is its file name, which may determine its type.

    After a refusal it is loaded once more, with a log of the verifier's last steps; this is
    skipped after E2BIG, because that log has a million steps. Needs the capabilities to load
    programs. Call it in a child process, because it may crash.
    """
    if isinstance(library, Unknown):
        return library
    try:
        if is_iproute2_format(raw):
            return load_iproute2_object(
                parse_iproute2_object(raw), name, only, partial(_program_type_for_section, library)
            )
        content = patch_object_for_libbpf(raw)
    except ValueError as error:
        return Unknown(str(error))
    first = _load_with_libbpf(library, content, name, only, _BRIEF)
    if isinstance(first, _NotOpened):
        with suppress(ValueError):  # an old libbpf cannot parse everything in newer objects
            return load_iproute2_object(
                parse_iproute2_object(raw), name, only, partial(_program_type_for_section, library)
            )
        first = Unknown(first.why)
    if not isinstance(first, RefusedProgram) or first.error == _TOO_LARGE:
        return first
    again = _load_with_libbpf(library, content, name, only, _USUAL)
    return again if isinstance(again, RefusedProgram) else _explain_other_result(again)


def _explain_other_result(again: Accepted | Unknown) -> Unknown:
    if isinstance(again, Accepted):
        return Unknown("it was refused, but accepted on a second try")
    return Unknown(again.why)


def _program_type_for_section(library: ctypes.CDLL, section: str) -> Kind | None:
    """Return the type of the programs of a section; None if libbpf does not know it."""
    kind, attached = _INT(), _INT()
    for name in (section, f"{_CGROUP}{section}"):
        places = ctypes.byref(kind), ctypes.byref(attached)
        if not library.libbpf_prog_type_by_name(name.encode(), *places):
            return kind.value, attached.value
    return None


def _load_with_libbpf(
    library: ctypes.CDLL, content: bytes, name: str, only: frozenset[str], log_level: int
) -> Accepted | RefusedProgram | Unknown:
    with _capture_libbpf_warnings(library) as lines:
        options = _BpfObjectOpenOpts(ctypes.sizeof(_BpfObjectOpenOpts), name.encode())
        object_ = library.bpf_object__open_mem(content, len(content), ctypes.byref(options))
        problem = library.libbpf_get_error(object_)
        if problem:
            return _NotOpened(
                f"libbpf cannot open it: {_last_libbpf_error_message(lines, problem)}"
            )
        try:
            _select_programs_to_load(library, object_, only)
            why = _adapt_object_for_load_test(library, object_, name, log_level)
            if why:
                return Unknown(why)
            if library.bpf_object__load(object_):
                return parse_libbpf_failure_log(lines, _NAMES)
            return Accepted(programs=tuple(_iter_accepted_programs(library, object_)))
        finally:
            library.bpf_object__close(object_)


def _select_programs_to_load(library: ctypes.CDLL, object_: int, only: frozenset[str]) -> None:
    """Disable the programs that are not in `only`, unless it is empty."""
    for program in _iterate_programs_or_maps(library, "programs", object_) if only else ():
        is_wanted = library.bpf_program__name(program).decode(errors="replace") in only
        library.bpf_program__set_autoload(program, is_wanted)


def _adapt_object_for_load_test(
    library: ctypes.CDLL, object_: int, name: str, log_level: int
) -> str:
    """Set types that libbpf does not know, remove pin paths, and make tables small."""
    for program in _iterate_programs_or_maps(library, "programs", object_):
        if hasattr(library, "bpf_program__set_log_level"):  # from 0.7 on
            library.bpf_program__set_log_level(_POINTER(program), log_level)
        if not library.bpf_program__get_type(program):
            section = library.bpf_program__section_name(program).decode(errors="replace")
            kind = _TYPES.get(section.partition("/")[0])
            if kind is None:
                return f"programs of section «{section}» are not known"
            # The tail calls of an XDP program are in `tc/` sections in some versions.
            is_xdp = kind == _SCHED_CLS and name.endswith(XDP_OBJECT)
            library.bpf_program__set_type(program, XDP if is_xdp else kind)
    for map_ in _iterate_programs_or_maps(library, "maps", object_):
        library.bpf_map__set_pin_path(map_, None)
        if library.bpf_map__type(map_) in TABLES:
            entries = min(library.bpf_map__max_entries(map_), ENTRIES)
            library.bpf_map__set_max_entries(map_, entries)
    return ""


def _iter_accepted_programs(library: ctypes.CDLL, object_: int) -> Iterator[AcceptedProgram]:
    for program in _iterate_programs_or_maps(library, "programs", object_):
        if not library.bpf_program__autoload(program):
            continue
        info = read_object_info_by_fd(bpf, PROGRAMS, library.bpf_program__fd(program))
        yield AcceptedProgram(
            name=library.bpf_program__name(program).decode(errors="replace"),
            tag=program_tag(info),
            verified_instructions=verified_instruction_count(info),
        )


def _iterate_programs_or_maps(library: ctypes.CDLL, what: str, object_: int) -> Iterator[int]:
    newer, older = _RENAMED[what]
    function, place = newer if hasattr(library, newer[0]) else older
    next_item = getattr(library, function)
    next_item.restype, next_item.argtypes = _POINTER, (_POINTER, _POINTER)
    item = next_item(*(object_, None) if place == 0 else (None, object_))
    while item:
        yield item
        item = next_item(*(object_, item) if place == 0 else (item, object_))


@contextmanager
def _capture_libbpf_warnings(library: ctypes.CDLL) -> Iterator[list[str]]:
    """Collect the lines of libbpf's warnings; keep only both ends of a long message."""
    lines: list[str] = []
    callback = _Print(_make_callback_to_collect_warnings(lines))
    before = library.libbpf_set_print(ctypes.cast(callback, _POINTER))
    try:
        yield lines
    finally:
        library.libbpf_set_print(before)


def _make_callback_to_collect_warnings(collected: list[str]) -> Callable[[int, bytes, Any], int]:
    libc = ctypes.CDLL(None)
    libc.vsnprintf.argtypes = (_POINTER, ctypes.c_size_t, _TEXT, _POINTER)
    buffer = mmap.mmap(-1, _MAX_MESSAGE)  # unused pages need no memory
    place = ctypes.addressof(ctypes.c_char.from_buffer(buffer))

    def collect(level: int, template: bytes, arguments: Any) -> int:
        if level == _WARNINGS:
            size = min(libc.vsnprintf(place, _MAX_MESSAGE, template, arguments), _MAX_MESSAGE - 1)
            lines = buffer[: max(size, 0)].decode(errors="replace").splitlines()
            collected.extend(lines[:_FIRST_LINES])
            collected.extend(lines[_FIRST_LINES:][-_LAST_LINES:])
        return 0

    return collect


def _last_libbpf_error_message(lines: list[str], problem: int) -> str:
    filled = [line.removeprefix("libbpf: ") for line in lines if line.strip()]
    return filled[-1] if filled else os.strerror(abs(problem))
