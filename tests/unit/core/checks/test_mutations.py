"""Tests that the tables of the checks notice any wrong rule of comparison.

Each function is changed in one place at a time (`mutants.py`), and the rows of the tables are run
until one fails. A mutant that no row notices shows that a row is missing. By default one mutant in
ten is tried (`make test-long`); `make test-exhaustive` tries all.
"""

import os
from collections import OrderedDict
from collections.abc import Callable, Iterator
from functools import partial
from itertools import product
from types import ModuleType
from typing import Any

import pytest

from tests.mutation.mutants import Mutant, mutants_of
from tests.unit.core import test_failure_cause
from tests.unit.core.checks import (
    test_amendments,
    test_answers,
    test_changed_cni,
    test_crash_loops,
    test_dead_ends,
    test_failed_earlier_in_boot,
    test_failed_work,
    test_false_alarms,
    test_gateway_and_api_server,
    test_host_checks,
    test_host_items,
    test_incidents,
    test_inconclusive,
    test_known_losses,
    test_moved_failures,
    test_moves,
    test_moving_addresses,
    test_new_pods,
    test_optional_baseline_items,
    test_replaced_cards,
    test_routes,
    test_running_agents,
    test_service_checks,
    test_started_templates,
    test_verdict,
    test_work,
)
from tests.unit.core.checks.samples import NETDEV, NETWORK, baseline, without
from tests.unit.features.fleet.rules import test_untested_runs
from trialboot.core import verdict
from trialboot.core.baseline import baseline as baselines
from trialboot.core.baseline import (
    cluster_items,
    host_items,
    line_patterns,
    network_items,
    network_summary,
    route_summary,
    sysctls,
    systemd_services,
)
from trialboot.core.checks import (
    application_health,
    cluster_checks,
    compare_with_baseline,
    container_starts,
    dead_ends,
    host_checks,
    new_pods,
    pod_state,
    preexisting_faults,
    service_checks,
    start_errors,
    started_templates,
)
from trialboot.core.checks.network import (
    baseline_comparison,
    ebpf_programs,
    gateway_and_api_server,
    network_policy,
    replaced_cards,
    routing,
    running_agents,
)
from trialboot.core.checks.network.baseline_comparison import build_comparison_context
from trialboot.core.verdict import CheckAnswer

pytestmark = [pytest.mark.deep, pytest.mark.long]

LAW = (
    compare_with_baseline, baseline_comparison, baselines, ebpf_programs, network_summary,
    network_items, gateway_and_api_server, route_summary, routing, running_agents, sysctls,
    verdict, cluster_checks, cluster_items, host_checks, host_items, network_policy,
    preexisting_faults, application_health, replaced_cards, pod_state, new_pods, start_errors,
    container_starts, line_patterns, service_checks, systemd_services, dead_ends,
    started_templates,
)  # fmt: skip
STRIDE = int(os.environ.get("TRIALBOOT_MUTATIONS", "10"))
LEAST = 1300
"""With fewer mutants something is wrong with how they are made."""

Row = Callable[[], None]

EQUIVALENT: dict[str, str] = {
    "baseline_comparison.build_comparison_context: renames -> True": "the same, only slower",
    "baseline_comparison.rename_links_in_baseline: True -> False": "both have the same length",
    "dead_ends.find_mute_uplinks: not links -> False": "the same, only slower",
    "replaced_cards._list_routes: '' -> 'mutant'": "any name that all routes share will do",
    "network_summary._find_spare_links: return set() -> return ()": "both are empty",
    (
        "route_summary.kernel_routes_for_virtual_ips: one.link in links and one not in "
        "virtual -> one not in virtual"
    ): "the same, only slower",
    (
        "cluster_items.learn_cluster_baseline: 'the API server has no report of this boot' -> ''"
    ): "the reason is not shown: the old lines are kept",
    (
        "cluster_items.is_crash_looping: one.restarts >= _LOOP_RESTARTS and one.age is "
        "not None and (one.age < _LOOP_SECONDS) -> one.restarts >= _LOOP_RESTARTS and "
        "one.age < _LOOP_SECONDS"
    ): ("it is only called for pods that are up, whose lasting containers all have an age"),
    (
        "running_agents._judge_refusals: trouble and quotes and "
        "(_highest_restart_count(processes) >= RESTARTS_THAT_PROVE) -> trouble and "
        "_highest_restart_count(processes) >= RESTARTS_THAT_PROVE"
    ): "a log without quotes has no lasting refusals either",
    "ebpf_programs.check_node_bpf_programs: ', ' -> ''": (
        "the state is compared with itself and not shown"
    ),
    "ebpf_programs._find_reduced_pod_coverage: 0 -> -1 (the 2th)": (
        "a class without pods is bare with neither"
    ),
    (
        "routing._without_attributes: replace(one, more=()) if one.more else one -> "
        "replace(one, more=())"
    ): "the same, only slower",
    "baseline.identify_cni_if_agents_stable: 60 -> 61": "seconds are told in whole minutes",
    "baseline.identify_cni_if_agents_stable: 60 -> 59": "as above",
    "route_summary.links_in_rule: words.startswith(OUTPUT) -> True": "the other words of a "
    "rule are "
    "names of no link",
    "route_summary.count_pods_with_own_rule: return network.rules -> return ()": "where rules "
    "cannot be "
    "read, their check ends before it asks which pods they name",
}


