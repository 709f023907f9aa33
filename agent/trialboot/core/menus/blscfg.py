"""Builds menu entries from `loader/entries` as GRUB's `blscfg` does (Fedora, RHEL, others).

It follows grub-core/commands/blscfg.c of https://github.com/rhboot/grub2: entries are sorted by
file name with rpm's comparison, and the first line of each key counts.
"""

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from itertools import groupby
from typing import Final

from trialboot.core.basic_host_facts import EntryId, Unknown
from trialboot.core.menus.bls import EntryFile
from trialboot.core.menus.grub_lexer import VARIABLE, split_commands, to_kernel_command_line
from trialboot.core.menus.menu import MenuEntry
from trialboot.core.text.secret_masking import mask_secrets

_FILE: Final = re.compile(r"([^.].*)\.conf", re.DOTALL)
_PIECES: Final = re.compile(r"[~+]|[0-9]+|[A-Za-z]+")
_LOWEST_FIRST: Final = ("~", "", "+")
"""Signs that sort below letters and numbers; the empty one is the end."""
_REFERENCE: Final = re.compile(r"(\\?)\$(\w*) ?", re.ASCII)
_ALLOCATION_UNIT: Final = 16
"""GRUB's heap hands out multiples of this many bytes; of twice as many on 64-bit platforms."""
_ROOT: Final = "(${root})"
_MAY_BE_UNSET: Final = frozenset({"tuned_params", "tuned_initrd"})
"""RHEL's kernel packages use them even without tuned; GRUB drops a variable that is not set."""


def build_blscfg_entries(
    files: Sequence[EntryFile], variables: Mapping[str, str]
) -> tuple[MenuEntry, ...]:
    """Return the entries in GRUB's order, each with its index.

    `variables` are GRUB's variables at that point, from the environment block and from `set`.
    """
    names = {name[1]: file for file in files if (name := _FILE.fullmatch(file.name))}
    entries: list[MenuEntry] = []
    for _, same in groupby(
        sorted(names, key=version_sort_key, reverse=True), key=version_sort_key
    ):
        first, *others = same
        entry = _EntryParser(variables).parse(first, names[first].text, len(entries))
        if entry and others:
            uncertainty = f"to GRUB «{first}» and «{others[0]}» are one name, and it takes either"
            entry = replace(entry, uncertainty=uncertainty)
        entries += [entry] if entry else []
    return tuple(entries)


def pad_options_to_avoid_grub_bug(kernel: str, options: str) -> str:
    """Return an entry's options, with one more blank if GRUB 2.14 would misread them.

    `bls_get_linux` of its commands/blsuki.c allocates one byte too few. If the command fills the
    allocation exactly, its end is overwritten, and the kernel starts without its initrd.
    """
    command = f"linux {kernel} {options}\n".encode("utf-8", "surrogateescape")
    if len(command) % _ALLOCATION_UNIT:
        return options
    # The last word is one of ours, so this blank is never inside quotes.
    others, _, last = options.rpartition(" ")
    return f"{others}  {last}"


def version_sort_key(name: str) -> list[list[tuple[int, int, str]]]:
    """Return the sort key of a name without `.conf`, read as NAME-VERSION-RELEASE.

    `vercmp` of blscfg.c is rpm's rpmvercmp, with `+` after a base version.
    """
    package = [*name.rsplit("-", 2), "", ""][:3]
    return [
        [*map(_segment_sort_key, _PIECES.findall(part)), _segment_sort_key("")] for part in package
    ]


def _segment_sort_key(piece: str) -> tuple[int, int, str]:
    """Return the sort key of a piece: signs, then letters, then numbers by value."""
    if piece in _LOWEST_FIRST:
        return _LOWEST_FIRST.index(piece), 0, ""
    if not piece.isdigit():
        return len(_LOWEST_FIRST), 0, piece
    digits = piece.lstrip("0")
    return len(_LOWEST_FIRST) + 1, len(digits), digits


