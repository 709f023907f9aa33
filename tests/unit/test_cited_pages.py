"""Each page and heading that a release or today's program cites is still in the manual."""

import re
from collections.abc import Iterator
from pathlib import Path
from typing import Final

from tests.manual import PAGES, ROOT, list_anchors, make_anchor

CITING: Final = ("agent", "packaging", "systemd", "docs/man")
"""What reaches a user: screens, alerts, examples, units and man pages."""
CITATION: Final = re.compile(
    r"(?:«(?P<heading>[^»]+)» in )?(?:/usr/share/doc/trialboot/|(?<![\w./-]))"
    r"(?P<page>[a-z][a-z-]*\.md)\b(?:#(?P<anchor>[\w-]+))?"
)
FILE_TO_INSTALL: Final = re.compile(r'\("docs", "[\w.-]+"')
INSTALLED: Final = {page.name: page for page in PAGES if page.is_relative_to(ROOT / "docs")}


def find_citations(source: Path) -> Iterator[tuple[str, str]]:
    """Yield each page that a source tree cites, with the anchor of the cited heading, if any."""
    for path in (path for folder in CITING for path in (source / folder).rglob("*")):
        if path.is_file() and "__pycache__" not in path.parts:
            text = FILE_TO_INSTALL.sub("", path.read_text(encoding="utf-8", errors="replace"))
            for found in CITATION.finditer(text):
                yield found["page"], found["anchor"] or make_anchor(found["heading"] or "")


def list_dead(citations: set[tuple[str, str]]) -> list[tuple[str, str]]:
    """Return the citations whose page or heading today's manual lacks."""
    return sorted(
        (name, anchor)
        for name, anchor in citations
        if name not in INSTALLED or anchor not in ("", *list_anchors(INSTALLED[name]))
    )


def test_program_cites_only_pages_and_headings_that_exist() -> None:
    citations = set(find_citations(ROOT))
    assert ("alerts.md", "trialbootrecovered") in citations
    assert list_dead(citations) == []


def test_no_two_pages_have_one_name_in_the_installed_folder() -> None:
    assert len({page.name for page in PAGES}) == len(PAGES)
