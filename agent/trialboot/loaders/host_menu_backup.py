"""Keeps the host's own grub.cfg while a menu with our entry replaces it.

grub-mkconfig generates the menu from scratch: manual edits are lost, and titles may change
language. The host's menu is therefore copied before ours first replaces it. The copy is restored
if grub-mkconfig still generates the same output as at that time. Otherwise the host's menu has
changed since, and the copy is outdated.

Arguments and initrds that were added to the host's default entry by hand, and that our menu lacks,
are recorded: the next boot must not lose them just because the host was armed.
"""

import hashlib
from typing import Final

from trialboot.core.boot_set import BootSet, Fingerprint
from trialboot.core.formats.kernel_command_line import (
    find_removed_arguments,
    normalize_command_line,
    without_our_panic,
)
from trialboot.core.menus.menu import MenuEntry
from trialboot.core.text.secret_masking import mask_secrets
from trialboot.host.files import remove_durably, remove_leftover_temp_file, write_durably
from trialboot.host.host import Host
from trialboot.loaders.boot_files import BOOT_SETS, GRUB_CFG
from trialboot.loaders.errors import naming

COPY: Final = f"{GRUB_CFG}.before-trialboot"
_GENERATED_HASH: Final = f"{BOOT_SETS}/own-menu.sha256"
"""The hash of what grub-mkconfig wrote when the copy was made, without our entry."""

_LOST: Final = f"{BOOT_SETS}/own-menu.lost"
"""Records what the host's default entry lost, one item per line.

The lines are the known-good at that time, the entry's kernel, and each argument or initrd that
grub-mkconfig does not generate.
"""

_INITRD: Final = "initrd "

_NO_ENTRY: Final = (
    b"\n### BEGIN /etc/grub.d/09_trialboot ###\n### END /etc/grub.d/09_trialboot ###\n"
)
"""What grub-mkconfig writes for our script if the script adds no entry.

A menu from before the installation lacks this text, which does not count as an edit.
"""


def save_host_menu_backup(
    host: Host, made: str, known_good: Fingerprint, lost: tuple[str, ...]
) -> None:
    """Copy grub.cfg, and record the hash of grub-mkconfig's output. Raises `LoaderError`.

    `lost` is the result of `find_dropped_args_and_initrds`, and may be empty.
    """
    with naming(COPY):
        if lost:
            text = "\n".join((known_good, *lost))
            write_durably(host.path(_LOST), _encode_utf8(text), mode=0o644)
        else:
            host.path(_LOST).unlink(missing_ok=True)
        own = host.path(GRUB_CFG)
        write_durably(host.path(COPY), own.read_bytes(), mode=own.stat().st_mode & 0o777)
        write_durably(host.path(_GENERATED_HASH), _hash_menu(_encode_utf8(made)), mode=0o644)


def find_dropped_args_and_initrds(before: MenuEntry, after: MenuEntry) -> tuple[str, ...]:
    """Return the kernel of `before`, and what `after` lacks of it; empty if nothing is lost.

    `root=` is ignored: grub-mkconfig detects it, and may name the device differently than the disk
    image did.
    """
    words = find_removed_arguments(normalize_command_line(before.arguments), after.arguments)
    initrds = (f"{_INITRD}{file}" for file in before.initrds if file not in after.initrds)
    lost = (*(word for word in words if not word.startswith("root=")), *initrds)
    return (before.kernel, *lost) if lost else ()


def read_dropped_args_and_initrds(
    host: Host, entry: MenuEntry, good: BootSet | None = None
) -> tuple[str, ...]:
    """Return what this entry has lost since the host's own menu was replaced by one of ours.

    With `good`, return only what leaving this known-good would lose. That is nothing once another
    boot set has proven itself without it.
    """
    try:
        text = host.path(_LOST).read_bytes().decode("utf-8", "surrogateescape")
    except OSError:
        return ()
    known_good, kernel, *lost = (*text.split("\n"), "")
    if kernel != entry.kernel or (good and good.fingerprint != known_good):
        return ()
    return tuple(
        item
        for item in lost
        if _entry_lacks_arg_or_initrd(item, entry.initrds, entry.arguments)
        and not (good and _entry_lacks_arg_or_initrd(item, None, good.command_line))
    )


def describe_dropped_args_and_initrds(lost: tuple[str, ...]) -> str:
    """Return a message about what the host's default entry has lost, and how to restore it."""
    is_initrd = all(item.startswith(_INITRD) for item in lost)
    where = "GRUB_EARLY_INITRD_LINUX_CUSTOM" if is_initrd else "GRUB_CMDLINE_LINUX"
    words = mask_secrets(" ".join(lost))
    return (
        f"update-grub leaves out what {GRUB_CFG} had: «{words}»; write it to {where} in "
        "/etc/default/grub, and run update-grub"
    )


def _entry_lacks_arg_or_initrd(item: str, initrds: tuple[str, ...] | None, arguments: str) -> bool:
    """Return whether an entry lacks an argument or an initrd; None stands for any initrds."""
    if not item.startswith(_INITRD):
        return bool(find_removed_arguments(item, arguments))
    return initrds is not None and item.removeprefix(_INITRD) not in initrds


def was_host_menu_edited_by_hand(host: Host) -> bool:
    """Return whether the host's own menu differed from grub-mkconfig's output."""
    try:
        return _hash_menu(host.path(COPY).read_bytes()) != host.path(_GENERATED_HASH).read_bytes()
    except OSError:
        return False


def is_host_menu_apart_from_panic(host: Host, made: str) -> bool:
    """Return whether grub.cfg is what grub-mkconfig has made, without our `panic=`.

    Blanks do not count: an argument that is added to an empty variable brings one. Raises
    `OSError`.
    """
    present = host.path(GRUB_CFG).read_text("utf-8", "surrogateescape")
    old, new = (
        _encode_utf8(without_our_panic(text)).replace(_NO_ENTRY, b"").split()
        for text in (present, made)
    )
    return old == new


def choose_menu_content_to_restore(host: Host, made: str) -> bytes:
    """Return the host's own menu: the copy, if grub-mkconfig's output is unchanged."""
    try:
        if host.path(_GENERATED_HASH).read_bytes() == _hash_menu(_encode_utf8(made)):
            return host.path(COPY).read_bytes()
    except OSError:
        pass  # older versions kept no copy
    return _encode_utf8(made)


def delete_host_menu_backup(host: Host) -> None:
    """Delete the copy, unless it has manual edits that grub.cfg lacks.

    It may be called again after a power cut, and without a copy.
    """
    copy = host.path(COPY)
    with naming(COPY):
        if copy.exists() and _backup_has_edits_that_menu_lacks(host):
            remove_leftover_temp_file(copy)
        else:
            remove_durably(copy)
        for path in (_GENERATED_HASH, _LOST):
            remove_durably(host.path(path))


def _backup_has_edits_that_menu_lacks(host: Host) -> bool:
    """Return whether the copy has manual edits that grub.cfg lacks.

    If the hash file is missing, `delete_host_menu_backup` has kept the copy for such edits.
    """
    if host.path(_GENERATED_HASH).exists() and not was_host_menu_edited_by_hand(host):
        return False
    return host.path(COPY).read_bytes() != host.path(GRUB_CFG).read_bytes()


def _encode_utf8(text: str) -> bytes:
    return text.encode("utf-8", "surrogateescape")


def _hash_menu(content: bytes) -> bytes:
    return f"{hashlib.sha256(content.replace(_NO_ENTRY, b'')).hexdigest()}\n".encode()
