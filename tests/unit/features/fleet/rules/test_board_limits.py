"""No limit of the board turns a failure into a pass, and no failure fills the board."""

from dataclasses import replace

import pytest

from tests.unit.core.checks.cluster_views import view
from tests.unit.features.fleet.rules.applications import apps, broken
from tests.unit.features.fleet.rules.package_polls import (
    FAILURE,
    NOW,
    failed,
    fleet,
    poll,
    wait,
    with_failures,
)
from tests.unit.features.fleet.rules.samples import at
from tests.unit.features.fleet.rules.soaking_node import TURN, VITAL, WORKED, Node, answer, fresh
from trialboot.core.checks.application_health import learn_usual_application_health
from trialboot.core.kubernetes.remembered_pods import KnownWorkloads
from trialboot.core.rollout.board import ENOUGH
from trialboot.core.rollout.board_entries import PackagesFailed, list_reports
from trialboot.features.fleet.rules.board.board_format import (
    MAX_ENTRY_BYTES,
    parse_board,
    serialize_entry,
)
from trialboot.features.fleet.rules.packages.package_reports import (
    MAX_DIGESTS,
    MAX_REPORTED_FAILURES,
    build_report_on_failure,
)
from trialboot.features.fleet.rules.packages.package_soak import list_new_versions
from trialboot.features.fleet.rules.packages.package_turns import find_upgrade_stops
from trialboot.package_rollout.failures.package_results import (
    MAX_FAILING,
    PackageFacts,
    PackageResults,
    UpgradeRequest,
)


def versions(count, name="some-source-package"):
    return tuple(f"{name}-{number}@1:2.3.4-5+deb12u6" for number in range(count))


def report(*failures, node="a"):
    """Return the board on which a node has written its failures."""
    dated = (replace(each, at=at(number)) for number, each in enumerate(failures))
    text = serialize_entry(poll(fleet(), with_failures(PackageFacts(), *dated)).entry)
    assert len(text) <= MAX_ENTRY_BYTES
    return fleet(*parse_board({f"node.{node}": text}, "").entries)


def is_stopped(on, version):
    found = wait(on, PackageFacts(request=UpgradeRequest(at=NOW, plan=(version,))))
    return bool(found and found.is_stopped)


@pytest.mark.parametrize("last", [{}, {"losses": ("peers",), "is_certain": False}])
def test_further_failures_are_reported_and_free_no_older_stop(last):
    *old, new = (replace(FAILURE, suspects=(version,)) for version in versions(9))
    on = report(*old, replace(new, **last))
    assert len(on.reports_by("a")) == MAX_REPORTED_FAILURES
    assert all(is_stopped(on, version) for version in versions(9))
    assert not is_stopped(on, "vim@2")


def test_joined_report_is_incomplete_if_one_of_its_failures_is():
    """apt could otherwise install the suspect that has no name."""
    first, *others = (replace(FAILURE, suspects=(x,), is_complete=True) for x in versions(9))
    assert all(each.complete for each in report(first, *others).reports_by("a"))
    on = report(replace(first, is_complete=False), *others)
    assert [each.complete for each in on.reports_by("a")].count(False) == 1


def test_inconclusive_failures_that_share_a_report_count_once():
    on = report(*(replace(FAILURE, suspects=(f"{x}@2",), in_doubt=True) for x in "aacd"))
    assert not is_stopped(on, "a@2")


def test_replaced_versions_make_room_before_any_others():
    old = replace(FAILURE, suspects=versions(200), replaced=versions(199))
    on = report(old, *(replace(FAILURE, suspects=(f"{x}@2",)) for x in "abc"))
    assert [is_stopped(on, x) for x in (versions(200)[-1], "a@2", "vim@2")] == [True, True, False]


def test_suspect_without_room_for_its_name_is_stopped_too():
    on = report(replace(FAILURE, suspects=versions(MAX_DIGESTS)))
    assert all(is_stopped(on, version) for version in versions(MAX_DIGESTS))
    assert not is_stopped(on, "vim@2")


