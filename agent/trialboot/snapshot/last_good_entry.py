"""Finds the menu entry by which a person can boot the last kernel that worked."""

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.boot_set import BootSet
from trialboot.core.errors import HostError
from trialboot.core.menus.menu import MenuEntry
from trialboot.core.trial.state import Trial
from trialboot.host.file_systems.hashes import cached_sha256
from trialboot.records import duration_and_counter_records
from trialboot.snapshot.boot_set_details import NextBootContext, entry_file_paths


def find_entry_of_last_good_kernel(context: NextBootContext, trial: Trial) -> str:
    """Return the title of that entry while another kernel runs unpinned; otherwise empty.

    The entry that once booted it will not do: a menu's first entry passes to each newer kernel.
    """
    good, menu = duration_and_counter_records.load_observed_boots(context.host).good, context.menu
    if trial.pinned or good is None or isinstance(menu, Unknown):
        return ""
    if good.release == context.kernel.release:
        return ""
    entries = (entry for entry in menu.entries if _loads_kernel(context, entry, good))
    return next((entry.title or entry.id for entry in entries), "")


def _loads_kernel(context: NextBootContext, entry: MenuEntry, good: BootSet) -> bool:
    part = next(iter(entry.image.files.values())) if entry.image else None
    try:
        kernel = context.host.path(entry_file_paths(context.host, entry)[0])
        return cached_sha256(kernel, context.cache, part) == good.kernel
    except (HostError, OSError):
        return False
