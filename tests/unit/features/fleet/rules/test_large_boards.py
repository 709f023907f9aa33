"""The work of a poll grows no faster than the board."""

from dataclasses import replace
from functools import partial

from tests.unit.call_counts import assert_work_grows_linearly
from tests.unit.features.fleet.rules.package_polls import this
from tests.unit.features.fleet.rules.samples import FIRMWARE, KERNEL, NEW, ROOMY, at, board
from trialboot.core.rollout.board import NodeObjectFacts
from trialboot.core.rollout.board_entries import Failed, Proven, Trying
from trialboot.features.fleet.rules.application_comparison import build_comparison_report
from trialboot.features.fleet.rules.entries.deleted_node_entries import find_obsolete_entries
from trialboot.features.fleet.rules.soaks.bad_soak import find_idle_node_about_to_roll_back
from trialboot.features.fleet.rules.trials.failed_firmware import list_firmware_failures
from trialboot.features.fleet.rules.trials.turn_decision import decide_permission
from trialboot.package_rollout.failures.package_results import PackageFacts

WITH_FIRMWARE = replace(NEW, parts=(FIRMWARE, KERNEL))


def many(count, kind, update=NEW, **fields):
    entries = (kind(node=f"n{n}", at=at(n % 20), update=update, **fields) for n in range(count))
    return board(*entries, rules=ROOMY)


def test_trials_with_firmware_that_the_asking_node_lacks():
    def prepare(count):
        on = many(count, Trying, WITH_FIRMWARE)
        return partial(decide_permission, on, "x", NEW, now=at(30))

    assert_work_grows_linearly(prepare, 40)


def test_inconclusive_failures_of_another_node_group():
    def prepare(count):
        other = replace(NEW, node_group="mlx")
        on = many(count, Failed, other, local=True, inconclusive_count=1)
        return partial(decide_permission, on, "x", NEW, now=at(30))

    assert_work_grows_linearly(prepare, 150)


def test_application_that_fails_on_all_updated_nodes():
    def prepare(count):
        on = many(count, Proven, failing=("a",), is_unhealthy=True)
        return partial(build_comparison_report, on, this(PackageFacts()), at(30))

    assert_work_grows_linearly(prepare, 20)


def test_silent_nodes_with_firmware_are_each_named():
    def prepare(count):
        return partial(list_firmware_failures, many(count, Trying, WITH_FIRMWARE), "x", at(200))

    assert [each.node for each in prepare(3)()] == ["n0", "n1", "n2"]
    assert_work_grows_linearly(prepare, 20)


def test_deleted_nodes_whose_entries_must_stay():
    def prepare(count):
        on = many(count, Proven, boot="b")
        gone = NodeObjectFacts(gone=frozenset(each.node for each in on.entries))
        return partial(find_obsolete_entries, replace(on, nodes=gone), "2026-02-01T00:00:00Z")

    assert prepare(3)() == []
    assert_work_grows_linearly(prepare, 20)


def test_broken_node_that_looks_for_a_node_without_load():
    own = Failed(node="x", at=at(30), update=NEW, is_unhealthy=True, blamed=("a",))

    def prepare(count):
        return partial(find_idle_node_about_to_roll_back, many(count, Proven), own, at(31))

    assert_work_grows_linearly(prepare, 20)
