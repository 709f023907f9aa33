"""Drivers of interfaces, and the interfaces that a default route needs."""

import errno
import os
import struct
from collections.abc import Callable
from pathlib import Path

import pytest

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.update.modules_and_devices import Interface
from trialboot.host.host import Host
from trialboot.readers.hardware import interfaces

IPV4 = (
    "Iface\tDestination\tGateway \tFlags\tRefCnt\tUse\tMetric\tMask\t\tMTU\tWindow\tIRTT  \n"
    "bond0.7\t00000000\t010200C0\t0003\t0\t0\t0\t00000000\t0\t0\t0   \n"
    "wlan0\t00000000\t010200C0\t0003\t0\t0\t-5\t00000000\t0\t0\t0   \n"
    "eth9\t000200C0\t00000000\t0001\t0\t0\t0\t00FFFFFF\t0\t0\t0   \n"
    "eth8\t00000000\t010200C0\t0003\t0\t0\t0\t0000FFFF\t0\t0\t0   \n"
    "eth7\t00000000\t010200C0\t0002\t0\t0\t0\t00000000\t0\t0\t0   \n"
    "*\t00000000\t00000000\t0201\t0\t0\t0\t00000000\t0\t0\t0   \n"
)
ANY = "0" * 32
GATEWAY = "fd" + "0" * 29 + "1"
IPV6 = (
    f"{GATEWAY} 40 {ANY} 00 {ANY} 00000100 00000001 00000000 00000001     eth9\n"
    f"{ANY} 00 {ANY} 00 {GATEWAY} 00000400 00000002 00000000 00000003     br0\n"
    f"{ANY} 00 {GATEWAY} 40 {GATEWAY} 00000400 00000002 00000000 00000003     eth6\n"
    f"{ANY} 00 {ANY} 00 {ANY} ffffffff 00000001 00000000 00200200       lo\n"
)


def drvinfo(driver: str = "", firmware: str = "", bus: str = "") -> bytes:
    words = [word.encode() for word in (driver, "6.1.0", firmware, bus)]
    return struct.pack("=I32s32s32s32s84x", 3, *words)


def kernel(**answers: bytes | int) -> Callable[[str], bytes]:
    """Return a fake of the ioctl, by the answer or the errno for each interface."""

    def ask(name: str) -> bytes:
        answer = answers.get(name, errno.EOPNOTSUPP)
        if isinstance(answer, int):
            raise OSError(answer, os.strerror(answer))
        return answer

    return ask


class Net:
    """A folder with /sys/class/net and the routes of /proc/net."""

    def __init__(self, root: Path) -> None:
        self.root = root
        self.folder = root / "sys/class/net"
        self.folder.mkdir(parents=True)
        (root / "proc/net").mkdir(parents=True)
        self.routes(IPV4)

    def routes(self, ipv4: str = "", ipv6: str = "") -> None:
        (self.root / "proc/net/route").write_text(ipv4)
        (self.root / "proc/net/ipv6_route").write_text(ipv6)

    def add(self, name: str, *, module: str = "", lower: tuple[str, ...] = ()) -> None:
        place = self.folder / name
        place.mkdir()
        for below in lower:
            (place / f"lower_{below}").symlink_to(f"../{below}")
        if module:
            (place / "device/driver").mkdir(parents=True)
            (place / "device/driver/module").symlink_to(f"../../../../../module/{module}")

    def read(self, ask: Callable[[str], bytes]) -> tuple[Interface, ...] | Unknown:
        return interfaces.read_interfaces(Host(root=self.root), ask=ask)


def test_driver_info_is_parsed_into_name_firmware_and_bus() -> None:
    words = ("ice", "4.40 0x8001c967", "0000:3b:00.0")
    assert interfaces.parse_driver_info(drvinfo(*words)) == words


