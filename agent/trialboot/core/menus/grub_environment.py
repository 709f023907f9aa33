"""Edits GRUB's environment block in place, and restores the host's own values in it."""

import json
import re
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.menus.grub import (
    BLOCK_SIZE,
    format_environment,
    format_variable,
    parse_environment,
)
from trialboot.core.menus.grub_saved_default import (
    FAILED,
    FALLBACK,
    ONCE,
    PREVIOUS,
    REPEATED,
    SAVED,
    without_trialboot_settings,
)
from trialboot.core.menus.menu import ADMIN_SAVED, KNOWN_GOOD

SECOND_BLOCK: Final = "env_block"
"""The variable of grubenv that gives the location of GRUB's second block."""
_SECTORS: Final = re.compile(r"(\d{1,12})\+(\d{1,2})", re.ASCII)
_SECTOR: Final = 512
_LINE: Final = re.compile(r"(?:\\[\s\S]|[^\\\n])*\n")


@dataclass(frozen=True, slots=True, kw_only=True)
class EnvironmentBackup:
    """The environment block as it was before our default replaced the host's."""

    boot: str
    """The id of the boot in which it was saved: some variables apply to the next boot only."""
    block: bytes | None
    """None if there was no file."""


def parse_environment_backup(text: str) -> EnvironmentBackup | Unknown:
    """Parse the output of `format_environment_backup`."""
    try:
        record = json.loads(text)
        block = record["block"]
        if block is not None:
            block = block.encode("utf-8", "surrogateescape")
        return EnvironmentBackup(boot=str(record["boot"]), block=block)
    except (ValueError, KeyError, TypeError, AttributeError, RecursionError):
        return Unknown("it is not what trialboot wrote")


def format_environment_backup(before: EnvironmentBackup) -> str:
    """Return the block as JSON."""
    block = before.block
    text = None if block is None else block.decode("utf-8", "surrogateescape")
    return json.dumps({"boot": before.boot, "block": text}) + "\n"


def parse_variables_or_empty(block: bytes) -> dict[str, str]:
    """Return the variables that GRUB sees in a block: none if the block is invalid."""
    values = parse_environment(block)
    return {} if isinstance(values, Unknown) else values


def block_list_to_byte_range(block_list: str) -> tuple[int, int] | Unknown:
    """Return the offset and size, in bytes, of a GRUB block list such as `512+1`."""
    match = _SECTORS.fullmatch(block_list)
    if not match:
        return Unknown(f"{SECOND_BLOCK}={block_list}: where GRUB has a second block is not known")
    return int(match[1]) * _SECTOR, int(match[2]) * _SECTOR


def is_default_set_by_trialboot(values: Mapping[str, str]) -> bool:
    """Return whether our default has replaced the host's."""
    return ADMIN_SAVED in values or values.get(SAVED) == KNOWN_GOOD


def edit_environment(block: bytes, values: Mapping[str, str]) -> bytes:
    """Return a block with these variables, keeping its comments, order and size.

    A block that is damaged or too small is rebuilt. Raises `LoaderError` if the variables still do
    not fit.
    """
    present = parse_variables_or_empty(block)
    if present == dict(values):
        return block
    text = block.decode("utf-8", "surrogateescape").rstrip("#")
    lines = _LINE.findall(text)
    if isinstance(parse_environment(block), Unknown) or "".join(lines) != text:
        return format_environment(values)
    edited, missing = [], dict(values)
    for line in lines:
        name, equals, _ = line.partition("=")
        if line.startswith("#") or (equals and values.get(name) == present[name]):
            edited.append(line)
            missing.pop(name, None)
        elif equals and name in missing:
            edited.append(format_variable(name, missing.pop(name)))
    edited += [format_variable(name, value) for name, value in missing.items()]
    content = "".join(edited).encode("utf-8", "surrogateescape")
    size = len(block) if len(content) <= len(block) else BLOCK_SIZE
    return content.ljust(size, b"#") if len(content) <= size else format_environment(values)


def restore_host_environment(
    block: bytes, before: EnvironmentBackup | None, boot: str
) -> bytes | None:
    """Return the host's original block plus its later changes; None if no file should exist.

    Without `before`, which older versions did not save, only our variables are removed.
    """
    present = parse_variables_or_empty(block)
    if before is None or not is_default_set_by_trialboot(present):
        return edit_environment(block, without_trialboot_settings(present))
    own = before.block or b""
    values = _restore_host_variables(
        present, parse_variables_or_empty(own), is_same_boot=before.boot == boot
    )
    return None if before.block is None and not values else edit_environment(own, values)


def _restore_host_variables(
    present: Mapping[str, str], own: Mapping[str, str], *, is_same_boot: bool
) -> dict[str, str]:
    """Return the variables without ours, and with those that ours displaced.

    Variables that apply to the next boot only are restored only if the host has not rebooted.
    """
    values = without_trialboot_settings(present)
    if is_same_boot:
        defaults = (present.get(SAVED), present.get(ADMIN_SAVED))
        if own.get(PREVIOUS) and defaults == (KNOWN_GOOD, own[PREVIOUS]):
            values |= {SAVED: own.get(SAVED, ""), PREVIOUS: own[PREVIOUS]}
        values[FAILED] = values.get(FAILED) or own.get(FAILED, "")
    for name in (SAVED, ONCE, PREVIOUS, REPEATED, FAILED, FALLBACK):
        # GRUB leaves a variable empty after it has used it.
        if not values.get(name) and own.get(name) == "":
            values[name] = ""
        elif not values.get(name) and name not in own:
            values.pop(name, None)
    return values
