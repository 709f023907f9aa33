"""Which firmware a trial leaves behind, and for how long."""

from dataclasses import replace

import pytest

from tests.unit.core.checks.samples import boot_set
from trialboot.core.status_enums import KnownGoodComparison
from trialboot.core.trial.held_back_firmware import (
    FirmwareFailure,
    InstalledFirmware,
    choose_firmware_to_hold_back,
    list_own_firmware_failures,
)
from trialboot.core.trial.state import Trial
from trialboot.core.trial.state_types import Blame, Failure, KnownGoodComparisonState

NIC, MENDED, GPU, CPU = "firmware n/a 1", "firmware n/a 2", "firmware g 3", "microcode cpu 0x2"
GOOD = replace(boot_set(), release="1")
BAD = replace(GOOD, firmware="bad")
FAILED = Failure(
    fingerprint=BAD.fingerprint, release="2", why="worse", at="t", blame=Blame(parts=(NIC, CPU))
)
HERE = FirmwareFailure(parts=(NIC, CPU), is_proven=True, release="2")
SUSPECT, THERE = replace(HERE, is_proven=False), replace(HERE, node="b")


def installed(*used, unused=(), **more):
    sets = {name: frozenset(parts) for name, parts in more.items()}
    return InstalledFirmware(changed=frozenset((*used, *unused)), used=frozenset(used), **sets)


@pytest.mark.parametrize(
    ("how", "failures"),
    [
        ({}, [HERE]),
        ({"blame": Blame(parts=(NIC, CPU, "kernel 2"))}, [SUSPECT]),
        ({"blame": Blame(parts=(NIC, CPU, "kernel 2"), may_split=True)}, [HERE]),
        ({"blame": Blame(parts=(NIC, CPU, "kernel 0"), may_split=True)}, [SUSPECT]),
        ({"blame": Blame(parts=(NIC, CPU, "argument quiet"))}, [SUSPECT]),
        ({"in_doubt": True}, [SUSPECT]),
        ({"blame": Blame(parts=("kernel 2",))}, []),
        ({"comparison": KnownGoodComparisonState(result=KnownGoodComparison.ELSEWHERE)}, []),
        ({"blame": None}, []),
    ],
)
def test_firmware_is_held_if_it_failed_alone_or_the_rest_is_due_without_it(how, failures):
    trial = Trial(condemned=(replace(FAILED, **how),))
    assert [*list_own_firmware_failures(trial, (NIC, CPU, "kernel 2"))] == failures


def test_inconclusive_failure_counts_while_its_second_trial_waits_and_a_retry_ends_a_failure():
    waiting = Trial(forgiven=(replace(FAILED, in_doubt=True),))
    assert [*list_own_firmware_failures(waiting, ())] == [SUSPECT]
    assert not [*list_own_firmware_failures(Trial(forgiven=(FAILED,)), ())]


@pytest.mark.parametrize(
    ("failure", "present", "release", "chosen"),
    [
        (HERE, installed(NIC, CPU, GPU), "1", [NIC, CPU]),
        (HERE, installed(NIC, CPU, needed=[NIC]), "3", [CPU]),
        (HERE, installed(CPU, unused=[NIC]), "3", [NIC, CPU]),
        (HERE, installed(MENDED, CPU), "3", []),
        (HERE, installed(CPU), "3", []),
        (SUSPECT, installed(NIC, CPU), "3", [NIC, CPU]),
        (SUSPECT, installed(NIC, CPU, needed=[NIC]), "3", [CPU]),
        (SUSPECT, installed(NIC, CPU), "2", []),
        (SUSPECT, installed(NIC, CPU), "1", []),
        (THERE, installed(CPU, GPU, unused=[NIC]), "3", [CPU]),
        (replace(THERE, works_on=("a",)), replace(installed(CPU), node_group="a"), "3", []),
        (THERE, installed(MENDED, CPU), "3", []),
        (
            replace(THERE, parts=("firmware x20 ab",)),
            installed(NIC, GPU, CPU, on_board=["firmware x20 ab"]),
            "3",
            [GPU, NIC],
        ),
        (
            replace(THERE, parts=("firmware x20 ab", CPU)),
            installed(NIC, CPU, on_board=["firmware x21 cd"]),
            "3",
            [],
        ),
    ],
)
def test_failed_parts_are_replaced_while_they_are_installed(failure, present, release, chosen):
    found = choose_firmware_to_hold_back([failure], present, GOOD, replace(BAD, release=release))
    assert found == dict.fromkeys(chosen, failure.node)


def test_suspicion_of_another_node_gives_a_failed_kernel_no_second_trial():
    failures = [SUSPECT, replace(SUSPECT, node="b", release="")]
    assert not choose_firmware_to_hold_back(
        failures, installed(NIC, CPU), GOOD, replace(BAD, release="2")
    )


MANY, OTHERS = "firmware x20 ab", "firmware x30 cd"


@pytest.mark.parametrize(
    ("parts", "on_board", "chosen"),
    [((NIC,), MANY, [NIC]), ((NIC, MANY), MANY, [GPU, NIC]), ((NIC, MANY), OTHERS, [NIC])],
)
def test_named_file_is_held_back_among_any_others(parts, on_board, chosen):
    failure, present = replace(THERE, parts=parts), installed(NIC, GPU, on_board=[on_board])
    assert [*choose_firmware_to_hold_back([failure], present, GOOD, BAD)] == chosen


@pytest.mark.parametrize(
    ("passed", "chosen"), [(("c", MANY), []), (("c", OTHERS), [NIC]), (("d", MANY), [NIC])]
)
def test_file_is_not_held_back_if_the_same_merged_part_has_passed_in_the_node_group(
    passed, chosen
):
    failure = replace(THERE, parts=(NIC,), works_with=(passed,))
    present = replace(installed(NIC, GPU, on_board=[MANY]), node_group="c")
    assert [*choose_firmware_to_hold_back([failure], present, GOOD, BAD)] == chosen
