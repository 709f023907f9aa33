"""A bundle loses what pods have printed, and keeps what a replay judges by."""

from tests.unit.core.checks.nodes import agent
from trialboot.core.baseline.baseline import BaselineCni
from trialboot.core.sample.cluster_view import PodContainer
from trialboot.core.sample.kernel_refusals import (
    find_repeated_kernel_refusals,
    strip_refusal_details,
)
from trialboot.features.bundle.rules.pod_output import without_pod_output

REFUSAL = "failed to probe §: program cil_lxc: load program: invalid argument: 0: § R1"


def test_agent_loses_its_words_and_its_refusal_is_still_the_one_of_the_baseline() -> None:
    streaks = find_repeated_kernel_refusals([(1.0, REFUSAL)])
    before = agent("cilium-agent", error="§", refusals=(REFUSAL,), streaks=streaks)
    usual = BaselineCni(agents=(), refusals=(("cilium-agent", streaks[0].kind),))
    after, again, baseline = without_pod_output((before, before, usual))
    assert "§" not in str((after, baseline))
    assert after.error
    assert after is again
    assert "program cil_lxc: load program: invalid argument" in after.refusals[0]
    assert strip_refusal_details(after.refusals[0]) == after.streaks[0].kind
    assert baseline.refusals == (("cilium-agent", after.streaks[0].kind),)


def test_container_loses_its_own_words_but_not_those_of_the_runtime() -> None:
    containers = (
        PodContainer(name="a", trouble="CrashLoopBackOff", last_end=end, message=message)
        for end, message in [("Error", "exit code 1: ⟦§⟧"), ("Error", "§"), ("StartError", "runc")]
    )
    *after, sentence = without_pod_output((*containers, "flanneld keeps exiting: ⟦§⟧"))
    assert [x.message for x in after] == ["exit code 1: ⟦(left out)⟧", "(left out)", "runc"]
    assert sentence == "flanneld keeps exiting"
