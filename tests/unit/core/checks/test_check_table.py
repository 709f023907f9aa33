"""Each column of the table of checks decides what its docstring says, for a check of any name."""

import pytest

from tests.unit.core.checks.samples import NETWORK, baseline, observation
from trialboot.core.check_name import CheckName, When, describe_check, traits_of
from trialboot.core.checks.network.comparison import build_comparison_context
from trialboot.core.checks.network.reachability import list_own_faults
from trialboot.core.checks.optional_items import describe_losses
from trialboot.core.checks.settling import Sample, VerdictTimeLimits, judge_samples
from trialboot.core.shared_terms import Outcome
from trialboot.core.timestamp import NEVER
from trialboot.core.verdict import Check, CheckAnswer, Verdict

EACH_CHECK = pytest.mark.parametrize("name", list(CheckName))


def failure(name, **flags):
    return Check(name=name, answer=CheckAnswer.FAIL, reasons=("it fails",), **flags)


@EACH_CHECK
@pytest.mark.parametrize("is_proof", [False, True])
def test_failure_is_conclusive_as_the_table_says(name, is_proof):
    check = failure(name, is_proof=is_proof, conclusive=True)
    verdict = judge_samples([Sample(at=60, checks=(check,))], VerdictTimeLimits())
    expected = {When.NEVER: False, When.SOMETIMES: is_proof, When.ALWAYS: True}
    assert verdict.in_doubt is not expected[name.traits.conclusive]


@EACH_CHECK
def test_unlisted_fault_lies_elsewhere_only_if_all_of_its_check_do(name):
    own = list_own_faults([failure(name)], None, baseline(NETWORK), observation(NETWORK))
    assert own == (set() if name.traits.elsewhere is When.ALWAYS else {name})


@EACH_CHECK
def test_unlisted_loss_is_offered_only_if_all_of_its_check_are(name):
    verdict = Verdict(outcome=Outcome.WORSE, reasons=(), checks=(failure(name),))
    losses = describe_losses(verdict, build_comparison_context(baseline(NETWORK), NETWORK), NEVER)
    assert losses.may_be_intended is (name.traits.acceptable is When.ALWAYS)


def test_check_of_a_later_release_is_treated_like_the_operators():
    assert (describe_check("later"), traits_of("later")) == ("later", CheckName.OPERATOR.traits)
