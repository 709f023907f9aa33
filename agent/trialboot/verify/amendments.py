"""Reads the operator's amendments of the contract, `/etc/trialboot/contract.toml`.

They are not in the configuration file, because the daemon reads that file and does not need them.
"""

from typing import Final

from trialboot.core.errors import ConfigError
from trialboot.core.formats.settings import read_settings
from trialboot.core.formats.toml_file import Document, Mistake, parse_document, refuse
from trialboot.core.regex import regex
from trialboot.core.verify.contract import Amendments, parse_line
from trialboot.host.door import Host
from trialboot.host.files import errors_as

PATH: Final = "/etc/trialboot/contract.toml"
KEYS: Final = ("add", "ignore", "pin")
_KIND: Final = regex(r"([A-Za-z ]+?) *: *")
"""What a line begins with, as people type it: `Link:usb*` is `link: usb*`."""


def read_amendments(host: Host) -> Amendments:
    """Read the operator's amendments; empty if there is no file.

    Raises `ConfigError`, naming the line that cannot be parsed.
    """
    with errors_as(ConfigError, PATH):
        raw = host.path(PATH).read_bytes() if host.exists(PATH) else b""
    amendments, mistakes = parse_amendments(parse_document(raw))
    refuse(PATH, mistakes)
    return amendments


def parse_amendments(document: Document) -> tuple[Amendments, list[Mistake]]:
    """Return the amendments in a file, and its mistakes, which list the valid forms."""
    values, mistakes = read_settings(Amendments, document)
    for line in values.get("add", ()):
        if why := _parse_error(_normalised(line)):
            mistakes.append(Mistake(document.line_of(("add",), line), why))
    lines = {key: tuple(map(_normalised, value)) for key, value in values.items()}
    return Amendments(**lines), sorted([*document.mistakes, *mistakes])


def _normalised(text: str) -> str:
    kind = _KIND.match(text)
    return f"{kind[1].lower()}: {text[kind.end() :]}" if kind else text


def _parse_error(line: str) -> str:
    try:
        parse_line(line)
    except ValueError as error:
        return str(error)
    return ""
