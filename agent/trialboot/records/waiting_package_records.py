"""Stores the packages that wait because a version is stopped."""

from dataclasses import replace
from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.daemon_paths import RUN, STATE
from trialboot.core.timestamp import seconds_between
from trialboot.host.host import Host
from trialboot.host.records import Record
from trialboot.package_rollout.stops.skipped_upgrade import SKIP_IS_SHOWN
from trialboot.package_rollout.stops.waiting_packages import WaitingPackages, mark_freed_packages
from trialboot.records.package_result_records import STOPS

LEFT_OUT: Final = Record(f"{STATE}/upgrade-left-out.json", WaitingPackages)
"""That of `may-upgrade`: what the last upgrade did not get, and the newer versions."""
POLLED: Final = Record(f"{RUN}/package-waits.json", WaitingPackages)
"""The fleet worker's: what a reboot waits for, and the steps."""


def load_part(host: Host, record: Record[WaitingPackages]) -> WaitingPackages:
    """Return one of these records; an empty one if it is missing or cannot be read."""
    found = record.load(host)
    return found if isinstance(found, WaitingPackages) else WaitingPackages()


def save_part(host: Host, record: Record[WaitingPackages], waiting: WaitingPackages) -> bool:
    """Store one of them, and return whether more than its time is new. Raises `StoreError`."""
    before = load_part(host, record)
    if replace(waiting, at=before.at) == WaitingPackages(at=before.at):
        record.remove(host)
    elif waiting != before:
        record.save(host, waiting)
    return replace(waiting, at=before.at) != before


def load_waiting_packages(host: Host) -> WaitingPackages:
    """Return all that waits now. What no upgrade has asked for in days no longer counts."""
    left, polled, stops = load_part(host, LEFT_OUT), load_part(host, POLLED), STOPS.load(host)
    if left.at and abs(seconds_between(left.at, host.timestamp())) >= SKIP_IS_SHOWN:
        left = WaitingPackages()
    packages = left.packages
    if not isinstance(stops, Unknown):
        packages = mark_freed_packages(packages, stops.versions if stops else ())
    return replace(polled, packages=packages + polled.packages, newer=left.newer)
