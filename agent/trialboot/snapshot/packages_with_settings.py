"""Remembers which packages have a setting for sysctl, udev or modprobe."""

from collections.abc import Collection

from trialboot.core.basic_host_facts import Package, Unknown
from trialboot.host.host import Host
from trialboot.readers import packages, rpmdb
from trialboot.records.package_records import WITH_SETTINGS


def record_packages_with_settings(
    host: Host, before: Collection[Package], installed: Collection[Package]
) -> None:
    """Search the new packages, or all if nothing is remembered. Raises `StoreError`.

    Those of `before` stay in the record, because their files cannot be listed once they are gone.
    """
    stored = WITH_SETTINGS.load(host)
    known, searched = (stored, before) if isinstance(stored, tuple) else ((), ())
    new = {*installed}.difference(searched)
    select = (
        packages.select_packages_with_settings
        if host.exists(packages.STATUS)
        else rpmdb.select_rpm_packages_with_settings
    )
    found = select(host, new) if new else ()
    if isinstance(found, Unknown):
        WITH_SETTINGS.remove(host)  # so the next snapshot searches them all
        return
    kept = (each for each in known if each in installed or each in before)
    if (now := tuple(sorted({*kept, *found}))) != stored:
        WITH_SETTINGS.save(host, now)
