"""A refusal fails a boot only where it proves something; what was not tested holds nobody up."""

from dataclasses import replace

import pytest

from trialboot.core.basic_host_facts import BootId, Unknown
from trialboot.core.record_codec import parse_record, to_json_value
from trialboot.core.verdict import Check, CheckAnswer
from trialboot.features.load_test.rules.result import (
    Accepted,
    AcceptedProgram,
    KeptBpfObject,
    KeptObjectsManifest,
    KernelFeatureProbe,
    LoadTestResults,
    ObjectLoadResult,
    RefusedProgram,
    downgrade_harmless_refusal_to_note,
    find_refusals,
    format_untried_objects_with_reasons,
    judge_load_test,
)

BOOT = BootId("this boot")
TAIL = AcceptedProgram(name="tail_ipv6", tag="aa", verified_instructions=99_000)
TOOK = Accepted(programs=(TAIL,))
REFUSED = RefusedProgram(
    program="tail_ipv6",
    error="E2BIG",
    log=(
        "BPF program is too large. Processed 1000001 insn",
        *("insns processed 1000001", "processed 1000001 insns"),
    ),
)
COMPILED = KeptBpfObject(
    name="/var/run/cilium/state/bpf_lxc.o", digest="d1", size=9, shipped=False, control=TOOK
)
SHIPPED = KeptBpfObject(
    name="calico-node:/usr/lib/calico/bpf/to_wep_no_log.o", digest="d2", size=9, shipped=True,
    control=TOOK, used=(TAIL,),
)  # fmt: skip
KEPT = KeptObjectsManifest(
    boot=BootId("boot before"), release="6.12.57+deb13-amd64", version="#1", seen="x",
    objects=(COMPILED, SHIPPED),
)  # fmt: skip


def tried(
    result: Accepted | RefusedProgram | Unknown, kept: KeptBpfObject = COMPILED
) -> LoadTestResults:
    one = ObjectLoadResult(name=kept.name, digest=kept.digest, result=result)
    return LoadTestResults(boot=BOOT, release="6.18.5-cloud", objects=(one,))


@pytest.mark.parametrize("kept", [COMPILED, SHIPPED])
def test_check_fails_conclusively_if_previously_accepted_program_is_refused(
    kept: KeptBpfObject,
) -> None:
    check = judge_load_test(KEPT, tried(REFUSED, kept), BOOT)
    assert (check.name, check.answer, check.conclusive) == ("load", CheckAnswer.FAIL, True)
    (reason,) = check.reasons
    assert reason == (
        f"load test: {kept.name}: program tail_ipv6 is refused by 6.18.5-cloud (E2BIG),"
        " 6.12.57+deb13-amd64 accepted it: BPF program is too large. Processed 1000001 insn"
    )


@pytest.mark.parametrize(
    ("kept", "result", "release", "why"),
    [
        (
            replace(COMPILED, control=Unknown("no memory")),
            REFUSED,
            "6.18.5",
            "this is inconclusive",
        ),
        (replace(COMPILED, control=REFUSED), REFUSED, "6.18.5", "this is inconclusive"),
        (replace(COMPILED, digest="another"), REFUSED, "6.18.5", "this is inconclusive"),
        (replace(SHIPPED, used=()), REFUSED, "6.18.5", "this is inconclusive"),
        (SHIPPED, replace(REFUSED, program="cali_debug"), "6.18.5", "did not use that program"),
        (COMPILED, REFUSED, "6.1.0-40-amd64", "it was compiled for a newer kernel"),
        (COMPILED, REFUSED, "6.12.43+deb13-amd64", "it was compiled for a newer kernel"),
    ],
)
def test_check_passes_with_a_note_if_program_refusal_is_inconclusive(
    kept: KeptBpfObject, result: RefusedProgram, release: str, why: str
) -> None:
    original = SHIPPED if kept.shipped else COMPILED
    found = replace(tried(result, original), release=release)
    check = judge_load_test(replace(KEPT, objects=(kept,)), found, BOOT)
    assert (check.answer, check.reasons, check.conclusive) == (CheckAnswer.PASS, (), False)
    (note,) = check.notes
    assert why in note


