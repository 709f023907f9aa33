"""A cordon outside a trial: an upgrade begins none, a person may end it, an Event tells of it."""

from dataclasses import replace

import pytest

from tests.unit.core.trial.samples import (
    AT,
    DEFAULTS,
    GOOD,
    LATER,
    NEW,
    STEADY,
    UNSURE,
    WORSE,
    booted,
    judged,
)
from trialboot.core.migrations.steps import migrate
from trialboot.core.record_codec import parse_record, to_json_value
from trialboot.core.trial.execution.broken_node_cordon import (
    build_cordon_notice,
    may_person_overrule_cordon,
)
from trialboot.core.trial.execution.reboot_cordon import desired_state_before_trial
from trialboot.core.trial.state import Trial
from trialboot.core.trial.state_machine.transitions import step

BEARABLE = replace(WORSE, is_bearable=True)
BROKEN = step(STEADY, judged(WORSE), DEFAULTS)
CORDON = BROKEN.todo[0].desired


def upgraded(trial: Trial) -> Trial:
    stored = to_json_value(trial)
    del stored["is_left_in_service"]
    return parse_record(Trial, migrate(stored))


def after(trial, *events):
    for event in events:
        trial = parse_record(Trial, to_json_value(step(trial, event, DEFAULTS).trial))
    return trial


@pytest.mark.parametrize("verdict", [WORSE, BEARABLE, UNSURE])
def test_boot_that_an_older_release_left_in_service_stays_so_until_the_next(verdict):
    trial = after(upgraded(replace(STEADY, judged=verdict)), judged(WORSE), judged(WORSE))
    assert (trial.broken, trial.cordon) == ("", False)
    assert after(trial, booted(GOOD), judged(WORSE, LATER)).cordon


def test_boot_is_not_spared_without_an_older_verdict_that_spared_it():
    assert after(upgraded(STEADY), judged(WORSE)).cordon
    assert after(upgraded(BROKEN.trial), judged(WORSE)).cordon
    assert after(STEADY, judged(BEARABLE), judged(WORSE)).cordon


def test_node_that_an_older_release_cordoned_for_a_mere_difference_returns_to_service():
    trial = after(upgraded(BROKEN.trial), judged(BEARABLE))
    assert (trial.broken, trial.cordon) == ("", False)


@pytest.mark.parametrize(
    ("trial", "desired", "may"),
    [
        (BROKEN.trial, CORDON, True),
        (replace(BROKEN.trial, broken=""), CORDON, False),
        (replace(BROKEN.trial, judged=None), CORDON, False),
        (BROKEN.trial, replace(CORDON, cordoned=False), False),
        (BROKEN.trial, desired_state_before_trial(STEADY, NEW, AT), False),
    ],
)
def test_person_overrules_only_the_cordon_that_a_verdict_on_a_broken_node_wants(
    trial, desired, may
):
    assert may_person_overrule_cordon(trial, desired) is may


def test_only_a_cordon_outside_a_trial_needs_an_event_of_its_own():
    assert CORDON.message in build_cordon_notice(CORDON).message
    assert build_cordon_notice(desired_state_before_trial(STEADY, NEW, AT)) is None
