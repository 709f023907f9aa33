"""Judges the boot loader for doctor: menu and one-shot, the known-good, and room for more."""

from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.menus.menu import GRUB_BLS, KNOWN_GOOD, SAVED, SYSTEMD_BOOT, Menu
from trialboot.core.menus.other_boot_menus import BootOrder
from trialboot.core.protection.protection_level import FIRST_REBOOT
from trialboot.core.status_enums import ProtectionLevel
from trialboot.core.update.needed_disk_space import SETS_FOR_PACKAGE_RUN, SETS_KEPT
from trialboot.features.doctor.rules.facts_and_rows import (
    ALMOST_FULL,
    ARM,
    DoctorFacts,
    DoctorRow,
    GrubConfigFacts,
    KnownGoodFacts,
    Severity,
    blocks,
    fine,
    format_mebibytes,
    lowers,
    note,
    unknown,
    warning,
)

_VARIABLE: Final = "the EFI variable LoaderEntryOneShot"
_WITHOUT_BLOCK: Final = "see «What carries the one-shot» in platforms.md"
"""The loader's reasons say what would help, which differs between loaders."""


def check_boot_loader(host: DoctorFacts) -> DoctorRow:
    """Judge whether the boot loader is known, and trialboot may write it."""
    if host.instead:
        return blocks(host.instead.found, host.instead.remedy)
    if isinstance(host.menu, Unknown):
        is_held = isinstance(host.kept, KnownGoodFacts) and host.kept.pinned
        held = ", and this host stays on the known-good" if is_held else ""
        return DoctorRow(
            Severity.BLOCKS if host.as_root else Severity.UNKNOWN,
            f"its menu is not understood{held}: {host.menu.why}",
            "if a file has a mistake, correct it; «trialboot next --now» as root tries again",
        )
    if host.uncontrolled:
        return blocks(host.uncontrolled, "leave it in observe mode: it judges each boot there too")
    against = check_efi_boot_order(host.order) if host.order else None
    return against or check_cloned_boot_partition(host.twin) or fine(host.menu.loader)


def check_efi_boot_order(order: BootOrder) -> DoctorRow | None:
    """Return a row if the firmware may boot something other than this host's menu."""
    if order.before:
        text = (
            f"{order.before} comes before {order.started}, which has started this boot: "
            "the next one may read another menu"
        )
        return lowers(text, f"efibootmgr -o {order.put_first}")
    if order.is_network:
        text = f"{order.started} has started this boot from a server: that one decides what boots"
        return note(text, "have the server hand over to this host's disk")
    if order.unmounted:
        device = f"/dev/disk/by-partuuid/{order.unmounted}"
        text = (
            f"{order.started} has started this boot from {device}, which is not mounted at "
            "/boot/efi, /efi or /boot: which menu GRUB reads there is not seen"
        )
        return note(text, f"mount {device} /boot/efi, and so in /etc/fstab")
    if order.server_before:
        text = (
            f"{order.server_before} comes before {order.started}, which has started this boot: if "
            "a server answers, that one decides what boots"
        )
        remedy = (
            "leave it so on a rented server: its rescue system starts that way; elsewhere, have "
            "the server hand over to this host's disk"
        )
        return note(text, remedy)
    if order.other_esp:
        text = (
            f"{order.other_esp} is there if {order.started} fails, and starts GRUB from an ESP "
            "that is not mounted: which menu it reads is not seen"
        )
        return note(text, "keep that ESP the same as /boot/efi: it boots if the first disk fails")
    return None


def check_cloned_boot_partition(device: str) -> DoctorRow | None:
    """Warn that GRUB may read its menu from a copy of /boot; `device` is empty without a copy."""
    if not device:
        return None
    text = (
        f"{device} is a copy of the file system of /boot, with the same UUID: GRUB reads the one "
        "that it finds first"
    )
    remedy = (
        f"tune2fs -U random {device} (ext4), xfs_admin -U generate {device}, or remove that disk"
    )
    return note(text, remedy)


