"""trialboot-snapshot.service: reads the host, and finds out what the next boot will change."""

import signal
import sys
from dataclasses import replace

from trialboot.core.errors import StoreError
from trialboot.core.facts import Package, Unknown
from trialboot.core.packages.change import PackageChange, difference
from trialboot.host.door import Host
from trialboot.host.hashes import Links
from trialboot.nextboot import snapshot
from trialboot.nextboot.boot_ends import record_ends
from trialboot.nextboot.outlook import read_outlook
from trialboot.workers import service
from trialboot.writers import hash_cache, store

SNAPSHOT = f"{store.STATE}/snapshot.json"


def work(host: Host) -> None:
    """Store the outlook for the daemon, and the whole snapshot for people."""
    trial = store.read_trial(host)
    service.save_if_possible(lambda: record_ends(host, trial))
    cache = hash_cache.load(host)
    links: Links = {}
    try:
        taken = snapshot.take(host, cache, links)
        outlook = read_outlook(host, trial, taken, cache, links)
    finally:
        # On a slow disk the unit's time may not be enough; the next run continues from here.
        service.save_if_possible(lambda: hash_cache.save(host, cache))
    outlook = replace(
        outlook, packages=_changed_packages(host, taken.packages), condition=taken.condition
    )
    store.save(host, store.OUTLOOK, outlook, mode=0o644)
    service.save_if_possible(lambda: store.save(host, SNAPSHOT, taken, is_large=True))


def exit_on_sigterm() -> None:
    """Make SIGTERM, which the unit's time limit sends, raise `SystemExit`."""
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("stopped before its end"))


def _changed_packages(
    host: Host, packages: tuple[Package, ...] | Unknown
) -> tuple[PackageChange, ...] | Unknown:
    """Compare the packages with the list that the daemon last accepted; store the new list."""
    if isinstance(packages, Unknown):
        return packages
    try:
        store.save(host, store.PACKAGES_SEEN, packages, is_large=True)
    except StoreError as error:
        return Unknown(str(error))
    before = store.load(host, store.PACKAGES, tuple[Package, ...])
    if before is None:
        return Unknown("there is no package list from before")
    return before if isinstance(before, Unknown) else difference(before, packages)


if __name__ == "__main__":
    exit_on_sigterm()
    sys.exit(service.run("snapshot", work))
