"""Parses GRUB's own files: the environment block, and the menu that grub-mkconfig generates.

The menu's script is run as GRUB would run it. If something is only known at boot time, the answer
is `Unknown`, never a guess.
"""

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import lru_cache, partial
from typing import Final, NamedTuple

from trialboot.core.basic_host_facts import EntryId, Unknown
from trialboot.core.errors import LoaderError
from trialboot.core.menus.bls import EntryFile
from trialboot.core.menus.grub_commands import COMMANDS
from trialboot.core.menus.grub_conditions import is_word_known_before_boot
from trialboot.core.menus.grub_entries import (
    RETRY,
    MenuEntryBuilder,
    flag_entries_altered_by_one_shot,
)
from trialboot.core.menus.grub_interpreter import ParsedScript, ScriptRun, initial_script_state
from trialboot.core.menus.grub_lexer import split_commands
from trialboot.core.menus.grub_saved_default import ONCE, with_one_shot
from trialboot.core.menus.grub_script import parse_script
from trialboot.core.menus.menu import (
    ADMIN_SAVED,
    BOOT_NEXT,
    GRUB,
    GRUB_BLS,
    KEXEC,
    OWN_BLOCK,
    RAID_MEMBER,
    SAVED,
    Menu,
    OneShotCarrier,
    known_good_fingerprint,
)

BLOCK_SIZE: Final = 1024
"""The size of an environment block, in bytes.

GRUB_ENVBLK_DEFAULT_SIZE in grub-core/lib/envblk.c.
"""
_HEADER: Final = b"# GRUB Environment Block\n"
_FOLDER_CARRIERS: Final = frozenset({BOOT_NEXT, OWN_BLOCK, KEXEC})
"""The carriers that name a folder."""
_SECONDS: Final = re.compile(r"\s*\d", re.ASCII)
"""A timeout. GRUB reads the leading number, and waits for a key without one, as with `-1`."""
_SAVED_ENTRY: Final = "saved_entry"
_MARK: Final = "\x01"
"""A placeholder for an entry name in the environment block, to trace where the script uses it."""
_CARRIER: Final = "trialboot_carrier"
_SOURCED: Final = ("custom.cfg", "user.cfg")
"""Files next to the menu that distributions source; missing unless the caller passes them."""
_SOURCE: Final = re.compile(r"(?:^|[\s;])(?:source|configfile|\.)[ \t]+([^\s;]+)", re.MULTILINE)
_MENU_FOLDER: Final = re.compile(r"^\$\{?(?:prefix|config_directory)\}?/")


@dataclass(frozen=True, slots=True)
class GrubScriptFile:
    """A file that GRUB reads as a script."""

    name: str
    text: str


def parse_environment(content: bytes) -> dict[str, str] | Unknown:
    """Parse an environment block as GRUB does."""
    if not content.startswith(_HEADER):
        return Unknown("not a GRUB environment block" if content else "the block is empty")
    text = content.decode("utf-8", "surrogateescape")
    values = {}
    for line in re.findall(r"(?:\\[\s\S]|[^\\\n])+", text):
        name, equals, value = line.partition("=")
        if equals and not line.startswith("#"):
            values[name] = re.sub(r"\\([\s\S])", r"\1", value)
    return values


def format_environment(values: Mapping[str, str]) -> bytes:
    """Return an environment block. Raises `LoaderError` if it needs more than 1,024 bytes."""
    lines = "".join(format_variable(name, value) for name, value in sorted(values.items()))
    content = _HEADER + lines.encode("utf-8", "surrogateescape")
    if len(content) > BLOCK_SIZE:
        raise LoaderError(
            f"GRUB's environment block is full: {len(content)} of {BLOCK_SIZE} bytes"
        )
    return content.ljust(BLOCK_SIZE, b"#")


def format_variable(name: str, value: str) -> str:
    """Return the line of a variable in an environment block."""
    escaped = value.replace("\\", "\\\\").replace("\n", "\\\n")
    return f"{name}={escaped}\n"


def uses_blscfg(text: str) -> bool:
    """Return whether a grub.cfg uses `loader/entries`, whose files `parse_menu` then needs."""
    return "blscfg" in text and any(command[0] == "blscfg" for command in split_commands(text))


def list_sourced_files(text: str) -> tuple[str, ...]:
    """Return the paths of the files that a script may source, named as `parse_menu` expects.

    Files next to the menu are named without a folder.
    """
    paths = (path.strip("'\"") for path in _SOURCE.findall(text))
    shown = (_MENU_FOLDER.sub("", path) for path in paths)
    return tuple(dict.fromkeys(path for path in shown if "$" not in path))


def parse_menu(
    text: str | Sequence[GrubScriptFile],
    environment: Mapping[str, str],
    boot_entries: Sequence[EntryFile] | None = None,
    *,
    platform: str = "",
) -> Menu | Unknown:
    """Parse a grub.cfg with the files that it sources, and the environment block.

    `boot_entries` are the files of `loader/entries`; without them a menu that needs such files is
    Unknown. `platform` is GRUB's name for the firmware, if it is known. The reason names the file
    and line that was not understood.
    """
    files = (GrubScriptFile("grub.cfg", text),) if isinstance(text, str) else tuple(text)
    entries = None if boot_entries is None else tuple(boot_entries)
    return _parse_menu_cached(files, tuple(environment.items()), entries, platform)


