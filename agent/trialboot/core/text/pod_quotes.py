"""Marks what a pod has printed, so that only root gets to read it.

No pattern finds every password in a program's last words. So a sentence carries them between two
marks, and each output drops them, except the screens. Those show a quote only if they were built
from a record that only root can read.

Records, the board and Nodes may still have quotes without marks. Those are recognised by the words
that introduce them.
"""

import re
from typing import Any, Final

_OPEN: Final = "⟦"
_CLOSE: Final = "⟧"
_MARKED: Final = re.compile(f"(?:: )?{_OPEN}[^{_OPEN}{_CLOSE}]*{_CLOSE}?")
"""A sentence that was cut short has lost the closing mark."""
_UNMARKED: Final = re.compile(
    r"(the kernel (?:refused|keeps refusing|has just refused) (?!it:)[\w.-]{1,64}"
    r"| (?:keeps exiting|once said|logged)"
    r"| exits again and again(?:, restarted (?:once|\d+ times) in this boot)?"
    r"|container [\w.*-]{1,64}: (?:CrashLoopBackOff|Error|OOMKilled|Completed|Unknown))"
    # No quotes: our exit code, and the runtime's error for a program that has never run.
    r": (?!exit code -?\d+(?:$|[;,.)»]| \()"
    r"|failed to (?:create|start) containerd task|OCI runtime)"
    r".*?(?=(?: \(and \d{1,6} more\))?\Z)",
    re.DOTALL,
)
"""Nothing shows where such a quote ends, so it takes the rest of its text. Never reword these."""


def quote_for_root(words: str) -> str:
    """Return a pod's words as they go into a sentence, after a colon and a blank."""
    return f"{_OPEN}{show_quotes(words)}{_CLOSE}"


def show_quotes(text: str) -> str:
    """Return a text as root reads it."""
    return text.replace(_OPEN, "").replace(_CLOSE, "")


def drop_quotes(text: str) -> str:
    """Return a text as anybody may read it."""
    if _OPEN in text:
        text = _MARKED.sub("", text)
    return _UNMARKED.sub(r"\1", text) if ": " in text else text


def drop_quotes_from_json(value: Any) -> Any:
    """Return plain JSON values without quotes. Sentences that differed only in those are one."""
    if isinstance(value, dict):
        return {key: drop_quotes_from_json(item) for key, item in value.items()}
    if not isinstance(value, list | tuple):
        return drop_quotes(value) if isinstance(value, str) else value
    items: list[Any] = []
    for item in value:
        public = drop_quotes_from_json(item)
        if not (isinstance(item, str) and public != item and public in items):
            items.append(public)
    return items
