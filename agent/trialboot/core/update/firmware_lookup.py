"""Finds the firmware files that a kernel reads for the names that its modules ask for."""

import posixpath
import re
from collections.abc import Sequence
from fnmatch import filter as matching
from typing import Final

from trialboot.core.update.file_tree import HashedFileTree

NOWHERE: Final = "/left-behind-by-trialboot"
"""The target of a link that hides a file of an earlier initrd."""
_MAX_LINKS: Final = 40
"""The kernel's own limit (MAXSYMLINKS)."""
_ROOTS: Final = ("/lib/firmware/", "/usr/lib/firmware/")
PACKED: Final = (".zst", ".xz")
_WILDCARD: Final = re.compile(r"[*?[]")


def has_wildcard(name: str) -> bool:
    """Return whether a driver names many files at once, as `mrvl/*` does."""
    return bool(_WILDCARD.search(name))


def firmware_name_for_path(path: str) -> str:
    """Return the name by which a driver asks for a path in the tree."""
    return path.removeprefix("updates/").removesuffix(".zst").removesuffix(".xz")


class FirmwareFiles:
    """The firmware tree, as the kernel of one release looks for files in it.

    It looks for the plain name in all folders before it looks for .zst, then .xz
    (drivers/base/firmware_loader/main.c: fw_path[], _request_firmware). Many names are symbolic
    links: distributions store files with the same content once.
    """

    def __init__(self, tree: HashedFileTree, release: str, endings: Sequence[str]) -> None:
        folders = (f"updates/{release}/", "updates/", f"{release}/", "")
        self._places = tuple((folder, ending) for ending in endings for folder in folders)
        self._files = dict(tree.files)
        self._links = dict(tree.links)
        self._linked_folders: dict[str, str] = {}
        self._found: dict[str, str] = {}

    def resolve_firmware_name(self, name: str) -> tuple[str, ...]:
        """Return the links that lead to a name's file, then the file; empty if there is none.

        A link that leads out of the tree counts as a file. A name with wildcards returns the paths
        of all matching files, because the driver picks one at run time.
        """
        if not has_wildcard(name):
            return self._resolve_exact_name(name)
        found = map(self._resolve_exact_name, self._expand_wildcard(name))
        return tuple(dict.fromkeys(path for paths in found for path in paths))

    def expand_name(self, name: str) -> list[str]:
        """Return the names of the files that a wildcard matches, or else the name itself."""
        return self._expand_wildcard(name) if has_wildcard(name) else [name]

    def find_place(self, name: str) -> str:
        """Return the path that the kernel opens for an exact name; empty if there is none."""
        if name not in self._found:
            paths = (f"{folder}{name}{ending}" for folder, ending in self._places)
            self._found[name] = next(filter(self.follow_links, paths), "")
        return self._found[name]

    def find_content(self, name: str) -> str:
        """Return the hash of an exact name's file; empty if there is none inside the tree."""
        paths = self._resolve_exact_name(name)
        return self._files[paths[-1]] if paths and paths[-1] not in self._links else ""

    def _resolve_exact_name(self, name: str) -> tuple[str, ...]:
        return self.follow_links(self.find_place(name))

    def _expand_wildcard(self, pattern: str) -> list[str]:
        """Return the names that match a pattern, whichever folder and suffix their files have."""
        found = {
            path.removeprefix(folder).removesuffix(ending)
            for folder, ending in self._places
            for path in self._glob(f"{folder}{pattern}{ending}")
        }
        # `mrvl/*` matches compressed files too, and no driver asks for them by that name.
        return sorted(name for name in found if not name.endswith(PACKED))

    def _glob(self, pattern: str) -> list[str]:
        """Return the files that match a pattern, as in glob(7): no wildcard matches a `/`.

        Files below a link that leaves the tree are unknown, so the pattern itself is returned.
        """
        folder = _WILDCARD.split(pattern, maxsplit=1)[0].rpartition("/")[0]
        _, real = self._resolve_symlinks(folder)
        if real is None:
            return [pattern]
        rest = f"{real}{pattern[len(folder) :]}"
        paths = matching(self._files, rest)
        return [
            f"{folder}{path[len(real) :]}" for path in paths if path.count("/") == rest.count("/")
        ]

    def follow_links(self, path: str) -> tuple[str, ...]:
        """Return the links along a path, then its file; empty if there is none."""
        if path not in self._files and not self._find_symlink_in_path(path):
            return ()
        passed, end = self._resolve_symlinks(path)
        if end is None:
            return () if self._links[passed[-1]] == NOWHERE else passed
        return (*passed, end) if end in self._files and len(passed) <= _MAX_LINKS else ()

    def _resolve_symlinks(self, path: str) -> tuple[tuple[str, ...], str | None]:
        """Return the links along a path, and the resolved path (None if it leaves the tree)."""
        passed: list[str] = []
        while len(passed) <= _MAX_LINKS and (link := self._find_symlink_in_path(path)):
            passed.append(link)
            target = _symlink_target(link, self._links[link])
            if not target:
                return tuple(passed), None
            path = f"{target}{path[len(link) :]}"
        return tuple(passed), path

    def _find_symlink_in_path(self, path: str) -> str:
        """Return the path or the parent folder that is a link; empty if there is none."""
        if path in self._links:
            return path
        folder = path.rpartition("/")[0]
        if folder not in self._linked_folders:
            self._linked_folders[folder] = self._find_symlink_in_path(folder) if folder else ""
        return self._linked_folders[folder]


def _symlink_target(link: str, text: str) -> str:
    """Return a link's target as a path in the tree; empty if it is outside."""
    top = next((top for top in _ROOTS if text.startswith(top)), "")
    path = text.removeprefix(top) if top else posixpath.join(posixpath.dirname(link), text)
    path = posixpath.normpath(path)
    return "" if path.startswith(("/", "..")) else path
