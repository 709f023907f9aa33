"""Since when package runs are suspected of a fault."""

import pytest

from tests.unit.core.trial.samples import SOUND, UNSURE, WORSE
from trialboot.core.trial.events import Judgement
from trialboot.features.history.rules.boots import BootResult, PastBoot, find_start_of_suspect_runs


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