def test_check_fails_if_rebuild_of_same_kernel_version_refuses_program() -> None:
    found = replace(tried(REFUSED), release="6.12.57+deb13.1-amd64")
    assert judge_load_test(KEPT, found, BOOT).answer is CheckAnswer.FAIL


def test_check_fails_if_older_kernel_refuses_object_shipped_by_cni() -> None:
    found = replace(tried(REFUSED, SHIPPED), release="6.1.0-40-amd64")
    assert judge_load_test(KEPT, found, BOOT).answer is CheckAnswer.FAIL


def test_no_refusals_are_reported_without_a_manifest() -> None:
    assert find_refusals(None, tried(REFUSED)) == ()


@pytest.mark.parametrize(
    ("instructions", "notes"),
    [
        (99_999, 0),
        (100_000, 0),
        (100_001, 1),
        (400_001, 1),
    ],
)
def test_high_verifier_instruction_count_is_a_note_and_not_a_failure(
    instructions: int, notes: int
) -> None:
    result = Accepted(programs=(replace(TAIL, verified_instructions=instructions),))
    check = judge_load_test(KEPT, tried(result), BOOT)
    assert check.answer is CheckAnswer.PASS
    assert len(check.notes) == notes
    assert [note for note in check.notes if "warning" in note] == [
        note for note in check.notes if instructions > 400_000
    ]


def test_probe_accepted_only_by_previous_kernel_adds_a_note() -> None:
    took = KernelFeatureProbe(name="bpf_set_retval", result=Accepted())
    no = RefusedProgram(program="probe", error="EINVAL", log=("R1 is not a scalar",))
    found = replace(tried(TOOK), probes=(replace(took, result=no),))
    (note,) = judge_load_test(replace(KEPT, probes=(took,)), found, BOOT).notes
    assert note == (
        "load test: 6.18.5-cloud refuses «bpf_set_retval» (EINVAL: R1 is not a scalar),"
        " 6.12.57+deb13-amd64 accepted it"
    )
    assert judge_load_test(KEPT, found, BOOT).notes == ()


def test_manifest_and_load_test_records_round_trip() -> None:
    whole = replace(
        KEPT, probes=(KernelFeatureProbe(name="a", result=Unknown("b")),), left_out=("c",)
    )
    assert parse_record(KeptObjectsManifest, to_json_value(whole)) == whole
    found = tried(REFUSED)
    assert parse_record(LoadTestResults, to_json_value(found)) == found


# --- what was not tried -------------------------------------------------------------------------

CLOSED = Unknown("libbpf cannot open it")


def manifest(
    *controls: Accepted | RefusedProgram | Unknown, boot: BootId = KEPT.boot
) -> KeptObjectsManifest:
    kept = tuple(
        KeptBpfObject(name=f"/run/o{n}.o", digest=f"{n}", size=1, shipped=False, control=control)
        for n, control in enumerate(controls)
    )
    return KeptObjectsManifest(boot=boot, release="6.1", version="", seen="", objects=kept)


def ran(*results: Accepted | RefusedProgram | Unknown, boot: BootId = BOOT) -> LoadTestResults:
    tried = (
        ObjectLoadResult(name=f"/run/o{n}.o", digest=f"{n}", result=r)
        for n, r in enumerate(results)
    )
    return LoadTestResults(boot=boot, release="6.12", objects=tuple(tried))


SAME = LoadTestResults(
    boot=BOOT, release="6.1", not_needed="the kernel is the one that they were tried on"
)
NOT_RUN = "load test: not tested: it did not run in this boot"
ONE_OF_TWO = "load test: 1 of 2 objects could not be tried: o1.o (libbpf cannot open it)"
NONE_KEPT = "load test: no compiled programs of a CNI are kept"


