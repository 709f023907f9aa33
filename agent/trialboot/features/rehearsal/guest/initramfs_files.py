"""Collects files of this host for an initramfs, each at its own path, with its dependencies."""

import os
import stat
from collections.abc import Iterable
from contextlib import suppress
from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.formats.cpio_archive import END, pack_member
from trialboot.core.formats.elf import parse_needed_libraries, read_sections
from trialboot.host.host import Host

_FOLDER, _FILE, _LINK, _DEVICE = 0o040755, 0o100000, 0o120777, 0o020600
_MAX_LINKS: Final = 40
_ELF: Final = b"\x7fELF"
_LINKER_CACHE: Final = "/etc/ld.so.cache"


class InitramfsBuilder:
    """The members of an initramfs. Folders are added as they are needed.

    A file that this host lacks is left out: the guest reports what it could not try without it.
    """

    def __init__(self, host: Host) -> None:
        self._host = host
        self._members: dict[str, bytes] = {}
        self._libraries: dict[str, str] | None = None

    def pack_archive(self) -> bytes:
        """Return the archive."""
        return b"".join([*self._members.values(), END])

    def add_file(self, path: str, content: bytes, permissions: int = 0o644) -> None:
        """Add a file that is not on this host; links in its folder's path are followed."""
        folder, _, name = path.rpartition("/")
        self._add_archive_member(
            f"{self._resolve_and_add_symlinks(folder)}/{name}", _FILE | permissions, content
        )

    def add_host_file_at_other_path(self, path: str, target: str) -> None:
        """Add a file of this host at another path."""
        with suppress(OSError):
            self.add_file(target, self._host.path(path).read_bytes())

    def add_device(self, path: str, major: int, minor: int) -> None:
        """Add the node of a character device."""
        self._add_archive_member(path, _DEVICE, b"", (major, minor))

    def add_folder(self, path: str) -> None:
        """Add an empty folder."""
        self._add_archive_member(path, _FOLDER, b"")

    def add_host_file(self, path: str) -> None:
        """Add a file of this host, with the links that lead to it and the libraries it needs."""
        real = self._resolve_and_add_symlinks(path)
        if real.strip("/") in self._members:
            return
        place = self._host.path(real)
        try:
            mode = place.stat().st_mode
            if stat.S_ISDIR(mode):
                self.add_folder(real)
                return
            content = place.read_bytes()
        except OSError:
            return
        self._add_archive_member(real, _FILE | (mode & 0o777), content)
        if content.startswith(_ELF):
            self._add_elf_dependencies(content)

    def add_host_files(self, paths: Iterable[str]) -> None:
        """Add several files of this host."""
        for path in paths:
            self.add_host_file(path)

    def add_host_library(self, name: str) -> None:
        """Add a library, found as the dynamic loader finds it."""
        if path := self._library_paths_by_name().get(name):
            self.add_host_file(path)

    def _add_archive_member(
        self, path: str, mode: int, content: bytes, device: tuple[int, int] = (0, 0)
    ) -> None:
        path = path.strip("/")
        if not path or path in self._members:
            return
        self._add_archive_member(os.path.dirname(path), _FOLDER, b"")  # noqa: PTH120  a name, not a file
        self._members[path] = pack_member(len(self._members) + 1, path, mode, content, device)

    def _resolve_and_add_symlinks(self, path: str) -> str:
        """Resolve the links in a path, and add each of them to the archive."""
        done, rest = "", [part for part in path.split("/") if part]
        for _ in range(_MAX_LINKS * 4):
            if not rest:
                break
            here = f"{done}/{rest.pop(0)}"
            place = self._host.path(here)
            if not place.is_symlink():
                done = here
                continue
            target = str(place.readlink())
            self._add_archive_member(here, _LINK, os.fsencode(target))
            whole = os.path.normpath(target if target.startswith("/") else f"{done}/{target}")
            done, rest = "", [*(part for part in whole.split("/") if part), *rest]
        return done

    def _add_elf_dependencies(self, content: bytes) -> None:
        """Add the program interpreter and the libraries of an ELF file."""
        sections = read_sections(
            lambda length, at: content[at : at + length],
            len(content),
            (".interp", ".dynamic", ".dynstr"),
        )
        if isinstance(sections, Unknown):
            return
        if interpreter := sections.get(".interp", b"").rstrip(b"\0"):
            self.add_host_file(os.fsdecode(interpreter))
        for name in parse_needed_libraries(
            sections.get(".dynamic", b""), sections.get(".dynstr", b"")
        ):
            self.add_host_library(name)

    def _library_paths_by_name(self) -> dict[str, str]:
        """Map each library that the dynamic loader knows to its path."""
        if self._libraries is None:
            self.add_host_file(_LINKER_CACHE)
            self._libraries = parse_ldconfig_output(
                self._host.run(["ldconfig", "-p"]), self._host.architecture.linker
            )
        return self._libraries


def parse_ldconfig_output(text: str, linker: str) -> dict[str, str]:
    """Parse the output of `ldconfig -p`; of several libraries with one name the first counts.

    `linker` is the tag with which it marks the libraries of this host's architecture.
    """
    found: dict[str, str] = {}
    for line in text.splitlines():
        name, arrow, path = line.strip().partition(" => ")
        if arrow and linker in name:
            found.setdefault(name.partition(" ")[0], path)
    return found
