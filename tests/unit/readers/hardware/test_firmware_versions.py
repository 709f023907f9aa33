"""Firmware inside devices is read from /sys and /proc; what is not there is no device."""

from pathlib import Path

import pytest

from tests.fakes.folder import write
from trialboot.core.update.modules_and_devices import DeviceFirmware
from trialboot.host.host import Host
from trialboot.readers.hardware.firmware_versions import (
    parse_microcode_revisions,
    read_device_firmware_versions,
)

NVIDIA = """\
Model: \t\t NVIDIA A100-SXM4-80GB
IRQ:   \t\t 255
GPU UUID: \t GPU-1
Video BIOS: \t 92.00.45.00.03
GPU Firmware: \t 535.183.01
"""
BUS = "0000:07:00.0"


def host(root: Path, files: dict[str, str]) -> Host:
    for path, content in files.items():
        write(root, path, content)
    return Host(root=root)


@pytest.mark.parametrize(
    ("files", "device"),
    [
        (
            {
                "sys/class/dmi/id/bios_vendor": "Dell Inc.\n",
                "sys/class/dmi/id/bios_version": "2.12.4\n",
                "sys/class/dmi/id/bios_date": "03/15/2026\n",
            },
            DeviceFirmware(kind="bios", name="Dell Inc.", running="2.12.4 (03/15/2026)"),
        ),
        (
            {"sys/class/dmi/id/bios_date": "03/15/2026\n"},
            DeviceFirmware(kind="bios", name="", running="03/15/2026"),
        ),
        (
            {"proc/cpuinfo": "processor\t: 0\nmicrocode\t: 0xd0003f5\n" * 2},
            DeviceFirmware(kind="microcode", name="CPU", running="0xd0003f5"),
        ),
        (
            {
                "sys/class/nvme/nvme0/firmware_rev": "GDC5902Q\n",
                "sys/class/nvme/nvme0/model": "SAMSUNG MZQL2   \n",
            },
            DeviceFirmware(kind="nvme", name="nvme0 (SAMSUNG MZQL2)", running="GDC5902Q"),
        ),
        (
            {"sys/block/sda/device/rev": "HPG3\n"},
            DeviceFirmware(kind="disk", name="sda", running="HPG3"),
        ),
        (
            {"sys/class/infiniband/mlx5_0/fw_ver": "22.35.2000\n"},
            DeviceFirmware(kind="infiniband", name="mlx5_0", running="22.35.2000"),
        ),
        (
            {
                "sys/class/drm/card0/device/vbios_version": "113-D67301-059\n",
                "sys/class/drm/card0/device/fw_version/vcn_fw_version": "0x00000000\n",
                "sys/class/drm/card0-DP-1/device/vbios_version": "113-D67301-059\n",
            },
            DeviceFirmware(kind="gpu", name="card0 vbios", running="113-D67301-059"),
        ),
        (
            {"sys/class/drm/card1/device/fw_version/smc_fw_version": "0x003a4b00\n"},
            DeviceFirmware(kind="gpu", name="card1 smc", running="0x003a4b00"),
        ),
        (
            {f"proc/driver/nvidia/gpus/{BUS}/information": "GPU Firmware: 1\nVideo BIOS: ??.?\n"},
            DeviceFirmware(kind="gpu", name=f"{BUS} GPU Firmware", running="1"),
        ),
    ],
    ids=lambda value: value.kind if isinstance(value, DeviceFirmware) else "",
)
def test_firmware_version_is_read_for_each_device_kind(
    tmp_path: Path, files: dict[str, str], device: DeviceFirmware
) -> None:
    assert read_device_firmware_versions(host(tmp_path, files)) == ((device,), ())


def test_host_exposing_no_firmware_versions_yields_no_devices_or_errors(tmp_path: Path) -> None:
    files = {
        "proc/cpuinfo": "processor\t: 0\n",
        "sys/block/vda/device/vendor": "0x1af4\n",
        "sys/class/infiniband/rxe0/node_guid": "0\n",
    }
    assert read_device_firmware_versions(Host(root=tmp_path)) == ((), ())
    assert read_device_firmware_versions(host(tmp_path, files)) == ((), ())


def test_nvidia_vbios_and_firmware_versions_are_read(tmp_path: Path) -> None:
    place = f"proc/driver/nvidia/gpus/{BUS}/information"
    name = f"{BUS} NVIDIA A100-SXM4-80GB"
    assert read_device_firmware_versions(host(tmp_path, {place: NVIDIA}))[0] == (
        DeviceFirmware(kind="gpu", name=f"{name} Video BIOS", running="92.00.45.00.03"),
        DeviceFirmware(kind="gpu", name=f"{name} GPU Firmware", running="535.183.01"),
    )


def test_all_distinct_microcode_revisions_are_read() -> None:
    text = "microcode\t: 0x2\nmicrocode\t: 0x10\nmicrocode\t: 0x2\nxmicrocode : 0x3\n"
    assert parse_microcode_revisions(text) == ("0x10", "0x2")


def test_unreadable_source_is_reported_and_others_are_still_read(
    tmp_path: Path,
) -> None:
    (tmp_path / "sys/class/dmi/id/bios_version").mkdir(parents=True)
    (tmp_path / "sys/class/infiniband").symlink_to("infiniband")
    found, unread = read_device_firmware_versions(
        host(tmp_path, {"proc/cpuinfo": "microcode : 0x1\n"})
    )
    assert found == (DeviceFirmware(kind="microcode", name="CPU", running="0x1"),)
    assert unread == (
        "/sys/class/dmi/id/bios_version: Is a directory",
        "/sys/class/infiniband: Too many levels of symbolic links",
    )


def test_device_strings_are_sanitized_and_truncated(tmp_path: Path) -> None:
    files = {"sys/block/sda/device/rev": "\x1b[31m \t1\x00" + "x" * 500}
    ((device,), _) = read_device_firmware_versions(host(tmp_path, files))
    assert device.running.startswith("?[31m 1?xx")
    assert len(device.running) == 200
