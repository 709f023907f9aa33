"""Each column of the table of checks decides what its docstring says, for a check of any name."""

import pytest

from tests.unit.core.checks.samples import NETWORK, baseline, observation
from trialboot.core.check_table import CheckName, ForWhichFailures, describe_check, traits_of
from trialboot.core.checks.failed_work import list_failed_work
from trialboot.core.checks.network.baseline_comparison import build_comparison_context
from trialboot.core.checks.network.gateway_and_api_server import list_faults_local_to_node
from trialboot.core.checks.optional_baseline_items import collect_lost_baseline_items
from trialboot.core.checks.verdict_from_samples import (
    SampledChecks,
    VerdictTimeLimits,
    judge_samples,
)
from trialboot.core.status_enums import Outcome
from trialboot.core.timestamp import NEVER
from trialboot.core.verdict import Check, CheckAnswer, Verdict

EACH_CHECK = pytest.mark.parametrize("name", list(CheckName))


def failure(name, **flags):
    return Check(name=name, answer=CheckAnswer.FAIL, reasons=("it fails",), **flags)


@EACH_CHECK
@pytest.mark.parametrize("is_proof", [False, True])
def test_failure_is_conclusive_as_the_table_says(name, is_proof):
    check = failure(name, is_proof=is_proof, conclusive=True)
    verdict = judge_samples([SampledChecks(at=60, checks=(check,))], VerdictTimeLimits())
    expected = {
        ForWhichFailures.NEVER: False,
        ForWhichFailures.SOMETIMES: is_proof,
        ForWhichFailures.ALWAYS: True,
    }
    assert verdict.in_doubt is not expected[name.traits.conclusive]


@EACH_CHECK
def test_unlisted_fault_lies_elsewhere_only_if_all_of_its_check_do(name):
    own = list_faults_local_to_node([failure(name)], None, baseline(NETWORK), observation(NETWORK))
    assert own == (set() if name.traits.elsewhere is ForWhichFailures.ALWAYS else {name})


@EACH_CHECK
def test_unlisted_loss_is_offered_only_if_all_of_its_check_are(name):
    verdict = Verdict(outcome=Outcome.WORSE, reasons=(), checks=(failure(name),))
    losses = collect_lost_baseline_items(
        verdict, build_comparison_context(baseline(NETWORK), NETWORK), NEVER
    )
    assert losses.may_be_intended is (name.traits.acceptable is ForWhichFailures.ALWAYS)


@EACH_CHECK
@pytest.mark.parametrize("is_listed", [False, True])
def test_failure_stops_the_work_as_the_table_says(name, is_listed):
    check = failure(name, broken=("a",), stops_work=("a" if is_listed else "b",))
    expected = {
        ForWhichFailures.NEVER: False,
        ForWhichFailures.SOMETIMES: is_listed,
        ForWhichFailures.ALWAYS: True,
    }
    assert bool(list_failed_work(check)) is expected[name.traits.stops_work]


def test_check_of_a_later_release_is_treated_like_the_operators():
    assert (describe_check("later"), traits_of("later")) == ("later", CheckName.OPERATOR.traits)
