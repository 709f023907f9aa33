"""Reads the operator's amendments of the baseline, `/etc/trialboot/contract.toml`.

They are not in the configuration file, because the daemon reads that file and does not need them.
"""

import re
from dataclasses import replace
from typing import Final

from trialboot.core.baseline.baseline import BaselineAmendments, parse_baseline_line
from trialboot.core.checks.accepted_losses import ignore_patterns_for_losses
from trialboot.core.errors import ConfigError
from trialboot.core.formats.toml_file import (
    ConfigMistake,
    TomlDocument,
    parse_document,
    raise_first_config_error,
)
from trialboot.core.formats.toml_settings import read_settings
from trialboot.host.files import reraise_oserror_as
from trialboot.host.host import Host
from trialboot.records.accepted_loss_records import load_accepted_losses

PATH: Final = "/etc/trialboot/contract.toml"
KEYS: Final = ("add", "ignore", "pin")
_KIND: Final = re.compile(r"([A-Za-z ]+?) *: *")
"""What a line begins with, as people type it: `Link:usb*` is `link: usb*`."""


def read_baseline_amendments(host: Host) -> BaselineAmendments:
    """Read the operator's file, and ignore the accepted losses too. Raises `ConfigError`."""
    written = read_amendments_file(host)
    accepted = ignore_patterns_for_losses(one.subject for one in load_accepted_losses(host))
    return replace(written, ignore=(*written.ignore, *accepted))


def read_amendments_file(host: Host) -> BaselineAmendments:
    """Read the operator's amendments; empty if there is no file.

    Raises `ConfigError`, naming the line that cannot be parsed.
    """
    with reraise_oserror_as(ConfigError, PATH):
        raw = host.path(PATH).read_bytes() if host.exists(PATH) else b""
    amendments, mistakes = parse_baseline_amendments(parse_document(raw))
    raise_first_config_error(PATH, mistakes)
    return amendments


def parse_baseline_amendments(
    document: TomlDocument,
) -> tuple[BaselineAmendments, list[ConfigMistake]]:
    """Return the amendments in a file, and its mistakes, which list the valid forms."""
    values, mistakes = read_settings(BaselineAmendments, document)
    for line in values.get("add", ()):
        if why := _why_line_invalid(_lowercase_prefix_before_colon(line)):
            mistakes.append(ConfigMistake(document.find_line_number(("add",), line), why))
    lines = {
        key: tuple(map(_lowercase_prefix_before_colon, value)) for key, value in values.items()
    }
    return BaselineAmendments(**lines), sorted([*document.mistakes, *mistakes])


def _lowercase_prefix_before_colon(text: str) -> str:
    kind = _KIND.match(text)
    return f"{kind[1].lower()}: {text[kind.end() :]}" if kind else text


def _why_line_invalid(line: str) -> str:
    try:
        parse_baseline_line(line)
    except ValueError as error:
        return str(error)
    return ""
