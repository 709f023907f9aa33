"""A node's agent that worked before an update must come back, and is never load."""

from dataclasses import replace

import pytest

from tests.unit.core.checks.cluster_views import down, pod, unready, view
from tests.unit.features.fleet.rules.applications import app
from tests.unit.features.fleet.rules.samples import at
from trialboot.core.boot_set import Fingerprint
from trialboot.core.checks.application_health import learn_usual_application_health
from trialboot.features.fleet.rules.soaks.soak_checks import (
    SoakBaseline,
    add_passed_applications,
    check_workloads_during_soak,
)

AGENT = replace(app("ns/Server"), name="ns/a")
TWIN = replace(AGENT, name="ns/b")
SUCCESSOR = replace(AGENT, name="ns/c", revision="r2")
CONTROLLER = pod("controller")
NEW_SOAK = SoakBaseline(fingerprint=Fingerprint("f"))
LOST = "agent ns/a does not stay ready, it did before"


def see(agents, before=(AGENT,), *, pods=(CONTROLLER,), baseline=NEW_SOAK, ignored=()):
    usual = learn_usual_application_health(replace(view(CONTROLLER), agents=before), at(50))
    found = replace(view(*pods), agents=agents)
    return check_workloads_during_soak(
        found, baseline, usual=usual, ignored=ignored, soak=1800, now=at(50)
    )


def test_working_agent_is_no_load():
    found = see((AGENT,))
    assert (found.trouble, found.is_vacant) == ("", True)


@pytest.mark.parametrize(
    "agents",
    [
        (),
        (unready(AGENT),),
        (replace(AGENT, bound_at=at(46)),),
        (unready(SUCCESSOR),),
        (replace(SUCCESSOR, application="ns/Other"),),
        (down(replace(SUCCESSOR, application="ns/Other"), "ImagePullBackOff"),),
    ],
)
def test_agent_that_does_not_come_back_fails_the_soak(agents):
    assert see(agents).trouble == LOST


def test_second_agent_of_the_same_kind_is_no_successor():
    assert see((TWIN,), (AGENT, TWIN)).trouble == LOST


HARMLESS = {
    "it did not work before": see((), (unready(AGENT),)),
    "an upgrade has replaced it": see((SUCCESSOR,)),
    "its successor ran beside it": see((SUCCESSOR,), (AGENT, SUCCESSOR)),
    "the registry is down": see((down(AGENT, "ImagePullBackOff"),)),
    "its controller has left the node": see((), pods=()),
    "it is ignored": see((), ignored=("workload: agent ns/*",)),
}


@pytest.mark.parametrize("found", HARMLESS.values(), ids=HARMLESS)
def test_missing_agent_with_another_cause_fails_nothing(found):
    assert found.trouble == ""


def test_agent_that_has_passed_the_soak_may_be_removed_but_must_not_fail():
    passed = add_passed_applications(NEW_SOAK, see((AGENT,)))
    found = [see(agents, baseline=passed).trouble for agents in ((), (unready(AGENT),))]
    assert found == ["", LOST]
    assert passed.passed == (), "it shows nothing about runners that fail"
