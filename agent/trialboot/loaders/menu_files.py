"""Reads the boot menu of this host from its files, for the snapshot and for the loaders.

The loader is detected from its own variable (LoaderInfo), or otherwise from the files in /boot.
"""

import os
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import chain
from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.errors import LoaderError
from trialboot.core.menus.grub import GrubScriptFile, list_sourced_files, parse_menu, uses_blscfg
from trialboot.core.menus.grub_environment import SECOND_BLOCK
from trialboot.core.menus.grub_saved_default import ONCE
from trialboot.core.menus.menu import (
    GRUB,
    GRUB2,
    KNOWN_GOOD,
    SYSTEMD_BOOT,
    Menu,
    MenuEntry,
    resolve_next_boot_entry,
)
from trialboot.core.menus.other_boot_menus import OtherGrubMenu
from trialboot.host.file_systems.mounts import Mount
from trialboot.host.host import Host
from trialboot.loaders.boot_files import (
    BOOT_SETS,
    FIRMWARE,
    GRUB_CFG,
    GRUB_ENVIRONMENT,
    OTHER_GRUB_CFG,
    OTHER_GRUB_ENVIRONMENT,
    path_exists,
    read_bls_entry_files,
    read_grub_environment_block,
    read_mounts_or_empty,
    read_text,
)
from trialboot.loaders.errors import raise_if_unknown, return_unknown_on_loader_error
from trialboot.loaders.foreign_grub_menu import (
    ForeignGrubMenu,
    HostGrubMenu,
    find_foreign_grub_menu,
    grub_reinstall_command,
)
from trialboot.loaders.grub_disks import flag_entries_on_foreign_file_systems
from trialboot.loaders.one_shots.carriers import read_one_shot_from_carrier
from trialboot.loaders.one_shots.second_env_block import merge_second_env_block
from trialboot.loaders.single_board_menus import (
    read_single_board_boot_menu,
    uses_single_board_boot_loader,
)
from trialboot.loaders.systemd_boot_files import (
    ESP_OR_BOOT,
    SETTINGS,
    boot_partition_mount_point,
    read_loader_info,
    read_systemd_boot_menu,
)

KEPT_FIRMWARE: Final = "/usr/lib/trialboot/kept"
"""One folder for each kept boot set, by fingerprint; on the file system of /lib/firmware."""

_ON_ESP: Final = "/etc/grub2-efi.cfg"
"""With UEFI, RHEL 8 and CentOS 7 have their menu on the ESP, and this link to it."""
_GRUB_FILES: Final = (GRUB_CFG, OTHER_GRUB_CFG, _ON_ESP)
_ENVIRONMENTS: Final = {
    GRUB_CFG: GRUB_ENVIRONMENT,
    **dict.fromkeys((OTHER_GRUB_CFG, _ON_ESP), OTHER_GRUB_ENVIRONMENT),
}
"""The environment block of each menu; any other menu has its block next to it."""
_PROXMOX: Final = "/etc/kernel/proxmox-boot-uuids"
"""proxmox-boot-tool copies kernels and a menu to the partitions that are listed here."""
_MAX_SOURCED: Final = 200
"""SLES and openSUSE have a file for each snapshot, and may keep a hundred."""
_BOOT: Final = "/boot"
_ZFS: Final = "zfs"
_CFG_LIMIT: Final = 1024 * 1024


def read_menu(host: Host) -> Menu | Unknown:
    """Read the menu of this host's boot loader."""
    loader = _grub_cfg_path_or_systemd_boot(host)
    if isinstance(loader, Unknown):
        return read_single_board_boot_menu(host) or loader
    return (
        read_systemd_boot_menu(host)
        if loader == SYSTEMD_BOOT
        else _read_effective_grub_menu(host, loader)
    )


def kept_boot_sets_dir(host: Host) -> str:
    """Return the folder of the kept boot sets, on a file system that the boot loader reads."""
    if _grub_cfg_path_or_systemd_boot(host) != SYSTEMD_BOOT:
        return BOOT_SETS
    return f"{boot_partition_mount_point(host)}/trialboot"


def find_path_on_menu_file_system(host: Host) -> str:
    """Return a path on the file system that has the boot loader's menu, without links."""
    loader = _grub_cfg_path_or_systemd_boot(host)
    if isinstance(loader, Unknown) or loader == SYSTEMD_BOOT:
        return kept_boot_sets_dir(host)
    return f"/{os.path.relpath(host.path(loader).resolve(), host.path('/').resolve())}"


