"""Stores the package lists and the journal of transactions."""

from typing import Final

from trialboot.core.basic_host_facts import Package, Unknown
from trialboot.core.daemon_paths import RUN, STATE
from trialboot.core.packages.node_versions import VersionSighting
from trialboot.core.packages.package_contents import PackageContents
from trialboot.core.packages.transaction import Transaction
from trialboot.host import records
from trialboot.host.host import Host
from trialboot.host.records import Record

JOURNAL: Final = Record(f"{STATE}/transactions.json", tuple[Transaction, ...])
PACKAGES: Final = Record(f"{STATE}/packages.json", tuple[Package, ...])
"""The package list whose changes are all in the journal of transactions."""
PACKAGES_SEEN: Final = Record(f"{STATE}/packages-seen.json", tuple[Package, ...], is_large=True)
"""The package list of the last snapshot."""
CONTENTS: Final = Record(
    f"{STATE}/packages-with-settings.json", tuple[PackageContents | Package, ...]
)
"""What the packages of both lists ship. Bare packages in it are skipped."""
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


def load_package_contents(host: Host) -> tuple[PackageContents, ...] | Unknown:
    """Return what the packages ship, as the last snapshot has found it."""
    found = CONTENTS.load(host)
    if isinstance(found, tuple):
        return tuple(each for each in found if isinstance(each, PackageContents))
    return found or Unknown("the packages' files were not searched")


def promote_package_list_to_baseline(host: Host) -> None:
    """Make the package list of the last snapshot the one that later lists are compared with."""
    records.rename(host, PACKAGES_SEEN, PACKAGES)
