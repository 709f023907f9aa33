"""Masks the sentences in a record of a release up to 0.11.0.

Those releases stored foreign values as they came, and masked each output. In their sentences
nothing tells such a value from our own words any more, so the whole sentence is masked.
"""

from typing import Any, Final

from trialboot.core.text.secret_masking import mask_secrets
from trialboot.core.update.part import mask_command_line

_SENTENCES: Final = frozenset(
    {
        *("cause", "command", "damage", "evidence", "failed_firmware", "message", "next_unknown"),
        *("not_seen", "notes", "pause", "reasons", "report_only", "sentence", "soak_trouble"),
        *("summary", "text", "trouble", "wants_reboot", "why"),
    }
)
"""The keys that hold text for people. Others may identify something, and must stay as they are."""


def mask_older_sentences(value: Any, key: str = "") -> Any:
    """Return the JSON values of a record, with the secrets in its sentences masked."""
    if isinstance(value, list):
        return [mask_older_sentences(item, key) for item in value]
    if not isinstance(value, dict):
        return mask_secrets(value) if key in _SENTENCES and isinstance(value, str) else value
    masked = {name: mask_older_sentences(item, name) for name, item in value.items()}
    # In other classes, these keys hold versions and subjects.
    keys = {"Change": ("before", "after"), "Trial": ("broken",)}.get(str(value.get("is")), ())
    mask = mask_command_line if value.get("area") == "command_line" else mask_secrets
    return masked | {name: mask(value[name]) for name in keys if isinstance(value.get(name), str)}
