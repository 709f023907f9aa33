"""Stores the automatic upgrade that was skipped last."""

from contextlib import suppress
from typing import Final

from trialboot.core.daemon_paths import RUN, STATE
from trialboot.core.errors import StoreError
from trialboot.core.text.pod_quotes import drop_quotes
from trialboot.host.host import Host
from trialboot.host.records import Record
from trialboot.package_rollout.stops.skipped_upgrade import SkippedUpgrade, is_skip_recent

_SKIPPED: Final = (
    Record(f"{RUN}/upgrade-skipped.json", SkippedUpgrade, mode=0o644),
    Record(f"{STATE}/upgrade-skipped.json", SkippedUpgrade),
)
"""Those of `may-upgrade`. The first can be written on a full disk, the second outlasts a boot."""


def load_skipped_upgrade(host: Host) -> SkippedUpgrade | None:
    """Return the last automatic upgrade, if it was skipped lately."""
    found = (record.load(host) for record in _SKIPPED)
    skipped = next((each for each in found if isinstance(each, SkippedUpgrade)), None)
    return skipped if skipped and is_skip_recent(skipped, host.timestamp()) else None


def save_skipped_upgrade(host: Host, why: str, taker: str) -> None:
    """Store that an automatic upgrade is skipped. Never raises: the journal says so too."""
    skipped = SkippedUpgrade(at=host.timestamp(), why=drop_quotes(why), taker=taker)
    for record in _SKIPPED:
        with suppress(StoreError):
            record.save(host, skipped)


def forget_skipped_upgrade(host: Host) -> bool:
    """Delete that record, and return whether there was one. Never raises."""
    was_skipped = load_skipped_upgrade(host) is not None
    for record in _SKIPPED:
        with suppress(StoreError):
            record.remove(host)
    return was_skipped
