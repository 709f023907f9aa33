"""Stores the package lists and the journal of transactions."""

from contextlib import suppress
from typing import Final

from trialboot.core.basic_host_facts import Package
from trialboot.core.daemon_paths import RUN, STATE
from trialboot.core.errors import StoreError
from trialboot.core.packages.node_versions import VersionSighting
from trialboot.core.packages.transaction import Transaction
from trialboot.host.files import reraise_oserror_as, sync_folder
from trialboot.host.host import Host
from trialboot.host.records import Record

JOURNAL: Final = Record(f"{STATE}/transactions.json", tuple[Transaction, ...])
PACKAGES: Final = Record(f"{STATE}/packages.json", tuple[Package, ...])
"""The package list whose changes are all in the journal of transactions."""
PACKAGES_SEEN: Final = Record(f"{STATE}/packages-seen.json", tuple[Package, ...], is_large=True)
"""The package list of the last snapshot."""
WITH_SETTINGS: Final = Record(f"{STATE}/packages-with-settings.json", tuple[Package, ...])
"""Those of both lists that have a setting for sysctl, udev or modprobe."""
NODE_VERSIONS: Final = Record(f"{STATE}/node-versions.json", tuple[Package, ...])
"""The versions of the kubelet and the runtime whose changes are all in the journal."""
SIGHTING: Final = Record(f"{RUN}/node-versions-seen.json", VersionSighting)
"""Those of the last verification that has seen the Node."""
PLAN: Final = Record(f"{RUN}/upgrade-plan.json", tuple[str, ...])
"""The versions that a full upgrade would install. No file: they are not known."""


def load_node_versions(host: Host) -> tuple[Package, ...]:
    """Return the remembered versions. If they are lost, the next ones are the first."""
    found = NODE_VERSIONS.load(host)
    return found if isinstance(found, tuple) else ()


def promote_package_list_to_baseline(host: Host) -> None:
    """Make the package list of the last snapshot the one that later lists are compared with."""
    seen = host.path(PACKAGES_SEEN)
    with reraise_oserror_as(StoreError, PACKAGES), suppress(FileNotFoundError):
        seen.replace(host.path(PACKAGES))
        sync_folder(seen.parent)
