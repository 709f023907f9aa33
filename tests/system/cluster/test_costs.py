"""What trialboot costs a node of a real cluster, and its API server."""

import math
import re
import time

from tests.system.cluster.controlplane import requests_of_trialboot
from tests.system.cluster.running import STEADY, Cluster
from trialboot.core.rollout.board_answer_age import FRESH

VERIFY = "trialboot-verify.service"
NODE = "trialboot-node.service"
POLL = "get /api/v1/namespaces/trialboot-system/configmaps/trialboot-fleet"
NODE_TABLE = "list /api/v1/nodes?includeObject=None"
MOST_REQUESTS = 6
MOST_MIB = 23.0
AFTERMATH_SECONDS = 5
"""Workers that a verdict starts have sent their requests by then."""


def record_verification(cluster: Cluster) -> list[str] | None:
    """Run a verification and list its requests; None if the daemon has begun one of its own.

    After the typed installation, the node also reads the board by its own timer. Those polls are
    left out, as many as that timer explains.
    """
    node = cluster.nodes[STEADY]

    def has_job(unit: str) -> bool:
        return bool(node.machine.run(("systemctl", "show", "--value", "-p", "Job", unit)).strip())

    def rests() -> bool:
        return not (has_job(VERIFY) or node.state()["verifying"])

    cluster.wait("it rests", rests)
    time.sleep(AFTERMATH_SECONDS)
    cluster.wait("the Node has the last verdict", lambda: rests() and not has_job(NODE))
    before, began = len(requests_of_trialboot(cluster.folder, STEADY)), time.monotonic()
    node.machine.run(("systemctl", "start", VERIFY), timeout=200)
    time.sleep(AFTERMATH_SECONDS)
    requests = requests_of_trialboot(cluster.folder, STEADY)[before:]
    sent = [f"{request['verb']} {request['requestURI']}" for request in requests]
    polls = [request for request in sent if request.startswith(POLL)]
    for poll in polls[: math.ceil((time.monotonic() - began) / FRESH)]:
        sent.remove(poll)
    return sent if rests() else None


def test_verification_outside_trial_sends_few_api_requests(cluster: Cluster) -> None:
    sent = record_verification(cluster)
    if sent is None:  # after its own verification, the daemon pauses for a minute or more
        sent = record_verification(cluster)
    assert sent is not None, "the daemon verifies without a pause"
    print("requests of a verification at rest:", *sent, sep="\n  ")
    assert cluster.outcome(STEADY) == "sound"
    tables = sum(request.startswith(NODE_TABLE) for request in sent)  # due every 15 minutes
    assert tables <= 1
    assert 0 < len(sent) - tables <= MOST_REQUESTS


def test_daemon_memory_stays_within_limit(cluster: Cluster) -> None:
    used = {}
    for name, node in cluster.nodes.items():
        pid = node.machine.run(("systemctl", "show", "--value", "-p", "MainPID", "trialbootd"))
        told = node.machine.run(("cat", f"/proc/{pid.strip()}/smaps_rollup"))
        (kibibytes,) = re.findall(r"^Pss: +(\d+) kB", told, re.MULTILINE)
        used[name] = round(int(kibibytes) / 1024, 1)
    print(f"proportional memory (PSS) of the daemon, in MiB: {used}")
    assert max(used.values()) <= MOST_MIB
