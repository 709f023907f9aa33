"""Parses the command that a service starts, and its environment (systemd.service(5))."""

import re
import shlex
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Final

from trialboot.core.formats.systemd_sections import parse_systemd_sections

_VARIABLE: Final = re.compile(r"\$\{(\w+)\}")


@dataclass(frozen=True, slots=True, kw_only=True)
class ServiceCommand:
    """What the files of a service say about its process."""

    words: tuple[str, ...]
    """`ExecStart=`, with its variables not yet replaced."""
    environment: Mapping[str, str]
    environment_files: tuple[str, ...]
    """Their variables win over `environment`, and the later files over the earlier ones."""


def parse_service_command(unit: str, texts: Iterable[str]) -> ServiceCommand:
    """Parse the text of a unit's file, followed by those of its drop-ins."""
    values: dict[str, list[str]] = {"ExecStart": [], "Environment": [], "EnvironmentFile": []}
    sections = (one for text in texts for one in parse_systemd_sections(text))
    for key, value in (x for one in sections if one.name == "Service" for x in one.settings):
        if key in values:  # an empty value resets the list
            named = value.replace("%N", unit.removesuffix(".service")).replace("%n", unit)
            values[key] = [*values[key], named] if value else []
    assignments = (word.partition("=") for one in values["Environment"] for word in _split(one))
    return ServiceCommand(
        words=tuple(word for line in values["ExecStart"][-1:] for word in _split(line)),
        environment={name: value for name, _, value in assignments},
        environment_files=tuple(path.removeprefix("-") for path in values["EnvironmentFile"]),
    )


def replace_variables(words: Iterable[str], environment: Mapping[str, str]) -> list[str]:
    """Return a command with `${NAME}` replaced in place, and `$NAME` split into words."""
    replaced = []
    for word in words:
        if re.fullmatch(r"\$\w+", word):
            replaced += _split(environment.get(word[1:], ""))
        else:
            replaced.append(_VARIABLE.sub(lambda name: environment.get(name[1], ""), word))
    return replaced


def _split(line: str) -> list[str]:
    """Return the words of a line; none if a quote is not closed, which systemd refuses too."""
    try:
        return shlex.split(line)
    except ValueError:
        return []