def _grub_cfg_path_or_systemd_boot(host: Host) -> str | Unknown:
    """Return `systemd-boot`, or the path of GRUB's menu."""
    grub = _find_grub_cfg(host)
    settings = [f for f in ESP_OR_BOOT if path_exists(host, f"{f}/{SETTINGS}")]
    loader = read_loader_info(host)
    if isinstance(loader, Unknown):
        if grub and settings:
            return Unknown(f"GRUB or systemd-boot: {loader.why}")
        loader = ""
    if loader.startswith(SYSTEMD_BOOT) or (settings and not grub and not loader):
        return SYSTEMD_BOOT
    if loader and not loader.startswith("GRUB"):
        return Unknown(f"the boot loader «{loader}» is not understood")
    if grub:
        return Unknown(f"{grub} was left behind") if uses_single_board_boot_loader(host) else grub
    others = ", ".join((*_GRUB_FILES[1:], *(f"{f}/{SETTINGS}" for f in ESP_OR_BOOT)))
    return Unknown(f"{GRUB_CFG}: No such file, nor is there any of {others}")


def _find_grub_cfg(host: Host) -> str:
    """Return the path of GRUB's menu; empty without one.

    Where the ESP has a menu, one in /boot/grub2 was made by mistake (`grub2-mkconfig -o`), and
    GRUB does not read it. With RHEL 9 the file on the ESP only leads to /boot/grub2.
    """
    first, *others = [path for path in _GRUB_FILES if path_exists(host, path)] or [""]
    if _ON_ESP in others and path_exists(host, FIRMWARE):
        place = host.path(_ON_ESP)
        text = read_text(place, _ON_ESP, limit=_CFG_LIMIT)
        has_entries = isinstance(text, str) and ("menuentry" in text or "blscfg" in text)
        if has_entries and not place.samefile(host.path(first)):
            return _ON_ESP
    return first


def menu_path_to_host_path(host: Host, path: str) -> str | Unknown:
    """Return the host's path of a file that the menu names.

    GRUB's paths start at the file system of /boot: with a separate /boot they lack `/boot`, and on
    btrfs they begin with the subvolume, on ZFS with the dataset and `@`.
    """
    mounts = read_mounts_or_empty(host)
    places = [f"/boot{path}", path]
    # A unit's sandbox may mount a folder on itself: then its root ends with its name.
    if mounts and all(m.place != _BOOT or m.root.endswith(_BOOT) for m in mounts):
        places.reverse()  # /vmlinuz and /boot/vmlinuz may be links to two kernels
    for place in chain(places, _iter_host_paths_in_subvolumes(mounts, path)):
        if path.startswith("/") and path_exists(host, place):
            return place
    return Unknown(f"{path} is neither below /boot nor below /")


def find_largest_initrd(host: Host, entry: MenuEntry) -> str | Unknown:
    """Return the path of an entry's largest initrd; empty if it has none.

    The other initrds, before or after it, add microcode, modules or a few files
    (GRUB_EARLY_INITRD_LINUX, tuned).
    """
    sizes: dict[str, int] = {}
    for path in entry.initrds:
        place = menu_path_to_host_path(host, path)
        if isinstance(place, Unknown):
            return place
        try:
            sizes[place] = host.path(place).stat().st_size
        except OSError as error:
            return Unknown(f"{place}: {error.strerror}")
    return max(sizes, key=sizes.__getitem__, default="")


def _iter_host_paths_in_subvolumes(mounts: Sequence[Mount], path: str) -> Iterator[str]:
    """Yield the paths on this host of a file that is named from the root of its file system."""
    for mount in mounts:
        if mount.place in {"/", "/boot"} and path.startswith(f"{mount.root}/"):
            yield f"{mount.place.rstrip('/')}{path[len(mount.root) :]}"
        elif mount.file_system == _ZFS and path.startswith(f"{mount.zfs_dataset}@/"):
            yield f"{mount.place.rstrip('/')}{path[len(mount.zfs_dataset) + 1 :]}"


# --- GRUB -------------------------------------------------------------------------------------


def _read_effective_grub_menu(host: Host, cfg: str) -> Menu | Unknown:
    """Read GRUB's menu with the files that it sources, and with its boot entries."""
    if path_exists(host, _PROXMOX):
        why = "proxmox-boot-tool gives GRUB another menu, on a partition that is not mounted"
        return Unknown(f"{_PROXMOX} is there: {why}")
    found = _find_menu_that_grub_reads(host, cfg)
    if isinstance(found, OtherGrubMenu):
        return Unknown(f"{found.found}; «{found.remedy}» changes that")
    return _read_grub_cfg_menu(host, found)


def find_overriding_grub_menu(host: Host) -> OtherGrubMenu | None:
    """Return the menu that GRUB reads instead of the host's own; None if there is none."""
    cfg = _grub_cfg_path_or_systemd_boot(host)
    if isinstance(cfg, Unknown) or cfg == SYSTEMD_BOOT or path_exists(host, _PROXMOX):
        return None
    found = _find_menu_that_grub_reads(host, cfg)
    return found if isinstance(found, OtherGrubMenu) else None


