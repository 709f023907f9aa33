"""Finds which programs of its compiled objects a CNI has loaded; only these matter.

Cilium leaves objects from earlier settings behind, compiles one that is never loaded
(`bpf_alignchecker.o`), and does not load the tail calls that its settings never reach. Other CNIs
ship an object for each combination of settings, and many of those share programs. The load test
has no time to load them all.
"""

from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass
from typing import Final

from trialboot.core.sample.cni_profiles import PROGRAMS, bpf_program_owner
from trialboot.features.load_test.rules.result import Accepted, KeptBpfObject

XDP: Final = 6  # BPF_PROG_TYPE_XDP
XDP_OBJECT: Final = "bpf_xdp.o"
_NETWORK_TYPES: Final = frozenset({3, XDP, 9, 18})  # tc, XDP, sockets of a cgroup, their addresses
_ENTRIES: Final = frozenset(PROGRAMS)
"""Entry points: unless one of them is attached, no other program of the object is reached."""
_TAIL_CALL: Final = ("tail_", "__")
"""Prefixes of programs that only other programs call, such as `__send_drop_notify`."""
_POD_PROGRAMS: Final = frozenset({"cil_from_container", "handle_xgress"})
"""Programs that are loaded only while there are pods (cilium/cilium: bpf/bpf_lxc.c, 1.10 on)."""


@dataclass(frozen=True, slots=True, kw_only=True)
class LoadedProgram:
    """A program that is loaded now."""

    kind: int
    """BPF_PROG_TYPE_*."""
    name: str
    """Empty if its loader gave it none."""
    tag: str
    is_cut: bool = False
    """Only the first characters of the name are known."""


def programs_of_objects_with_entry_point(objects: Iterable[Collection[str]]) -> frozenset[str]:
    """Return the programs of those objects that have a known entry point."""
    return frozenset(name for names in objects if _ENTRIES.intersection(names) for name in names)


def find_programs_in_use(
    object_name: str,
    declared: Collection[str],
    loaded: Collection[LoadedProgram],
    claimed: Collection[str] = (),
) -> frozenset[str] | None:
    """Return which of the programs that an object declares are loaded.

    An object without a known entry point is in use only if a program of its own is loaded: a name
    that is `claimed` by another object proves nothing.

    None if that cannot be determined: a program has no name, there is no pod, or the object has a
    program that may be loaded only for a moment.
    """
    is_xdp = object_name.endswith(XDP_OBJECT)
    alike = [one for one in loaded if (one.kind == XDP) is is_xdp]
    if any(one.kind in _NETWORK_TYPES and not one.name for one in alike):
        return None
    whole = {one.name for one in alike if not one.is_cut}
    cut = tuple({one.name for one in alike if one.is_cut})
    found = frozenset(name for name in declared if name in whole or name.startswith(cut))
    entries = _ENTRIES.intersection(declared) or {
        name for name in declared if not name.startswith(_TAIL_CALL) and name not in claimed
    }
    if not entries & found:
        found = frozenset()  # other objects have tail calls of the same names
    if found or not any(map(_may_be_loaded_on_demand, declared)):
        return found
    return None


def _may_be_loaded_on_demand(program: str) -> bool:
    """Return whether a program may be needed that is not loaded now."""
    return program in _POD_PROGRAMS or (
        bpf_program_owner(program) != "other" and program not in _ENTRIES
    )


# --- the fewest objects that hold them ----------------------------------------------------------


def select_objects_for_used_programs(
    objects: Sequence[KeptBpfObject],
) -> tuple[KeptBpfObject, ...]:
    """Return a small set of objects that hold all programs in use, those with the most first.

    Objects that were compiled on this node are always kept, and come before the others, because
    their constants differ too. The same goes for an object whose programs in use are not known.
    """
    optional = [one for one in objects if one.used and one.shipped]
    chosen = _select_objects_greedily(optional)
    for one in sorted(chosen, key=_count_unused_programs, reverse=True):
        others = [other for other in chosen if other is not one]
        if _collect_tags_of_used_programs([one]) <= _collect_tags_of_used_programs(others):
            chosen = others
    kept = [one for one in optional if one in chosen]
    kept.sort(key=lambda one: len(one.used), reverse=True)
    return (*(one for one in objects if one not in optional), *kept)


def _select_objects_greedily(objects: Sequence[KeptBpfObject]) -> list[KeptBpfObject]:
    """Choose the object that holds most of the missing programs, until none is missing.

    In a tie, the object with the fewest unused programs wins.
    """
    chosen: list[KeptBpfObject] = []
    missing = _collect_tags_of_used_programs(objects)
    while missing:
        best = max(
            objects,
            key=lambda one: (
                len(_collect_tags_of_used_programs([one]) & missing),
                -_count_unused_programs(one),
            ),
        )
        chosen.append(best)
        missing -= _collect_tags_of_used_programs([best])
    return chosen


def _collect_tags_of_used_programs(objects: Iterable[KeptBpfObject]) -> set[str]:
    """Return the tags of the programs in use: variants share names, not instructions."""
    return {program.tag for one in objects for program in one.used}


def _count_unused_programs(kept: KeptBpfObject) -> int:
    """Return how many of its programs are not in use: none, if the CNI has loaded this object."""
    programs = kept.control.programs if isinstance(kept.control, Accepted) else ()
    return len(programs) - len(kept.used)
