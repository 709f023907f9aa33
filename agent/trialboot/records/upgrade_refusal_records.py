"""Stores what has stopped upgrades, and the automatic upgrade that was skipped last."""

from contextlib import suppress
from typing import Final

from trialboot.core.daemon_paths import RUN, STATE, UPGRADE_STOPS
from trialboot.core.errors import StoreError
from trialboot.core.rollout.upgrade_refusals import SkippedUpgrade, UpgradeStops, is_skip_recent
from trialboot.core.secret_masking import mask_secrets
from trialboot.host.host import Host
from trialboot.host.records import Record

STOPS: Final = Record(UPGRADE_STOPS, UpgradeStops)
"""The fleet worker's."""
_SKIPPED: Final = (
    Record(f"{RUN}/upgrade-skipped.json", SkippedUpgrade, mode=0o644),
    Record(f"{STATE}/upgrade-skipped.json", SkippedUpgrade),
)
"""Those of `may-upgrade`. The first can be written on a full disk, the second outlasts a boot."""


def save_upgrade_stops(host: Host, stops: UpgradeStops | None) -> None:
    """Store what stops upgrades now, if that has changed. Raises `StoreError`."""
    if stops is None:
        STOPS.remove(host)
    elif stops != STOPS.load(host):
        STOPS.save(host, stops)


def load_skipped_upgrade(host: Host) -> SkippedUpgrade | None:
    """Return the last automatic upgrade, if it was skipped lately."""
    found = (record.load(host) for record in _SKIPPED)
    skipped = next((each for each in found if isinstance(each, SkippedUpgrade)), None)
    return skipped if skipped and is_skip_recent(skipped, host.timestamp()) else None


def save_skipped_upgrade(host: Host, why: str, taker: str) -> None:
    """Store that an automatic upgrade is skipped. Never raises: the journal says so too."""
    skipped = SkippedUpgrade(at=host.timestamp(), why=mask_secrets(why), taker=taker)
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
