"""Reads all eBPF objects of the host, for people and metrics: programs, maps, links and pins.

It runs once for each verification: unlike `readers.ebpf` it asks the kernel for every object.
Layouts: linux/bpf.h.
"""

import os
import re
import struct
from collections import Counter
from collections.abc import Iterable, Iterator
from contextlib import suppress
from itertools import islice
from pathlib import Path
from typing import Final

from trialboot.core.basic_host_facts import BpfVerifierCost, Unknown
from trialboot.core.sample.cni_profiles import classify_pod_link
from trialboot.core.sample.network_facts import BpfObjects
from trialboot.host.host import Host
from trialboot.host.kernel import bpf

MAX_PINS: Final = 10_000
_MAX_PROGRAMS: Final = 10
_PINS: Final = "/sys/fs/bpf"
_WORD: Final = re.compile(r"[0-9A-Za-z]+")
_NUMBER: Final = re.compile(r"[0-9a-f]{8,}|[0-9]+")
_LINK_TYPES: Final = (
    "unspecified", "raw_tracepoint", "tracing", "cgroup", "iter", "netns", "xdp", "perf_event",
    "kprobe_multi", "struct_ops", "netfilter", "tcx", "uprobe_multi", "netkit", "sockmap",
)  # fmt: skip


def read_bpf_objects(host: Host, *, syscall: bpf.Syscall = bpf.bpf) -> BpfObjects | Unknown:
    """Read all programs, maps and links of the host, and the pins in its bpffs."""
    try:
        programs = list(_iter_object_infos(syscall, bpf.PROGRAMS))
        return BpfObjects(
            programs=len(programs),
            largest=_largest_programs(programs),
            maps=_count_by_name(
                map(
                    bpf.read_map_name_without_numeric_suffix, _iter_object_infos(syscall, bpf.MAPS)
                )
            ),
            links=_count_by_name(
                map(_parse_bpf_link_type, _iter_object_infos(syscall, bpf.LINKS))
            ),
            pins=_read_normalized_pin_paths(host.path(_PINS)),
        )
    except OSError as error:
        return Unknown(f"{error.filename}: {error.strerror}")


def _largest_programs(programs: Iterable[bytes]) -> tuple[BpfVerifierCost, ...]:
    """Return the programs with the most instructions to verify, the largest first.

    Of programs with the same name, such as those of all pods, only the largest counts.
    """
    sizes: dict[str, int] = {}
    for info in programs:
        name = bpf.program_name(info)
        sizes[name] = max(bpf.verified_instruction_count(info), sizes.get(name, 0))
    largest = sorted(sizes.items(), key=lambda item: (-item[1], item[0]))[:_MAX_PROGRAMS]
    return tuple(BpfVerifierCost(program=name, verified_instructions=n) for name, n in largest)


def normalize_pin_path(path: str) -> str:
    """Replace the parts that a reboot renumbers by `*`: pods' interfaces, numbers, hashes."""
    return _WORD.sub(lambda word: classify_pod_link(word[0]) or _NUMBER.sub("*", word[0]), path)


def _iter_object_infos(syscall: bpf.Syscall, kind: bpf.ObjectKind) -> Iterator[bytes]:
    return filter(
        None,
        (
            bpf.read_object_info_by_id(syscall, kind, id_)
            for id_ in bpf.iter_object_ids(syscall, kind)
        ),
    )


def _count_by_name(names: Iterable[str]) -> tuple[tuple[str, int], ...]:
    return tuple(sorted(Counter(names).items()))


def _parse_bpf_link_type(info: bytes) -> str:
    (number,) = struct.unpack_from("=I", info)
    return _LINK_TYPES[number] if number < len(_LINK_TYPES) else f"type {number}"


def _read_normalized_pin_paths(folder: Path) -> tuple[str, ...]:
    """Return the classes of the pins among at most `MAX_PINS` entries of the bpffs."""
    entries = list(islice(_walk_folder(folder), MAX_PINS + 1))
    paths = (os.path.relpath(path, folder) for path, is_folder in entries if not is_folder)
    names = (os.fsencode(path).decode(errors="replace") for path in paths)
    pins = {normalize_pin_path(f"{_PINS}/{name}") for name in names}
    if len(entries) > MAX_PINS:
        pins.add(f"... and what is beyond {MAX_PINS} entries")
    return tuple(sorted(pins))


def _walk_folder(folder: Path) -> Iterator[tuple[str, bool]]:
    """Yield the path of everything below a folder, and whether it is a folder."""
    waiting = [os.fspath(folder)]
    while waiting:
        with suppress(FileNotFoundError), os.scandir(waiting.pop()) as entries:
            for entry in entries:
                is_folder = entry.is_dir(follow_symlinks=False)
                yield entry.path, is_folder
                if is_folder:
                    waiting.append(entry.path)
