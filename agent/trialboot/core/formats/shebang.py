"""Detects scripts saved on Windows, for which the kernel reports only "No such file"."""

from typing import Final

_BOM: Final = b"\xef\xbb\xbf"
_UTF_16: Final = (b"\xff\xfe", b"\xfe\xff")
_REPAIR: Final = r"sed -i '1s/^\xEF\xBB\xBF//; s/\r$//'"


def why_not_executable(head: bytes) -> str:
    """Return why the kernel cannot start a program with these first bytes; empty if it can."""
    if head.startswith(_UTF_16):
        return "it is in UTF-16: save it as UTF-8"
    script = head.removeprefix(_BOM)
    first = script.partition(b"\n")[0]
    found = {
        "begins with a byte-order mark": script != head,
        "has Windows line endings": first.startswith(b"#!") and b"\r" in first,
    }
    if not any(found.values()):
        return ""
    return (
        f"it {' and '.join(what for what, holds in found.items() if holds)}: {_REPAIR} repairs it"
    )