@pytest.mark.parametrize(
    "failures",
    [
        [replace(FAILURE, suspects=versions(600))],
        [replace(FAILURE, why="w" * 200, suspects=versions(80, x * 5)) for x in "abc"],
    ],
    ids=["too many suspects", "too large an entry"],
)
def test_beyond_that_all_upgrades_wait_but_that_of_the_failed_node(failures):
    on, asks = report(*failures), PackageFacts(request=UpgradeRequest(at=NOW, plan=("vim@2",)))
    why = "more versions have failed on a than the board can name"
    assert (wait(on, asks).why, find_upgrade_stops(on).pause) == (why, why)
    assert wait(report(*failures, node="x"), with_failures(asks, *failures)) is None
    inconclusive = report(*(replace(each, in_doubt=True) for each in failures))
    assert not is_stopped(inconclusive, "vim@2")


def test_each_version_of_a_large_run_soaks_and_the_vital_ones_first():
    plan = (*versions(600), "systemd@2")
    assert set(list_new_versions(fresh(), plan)) == set(plan)
    node = Node(turn=replace(TURN, plan=plan, new=plan), watch=VITAL, unbooted=())
    node.poll(52)
    node.poll(82)
    left = list_new_versions(node.board, plan)
    assert (len(left), "systemd@2" in left) == (len(plan) - MAX_DIGESTS, False)


@pytest.mark.parametrize(
    ("count", "suspect", "minute", "is_told"),
    [
        (ENOUGH, "systemd@2", 200, False),
        (ENOUGH - 1, "systemd@2", 200, True),
        (ENOUGH, "runc@2", 200, True),
        (ENOUGH, "systemd@2", 52, True),
    ],
)
def test_hold_is_left_off_the_board_once_enough_nodes_have_it(count, suspect, minute, is_told):
    node = Node(turn=None, watch=VITAL)
    holds = (failed(f"n{number}", version=suspect) for number in range(count))
    node.board = fresh(*(replace(each, is_unhealthy=True, applications=True) for each in holds))
    assert (PackagesFailed in node.poll(minute, broken("d"))) is is_told
    assert node.asked.soak_trouble


HOLD = replace(FAILURE, losses=("web",), is_of_applications=True, is_certain=False)
MANY, TOO_MANY = (replace(HOLD, suspects=versions(count)) for count in (40, 600))
UNKNOWN_REST = replace(HOLD, is_complete=False)


@pytest.mark.parametrize(
    ("own", "of_others", "is_told"),
    [
        (MANY, MANY, False),
        (TOO_MANY, TOO_MANY, False),
        (UNKNOWN_REST, UNKNOWN_REST, False),
        (MANY, replace(HOLD, suspects=versions(39)), True),
        (TOO_MANY, MANY, True),
        (UNKNOWN_REST, HOLD, True),
    ],
)
def test_that_applies_to_a_run_of_any_size_if_the_others_hold_as_much(own, of_others, is_told):
    on = fleet(*(build_report_on_failure(f"n{number}", of_others) for number in range(ENOUGH)))
    entry = poll(on, with_failures(PackageFacts(), own)).entry
    assert any(isinstance(each, PackagesFailed) for each in list_reports(entry)) is is_told


NAMES = "abcdefghijklmnopqrst"


def test_control_for_the_first_applications_does_not_excuse_the_others():
    def learn(pods):
        return learn_usual_application_health(view(*pods), at(50))

    node = Node(turn=None, watch=replace(VITAL, before=learn(apps(NAMES))))
    node.poll(200, broken(NAMES))
    asked = node.failure.failing
    failing = [x for x in learn(broken(NAMES)).applications if x.digest in asked]
    control = KnownWorkloads(usual=replace(WORKED, applications=tuple(failing)))
    for minute in (210, 220):
        answer(node, PackageResults(), control)
        node.poll(minute, broken(NAMES))
    assert (len(asked), len(node.failure.failing)) == (MAX_FAILING, len(NAMES) - MAX_FAILING)


@pytest.mark.parametrize("count", [MAX_FAILING, MAX_FAILING + 1])
def test_applications_that_no_other_node_can_be_asked_about_hold_the_update(count):
    node = Node(turn=None, watch=replace(VITAL, before=None))
    node.poll(200, broken(NAMES[:count]))
    reports = list_reports(node.board.entry_for_node("x"))
    whys = [each.why[:41] for each in reports if isinstance(each, PackagesFailed)]
    assert whys == ["more applications fail than the nodes can"] * (count > MAX_FAILING)
