"""Which firmware a trial leaves behind, and for how long."""

from dataclasses import replace

import pytest

from tests.unit.core.verify.samples import boot_set
from trialboot.core.trial.failed_firmware import (
    THIS_NODE,
    BroughtFirmware,
    FirmwareFailure,
    InstalledFirmware,
    choose_parts_to_replace,
    is_rest_worth_a_trial,
    list_own_failures,
    update_brought_firmware,
)
from trialboot.core.trial.state import Trial
from trialboot.core.trial.values import Armed, Choice, Comparison, Condemned, Pinned
from trialboot.core.words import Control

NIC, MENDED, GPU, CPU = "firmware n/a 1", "firmware n/a 2", "firmware g 1", "microcode cpu 0x2"
GOOD = replace(boot_set(), release="1")
BAD = replace(GOOD, firmware="bad")
FAILED = Condemned(fingerprint=BAD.fingerprint, release="2", why="worse", at="t")
BROUGHT = BroughtFirmware(fingerprint=BAD.fingerprint, parts=(NIC, CPU), is_alone=True)
HERE = FirmwareFailure(parts=(NIC, CPU), is_proven=True, release="2")
SUSPECT, THERE = replace(HERE, is_proven=False), replace(HERE, node="b")


def installed(*used, unused=(), **more):
    sets = {name: frozenset(parts) for name, parts in more.items()}
    return InstalledFirmware(changed=frozenset((*used, *unused)), used=frozenset(used), **sets)


@pytest.mark.parametrize(
    ("how", "is_alone", "failures"),
    [
        ({}, True, [HERE]),
        ({}, False, [SUSPECT]),
        ({"in_doubt": True}, True, [SUSPECT]),
        ({"reasons": ('"n/a" is too short',)}, False, [replace(HERE, parts=(NIC,))]),
        ({"programs": ("refused",)}, False, []),
        ({"comparison": Comparison(result=Control.ELSEWHERE)}, True, []),
        ({"fingerprint": "another"}, True, []),
    ],
)
def test_firmware_is_proven_bad_if_it_failed_alone_or_was_named(how, is_alone, failures):
    trial = Trial(condemned=(replace(FAILED, **how),))
    assert [*list_own_failures(trial, [replace(BROUGHT, is_alone=is_alone)])] == failures


def test_doubt_counts_while_its_second_trial_waits_and_a_retry_ends_a_failure():
    waiting = Trial(forgiven=(replace(FAILED, in_doubt=True),))
    assert [*list_own_failures(waiting, [BROUGHT])] == [SUSPECT]
    assert not [*list_own_failures(Trial(forgiven=(FAILED,)), [BROUGHT])]


@pytest.mark.parametrize(
    ("failure", "present", "release", "chosen"),
    [
        (HERE, installed(NIC, CPU, GPU, added=[NIC]), "1", [NIC, CPU]),
        (HERE, installed(CPU, unused=[NIC]), "3", [NIC, CPU]),
        (HERE, installed(MENDED, CPU), "3", []),
        (HERE, installed(CPU), "3", []),
        (SUSPECT, installed(NIC, CPU), "3", [NIC, CPU]),
        (SUSPECT, installed(NIC, CPU, added=[NIC]), "3", [CPU]),
        (SUSPECT, installed(NIC, CPU), "2", []),
        (SUSPECT, installed(NIC, CPU), "1", []),
        (THERE, installed(CPU, GPU, unused=[NIC]), "3", [CPU]),
        (replace(THERE, works_on=("a",)), replace(installed(CPU), cohort="a"), "3", []),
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
    found = choose_parts_to_replace([failure], present, GOOD, replace(BAD, release=release))
    assert found == dict.fromkeys(chosen, failure.node)


@pytest.mark.parametrize(
    ("node", "used", "other", "is_tried"),
    [
        (THIS_NODE, [NIC], {}, False),
        (THIS_NODE, [NIC], {"initrd": "rebuilt"}, True),
        ("b", [NIC], {"initrd": "rebuilt"}, False),
        ("b", [NIC], {"kernel": "later"}, True),
        ("b", [NIC, CPU], {}, True),
    ],
)
def test_no_trial_is_made_only_to_leave_firmware_behind(node, used, other, is_tried):
    trial, own = Trial(condemned=(FAILED,)), replace(BAD, **other)
    assert is_rest_worth_a_trial(trial, {NIC: node}, installed(*used), GOOD, own) is is_tried


@pytest.mark.parametrize(
    "trial",
    [
        Trial(condemned=(FAILED,)),
        Trial(forgiven=(replace(FAILED, in_doubt=True),)),
        Trial(pin=Pinned(BAD)),
        Trial(stage=Armed(Choice(entry="e", boot_set=BAD))),
    ],
)
def test_first_view_is_remembered_while_its_boot_set_matters(trial):
    assert update_brought_firmware([BROUGHT], trial, [replace(BROUGHT, parts=(CPU,))]) == (
        BROUGHT,
    )
    assert update_brought_firmware([], Trial(), [BROUGHT]) == (BROUGHT,)
    assert update_brought_firmware([BROUGHT], Trial(), [replace(BROUGHT, parts=())]) == ()


def test_suspicion_of_another_node_gives_a_failed_kernel_no_second_trial():
    failures = [SUSPECT, replace(SUSPECT, node="b", release="")]
    assert not choose_parts_to_replace(
        failures, installed(NIC, CPU), GOOD, replace(BAD, release="2")
    )
