"""Parses the INI files of dnf 4 and dnf 5, which share one syntax.

It differs from Python's: keys keep their case, one pair of quotes around a value is dropped, a
comment must begin in the first column, and a comment or an empty line ends a value.
"""

import re
from typing import Final

from trialboot.core.basic_host_facts import Unknown

_SECTION: Final = re.compile(r"\[([^\]]+)\]")
_OPTION: Final = re.compile(r"([^=\[ \t][^=]*)=(.*)")
_QUOTED: Final = re.compile(r"(?s)\A([\"'])(.*)\1\Z")
_BLANKS: Final = " \t\r"


def parse_dnf_ini(text: str) -> dict[tuple[str, str], str] | Unknown:
    """Return the last value of each section and key; Unknown if dnf would refuse a line.

    The reason never quotes the line, which may hold a password.
    """
    values: dict[tuple[str, str], str] = {}
    section = key = ""
    for number, line in enumerate(text.removeprefix("\ufeff").split("\n"), start=1):
        content = line.strip(_BLANKS)
        if not line or line[0] in "#;":
            key = ""
        elif header := _SECTION.match(content):
            section, key = header[1], ""
        elif key and line[0] in _BLANKS:
            values[section, key] += f"\n{content}"
        elif section and (option := _OPTION.match(line)):
            key = option[1].rstrip(_BLANKS)
            values[section, key] = option[2].strip(_BLANKS)
        elif content:
            return Unknown(f"line {number} is neither a section nor a setting in one")
    return {name: _QUOTED.sub(r"\2", value.rstrip("\n")) for name, value in values.items()}
