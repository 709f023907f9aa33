"""What trialboot costs a node of a real cluster, and its API server."""

import re
import time

import pytest

from tests.system.cluster import faults
from tests.system.cluster.controlplane import requests_of_trialboot
from tests.system.cluster.running import STEADY, Cluster
from tests.system.cluster.trials import arm, follow

MOST_REQUESTS = 5
MOST_MIB = 20.0
AFTERMATH_SECONDS = 5
"""Workers that a verdict starts have sent their requests by then."""


def test_verification_outside_trial_sends_few_api_requests(cluster: Cluster) -> None:
    node = cluster.nodes[STEADY]
    cluster.wait("it rests", lambda: not node.state()["verifying"])
    before = len(requests_of_trialboot(cluster.folder, STEADY))
    node.machine.run(("systemctl", "start", "trialboot-verify.service"), timeout=200)
    time.sleep(AFTERMATH_SECONDS)
    requests = requests_of_trialboot(cluster.folder, STEADY)[before:]
    sent = [f"{request['verb']} {request['requestURI']}" for request in requests]
    print("requests of a verification at rest:", *sent, sep="\n  ")
    assert cluster.outcome(STEADY) == "sound"
    assert 0 < len(sent) <= MOST_REQUESTS


def test_daemon_memory_stays_within_limit(cluster: Cluster) -> None:
    used = {}
    for name, node in cluster.nodes.items():
        pid = node.machine.run(("systemctl", "show", "--value", "-p", "MainPID", "trialbootd"))
        told = node.machine.run(("cat", f"/proc/{pid.strip()}/smaps_rollup"))
        (kibibytes,) = re.findall(r"^Pss: +(\d+) kB", told, re.MULTILINE)
        used[name] = round(int(kibibytes) / 1024, 1)
    print(f"proportional memory (PSS) of the daemon, in MiB: {used}")
    assert max(used.values()) <= MOST_MIB


@pytest.mark.long
@pytest.mark.parametrize("fault", [faults.NONE, faults.SERVICES_DEAD], ids=["good", "bad"])
def test_node_returns_to_service_with_default_settings(
    cluster: Cluster, fault: faults.Fault
) -> None:
    (trial,) = arm(cluster, {"n1": fault})
    follow(cluster, [trial])
    seconds = cluster.seconds_between("n1: a reboot is ordered", "n1 takes pods")
    print(f"{seconds:.0f} s out of service, for {len(trial.booted)} boots")
    way_back = [] if fault is faults.NONE else [trial.known_good]
    assert (trial.booted, trial.is_cordoned) == ([trial.release, *way_back], False)
