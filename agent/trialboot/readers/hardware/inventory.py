"""Reads the hardware whose behaviour a boot may change: interfaces, and devices with firmware."""

from trialboot.core.update.modules_and_devices import Hardware
from trialboot.host.host import Host
from trialboot.host.network.netlink import Netlink
from trialboot.readers.hardware.devlink import ask_generic_netlink, read_devlink_firmware_versions
from trialboot.readers.hardware.firmware_versions import read_device_firmware_versions
from trialboot.readers.hardware.fwupd import read_pending_firmware_updates
from trialboot.readers.hardware.interfaces import (
    AskDriver,
    query_ethtool_driver_info,
    read_interfaces,
)


def read_hardware_inventory(
    host: Host,
    *,
    ask: AskDriver = query_ethtool_driver_info,
    exchange: Netlink = ask_generic_netlink,
) -> Hardware:
    """Read interfaces and devices; a source that cannot be read only adds a sentence to `unread`.

    `ask` (ioctl) and `exchange` (netlink) call the kernel; tests replace them.
    """
    results = (
        read_device_firmware_versions(host),
        read_devlink_firmware_versions(exchange),
        read_pending_firmware_updates(host),
    )
    return Hardware(
        interfaces=read_interfaces(host, ask=ask),
        devices=tuple(sorted(device for devices, _ in results for device in devices)),
        unread=tuple(sentence for _, unread in results for sentence in unread),
    )
