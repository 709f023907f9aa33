"""Decides whether the running kernel's entry, with its present files, can be a first known-good.

On a host that was updated since its boot, what runs is no longer on disk. The present files are
then the only fallback from later updates. The host would boot them anyway, or something newer.
"""

from trialboot.core.update.compare_boots import list_boot_changes, list_failed_pre_checks
from trialboot.core.update.host_snapshot import BootSetDetails, Snapshot


def can_be_first_known_good(
    present: BootSetDetails, wanted: BootSetDetails, taken: Snapshot, *, release: str
) -> bool:
    """Return whether `present` is the running `release`, and a fallback from `wanted`.

    It must pass the same pre-checks as a candidate, because it has never booted as it is. Those
    compare two boot sets, which may be the same here, so it must also be whole by itself.
    """
    has_initrd = present.boot_set.initrd or present.has_second_start
    if present.boot_set.release != release or not has_initrd or present.initrd_damage:
        return False
    return not list_failed_pre_checks(list_boot_changes(wanted, present, taken))