@pytest.mark.parametrize(
    ("kept", "test", "idle", "untried"),
    [
        (None, None, NONE_KEPT, ()),
        (manifest(), None, NONE_KEPT, ()),
        (Unknown("torn"), None, "", ("load test: what is kept cannot be read: torn",)),
        (manifest(TOOK), None, "", (NOT_RUN,)),
        (manifest(TOOK), ran(REFUSED, boot=KEPT.boot), "", (NOT_RUN,)),
        (manifest(TOOK), Unknown("torn"), "", ("load test: not tested: torn",)),
        (manifest(TOOK, TOOK), ran(TOOK, CLOSED), "", (ONE_OF_TWO,)),
        (manifest(TOOK, CLOSED), SAME, "", (ONE_OF_TWO,)),
        (manifest(REFUSED, CLOSED, boot=BOOT), None, "", (ONE_OF_TWO,)),
        (manifest(TOOK, TOOK), ran(TOOK, TOOK), "", ()),
        (manifest(TOOK, TOOK), SAME, "", ()),
    ],
)
def test_check_reports_number_and_names_of_untried_objects(
    kept: KeptObjectsManifest | Unknown | None,
    test: LoadTestResults | None,
    idle: str,
    untried: tuple[str, ...],
) -> None:
    check = judge_load_test(kept, test, BOOT)
    assert (check.answer, check.idle, check.untried) == (CheckAnswer.PASS, idle, untried)


OLD, LATE = Unknown("its maps are not known"), Unknown("the time was up")


def test_untried_objects_are_grouped_by_reason() -> None:
    results = [("/s/1/bpf_lxc.o", OLD), ("/s/2/bpf_lxc.o", OLD), ("/s/h.o", LATE), ("t.o", TOOK)]
    assert format_untried_objects_with_reasons(results) == (
        "3 of 4 objects could not be tried: bpf_lxc.o (its maps are not known); "
        "h.o (the time was up)"
    )


def test_long_list_of_untried_objects_is_abbreviated() -> None:
    words = format_untried_objects_with_reasons([(f"{number}.o", LATE) for number in range(6)])
    assert words == (
        "6 of 6 objects could not be tried: 0.o, 1.o, 2.o, 3.o, 2 more (the time was up)"
    )


def test_untried_objects_message_is_singular_for_one_and_empty_for_none() -> None:
    assert format_untried_objects_with_reasons([("a.o", OLD)]).startswith(
        "1 of 1 object could not"
    )
    assert format_untried_objects_with_reasons([("a.o", TOOK), ("b.o", REFUSED)]) == ""


# --- what the CNI itself shows -------------------------------------------------------------------

REFUSED_CHECK = Check(
    name="load", answer=CheckAnswer.FAIL, reasons=("too large",), conclusive=True
)
WHOLE = tuple(
    Check(name=name, answer=CheckAnswer.PASS) for name in ("roles", "pods", "agents", "links")
)


@pytest.mark.parametrize("ill", ["roles", "pods", "agents"])
def test_refusal_is_not_downgraded_while_any_cni_check_has_no_verdict(ill: str) -> None:
    waits = Check(name=ill, answer=CheckAnswer.NO_VERDICT)
    others = tuple(waits if check.name == ill else check for check in WHOLE)
    assert (
        downgrade_harmless_refusal_to_note(REFUSED_CHECK, others, changed=False) == REFUSED_CHECK
    )


def test_refusal_becomes_a_note_if_cni_is_healthy() -> None:
    found = downgrade_harmless_refusal_to_note(REFUSED_CHECK, WHOLE, changed=False)
    assert (found.answer, found.conclusive) == (CheckAnswer.PASS, False)
    assert found.notes == ("too large (the CNI works without it)",)


def test_refusal_becomes_a_note_if_cni_has_changed() -> None:
    found = downgrade_harmless_refusal_to_note(REFUSED_CHECK, (), changed=True)
    assert (found.answer, found.conclusive) == (CheckAnswer.PASS, False)
    assert found.notes == ("too large (the CNI itself was changed since)",)


@pytest.mark.parametrize("changed", [True, False])
def test_downgrading_harmless_refusals_leaves_a_passed_check_unchanged(*, changed: bool) -> None:
    passed = Check(name="load", answer=CheckAnswer.PASS, notes=("head-room",))
    assert downgrade_harmless_refusal_to_note(passed, WHOLE, changed=changed) == passed


def test_cni_without_objects_is_reported_as_not_tried() -> None:
    kept = replace(KEPT, objects=(), cnis_without_objects=("calico",), left_out=("no a.o", "b"))
    check = judge_load_test(kept, None, BOOT)
    assert (check.answer, check.idle) == (CheckAnswer.PASS, "")
    assert check.untried == (
        "load test: calico uses eBPF, but none of its objects is kept; no a.o",
    )
