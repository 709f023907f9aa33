"""A small fleet: a bad update is booted once, a good one everywhere."""

import re
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace

import pytest

from tests.fakes.apiserver import ApiServer
from tests.fleet.agenda import MINUTE
from tests.fleet.cluster import Cluster, Rebooter, Rollout, Story, make_keys, play
from tests.mutation.mutants import mutants_of
from trialboot.features.fleet.rules.trials import turn_decision

NODES = 4
GOOD = Story(rebooter=Rebooter.PLAY, days=2, nodes=NODES, spread=0.1)
BAD = replace(GOOD, is_bad=True, days=0.5)


@pytest.fixture(scope="module")
def keys(tmp_path_factory):
    return make_keys(tmp_path_factory.mktemp("pki"), 12)


@pytest.mark.parametrize("rebooter", [Rebooter.KURED, Rebooter.NIGHTLY, Rebooter.PLAY])
def test_bad_update_is_booted_on_only_one_node(rebooter):
    result = play(replace(BAD, rebooter=rebooter, days=2))
    assert (result.tried, result.proven, result.entries) == (1, 0, 1)


def test_good_update_reaches_all_nodes_with_few_board_writes():
    result = play(replace(GOOD, rebooter=Rebooter.KURED))
    assert (result.tried, result.proven, result.idle) == (NODES, NODES, 0)
    # A node's trial, and the start and end of its soak, once drained and once under load.
    assert 2 * NODES < result.writes <= 5 * NODES


def test_rollout_stops_when_first_node_hangs_during_soak():
    story = replace(GOOD, crashes_after=10 * MINUTE, hangs=True, days=0.25)
    assert play(story).tried == 1


def test_kernel_panic_during_soak_affects_one_node_and_is_rolled_back():
    result = play(replace(GOOD, crashes_after=10 * MINUTE, days=0.25))
    assert (result.tried, result.proven, result.running) == (1, 1, 0)


def test_crash_after_soak_stops_rollout():
    result = play(replace(GOOD, crashes_after=50 * MINUTE, days=0.25))
    assert (result.tried, result.running) == (2, 0)


def test_recall_rolls_back_all_nodes():
    result = play(replace(GOOD, rebooter=Rebooter.KURED, recalled_after=5, days=0.6))
    assert (result.proven, result.running, result.idle) == (NODES, 0, 1)


def test_rollout_stops_if_first_node_never_reports_its_trial():
    assert play(replace(BAD, is_silent=True)).tried == 1


def test_bad_update_does_not_spread_if_one_node_falsely_reports_success():
    assert play(replace(BAD, liars=1)).tried == 1


def test_no_node_tries_update_while_api_server_is_down():
    result = play(replace(GOOD, away=((0.0, 7.0),), days=0.25))
    assert (result.tried, result.idle) == (0, 0)


@pytest.mark.parametrize("story", [GOOD, BAD], ids=["good", "bad"])
def test_nodes_in_memory_do_what_the_real_workers_do(keys, tmp_path, story):
    story = replace(story, rebooter=Rebooter.PLAY, nodes=2, servers=1, days=0.06)
    in_memory = Rollout(replace(story, has_load=False))
    in_memory.api.runs_on_servers = False  # the fake API server outlives each shutdown
    with ApiServer(keys) as server:
        server.add_board()
        wired = Cluster(story, keys, server, tmp_path)
        assert wired.run() == in_memory.run()
    real, simulated = (re.sub(r'"boot":"\w+"', "", one.trace()) for one in (wired, in_memory))
    assert real == simulated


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


def test_simulation_detects_injected_bug_that_allows_concurrent_trials():
    mutants = {mutant.name: mutant for mutant in mutants_of(turn_decision)}
    with mutants[
        "turn_decision._holds_turn: return other.is_under_way or "
        "_has_requested_reboot_first(question, other) -> return ()"
    ].alive():
        assert play(replace(BAD, rebooter=Rebooter.NIGHTLY, days=2)).tried > 1
