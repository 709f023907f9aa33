"""Parses config.txt, from which the firmware of a Raspberry Pi boots Linux.

https://www.raspberrypi.com/documentation/computers/config_txt.html: sections apply to some boards
only, later settings replace earlier ones, and `os_prefix` is prepended to all file names.
"""

import re
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Final

_MODELS: Final[Mapping[str, frozenset[str]]] = {
    "500": frozenset({"pi5", "pi500"}),
    "5": frozenset({"pi5"}),
    "Compute Module 5": frozenset({"pi5", "cm5"}),
    "400": frozenset({"pi4", "pi400"}),
    "4": frozenset({"pi4"}),
    "Compute Module 4S": frozenset({"pi4", "cm4s"}),
    "Compute Module 4": frozenset({"pi4", "cm4"}),
    "3 Model B Plus": frozenset({"pi3", "pi3+"}),
    "3 Model A Plus": frozenset({"pi3", "pi3+"}),
    "3": frozenset({"pi3"}),
    "Compute Module 3 Plus": frozenset({"pi3", "cm3", "cm3+"}),
    "Compute Module 3": frozenset({"pi3", "cm3"}),
    "Zero 2": frozenset({"pi0", "pi0w", "pi02"}),
}
"""The text after `Raspberry Pi` in /proc/device-tree/model -> the sections for that board.

These boards run 64-bit kernels.
"""
_MODEL_SECTION: Final = re.compile(r"(?:pi[0-9]+w?|cm[0-9]+s?)\+?")
_NEVER: Final = frozenset({"none", "tryboot"})
_BOOT_SETTINGS: Final = frozenset({
    *("kernel", "initramfs", "ramfsfile", "cmdline"),
    *("os_prefix", "upstream_kernel", "auto_initramfs", "include"),
})  # fmt: skip
"""Settings that choose what boots."""


@dataclass(frozen=True, slots=True, kw_only=True)
class PiBootFiles:
    """The files that the firmware would load, named relative to its partition."""

    kernels: tuple[str, ...]
    """The first one that exists is started."""
    initramfs: tuple[str, ...] = ()
    """The first one that exists is loaded; with `has_own` all of them, one after the other."""
    has_own: bool = False
    command_line: str = "cmdline.txt"
    """The file with the command line."""
    prefix: str = ""
    """Prepended to all names, if the kernel exists under this prefix."""
    uncertainty: str = ""


def parse_config_txt(text: str, model: str) -> PiBootFiles:
    """Return what a config.txt boots; `model` is the board's name in its device tree."""
    settings, uncertainty = _parse_boot_settings(text, _sections_for_model(model))
    numbers = ("_2712", "8") if "pi5" in _sections_for_model(model) else ("8",)
    kernels = tuple(f"kernel{number}.img" for number in numbers)
    own = settings.get("initramfs", "").partition(" ")[0] or settings.get("ramfsfile", "")
    automatic = settings.get("auto_initramfs") == "1"
    names = own.split(",") if own else [f"initramfs{n}" for n in numbers if automatic]
    return PiBootFiles(
        kernels=(settings["kernel"],) if "kernel" in settings else kernels,
        initramfs=tuple(names),
        has_own=bool(own),
        command_line=settings.get("cmdline", "cmdline.txt"),
        prefix=settings.get("os_prefix", ""),
        uncertainty=uncertainty,
    )


def _sections_for_model(model: str) -> frozenset[str]:
    """Return the sections for a board: the longest matching name wins."""
    name = model.removeprefix("Raspberry Pi ")
    fitting = [each for each in _MODELS if f"{name} ".startswith(f"{each} ")]
    return _MODELS[max(fitting, key=len)] if fitting else frozenset()


def _parse_boot_settings(text: str, sections: frozenset[str]) -> tuple[dict[str, str], str]:
    """Return the settings that choose what boots, and why they are uncertain (or empty).

    A section replaces an earlier one of the same kind. Sections of different kinds must all apply.
    """
    settings: dict[str, str] = {}
    uncertainty = ""
    applies: dict[str, bool | None] = {}
    for line in text.splitlines():
        if section := re.fullmatch(r"\[(.*)\]\s*", line):
            applies = _filters_after_section_header(applies, section[1], sections)
            continue
        key, value = re.split(r"[= ]", f"{line.strip()} ", maxsplit=1)
        if key not in _BOOT_SETTINGS or False in applies.values():
            continue
        if None in applies.values():
            uncertainty = uncertainty or f"only the boot decides whether «{line.strip()}» counts"
        elif key in {"include", "upstream_kernel"}:
            uncertainty = uncertainty or f"what «{line.strip()}» adds is not read yet"
        settings[key] = value.strip()
    return settings, uncertainty


def _filters_after_section_header(
    applies: Mapping[str, bool | None], name: str, sections: frozenset[str]
) -> dict[str, bool | None]:
    """Return whether each kind of section applies after a new heading; None means unknown."""
    if name == "all":
        return {}
    if name in _NEVER:
        return {**applies, name: False}
    if _MODEL_SECTION.fullmatch(name):
        return {**applies, "model": name in sections if sections else None}
    return {**applies, re.split("[=&<>]", name)[0]: None}
