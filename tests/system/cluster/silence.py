"""Freezes a node, and asks the others why they wait."""

import os
import signal
from collections.abc import Iterator
from contextlib import contextmanager

from tests.system.cluster.running import Cluster

NOT_ITS_TURN = 3


@contextmanager
def frozen(cluster: Cluster, name: str) -> Iterator[None]:
    """Stop systemd, and all that speaks to the cluster on a node, as a hung kernel does."""
    machine, units = cluster.nodes[name].machine, ("trialbootd", "kubelet", "containerd")
    machine.run(("systemctl", "kill", "--signal=STOP", *units))
    init = int(machine.inside().parent.name)
    os.kill(init, signal.SIGSTOP)  # or systemd's watchdog would restart the daemon
    try:
        yield
    finally:
        os.kill(init, signal.SIGCONT)
        machine.run(("systemctl", "kill", "--signal=CONT", *units))


def waits_because(cluster: Cluster, name: str, reason: str) -> bool:
    code, said = cluster.nodes[name].ask("may-reboot")
    return code == NOT_ITS_TURN and reason in said
