"""The boot order of UEFI firmware: entries before and after the one of this boot."""

from dataclasses import replace

import pytest

from tests.unit.loaders.boot_next_host import mirrored
from tests.unit.loaders.efi_host import DEBIAN, ESP, MOUNTS, NETWORK, Firmware, uefi_node
from tests.unit.loaders.host_folder import make_node
from trialboot.core.menus.efi import (
    LoadOption,
    encode_boot_number,
    encode_boot_order,
    encode_load_option,
)
from trialboot.core.menus.other_boot_menus import BootOrder
from trialboot.loaders.uefi_boot_order import read_firmware_boot_alternatives

PLAIN = BootOrder(started="Boot0000 «debian»", put_first="0000,0001")
UBUNTU = replace(DEBIAN, description="ubuntu", file="/EFI/ubuntu/shimx64.efi")
SECOND = replace(ESP, signature=bytes([9, *range(1, 16)]))
BY_ID = "/dev/disk/by-partuuid/03020109-0504-0706-0809-0a0b0c0d0e0f"


def host(root, *entries, order):
    """Make a host with more entries: 3, 4 and on."""
    node, firmware = uefi_node(root)
    for number, entry in enumerate(entries, 3):
        firmware.put(f"Boot{number:04X}", encode_load_option(entry))
    firmware.put("BootOrder", encode_boot_order(order))
    return node


def test_host_with_single_grub_has_no_boot_order_findings(tmp_path):
    """Windows comes second, and one entry is not understood."""
    node, _ = uefi_node(tmp_path)
    assert read_firmware_boot_alternatives(node.host) == PLAIN


def test_boot_order_is_none_without_uefi(tmp_path):
    assert read_firmware_boot_alternatives(make_node(tmp_path).host) is None


def test_other_grub_earlier_in_boot_order_is_reported(tmp_path):
    node = host(tmp_path, UBUNTU, order=(3, 0))
    assert read_firmware_boot_alternatives(node.host) == replace(PLAIN, put_first="0000,0003")
    node.write("/boot/efi/EFI/ubuntu/shimx64.efi", "")
    told = replace(PLAIN, before="Boot0003 «ubuntu»", put_first="0000,0003")
    assert read_firmware_boot_alternatives(node.host) == told
    # The person who has picked this boot's entry in the firmware's menu picks it once.
    Firmware(tmp_path).put("BootOrder", encode_boot_order((3,)))
    assert read_firmware_boot_alternatives(node.host) == told


@pytest.mark.parametrize(
    "entry",
    [
        replace(DEBIAN, description="debian again"),
        replace(UBUNTU, attributes=0),
        replace(UBUNTU, file="/EFI/ms/x.efi"),
        LoadOption(description="UEFI PXE"),
    ],
)
def test_duplicate_inactive_and_non_grub_entries_are_ignored(tmp_path, entry):
    node = host(tmp_path, entry, order=(3, 0))
    node.write("/boot/efi/EFI/ubuntu/shimx64.efi", "")
    assert read_firmware_boot_alternatives(node.host) == replace(PLAIN, put_first="0000,0003")


def test_network_boot_earlier_in_boot_order_is_reported(tmp_path):
    node = host(tmp_path, order=(3, 0))
    Firmware(tmp_path).put("Boot0003", NETWORK)
    told = replace(PLAIN, server_before="Boot0003 «P»", put_first="0003,0000")
    assert read_firmware_boot_alternatives(node.host) == told


@pytest.mark.parametrize(
    ("order", "advised"),
    [
        ((4, 3, 0), "0004,0000,0003"),
        ((3, 4, 0), "0004,0000,0003"),
        ((3, 0, 4), "0000,0003,0004"),
        ((4, 3), "0004,0000,0003"),
        ((3, 4), "0000,0003,0004"),
    ],
)
def test_advised_boot_order_keeps_network_entry_before_disk(tmp_path, order, advised):
    node = host(tmp_path, UBUNTU, order=order)
    Firmware(tmp_path).put("Boot0004", NETWORK)
    found = read_firmware_boot_alternatives(node.host)
    assert found is not None
    assert found.put_first == advised


def test_second_esp_is_reported_only_while_its_disk_is_present(tmp_path):
    node = host(tmp_path, replace(DEBIAN, partition=SECOND), order=(0, 3))
    plain = replace(PLAIN, put_first="0000,0003")
    assert read_firmware_boot_alternatives(node.host) == plain
    node.write(BY_ID, "")
    assert read_firmware_boot_alternatives(node.host) == replace(
        plain, other_esp="Boot0003 «debian»"
    )
    Firmware(tmp_path).put("BootOrder", encode_boot_order((3, 0)))
    assert read_firmware_boot_alternatives(node.host) == replace(plain, before="Boot0003 «debian»")


def test_raid_members_are_treated_as_one_esp(tmp_path):
    node, firmware = mirrored(tmp_path)
    firmware.put("BootOrder", encode_boot_order((2, 0)))
    node.write(BY_ID, "")
    assert read_firmware_boot_alternatives(node.host) == replace(PLAIN, put_first="0000,0002")


def test_unmounted_esp_is_reported_by_partuuid(tmp_path):
    node = host(tmp_path, order=(0, 1))
    node.write("/proc/self/mountinfo", MOUNTS.rpartition("24 ")[0])
    name = "03020100-0504-0706-0809-0a0b0c0d0e0f"
    assert read_firmware_boot_alternatives(node.host) == replace(PLAIN, unmounted=name)


def test_boot_order_is_none_if_bootcurrent_is_dangling_or_unreadable(tmp_path):
    node, firmware = uefi_node(tmp_path)
    firmware.put("BootCurrent", encode_boot_number(7))
    assert read_firmware_boot_alternatives(node.host) is None
    firmware.file("BootCurrent").unlink()
    firmware.file("BootCurrent").mkdir()
    assert read_firmware_boot_alternatives(node.host) is None
