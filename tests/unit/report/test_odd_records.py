"""No well-typed record makes the state, a screen or the metrics raise."""

from dataclasses import replace
from random import Random

import pytest

from tests.unit.odd_values import draw_odd_value
from tests.unit.report.shown import following, status, why
from tests.unit.report.states import NEW, WORSE, state, trial
from trialboot.core.status_enums import Outcome, Phase
from trialboot.core.trial.blame import describe_new_dependency_version
from trialboot.report.login_notice import build_login_notice_lines
from trialboot.report.metrics import render_metrics_page
from trialboot.report.state.monitoring_summary import format_one_line_status
from trialboot.report.to_json.state_json import StateFileInputs, build_state_json


@pytest.mark.parametrize("mode", ["armed", "observe"])
def test_every_output_is_built_from_odd_records(mode):
    for seed in range(100):
        random = Random(seed)  # noqa: S311  no secret is drawn
        made = build_state_json(replace(draw_odd_value(StateFileInputs, random), mode=mode))
        for screen in (status, following, why):
            assert screen(made, verbose=seed % 2 == 0)[0].partition(":")[0].isupper(), seed
        assert all(build_login_notice_lines(made)), seed
        assert format_one_line_status(made), seed
        assert b"\ntrialboot_may_reboot " in render_metrics_page(made, 0.0), seed


def test_unsure_verdict_without_reasons_holds_a_trial():
    judged = replace(WORSE, outcome=Outcome.UNSURE, reasons=())
    holds = state(trial(Phase.ARMED, candidate=NEW, judged=judged))["may_reboot"]["holds"]
    assert holds["no_verdict"].endswith("no reason is known")


def test_armed_node_without_a_candidate_has_a_login_notice():
    made = state(trial(Phase.ARMED, wants_reboot="recalled"), is_member=True)
    assert "stays on the known-good" in " ".join(build_login_notice_lines(made))


def test_blank_dependency_is_described():
    assert describe_new_dependency_version(" ")
