"""Decides whether the running kernel's entry, with its present files, can be a first known-good.

On a host that was updated since its boot, what runs is no longer on disk. If a new kernel waits,
the running kernel with the present firmware, modules and initrd is the only fallback from it.
"""

from trialboot.core.update.compare_boots import list_boot_changes, list_failed_pre_checks
from trialboot.core.update.host_snapshot import BootSetDetails, Snapshot


def can_be_first_known_good(
    present: BootSetDetails, wanted: BootSetDetails, taken: Snapshot, *, release: str, build: str
) -> bool:
    """Return whether `present` is a fallback from `wanted` to the running `release` and `build`.

    It must pass the same pre-checks as a candidate, because it has never booted as it is.
    """
    is_running_kernel = present.boot_set.release == release and present.build.startswith(build)
    if not build or not is_running_kernel or wanted.boot_set.release == release:
        return False
    return not list_failed_pre_checks(list_boot_changes(wanted, present, taken))
