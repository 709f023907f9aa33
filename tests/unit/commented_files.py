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
    """Return a file's settings as a table."""
    return "| name | default | meaning |\n|---|---|---|\n" + "".join(
        f"| `{key}` | {default and f'`{default}`'} | {_mark_literals(meaning)} |\n"
        for key, default, meaning in read_settings(file, keys)
    )


def make_definitions(file: str) -> str:
    """Return a file's settings as a list, because a table would not fit into a terminal."""
    entries = (
        f"`{key} = {default}`\n:   {_mark_literals(meaning)}\n\n"
        for key, default, meaning in read_settings(file)
    )
    return "\n" + "".join(entries)


def _mark_literals(text: str) -> str:
    return re.sub(r"""(?<!\w)(?:'([^']+)'|("[^"]+"))""", r"`\1\2`", text)