@pytest.mark.parametrize("firmware", ["", "N/A", " ", "\x1b"])
def test_placeholder_firmware_version_is_parsed_as_empty(firmware: str) -> None:
    assert interfaces.parse_driver_info(drvinfo("veth", firmware)) == ("veth", "", "")


def test_only_interfaces_of_usable_default_routes_are_returned() -> None:
    assert interfaces.parse_default_route_links(IPV4, "") == {"bond0.7", "wlan0"}
    assert interfaces.parse_default_route_links("", IPV6) == {"br0"}


def test_module_name_comes_from_sysfs_and_other_fields_from_ethtool(tmp_path: Path) -> None:
    net = Net(tmp_path)
    net.add("eth0", module="virtio-net")
    net.add("vx0")
    net.add("lo")
    (net.folder / "bonding_masters").write_text("bond0\n")
    answers = kernel(eth0=drvinfo("virtio_pci", "1.0", "0000:00:03.0"), vx0=drvinfo("vxlan"))
    assert net.read(answers) == (
        Interface(name="eth0", driver="virtio_net", firmware="1.0", bus="0000:00:03.0"),
        Interface(name="lo", driver=""),
        Interface(name="vx0", driver="vxlan"),
    )


def test_devices_under_a_bond_bridge_or_vlan_inherit_its_default_route_flag(
    tmp_path: Path,
) -> None:
    net = Net(tmp_path)
    net.routes(IPV4, IPV6)
    net.add("bond0.7", lower=("bond0",))
    net.add("bond0", lower=("eth0", "eth1"))
    net.add("br0", lower=("eth2",))
    for name in ("eth0", "eth1", "eth2", "eth9"):
        net.add(name)
    assert [row.name for row in net.read(kernel()) if row.default_route] == [
        "bond0",
        "bond0.7",
        "br0",
        "eth0",
        "eth1",
        "eth2",
    ]


def test_bus_address_falls_back_to_sysfs_device_symlink(tmp_path: Path) -> None:
    net = Net(tmp_path)
    net.add("eth0")
    device = tmp_path / "sys/devices/pci0000:3a/0000:3b:00.0"
    (device / "driver").mkdir(parents=True)
    (device / "driver/module").symlink_to("../../../../module/bnxt-en")
    (tmp_path / "sys/class/net/eth0/device").symlink_to("../../../devices/pci0000:3a/0000:3b:00.0")
    found = net.read(kernel(eth0=errno.ENODEV))
    assert found == (Interface(name="eth0", driver="bnxt_en", bus="0000:3b:00.0"),)


def test_cycle_in_lower_devices_does_not_cause_infinite_loop(tmp_path: Path) -> None:
    net = Net(tmp_path)
    net.add("bond0.7", lower=("eth0",))
    net.add("eth0", lower=("bond0.7", "gone"))
    assert [row.default_route for row in net.read(kernel())] == [True, True]


def test_missing_ipv6_route_file_is_not_an_error(tmp_path: Path) -> None:
    net = Net(tmp_path)
    (tmp_path / "proc/net/ipv6_route").unlink()
    assert net.read(kernel()) == ()


def test_interface_removed_during_read_has_empty_driver(tmp_path: Path) -> None:
    net = Net(tmp_path)
    net.add("veth1")
    assert net.read(kernel(veth1=errno.ENODEV)) == (Interface(name="veth1", driver=""),)


def test_ethtool_permission_error_makes_interfaces_unknown(tmp_path: Path) -> None:
    net = Net(tmp_path)
    net.add("eth0")
    assert net.read(kernel(eth0=errno.EPERM)) == Unknown("driver of eth0: Operation not permitted")


def test_unreadable_routes_or_links_make_interfaces_unknown(tmp_path: Path) -> None:
    net = Net(tmp_path)
    (tmp_path / "proc/net/route").unlink()
    assert net.read(kernel()) == Unknown("/proc/net/route: No such file or directory")
    net.routes(IPV4)
    net.folder.rmdir()
    assert net.read(kernel()) == Unknown(f"{net.folder}: No such file or directory")
