"""The boot menu of a model world, as the rules of the pin and take workers read it."""

from functools import cache
from typing import Final

from tests.unit.core.trial.world import SETS, TOP
from trialboot.core.basic_host_facts import EntryId
from trialboot.core.menus.menu import BOOT_WORD, KNOWN_GOOD, Menu, MenuEntry

NAMES: Final = {boot_set.fingerprint: name for name, boot_set in SETS.items()}
_HOST_ENTRIES: Final = tuple(
    MenuEntry(id=EntryId(name), title=name, place=(place,))
    for place, name in enumerate((TOP, *SETS), 1)
)


@cache
def menu_of(default: str | None, once: EntryId | None) -> Menu:
    """Return a menu with this one-shot, whose default is a kept boot set or the host's own."""
    if default is None:
        return Menu(entries=_HOST_ENTRIES, default_spec=TOP, once=once or "")
    kept = SETS[default].fingerprint
    ours = MenuEntry(id=KNOWN_GOOD, title="", place=(0,), arguments=f"{BOOT_WORD}={kept}")
    entries = (ours, *_HOST_ENTRIES)
    return Menu(entries=entries, default_spec=KNOWN_GOOD, once=once or "", known_good=kept)
