"""Loads eBPF objects in iproute2's format into the kernel with bpf(2), and unloads them again.

Nothing is attached or pinned, and each object gets maps of its own. The tail calls are loaded but
not added to their maps, because the verifier checks each program separately.
"""

import errno
import os
import re
import resource
import struct
from collections.abc import Callable
from contextlib import ExitStack, suppress
from typing import Final, TypeAlias

from trialboot.core.basic_host_facts import Unknown
from trialboot.features.load_test.rules.iproute2_object import (
    READ_ONLY,
    BpfMapSpec,
    BpfProgramCode,
    ParsedBpfObject,
)
from trialboot.features.load_test.rules.libbpf_log import classify_load_failure
from trialboot.features.load_test.rules.programs_in_use import XDP, XDP_OBJECT
from trialboot.features.load_test.rules.result import Accepted, AcceptedProgram, RefusedProgram
from trialboot.host.kernel.bpf import (
    PROGRAMS,
    ProgramRefusedError,
    bpf,
    create_map,
    load_program,
    program_tag,
    read_object_info_by_fd,
    set_first_map_value,
    verified_instruction_count,
)

Kind: TypeAlias = tuple[int, int]
"""BPF_PROG_TYPE_* and the BPF_* expected attach type."""

TABLES: Final = frozenset({1, 5, 9, 10, 11})  # hash, per CPU, LRU of both, LPM trie
ENTRIES: Final = 1024
"""The maximum entries of a table: its size costs memory, and the verifier does not check it."""

_SCHED_CLS: Final = 3
_TAIL_CALL: Final = re.compile(r"\d+/.*", re.ASCII)
_MAPS_OF_MAPS: Final = frozenset({12, 13})  # array and hash of maps
_ANY_INNER: Final = BpfMapSpec(kind=2, key=4, value=1 << 19, entries=1)
"""The inner map if the object defines none: Cilium's agent creates these maps beforehand."""
_MAP, _VALUE = 1, 2  # BPF_PSEUDO_MAP_FD, BPF_PSEUDO_MAP_VALUE
_STEPS, _BRIEF = 1, 4  # log levels: each step; only the result
_LOG_BYTES: Final = {_STEPS: 16 << 20, _BRIEF: 1 << 20}
_INTERNAL: Final = {524: "ENOTSUPP"}  # a kernel-internal errno that the verifier returns


class _MapError(Exception):
    """A map could not be created, which says nothing about the programs."""


def load_iproute2_object(
    found: ParsedBpfObject, name: str, only: frozenset[str], kind_of: Callable[[str], Kind | None]
) -> Accepted | RefusedProgram | Unknown:
    """Load the programs of an object, or `only` some; stop at the first that is not accepted.

    `name` is its file name, which determines the type of its tail calls; `kind_of` returns the
    types of other sections. Call it in a child process, because it lifts the limit on locked
    memory.
    """
    with suppress(OSError, ValueError):  # Linux counts maps as locked memory up to 5.10
        resource.setrlimit(resource.RLIMIT_MEMLOCK, (resource.RLIM_INFINITY,) * 2)
    with ExitStack() as opened:
        made: dict[int, int] = {}
        programs = []
        for code in found.programs:
            if only and code.name not in only:
                continue
            try:
                instructions = _relocate_map_references(found, code, made, opened)
            except _MapError as error:
                return Unknown(str(error))
            kind = _determine_program_type(code.section, name, kind_of)
            result = _load_program_with_retry(code, instructions, kind, found.licence)
            if not isinstance(result, AcceptedProgram):
                return result
            programs.append(result)
        return Accepted(programs=tuple(programs))


def _determine_program_type(
    section: str, name: str, kind_of: Callable[[str], Kind | None]
) -> Kind:
    """Return the type of a program; programs that share a tail call map have the same type."""
    of_object = XDP if name.endswith(XDP_OBJECT) else _SCHED_CLS
    known = None if _TAIL_CALL.fullmatch(section) else kind_of(section)
    return known if known and known[0] not in (XDP, _SCHED_CLS) else (of_object, 0)


def _relocate_map_references(
    found: ParsedBpfObject, code: BpfProgramCode, made: dict[int, int], opened: ExitStack
) -> bytes:
    """Return the instructions with map descriptors filled in; create the maps as needed."""
    instructions = bytearray(code.instructions)
    for one in code.references:
        if one.map not in made:
            made[one.map] = _create_bpf_map(found.maps[one.map], opened)
        source = _MAP if one.offset is None else _VALUE
        instructions[one.at + 1] = instructions[one.at + 1] & 15 | source << 4
        struct.pack_into("<i", instructions, one.at + 4, made[one.map])
        struct.pack_into("<I", instructions, one.at + 12, one.offset or 0)
    return bytes(instructions)


def _create_bpf_map(wanted: BpfMapSpec, opened: ExitStack) -> int:
    inner = wanted.inner or (_ANY_INNER if wanted.kind in _MAPS_OF_MAPS else None)
    entries = min(wanted.entries, ENTRIES) if wanted.kind in TABLES else wanted.entries
    try:
        descriptor = create_map(
            bpf, wanted.kind, key=wanted.key, value=wanted.value, entries=max(entries, 1),
            flags=wanted.flags, inner=_create_bpf_map(inner, opened) if inner else 0,
        )  # fmt: skip
        opened.callback(os.close, descriptor)
        if wanted.content:
            frozen = bool(wanted.flags & READ_ONLY)
            set_first_map_value(bpf, descriptor, wanted.content, freeze=frozen)
    except OSError as error:
        why = f"a map of type {wanted.kind} was not made: {error.strerror}"
        raise _MapError(why) from error
    return descriptor


def _load_program_with_retry(
    code: BpfProgramCode, instructions: bytes, kind: Kind, licence: bytes
) -> AcceptedProgram | RefusedProgram | Unknown:
    """Load a program and unload it.

    After a refusal it is loaded once more, with a log of the verifier's steps; this is skipped
    after E2BIG, because that log has a million steps.
    """
    first = _load_program_once(code, instructions, kind, licence, _BRIEF)
    if not isinstance(first, RefusedProgram) or first.error == "E2BIG":
        return first
    again = _load_program_once(code, instructions, kind, licence, _STEPS)
    if isinstance(again, AcceptedProgram):
        return Unknown("it was refused, but accepted on a second try")
    return again if isinstance(again, RefusedProgram) and again.error == first.error else first


def _load_program_once(
    code: BpfProgramCode, instructions: bytes, kind: Kind, licence: bytes, level: int
) -> AcceptedProgram | RefusedProgram | Unknown:
    try:
        descriptor = load_program(
            bpf, kind[0], instructions, expected_attach=kind[1], licence=licence, level=level,
            room=_LOG_BYTES[level],
        )  # fmt: skip
    except ProgramRefusedError as error:
        number = error.errno or 0
        name = errno.errorcode.get(number) or _INTERNAL.get(number, str(number))
        log = tuple(line.rstrip() for line in error.log.splitlines() if line.strip())
        return classify_load_failure(code.name, name, log, words=error.strerror or name)
    try:
        info = read_object_info_by_fd(bpf, PROGRAMS, descriptor)
    finally:
        os.close(descriptor)
    return AcceptedProgram(
        name=code.name,
        tag=program_tag(info),
        verified_instructions=verified_instruction_count(info),
    )