@lru_cache(maxsize=8)  # every snapshot has the same menu until a file changes
def _parse_menu_cached(
    files: tuple[GrubScriptFile, ...],
    block: tuple[tuple[str, str], ...],
    boot_entries: tuple[EntryFile, ...] | None,
    platform: str,
) -> Menu | Unknown:
    """Parse the menu, once for each content of its files."""
    environment = dict(block)
    if environment.get("env_block"):
        return Unknown("GRUB keeps some of its environment in a second block: it is not read here")
    try:
        main, *others = [_parse_script_file(file) for file in files]
    except LoaderError as error:
        return Unknown(f"unevaluable {error}")
    source = partial(
        _find_sourced_script, {script.name.partition(" ")[0]: script for script in others}
    )

    def run(values: Mapping[str, str]) -> ScriptRun:
        done = ScriptRun(initial_script_state(values, platform), source, main.name, COMMANDS)
        done.run_block(main.block)
        return done

    now = run(environment)
    afterwards = {**now.state.block, ONCE: ""}
    runs = _SimulatedBoots(
        now=now,
        later=run(afterwards),
        asked=run(with_one_shot(environment, EntryId(_MARK))),
        saved=run({**afterwards, _SAVED_ENTRY: _MARK}),
    )
    maker, once = (
        MenuEntryBuilder(boot_entries, has_retries=RETRY in files[0].text) for _ in "ab"
    )
    for entries, done in (
        (maker, runs.later),
        (once, now if environment.get(ONCE) else runs.asked),
    ):
        done.state.variables[RETRY] = now.state.variables.get(RETRY, "")
        entries.add_entries_defined_by_script(done)
    troubles = [
        *now.troubles,
        *runs.later.troubles,
        *maker.troubles,
        *_describe_unresolved_settings(now, runs.later),
    ]
    if troubles:
        return Unknown(f"unevaluable {troubles[0]}")
    menu = _build_menu(environment, runs, maker)
    return replace(menu, entries=flag_entries_altered_by_one_shot(menu.entries, once.entries))


def _parse_script_file(file: GrubScriptFile) -> ParsedScript:
    try:
        return ParsedScript(file.name, parse_script(file.text))
    except LoaderError as error:
        raise LoaderError(f"{file.name}, {error}") from error


class _SimulatedBoots(NamedTuple):
    """What the menu's script does at future boots."""

    now: ScriptRun
    """The next boot."""
    later: ScriptRun
    """The boot after the next, without a one-shot."""
    asked: ScriptRun
    """The next boot, if the one-shot is `_MARK`."""
    saved: ScriptRun
    """The boot after the next, if the saved default is `_MARK`."""


def _build_menu(
    environment: Mapping[str, str], runs: _SimulatedBoots, maker: MenuEntryBuilder
) -> Menu:
    now, later = runs.now, runs.later
    entries = tuple(maker.entries)
    saved = now.state.block.get(_SAVED_ENTRY, "")
    default, boots, asked = (
        _get_default_entry_setting(later),
        _get_default_entry_setting(now),
        environment.get(ONCE, ""),
    )
    obeys = _get_default_entry_setting(runs.asked) == _MARK
    # An empty default boots the first entry, and still counts as a one-shot.
    is_once = boots != default or (obeys and boots == asked != "")
    return Menu(
        entries=entries,
        submenus=tuple(maker.submenus),
        default_spec=SAVED
        if _get_default_entry_setting(runs.saved) == _MARK and default == saved
        else default,
        saved=saved,
        once=(boots or "0") if is_once else "",
        host_default=later.state.variables.get("trialboot_host_default", ""),
        admin_saved=environment.get(ADMIN_SAVED, ""),
        known_good=known_good_fingerprint(entries),
        loader=GRUB_BLS if maker.uses_boot_entries else GRUB,
        carrier=_parse_one_shot_carrier(later),
        asks_password=later.state.variables.get("superusers", "") != "",
        sets_default="" if obeys else runs.asked.places.get("default", later.script),
        waits=_why_menu_waits_for_key(later.values.get("timeout", ())),
    )


def _get_default_entry_setting(run: ScriptRun) -> str:
    return run.state.variables.get("default", "0")


def _find_sourced_script(scripts: Mapping[str, ParsedScript], path: str) -> ParsedScript | None:
    """Return a sourced script; an empty one counts as missing.

    GRUB cannot find a file that is named without a folder.
    """
    if "/" not in path:
        return None
    name = _MENU_FOLDER.sub("", path)
    script = scripts.get(name)
    if script is None and name not in _SOURCED:
        raise LookupError(path)
    return script if script and script.block else None


def _describe_unresolved_settings(now: ScriptRun, later: ScriptRun) -> Iterator[str]:
    """Yield the settings that are unknown, each with its file and line."""
    for run in (now, later):
        if not is_word_known_before_boot(_get_default_entry_setting(run)):
            place = run.places.get("default", run.file_and_line)
            yield (
                f"{place}: what sets its default depends on the boot: "
                f"«{_get_default_entry_setting(run)}»"
            )
    value = later.state.variables.get(_CARRIER)
    if value is not None and _parse_one_shot_carrier(later) is None:
        yield f"{later.places[_CARRIER]}: what carries its one-shots is not known: «{value}»"


def _parse_one_shot_carrier(run: ScriptRun) -> OneShotCarrier | None:
    kind, _, folder = run.state.variables.get(_CARRIER, "").partition(":")
    is_known = (
        folder.startswith("/") if kind in _FOLDER_CARRIERS else kind == RAID_MEMBER and folder
    )
    return OneShotCarrier(kind, folder) if is_known else None


def _why_menu_waits_for_key(timeouts: Sequence[str]) -> str:
    """Return why the menu may wait for a key, as it does without a numeric timeout."""
    if not timeouts or timeouts == [""]:
        return "the menu sets no timeout: it waits for a key"
    unknown = [value for value in timeouts if not is_word_known_before_boot(value)]
    if unknown:
        return f"how long the menu waits is not known: timeout={unknown[0]}"
    odd = [value for value in timeouts if not _SECONDS.match(value)]
    return f"timeout={odd[0]}: the menu waits for a key" if odd else ""