def _find_menu_that_grub_reads(host: Host, cfg: str) -> str | OtherGrubMenu:
    """Return the path of the menu that GRUB reads, or a menu that no tool of this host writes.

    The result is `cfg` unless GRUB certainly reads another menu.
    """
    other = find_foreign_grub_menu(HostGrubMenu(host, cfg, menu_path_to_host_path))
    if other is None or other.path in _GRUB_FILES:
        return other.path if other else cfg
    found = f"GRUB reads {_describe_foreign_menu(host, other)}, and not {cfg}"
    return OtherGrubMenu(found, grub_reinstall_command(host, cfg, other))


def _describe_foreign_menu(host: Host, other: ForeignGrubMenu) -> str:
    """Describe a menu by its location, and by what it boots if it is on this host."""
    if not other.path:
        return f"the menu of another system ({other.found_by}), to which {other.led_by} leads"
    menu = _read_grub_cfg_menu(host, other.path)
    following = menu if isinstance(menu, Unknown) else resolve_next_boot_entry(menu)
    if isinstance(following, Unknown):
        return f"{other.path}, of which it is not known what it boots ({following.why})"
    entry = following.entry
    boots = "our known-good" if entry.id == KNOWN_GOOD else entry.kernel or f"«{entry.title}»"
    return f"{other.path}, which boots {boots}"


@return_unknown_on_loader_error
def _read_grub_cfg_menu(host: Host, cfg: str) -> Menu:
    block = _ENVIRONMENTS.get(cfg) or f"{cfg.rpartition('/')[0]}/grubenv"
    environment = raise_if_unknown(read_grub_environment_block(host, block))
    text = raise_if_unknown(read_text(host.path(cfg), cfg, limit=_CFG_LIMIT))
    menu = raise_if_unknown(parse_grub_menu(host, GrubScriptFile(cfg, text), environment))
    if menu.loader == GRUB and cfg != GRUB_CFG:
        menu = replace(menu, loader=GRUB2)
    return _add_carrier_one_shot_to_menu(host, menu, environment)


@return_unknown_on_loader_error
def parse_grub_menu(host: Host, main: GrubScriptFile, environment: Mapping[str, str]) -> Menu:
    """Parse a menu of GRUB with the files of this host that it sources, and its boot entries."""
    scripts = [main]
    for script in scripts:
        for name in list_sourced_files(script.text):
            if name not in {each.name.partition(" ")[0] for each in scripts}:
                scripts.append(_read_sourced_script(host, main.name, name))
        if len(scripts) > _MAX_SOURCED:
            raise LoaderError(f"{main.name} sources more than {_MAX_SOURCED} files")
        if sum(len(each.text) for each in scripts) > _CFG_LIMIT:
            raise LoaderError(f"{main.name} and what it sources have more than {_CFG_LIMIT} bytes")
    has_boot_entries = any(uses_blscfg(script.text) for script in scripts)
    entries = raise_if_unknown(read_bls_entry_files(host, [_BOOT])) if has_boot_entries else None
    variables = raise_if_unknown(merge_second_env_block(host, scripts, environment))
    platform = "efi" if path_exists(host, FIRMWARE) else ""
    menu = raise_if_unknown(parse_menu(scripts, variables, entries, platform=platform))
    return flag_entries_on_foreign_file_systems(host, menu)


def _read_sourced_script(host: Host, cfg: str, name: str) -> GrubScriptFile:
    """Read a file that the menu sources; one that is missing is empty."""
    if "/" in name:
        place = menu_path_to_host_path(host, name)
        path, shown = (None if isinstance(place, Unknown) else host.path(place)), name
    else:
        path, shown = host.path(cfg).resolve().with_name(name), f"{name} beside {cfg}"
    return GrubScriptFile(
        shown, raise_if_unknown(read_text(path, shown, limit=_CFG_LIMIT)) if path else ""
    )


def _add_carrier_one_shot_to_menu(host: Host, menu: Menu, environment: Mapping[str, str]) -> Menu:
    """Return the menu with the one-shot of its carrier, if that is not GRUB's own block.

    On such a host GRUB cannot write its own block, so a `next_entry` may stay there forever, and
    09_trialboot ignores it. A `next_entry` in the second block, which GRUB can write, is obeyed.
    GRUB reads the carrier even if its partition is not mounted here.
    """
    if menu.carrier is None:
        return menu
    once, uncertainty = read_one_shot_from_carrier(host, menu.carrier)
    second = menu.once if SECOND_BLOCK in environment and not environment.get(ONCE) else ""
    return replace(menu, once=raise_if_unknown(once) or second, once_uncertainty=uncertainty)
