"""Reads which eBPF programs are loaded, with their full names where these are known.

The kernel truncates a name to 15 characters. The full name is in the program's BTF, if its loader
supplied one (Documentation/bpf/btf.rst), as Cilium does from 1.14 on.
"""

import struct
from functools import cache

from trialboot.core.sample.cni_profiles import KERNEL_KEEPS
from trialboot.features.load_test.rules.bpf_elf import read_c_string
from trialboot.features.load_test.rules.btf import parse_btf_types
from trialboot.features.load_test.rules.programs_in_use import LoadedProgram
from trialboot.host.kernel import bpf


def read_loaded_programs(syscall: bpf.Syscall = bpf.bpf) -> tuple[LoadedProgram, ...]:
    """Return all programs that are loaded now. Raises `OSError`."""
    names = cache(lambda btf: _read_btf_names_by_type_id(bpf.read_btf(syscall, btf) or b""))
    programs = []
    for id_ in bpf.iter_object_ids(syscall, bpf.PROGRAMS):
        info = bpf.read_object_info_by_id(syscall, bpf.PROGRAMS, id_)
        if info is None:
            continue
        name = whole = bpf.program_name(info)
        if len(name) == KERNEL_KEEPS:
            btf, type_ = bpf.read_btf_id_and_entry_function_type(syscall, id_) or (None, 0)
            whole = names(btf).get(type_, "") if btf else ""
        kind, tag = bpf.program_type_from_info(info), bpf.program_tag(info)
        is_cut = bool(name) and not whole
        programs.append(LoadedProgram(kind=kind, name=whole or name, tag=tag, is_cut=is_cut))
    return tuple(programs)


def _read_btf_names_by_type_id(types: bytes) -> dict[int, str]:
    try:
        found, strings = parse_btf_types(types, 0)
    except (ValueError, struct.error):
        return {}
    return {
        number: read_c_string(types, strings + one.name_at) for number, one in enumerate(found)
    }
