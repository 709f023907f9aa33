"""A node remembers for an hour which failing applications have left it."""

from dataclasses import replace

import pytest

from tests.unit.core.checks.cluster_views import crashing, pod, view
from trialboot.core.checks.application_health import learn_usual_application_health
from trialboot.core.kubernetes.remembered_pods import KnownWorkloads, list_recent_failures
from trialboot.core.timestamp import add_seconds

DB, WEB = (
    replace(pod(name, ""), application=name, bound_at="2026-01-01T00:00:00Z")
    for name in ("db", "web")
)


def at(minute):
    return add_seconds("2026-01-01T01:00:00Z", 60 * minute)


def learn(*looks):
    usual = None
    for minute, pods in looks:
        usual = learn_usual_application_health(view(*pods), at(minute), usual)
    return usual


DIGEST = learn((0, [DB])).applications[0].digest


@pytest.mark.parametrize("others", [[], [WEB]])
@pytest.mark.parametrize(("minute", "is_known"), [(69, True), (70, False)])
def test_failure_is_remembered_for_an_hour_after_its_pods_have_left(others, minute, is_known):
    usual = learn((0, [crashing(DB)]), (10, others), (20, others))
    assert (DIGEST in list_recent_failures(usual, at(minute))) is is_known
    later = learn_usual_application_health(view(*others), at(minute), usual)
    assert bool(later.left_failing) is is_known


@pytest.mark.parametrize("looks", [[[DB]], [[], [DB]], [[DB], [WEB]]])
def test_failure_is_forgotten_once_the_application_has_worked(looks):
    usual = learn(*enumerate(([crashing(DB)], *looks)))
    assert list_recent_failures(usual, at(5)) == set()


def test_node_notes_when_an_application_begins_to_fail_and_when_it_leaves():
    looks = [*enumerate(([DB], [DB], [crashing(DB)], [crashing(DB)], [WEB], [WEB]))]
    times = [KnownWorkloads(usual=learn(*looks[:n])).failures_changed_at for n in (0, 2, 4, 6)]
    assert times == ["", "", at(2), at(4)]
