"""devlink's answers are parsed, and no answer of the kernel ends in a traceback."""

import errno
from collections.abc import Iterator

import pytest

from tests.unit.readers.hardware.devlink_answers import (
    FOUND,
    WAITING,
    device,
    ended,
    kernel,
    message,
)
from trialboot.core.update.modules_and_devices import DeviceFirmware
from trialboot.readers.hardware.devlink import read_devlink_firmware_versions

DONE = ended(3)
NAME = "pci/0000:3b:00.0"


def test_both_flashed_and_running_firmware_versions_are_reported() -> None:
    assert read_devlink_firmware_versions(kernel(FOUND + ended(2), WAITING + DONE)) == (
        (
            DeviceFirmware(
                kind="devlink", name=f"{NAME} fw.mgmt", running="7.2.1", stored="7.4.0"
            ),
            DeviceFirmware(kind="devlink", name=f"{NAME} fw.undi", running="1.3"),
        ),
        (),
    )


def test_kernel_without_devlink_yields_no_devices_or_errors() -> None:
    assert read_devlink_firmware_versions(kernel(ended(2, -errno.ENOENT))) == ((), ())


def test_empty_dump_yields_no_devices_or_errors() -> None:
    assert read_devlink_firmware_versions(kernel(FOUND + ended(2), DONE)) == ((), ())


def test_netlink_done_message_without_error_code_is_treated_as_success() -> None:
    devices, _ = read_devlink_firmware_versions(
        kernel(FOUND + ended(2), WAITING + message(3, b""))
    )
    assert devices[0].running == "7.2.1"


@pytest.mark.parametrize(
    ("answers", "why"),
    [
        ((errno.EPERM,), "devlink: Operation not permitted"),
        ((ended(2, -errno.EPERM),), "devlink: Operation not permitted"),
        ((FOUND + ended(2), ended(3, -errno.EIO)), "devlink: Input/output error"),
        ((FOUND + ended(2), ended(2, -(1 << 31))), "devlink: Unknown error 4095"),
        ((FOUND + ended(2), errno.ETIMEDOUT), "devlink: Connection timed out"),
        ((b"",), "devlink: the answer is cut short"),
        ((FOUND[:-1],), "devlink: the answer is cut short"),
        ((FOUND + ended(2), WAITING), "devlink: the answer is cut short"),
        ((FOUND + ended(2), device(b"\x03\0\x65\0") + DONE), "devlink: the answer is cut short"),
        ((message(0x10, b""),), "devlink: the answer is cut short"),
    ],
)
def test_netlink_failure_is_returned_as_error_message(
    answers: tuple[bytes | int, ...], why: str
) -> None:
    assert read_devlink_firmware_versions(kernel(*answers)) == ((), (why,))


def test_socket_timeout_is_returned_as_error_message() -> None:
    def slow(_: bytes) -> Iterator[bytes]:
        raise TimeoutError("timed out")

    assert read_devlink_firmware_versions(slow) == ((), ("devlink: timed out",))
