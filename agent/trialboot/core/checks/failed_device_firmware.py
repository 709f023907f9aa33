"""Fails a trial in which a device keeps its driver, but reports that its firmware has failed."""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from typing import NamedTuple

from trialboot.core.baseline.host_items import DeviceDriver, group_devices_by_model
from trialboot.core.check_table import CheckName
from trialboot.core.checks.firmware_errors_in_log import (
    FirmwareFault,
    classify_firmware_fault,
    is_file_not_found_message,
)
from trialboot.core.sample.devices_and_mounts import BusDevice
from trialboot.core.status_enums import Outcome
from trialboot.core.update.suspects import mentions_word
from trialboot.core.verdict import Check, CheckAnswer, Verdict


class DeviceWithFailedFirmware(NamedTuple):
    """A device whose firmware worked in the last good boot, and has failed in this one."""

    expected: DeviceDriver
    address: str


def find_devices_with_failed_firmware(
    items: Iterable[DeviceDriver],
    devices: tuple[BusDevice, ...],
    new: Sequence[str],
    usual: Sequence[str],
) -> Iterator[DeviceWithFailedFirmware]:
    """Yield the devices that report a worse fault in the `new` errors than in the `usual` ones."""
    present = group_devices_by_model(devices)
    for expected in items:
        for device in present.get(expected.model, ()):
            now, before = (
                [line for line in lines if mentions_word(line, device.address)]
                for lines in (new, usual)
            )
            if expected.model.startswith("network "):
                now = [line for line in now if not _lacks_only_a_file(line)]
            if device.driver and _worst_fault(now) > _worst_fault(before):
                yield DeviceWithFailedFirmware(expected, device.address)


def _lacks_only_a_file(line: str) -> bool:
    """Return whether a NIC goes on without a file. Its link and the pings show if it needs it."""
    return (
        is_file_not_found_message(line) and classify_firmware_fault(line) < FirmwareFault.GAVE_UP
    )


def _worst_fault(lines: Iterable[str]) -> FirmwareFault:
    return max([FirmwareFault.LOOKUP, *map(classify_firmware_fault, lines)])


def with_failed_device_firmware(
    verdict: Verdict, dead: Sequence[DeviceWithFailedFirmware]
) -> Verdict:
    """Return the verdict with these devices as failures of the check «devices»."""
    if not dead:
        return verdict
    reasons = tuple(
        f"device {one.expected.model} at {one.address} reports that its firmware has failed"
        for one in dead
    )

    def fail(check: Check) -> Check:
        broken = dict.fromkeys((*check.broken, *(one.expected.subject for one in dead)))
        return replace(
            check,
            answer=CheckAnswer.FAIL,
            reasons=(*check.reasons, *reasons),
            broken=tuple(broken),
        )

    was_worse = verdict.outcome is Outcome.WORSE
    return replace(
        verdict,
        outcome=Outcome.WORSE,
        reasons=(*verdict.reasons, *reasons) if was_worse else reasons,
        checks=tuple(fail(x) if x.name == CheckName.DEVICES else x for x in verdict.checks),
        notes=(),
        in_doubt=verdict.in_doubt or not was_worse,
        is_bearable=verdict.is_bearable or not was_worse,
    )