def check_one_shot_carrier(host: DoctorFacts) -> DoctorRow:
    """Judge what holds the one-shot, or why nothing can hold it."""
    protection = host.protection
    if isinstance(protection, Unknown):
        needs_menu = "it needs a boot loader that trialboot can write"
        why = needs_menu if isinstance(host.menu, Unknown) else protection.why
        return unknown(why, _sudo_hint(host))
    if protection.level is ProtectionLevel.NONE:
        reasons = protection.against_once or protection.reasons
        return blocks("; ".join(reasons) or "no one-shot can be relied on", _WITHOUT_BLOCK)
    by_variable = isinstance(host.menu, Menu) and host.menu.loader == SYSTEMD_BOOT
    return fine(f"held by {_VARIABLE if by_variable else protection.carrier}")


def _sudo_hint(host: DoctorFacts) -> str:
    return "" if host.as_root else "sudo trialboot doctor"


def check_known_good(host: DoctorFacts) -> DoctorRow:
    """Judge whether there is an intact known-good to roll back to."""
    kept = host.kept
    if isinstance(kept, Unknown):
        return unknown(kept.why, _sudo_hint(host))
    if kept is None and host.uncontrolled:
        return note("none: it needs a boot loader that trialboot can write")
    if kept is None or not kept.pinned:
        return _check_boot_set_can_be_kept(host) or _make_no_known_good_yet_row(host, kept)
    return _check_pinned_known_good(host, kept)


def _check_pinned_known_good(host: DoctorFacts, kept: KnownGoodFacts) -> DoctorRow:
    """Judge the known-good that is the boot loader's default."""
    if kept.is_being_kept:
        return note(f"{kept.release} is being kept: ask again in a minute")
    if isinstance(kept.damage, Unknown):
        text = f"{kept.release} is kept; whether it is intact is not known: {kept.damage.why}"
        return unknown(text, _sudo_hint(host))
    if kept.damage:
        text = f"{kept.release} is not whole: {'; '.join(kept.damage)}"
        remedy = "systemctl restart trialbootd: it repairs what it can, or says why not"
        return lowers(text, remedy)
    if host.provisional:
        return note(f"provisional, and kept: {host.provisional}", is_prominent=True)
    return fine(f"{kept.release} is kept, and its hashes match")


def _check_boot_set_can_be_kept(host: DoctorFacts) -> DoctorRow | None:
    """Return why the running boot set cannot be kept; None if it can or another row says why."""
    if not host.unread_running or isinstance(host.menu, Unknown):
        return None
    if not host.as_root:
        return unknown(host.unread_running, _sudo_hint(host))
    if host.unread_wanted:
        text = f"no boot set of this host can be read, so none can be kept: {host.unread_wanted}"
        return blocks(text, "«trialboot next --now» reads them again")
    text = f"none: what runs now cannot be kept: {host.unread_running}"
    return warning(text, FIRST_REBOOT)


def _make_no_known_good_yet_row(host: DoctorFacts, kept: KnownGoodFacts | None) -> DoctorRow:
    """Describe a host on which nothing is kept yet, but can be."""
    remedy = "" if host.is_armed else ARM
    if host.provisional:
        return note(f"the first one is provisional: {host.provisional}", is_prominent=True)
    if kept is None:
        text = "none yet: an armed host keeps what runs after the next sound verdict"
    else:
        text = f"{kept.release} has passed and is not kept yet"
    return note(text, remedy)


# --- the menu -----------------------------------------------------------------------------------


def check_known_good_entry_is_first(host: DoctorFacts) -> DoctorRow | None:
    """Judge whether our entry is the first of the menu, or will be."""
    if isinstance(host.menu, Unknown):
        return None
    return _check_our_grub_script_runs_first(host.grub) or _check_known_good_entry_in_menu(
        host, host.menu
    )


def _check_our_grub_script_runs_first(grub: GrubConfigFacts | Unknown | None) -> DoctorRow | None:
    """Return which of GRUB's scripts keeps our entry from being the first one."""
    if grub is None:
        return None
    if isinstance(grub, Unknown):
        return unknown(grub.why, "sudo trialboot doctor")
    if not grub.script:
        text = "/etc/grub.d/09_trialboot does not run"
        return blocks(text, "chmod +x /etc/grub.d/09_trialboot, or reinstall trialboot")
    if grub.before_ours:
        text = f"not the first of the menu: before it come those of {', '.join(grub.before_ours)}"
        return blocks(text, f"mv {grub.before_ours[0]} /etc/grub.d/40_NAME && update-grub")
    return None


