"""What a failure is blamed on, which updates it stops, and what ends it."""

from dataclasses import replace

import pytest

from tests.unit.core.trial.next_boots import NEXT_BOOT
from tests.unit.core.trial.samples import (
    AT,
    DEFAULTS,
    GOOD,
    IN_DOUBT,
    RETRY,
    SOUND,
    STEADY,
    WORSE,
    booted,
    end_of,
    judged,
    seen,
)
from tests.unit.core.trial.updates import (
    CPU,
    GPU,
    KERNEL,
    NIC,
    after,
    failing,
    logged,
    passes,
    rolled_back,
    started,
    update,
)
from trialboot.core.failure_cause import KERNEL_REPORTS
from trialboot.core.status_enums import Phase
from trialboot.core.timestamp import add_seconds
from trialboot.core.trial.blame import find_stopping_failure, is_caused_by_verifier, list_suspects
from trialboot.core.trial.events import Recalled, Retried, RolledBack
from trialboot.core.trial.how_boots_ended import BootEndKind
from trialboot.core.trial.queries.next_reboot import why_change_held_back
from trialboot.core.trial.state_machine.failure_list import is_failed_update_minus_its_firmware
from trialboot.core.trial.state_machine.second_trial import open_inconclusive_failures
from trialboot.core.trial.state_machine.transitions import step
from trialboot.core.trial.state_types import Pinned
from trialboot.core.update.update import MAX_VERSIONS, FirmwareRequest

BAD, ABSENT = 'ice: "ice.pkg" has wrong size', "ice: load for ice.pkg failed with error -2"
NEW, ALL = update(KERNEL), update(KERNEL, NIC, GPU, CPU)
REFUSED = replace(WORSE, refused_programs="1")


def is_tried(trial, wanted):
    return after(trial, seen(wanted)).phase is Phase.ARMED


def suspects(trial):
    return list_suspects(trial.condemned[0], trial.condemned)


@pytest.mark.parametrize(
    ("verdict", "expected"),
    [
        (WORSE, {KERNEL, NIC, GPU, CPU}),
        (logged(BAD), {NIC}),
        (replace(WORSE, evidence=(f"{KERNEL_REPORTS}{BAD}",)), {NIC}),
        (logged("ice: nice.pkg is bad"), {KERNEL, NIC, GPU, CPU}),
        (logged(ABSENT, BAD), {KERNEL, NIC, GPU, CPU}),
        (REFUSED, {KERNEL}),
    ],
)
def test_suspects_are_the_changed_parts_or_the_named_file(verdict, expected):
    assert suspects(rolled_back(ALL, verdict)) == expected


def test_missing_file_accuses_its_removal():
    gone = FirmwareRequest(name="ice.pkg", parts=(NIC,), is_installed=False)
    wanted = replace(ALL, update=replace(ALL.update, requests=(gone,)))
    assert suspects(rolled_back(wanted, logged(ABSENT))) == {NIC}


def test_failure_stops_each_boot_set_with_all_its_suspects():
    trial = rolled_back(update(KERNEL, "argument a"))
    assert not is_tried(trial, update(KERNEL, "argument a", GPU, initrd=2))
    assert is_tried(trial, NEW)
    assert not is_tried(after(trial, seen(NEW)), update(KERNEL, "argument a", initrd=2))


@pytest.mark.parametrize(
    ("part", "verdict", "cures"),
    [
        (KERNEL, failing("agents", "resources"), {"cni", "kernel"}),
        (KERNEL, failing("resources"), {"kernel"}),
        (KERNEL, failing("agents", "gateway"), {"kernel"}),
        (KERNEL, failing("agents", "devices"), {"kernel", "driver"}),
        (KERNEL, logged(ABSENT), {"kernel", "driver", "initrd"}),
        (KERNEL, REFUSED, {"cni", "kernel", "programs"}),
        ("argument a", failing("agents"), {"cni"}),
        (NIC, failing("agents"), set()),
        (NIC, logged(ABSENT), {"initrd"}),
    ],
)
def test_failure_ends_only_with_what_its_checks_depended_on(part, verdict, cures):
    trial, kinds = (
        rolled_back(update(part), verdict),
        ("cni", "kernel", "driver", "initrd", "programs"),
    )
    assert {kind for kind in kinds if is_tried(trial, update(part, **{kind: 2}))} == cures