def parse_entry_fields(text: str) -> list[tuple[str, str]]:
    """Return the keys and values of an entry's file, split as blscfg.c does.

    It stops at the first line without a value, which includes an empty line. The key ends at the
    first blank; a tab ends it only in a line without blanks.
    """
    pairs = []
    for line in text.replace("\r", "").split("\n"):
        stripped = line.lstrip(" \t")
        if stripped.startswith("#"):
            continue
        key, blank, value = stripped.partition(" " if " " in stripped else "\t")
        if not blank or not value:
            break
        pairs.append((key, value.lstrip(" \t")))
    return pairs


@dataclass(slots=True)
class _EntryParser:
    """Parser of one entry: GRUB's variables, and the uncertainties about the result."""

    variables: Mapping[str, str]
    uncertainties: list[str] = field(default_factory=list)

    def parse(self, name: str, text: str | Unknown, place: int) -> MenuEntry | None:
        """Return the menu entry; None without `linux`, because GRUB shows no such entry."""
        entry = EntryId(name.replace(">", ">>"))
        if isinstance(text, Unknown):
            return MenuEntry(id=entry, title=name, place=(place,), uncertainty=text.why)
        pairs = parse_entry_fields(text)
        first = dict(reversed(pairs))
        if "linux" not in first:
            return None
        options = first.get("options") or self.variables.get("default_kernelopts", "")
        words = self._split_words(
            f"{first['linux']} {_REFERENCE.sub(self._expand_variable_reference, options)}"
        )
        devicetree = "".join(self._split_words(first.get("devicetree", ""))[:1])
        initrds = self._initrd_paths(
            first["linux"], [value for key, value in pairs if key == "initrd"]
        )
        return MenuEntry(
            id=entry,
            title=first.get("title") or first["linux"],
            place=(place,),
            kernel="".join(words[:1]),
            initrds=initrds,
            devicetree=devicetree,
            arguments=to_kernel_command_line(tuple(words[1:])),
            uncertainty="; ".join(self.uncertainties),
            unrestricted=self._needs_no_password(first.get("grub_users", "")),
        )

    def _needs_no_password(self, users: str) -> bool:
        """Return whether GRUB asks for no password: it ignores `grub_arg --unrestricted`.

        Entries name `$grub_users`, which is not set unless an administrator restricts them.
        """
        return not _REFERENCE.sub(lambda name: self.variables.get(name[2], ""), users)

    def _expand_variable_reference(self, reference: re.Match[str]) -> str:
        """Return the expansion of a `$name`: its value and a blank (`expand_val`)."""
        escaped, name = reference.groups()
        if escaped or not name:
            self._record_uncertainty(
                f"versions of GRUB differ over «{reference[0].strip()}» in its options"
            )
            return ""
        value = self._lookup_variable(name)
        return f"{value} " if value else ""

    def _lookup_variable(self, name: str) -> str:
        if name not in self.variables and name not in _MAY_BE_UNSET:
            self._record_uncertainty(f"«${name}» is set nowhere that we can see")
        return self.variables.get(name, "")

    def _initrd_paths(self, kernel: str, listed: list[str]) -> tuple[str, ...]:
        """Return the initrds in loading order; early ones are in the folder of the first."""
        folder = (listed[0] if listed else kernel).rpartition("/")[0]
        early = [f"{folder}/{name}" for name in self.variables.get("early_initrd", "").split()]
        return tuple(self._split_words(" ".join([*early, *listed])))

    def _split_words(self, source: str) -> list[str]:
        """Split into words as GRUB's shell does when the entry is started."""
        commands = split_commands(source) or [()]
        if len(commands) > 1:
            self._record_uncertainty(
                f"GRUB's shell takes «{mask_secrets(source)}» for several commands"
            )
        words = []
        for word in commands[0]:
            value = VARIABLE.sub(lambda name: self._lookup_variable(name[0][2:-1]), word)
            if "$" in value.replace(_ROOT, ""):
                self._record_uncertainty(f"«{mask_secrets(word)}» depends on the boot")
            words.append(value.replace(_ROOT, ""))
        return [word for word in words if word]

    def _record_uncertainty(self, why: str) -> None:
        if why not in self.uncertainties:
            self.uncertainties.append(why)
