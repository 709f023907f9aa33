"""Programs that are loaded count, and all where that cannot be told; few objects hold them."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from trialboot.core.basic_host_facts import Unknown
from trialboot.features.load_test.rules.programs_in_use import (
    XDP,
    LoadedProgram,
    find_programs_in_use,
    programs_of_objects_with_entry_point,
    select_objects_for_used_programs,
)
from trialboot.features.load_test.rules.result import Accepted, AcceptedProgram, KeptBpfObject

TC, CONNECT = 3, 18
LXC = ("cil_from_container", "tail_nodeport_nat_egress_ipv4", "tail_nodeport_nat_ingress_ipv6")
HOST = ("cil_from_netdev", "tail_nodeport_nat_egress_ipv4")
WIREGUARD = ("cil_to_wireguard", "tail_nodeport_nat_egress_ipv4")
DROP = "__send_drop_notify"
ENTRY = ("cil_xdp_entry", "tail_nodeport_nat_egress_ipv4")


def _loaded(name: str, kind: int = TC, *, is_cut: bool = False) -> LoadedProgram:
    return LoadedProgram(kind=kind, name=name, tag="aa", is_cut=is_cut)


@pytest.mark.parametrize(
    ("name", "declared", "loaded", "used"),
    [
        # A tail call that the settings never reach is not loaded.
        ("bpf_lxc.o", LXC, [_loaded(LXC[0]), _loaded(LXC[1])], {LXC[0], LXC[1]}),
        # The kernel has cut the names: each that begins like it may be loaded.
        ("bpf_lxc.o", LXC, [_loaded(LXC[0]), _loaded("tail_nodeport_n", is_cut=True)], set(LXC)),
        ("bpf_lxc.o", LXC, [_loaded(LXC[0]), _loaded("tail_nodeport_n")], {LXC[0]}),
        # Another object has a tail call of the same name.
        ("bpf_wireguard.o", WIREGUARD, [_loaded(HOST[0]), _loaded(HOST[1])], set()),
        ("bpf_lxc.o", LXC, [_loaded(HOST[0]), _loaded(HOST[1])], None),
        # An XDP program of an earlier setting shares names with those of tc.
        ("bpf_xdp.o", ENTRY, [_loaded(ENTRY[1])], set()),
        ("bpf_xdp.o", ENTRY, [_loaded(ENTRY[0], XDP)], {ENTRY[0]}),
        ("bpf_host.o", HOST, [_loaded(HOST[1], XDP)], set()),
        ("bpf_alignchecker.o", ("main",), [_loaded(HOST[0])], set()),
        ("bpf_alignchecker.o", HOST[1:], [_loaded(HOST[0]), _loaded(HOST[1])], set()),
        ("bpf_alignchecker.o", (DROP,), [_loaded(HOST[0]), _loaded(DROP)], set()),
        ("bpf_host.o", ("from_netdev", HOST[1]), [_loaded("from_netdev")], {"from_netdev"}),
        # Without a pod nothing of theirs is loaded, and the next pod needs it.
        ("bpf_lxc.o", LXC, [_loaded(HOST[0])], None),
        ("bpf_probe.o", ("cil_asks_the_kernel",), [_loaded(HOST[0])], None),
        # Old loaders give no names.
        ("bpf_host.o", HOST, [_loaded(HOST[0]), _loaded("")], None),
        ("bpf_host.o", HOST, [_loaded(HOST[0]), _loaded("", 2)], {HOST[0]}),
    ],
)
def test_programs_in_use_are_matched_by_name_and_type(
    name: str, declared: tuple[str, ...], loaded: list[LoadedProgram], used: set[str] | None
) -> None:
    assert find_programs_in_use(f"/var/run/cilium/state/{name}", declared, loaded) == used


def test_object_is_unused_if_its_only_loaded_program_is_also_in_another_object() -> None:
    claimed = programs_of_objects_with_entry_point([(*HOST, "notify"), ("notify", "own")])
    assert claimed == {*HOST, "notify"}
    assert find_programs_in_use("a.o", ("notify", "own"), [_loaded("notify")], claimed) == set()
    both = [_loaded("notify"), _loaded("own")]
    assert find_programs_in_use("a.o", ("notify", "own"), both, claimed) == {"notify", "own"}


def test_locally_compiled_objects_with_same_tag_are_both_kept() -> None:
    """Their constants may differ, and with them what the verifier has to look at."""
    program = AcceptedProgram(name="cil_from_container", tag="aa", verified_instructions=1)
    kept = tuple(
        KeptBpfObject(
            name=f"templates/{number}/bpf_lxc.o", digest=number, size=1, shipped=False,
            control=Accepted(programs=(program,)), used=(program,),
        )
        for number in "12"
    )  # fmt: skip
    assert select_objects_for_used_programs(kept) == kept


# --- the fewest objects ----------------------------------------------------------------------


def shipped(name: str, used: str, unused: str = "") -> KeptBpfObject:
    """Make an object with a program for each letter, all of one name."""
    programs = [
        AcceptedProgram(name="main", tag=tag, verified_instructions=1) for tag in used + unused
    ]
    return KeptBpfObject(
        name=name, digest=name, size=9, shipped=True, control=Accepted(programs=tuple(programs)),
        used=tuple(programs[: len(used)]),
    )  # fmt: skip


@pytest.mark.parametrize(
    ("objects", "kept"),
    [
        ([], []),
        ([("a", "1")], ["a"]),
        # What others hold too is left out; the one with most programs in use is the first.
        ([("a", "1"), ("b", "123"), ("c", "34"), ("d", "3")], ["b", "c"]),
        # Variants share programs with what the CNI has loaded.
        ([("debug", "12", "xyz"), ("plain", "12", ""), ("fib", "12", "x")], ["plain"]),
        # The one with most programs is not needed beside the others.
        ([("a", "125"), ("both", "2346"), ("c", "345"), ("d", "6")], ["both", "a"]),
        ([("wide", "1234", "x"), ("a", "125"), ("b", "346")], ["a", "b"]),
        # The same number: in the order in which they were found.
        ([("b", "12"), ("a", "34")], ["b", "a"]),
    ],
)
def test_selection_drops_redundant_objects(
    objects: list[tuple[str, ...]], kept: list[str]
) -> None:
    found = select_objects_for_used_programs([shipped(*one) for one in objects])
    assert [one.name for one in found] == kept


@pytest.mark.parametrize("control", [Accepted(), Unknown("it took more than 20 s")])
def test_selection_keeps_objects_with_unknown_usage(control: Accepted | Unknown) -> None:
    compiled = KeptBpfObject(name="bpf_lxc.o", digest="d", size=9, shipped=False, control=control)
    odd = KeptBpfObject(
        name="odd", digest="o", size=9, shipped=True, control=control, used=shipped("", "9").used
    )
    found = select_objects_for_used_programs(
        [shipped("a", "1"), odd, shipped("b", "12"), compiled]
    )
    assert [one.name for one in found] == ["bpf_lxc.o", "b", "odd"]


_OBJECTS = st.lists(st.tuples(st.text("12345678"), st.text("wxyz", max_size=3)), max_size=12)


@given(_OBJECTS)
def test_selection_covers_all_used_programs_without_redundant_objects(
    parts: list[tuple[str, str]],
) -> None:
    objects = [
        shipped(str(number), "".join(dict.fromkeys(used)), unused)
        for number, (used, unused) in enumerate(parts)
    ]

    def tags(some: tuple[KeptBpfObject, ...] | list[KeptBpfObject]) -> set[str]:
        return {program.tag for one in some for program in one.used}

    found = select_objects_for_used_programs(objects)
    assert tags(found) == tags(objects)
    for one in (one for one in found if one.used):
        assert tags([other for other in found if other != one]) != tags(objects)
    assert select_objects_for_used_programs(found) == found
