"""A small fleet with the product's workers: a bad update is booted once, a good one everywhere."""

from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace

import pytest

from tests.fakes.apiserver import ApiServer
from tests.fleet.agenda import MINUTE
from tests.fleet.cluster import Cluster, Rebooter, Story, make_keys, play
from tests.mutation.mutants import mutants_of
from trialboot.features.fleet.rules import decision

NODES = 4
GOOD = Story(rebooter=Rebooter.PLAY, days=2, nodes=NODES, spread=0.1)
BAD = replace(GOOD, is_bad=True, days=0.5)


@pytest.fixture(scope="module")
def keys(tmp_path_factory):
    return make_keys(tmp_path_factory.mktemp("pki"), 12)


@pytest.mark.parametrize("rebooter", [Rebooter.KURED, Rebooter.NIGHTLY, Rebooter.PLAY])
def test_bad_update_is_booted_on_only_one_node(keys, tmp_path, rebooter):
    result = play(replace(BAD, rebooter=rebooter, days=2), keys, tmp_path)
    assert (result.tried, result.proven, result.entries) == (1, 0, 1)


def test_good_update_reaches_all_nodes_with_few_board_writes(keys, tmp_path):
    result = play(replace(GOOD, rebooter=Rebooter.KURED), keys, tmp_path)
    assert (result.tried, result.proven, result.idle) == (NODES, NODES, 0)
    # A node's trial, and the start and end of its soak; and the worker that offers to go first.
    assert 2 * NODES < result.writes <= 3 * NODES + 1


def test_rollout_stops_when_first_node_hangs_during_soak(keys, tmp_path):
    story = replace(GOOD, crashes_after=10 * MINUTE, hangs=True, days=0.25)
    assert play(story, keys, tmp_path).tried == 1


def test_kernel_panic_during_soak_affects_one_node_and_is_rolled_back(keys, tmp_path):
    result = play(replace(GOOD, crashes_after=10 * MINUTE, days=0.25), keys, tmp_path)
    assert (result.tried, result.proven, result.running) == (1, 1, 0)


def test_crash_after_soak_stops_rollout(keys, tmp_path):
    result = play(replace(GOOD, crashes_after=50 * MINUTE, days=0.25), keys, tmp_path)
    assert (result.tried, result.running) == (2, 0)


def test_recall_rolls_back_all_nodes(keys, tmp_path):
    result = play(
        replace(GOOD, rebooter=Rebooter.KURED, recalled_after=5, days=0.6), keys, tmp_path
    )
    assert (result.proven, result.running, result.idle) == (NODES, 0, 1)


def test_rollout_stops_if_first_node_never_reports_its_trial(keys, tmp_path):
    assert play(replace(BAD, is_silent=True), keys, tmp_path).tried == 1


def test_bad_update_does_not_spread_if_one_node_falsely_reports_success(keys, tmp_path):
    assert play(replace(BAD, liars=1), keys, tmp_path).tried == 1


def test_no_node_tries_update_while_api_server_is_down(keys, tmp_path):
    result = play(replace(GOOD, away=((0.0, 6.0),), days=0.25), keys, tmp_path)
    assert (result.tried, result.idle) == (0, 0)


def test_skipping_redundant_polls_does_not_change_simulation_result(keys, tmp_path):
    story = replace(GOOD, nodes=2)
    sent = play(replace(story, spares=False), keys, tmp_path / "sent")
    assert play(story, keys, tmp_path / "spared") == sent


def test_only_one_node_tries_update_when_all_reboot_at_once(keys, tmp_path):
    with ApiServer(keys) as server:
        server.add_board()
        cluster = Cluster(replace(GOOD, nodes=12), keys, server, tmp_path)
        cluster.rest()
        machines = cluster.machines.values()
        for machine in machines:
            machine.gets_packages()
        with ThreadPoolExecutor(12) as pool:
            booted = list(pool.map(lambda machine: machine.goes_down(), machines))
    assert sum(boots == each.new for boots, each in zip(booted, machines, strict=True)) == 1


def test_simulation_detects_injected_bug_that_allows_concurrent_trials(keys, tmp_path):
    mutants = {mutant.name: mutant for mutant in mutants_of(decision)}
    with mutants[
        "decision._does_entry_hold_rollout_turn: return entry.is_under_way -> return ()"
    ].alive():
        assert play(replace(BAD, rebooter=Rebooter.NIGHTLY, days=2), keys, tmp_path).tried > 1
