"""Checks an entry before a loader's settings name it, and the menu afterwards; for all loaders."""

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from trialboot.core.basic_host_facts import EntryId, Unknown
from trialboot.core.boot_set import Fingerprint
from trialboot.core.errors import LoaderError
from trialboot.core.formats import pe
from trialboot.core.menus.kept_boot_files import KeptBootFiles
from trialboot.core.menus.menu import KNOWN_GOOD, Menu, MenuEntry, resolve_next_boot_entry
from trialboot.host.files import remove_durably, sync_folder, write_durably
from trialboot.host.host import Host
from trialboot.loaders.errors import naming, raise_if_unknown
from trialboot.loaders.menu_files import menu_path_to_host_path


def require_menu_matches_loader(menu: Menu | Unknown, loader: str) -> None:
    """Raise `LoaderError` if the menu is understood and belongs to another loader."""
    if isinstance(menu, Menu) and menu.loader != loader:
        raise LoaderError(f"the boot loader is {menu.loader}, not {loader}")


def get_menu_entry_or_raise(menu: Menu, entry: EntryId) -> MenuEntry:
    """Return an entry of the menu. Raises `LoaderError`."""
    for each in menu.entries:
        if each.id == entry:
            return each
    raise LoaderError(f"the boot menu has no entry «{entry}»")


def require_known_good_entry(menu: Menu, fingerprint: Fingerprint) -> MenuEntry:
    """Return our entry. Raises `LoaderError` if it does not boot this boot set."""
    if menu.known_good != fingerprint:
        known_good = menu.known_good or "no known-good entry"
        raise LoaderError(f"the menu has {known_good}, not {fingerprint}")
    return get_menu_entry_or_raise(menu, KNOWN_GOOD)


def require_kept_files_exist(host: Host, kept: KeptBootFiles) -> None:
    """Raise `LoaderError` if a file of a kept boot set is missing."""
    for _, file in kept.bls_key_path_pairs:
        if not host.exists(file):
            raise LoaderError(f"{file} is not there: the boot set is not kept")


def require_bootable_entry(host: Host, entry: MenuEntry) -> None:
    """Raise `LoaderError` if an entry starts no kernel, or if one of its files is missing."""
    if entry.uncertainty or not entry.kernel:
        raise LoaderError(f"«{entry.id}»: {entry.uncertainty or 'it starts no Linux kernel'}")
    for file in entry.files:
        path = menu_path_to_host_path(host, file)
        if isinstance(path, Unknown):
            raise LoaderError(f"«{entry.id}» cannot boot: {path.why}")


def check_for_truncated_kernel(host: Host, menu: Menu, entry: EntryId) -> tuple[str, ...]:
    """Return a reason if the kernel of an entry is truncated; empty if there is no sign of it.

    A full disk or a power cut leaves such files. Some boot loaders start such a kernel, and it
    hangs without a panic. Others reject it, and wait at their menu or return to the firmware. A
    missing or unreadable file is reported by the code that needs it.
    """
    named = next((each.kernel for each in menu.entries if each.id == entry), "")
    place = menu_path_to_host_path(host, named)
    if isinstance(place, Unknown):
        return ()
    try:
        with host.path(place).open("rb") as file:
            headers = pe.parse_headers(file.read(pe.HEAD))
            size = file.seek(0, 2)
    except OSError:
        return ()
    if headers is None or size >= headers.end:
        return ()
    cut = f"it has {size} of {headers.end} bytes"
    return (f"{place} was cut off: {cut}; install its package again",)


def require_entry_boots_next(menu: Menu, entry: EntryId) -> None:
    """Raise `LoaderError` if the loader would boot a different entry."""
    reached = raise_if_unknown(resolve_next_boot_entry(menu))
    if reached.entry.id != entry:
        raise LoaderError(
            f"{menu.loader} would boot «{reached.entry.id}», not «{entry}»: {reached.why}"
        )


def write_or_remove_entry_file(path: Path, content: bytes | None) -> None:
    """Give an entry's file this content, or delete it. Raises `LoaderError`."""
    with naming(str(path)):
        if content is None:
            remove_durably(path)
        elif not path.exists() or path.read_bytes() != content:
            write_durably(path, content, mode=0o644)


@contextmanager
def write_entry_with_undo_on_error(path: Path, content: bytes) -> Iterator[None]:
    """Write the known-good's entry file; restore the old one if the `with` block fails."""
    before = path.read_bytes() if path.exists() else None
    with naming(str(path)):
        if before != content:
            write_durably(path, content, mode=0o644)
    try:
        yield
    except (LoaderError, OSError) as error:
        with naming(f"{path} is not as it was"):
            if before is None:
                path.unlink(missing_ok=True)
                sync_folder(path.parent)
            elif before != content:  # the disk may refuse writes
                write_durably(path, before, mode=0o644)
        raise LoaderError(f"the known-good entry was left unchanged: {error}") from error
