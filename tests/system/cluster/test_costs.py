"""What trialboot costs a node of a real cluster, and its API server."""

import re
import time

from tests.system.cluster.controlplane import requests_of_trialboot
from tests.system.cluster.running import STEADY, Cluster

VERIFY = "trialboot-verify.service"
MOST_REQUESTS = 5
MOST_MIB = 20.0
AFTERMATH_SECONDS = 5
"""Workers that a verdict starts have sent their requests by then."""


def record_verification(cluster: Cluster) -> list[str] | None:
    """Run a verification and list its requests; None if the daemon has begun one of its own."""
    node = cluster.nodes[STEADY]

    def rests() -> bool:
        job = node.machine.run(("systemctl", "show", "--value", "-p", "Job", VERIFY))
        return not (job.strip() or node.state()["verifying"])

    cluster.wait("it rests", rests)
    before = len(requests_of_trialboot(cluster.folder, STEADY))
    node.machine.run(("systemctl", "start", VERIFY), timeout=200)
    time.sleep(AFTERMATH_SECONDS)
    requests = requests_of_trialboot(cluster.folder, STEADY)[before:]
    sent = [f"{request['verb']} {request['requestURI']}" for request in requests]
    return sent if rests() else None


def test_verification_outside_trial_sends_few_api_requests(cluster: Cluster) -> None:
    sent = record_verification(cluster)
    if sent is None:  # after its own verification, the daemon pauses for a minute or more
        sent = record_verification(cluster)
    assert sent is not None, "the daemon verifies without a pause"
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
