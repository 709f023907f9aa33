"""Changes the settings in GRUB's environment block: its saved default, and its one-shot.

Old versions of GRUB had two keys for a one-shot, which today's 00_header still obeys: it boots
`saved_entry` once more, and then replaces it by `prev_saved_entry`.
Ubuntu's 00_header has a key for a one-shot that failed, to repeat it once before any other. GRUB
2.06 leaves it empty: `default`, which it would hold, is unset while an entry runs.
"""

from collections.abc import Mapping
from typing import Final

from trialboot.core.basic_host_facts import EntryId
from trialboot.core.menus.menu import ADMIN_SAVED, KNOWN_GOOD

PREVIOUS: Final = "prev_saved_entry"
"""00_header makes its value the saved default at the next boot, and removes the key."""
SAVED: Final = "saved_entry"
ONCE: Final = "next_entry"
REPEATED: Final = "prev_entry"
FAILED: Final = "initrdfail"
"""Ubuntu deletes this and `prev_entry` as soon as a boot has come up, as the current one has."""
FALLBACK: Final = "fallback"
"""The entries that GRUB starts if the one that it has chosen cannot be loaded."""


def with_default_entry(values: Mapping[str, str], default: EntryId) -> dict[str, str]:
    """Return the values with this default. Setting ours stores the host's in `ADMIN_SAVED`.

    `prev_saved_entry` would replace the default at the next boot, so it is removed, as
    grub-set-default does.
    """
    saved = values.get(PREVIOUS) or values.get(SAVED, "")
    kept = {ADMIN_SAVED: saved} if default == KNOWN_GOOD and saved != KNOWN_GOOD else {}
    others = {name: value for name, value in values.items() if name != PREVIOUS}
    return {**others, **kept, SAVED: default}


def with_one_shot(values: Mapping[str, str], once: EntryId) -> dict[str, str]:
    """Return the values with this one-shot, and without one that GRUB would repeat instead."""
    others = {name: value for name, value in values.items() if name not in {REPEATED, FAILED}}
    return {**others, ONCE: once}


def with_known_good_fallback(values: Mapping[str, str]) -> dict[str, str]:
    """Return the values with our entry as the first one that GRUB falls back to.

    The entry is named by id, because its index changes with each kernel. Fedora's GRUB accepts ids
    there, others do not.
    """
    others = without_known_good_fallback(values)
    own = others.get(FALLBACK)
    return {**others, FALLBACK: f"{KNOWN_GOOD} {own}" if own else KNOWN_GOOD}


def without_known_good_fallback(values: Mapping[str, str]) -> dict[str, str]:
    """Return the values without our entry among those that GRUB falls back to."""
    first, _, others = values.get(FALLBACK, "").partition(" ")
    if first != KNOWN_GOOD:
        return dict(values)
    rest = {name: value for name, value in values.items() if name != FALLBACK}
    return {**rest, FALLBACK: others} if others else rest


def without_any_one_shot(values: Mapping[str, str]) -> dict[str, str]:
    """Return the values without any one-shot, including one that GRUB would repeat."""
    return {name: value for name, value in values.items() if name not in {ONCE, REPEATED}}


def without_trialboot_settings(values: Mapping[str, str]) -> dict[str, str]:
    """Return the values without our entry, with the default that was saved before ours.

    A one-shot for another entry is kept, because it may be the operator's. `clear_one_shot`
    deletes ours.
    """
    restored = without_known_good_fallback(values)
    restored.pop(ADMIN_SAVED, None)
    saved = values.get(ADMIN_SAVED)
    if restored.get(ONCE) == KNOWN_GOOD:
        restored.pop(ONCE)
    for name in (SAVED, PREVIOUS):
        if restored.get(name) == KNOWN_GOOD:
            restored.pop(name)
            restored |= {name: saved} if saved else {}
    return restored