def _check_known_good_entry_in_menu(host: DoctorFacts, menu: Menu) -> DoctorRow:
    kept = host.kept
    if isinstance(kept, Unknown):
        return unknown(kept.why, _sudo_hint(host))
    if kept is None or not kept.pinned:
        return fine("none is needed yet; nothing sorts before it")
    if menu.known_good != kept.fingerprint or not menu.entries:
        text = "the menu has no entry for the known-good"
        lack = lowers(text, "systemctl restart trialbootd: it installs the entry again")
        return note("it is being written") if kept.is_being_kept else lack
    first = min(menu.entries, key=lambda entry: entry.place)
    # With boot entries the machine id decides the order, as the loader's notes say.
    if menu.loader != GRUB_BLS and menu.default_spec == SAVED and first.id != KNOWN_GOOD:
        return lowers(f"«{first.title}» comes before it", "update-grub")
    if not kept.entry_has_booted:
        text = "never booted on this host, so it is not known to boot"
        drill = "trialboot drill panic, on a drained node: it reboots twice"
        return note(text) if host.provisional else note(text, drill, is_prominent=True)
    return fine("in the menu")


def check_default_entry(host: DoctorFacts) -> DoctorRow | None:
    """Judge whether trialboot can set the boot loader's default."""
    menu = host.menu
    if isinstance(menu, Unknown):
        return None
    if isinstance(host.following, Unknown):
        text = f"what this host itself boots next is not known: {host.following.why}"
        remedy = "correct that entry or GRUB_DEFAULT: a host that is armed would stay on what runs"
        return blocks(text, remedy)
    if set_elsewhere := _check_default_overrides(host.grub, menu):
        return set_elsewhere
    if menu.loader == GRUB_BLS and menu.default_spec != SAVED:
        text = f"GRUB_DEFAULT is «{menu.default_spec}», not saved"
        return blocks(
            text,
            f"set GRUB_DEFAULT=saved in /etc/default/grub; {_menu_regeneration_command(menu)}",
        )
    return _check_pinned_default(host, menu)


def _check_pinned_default(host: DoctorFacts, menu: Menu) -> DoctorRow:
    is_pinned = menu.known_good and host.grub is not None
    if is_pinned and menu.default_spec != SAVED:
        text = f"GRUB_DEFAULT is «{menu.default_spec}», not saved"
        return blocks(text, "update-grub, then look at /etc/default/grub.d")
    if is_pinned and menu.saved != KNOWN_GOOD:
        text = f"it is «{menu.saved}», which somebody saved after us"
        return note(text, "grub-set-default trialboot-known-good, or leave it: it is obeyed")
    return fine("the known-good" if menu.known_good else "the host's own until armed")


def _check_default_overrides(
    grub: GrubConfigFacts | Unknown | None, menu: Menu
) -> DoctorRow | None:
    """Return what sets another default after us, so that GRUB would not follow ours."""
    if menu.sets_default:
        text = f"{menu.sets_default} overrides the one-shot: no update can be tried"
        remedy = "remove «set default» there, and name the entry in GRUB_DEFAULT"
        return blocks(text, f"{remedy}; {_menu_regeneration_command(menu)}")
    if isinstance(grub, GrubConfigFacts) and grub.other_default:
        file = grub.other_default[0]
        text = f"{file} sets GRUB_DEFAULT or GRUB_SAVEDEFAULT after trialboot.cfg"
        return blocks(text, f"remove it from {file} and run update-grub")
    return None


def _menu_regeneration_command(menu: Menu) -> str:
    """Return the command that regenerates this menu."""
    return "grub2-mkconfig -o /boot/grub2/grub.cfg" if menu.loader == GRUB_BLS else "update-grub"


def check_ambiguous_entries(host: DoctorFacts) -> DoctorRow | None:
    """Judge whether some entries are never tried, because it is not known what they boot."""
    menu = host.menu
    if isinstance(menu, Unknown) or not menu.entries:
        return None
    uncertain = [entry for entry in menu.entries if entry.uncertainty]
    if not uncertain:
        return fine("what each boots is known")
    more = f", and {len(uncertain) - 1} more" if uncertain[1:] else ""
    text = f"never tried: «{uncertain[0].title}»{more}: {uncertain[0].uncertainty}"
    return note(text, "give each entry an id of its own, one kernel, and literal arguments")


