"""Follows GRUB's chain of files, from the configuration in its image to the menu that it shows.

A small script on the ESP usually looks for a file system and hands over to the menu there. The
result of a search is represented by its search key, because only the host knows its disks.
"""

import re
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import partial
from typing import Final, NamedTuple, TypeAlias

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.errors import LoaderError
from trialboot.core.menus.grub_commands import COMMANDS, parse_search_arguments
from trialboot.core.menus.grub_conditions import is_word_known_before_boot
from trialboot.core.menus.grub_image import EmbeddedConfig
from trialboot.core.menus.grub_interpreter import (
    Command,
    ParsedScript,
    ScriptRun,
    initial_script_state,
)
from trialboot.core.menus.grub_script import parse_script

MENU: Final = "grub.cfg"
STARTED_FROM: Final = "started-from"
"""The partition from which the firmware has started GRUB: the ESP."""
UUID: Final = "UUID"
LABEL: Final = "label"
FILE: Final = "file"
PARTITION: Final = "partition"
"""A partition given by its number, on the disk from which GRUB was started."""

_MEMDISK: Final = "(memdisk)"
_MEMDISK_SCRIPT: Final = f"normal {_MEMDISK}"
"""The first command of Debian's signed images; its script searches the ESP for a menu."""
_ON_DEVICE: Final = re.compile(r"\(([^()]*)\)(.*)", re.DOTALL)
_SAME_DISK: Final = re.compile(r",(?:gpt|msdos)?([0-9]{1,4})", re.ASCII)
_FOUND: Final = re.compile(r"found([0-9]+)", re.ASCII)
"""Placeholder for the result of a search, by its number."""
_KINDS: Final[Mapping[str, str]] = {
    **dict.fromkeys(("--fs-uuid", "-u"), UUID),
    **dict.fromkeys(("--label", "-l"), LABEL),
    **dict.fromkeys(("--file", "-f"), FILE),
}
_COMMANDS_BY: Final[Mapping[str, str]] = {
    "search.fs_uuid": UUID,
    "search.fs_label": LABEL,
    "search.file": FILE,
}
_ROOT: Final = "root"


class MenuLocation(NamedTuple):
    """A file that GRUB reads, and how it finds the file system."""

    by: str
    """One of the constants above; empty if the file system is only known at boot time."""
    name: str
    """The search key: a UUID, a label, a file, or a number."""
    path: str
    """From the root of the file system."""


class NextGrubConfigFile(NamedTuple):
    """A file that GRUB may read next."""

    place: MenuLocation
    perhaps: bool = False
    """Whether GRUB tries it is only known at boot time."""


Files: TypeAlias = Callable[[str], str | None]
"""A path on the ESP -> the text of the file there; None without one."""


@dataclass(frozen=True, slots=True)
class ScriptTrace:
    """What a script of GRUB does until it hands over, or shows a menu."""

    steps: tuple[NextGrubConfigFile, ...]
    """The files that it hands over to, in the order in which GRUB tries them."""
    has_menu: bool
    """It has menu entries of its own."""


def list_places_grub_looks_for_menu(
    image: EmbeddedConfig | Unknown, folder: str, files: Files
) -> tuple[NextGrubConfigFile, ...] | Unknown:
    """Return the files in which an image of GRUB looks for its menu, in this order.

    `folder` is the image's folder on the ESP. An unreadable image is assumed to read the file next
    to it, as the signed images of all distributions do.
    """
    beside = MenuLocation(STARTED_FROM, "", f"{folder}/{MENU}")
    if isinstance(image, Unknown):
        return (NextGrubConfigFile(beside),)
    if image.prefix.startswith(_MEMDISK):
        return Unknown("the image of GRUB has its menu built in")
    follower = _ScriptTracer(files, folder, image.prefix)
    if image.script and not image.script.startswith(_MEMDISK_SCRIPT):
        found = follower.run_script(image.script)
        return (
            found
            if isinstance(found, Unknown)
            else (*found.steps, NextGrubConfigFile(follower.default_menu_location))
        )
    own = follower.default_menu_location
    if own == beside:
        return (NextGrubConfigFile(own),)
    if image.script:
        return NextGrubConfigFile(own), NextGrubConfigFile(beside)
    # Fedora's and RHEL's GRUB looks next to its image first; others use only their own folder.
    return NextGrubConfigFile(beside, perhaps=True), NextGrubConfigFile(own)


def simulate_grub_script_on_esp(text: str, folder: str, files: Files) -> ScriptTrace | Unknown:
    """Run a script from a folder of the ESP until it hands over to another file."""
    return _ScriptTracer(files, folder, folder).run_script(text)