def _unknown_cni() -> None:
    """Compare as if the CNI were unknown: nothing is excused then."""
    for on_trial in (True, False):
        case = build_comparison_context(baseline(), without(NETWORK, NETDEV), on_trial=on_trial)
        found = compare_with_baseline.build_network_checks(case)
        assert [c.name for c in found if c.answer is CheckAnswer.FAIL] == ["roles"]


TABLES = (
    test_false_alarms, test_incidents, test_moves, test_gateway_and_api_server, test_routes,
    test_running_agents, test_verdict, test_answers, test_failed_earlier_in_boot, test_amendments,
    test_work, test_host_checks, test_host_items, test_moving_addresses, test_inconclusive,
    test_optional_baseline_items, test_crash_loops, test_replaced_cards, test_changed_cni,
    test_failed_work, test_failure_cause, test_new_pods, test_known_losses, test_moved_failures,
    test_service_checks, test_dead_ends, test_started_templates, test_untested_runs,
)  # fmt: skip


def rows() -> Iterator[tuple[str, Row]]:
    """Yield every case of these tests, as a function that raises if it fails."""
    yield "unknown CNI", _unknown_cni
    for module in TABLES:
        for name, test in vars(module).items():
            if name.startswith("test_") and not hasattr(test, "hypothesis"):
                for number, given in enumerate(_cases(test)):
                    yield f"{module.__name__}.{name} {number}", partial(test, **given)


def _cases(test: Callable[..., None]) -> Iterator[dict[str, Any]]:
    """Yield the arguments of each case: pytest's mark has them."""
    tables = (mark.args for mark in getattr(test, "pytestmark", ()) if mark.name == "parametrize")
    for case in product(*(_name_values(*table) for table in tables)):
        yield {name: value for row in case for name, value in row.items()}


def _name_values(names, rows) -> list[dict[str, Any]]:
    if isinstance(names, str):
        return [{names: value} for value in rows]
    return [dict(zip(names, row, strict=True)) for row in rows]


class RowRunner:
    """Runs the rows against a mutant, first those that noticed others of its place."""

    def __init__(self) -> None:
        self.rows = OrderedDict(rows())
        self.noticed_by: dict[str, dict[str, None]] = {}

    def failing_row(self, mutant: Mutant) -> str | None:
        known = self.noticed_by.setdefault(mutant.place, {})
        with mutant.alive():
            for name in dict.fromkeys((*known, *self.rows)):
                if not _holds(self.rows[name]):
                    self.noticed_by[mutant.place] = {name: None, **known}
                    self.rows.move_to_end(name, last=False)
                    return name
        return None


def _holds(row: Row) -> bool:
    try:
        row()
    except (Exception, pytest.fail.Exception):  # noqa: BLE001  a mutant may break in any way
        return False
    return True


def _all_mutants(law: tuple[ModuleType, ...] = LAW) -> list[Mutant]:
    return [mutant for module in law for mutant in mutants_of(module)]


def test_every_sampled_mutant_of_verdict_code_is_killed() -> None:
    runner, mutants = RowRunner(), _all_mutants()
    assert len(mutants) >= LEAST
    assert all(map(_holds, runner.rows.values())), "a row that always fails notices nothing"
    tried = [m for m in mutants[::STRIDE] if m.name not in EQUIVALENT]
    alive = [mutant.name for mutant in tried if runner.failing_row(mutant) is None]
    print(f"{len(tried)} of {len(mutants)} mutants tried, {len(alive)} live")
    assert not alive, "no row notices:\n" + "\n".join(alive)
    assert all(map(_holds, runner.rows.values())), "a mutant has stayed"


def test_mutants_listed_as_equivalent_exist_and_survive() -> None:
    runner, named = RowRunner(), {mutant.name: mutant for mutant in _all_mutants()}
    assert named.keys() >= EQUIVALENT.keys()
    noticed = [name for name in EQUIVALENT if runner.failing_row(named[name]) is not None]
    assert not noticed
