"""What trialboot costs a node of a real cluster, and its API server."""

import re
import time

from tests.system.cluster.controlplane import requests_of_trialboot
from tests.system.cluster.running import STEADY, Cluster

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
