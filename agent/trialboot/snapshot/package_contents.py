"""Remembers which packages ship settings, services or hooks for the initrd."""

from collections.abc import Collection

from trialboot.core.basic_host_facts import Package, Unknown
from trialboot.core.packages.package_contents import PackageContents
from trialboot.host.host import Host
from trialboot.readers import packages, rpmdb
from trialboot.records.package_records import CONTENTS


def record_package_contents(
    host: Host, before: Collection[Package], installed: Collection[Package]
) -> None:
    """Search the new packages, or all if nothing is remembered. Raises `StoreError`.

    Those of `before` stay in the record, because their files cannot be listed once they are gone.
    """
    stored = CONTENTS.load(host)
    rows = stored if isinstance(stored, tuple) else ()
    known = [
        PackageContents(package=x, has_settings=True) if isinstance(x, Package) else x
        for x in rows
    ]
    is_complete = tuple(known) == stored
    new = {*installed}.difference(before if is_complete else ())
    read = packages.read_contents if host.exists(packages.STATUS) else rpmdb.read_rpm_contents
    found = read(host, new) if new else ()
    if isinstance(found, Unknown):
        CONTENTS.remove(host)  # so the next snapshot searches them all
        return
    wanted = {*installed, *before} - new
    kept = (each for each in known if each.package in wanted)
    if (now := tuple(sorted({*kept, *found}))) != stored:
        CONTENTS.save(host, now)
