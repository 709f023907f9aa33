"""Makes the manual's tables of settings from the comments in the files that people edit."""

import re
from collections.abc import Iterator
from typing import Final, NamedTuple

from tests.manual import ROOT

SECTION: Final = re.compile(r"\[(\w+)\]")
ANY_KEY: Final = re.compile(r"(?P<indent> *)#?(?P<key>\w+)(?: =|:) ?(?P<default>.*)")
COMMENTED_KEY: Final = re.compile(r"(?P<indent>)#(?P<key>\w+): ?(?P<default>.*)")


class Setting(NamedTuple):
    """A key, its default as the file writes it, and the comment above it."""

    key: str
    default: str
    meaning: str


def read_settings(file: str, keys: re.Pattern[str] = ANY_KEY) -> Iterator[Setting]:
    """Yield each key that stands right below a comment, in TOML or in two levels of YAML."""
    section = parent = ""
    comment: list[str] = []
    for line in (ROOT / file).read_text(encoding="utf-8").splitlines():
        if line.lstrip().startswith("# "):
            comment.append(line.lstrip()[2:])
            continue
        if found := SECTION.fullmatch(line):
            section = f"{found[1]}."
        elif found := keys.fullmatch(line):
            name = section + (parent if found["indent"] else "") + found["key"]
            parent = parent if found["indent"] else f"{name}."
            if comment:
                yield Setting(name, found["default"], " ".join(comment))
        comment = []


def make_table(file: str, keys: re.Pattern[str] = ANY_KEY) -> str:
    """Return a file's settings as a table. The dashes give a man page its columns' widths."""
    rows = [f"| name | default | meaning |\n|{'-' * 39}|{'-' * 20}|{'-' * 41}|\n"]
    for key, default, meaning in read_settings(file, keys):
        text = re.sub(r"""(?<!\w)(?:'([^']+)'|("[^"]+"))""", r"`\1\2`", meaning)
        rows.append(f"| `{key}` | {default and f'`{default}`'} | {text} |\n")
    return "".join(rows)
