"""Finds the carrier for the one-shots of this host, and reads the one-shot of the menu's carrier.

A one-shot applies to the next boot only, and that boot clears it.
"""

from contextlib import suppress
from typing import Final, TypeAlias

from trialboot.core.basic_host_facts import EntryId, Unknown
from trialboot.core.errors import LoaderError
from trialboot.core.menus.menu import RAID_MEMBER, SYSTEMD_BOOT, Menu, OneShotCarrier
from trialboot.host.host import Host
from trialboot.loaders.boot_files import read_mounts_or_empty
from trialboot.loaders.one_shots import efi_variable
from trialboot.loaders.one_shots.env_block_on_partition import PartitionCarrier
from trialboot.loaders.one_shots.environment_block import EnvironmentBlock
from trialboot.loaders.one_shots.failed_carriers import read_failed_carriers, record_failed_carrier
from trialboot.loaders.one_shots.kexec import KexecCarrier
from trialboot.loaders.one_shots.raid_member import list_raid_member_carriers
from trialboot.loaders.one_shots.trial_env_file import SET_IN_THIS_BOOT, TrialEnvCarrier
from trialboot.loaders.one_shots.uefi_boot_next import BootNext

OneShot: TypeAlias = EnvironmentBlock | TrialEnvCarrier
"""A carrier of one-shots: GRUB's own block, or one of ours."""
_ESP: Final = ("/boot/efi", "/efi", "/boot")
_HAS_LEFT: Final = "its one-shot was on a disk that has left its RAID"
_IN_FOLDER: Final = {kind.kind: kind for kind in (BootNext, PartitionCarrier, KexecCarrier)}


def choose_carrier(host: Host) -> OneShot | Unknown:
    """Return the first carrier that works, or Unknown with the reasons why none does.

    One that has lost a one-shot comes after all others. Without a carrier, GRUB refuses each
    one-shot that it cannot clear (09_trialboot).
    """
    block = EnvironmentBlock(host)
    if why := block.why_default_unwritable():
        return Unknown(why)
    if not block.why_unusable():
        return block
    reasons: dict[str, None] = {}
    losses = {carrier: place for place, carrier in enumerate(read_failed_carriers(host))}
    for carrier in sorted(
        _list_alternative_carriers(host), key=lambda each: losses.get(each.carrier, -1)
    ):
        against = carrier.why_unusable()
        if not against:
            return carrier
        reasons.update(dict.fromkeys(against))
    return Unknown(
        f"nothing else carries a one-shot: {'; '.join(reasons)}. A plain partition of 1 MiB or "
        "more with ext2 or vfat, mounted below /boot, would; so does boot.by_kexec = true in "
        "trialboot.toml"
    )


def carrier_used_by_menu(host: Host, menu: Menu) -> OneShot:
    """Return the carrier from which the menu on disk reads a one-shot."""
    if menu.carrier is None:
        return EnvironmentBlock(host)
    for carrier in _list_alternative_carriers(host):
        if carrier.carrier == menu.carrier:
            return carrier
    if menu.carrier.kind == RAID_MEMBER:
        raise LoaderError("the menu takes one-shots from a disk that has left its RAID")
    where = menu.carrier.folder
    raise LoaderError(f"the menu takes one-shots from {where}: mount it, or run update-grub")


def find_installed_alternative_carriers(host: Host, menu: Menu | Unknown) -> list[TrialEnvCarrier]:
    """Return the carriers that have files on this host, without GRUB's own block.

    The menu's carrier is always among them, mounted or not: BootNext is in the firmware.
    """
    used = menu.carrier if isinstance(menu, Menu) else None
    return [
        each
        for each in _list_alternative_carriers(host)
        if each.carrier == used or each.has_files()
    ]


def read_one_shot_from_carrier(host: Host, carrier: OneShotCarrier) -> tuple[str | Unknown, str]:
    """Return what a menu's carrier boots once, and why that is not certain; both may be empty."""
    found = _find_carrier(host, carrier)
    if found:
        return found.read_one_shot_entry(), found.why_one_shot_uncertain()
    has_left = (
        "the one-shot is stored on a disk that has left its RAID: add it and wait for the "
        "rebuild, or take it out of the machine"
    )
    return "", has_left if host.exists(SET_IN_THIS_BOOT) else ""


def why_one_shot_may_be_lost(host: Host, menu: Menu, entry: EntryId) -> str:
    """Return why the one-shot for an entry may never have been booted; empty if it was."""
    try:
        if menu.loader == SYSTEMD_BOOT:
            return efi_variable.why_efi_one_shot_may_be_lost(host, entry)
        if menu.carrier is None:
            return ""
        carrier = _find_carrier(host, menu.carrier)
        return carrier.why_one_shot_may_be_lost() if carrier else _HAS_LEFT
    except OSError as error:
        return f"whether it was booted cannot be read: {error.strerror}"


def record_carrier_that_lost_one_shot(host: Host, menu: Menu | Unknown) -> None:
    """Record that the menu's carrier has lost a one-shot, if so, before the evidence is deleted.

    A failure is ignored, because it must not prevent a rollback: the carrier is then used again.
    """
    if isinstance(menu, Menu) and menu.carrier:
        with suppress(LoaderError, OSError):
            carrier = _find_carrier(host, menu.carrier)
            if carrier and carrier.has_lost_one_shot():
                record_failed_carrier(host, menu.carrier)


def remove_unused_carrier(host: Host, carrier: OneShotCarrier) -> None:
    """Remove what a carrier has left, now that the menu no longer reads it.

    A failure is ignored: the remains boot nothing, and disarming removes them or reports why not.
    """
    with suppress(LoaderError, OSError):
        if found := _find_carrier(host, carrier):
            found.remove()


def _find_carrier(host: Host, carrier: OneShotCarrier) -> TrialEnvCarrier | None:
    """Return the carrier that a menu names; None for a disk that has left its RAID."""
    if carrier.kind == RAID_MEMBER:
        return next(
            (each for each in list_raid_member_carriers(host) if each.carrier == carrier), None
        )
    return _IN_FOLDER[carrier.kind](host, carrier.folder)


def _list_alternative_carriers(host: Host) -> tuple[TrialEnvCarrier, ...]:
    """Return the carriers besides GRUB's own block; the one that depends on least comes first.

    A block on a disk needs GRUB alone. The ESP is the last place for one, because the firmware and
    other programs write there too. BootNext also needs the firmware and a second copy of GRUB.
    """
    places = dict.fromkeys(mount.place for mount in read_mounts_or_empty(host))
    folders = [place for place in places if place == "/efi" or place.startswith("/boot/")]
    return (
        *(PartitionCarrier(host, folder) for folder in folders if folder not in _ESP),
        *list_raid_member_carriers(host),
        *(PartitionCarrier(host, folder) for folder in folders if folder in _ESP),
        *(BootNext(host, folder) for folder in _ESP),
        KexecCarrier(host),
    )
