"""Compares what doctor says of systemd-networkd with what the real one does."""

import json
import shutil

import pytest

from tests.programs import require_program
from tests.system.nspawn import Machine
from tests.system.packages import Installed

FILE = "/etc/systemd/network/10-up0.network"
STATIC, DHCP = "Address=192.0.2.50/24\nGateway=192.0.2.1", "DHCP=ipv4"
PEER = "Gateway=192.0.2.1\n[Address]\nAddress=192.0.2.50\nPeer=192.0.2.1/32"
POD_ROUTE = ("10.244.1.0/24", "via", "192.0.2.1", "proto", "bird")
# With a read-only /sys, networkd configures a link before it knows its addresses, and keeps them.
# With a writable one it waits for udev's record of the link.
NETWORK = """
mount -o remount,rw /sys
ip netns add router
ip link add up0 type veth peer name down0 netns router
ip -n router address add 192.0.2.1/24 dev down0
ip -n router link set down0 up
mkdir -p /run/udev/data
echo I:1 >/run/udev/data/n$(cat /sys/class/net/up0/ifindex)
cat >/run/udhcpd.conf <<END
interface down0
start 192.0.2.50
end 192.0.2.59
option subnet 255.255.255.0
option router 192.0.2.1
lease_file /run/udhcpd.leases
END
systemd-run --quiet ip netns exec router busybox udhcpd -f -a 20 /run/udhcpd.conf
"""


def connect(machine: Machine, uplink: str) -> None:
    shutil.copy(require_program("busybox"), machine.place / "usr/bin")
    files = Installed(machine.place)
    files.write("/etc/cni/net.d/10-calico.conflist", '{"plugins": [{"type": "calico"}]}')
    files.write(FILE, f"[Match]\nName=up0\n[Network]\nLinkLocalAddressing=no\n{uplink}\n")
    machine.run(("sh", "-ec", NETWORK))
    restart(machine)


def restart(machine: Machine) -> None:
    machine.run(("systemctl", "reset-failed"))  # systemd allows only five starts in a row
    machine.run(("systemctl", "restart", "systemd-networkd"))
    machine.run(("/lib/systemd/systemd-networkd-wait-online", "--interface=up0", "--timeout=40"))
    machine.wait_for(("ip", "route"), "default")


def is_route_kept(machine: Machine) -> bool:
    """Restart networkd, and set the CNI's route again if it is lost."""
    restart(machine)
    is_kept = POD_ROUTE[0] in machine.run(("ip", "route"))
    machine.run(("ip", "route", "replace", *POD_ROUTE))
    return is_kept


def row(machine: Machine) -> dict[str, str]:
    rows = json.loads(machine.run(("trialboot", "doctor", "--json")))["rows"]
    return next(each for each in rows if each["subject"] == "networkd")


@pytest.mark.parametrize(
    ("debian", "uplink", "keep"),
    [
        pytest.param("bookworm", DHCP, "yes", id="252-dhcp"),
        pytest.param("bookworm", STATIC, "static", id="252-static"),
        pytest.param("bookworm", PEER, "", id="252-peer"),
        pytest.param("trixie", DHCP, "", id="257-dhcp"),
        pytest.param("trixie", STATIC, "", id="257-static"),
        pytest.param("sid", DHCP, "", id="newest-dhcp"),
    ],
    indirect=["debian"],
)
def test_doctor_says_fine_only_once_the_route_survives(
    machine: Machine, uplink: str, keep: str
) -> None:
    connect(machine, uplink)
    assert row(machine)["state"] == "fine", "there is no route to lose yet"
    machine.run(("ip", "route", "add", *POD_ROUTE))
    assert not is_route_kept(machine)

    said = machine.run(row(machine)["remedy"].split())
    assert ("KeepConfiguration" in said) is bool(keep)
    if keep:
        assert not is_route_kept(machine)
        advice = f"KeepConfiguration={keep} under [Network] in {FILE}.d/keep.conf"
        assert advice in said
        assert advice in row(machine)["remedy"]
        text = f"[Network]\nKeepConfiguration={keep}\n"
        Installed(machine.place).write(f"{FILE}.d/keep.conf", text)
    else:
        assert "it runs with older settings" in row(machine)["found"]
    assert is_route_kept(machine)
    assert row(machine)["state"] == "fine"


def test_doctor_notices_that_the_running_networkd_is_not_the_installed_one(
    machine: Machine,
) -> None:
    connect(machine, STATIC)
    replace = 'cp -p "$0" "$0.new"; mv "$0.new" "$0"'
    machine.run(("sh", "-ec", replace, "/lib/systemd/systemd-networkd"))
    assert "the older one still runs" in row(machine)["found"]
