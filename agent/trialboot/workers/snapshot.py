"""trialboot-snapshot.service: reads the host, and finds out what the next boot will change."""

import signal
import sys
from dataclasses import replace
from typing import TypeAlias

from trialboot.core.basic_host_facts import Package, Unknown
from trialboot.core.errors import StoreError
from trialboot.core.packages.package_changes import PackageChange, diff_packages
from trialboot.features.rehearsal.snapshot_with_rehearsal import read_next_boot
from trialboot.host.file_systems.hashes import Links
from trialboot.host.host import Host
from trialboot.records import next_and_past_boot_records, package_records, trial_records
from trialboot.records.snapshot_records import SNAPSHOT
from trialboot.snapshot import snapshot
from trialboot.snapshot.how_boots_ended import record_how_earlier_boots_ended
from trialboot.snapshot.package_contents import record_package_contents
from trialboot.workers import service
from trialboot.writers import hash_cache

_Packages: TypeAlias = tuple[Package, ...] | Unknown


def work(host: Host) -> None:
    """Store the next-boot summary for the daemon, and the whole snapshot for people."""
    trial = trial_records.read_trial(host)
    service.save_if_possible(lambda: record_how_earlier_boots_ended(host, trial))
    cache = hash_cache.load(host)
    loaded = dict(cache)
    links: Links = {}
    try:
        taken = snapshot.take_snapshot(host, cache, links)
        before = package_records.PACKAGES.load(host)
        _search_new_packages(host, before, taken.packages)  # their hooks name the next initrd
        next_boot = read_next_boot(host, trial, taken, cache, links)
    finally:
        # On a slow disk the unit's time may not be enough; the next run continues from here.
        service.save_if_possible(lambda: hash_cache.save(host, cache, loaded, links))
    next_boot = replace(
        next_boot,
        packages=_diff_and_store_package_list(host, before, taken.packages),
        condition=taken.condition,
    )
    next_and_past_boot_records.NEXT_BOOT.save(host, next_boot)
    service.save_if_possible(lambda: SNAPSHOT.save(host, taken))


def exit_on_sigterm() -> None:
    """Make SIGTERM, which the unit's time limit sends, raise `SystemExit`."""
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("stopped before its end"))


def _search_new_packages(host: Host, before: _Packages | None, packages: _Packages) -> None:
    if not isinstance(packages, Unknown):
        older = before if isinstance(before, tuple) else ()
        service.save_if_possible(lambda: record_package_contents(host, older, packages))


def _diff_and_store_package_list(
    host: Host, before: _Packages | None, packages: _Packages
) -> tuple[PackageChange, ...] | Unknown:
    """Compare the packages with the list that the daemon last accepted; store the new list."""
    if isinstance(packages, Unknown):
        return packages
    try:
        package_records.PACKAGES_SEEN.save(host, packages)
    except StoreError as error:
        return Unknown(str(error))
    if before is None:
        return Unknown("there is no package list from before")
    return before if isinstance(before, Unknown) else diff_packages(before, packages)


if __name__ == "__main__":
    exit_on_sigterm()
    sys.exit(service.run_worker_main("snapshot", work))
