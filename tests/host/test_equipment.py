"""This kernel's own answers: drivers of links made with ip(8), default routes, devlink."""

import subprocess

import pytest

from tests.host.conftest import Inside, sh
from trialboot.core.update.modules_and_devices import Interface
from trialboot.core.update.running_kernel import Kernel
from trialboot.host.host import Host
from trialboot.readers.hardware.devlink import read_devlink_firmware_versions
from trialboot.readers.hardware.interfaces import read_interfaces
from trialboot.readers.kernel import read_running_kernel_info

pytestmark = pytest.mark.host

_KINDS = {
    "veth": "add a0 type veth peer name a1",
    "bridge": "add a0 type bridge",
    "vxlan": "add a0 type vxlan id 7 dstport 4789",
    "dummy": "add a0 type dummy",
}


def _read() -> dict[str, Interface]:
    # /sys shows the network namespace of whoever mounted it.
    sh("mount -t sysfs sysfs /sys")
    found = read_interfaces(Host())
    assert isinstance(found, tuple), found
    return {row.name: row for row in found}


@pytest.mark.parametrize("kind", sorted(_KINDS))
def test_driver_of_real_interface_is_read(inside: Inside, kind: str) -> None:
    def read() -> dict[str, Interface]:
        words = ["ip", "link", *_KINDS[kind].split()]
        if subprocess.run(words, check=False, capture_output=True).returncode:
            pytest.skip(f"this kernel has no {kind}")
        return _read()

    found = inside(read)
    assert found["a0"] == Interface(name="a0", driver=kind)
    assert found["lo"] == Interface(name="lo", driver="")


def test_default_route_via_bridge_is_also_attributed_to_its_ports(inside: Inside) -> None:
    def read() -> dict[str, Interface]:
        sh(
            """
            ip link add eth0 type veth peer name eth1
            ip link add br0 type bridge
            ip link set eth0 master br0
            ip link set eth0 up
            ip link set eth1 up
            ip link set br0 up
            ip addr add 10.1.0.1/24 dev br0
            ip route add default via 10.1.0.2
            """
        )
        return _read()

    found = inside(read)
    assert sorted(row.name for row in found.values() if row.default_route) == ["br0", "eth0"]


@pytest.mark.parametrize(
    ("route", "through"), [("default via fd00::2", ["eth0"]), ("unreachable default", [])]
)
def test_ipv6_default_route_is_detected_unless_unreachable(
    inside: Inside, route: str, through: list[str]
) -> None:
    def read() -> dict[str, Interface]:
        sh(
            f"""
            ip link add eth0 type veth peer name eth1
            ip link set eth0 up
            ip link set eth1 up
            ip addr add fd00::1/64 dev eth0 nodad
            ip -6 route add {route}
            """
        )
        return _read()

    found = inside(read)
    assert sorted(row.name for row in found.values() if row.default_route) == through


def test_reading_real_devlink_reports_no_errors(inside: Inside) -> None:
    found, unread = inside(read_devlink_firmware_versions)
    assert unread == ()
    assert all(row.kind == "devlink" for row in found)


def test_build_id_of_running_kernel_is_read() -> None:
    found = read_running_kernel_info(Host())
    assert isinstance(found, Kernel), found
    if not found.build_id:
        pytest.skip("this kernel was linked without a build-id")
    assert len(bytes.fromhex(found.build_id)) >= 8
