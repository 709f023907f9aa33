"""Keeps the CNI's compiled programs for the load test, with their results on this kernel."""

import hashlib
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.sample.cni_profiles import PROFILES, bpf_program_owner
from trialboot.features.load_test import bpf_object_store
from trialboot.features.load_test.load_test import (
    MANIFEST,
    THIS_KERNEL,
    KernelCalls,
    Load,
    Result,
    with_deadline_and_memory_check,
)
from trialboot.features.load_test.read_cni_programs import CompiledObject, read_compiled_objects
from trialboot.features.load_test.rules.bpf_elf import read_program_names
from trialboot.features.load_test.rules.programs_in_use import (
    LoadedProgram,
    find_programs_in_use,
    programs_of_objects_with_entry_point,
    select_objects_for_used_programs,
)
from trialboot.features.load_test.rules.result import (
    Accepted,
    KeptBpfObject,
    KeptObjectsManifest,
    RefusedProgram,
)
from trialboot.features.load_test.stored_load_test import (
    read_running_kernel,
    were_objects_tested_on_kernel,
)
from trialboot.host.host import Host


@dataclass(frozen=True, slots=True)
class _ObjectUsage:
    """An object, and which of its programs are loaded now."""

    object: CompiledObject
    digest: str
    only: frozenset[str] | None
    """None if that cannot be determined; then all programs count."""


def keep_objects_for_load_test(
    host: Host, *, seconds: float, ask: KernelCalls = THIS_KERNEL
) -> KeptObjectsManifest:
    """Keep only the objects that the next load test needs, because its time is limited.

    Call this on a boot whose verdict is sound. Raises `HostError` and `StoreError`.
    """
    running, loaded = read_running_kernel(host), tuple(ask.loaded())
    before = MANIFEST.load(host)
    known = before.objects if isinstance(before, KeptObjectsManifest) else ()
    there, left_out = read_compiled_objects(host)
    found = list(_pair_objects_with_programs_in_use(host, there, known, loaded))
    seen = hashlib.sha256(
        "\n".join(sorted(map(_format_object_for_manifest_hash, found))).encode(
            errors="surrogateescape"
        )
    )
    tags = frozenset(one.tag for one in loaded)
    controls: dict[str, KeptBpfObject] = {}
    if isinstance(before, KeptObjectsManifest) and were_objects_tested_on_kernel(before, running):
        shipped = {program.tag for one in known if one.shipped for program in one.used}
        is_same = before.seen == seen.hexdigest() and shipped <= tags
        are_whole = all(
            isinstance(bpf_object_store.read_stored_object(host, one.digest), bytes)
            for one in known
        )
        is_same &= before.cnis_without_objects == _find_cnis_without_objects(known, loaded)
        if is_same and are_whole and select_objects_for_used_programs(known) == known:
            return before
        controls = {one.digest: one for one in known}
    by_digest: dict[str, _ObjectUsage] = {}
    for one in found:
        by_digest.setdefault(one.digest, one)
    load = with_deadline_and_memory_check(host, host.monotonic() + seconds, ask.load)
    used = tuple(_store_and_try_objects_in_use(host, by_digest.values(), controls, load, tags))
    kept = select_objects_for_used_programs(used)
    reasons = {
        "objects that the CNI does not use": len(by_digest) - len(used),
        "objects whose programs in use others hold too": len(used) - len(kept),
    }
    manifest = KeptObjectsManifest(
        boot=host.boot_id(), release=running.release, version=running.version,
        seen=seen.hexdigest(), objects=kept, probes=ask.probe(host),
        left_out=(*left_out, *(f"{count} {why}" for why, count in reasons.items() if count)),
        cnis_without_objects=_find_cnis_without_objects(kept, loaded),
    )  # fmt: skip
    MANIFEST.save(host, manifest)
    bpf_object_store.delete_objects_except(host, {one.digest for one in kept})
    return manifest


def _find_cnis_without_objects(
    kept: Sequence[KeptBpfObject], loaded: Iterable[LoadedProgram]
) -> tuple[str, ...]:
    """Return the CNIs that have loaded programs and should have objects, if none is kept."""
    owners = {bpf_program_owner(program.name) for program in loaded}
    return () if kept else tuple(x.name for x in PROFILES if x.objects and x.name in owners)


def _format_object_for_manifest_hash(found: _ObjectUsage) -> str:
    """Return an object's line in the hash `KeptObjectsManifest.seen`, which detects changes."""
    return " ".join((found.object.name, found.digest, *sorted(found.only or ())))


# --- which objects are there, and in use ---------------------------------------------------------


