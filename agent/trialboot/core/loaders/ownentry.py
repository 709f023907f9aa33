"""Finds what others have changed in the known-good's entry, and what they have copied from it.

Tools that change the options of every boot entry change this one too. Its words name kept files,
and are for no other kernel. Who copies the running command line copies them, too: kernel-install
without /etc/kernel/cmdline, or a person.
"""

import re
from collections.abc import Iterator
from typing import Final

from trialboot.core.commandline import lost_words, plain_command_line
from trialboot.core.loaders.bls import keys_of
from trialboot.core.loaders.blscfg import pairs_of
from trialboot.core.loaders.grubscript import Block, If, ScriptLoop, Simple, parse_script
from trialboot.core.loaders.grubwords import shown
from trialboot.core.loaders.menu import GRUB_BLS, KNOWN_GOOD
from trialboot.core.regex import regex

_COMMANDS: Final = frozenset({
    *("load_video", "insmod", "set", "search", "cryptomount", "[", "true", "echo"),
    *("linux", "initrd", "devicetree"),
})  # fmt: skip
"""What 09_trialboot writes into its entry, with what grub-mkconfig_lib adds to find the disk."""
_FOR_GRUB: Final = {"grub_users": "$grub_users"}
"""Keys that a boot loader heeds beside files and options, with what ours has there."""
_FOR_SYSTEMD_BOOT: Final = {"sort-key": "00-trialboot", "devicetree-overlay": ""}
_WORD: Final = r"(?:trialboot\.[a-z]+=|initrd=\\trialboot\\)"
"""The start of such a word. systemd-boot adds the `initrd=` of each initrd that it loads."""
_COPIED: Final = regex(rf"[ \t]{_WORD}[^ \t\r\n]*")
_ANYWHERE: Final = regex(rf"(?:^|(?<=[\s\"'])){_WORD}")
_OPTIONS: Final = regex(r"^[ \t]*options[ \t].*\n?", re.MULTILINE)
_KEPT_KERNEL: Final = regex(r"^[ \t]*linux[ \t].*/trialboot/", re.MULTILINE)
_NOTE: Final = regex(r"^[ \t]*#.*", re.MULTILINE)


def other_arguments(found: str, written: str) -> str:
    """Return how a command line differs from the one that was written; empty if it does not.

    Blanks between the words do not count, because the kernel skips them, nor do the words that
    boot loader and trialboot add.
    """
    found, written = plain_command_line(found), plain_command_line(written)
    if found == written:
        return ""
    changes = [
        f"{verb} «{' '.join(words)}»"
        for verb, words in (
            ("adds", lost_words(found, written)),
            ("lacks", lost_words(written, found)),
        )
        if words
    ]
    return " and ".join(changes) or f"has its arguments in another way: «{found}»"


def other_commands(text: str) -> tuple[str, ...]:
    """Return the commands of our entry in a grub.cfg that 09_trialboot does not write.

    Of several entries with our id GRUB takes the first. Raises `LoaderError`.
    """
    entries = (
        node.block
        for node in _simple(parse_script(text))
        if node.block is not None and KNOWN_GOOD in map(shown, node.words)
    )
    inside = _simple(next(entries, ()))
    return tuple(
        " ".join(map(shown, node.words))
        for node in inside
        if shown(node.words[0]) not in _COMMANDS
    )


def _simple(block: Block) -> Iterator[Simple]:
    """Yield the commands of a block, also those of its conditions and loops."""
    for node in block:
        if isinstance(node, Simple):
            yield node
        elif isinstance(node, If):
            for condition, inner in node.branches:
                yield from _simple((*condition, *inner))
        elif isinstance(node, ScriptLoop):
            yield from _simple((*node.condition, *node.block))


def other_lines(text: str, loader: str) -> tuple[str, ...]:
    """Return what else our file in `loader/entries` says that its boot loader heeds.

    A title is for people, and no loader knows all keys.
    """
    is_grub = loader == GRUB_BLS
    found = dict(reversed(pairs_of(text))) if is_grub else dict(keys_of(text))
    return tuple(
        f"has «{key} {found[key]}»" if key in found else f"lacks «{key} {written}»"
        for key, written in (_FOR_GRUB if is_grub else _FOR_SYSTEMD_BOOT).items()
        if found.get(key, "") != written
    )


def copied_word(text: str) -> str:
    """Return the first such word in a command line or a file of settings, without its value."""
    found = _ANYWHERE.search(_NOTE.sub("", text))
    return found[0] if found else ""


def without_copied_words(entry: str) -> str:
    """Return a file of `loader/entries` without such words in its options.

    One that starts a kept kernel needs them: somebody has made it for that.
    """
    return entry if _KEPT_KERNEL.search(entry) else _OPTIONS.sub(_cleaned, entry)


def _cleaned(line: re.Match[str]) -> str:
    """Return a line without them; nothing if no other word is left, as GRUB would stop there."""
    left = _COPIED.sub("", line[0])
    return left if left == line[0] or left.split()[1:] else ""