@pytest.mark.parametrize(
    ("panic", "needs_initrd"), [("Fatal exception", False), ("VFS: Unable to mount root fs", True)]
)
def test_panic_earns_nothing_from_another_cni(panic, needs_initrd):
    end = replace(end_of(NEW, BootEndKind.PANIC), lines=(f"Kernel panic - not syncing: {panic}",))
    boot = replace(booted(GOOD), ends=(end,))
    trial = after(STEADY, seen(NEW), boot, judged(SOUND, boot.boot))
    assert trial.condemned[0].blame.may_split
    assert not is_tried(trial, update(KERNEL, cni=2))
    assert is_tried(trial, update(KERNEL, initrd=2)) is needs_initrd


def test_each_image_earns_one_trial_up_to_a_limit_that_retry_lifts():
    trial = STEADY
    for image in range(MAX_VERSIONS):
        trial = rolled_back(update(KERNEL, cni=image), trial=trial)
        assert not any(is_tried(trial, update(KERNEL, cni=old)) for old in range(image + 1))
    assert trial.story[0].text.endswith("for a new trial with another image of cilium")
    assert not is_tried(trial, update(KERNEL, cni=99))
    assert is_tried(rolled_back(NEW, trial=after(trial, RETRY)), update(KERNEL, cni=99))


def test_image_that_came_while_armed_counts_as_tried_and_sets_no_one_shot():
    decision = step(after(STEADY, seen(NEW)), seen(update(KERNEL, cni=2)), DEFAULTS)
    assert decision.todo == ()
    assert "cni cilium 2" in decision.trial.candidate.update.dependencies


def test_nothing_is_withdrawn_during_the_rollback_or_for_a_later_kernels_files():
    trial = started(NEW)
    assert after(trial, judged(WORSE, trial.boot), seen(update(KERNEL, cni=2))).condemned
    assert after(rolled_back(NEW), seen(update("kernel 3", kernel=2))).condemned
    assert not after(rolled_back(NEW), seen(update("kernel 3", cni=2))).condemned


def test_retry_without_firmware_identifies_the_faulty_part():
    trial = rolled_back(update(KERNEL, NIC))
    assert suspects(passes(NEW, trial)) == {NIC}
    assert suspects(rolled_back(NEW, trial=trial)) == {KERNEL}
    assert suspects(rolled_back(NEW, IN_DOUBT, trial)) == {KERNEL, NIC}
    assert suspects(rolled_back(NEW, trial=rolled_back(ALL, logged(BAD)))) == {NIC}


def test_update_is_not_split_after_a_hang_a_persons_word_or_against_the_settings():
    trial = started(ALL)
    failures = [
        after(trial, replace(booted(GOOD), silent_seconds=9999)),
        after(trial, RolledBack(at=AT, boot=trial.boot, why="slow")),
        after(passes(ALL), Recalled(at=AT, fingerprint=ALL.boot_set.fingerprint, why="slow")),
        step(trial, judged(WORSE, trial.boot), replace(DEFAULTS, second_trial=False)).trial,
        rolled_back(update(KERNEL, NIC, driver=2), trial=rolled_back(NEW, failing("devices"))),
    ]
    assert [each.condemned[0].blame.may_split for each in failures] == [False] * 5


def test_unrelated_files_give_an_inconclusive_failure_no_third_trial():
    trial, rebuilt = rolled_back(NEW, IN_DOUBT), update(KERNEL, initrd=2)
    assert not is_tried(trial, rebuilt)
    assert is_tried(trial, ALL)
    trial = after(trial, replace(seen(rebuilt), at=add_seconds(AT, 86400)))
    assert not open_inconclusive_failures(after(trial, seen(update(KERNEL, cni=2))))
    trial = rolled_back(rebuilt, IN_DOUBT, trial)
    assert (trial.condemned[0].in_doubt, open_inconclusive_failures(trial)) == (False, ())


@pytest.mark.parametrize("rests_on_log", [True, False])
def test_line_that_the_known_good_logs_too_names_nothing(rests_on_log):
    verdict = replace(logged(BAD), rests_on_log=rests_on_log)
    trial = rolled_back(ALL, verdict, control=replace(SOUND, shared_errors=(BAD,)))
    (failed,) = trial.condemned
    assert (failed.in_doubt, failed.why) == (rests_on_log, "gateway")
    assert suspects(trial) == {*ALL.update.parts}


def test_accept_withdraws_the_trials_of_one_update_only():
    trial = rolled_back(NEW, trial=rolled_back(ALL, trial=rolled_back(update("kernel 1"))))
    assert after(trial, Retried(at=AT, only="another")) == trial
    accepted = after(trial, Retried(at=AT, only=NEW.boot_set.fingerprint))
    assert (accepted.condemned, accepted.forgiven_at) == (trial.condemned[:1], "")
    assert accepted.phase is Phase.STEADY