def check_menu_needs_no_input(host: DoctorFacts) -> DoctorRow | None:
    """Judge whether a trial can begin and end without a person at the menu."""
    grub, menu = host.grub, host.menu
    if isinstance(menu, Menu) and menu.loader == SYSTEMD_BOOT and menu.waits:
        return lowers(menu.waits, "bootctl set-timeout 5")
    if grub is None or isinstance(grub, Unknown):
        return None
    if grub.waits:
        text = "it waits for ever: a host that comes back waits for somebody"
        remedy = (
            "set GRUB_TIMEOUT and GRUB_RECORDFAIL_TIMEOUT to 5 in /etc/default/grub; update-grub"
        )
        return lowers(text, remedy)
    if grub.password:
        text = "entries ask for a password: a trial waits for somebody"
        return lowers(text, "add --unrestricted to CLASS in /etc/grub.d/10_linux; update-grub")
    return fine("it waits for nobody")


# --- room and surroundings ----------------------------------------------------------------------


def check_free_space_in_boot(host: DoctorFacts) -> DoctorRow:
    """Judge whether /boot has room for package runs beside the kept boot sets.

    A kept boot set is linked, but takes room of its own once packages replace their files.
    """
    if isinstance(host.boot, Unknown):
        return unknown(host.boot.why)
    free, needed = format_mebibytes(host.boot.free), format_mebibytes(host.boot.needed)
    text = f"{free} free, a boot set takes {needed}"
    remedy = "remove kernels that nothing needs, or enlarge /boot: «/boot is full» in recovery.md"
    wanted = (SETS_FOR_PACKAGE_RUN + SETS_KEPT) * host.boot.needed - host.boot.kept
    is_risk = host.boot.free < wanted
    if is_risk:
        text += f": below {format_mebibytes(wanted)}, the kept files can make a kernel update fail"
    if host.boot.free < max(host.boot.needed, ALMOST_FULL):
        return lowers(text, remedy, is_risk=is_risk)
    return warning(text, remedy, is_risk=True) if is_risk else fine(text)


def check_sealed_keys(host: DoctorFacts) -> DoctorRow | None:
    """Judge whether a disk may stay locked: the known-good's entry changes what a TPM measures."""
    if not host.sealed_key:
        return None
    text = (
        f"{host.sealed_key} has a key that is sealed to a TPM: unless it is bound to PCR 7 alone, "
        "an armed host asks for the recovery passphrase at each boot"
    )
    return warning(text, "see «Keys that are sealed to a TPM» in platforms.md", is_risk=True)


def check_kexec_does_not_bypass_loader(host: DoctorFacts) -> DoctorRow:
    """Judge whether a reboot may bypass the boot loader, and so not start a trial."""
    if host.kexec:
        why = "; ".join(host.kexec)
        text = f"{why}: such a reboot goes past the boot loader, and is no trial"
        return note(text, "set LOAD_KEXEC=false where it is on; kexec -u")
    return fine("reboots go through the boot loader")


def check_secure_boot(host: DoctorFacts) -> DoctorRow | None:
    """Describe what Secure Boot means for kept boot sets. trialboot signs nothing itself."""
    if host.secure_boot is None:
        return None
    if isinstance(host.secure_boot, Unknown):
        return unknown(host.secure_boot.why)
    if host.secure_boot:
        return note("on: a kept kernel keeps its signature; initrds are not verified")
    return fine("off")


def warn_if_rpm_or_bls_host(host: DoctorFacts) -> DoctorRow | None:
    """Warn on a host with rpm or with BLS entries: trials there are untested on real hosts."""
    is_bls = isinstance(host.menu, Menu) and host.menu.loader == GRUB_BLS
    if not (host.rpm or is_bls):
        return None
    text = "tried on fixtures and on Debian with dnf, never on Fedora, RHEL or Amazon Linux"
    return note(text, "try one trial that may fail on a host that you can reach by its console")
