"""Tells scripts that were saved on Windows: the kernel only says "No such file" of them."""

from typing import Final

_MARK: Final = b"\xef\xbb\xbf"
_UTF_16: Final = (b"\xff\xfe", b"\xfe\xff")
_REPAIR: Final = r"sed -i '1s/^\xEF\xBB\xBF//; s/\r$//'"


def against_start(head: bytes) -> str:
    """Return why the kernel cannot start a program that begins so; empty if it can."""
    if head.startswith(_UTF_16):
        return "it is in UTF-16: save it as UTF-8"
    script = head.removeprefix(_MARK)
    first = script.partition(b"\n")[0]
    found = {
        "begins with a byte-order mark": script != head,
        "has the line ends of Windows": first.startswith(b"#!") and b"\r" in first,
    }
    if not any(found.values()):
        return ""
    return (
        f"it {' and '.join(what for what, is_so in found.items() if is_so)}: {_REPAIR} repairs it"
    )
