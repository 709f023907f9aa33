"""Adds our `panic=` to the host's own boot entries and to those of later kernels, or removes it.

Debian's GRUB gets it from a file of settings, which the caller writes or deletes first. Where each
entry is a file, the entries are edited, and so are the files from which new ones are made.
"""

import re
from collections.abc import Callable, Iterator
from functools import partial
from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.errors import LoaderError
from trialboot.core.formats.kernel_command_line import (
    OUR_PANIC,
    get_argument_value,
    normalize_command_line,
    without_our_panic,
)
from trialboot.core.menus.menu import OUR_ENTRIES, SYSTEMD_BOOT
from trialboot.core.protection.protection_assessment import obstacles_to_reboot_after_panic
from trialboot.host.file_systems.file_system_journals import checkpoint_file_system_journal
from trialboot.host.files import write_durably
from trialboot.host.host import Host
from trialboot.loaders.boot_files import ENTRIES, deduplicate_folders, list_files_in_folders
from trialboot.loaders.detection import loader_for_menu
from trialboot.loaders.errors import naming, raise_if_unknown
from trialboot.loaders.grub import Grub
from trialboot.loaders.menu_files import read_menu
from trialboot.loaders.panic_and_watchdog_settings import find_next_command_line
from trialboot.loaders.systemd_boot_files import ESP_OR_BOOT

_KERNEL_INSTALL: Final = "/etc/kernel/cmdline"
_OPTIONS: Final = re.compile(r"^[ \t]*options[ \t]+(?P<line>[^\r\n]*)", re.MULTILINE)
_LINES: Final = {
    "/etc/default/grub": re.compile(
        r"""^GRUB_CMDLINE_LINUX=(?P<quote>["'])(?P<line>.*?)(?P=quote)""", re.MULTILINE
    ),
    _KERNEL_INSTALL: re.compile(r"\A(?P<line>.*\S)", re.DOTALL),
}
"""Where each file has its command line. The order matters: if /etc/kernel/cmdline is the older
file, Fedora's 20-grub.install runs grub2-mkconfig."""
_UNMARKED: Final = re.compile(r"(?:^|\s)panic=10(?!\S)")


def add_panic_argument(host: Host) -> None:
    """Put our `panic=` on the next command line. Raises `LoaderError`, perhaps half way."""
    menu = raise_if_unknown(read_menu(host))
    loader = raise_if_unknown(loader_for_menu(host, menu))
    if isinstance(loader, Grub):
        made = loader.update_our_panic_in_menu()
        cause = "another file sets GRUB_CMDLINE_LINUX after ours"
    else:
        before = raise_if_unknown(find_next_command_line(menu))
        _edit_files(host, menu.loader, partial(_with_panic, like=before))
        made, cause = read_menu(host), "its entry takes its arguments from elsewhere"
        if menu.loader == SYSTEMD_BOOT and before != find_next_command_line(made):
            _keep_arguments_for_new_kernels(host, before)
    for why in obstacles_to_reboot_after_panic("next", find_next_command_line(made)):
        raise LoaderError(f"{why}; {cause}")


def remove_panic_argument(host: Host, *, is_marked: bool) -> None:
    """Take our `panic=` from the host's own entries. Raises `LoaderError`.

    Without `is_marked`, the setting has added a plain `panic=10`.
    """
    menu = raise_if_unknown(read_menu(host))
    loader = raise_if_unknown(loader_for_menu(host, menu))
    if not isinstance(loader, Grub):
        _edit_files(
            host, menu.loader, without_our_panic if is_marked else partial(_UNMARKED.sub, "")
        )
    elif is_marked:
        loader.update_our_panic_in_menu()
    else:
        loader.regenerate_menu_file()


def _with_panic(line: str, like: str) -> str:
    """Add the arguments, unless the line has a value, or boots another root than `like`."""
    root = get_argument_value(line, "root")
    is_own = isinstance(root, Unknown) or root == get_argument_value(like, "root")
    lacks_it = obstacles_to_reboot_after_panic("next", line)
    return f"{line} {OUR_PANIC}" if is_own and lacks_it else line


def _keep_arguments_for_new_kernels(host: Host, arguments: str) -> None:
    """Without this file, kernel-install copies the running command line, which lacks ours."""
    with naming(_KERNEL_INSTALL):
        if not host.exists(_KERNEL_INSTALL):
            path, line = (
                host.path(_KERNEL_INSTALL),
                f"{normalize_command_line(arguments)} {OUR_PANIC}",
            )
            path.parent.mkdir(parents=True, exist_ok=True)
            write_durably(path, f"{line}\n".encode("utf-8", "surrogateescape"), mode=0o644)


def _edit_files(host: Host, loader: str, edit: Callable[[str], str]) -> None:
    """Change the last command line of each file that has one. Links and modes are preserved."""
    for name, pattern in _list_files_with_command_lines(host, loader):
        with naming(name):
            path = host.path(name).resolve()
            text = path.read_bytes().decode("utf-8", "surrogateescape")
            for found in [*pattern.finditer(text)][-1:]:
                start, end = found.span("line")
                if (line := edit(found["line"])) != found["line"]:
                    content = f"{text[:start]}{line}{text[end:]}".encode(
                        "utf-8", "surrogateescape"
                    )
                    write_durably(path, content, mode=path.stat().st_mode & 0o777)
                    checkpoint_file_system_journal(host, path.parent)


def _list_files_with_command_lines(
    host: Host, loader: str
) -> Iterator[tuple[str, re.Pattern[str]]]:
    folders = deduplicate_folders(host, ESP_OR_BOOT)
    for folder, name in raise_if_unknown(list_files_in_folders(host, folders, ENTRIES, ".conf")):
        if name.removesuffix(".conf") not in OUR_ENTRIES:
            yield f"{folder}/{ENTRIES}/{name}", _OPTIONS
    names = [_KERNEL_INSTALL] if loader == SYSTEMD_BOOT else _LINES
    yield from ((name, _LINES[name]) for name in names if host.exists(name))
