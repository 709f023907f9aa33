"""Declares the records that a snapshot keeps for the next one, and for people."""

from typing import Final

from trialboot.core.boot_set import Fingerprint
from trialboot.core.daemon_paths import RUN, STATE
from trialboot.core.update.host_snapshot import BootedSet, Snapshot, StartedLoaderPrograms
from trialboot.core.update.used_modules import UsedModule
from trialboot.host.records import Record

SNAPSHOT: Final = Record(f"{STATE}/snapshot.json", Snapshot, is_large=True)
BOOTED_RECORDS: Final = tuple(Record(f"{at}/ran.json", BootedSet) for at in (STATE, RUN))
"""What has booted. The second copy survives a purge and reinstallation within one boot;
by then our own hard links have changed the files' ctime."""
KEPT_BOOTS: Final = Record(f"{STATE}/kept-boots.json", tuple[Fingerprint, ...])
STARTED_PROGRAMS: Final = Record(f"{STATE}/started.json", StartedLoaderPrograms)
USED_MODULES: Final = Record(f"{STATE}/used-modules.json", tuple[UsedModule, ...])
