"""Reads firmware versions from /sys and /proc: BIOS, microcode, disks, InfiniBand, GPUs.

Sources: Documentation/ABI/ of the kernel (sysfs-firmware-dmi-tables, sysfs-class-infiniband,
sysfs-driver-amdgpu), and NVIDIA's /proc/driver/nvidia. None of them shows firmware that waits for
the next start of a device.
"""

import re
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Final

from trialboot.core.errors import HostError
from trialboot.core.update.modules_and_devices import DeviceFirmware
from trialboot.host.host import Host

_DMI: Final = "/sys/class/dmi/id"
_LISTED: Final = (
    ("nvme", "/sys/class/nvme", "", "firmware_rev"),
    ("disk", "/sys/block", "/device", "rev"),
    ("infiniband", "/sys/class/infiniband", "", "fw_ver"),
)
"""Kind, folder of the devices, and the subfolder and file with each device's version."""
_NVIDIA: Final = "/proc/driver/nvidia/gpus"
_CARD: Final = re.compile(r"card\d+", re.ASCII)
_MICROCODE: Final = re.compile(r"^microcode[ \t]*:[ \t]*(\w+)[ \t]*$", re.ASCII | re.MULTILINE)
_NVIDIA_LINE: Final = re.compile(r"^(Model|Video BIOS|GPU Firmware):(.*)$", re.MULTILINE)
_MAX_LENGTH: Final = 200
_NO_VERSION: Final = re.compile(r"(?:0x)?0*|N/A|\?[?.]*", re.IGNORECASE)
"""The version of a device that has none: zeros, N/A, or `??.??.??.??.??`."""


@dataclass(frozen=True, slots=True)
class _TolerantFileReader:
    """Reads files and folders; missing ones are empty, and errors are collected in `unread`."""

    host: Host
    unread: list[str] = field(default_factory=list)

    def read_text_or_empty(self, path: str) -> str:
        try:
            return self.host.read_text(path)
        except HostError as error:
            if not isinstance(error.__cause__, FileNotFoundError | NotADirectoryError):
                self.unread.append(str(error))
            return ""

    def read_sanitized_line(self, path: str) -> str:
        return _sanitize_line(self.read_text_or_empty(path))

    def list_folder(self, folder: str) -> tuple[str, ...]:
        try:
            return tuple(sorted(path.name for path in self.host.path(folder).iterdir()))
        except (FileNotFoundError, NotADirectoryError):
            return ()
        except OSError as error:
            self.unread.append(f"{folder}: {error.strerror}")
            return ()


def read_device_firmware_versions(
    host: Host,
) -> tuple[tuple[DeviceFirmware, ...], tuple[str, ...]]:
    """Return the devices of all sources, and a sentence for each file that cannot be read."""
    files = _TolerantFileReader(host)
    sources = (
        _read_bios_version,
        _read_microcode_version,
        _read_disk_and_infiniband_firmware,
        _read_amdgpu_firmware,
        _read_nvidia_firmware,
    )
    devices = tuple(device for source in sources for device in source(files))
    return devices, tuple(files.unread)


def parse_microcode_revisions(text: str) -> tuple[str, ...]:
    """Return the revisions in `/proc/cpuinfo`, sorted. Virtual machines often show a false one."""
    return tuple(sorted(set(_MICROCODE.findall(text))))


def parse_nvidia_gpu_information(text: str) -> dict[str, str]:
    """Parse model and versions in `/proc/driver/nvidia/gpus/BUS/information`.

    Values that the driver does not know (`N/A`, `??`) are left out.
    """
    rows = {key: _sanitize_line(value) for key, value in _NVIDIA_LINE.findall(text)}
    return {key: value for key, value in rows.items() if not _NO_VERSION.fullmatch(value)}


def _read_bios_version(files: _TolerantFileReader) -> Iterator[DeviceFirmware]:
    version, date = (
        files.read_sanitized_line(f"{_DMI}/bios_version"),
        files.read_sanitized_line(f"{_DMI}/bios_date"),
    )
    running = f"{version} ({date})" if version and date else version or date
    if running:
        yield DeviceFirmware(
            kind="bios", name=files.read_sanitized_line(f"{_DMI}/bios_vendor"), running=running
        )


def _read_microcode_version(files: _TolerantFileReader) -> Iterator[DeviceFirmware]:
    revisions = parse_microcode_revisions(files.read_text_or_empty("/proc/cpuinfo"))
    if revisions:
        yield DeviceFirmware(kind="microcode", name="CPU", running=", ".join(revisions))


def _read_disk_and_infiniband_firmware(files: _TolerantFileReader) -> Iterator[DeviceFirmware]:
    for kind, folder, device, file in _LISTED:
        for name in files.list_folder(folder):
            running = files.read_sanitized_line(f"{folder}/{name}{device}/{file}")
            if running:
                model = files.read_sanitized_line(f"{folder}/{name}{device}/model")
                shown = f"{name} ({model})" if model else name
                yield DeviceFirmware(kind=kind, name=shown, running=running)


def _read_amdgpu_firmware(files: _TolerantFileReader) -> Iterator[DeviceFirmware]:
    cards = (name for name in files.list_folder("/sys/class/drm") if _CARD.fullmatch(name))
    for card in cards:
        device = f"/sys/class/drm/{card}/device"
        parts = {"vbios": files.read_sanitized_line(f"{device}/vbios_version")}
        for file in files.list_folder(f"{device}/fw_version"):
            name = file.removesuffix("_fw_version")
            parts[name] = files.read_sanitized_line(f"{device}/fw_version/{file}")
        for part, running in parts.items():
            if not _NO_VERSION.fullmatch(running):
                yield DeviceFirmware(kind="gpu", name=f"{card} {part}", running=running)


def _read_nvidia_firmware(files: _TolerantFileReader) -> Iterator[DeviceFirmware]:
    for bus in files.list_folder(_NVIDIA):
        information = parse_nvidia_gpu_information(
            files.read_text_or_empty(f"{_NVIDIA}/{bus}/information")
        )
        for part in ("Video BIOS", "GPU Firmware"):
            if part in information:
                words = (bus, information.get("Model", ""), part)
                name = " ".join(word for word in words if word)
                yield DeviceFirmware(kind="gpu", name=name, running=information[part])


def _sanitize_line(text: str) -> str:
    """Return a text that is safe to show: on one line, printable, and cut to `_MAX_LENGTH`."""
    words = " ".join(text.split())[:_MAX_LENGTH]
    return "".join(letter if letter.isprintable() else "?" for letter in words)
