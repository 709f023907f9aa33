"""Builds menu entries from the items that a run of GRUB's script has added to the menu."""

import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Final, NamedTuple, TypeAlias

from trialboot.core.basic_host_facts import EntryId
from trialboot.core.menus.bls import EntryFile
from trialboot.core.menus.blscfg import build_blscfg_entries
from trialboot.core.menus.grub_commands import (
    ARGUMENTS,
    DEVICETREE,
    DISK,
    HINT,
    INITRDS,
    KERNEL,
    UNCERTAINTY,
)
from trialboot.core.menus.grub_interpreter import BOOT_ENTRIES, SUBMENU, ScriptMenuItem, ScriptRun
from trialboot.core.menus.grub_lexer import VARIABLE, to_kernel_command_line
from trialboot.core.menus.menu import KNOWN_GOOD, TWICE, MenuEntry

_BLS_FOLDERS: Final = frozenset({"", "/loader/entries", "/boot/loader/entries"})
_UNRESTRICTED: Final = "--unrestricted"
_USERS: Final = "--users"
_OPTIONS: Final = frozenset({"--class", "--hotkey", "--id", "--source", _USERS, _UNRESTRICTED})
_REFUSED: Final = re.compile("-[hu]+|--(?:help|usage)(?:=.*)?|--unrestricted=.*", re.DOTALL)
_REST: Final = "${rest}"
"""The value of `default` inside an entry or submenu: the part that follows its own name."""
_SECONDS: Final = re.compile(r"\s*[0-9]", re.ASCII)
"""A timeout. GRUB waits for a key if the value does not start with a digit, as with `-1`."""
_HARMLESS: Final = frozenset({"${vt_handoff}", "${trialboot_instead}"})
"""Variables whose values neither change the boot set nor identify a boot."""
_ON_ROOT: Final = "(${root})"
RETRY: Final = "initrdfail"
"""A function of Ubuntu's 00_header, and the variable that it saves before each start.

It is 1 after a failed start, 2 while a one-shot is repeated; userspace deletes it.
"""


_Start: TypeAlias = Callable[[Mapping[str, str]], ScriptRun]
"""Runs an entry with the variables that GRUB sets for it."""


class _EntryHeader(NamedTuple):
    """The arguments and options that precede the block of an entry or a submenu."""

    words: tuple[str, ...]
    """Its title, and further arguments."""
    id: str
    unrestricted: bool


@dataclass(slots=True)
class MenuEntryBuilder:
    """Builds entries and submenus, and records what is not understood."""

    boot_entries: Sequence[EntryFile] | None
    has_retries: bool = False
    """The script has `initrdfail`: Ubuntu's cloud images boot without an initrd first."""
    entries: list[MenuEntry] = field(default_factory=list)
    submenus: list[MenuEntry] = field(default_factory=list)
    uses_boot_entries: bool = False
    troubles: list[str] = field(default_factory=list)
    names: set[EntryId] = field(default_factory=set)
    """The ids of entries and submenus so far."""

    def add_entries_defined_by_script(
        self, run: ScriptRun, parent: MenuEntry | None = None
    ) -> None:
        """Add the items of a run, in the menu itself or in a submenu."""
        above = parent.place if parent else ()
        count = 0
        for item in run.items:
            if item.kind == BOOT_ENTRIES:
                found = self._expand_blscfg(item)
                for count, entry in enumerate(found, count):  # noqa: B020  keeps counting
                    name = f"{parent.id}>{entry.id}" if parent else entry.id
                    self.entries.append(replace(entry, id=EntryId(name), place=(*above, count)))
                count += bool(found)
                continue
            heading = _parse_entry_header(item.words)
            if heading is None:
                continue
            node = self._new_entry(item, heading, parent, (*above, count))
            count += 1
            given = {"chosen": node.id, "default": _REST}
            if item.kind != SUBMENU:
                start = partial(run.run_entry_block, item, heading.words)
                self.entries.append(self._simulate_entry(node, start, given, run))
                continue
            inner = run.run_entry_block(item, heading.words, {**given, "timeout": "0"})
            if not _SECONDS.match(inner.state.variables["timeout"]):
                node = replace(
                    node, uncertainty=node.uncertainty or f"«{node.title}» waits for a key"
                )
            # Code that is not understood in a submenu affects only that submenu's entries.
            self.add_entries_defined_by_script(
                inner, replace(node, perhaps=True) if inner.troubles else node
            )
            default = inner.state.variables["default"]
            self.submenus.append(replace(node, default="" if default == _REST else default or "0"))

    def _new_entry(
        self,
        item: ScriptMenuItem,
        heading: _EntryHeader,
        parent: MenuEntry | None,
        place: tuple[int, ...],
    ) -> MenuEntry:
        own = heading.id.replace(">", ">>")
        name = EntryId(f"{parent.id}>{own}" if parent else own)
        uncertainty = TWICE if name in self.names else ""
        self.names.add(name)
        return MenuEntry(
            id=name,
            title=heading.words[0],
            uncertainty=parent.uncertainty if parent and parent.uncertainty else uncertainty,
            place=place,
            unrestricted=heading.unrestricted,
            perhaps=item.perhaps or (parent is not None and parent.perhaps),
        )

    def _simulate_entry(
        self, entry: MenuEntry, start: _Start, given: Mapping[str, str], run: ScriptRun
    ) -> MenuEntry:
        """Add what an entry loads, and its arguments after a failed boot if they differ."""
        loaded = _with_kernel_and_initrds(entry, start(given))
        # In a submenu GRUB does not see the variable, unless it is exported.
        if not self.has_retries or loaded.uncertainty or RETRY not in run.state.variables:
            return loaded
        first, again, once = (
            _with_kernel_and_initrds(entry, start({**given, RETRY: value}))
            for value in ("", "1", "2")
        )
        if again == first == once:
            return loaded
        if first != once or again.kernel != first.kernel or again.arguments == first.arguments:
            uncertainty = (
                "after a boot that failed, GRUB starts it with another initrd or command line"
            )
            return replace(loaded, uncertainty=uncertainty)
        return replace(loaded, again=again.arguments)

    def _expand_blscfg(self, item: ScriptMenuItem) -> Sequence[MenuEntry]:
        if self.boot_entries is None:
            self.troubles.append(f"{item.place}: it goes on in another file: «{BOOT_ENTRIES}»")
            return ()
        folder = item.variables.get("blsdir", "")
        if item.words or item.perhaps or folder not in _BLS_FOLDERS:
            words = " ".join((BOOT_ENTRIES, *item.words))
            self.troubles.append(
                f"{item.place}: which boot entries it takes is not known: «{words}»"
            )
        if self.uses_boot_entries:
            return ()
        self.uses_boot_entries = True
        return build_blscfg_entries(self.boot_entries, item.variables)


