"""Defines the files of a folder, and the hash by which two such trees are compared."""

from dataclasses import dataclass
from hashlib import sha256
from typing import ClassVar

from trialboot.core.boot_set import ANY_NAME


@dataclass(frozen=True, slots=True, kw_only=True)
class HashedFileTree:
    """The files of a folder: relative path -> SHA-256 of the content, sorted by path."""

    STORED_AS: ClassVar[str] = "Tree"
    files: tuple[tuple[str, str], ...]
    newest_change: int = 0
    """The latest ctime in the tree, in Unix seconds. The mtime comes from the package."""
    links: tuple[tuple[str, str], ...] = ()
    """The entries of `files` that are symbolic links, with the text of their target."""


def hash_file_tree(tree: HashedFileTree) -> str:
    """Return one hash over the paths and contents of a tree."""
    lines = [*map("\0".join, tree.files), ""]
    return sha256("\n".join(lines).encode("utf-8", ANY_NAME)).hexdigest()
