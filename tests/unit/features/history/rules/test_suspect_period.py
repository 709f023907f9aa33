"""Since when package runs are suspected of a fault, and which changes of settings."""

import pytest

from tests.unit.core.trial.samples import SOUND, UNSURE, WORSE
from tests.unit.report.states import change, next_boot, trial
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.status_enums import ChangeArea, Phase
from trialboot.core.trial.events import Judgement
from trialboot.features.history.rules.boots import (
    BootResult,
    PastBoot,
    RunningBoot,
    find_start_of_suspect_runs,
    list_foreseen_settings,
    update_history,
)


def at(time):
    return time and f"2026-01-01T{time}:00Z"


def boot(start, *verdicts):
    judged = tuple(Judgement(boot=start, at=at(time), verdict=what) for time, what in verdicts)
    return PastBoot(boot=start, at=at(start), release="r", end=BootResult.SOUND, verdicts=judged)


BROKEN = boot("20:00", ("20:05", WORSE))


@pytest.mark.parametrize(
    ("verdicts", "since"),
    [
        ([("01:05", SOUND)], "01:00"),
        ([("01:05", UNSURE), ("02:00", SOUND)], "01:00"),
        ([("01:05", SOUND), ("02:00", WORSE), ("03:00", SOUND)], "01:00"),
        ([("01:05", WORSE), ("02:00", SOUND)], "02:00"),
        ([("01:05", WORSE)], ""),
    ],
)
def test_broken_boot_suspects_all_since_the_last_good_one_began_or_was_repaired(verdicts, since):
    history = (boot("01:00", *verdicts), BROKEN)
    assert find_start_of_suspect_runs(history, at("21:00"), None) == at(since)


@pytest.mark.parametrize(
    ("verdicts", "last_sound", "since"),
    [
        ([], "01:10", "01:00"),
        ([], "09:00", "08:30"),
        ([("08:40", WORSE), ("08:50", SOUND)], "09:00", "08:50"),
        ([], "22:00", "01:00"),
    ],
)
def test_fault_of_a_running_node_spares_the_runs_that_it_had_survived(verdicts, last_sound, since):
    history = (boot("01:00", ("01:05", SOUND), *verdicts, ("09:10", WORSE)),)
    last = Judgement(boot="01:00", at=at(last_sound), verdict=SOUND)
    assert find_start_of_suspect_runs(history, at("21:00"), last) == at(since)


def test_last_sound_boot_keeps_the_settings_that_it_last_saw_changing():
    lost = change(ChangeArea.SETTINGS, "sysctl a", "1", "not set")
    both = next_boot(lost, change(ChangeArea.KERNEL, "release", "1", "2"))
    history = ()
    for seen in (both, None, next_boot(changes=Unknown("x")), next_boot(boot="the next")):
        now = RunningBoot(
            at=at("01:05"), started=at("01:00"), release="r", seconds=1, version="", next_boot=seen
        )
        history = update_history(history, trial(Phase.STEADY, judged=SOUND), now)
    assert list_foreseen_settings((*history, BROKEN)) == (lost,)
    assert list_foreseen_settings((BROKEN,)) == ()
