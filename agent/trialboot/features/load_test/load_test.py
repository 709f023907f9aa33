"""The load test: loads a CNI's kept programs into another kernel.

Each object is loaded whole, in a process of its own that may hang or die. Only a refusal counts
against the kernel, no other failure.
"""

import json
import re
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from typing import Final, TypeAlias

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.errors import HostError
from trialboot.core.record_codec import parse_record, to_json_value
from trialboot.features.load_test import bpf_object_store, libbpf
from trialboot.features.load_test.kernel_feature_probes import run_feature_probes
from trialboot.features.load_test.loaded_programs import read_loaded_programs
from trialboot.features.load_test.rules.programs_in_use import LoadedProgram
from trialboot.features.load_test.rules.result import (
    Accepted,
    KeptObjectsManifest,
    KernelFeatureProbe,
    LoadTestResults,
    ObjectLoadResult,
    RefusedProgram,
    why_no_objects_kept,
    why_refusal_would_be_inconclusive,
)
from trialboot.features.load_test.stored_load_test import (
    read_running_kernel,
    were_objects_tested_on_kernel,
)
from trialboot.host import child_process
from trialboot.host.files import reraise_oserror_as
from trialboot.host.host import Host

MANIFEST: Final = bpf_object_store.MANIFEST
Result: TypeAlias = Accepted | RefusedProgram | Unknown
Load: TypeAlias = Callable[[bytes, str, frozenset[str]], Result]
"""Loads an object (content, name), or only the named programs of it."""

_SECONDS_PER_OBJECT: Final = 20.0
_MEMORY: Final = 2 << 30  # address space of the process that loads
_MIN_AVAILABLE_MIB: Final = 512
_MEM_AVAILABLE: Final = re.compile(r"^MemAvailable: +(\d+) kB$", re.MULTILINE)


def _read_loaded_programs_or_raise() -> tuple[LoadedProgram, ...]:
    with reraise_oserror_as(HostError, "the loaded programs cannot be listed"):
        return read_loaded_programs()


@dataclass(frozen=True, slots=True)
class KernelCalls:
    """The calls to the running kernel; tests replace them."""

    load: Load
    probe: Callable[[Host], tuple[KernelFeatureProbe, ...]] = run_feature_probes
    loaded: Callable[[], Iterable[LoadedProgram]] = _read_loaded_programs_or_raise


def load_object_in_child_process(
    content: bytes,
    name: str,
    only: frozenset[str] = frozenset(),
    *,
    seconds: float = _SECONDS_PER_OBJECT,
) -> Result:
    """Load an object, or `only` some of its programs, in a child process.

    Returns Unknown if the child dies or takes too long.
    """
    library = libbpf.load_libbpf()

    def load() -> bytes:
        tried = ObjectLoadResult(
            name=name, digest="", result=libbpf.try_load_object(content, name, library, only)
        )
        return json.dumps(to_json_value(tried)).encode()

    try:
        answer = child_process.call_in_child_process(load, seconds=seconds, memory=_MEMORY)
        return parse_record(ObjectLoadResult, json.loads(answer)).result
    except (HostError, ValueError) as error:
        return Unknown(str(error))


THIS_KERNEL: Final = KernelCalls(load_object_in_child_process)


def run_load_test(
    host: Host, *, seconds: float, ask: KernelCalls = THIS_KERNEL
) -> LoadTestResults:
    """Load the kept objects into this kernel, for at most `seconds`. Raises `HostError`."""
    began = host.monotonic()
    boot, running = host.boot_id(), read_running_kernel(host)
    manifest = MANIFEST.load(host)
    if not isinstance(manifest, KeptObjectsManifest):
        return LoadTestResults(
            boot=boot, release=running.release, not_needed=why_no_objects_kept(manifest)
        )
    if were_objects_tested_on_kernel(manifest, running):
        why = "the kernel is the one that they were tried on"
        return LoadTestResults(boot=boot, release=running.release, not_needed=why)
    load = with_deadline_and_memory_check(host, began + seconds, ask.load)
    probes = ask.probe(host)
    tried = []
    for kept in manifest.objects:
        used = frozenset(program.name for program in kept.used)
        content = why_refusal_would_be_inconclusive(kept) or bpf_object_store.read_stored_object(
            host, kept.digest
        )
        result = content if isinstance(content, Unknown) else load(content, kept.name, used)
        tried.append(ObjectLoadResult(name=kept.name, digest=kept.digest, result=result))
    return LoadTestResults(
        boot=boot, release=running.release, objects=tuple(tried), probes=probes,
        seconds=round(host.monotonic() - began, 3),
    )  # fmt: skip


def with_deadline_and_memory_check(host: Host, until: float, load: Load) -> Load:
    """Return a function that calls `load` only while there is time and enough memory."""

    def load_if_resources_allow(content: bytes, name: str, only: frozenset[str]) -> Result:
        if host.monotonic() > until:
            return Unknown("the time for the load test was up before its turn")
        if _available_memory_mib(host) < _MIN_AVAILABLE_MIB:
            return Unknown(f"less than {_MIN_AVAILABLE_MIB} MiB of memory are available")
        return load(content, name, only)

    return load_if_resources_allow


def _available_memory_mib(host: Host) -> int:
    """Return MemAvailable in MiB; 0 if it cannot be read."""
    try:
        match = _MEM_AVAILABLE.search(host.read_text("/proc/meminfo"))
    except HostError:
        return 0
    return int(match[1]) >> 10 if match else 0
