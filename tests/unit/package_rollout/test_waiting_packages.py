"""Which packages wait for a stopped version, since when, and which step ends that."""

from dataclasses import asdict, replace

import pytest

from trialboot.core.rollout.board_entries import PACKAGES_FAILED, PackagesFailed
from trialboot.package_rollout.stops.waiting_packages import (
    NOTHING_WAITS,
    WaitingPackages,
    choose_step,
    list_newer_versions,
    list_waiting_packages,
    mark_freed_packages,
    parse_waiting_packages,
)

FIRST, LATER = "2026-01-01T06:00:00Z", "2026-01-09T06:00:00Z"
FAILED = PackagesFailed(node="w1", at=FIRST, update=PACKAGES_FAILED, suspects=("a@2", "b@2"))


def wait(versions, stopped, now=FIRST, before=()):
    earlier = WaitingPackages(packages=before)
    return list_waiting_packages(earlier, "upgrade", versions.split(), stopped.split(), now)


def test_source_keeps_its_first_time_through_later_versions():
    found = wait("a@1 z@3", "z@3", LATER, before=wait("z@2 gone@1", "z@2"))
    assert [(x.version, x.cause, x.since) for x in found] == [
        ("z@3", "failed", FIRST),
        ("a@1", "kept_back", LATER),
    ]


def test_wait_does_not_begin_in_the_future_after_the_clock_was_set_back():
    assert wait("a@2", "a@2", FIRST, before=wait("a@2", "a@2", LATER))[0].since == FIRST


@pytest.mark.parametrize("stopped", ["a@1", "a@1+b2"])
def test_rebuilt_source_is_listed_once_by_the_name_that_is_stopped(stopped):
    assert [x.version for x in wait("a@1+b2 a@1", stopped)] == [stopped]


@pytest.mark.parametrize(
    ("stopped", "causes"),
    [
        ("a@2 b@2", "failed failed kept_back"),
        ("b@2", "freed failed kept_back"),
        ("other@2", "freed freed freed"),
    ],
)
def test_package_is_freed_when_its_stop_ends(stopped, causes):
    found = mark_freed_packages(wait("a@2 b@2 c@2", "a@2 b@2"), stopped.split())
    assert [x.cause for x in found] == causes.split()


@pytest.mark.parametrize(
    ("before", "plan", "stopped", "expected"),
    [
        ("", "a@3 b@2 c@2", "a@2 b@2", "a@3"),
        ("a@3", "b@2", "a@2 b@2", "a@3"),
        ("a@3", "a@4", "a@2", "a@4"),
        ("a@3", "b@2", "b@2", ""),
        ("a@3", "", "a@2 a@3", ""),
        ("", "a@2", "a@3", ""),  # this node's mirror is behind
        ("", "a@1 a@1+b6", "a@1+b5", "a@1+b6"),
        ("", "a@1 a@1+b5", "a@1+b5", ""),
        ("", "a@1 a@1+b5", "a@1", ""),
    ],
)
def test_newer_version_is_remembered_while_the_older_one_is_stopped(
    before, plan, stopped, expected
):
    earlier = replace(NOTHING_WAITS, newer=tuple(before.split()))
    assert list_newer_versions(earlier, plan.split(), stopped.split()) == tuple(expected.split())


RETRY = "kubectl trialboot retry w1"


@pytest.mark.parametrize(
    ("facts", "waiting", "newer", "expected"),
    [
        ({"is_unhealthy": True, "is_in_service": True}, "b@2", "a@3", "trialboot accept"),
        ({"is_unhealthy": True}, "b@2", "a@3", "Repair w1"),
        ({"is_in_service": True}, "a@2 b@2", "", None),
        ({}, "b@2", "a@3", RETRY),
        ({}, "b@2", "unrelated@3", None),
        ({}, "a@2 b@2", "a@3", None),  # a retry would let some node take the culprit
        ({}, "", "a@3", None),
        (
            {"is_unhealthy": True, "is_in_service": True, "applications": True},
            "",
            "",
            "Applications fail on w1. Begin there with: trialboot why",
        ),
    ],
)
def test_one_step_fits_a_failure(facts, waiting, newer, expected):
    step = choose_step(replace(FAILED, **facts), waiting.split(), newer.split(), is_gone=False)
    assert expected in f"{step.text} {step.command}" if expected else step is None


@pytest.mark.parametrize(
    "facts", [{}, {"is_in_service": True}, {"is_in_service": True, "applications": True}]
)
def test_advice_on_the_failed_node_says_this_node_instead_of_its_name(facts):
    failure = replace(FAILED, is_unhealthy=True, **facts)
    step = choose_step(failure, ["b@2"], [], is_gone=False, is_here=True)
    assert ("w1" in step.text, "this node" in step.text) == (False, True)
    assert step.command == "trialboot why"


def test_nothing_is_to_be_typed_on_a_deleted_node():
    broken = replace(FAILED, is_unhealthy=True, is_in_service=True)
    assert choose_step(broken, ["b@2"], [], is_gone=True) is None
    assert choose_step(broken, ["b@2"], ["a@3"], is_gone=True).command == RETRY


def test_summary_of_a_later_release_is_read_and_a_damaged_one_is_not():
    (package,) = wait("a@2", "a@2")
    found = {**asdict(package), "cause": "failed"}
    assert parse_waiting_packages([{**found, "later": 1}]) == (package,)
    for damaged in (None, "a@2", [{**found, "since": 1}], [{"what": "upgrade"}]):
        assert parse_waiting_packages(damaged) == ()
