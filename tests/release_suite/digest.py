"""Names what a package does, whatever its documents say."""

import hashlib
import re
import tempfile
from pathlib import Path
from typing import Final

from tests.vm import command

_DOCUMENT: Final = re.compile(
    r"usr/share/man/.*"
    # The alerts, manifests and examples in that folder are tested, so they count.
    r"|usr/share/doc/.*(\.md|\.svg|\.png|/(changelog|NEWS|README)[^/]*|/copyright)"
    # These hold the README, or the checksums of documents.
    r"|.*\.dist-info/(METADATA|RECORD)|DEBIAN/md5sums"
)


def package_digest(package: Path) -> str:
    """Return a short hash of the names, modes and contents of a .deb's files but its documents."""
    digest = hashlib.sha256()
    with tempfile.TemporaryDirectory() as tree:
        command.output("dpkg-deb", "--raw-extract", package, tree)
        for path in sorted(Path(tree).rglob("*")):
            name = str(path.relative_to(tree))
            if (path.is_symlink() or path.is_file()) and not _DOCUMENT.fullmatch(name):
                digest.update(repr((name, path.lstat().st_mode, _content(path))).encode())
    return digest.hexdigest()[:16]


def _content(path: Path) -> bytes:
    if path.is_symlink():
        return bytes(path.readlink())
    if path.match("DEBIAN/control"):
        return re.sub(rb"(?m)^Installed-Size: .*\n", b"", path.read_bytes())
    return path.read_bytes()
