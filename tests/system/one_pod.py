"""A pod on a machine: a process in a network of its own, behind an interface as of Cilium."""

from collections.abc import Sequence

from tests.system.nspawn import Machine

_START = ("systemd-run", "--unit=pod", "--service-type=exec", "--property=PrivateNetwork=yes")


def start_pod(machine: Machine, *options: str, route: bool = False) -> None:
    """Start it as 10.1.0.2, with the node as 10.1.0.1, and perhaps a route by way of that.

    Its process is somebody else's than root's; ``options`` are those of systemd-run.
    """
    # exec: it has a network of its own by the time that systemd-run ends.
    machine.run((*_START, "--uid=nobody", *options, "sleep", "7004"))
    pid = machine.run(("systemctl", "show", "--value", "--property=MainPID", "pod")).strip()
    inside = f"nsenter --target {pid} --net ip"
    lines: Sequence[str] = (
        f"ip link add lxc1a2b type veth peer name eth0 netns {pid}",
        "ip addr add 10.1.0.1/24 dev lxc1a2b",
        "ip link set lxc1a2b up",
        f"{inside} addr add 10.1.0.2/24 dev eth0",
        f"{inside} link set eth0 up",
        *([f"{inside} route add default via 10.1.0.1"] if route else []),
    )
    for line in lines:
        machine.run(line.split())
