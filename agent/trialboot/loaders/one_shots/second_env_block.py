"""Reads GRUB's second environment block, which is not in a file, and deletes a one-shot there.

GRUB cannot write to a file on btrfs. So the grub-editenv of GRUB 2.14, of openSUSE and of Fedora
puts one-shots into a sector that btrfs leaves free, and records its location in grubenv as
`env_block`. Its values override those of grubenv (util/grub-editenv.c and util/grub.d/00_header.in
of GRUB).
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.errors import LoaderError
from trialboot.core.menus.grub import GrubScriptFile
from trialboot.core.menus.grub_environment import (
    SECOND_BLOCK,
    block_list_to_byte_range,
    edit_environment,
    parse_variables_or_empty,
)
from trialboot.core.menus.grub_saved_default import ONCE
from trialboot.host.boot.disk_sectors import read_sectors, write_sectors
from trialboot.host.file_systems.mounts import find_mount_for_path
from trialboot.host.host import Host
from trialboot.loaders.errors import naming

_NAME: Final = "GRUB's second environment block"
_NO_CARRIER: Final = (
    "GRUB clears one-shots in its second environment block, not in grubenv; an older GRUB clears "
    "none there either"
)


@dataclass(frozen=True, slots=True)
class _SecondBlock:
    """The second block, and where it is."""

    device: str
    offset: int
    content: bytes


def merge_second_env_block(
    host: Host, scripts: Sequence[GrubScriptFile], environment: Mapping[str, str]
) -> Mapping[str, str] | Unknown:
    """Return the variables of both blocks, as the menu sees them after its first lines."""
    if SECOND_BLOCK not in environment:
        return environment
    file = {name: value for name, value in environment.items() if name != SECOND_BLOCK}
    if not any(SECOND_BLOCK in script.text for script in scripts):
        return file
    found = _read_second_block(host, scripts[0].name, environment[SECOND_BLOCK])
    return (
        found
        if isinstance(found, Unknown)
        else {**file, **parse_variables_or_empty(found.content)}
    )


def find_second_env_block_obstacles(environment: Mapping[str, str] | Unknown) -> tuple[str, ...]:
    """Return why no one-shot of ours can be in grubenv or in the second block, if there is one."""
    if isinstance(environment, Unknown) or not environment.get(SECOND_BLOCK):
        return ()
    return (_NO_CARRIER,)


def clear_one_shot_in_second_env_block(
    host: Host, cfg: str, environment: Mapping[str, str]
) -> None:
    """Delete a one-shot from the second block. Raises `LoaderError`.

    `cfg` is the path of the menu, and `environment` the content of grubenv. If the block cannot be
    read, the menu is unknown too, and reports why.
    """
    place = environment.get(SECOND_BLOCK)
    found = _read_second_block(host, cfg, place) if place else Unknown("there is none")
    if isinstance(found, Unknown):
        return
    values = parse_variables_or_empty(found.content)
    if not values.get(ONCE):
        return
    # Leave it empty, as GRUB does: an empty value also overrides one in grubenv.
    content = edit_environment(found.content, {**values, ONCE: ""})
    if len(content) != len(found.content):
        raise LoaderError(f"{_NAME} on {found.device} is damaged: delete its next_entry by hand")
    with naming(f"{_NAME} on {found.device}"):
        write_sectors(host, found.device, found.offset, content)
        back = read_sectors(host, found.device, found.offset, len(content))
    if back != content:
        raise LoaderError(f"{_NAME} on {found.device} does not hold what was written")


def _read_second_block(host: Host, cfg: str, place: str) -> _SecondBlock | Unknown:
    sectors, mount = block_list_to_byte_range(place), find_mount_for_path(host, cfg)
    if isinstance(sectors, Unknown):
        return sectors
    if isinstance(mount, Unknown):
        return Unknown(f"{_NAME}: {mount.why}")
    device, (offset, size) = mount.source, sectors
    if _is_multi_device_btrfs(host, device):
        return Unknown(f"{_NAME} is on one disk of several: which of them GRUB reads is not known")
    try:
        return _SecondBlock(device, offset, read_sectors(host, device, offset, size))
    except OSError as error:
        return Unknown(f"{_NAME} on {device}: {error.strerror}")


def _is_multi_device_btrfs(host: Host, device: str) -> bool:
    """Return whether the btrfs on a device spans several devices (see /sys/fs/btrfs)."""
    name = Path(device).name
    folders = host.path("/sys/fs/btrfs").glob("*/devices")
    return any((folder / name).exists() and len(list(folder.iterdir())) > 1 for folder in folders)
