"""Finds the carrier for the one-shots of this host, and reads the one-shot of the menu's carrier.

A one-shot applies to the next boot only, and that boot clears it.
"""

from typing import Final, TypeAlias

from trialboot.core.errors import LoaderError
from trialboot.core.facts import EntryId, Unknown
from trialboot.core.loaders.menu import (
    RAID_MEMBER,
    SYSTEMD_BOOT,
    Carrier,
    Menu,
)
from trialboot.host.door import Host
from trialboot.loaders.boot_files import known_mounts
from trialboot.loaders.one_shots import efi_variable
from trialboot.loaders.one_shots.boot_next import BootNext
from trialboot.loaders.one_shots.environment_block import EnvironmentBlock
from trialboot.loaders.one_shots.kexec import Kexec
from trialboot.loaders.one_shots.own_block import OwnBlock
from trialboot.loaders.one_shots.raid_member import raid_members
from trialboot.loaders.one_shots.trial_block import SET_IN_THIS_BOOT, TrialBlock

OneShot: TypeAlias = EnvironmentBlock | TrialBlock
"""A carrier of one-shots: GRUB's own block, or one of ours."""
_ESP: Final = ("/boot/efi", "/efi", "/boot")
_IN_FOLDER: Final = {kind.kind: kind for kind in (BootNext, OwnBlock, Kexec)}


def carrier_for(host: Host) -> OneShot | Unknown:
    """Return the first carrier that works, or Unknown with the reasons why none does.

    Without a carrier, GRUB refuses each one-shot that it cannot clear (09_trialboot).
    """
    block = EnvironmentBlock(host)
    if why := block.against_default():
        return Unknown(why)
    if not block.against():
        return block
    reasons: dict[str, None] = {}
    for carrier in _others(host):
        against = carrier.against()
        if not against:
            return carrier
        reasons.update(dict.fromkeys(against))
    return Unknown(
        f"nothing else carries a one-shot: {'; '.join(reasons)}. A plain partition of 1 MiB or "
        "more with ext2 or vfat, mounted below /boot, would; so does boot.by_kexec = true in "
        "trialboot.toml"
    )


def carrier_in(host: Host, menu: Menu) -> OneShot:
    """Return the carrier from which the menu on disk reads a one-shot."""
    if menu.carrier is None:
        return EnvironmentBlock(host)
    for carrier in _others(host):
        if carrier.carrier == menu.carrier:
            return carrier
    if menu.carrier.kind == RAID_MEMBER:
        raise LoaderError("the menu takes one-shots from a disk that has left its RAID")
    where = menu.carrier.folder
    raise LoaderError(f"the menu takes one-shots from {where}: mount it, or run update-grub")


def other_carriers(host: Host, menu: Menu | Unknown) -> list[TrialBlock]:
    """Return the carriers that have files on this host, without GRUB's own block.

    The menu's carrier is always among them, mounted or not: BootNext is in the firmware.
    """
    used = menu.carrier if isinstance(menu, Menu) else None
    return [each for each in _others(host) if each.carrier == used or each.has_files()]


def read_once(host: Host, carrier: Carrier) -> tuple[str | Unknown, str]:
    """Return what a menu's carrier boots once, and why that is not certain; both may be empty."""
    found = _find(host, carrier)
    if found:
        return found.read_once(), found.why_hidden()
    has_left = (
        "the one-shot is stored on a disk that has left its RAID: add it and wait for the "
        "rebuild, or take it out of the machine"
    )
    return "", has_left if host.exists(SET_IN_THIS_BOOT) else ""


def why_perhaps_lost(host: Host, menu: Menu, entry: EntryId) -> str:
    """Return why the one-shot for an entry may never have been booted; empty if it was."""
    try:
        if menu.loader == SYSTEMD_BOOT:
            return efi_variable.why_perhaps_lost(host, entry)
        carrier = _find(host, menu.carrier) if menu.carrier else None
        return carrier.why_perhaps_lost() if carrier else ""
    except OSError as error:
        return f"whether it was booted cannot be read: {error.strerror}"


def _find(host: Host, carrier: Carrier) -> TrialBlock | None:
    """Return the carrier that a menu names; None for a disk that has left its RAID."""
    if carrier.kind == RAID_MEMBER:
        return next((each for each in raid_members(host) if each.carrier == carrier), None)
    return _IN_FOLDER[carrier.kind](host, carrier.folder)


def _others(host: Host) -> tuple[TrialBlock, ...]:
    """Return the carriers besides GRUB's own block. Those that GRUB clears come first."""
    by_firmware = [BootNext(host, folder) for folder in _ESP]
    # An ESP, or a partition made for this.
    places = dict.fromkeys(mount.place for mount in known_mounts(host))
    folders = [place for place in places if place == "/efi" or place.startswith("/boot/")]
    return (
        *(carrier for carrier in by_firmware if not carrier.is_on_array),
        *(OwnBlock(host, folder) for folder in folders),
        *raid_members(host),
        *(carrier for carrier in by_firmware if carrier.is_on_array),
        Kexec(host),
    )
