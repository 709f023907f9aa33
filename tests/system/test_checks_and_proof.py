"""The operator's programs and the active proof inside their sandboxes, under a real systemd."""

import json
from pathlib import Path
from typing import Any

import pytest

from tests.system.conftest import on_each_suite
from tests.system.nspawn import Machine
from tests.system.one_pod import start_pod
from tests.system.ours import start
from tests.system.packages import Installed
from trialboot.core.checks.network.knock_plan import Entrance
from trialboot.core.checks.network.ping_plan import PingRequest
from trialboot.core.checks.network.pings import PingGroup
from trialboot.core.record_codec import to_json_value
from trialboot.core.sample.cluster_view import Service, ServiceEndpoint
from trialboot.readers.cilium_nodes import PATH as CILIUM_NODES
from trialboot.records.ping_records import PING_ORDER

pytestmark = on_each_suite

CONFIGURATION = "/etc/trialboot/trialboot.toml"
CHECKS = {
    "required.d/10-may-ping": (
        "exec python3 -c 'import socket as s; s.socket(s.AF_INET, s.SOCK_RAW, s.IPPROTO_ICMP)'"
    ),
    "required.d/20-writes": "touch /etc/written 2>&1 || exit 2",
    "required.d/30-endless": "trap '' TERM; while :; do sleep 7001; done",
    "required.d/40-leaves": "setsid sh -c \"trap '' TERM; sleep 7002\" & exit 0",
    "required.d/50-prints": "head -c 1000000000 /dev/zero; echo; echo much; exit 2",
    "wanted.d/10-cuts-off": "ip link set lo down 2>&1 || exit 2",
}
TARGETS = ["gateway", "service", "tcp://127.0.0.7:1", "ping://10.1.0.1", "ping://10.1.0.9"]


@pytest.fixture
def machine(machine: Machine) -> Machine:
    """A machine without its own verifications, which would start the same services."""
    return stop_verifications(machine)


def stop_verifications(machine: Machine) -> Machine:
    units = ("trialbootd", "trialboot-verify", "trialboot-prove", "trialboot-operator-checks")
    for unit in units:
        machine.run(("systemctl", "stop", f"{unit}.service"))
    return machine


HAND_OVER = """
from trialboot.host.host import Host
from trialboot.verification import proof, sample
proof.hand_network_over(Host(), sample.take_network_sample(Host()))
"""


def prove(machine: Machine) -> Any:
    """Give *prove* the network as a verification does, and return what it finds."""
    machine.run(("python3", "-c", HAND_OVER))
    return record(machine, "prove", "proof")


def record(machine: Machine, worker: str, name: str) -> Any:
    """Start a service of ours, and give what it left."""
    start(machine, worker)
    return json.loads(machine.run(("cat", f"/run/trialboot/{name}.json")))["value"]


def test_operator_checks_can_ping_but_cannot_write_or_leave_processes(
    debian: Installed, machine: Machine
) -> None:
    debian.write(CONFIGURATION, "verify.check_seconds = 12\n")
    for name, script in CHECKS.items():
        debian.add_check(name, script)
    found = record(machine, "operator-checks", "operator-checks")
    assert [check["name"] for check in found] == sorted(CHECKS)
    assert {check["name"]: (check["answer"], check["why"]) for check in found} == {
        "required.d/10-may-ping": ("pass", ""),
        "required.d/20-writes": (
            "fail",
            "said «touch: cannot touch '/etc/written': Read-only file system» (exit 2)",
        ),
        "required.d/30-endless": ("no_verdict", "said nothing (timed out after 12 s)"),
        "required.d/40-leaves": ("pass", ""),
        "required.d/50-prints": ("fail", "said «much» (exit 2)"),
        "wanted.d/10-cuts-off": (
            "fail",
            "said «RTNETLINK answers: Operation not permitted» (exit 2)",
        ),
    }
    assert " sleep 700" not in machine.run(("ps", "-eo", "args"))


def test_active_proof_connects_from_pod_regardless_of_its_user(
    debian: Installed, machine: Machine
) -> None:
    settings = f"enabled = true\nseconds = 1\ntargets = {json.dumps(TARGETS)}"
    debian.write(CONFIGURATION, f"[prove]\n{settings}\n")
    assert prove(machine) == {
        "is": "Proof",
        "pods": [],
        "reaches": [],
        "pings": [],
        "untried": "",
        "why_no_knocks": "",
    }
    told = ("--setenv=KUBERNETES_SERVICE_HOST=10.1.0.1", "--setenv=KUBERNETES_SERVICE_PORT=77")
    start_pod(machine, *told, route=True)
    found = prove(machine)
    assert found["pods"] == ["lxc*"]
    assert {reach["target"]: reach["why"] for reach in found["reaches"]} == {
        "gateway": "",
        "service (10.1.0.1:77)": "",
        "tcp://127.0.0.7:1": "",
        "ping://10.1.0.1": "",
        "ping://10.1.0.9": "no answer",
    }


def test_active_proof_can_ping_local_pods_from_its_systemd_sandbox(machine: Machine) -> None:
    start_pod(machine)
    found = prove(machine)
    assert (found["pods"], found["reaches"]) == (["lxc*"], [])
    (ping,) = found["pings"]
    assert (ping["family"], ping["names"], ping["answered"]) == ("IPv4", ["sleep"], True)


