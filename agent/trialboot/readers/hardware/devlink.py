"""Reads the firmware versions of network devices with devlink: the running and the stored ones.

Kernel: Documentation/networking/devlink/devlink-info.rst, linux/devlink.h, linux/genetlink.h.
"""

import struct
from collections.abc import Iterator
from functools import partial
from typing import Final

from trialboot.core.update.modules_and_devices import DeviceFirmware
from trialboot.host.network import netlink

ask_generic_netlink: Final = partial(netlink.send_and_receive, protocol=16)  # NETLINK_GENERIC
_HEADER: Final = 4
"""The size of struct genlmsghdr, in bytes: command, version, reserved."""
_CONTROLLER, _GET_FAMILY, _FAMILY_ID, _FAMILY_NAME = 0x10, 3, 1, 2
_GET_INFO, _BUS, _NAME, _RUNNING, _STORED = 51, 1, 2, 101, 102
_VERSION_NAME, _VERSION_VALUE = 103, 104
_DUMP: Final = 0x300


def read_devlink_firmware_versions(
    exchange: netlink.Netlink = ask_generic_netlink,
) -> tuple[tuple[DeviceFirmware, ...], tuple[str, ...]]:
    """Return the devices that devlink knows, and a sentence if they cannot be read.

    A kernel without devlink has no such devices. Needs no privilege.
    """
    name = b"devlink\0"
    request = struct.pack("=BBHHH", _GET_FAMILY, 1, 0, 4 + len(name), _FAMILY_NAME) + name
    try:
        answer = b"".join(netlink.request_with_ack(exchange, _CONTROLLER, request)[:1])
        (family,) = netlink.unpack_leading_integers(
            "=H", netlink.parse_attributes(answer, _HEADER).get(_FAMILY_ID, b"")
        )
        found = netlink.request_with_ack(
            exchange, family, struct.pack("=BBH", _GET_INFO, 1, 0), flags=_DUMP
        )
        return tuple(
            device for body in found for device in _parse_device_firmware_versions(body)
        ), ()
    except FileNotFoundError:
        return (), ()
    except OSError as error:
        return (), (f"devlink: {error.strerror or error}",)


def _parse_device_firmware_versions(body: bytes) -> Iterator[DeviceFirmware]:
    """Yield each running version of a device, with the stored version if that differs."""
    attributes = list(_iter_attributes(body))
    single = dict(attributes)
    device = (
        f"{_decode_printable(single.get(_BUS, b''))}/{_decode_printable(single.get(_NAME, b''))}"
    )
    running, stored = (
        dict(_parse_version_attribute(value) for kind, value in attributes if kind == wanted)
        for wanted in (_RUNNING, _STORED)
    )
    for name, version in running.items():
        other = stored.get(name, version)
        yield DeviceFirmware(
            kind="devlink",
            name=f"{device} {name}",
            running=version,
            stored=other if other != version else "",
        )


def _iter_attributes(body: bytes) -> Iterator[tuple[int, bytes]]:
    """Yield type and value of each attribute: a device has one for each version."""
    at = _HEADER
    while at < len(body):
        length, kind = netlink.unpack_leading_integers("=HH", body[at:])
        if not 4 <= length <= len(body) - at:  # noqa: PLR2004  the header's own length
            raise netlink.make_truncated_reply_error()
        yield kind & 0x3FFF, body[at + 4 : at + length]
        at += (length + 3) & ~3


def _parse_version_attribute(raw: bytes) -> tuple[str, str]:
    parts = netlink.parse_attributes(raw)
    return _decode_printable(parts.get(_VERSION_NAME, b"")), _decode_printable(
        parts.get(_VERSION_VALUE, b"")
    )


def _decode_printable(raw: bytes) -> str:
    return "".join(filter(str.isprintable, netlink.decode_c_string(raw))).strip()