def _pair_objects_with_programs_in_use(
    host: Host,
    there: Sequence[CompiledObject],
    known: Sequence[KeptBpfObject],
    loaded: Sequence[LoadedProgram],
) -> Iterator[_ObjectUsage]:
    """Yield the objects that are there, each with its programs in use.

    While the agent recompiles, some are empty, truncated or missing; the kept copies replace them.
    So they do for the objects in the image of an agent that has stopped, as in a shutdown.
    """
    used = {one.digest: frozenset(program.name for program in one.used) for one in known}
    wholes = [
        one if one.shipped else _use_kept_copy_if_truncated(host, one, known) for one in there
    ]
    compiled = (_read_declared_program_names(one.content) for one in wholes if not one.shipped)
    claimed = programs_of_objects_with_entry_point(compiled)
    for whole in wholes:
        digest = hashlib.sha256(whole.content).hexdigest()
        only = _find_loaded_programs_in_object(whole, loaded, claimed)
        if only is None and not whole.shipped:  # perhaps it was known before
            only = used.get(digest) or None
        yield _ObjectUsage(whole, digest, only)
    names = {_file_name(one.name) for one in there}
    missing = [one for one in known if not one.shipped and _file_name(one.name) not in names]
    for kept in missing:
        content = bpf_object_store.read_stored_object(host, kept.digest)
        if isinstance(content, bytes):
            gone = CompiledObject(kept.name, content, shipped=False)
            if only := _find_loaded_programs_in_object(gone, loaded, claimed):
                yield _ObjectUsage(gone, kept.digest, only)
    yield from _kept_objects_of_stopped_agents(host, there, known)


def _kept_objects_of_stopped_agents(
    host: Host, there: Sequence[CompiledObject], known: Sequence[KeptBpfObject]
) -> Iterator[_ObjectUsage]:
    running = {one.name.partition(":")[0] for one in there if one.shipped}
    for kept in known:
        if kept.shipped and kept.name.partition(":")[0] not in running:
            content = bpf_object_store.read_stored_object(host, kept.digest)
            if isinstance(content, bytes):
                gone = CompiledObject(kept.name, content, shipped=True)
                yield _ObjectUsage(gone, kept.digest, None)


def _use_kept_copy_if_truncated(
    host: Host, one: CompiledObject, known: Sequence[KeptBpfObject]
) -> CompiledObject:
    """Return an object or, if it is incomplete, the kept copy of its last complete version."""
    if _read_declared_program_names(one.content):
        return one
    for kept in known:
        content = (
            bpf_object_store.read_stored_object(host, kept.digest)
            if kept.name == one.name
            else b""
        )
        if isinstance(content, bytes) and _read_declared_program_names(content):
            return replace(one, content=content)
    return one


def _find_loaded_programs_in_object(
    one: CompiledObject, loaded: Sequence[LoadedProgram], claimed: frozenset[str]
) -> frozenset[str] | None:
    """Return which programs of an object are loaded; None if that cannot be determined."""
    names = frozenset() if one.shipped else _read_declared_program_names(one.content)
    return find_programs_in_use(one.name, names, loaded, claimed) if names else None


def _read_declared_program_names(content: bytes) -> frozenset[str]:
    """Return the names of the programs in an object; empty if it is incomplete."""
    try:
        return read_program_names(content)
    except ValueError:
        return frozenset()


def _file_name(path: str) -> str:
    return path.rpartition("/")[2]


# --- their results on this kernel ----------------------------------------------------------------


def _store_and_try_objects_in_use(
    host: Host,
    found: Iterable[_ObjectUsage],
    controls: Mapping[str, KeptBpfObject],
    load: Load,
    tags: frozenset[str],
) -> Iterator[KeptBpfObject]:
    """Store each object that is in use, and load it, unless `controls` has its result already.

    Objects in an agent's image share program names, so their programs are identified by tag.
    """
    for one in found:
        if one.only is not None and not one.only:
            continue
        content, shipped = one.object.content, one.object.shipped
        only = one.only or frozenset()
        control = _find_reusable_load_result(controls.get(one.digest), only)
        if control is None:
            control = load(content, one.object.name, only)
        programs = control.programs if isinstance(control, Accepted) else ()
        used = tuple(p for p in programs if (p.tag in tags if shipped else p.name in only))
        if used or not shipped:
            bpf_object_store.store_object(host, content)
            yield KeptBpfObject(
                name=one.object.name, digest=one.digest, size=len(content), shipped=shipped,
                control=control, used=used,
            )  # fmt: skip


def _find_reusable_load_result(
    before: KeptBpfObject | None, only: frozenset[str]
) -> Result | None:
    """Return this kernel's earlier result for these programs; None if not all were tried."""
    if before is None or isinstance(before.control, Unknown):
        return None
    if isinstance(before.control, RefusedProgram):
        return before.control if not only or before.control.program in only else None
    was_whole = before.shipped or not before.used
    names = {program.name for program in before.control.programs}
    return before.control if was_whole or (only and only <= names) else None