def flag_entries_altered_by_one_shot(
    entries: Sequence[MenuEntry], once: Sequence[MenuEntry]
) -> tuple[MenuEntry, ...]:
    """Mark entries as uncertain that load something different when they are booted as a one-shot.

    The known-good entry is exempt: its arguments deliberately record how it was reached.
    """
    others = {(entry.place, entry.id): _entry_comparison_key(entry) for entry in once}
    why = "it loads something else when it is booted once"
    return tuple(
        entry
        if entry.uncertainty
        or entry.id == KNOWN_GOOD
        or others.get((entry.place, entry.id)) == _entry_comparison_key(entry)
        else replace(entry, uncertainty=why)
        for entry in entries
    )


def _entry_comparison_key(entry: MenuEntry) -> tuple[object, ...]:
    files = entry.kernel, entry.initrds, entry.devicetree
    return *files, entry.arguments, entry.again, entry.disk, entry.uncertainty


def _with_kernel_and_initrds(entry: MenuEntry, run: ScriptRun) -> MenuEntry:
    """Add what an entry loads: the last kernel, and the initrds after it."""
    loaded: Mapping[str, str] = run.state.variables
    kernel = loaded.get(KERNEL, "").removeprefix(_ON_ROOT)
    words = [word for word in loaded.get(ARGUMENTS, "").split("\0") if word]
    initrds = [word.removeprefix(_ON_ROOT) for word in loaded.get(INITRDS, "").split("\0") if word]
    return replace(
        entry,
        kernel=kernel,
        initrds=tuple(initrds),
        devicetree=loaded.get(DEVICETREE, "").removeprefix(_ON_ROOT),
        arguments=to_kernel_command_line(tuple(words)),
        disk=loaded.get(DISK, ""),
        hint=loaded.get(HINT, "").partition("\0")[::2],
        uncertainty=entry.uncertainty
        or next(_iter_entry_uncertainties(kernel, words, initrds, run), ""),
    )


def _iter_entry_uncertainties(
    kernel: str, words: Sequence[str], initrds: Sequence[str], run: ScriptRun
) -> Iterator[str]:
    """Yield why it is not known what an entry loads."""
    if VARIABLE.search(kernel):
        yield f"the boot decides which kernel it starts: {kernel}"
    names = set(VARIABLE.findall(" ".join(words))) - _HARMLESS
    if names:
        yield f"what {min(names)} holds among its arguments is not known"
    if VARIABLE.search("".join(initrds)):
        yield "the boot decides which initrd it loads"
    if VARIABLE.search(run.state.variables.get(DEVICETREE, "").removeprefix(_ON_ROOT)):
        yield "the boot decides which device tree it loads"
    if uncertainty := run.state.variables.get(UNCERTAINTY):
        yield uncertainty
    yield from run.troubles


def _parse_entry_header(words: Sequence[str]) -> _EntryHeader | None:
    """Parse the words before a block; None if GRUB rejects them and adds no entry."""
    arguments, options = _parse_menuentry_arguments(words)
    if not arguments or None in options.values():
        return None
    is_open = _UNRESTRICTED in options and _USERS not in options
    return _EntryHeader(tuple(arguments), options.get("--id") or arguments[0], is_open)


def _parse_menuentry_arguments(words: Sequence[str]) -> tuple[list[str], dict[str, str | None]]:
    """Return arguments and options as grub_arg_parse does; a bad option has the value None.

    A word that is not a known option is an argument, even if it begins with a dash.
    """
    rest = [*words][::-1]
    arguments: list[str] = []
    options: dict[str, str | None] = {}
    while rest:
        word = rest.pop()
        option, equals, value = word.partition("=")
        if word == "--":
            arguments += rest[::-1]
            break
        if _REFUSED.fullmatch(word):
            options[word] = None
        elif option not in _OPTIONS:
            arguments.append(word)
        else:
            has_value = equals or option == _UNRESTRICTED
            options[option] = value if has_value else _pop_option_value(option, rest)
    return arguments, options


def _pop_option_value(option: str, rest: list[str]) -> str | None:
    """Remove the value that follows an option, and return it; None if it is missing."""
    if rest and not rest[-1].startswith("-"):
        return rest.pop()
    return "" if rest and option == _USERS else None
