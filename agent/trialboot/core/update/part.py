"""Defines one part of an update, and its text on the board and in records."""

import re
from collections.abc import Iterable
from dataclasses import dataclass
from typing import Final

from trialboot.core.formats.kernel_command_line import find_removed_arguments
from trialboot.core.python_compat import TextEnum
from trialboot.core.text.secret_masking import mask_secrets, mask_without_exceptions

GONE: Final = "gone"
"""The version of a file that the update removes."""
_MERGED: Final = re.compile(r"x([1-9][0-9]{0,8}) ([0-9a-f]+)")


class PartKind(TextEnum):
    """What a part changes. Its text begins with this value."""

    KERNEL = "kernel"
    """`kernel RELEASE BUILD`"""
    FIRMWARE = "firmware"
    """`firmware PATH HASH`"""
    MICROCODE = "microcode"
    """`microcode CPU REVISION`, or `microcode FILE HASH`"""
    MODULE = "module"
    """`module NAME VERSION`, for a module that does not come with the kernel"""
    NO_MODULE = "no module"
    """`no module NAME`"""
    MODULES = "modules"
    """`modules RELEASE HASH`"""
    ARGUMENT = "argument"
    """`argument WORD`; two digits of a hash follow a masked secret"""
    NO_ARGUMENT = "no argument"
    """`no argument WORD`"""
    INITRD = "initrd"
    """`initrd RELEASE HASH`"""
    DEVICE_TREE = "devicetree"
    """`devicetree HASH`"""
    OTHER = ""
    """A text of a person or a later release, or the name of a reboot that tries nothing."""


@dataclass(frozen=True, slots=True)
class Part:
    """One thing that an update changes. Records and the board hold `str(part)`."""

    kind: PartKind
    subject: str = ""
    """The release, path, CPU, module or argument; empty for a merged part."""
    version: str = ""
    merged: int = 0
    """How many parts it stands for, if the board has no room for them: `KIND xCOUNT DIGEST`."""

    def __str__(self) -> str:
        subject = f"x{self.merged}" if self.merged else self.subject
        text = " ".join(filter(None, (self.kind, subject, self.version)))
        # Nodes compare texts, and all releases write this blank for a module without a version.
        return f"{text} " if self.kind is PartKind.MODULE and not self.version else text


_KINDS: Final = {str(kind): kind for kind in PartKind}


def _find_kind(text: str) -> PartKind:
    end = text.find(" ", len("no ") if text.startswith("no ") else 0)
    return _KINDS.get(text[:end], PartKind.OTHER) if end > 0 else PartKind.OTHER


def select_parts(texts: Iterable[str], *kinds: PartKind) -> tuple[str, ...]:
    """Return the texts of the parts of these kinds."""
    return tuple(text for text in texts if _find_kind(text) in kinds)


def parse_part(text: str) -> Part:
    """Return the part that a text names. Any text names one."""
    kind = _find_kind(text)
    if kind is PartKind.OTHER:
        return Part(kind, text)
    rest = text[len(kind) + 1 :]
    if merged := _MERGED.fullmatch(rest):
        return Part(kind, version=merged[2], merged=int(merged[1]))
    if kind is PartKind.DEVICE_TREE:
        return Part(kind, version=rest)
    has_long_subject = kind in {PartKind.FIRMWARE, PartKind.MICROCODE} and " " in rest
    subject, _, version = rest.rpartition(" ") if has_long_subject else rest.partition(" ")
    return Part(kind, subject, version)


def mask_argument(text: str) -> str:
    """Mask an argument. Two digits of a hash tell its secret from the next one."""
    masked = mask_without_exceptions(text)
    if masked == text or re.search(r" #[0-9a-f]{2}$", text):
        return masked
    from hashlib import sha256  # noqa: PLC0415  `status` would load OpenSSL only for this

    return f"{masked} #{sha256(text.encode('utf-8', 'replace')).hexdigest()[:2]}"


def mask_command_line(line: str) -> str:
    """Mask a command line so that its arguments can still be compared with another one's."""
    if mask_secrets(line) == line:
        return line
    words = find_removed_arguments(line, "")
    masked = " ".join(map(mask_secrets, words))
    if mask_secrets(masked) != masked:  # one word names the secret, and the next one is it
        return mask_secrets(masked)
    return " ".join(
        word if mask_secrets(word) == word else "#".join(mask_argument(word).rsplit(" #", 1))
        for word in words
    )


def as_named_by_this_release(text: str) -> str:
    """Return a part in today's words: a stored argument may be masked less."""
    kind = _find_kind(text)
    is_argument = kind in {PartKind.ARGUMENT, PartKind.NO_ARGUMENT}
    return f"{kind} {mask_argument(text[len(kind) + 1 :])}" if is_argument else text


def kernel_part_without_build(release: str) -> str:
    """Return the text of a kernel's part without its build, as a recall may name it."""
    return str(Part(PartKind.KERNEL, release))