@dataclass(slots=True)
class _ScriptTracer:
    """The path of one GRUB through its scripts."""

    files: Files
    folder: str
    """The folder of the script or the image, on the ESP."""
    prefix: str
    """GRUB's variable: the folder of its menu and modules."""
    steps: list[NextGrubConfigFile] = field(default_factory=list)
    searches: list[tuple[str, str]] = field(default_factory=list)

    def __post_init__(self) -> None:
        device, path = _split_device_and_path(self.prefix)
        same = _SAME_DISK.fullmatch(device)
        if same:
            device = self._placeholder_for_search_result(PARTITION, same[1])
        self.prefix = f"({device or STARTED_FROM}){path or self.folder}"

    @property
    def default_menu_location(self) -> MenuLocation:
        """The menu that GRUB reads unless a script names another one."""
        return self._locate_file(f"{self.prefix}/{MENU}", "")

    def run_script(self, text: str) -> ScriptTrace | Unknown:
        """Run a script."""
        here = f"({STARTED_FROM}){self.folder}"
        state = initial_script_state({}, "efi")
        state.variables |= {
            _ROOT: STARTED_FROM,
            "prefix": self.prefix,
            "cmdpath": here,
            "fw_path": here,
            "config_directory": here,
        }
        run = ScriptRun(state, self._load_esp_script, MENU, self._command_table())
        try:
            run.run_block(parse_script(text))
        except LoaderError as error:
            return Unknown(str(error))
        self.prefix = run.state.variables["prefix"]
        return ScriptTrace(tuple(self.steps), has_menu=bool(run.items))

    def _command_table(self) -> dict[str, Command]:
        searches = {
            name: partial(self._run_search_by_key, by) for name, by in _COMMANDS_BY.items()
        }
        return {
            **COMMANDS,
            **searches,
            "search": self._run_search,
            **dict.fromkeys(("configfile", "normal"), self._run_configfile),
            **dict.fromkeys(("source", "."), self._run_source),
        }

    # --- files ------------------------------------------------------------------------------

    def _locate_file(self, path: str, root: str) -> MenuLocation:
        if not is_word_known_before_boot(path):
            return MenuLocation("", "", path)
        device, rest = _split_device_and_path(path)
        found = _FOUND.fullmatch(device or root)
        if found:
            return MenuLocation(*self.searches[int(found[1])], rest)
        return MenuLocation(STARTED_FROM if (device or root) == STARTED_FROM else "", "", rest)

    def _load_esp_script(self, path: str) -> ParsedScript | None:
        """Return a script on the ESP. Raises `LookupError` for one on another file system."""
        place = self._locate_file(path, "")
        if place.by != STARTED_FROM:
            raise LookupError(path)
        text = self.files(place.path)
        return None if text is None else ParsedScript(place.path, parse_script(text))

    def _run_configfile(self, run: ScriptRun, arguments: Sequence[str]) -> bool | None:
        """Run `configfile`: GRUB does not return from a menu."""
        for path in arguments[:1]:
            place = self._locate_file(path, run.state.variables[_ROOT])
            self.steps.append(NextGrubConfigFile(place, perhaps=run.undecided > 0))
        return None

    def _run_source(self, run: ScriptRun, arguments: Sequence[str]) -> bool | None:
        """Run `source`: a file on the ESP runs inline; a file elsewhere counts as the menu."""
        place = self._locate_file("".join(arguments[:1]), run.state.variables[_ROOT])
        if place.by != STARTED_FROM:
            return self._run_configfile(run, arguments)
        return COMMANDS["source"](run, (f"({STARTED_FROM}){place.path}",))

    # --- searches ---------------------------------------------------------------------------

    def _run_search(self, run: ScriptRun, arguments: Sequence[str]) -> bool | None:
        """Run `search`, which finds a file system by UUID, label or file."""
        by = next((_KINDS[word] for word in arguments if word in _KINDS), "")
        return self._run_search_by_key(by, run, parse_search_arguments(arguments))

    def _run_search_by_key(self, by: str, run: ScriptRun, arguments: Sequence[str]) -> bool | None:
        """Run `search.fs_uuid` and similar; the arguments are a name, a variable and hints."""
        name, variable = (*arguments, "", "")[:2]
        is_named = by and name and is_word_known_before_boot(name)
        run.set_variable(
            variable,
            self._placeholder_for_search_result(by, name) if is_named else f"${{{variable}}}",
        )
        return None

    def _placeholder_for_search_result(self, by: str, name: str) -> str:
        """Return the placeholder for the result of a search; equal searches share one."""
        if (by, name) not in self.searches:
            self.searches.append((by, name))
        return f"found{self.searches.index((by, name))}"


def _split_device_and_path(path: str) -> tuple[str, str]:
    """Split `(device)/path`; the device is empty if none is named."""
    on_device = _ON_DEVICE.fullmatch(path)
    return (on_device[1], on_device[2]) if on_device else ("", path)
