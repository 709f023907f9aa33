"""Adapts the manual's links to an installation, which has all pages in one folder."""

import re
from collections.abc import Container
from typing import Final

_RELATIVE_LINK: Final = re.compile(r"\[([^\[\]]+)\]\((?:\.\./)*([\w./-]+)(#[\w-]+)?\)")
_MERGED_FOLDERS: Final = re.compile(r"^(?:docs/|operations/|dev/|man/|packaging/|cluster/)+")


def relink_page(page: str, installed: Container[str]) -> str:
    """Point each relative link at an `installed` file, or replace it with the file's name."""

    def relink(link: re.Match[str]) -> str:
        text, target, anchor = link.groups("")
        path = _MERGED_FOLDERS.sub("", target)
        # Only packages have the folder of examples, and the plays are in it.
        for name in (path, path.removeprefix("examples/"), f"examples/{path}"):
            if name in installed:
                return f"[{text}]({name}{anchor})"
        return f"{text} (`{target}` in the source)"

    return _RELATIVE_LINK.sub(relink, page)