def test_failure_of_an_older_release_gets_its_suspects_from_a_snapshot():
    trial = rolled_back(replace(NEW, update=None), REFUSED)
    assert not find_stopping_failure(trial.condemned, ALL)
    assert passes(ALL, trial).condemned == trial.condemned
    trial = after(trial, seen(NEW))
    assert not is_tried(trial, ALL)
    assert is_tried(trial, update(KERNEL, cni=2))


@pytest.mark.parametrize("in_soak", [True, False])
def test_another_cni_ends_neither_a_failed_soak_nor_a_recall(in_soak):
    event = Recalled(at=AT, fingerprint=NEW.boot_set.fingerprint, why="slow", in_soak=in_soak)
    trial = after(passes(NEW), event)
    assert not is_tried(trial, update(KERNEL, kernel=2)), "it is not back yet"
    assert not is_tried(after(trial, booted(GOOD)), update(KERNEL, cni=2))


def test_later_kernel_is_not_said_to_have_failed_for_an_argument():
    next_boot = replace(NEXT_BOOT, wanted=update(KERNEL, "argument a"))
    why = why_change_held_back(rolled_back(update("argument a")), next_boot)
    assert why.endswith("would boot with what has failed here: argument a")


def of_failed_release(wanted, failed):
    release = failed.condemned[-1].release
    return replace(wanted, boot_set=replace(wanted.boot_set, release=release))


def test_story_keeps_a_failure_until_the_rest_of_its_update_boots():
    failed = rolled_back(update(KERNEL, NIC))
    rest = of_failed_release(NEW, failed)
    armed = after(failed, replace(seen(rest), at=add_seconds(AT, 60)))
    assert is_failed_update_minus_its_firmware(armed, rest)
    assert armed.story[:-1] == failed.story
    on_trial = after(armed, replace(booted(rest), at=add_seconds(AT, 120)))
    assert on_trial.story[:-1] == armed.story[-1:]
    for story in (on_trial.story, failed.story + on_trial.story):
        assert not is_failed_update_minus_its_firmware(replace(on_trial, story=story), rest)


def test_fix_and_known_good_are_not_the_rest_of_a_failed_update():
    failed = rolled_back(update(KERNEL, NIC))
    fixed = of_failed_release(update(KERNEL, f"{NIC}2"), failed)
    undone = replace(GOOD, update=NEW.update)
    assert not any(
        is_failed_update_minus_its_firmware(failed, x) for x in (NEW, fixed, undone, GOOD)
    )
    assert len(after(failed, seen(fixed)).story) == 1
    rest = of_failed_release(NEW, failed)
    assert not is_failed_update_minus_its_firmware(failed, replace(rest, update=None))
    assert not is_failed_update_minus_its_firmware(replace(failed, story=()), rest)
    assert not is_failed_update_minus_its_firmware(
        replace(failed, pin=Pinned(rest.boot_set)), rest
    )


def test_story_without_the_last_failure_stays_whole_when_a_trial_boots():
    later = replace(seen(NEW), at=add_seconds(AT, 60))
    armed = after(rolled_back(update("argument a")), later)
    assert after(armed, replace(booted(NEW), at=later.at)).story[:-1] == armed.story


PANIC, VERIFIER = "argument panic=10", "the kernel refused cilium: load program: invalid argument"


@pytest.mark.parametrize("panic", [PANIC, f"no {PANIC}"])
def test_panic_argument_is_no_suspect_beside_another_part(panic):
    trial = rolled_back(update(KERNEL, panic))
    assert suspects(trial) == {KERNEL}
    assert not is_tried(trial, NEW)


def test_panic_argument_alone_is_suspected_of_a_reset_but_not_of_a_failed_check():
    wanted = update(PANIC)
    assert suspects(after(STEADY, seen(wanted), booted(GOOD))) == {PANIC}
    trial = rolled_back(wanted)
    assert not suspects(trial)
    assert not is_tried(trial, wanted)
    assert is_tried(trial, update(KERNEL, PANIC))


def test_verifier_is_not_the_cause_beside_an_error_of_the_kernel():
    verdict = replace(failing("agents"), refused_by_verifier=True)
    failed = rolled_back(ALL, verdict).condemned[-1]
    assert is_caused_by_verifier(failed)
    assert not is_caused_by_verifier(replace(failed, kernel_errors=("ice: bad file",)))


def test_refusal_in_an_agents_log_clears_firmware_and_waits_for_the_cni():
    trial = rolled_back(
        ALL, replace(failing("agents", "gateway"), reasons=(VERIFIER,), refused_by_verifier=True)
    )
    assert suspects(trial) == {KERNEL}
    assert is_tried(trial, update(KERNEL, NIC, GPU, CPU, cni=2))
