"""Reads the network interfaces: the driver of each, and which of them the default route needs."""

import ctypes
import errno
import fcntl
import os
import re
import socket
import struct
import sys
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.errors import HostError
from trialboot.core.update.modules_and_devices import Interface
from trialboot.host.host import Host
from trialboot.host.network.sockets import open_socket

AskDriver = Callable[[str], bytes]
"""Returns the kernel's `struct ethtool_drvinfo` of one interface. Raises `OSError`."""

_FOLDER: Final = "/sys/class/net"
_SIOCETHTOOL: Final = 0x8946
_GDRVINFO: Final = 3
_LENGTH: Final = 196
_SIZE: Final = 32
"""`struct ethtool_drvinfo` (linux/ethtool.h): u32 cmd, then 32-byte strings; 196 bytes in all."""

_NO_DRIVER: Final = frozenset({errno.EOPNOTSUPP, errno.ENODEV})
"""Errors of an interface without a driver (lo), or of one removed since it was listed."""

_UP: Final = 0x1
_REJECT: Final = 0x200
"""RTF_UP, and RTF_REJECT of an unreachable route (linux/route.h)."""

_IPV4: Final = re.compile(
    r"^(?P<name>[^\s/\0]+)[ \t]+0{8}[ \t]+[0-9A-F]{8}[ \t]+(?P<flags>[0-9A-F]{4,8})"
    r"[ \t]+\d+[ \t]+\d+[ \t]+-?\d+[ \t]+0{8}[ \t]",
    re.ASCII | re.MULTILINE,
)
_IPV6: Final = re.compile(
    r"^0{32} 00 0{32} 00 [0-9a-f]{32} [0-9a-f]{8} [0-9a-f]{8} [0-9a-f]{8} (?P<flags>[0-9a-f]{8})"
    r"[ \t]+(?P<name>[^\s/\0]+)[ \t]*$",
    re.ASCII | re.MULTILINE,
)


def query_ethtool_driver_info(name: str) -> bytes:
    """Return an interface's ETHTOOL_GDRVINFO; needs no privilege. Raises `OSError`.

    Sockets of every family accept this request; AF_UNIX is the one that a sandbox allows.
    """
    answer = ctypes.create_string_buffer(_GDRVINFO.to_bytes(4, sys.byteorder), _LENGTH)
    request = struct.pack("16sP16x", os.fsencode(name)[:15], ctypes.addressof(answer))
    with open_socket(socket.AF_UNIX) as sock:
        fcntl.ioctl(sock, _SIOCETHTOOL, request)
    return answer.raw


def read_interfaces(
    host: Host, *, ask: AskDriver = query_ethtool_driver_info
) -> tuple[Interface, ...] | Unknown:
    """Read the interfaces of this network namespace, sorted by name.

    `driver` is the module's name if /sys shows it, otherwise the name that the driver reports.
    `default_route` is true for the links of default routes in the main tables, whatever their
    metric, and for the links that these are built on: ports of a bridge, members of a bond.
    """
    try:
        ipv4, ipv6 = "/proc/net/route", "/proc/net/ipv6_route"
        routes6 = host.read_text(ipv6) if host.exists(ipv6) else ""  # gone with ipv6.disable=1
        needed = _expand_with_underlying_links(
            host, parse_default_route_links(host.read_text(ipv4), routes6)
        )
        folder = host.path(_FOLDER)
        # bonding_masters is a file among the folders.
        names = sorted(path.name for path in folder.iterdir() if path.is_dir())
        return tuple(_read_interface(host, name, name in needed, ask) for name in names)
    except HostError as error:
        return Unknown(str(error))
    except OSError as error:
        return Unknown(f"{error.filename}: {error.strerror}")


def parse_driver_info(raw: bytes) -> tuple[str, str, str]:
    """Return driver, firmware and bus in a `struct ethtool_drvinfo`, each empty where not set."""
    driver, _, firmware, bus = (
        _decode_drvinfo_field(raw[at : at + _SIZE]) for at in range(4, 4 * _SIZE, _SIZE)
    )
    return driver, firmware, bus


def parse_default_route_links(ipv4: str, ipv6: str) -> frozenset[str]:
    """Return the links of default routes in `/proc/net/route` and `/proc/net/ipv6_route`.

    Of a route with several next hops the kernel shows only the first.
    """
    routes = (*_IPV4.finditer(ipv4), *_IPV6.finditer(ipv6))
    return frozenset(
        route["name"] for route in routes if int(route["flags"], 16) & (_UP | _REJECT) == _UP
    )


def _read_interface(host: Host, name: str, default_route: bool, ask: AskDriver) -> Interface:  # noqa: FBT001  a field passed on
    try:
        driver, firmware, bus = parse_driver_info(ask(name))
    except OSError as error:
        if error.errno not in _NO_DRIVER:
            raise HostError(f"driver of {name}: {error.strerror}") from error
        driver = firmware = bus = ""
    device = host.path(f"{_FOLDER}/{name}/device")
    return Interface(
        name=name,
        driver=_symlink_target_name(device / "driver/module").replace("-", "_") or driver,
        firmware=firmware,
        bus=bus or _symlink_target_name(device),
        default_route=default_route,
    )


def _symlink_target_name(link: Path) -> str:
    """Return the name of the file that a link of sysfs points to; empty if there is no link."""
    try:
        return link.readlink().name if link.is_symlink() else ""
    except FileNotFoundError:  # a virtual device, or its driver is built in
        return ""


def _expand_with_underlying_links(host: Host, links: Iterable[str]) -> set[str]:
    """Return the links and all links that they are built on (`lower_NAME` in their folders)."""
    needed: set[str] = set()
    waiting = sorted(links)
    while waiting:
        name = waiting.pop()
        folder = host.path(f"{_FOLDER}/{name}")
        if name not in needed and folder.is_dir():  # may be gone since the routes were read
            names = [path.name for path in folder.iterdir()]
            waiting += [name.removeprefix("lower_") for name in names if name.startswith("lower_")]
        needed.add(name)
    return needed


def _decode_drvinfo_field(raw: bytes) -> str:
    text = raw.partition(b"\0")[0].decode(errors="replace")
    word = "".join(letter for letter in text if letter.isprintable()).strip()
    return "" if word == "N/A" else word