OUTSIDE = """
ip link add eth0 type veth peer name eth0 netns $1
ip addr add 10.0.0.11/24 dev eth0
ip link set eth0 up
ip route add default via 10.0.0.1
ip link add cilium_host type veth peer name cilium_net
ip addr add 10.2.0.1/32 dev cilium_host
ip link set cilium_host up
ip link set lxc1a2b down
ip link set lxc1a2b name lxc_health up
echo 1 >/proc/sys/net/ipv4/ip_forward
for command in 'link set lo up' 'link set eth0 up' 'addr add 10.0.0.1/24 dev eth0' \\
    'addr add 10.3.0.1 dev lo' 'addr add 10.96.0.1 dev lo' 'route add default via 10.0.0.11'
do nsenter --target $1 --net ip $command; done
"""
"""Makes the pod Cilium's health endpoint, and process $1 the gateway, a node and the Services."""
SERVERS = """
import os, socket
api = socket.create_server(("", 443))
dns = socket.socket(type=socket.SOCK_DGRAM)
dns.setsockopt(socket.SOL_IP, 15, 1)  # IP_FREEBIND
dns.bind(("10.96.0.1", 53))
socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM).sendto(b"READY=1", os.environ["NOTIFY_SOCKET"])
while True:
    query, client = dns.recvfrom(512)
    dns.sendto(query[:2] + bytes.fromhex("8180 0001 0001 0000 0000") + query[12:], client)
"""


def send_pings(debian: Installed, machine: Machine, order: PingRequest) -> Any:
    """Give the machine a pod, a gateway and another node, and return what *prove* finds."""
    start_pod(machine, route=True)
    debian.write("/srv/servers.py", SERVERS)
    outside = ("--unit=outside", "--service-type=notify", "--property=PrivateNetwork=yes")
    machine.run(("systemd-run", *outside, "python3", "/srv/servers.py"))
    machine.run(
        ("systemd-run", "--unit=web", "--service-type=notify", "python3", "/srv/servers.py")
    )
    pid = machine.run(("systemctl", "show", "--value", "--property=MainPID", "outside")).strip()
    machine.run(("sh", "-ec", OUTSIDE, "-", pid))
    files = {
        PING_ORDER: {"format": 1, "value": to_json_value(order)},
        CILIUM_NODES: [{"Name": "n2", "IPv4HealthIP": "10.3.0.1"}],
    }
    for path, value in files.items():
        script = 'mkdir -p "${1%/*}"; echo "$2" >"$1"'
        machine.run(("sh", "-ec", script, "-", path, json.dumps(value)))
    return prove(machine)


WEB_PORT = Entrance(group=PingGroup.WEB_PORTS, name="port 443", port=443)


def test_every_ping_kind_works_inside_service_sandboxes(debian: Installed, tmp_path: Path) -> None:
    backends = (ServiceEndpoint(address="10.1.0.2"),)
    order = PingRequest(
        api=Service(address="10.96.0.1", port=443, backends=backends),
        dns=Service(address="10.96.0.1", port=53, backends=backends),
        entrances=(WEB_PORT,),
    )
    with Machine(debian.place, tmp_path, may_bpf=True) as machine:
        pings = send_pings(debian, stop_verifications(machine), order)["pings"]
    assert {ping["names"][0]: ping["answered"] for ping in pings} == {
        "sleep": True,
        "n2": True,
        "n2 at 1500": True,
        "from cilium_host to the gateway": True,
        "from lxc_health to the gateway": True,
        "lxc_health to other nodes": True,
        "connects": True,
        "lxc_health": True,
        "from any pod": True,
        "port 443": True,
    }


def test_host_that_refuses_ebpf_says_so_and_has_no_failed_unit(
    debian: Installed, machine: Machine
) -> None:
    found = send_pings(debian, machine, PingRequest(entrances=(WEB_PORT,)))
    assert found["why_no_knocks"].startswith("the kernel hands no packet to a link")
    assert "knock" not in machine.run(("systemctl", "--failed"))


PROGRAMS = {
    "10-hears": 'echo "$1: $2"; grep -c \'"event": "test"\'; exit 9',
    "20-speaks": "exec python3 -c 'import socket; socket.create_connection((\"127.1\", 9477))'",
    "30-writes": "touch /etc/written /var/lib/trialboot/written 2>/dev/null && exit 1; exit 0",
    "40-leaves": "setsid sh -c \"trap '' TERM; sleep 7004\" & exit 0",
}


def test_notifiers_receive_event_and_can_use_network_but_cannot_write(
    debian: Installed, machine: Machine
) -> None:
    for name, script in PROGRAMS.items():
        debian.write(f"/etc/trialboot/notify.d/{name}", f"#!/bin/sh\n{script}\n", 0o755)
    machine.run(("touch", "/run/trialboot/notify-test"))
    service = "trialboot-notify.service"
    machine.run(("systemctl", "start", service), timeout=120, fine=(1,))
    told = machine.run(("journalctl", "--output=cat", f"--unit={service}"))
    lines = [line for line in told.splitlines() if line.startswith("test: ")]
    assert lines == [
        "test: 10-hears said «1» (exit 9)",
        *(f"test: {name} has taken it" for name in list(PROGRAMS)[1:]),
    ]
    assert " sleep 7004" not in machine.run(("ps", "-eo", "args"))
