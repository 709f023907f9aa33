"""Faults that a reboot without an update brings: a node whose work fails cordons itself."""

from collections.abc import Callable
from functools import cache

import pytest

from tests.system.cluster import faults
from tests.system.cluster.plain_boots import (
    PlainBoot,
    play_at_each_boot,
    reboot_until_judged,
    repair,
)
from tests.system.cluster.running import TRYING, Cluster

pytestmark = pytest.mark.long

STOP_THE_WORK = {
    "no-container-starts": faults.NO_CONTAINER_STARTS,
    "forwarding-off": faults.FORWARDING_OFF,
    "routes-lost": faults.ROUTES_LOST,
    "services-dead": faults.SERVICES_DEAD,
    "dns-dead": faults.DNS_DEAD,
    "other-nodes-dead": faults.OTHER_NODES_DEAD,
    "masquerading-dead": faults.MASQUERADING_DEAD,
    "not-ready": faults.NOT_READY,
    "no-sandbox-starts": faults.NO_SANDBOX_STARTS,
    "kubelet-exits": faults.KUBELET_EXITS,
    "rules-refused": faults.RULES_REFUSED,
    "default-route-lost": faults.DEFAULT_ROUTE_LOST,
}
"""Two after each other run side by side: half of the nodes must stay in service."""
ONLY_ALERT = {
    "large-frames-dropped": faults.LARGE_FRAMES_DROPPED,
    "cards-gone": faults.CARDS_GONE,
    "daemonset-unready": faults.DAEMONSET_UNREADY,
}
"""Each runs beside one of the first pairs, on the third node."""


@pytest.fixture(scope="module")
def boot_of(started: Cluster) -> Callable[[str], PlainBoot]:
    """Give the boot of a case, which is run with the other cases of its round."""
    stopping, alerting, every = [*STOP_THE_WORK], [*ONLY_ALERT], STOP_THE_WORK | ONLY_ALERT

    @cache
    def run_round(number: int) -> dict[str, PlainBoot]:
        started.reset()
        cases = (*stopping[2 * number :][:2], *alerting[number:][:1])
        played = dict(zip(TRYING, cases, strict=False))
        for name, case in played.items():
            play_at_each_boot(started, name, every[case].script)
        try:
            boots = reboot_until_judged(started, [*played])
        finally:
            repair(started, [*played])
        return {case: boots[name] for name, case in played.items()}

    def find(case: str) -> PlainBoot:
        number = stopping.index(case) // 2 if case in stopping else alerting.index(case)
        return run_round(number)[case]

    return find


@pytest.mark.parametrize("case", STOP_THE_WORK)
def test_node_whose_work_fails_cordons_itself(
    boot_of: Callable[[str], PlainBoot], case: str
) -> None:
    boot = boot_of(case)
    assert (bool(boot.state["broken"]), boot.was_cordoned) == (True, True), boot.why
    assert boot.broken_for_pods == STOP_THE_WORK[case].breaks


@pytest.mark.parametrize("case", ONLY_ALERT)
def test_fault_that_may_lie_elsewhere_only_raises_the_alert(
    boot_of: Callable[[str], PlainBoot], case: str
) -> None:
    boot = boot_of(case)
    assert boot.state["verdict"]["outcome"] == "worse", boot.why
    assert (bool(boot.state["broken"]), boot.was_cordoned) == (False, False), boot.why
