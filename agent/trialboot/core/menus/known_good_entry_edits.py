"""Finds what others have changed in the known-good's entry, and what they have copied from it.

Tools that change the options of every boot entry change this one too. Its arguments name kept
files, and are not valid for any other kernel. Anything that copies the running command line also
copies them: kernel-install without /etc/kernel/cmdline, or a person.
"""

import re
from collections.abc import Iterator
from typing import Final

from trialboot.core.formats.kernel_command_line import (
    find_removed_arguments,
    normalize_command_line,
)
from trialboot.core.menus.bls import parse_key_values
from trialboot.core.menus.blscfg import parse_entry_fields
from trialboot.core.menus.grub_lexer import format_word
from trialboot.core.menus.grub_script import (
    Block,
    IfStatement,
    ScriptLoop,
    SimpleCommand,
    parse_script,
)
from trialboot.core.menus.menu import GRUB_BLS, KNOWN_GOOD
from trialboot.core.text.secret_masking import mask_secrets

_COMMANDS: Final = frozenset({
    *("load_video", "insmod", "set", "search", "cryptomount", "[", "true", "echo"),
    *("linux", "initrd", "devicetree"),
})  # fmt: skip
"""The commands that 09_trialboot writes, plus those of grub-mkconfig_lib that find the disk."""
_FOR_GRUB: Final = {"grub_users": "$grub_users"}
"""Keys other than files and options that a boot loader obeys, with their values in our entry."""
_FOR_SYSTEMD_BOOT: Final = {"sort-key": "00-trialboot", "devicetree-overlay": ""}
_WORD: Final = r"(?:trialboot\.[a-z]+=|initrd=\\trialboot\\)"
"""The start of a known-good argument. systemd-boot adds an `initrd=` for each loaded initrd."""
_COPIED: Final = re.compile(rf"[ \t]{_WORD}[^ \t\r\n]*")
_ANYWHERE: Final = re.compile(rf"(?:^|(?<=[\s\"'])){_WORD}")
_OPTIONS: Final = re.compile(r"^[ \t]*options[ \t].*\n?", re.MULTILINE)
_KEPT_KERNEL: Final = re.compile(r"^[ \t]*linux[ \t].*/trialboot/", re.MULTILINE)
_NOTE: Final = re.compile(r"^[ \t]*#.*", re.MULTILINE)


def describe_argument_changes(found: str, written: str) -> str:
    """Return how a command line differs from the one that was written; empty if it does not.

    Whitespace is ignored, as the kernel ignores it. So are the arguments that the boot loader and
    trialboot add.
    """
    found, written = normalize_command_line(found), normalize_command_line(written)
    if found == written:
        return ""
    changes = [
        f"{verb} «{mask_secrets(' '.join(words))}»"
        for verb, words in (
            ("adds", find_removed_arguments(found, written)),
            ("lacks", find_removed_arguments(written, found)),
        )
        if words
    ]
    return " and ".join(changes) or f"has its arguments in another way: «{mask_secrets(found)}»"


def find_foreign_commands(text: str) -> tuple[str, ...]:
    """Return the commands of our entry in a grub.cfg that 09_trialboot does not write.

    If several entries have our id, GRUB uses the first. Raises `LoaderError`.
    """
    entries = (
        node.block
        for node in _iter_simple_commands(parse_script(text))
        if node.block is not None and KNOWN_GOOD in map(format_word, node.words)
    )
    inside = _iter_simple_commands(next(entries, ()))
    return tuple(
        " ".join(map(format_word, node.words))
        for node in inside
        if format_word(node.words[0]) not in _COMMANDS
    )


def _iter_simple_commands(block: Block) -> Iterator[SimpleCommand]:
    """Yield the commands of a block, including those in its conditions and loops."""
    for node in block:
        if isinstance(node, SimpleCommand):
            yield node
        elif isinstance(node, IfStatement):
            for condition, inner in node.branches:
                yield from _iter_simple_commands((*condition, *inner))
        elif isinstance(node, ScriptLoop):
            yield from _iter_simple_commands((*node.condition, *node.block))


def describe_changed_bls_keys(text: str, loader: str) -> tuple[str, ...]:
    """Return other changes to our file in `loader/entries` that affect its boot loader.

    The title is ignored because it is only displayed, and so are keys that the loader does not
    use.
    """
    is_grub = loader == GRUB_BLS
    found = dict(reversed(parse_entry_fields(text))) if is_grub else dict(parse_key_values(text))
    return tuple(
        f"has «{key} {mask_secrets(found[key])}»" if key in found else f"lacks «{key} {written}»"
        for key, written in (_FOR_GRUB if is_grub else _FOR_SYSTEMD_BOOT).items()
        if found.get(key, "") != written
    )


def find_trialboot_kernel_argument(text: str) -> str:
    """Return the first known-good argument in a command line or settings file, without value."""
    found = _ANYWHERE.search(_NOTE.sub("", text))
    return found[0] if found else ""


def strip_copied_trialboot_arguments(entry: str) -> str:
    """Return a file of `loader/entries` without known-good arguments in its options.

    An entry that starts a kept kernel is returned unchanged: it needs them, and somebody created
    it on purpose.
    """
    return entry if _KEPT_KERNEL.search(entry) else _OPTIONS.sub(_strip_arguments_from_line, entry)


def _strip_arguments_from_line(line: re.Match[str]) -> str:
    """Remove the arguments from a line; drop a line left without a value, as GRUB stops there."""
    left = _COPIED.sub("", line[0])
    return left if left == line[0] or left.split()[1:] else ""
