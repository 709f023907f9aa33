"""The screens in the manual are those that other tests have recorded from the program.

A page asks for a screen with a comment before a block of text, which `make renew` fills:

    <!-- screen: screens/recovered.txt $ trialboot why -->
"""

import re
from pathlib import Path
from typing import Final

import pytest

from tests.unit.recorded import compare

HERE: Final = Path(__file__).parent
PAGES: Final = [HERE.parents[1] / "README.md", *sorted(HERE.parents[1].glob("docs/**/*.md"))]
SCREEN: Final = re.compile(r"(<!-- screen: (\S+) (\$ .+) -->\n)(?:```text\n(?s:.*?)```\n)?")
END: Final = re.compile(r"(?m)^(?:\$ |At (?:the|50) .*:$|# 50 columns|\[ends with)")


def read_screen(file: str, command: str) -> str:
    """Return a command's first output in a transcript. A file without prompts has one screen."""
    text = (HERE / file).read_text(encoding="utf-8").removeprefix("# 80 columns\n")
    if text.startswith("$ "):
        assert f"{command}\n" in text, file
        text = text.partition(f"{command}\n")[2]
    return END.split(text)[0].rstrip()


def fill_block(found: re.Match[str]) -> str:
    comment, file, command = found.groups()
    return f"{comment}```text\n{command}\n{read_screen(file, command)}\n```\n"


@pytest.mark.parametrize("page", PAGES, ids=lambda page: page.name)
def test_screens_are_the_recorded_ones(page: Path) -> None:
    text = page.read_text(encoding="utf-8")
    compare(page, SCREEN.sub(fill_block, text))
    assert not re.search(r"(?<!-->)\n```text\n\$ ", text), "a screen that no test has recorded"
