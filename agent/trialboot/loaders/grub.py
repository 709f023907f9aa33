"""Writes GRUB 2 of Debian and Ubuntu: its default, its one-shot, and our entry in its menu."""

from collections.abc import Iterable
from typing import ClassVar, Final

from trialboot.core.basic_host_facts import EntryId, Unknown
from trialboot.core.boot_set import Fingerprint
from trialboot.core.errors import LoaderError
from trialboot.core.menus.grub import GrubScriptFile
from trialboot.core.menus.grub_saved_default import with_default_entry
from trialboot.core.menus.kept_boot_files import KeptBootFiles
from trialboot.core.menus.menu import (
    CANDIDATE,
    GRUB,
    KNOWN_GOOD,
    SAVED,
    Menu,
    MenuEntry,
    ResolvedEntry,
    may_have_one_shot,
    resolve_wanted_entry,
    unattended_boot_obstacles,
)
from trialboot.host.file_systems.file_system_journals import why_grub_may_read_stale_data
from trialboot.host.files import remove_durably, remove_folder_if_empty
from trialboot.loaders import host_menu_backup, known_good_entry_edits
from trialboot.loaders.boot_files import GRUB_CFG, GRUB_FOLDER
from trialboot.loaders.entry_checks import (
    get_menu_entry_or_raise,
    require_bootable_entry,
    require_kept_files_exist,
    write_entry_with_undo_on_error,
)
from trialboot.loaders.errors import naming
from trialboot.loaders.grub_cfg import (
    GrubCfgDraft,
    delete_leftover_grub_cfg_draft,
    find_menu_regeneration_obstacles,
    list_possible_menu_locales,
    open_grub_cfg_draft,
)
from trialboot.loaders.interface import Loader
from trialboot.loaders.known_good_file import (
    KNOWN_GOOD_FILE,
    format_known_good_file_for_grub,
    with_candidate_variables,
    with_new_carrier_variables,
)
from trialboot.loaders.menu_files import parse_grub_menu, read_menu
from trialboot.loaders.one_shots.carriers import (
    carrier_used_by_menu,
    choose_carrier,
    find_installed_alternative_carriers,
    record_carrier_that_lost_one_shot,
    remove_unused_carrier,
)
from trialboot.loaders.one_shots.environment_block import EnvironmentBlock
from trialboot.loaders.one_shots.failed_carriers import clear_failed_carriers
from trialboot.loaders.one_shots.uefi_boot_next import BootNext

_MKCONFIG_SECONDS: Final = 300.0
_OTHER_DEFAULT: Final = (
    f"update-grub would make a {GRUB_CFG} that boots another kernel than the present one: it was "
    "edited by hand, or is older than its settings. Move its entries to /etc/grub.d/40_custom and "
    "its default to GRUB_DEFAULT, and run update-grub"
)
_OUR_ENTRY: Final = f"menuentry_id_option '{KNOWN_GOOD}'"
"""Text that appears in a menu only in the entry of 09_trialboot."""


class Grub(Loader):
    """The GRUB of a host. Writes are atomic, durable, and read back."""

    name: ClassVar[str] = GRUB

    def _set_default(self, _: Menu, entry: MenuEntry) -> None:
        self.grubenv_block.write(with_default_entry(self.grubenv_block.read_variables(), entry.id))

    def _write_one_shot(self, menu: Menu, entry: MenuEntry) -> None:
        """Set the one-shot in the carrier that the menu reads, and delete those of others."""
        record_carrier_that_lost_one_shot(self.host, menu)
        menu = self._switch_to_preferred_carrier(menu)
        carrier = carrier_used_by_menu(self.host, menu)
        super()._write_one_shot(menu, entry)
        if menu.carrier is None and (reasons := self.grubenv_block.why_unusable()):
            raise LoaderError(f"the menu reads one-shots only from grubenv: {'; '.join(reasons)}")
        for other in find_installed_alternative_carriers(self.host, menu):
            if other != carrier:
                other.clear_one_shot()
        carrier.set(entry.id)

    def _find_entry_obstacles(self, menu: Menu, entry: EntryId) -> Iterable[str]:
        try:
            known = get_menu_entry_or_raise(menu, entry)
            require_bootable_entry(self.host, known)
        except LoaderError as error:
            return (str(error),)
        carrier = choose_carrier(self.host)
        if isinstance(carrier, BootNext) and (taken := carrier.why_boot_next_in_use()):
            return (taken,)
        return unattended_boot_obstacles(menu, known)

    def clear_one_shot(self) -> None:
        """Delete a one-shot from all carriers. Raises `LoaderError` if one may still be set."""
        self.grubenv_block.clear_one_shot()
        menu = read_menu(self.host)
        record_carrier_that_lost_one_shot(self.host, menu)
        for carrier in find_installed_alternative_carriers(self.host, menu):
            carrier.clear_one_shot()
        menu = read_menu(self.host)
        if isinstance(menu, Menu) and may_have_one_shot(menu):
            # If `once_uncertainty` is empty, the carrier's disk returned an error a moment ago.
            raise LoaderError(menu.once_uncertainty or f"«{menu.once}» is still set to boot once")

    @property
    def grubenv_block(self) -> EnvironmentBlock:
        """GRUB's own environment block, which holds the default."""
        return EnvironmentBlock(self.host)

    def install(self, kept: KeptBootFiles) -> EntryId:
        """Make a kept boot set the known-good entry, which is the first of the menu."""
        carrier = choose_carrier(self.host)
        words = {} if isinstance(carrier, Unknown) else carrier.menu_script_variables()
        require_kept_files_exist(self.host, kept)
        menu = read_menu(self.host)
        has_candidate = isinstance(menu, Menu) and any(e.id == CANDIDATE for e in menu.entries)
        before = self._read_known_good_file() if has_candidate else b""
        script = with_new_carrier_variables(format_known_good_file_for_grub(kept, before), words)
        is_edited = isinstance(menu, Menu) and bool(
            known_good_entry_edits.find_foreign_edits_to_known_good(self.host, menu, kept)
        )
        self._install_entry_if_changed(menu, kept.boot_set.fingerprint, script, force=is_edited)
        return KNOWN_GOOD

    def _write_candidate_entry(self, kept: KeptBootFiles | None) -> None:
        menu = self.state()
        script = with_candidate_variables(self._read_known_good_file(), kept)
        present = [entry.arguments for entry in menu.entries if entry.id == CANDIDATE]
        differs = present != ([kept.command_line] if kept else [])
        self._install_entry_if_changed(menu, Fingerprint(menu.known_good), script, force=differs)

    def _read_known_good_file(self) -> bytes:
        path = self.host.path(KNOWN_GOOD_FILE)
        with naming(KNOWN_GOOD_FILE):
            return path.read_bytes() if path.exists() else b""

    def remove(self) -> None:
        """Restore the host's own menu and default, including its saved default."""
        for carrier in find_installed_alternative_carriers(self.host, read_menu(self.host)):
            carrier.remove()
        self.grubenv_block.restore_host_block()
        path = self.host.path(KNOWN_GOOD_FILE)
        remove_durably(path)
        with naming(GRUB_CFG):
            # Search the text, which works even if the menu cannot be parsed.
            has_entry = _OUR_ENTRY.encode() in self.host.path(GRUB_CFG).read_bytes()
        if has_entry:
            self._regenerate_menu(Fingerprint(""))
        else:
            delete_leftover_grub_cfg_draft(self.host)
        host_menu_backup.delete_host_menu_backup(self.host)
        clear_failed_carriers(self.host)
        remove_folder_if_empty(path.parent)

    def regenerate_menu_file(self) -> None:
        """Generate the menu again from the host's settings, check it, and rename it into place."""
        self._regenerate_menu(Fingerprint(self.state().known_good))

    def update_our_panic_in_menu(self) -> Menu | Unknown:
        """Generate the menu after the setting for our `panic=` has changed, and return it.

        It replaces grub.cfg only if nothing else differs. A menu that was edited by hand, or is
        older than its settings, stays until a known-good is pinned, which takes care of that.
        """
        present = self.state()
        with open_grub_cfg_draft(self.host) as draft:
            made = self._generate_draft_menu(draft, Fingerprint(present.known_good), present)
            if host_menu_backup.is_host_menu_apart_from_panic(self.host, draft.text()):
                draft.replace_grub_cfg()
        return made

    def _describe_carrier_and_obstacles(self) -> tuple[str, tuple[str, ...]]:
        carrier, by_hand = choose_carrier(self.host), find_menu_regeneration_obstacles(self.host)
        if isinstance(carrier, Unknown):
            return "", (*by_hand, *self.grubenv_block.why_unusable(), carrier.why)
        return carrier.description, by_hand

    def _collect_protection_notes(self, menu: Menu, carrier: str) -> tuple[str, ...]:
        notes = []
        if host_menu_backup.was_host_menu_edited_by_hand(self.host):
            notes.append(
                f"{host_menu_backup.COPY} is the menu from before trialboot, which update-grub "
                "would not make; disarming restores it, unless another one was made meanwhile"
            )
        wanted = resolve_wanted_entry(menu)
        lost = (
            host_menu_backup.read_dropped_args_and_initrds(self.host, wanted.entry)
            if isinstance(wanted, ResolvedEntry)
            else ()
        )
        if lost:
            notes.append(host_menu_backup.describe_dropped_args_and_initrds(lost))
        if carrier not in {"", self.grubenv_block.description}:
            notes.append(f"a candidate is booted once through {carrier}")
        notes.append(why_grub_may_read_stale_data(self.host, GRUB_FOLDER))
        return tuple(note for note in notes if note)

    def _install_entry_if_changed(
        self,
        present: Menu | Unknown,
        fingerprint: Fingerprint,
        script: bytes,
        *,
        force: bool = False,
    ) -> bool:
        """Write the file for 09_trialboot and generate the menu; on failure restore the file.

        Without `force`, nothing happens if both are up to date. Return whether anything was
        written.
        """
        path = self.host.path(KNOWN_GOOD_FILE)
        before = path.read_bytes() if path.exists() else None
        if (
            before == script
            and not force
            and self._is_known_good_entry_valid(present, fingerprint)
        ):
            return False
        if before is None and isinstance(present, Menu) and not present.known_good:
            self._back_up_host_menu(fingerprint)
        with write_entry_with_undo_on_error(path, script):
            self._regenerate_menu(fingerprint)
        used = present.carrier if isinstance(present, Menu) else None
        if used and self.state().carrier != used:
            remove_unused_carrier(self.host, used)
        return True

    def _switch_to_preferred_carrier(self, menu: Menu) -> Menu:
        """Make the menu read one-shots from the carrier that is preferred now."""
        carrier = choose_carrier(self.host)
        path = self.host.path(KNOWN_GOOD_FILE)
        if isinstance(carrier, Unknown) or not menu.known_good or not path.exists():
            return menu
        script = with_new_carrier_variables(path.read_bytes(), carrier.menu_script_variables())
        has_changed = self._install_entry_if_changed(menu, Fingerprint(menu.known_good), script)
        return self.state() if has_changed else menu

    def _is_known_good_entry_valid(self, menu: Menu | Unknown, fingerprint: Fingerprint) -> bool:
        try:
            self._require_valid_known_good_entry(menu, fingerprint)
        except LoaderError:
            return False
        return True

    def _regenerate_menu(self, fingerprint: Fingerprint) -> None:
        """Generate grub.cfg next to the old one, check it, and rename it into place.

        grub-mkconfig writes its output in place (`cat >`): after a power cut half of it would be
        missing. If another update-grub has written grub.cfg meanwhile, the draft is generated
        again.
        """
        with open_grub_cfg_draft(self.host) as draft:
            is_published = False
            while not is_published:
                self._generate_draft_menu(draft, fingerprint, read_menu(self.host))
                if not fingerprint:
                    draft.replace_text(
                        host_menu_backup.choose_menu_content_to_restore(self.host, draft.text())
                    )
                is_published = draft.replace_grub_cfg()

    def _generate_draft_menu(
        self, draft: GrubCfgDraft, fingerprint: Fingerprint, present: Menu | Unknown
    ) -> Menu | Unknown:
        """Generate a menu, check it and return it.

        Titles depend on the locale, and a default may be a title. The menu is therefore generated
        in the host's locale first, then in others, until the host's own default is unchanged.
        """
        made: Menu | Unknown = present
        for words in (*(["env", *locale] for locale in list_possible_menu_locales(self.host)), []):
            command = [*words, "grub-mkconfig", "-o", draft.shown]
            self.host.run(command, timeout=_MKCONFIG_SECONDS)
            self.host.run(["grub-script-check", draft.shown])
            text = draft.text()
            made = parse_grub_menu(
                self.host, GrubScriptFile(GRUB_CFG, text), self.grubenv_block.read_variables()
            )
            if fingerprint or _OUR_ENTRY in text:
                self._require_valid_known_good_entry(made, fingerprint)
            if fingerprint:
                self._require_unmodified_known_good_entry(made)
            if _has_same_default_kernel(present, made):
                break
        return made

    def _back_up_host_menu(self, known_good: Fingerprint) -> None:
        """Keep the host's own menu, before ours replaces it for the first time."""
        with open_grub_cfg_draft(self.host) as draft:
            present = read_menu(self.host)
            made = self._generate_draft_menu(draft, Fingerprint(""), present)
            if not _has_same_default_kernel(present, made):
                raise LoaderError(_OTHER_DEFAULT)
            # What the host's default entry has now, and would not have in a menu of ours.
            wanted = [
                resolve_wanted_entry(menu) for menu in (present, made) if isinstance(menu, Menu)
            ]
            entries = [found.entry for found in wanted if isinstance(found, ResolvedEntry)]
            lost = (
                host_menu_backup.find_dropped_args_and_initrds(*entries)
                if len(entries) == len((present, made))
                else ()
            )
            host_menu_backup.save_host_menu_backup(self.host, draft.text(), known_good, lost)

    def _require_valid_known_good_entry(
        self, menu: Menu | Unknown, fingerprint: Fingerprint
    ) -> None:
        """Raise `LoaderError` if a menu lacks our entry for a boot set, or has one for none."""
        if isinstance(menu, Unknown):
            raise LoaderError(f"grub-mkconfig: {menu.why}")
        if menu.known_good != fingerprint:
            known_good = menu.known_good or "no known-good entry"
            raise LoaderError(f"grub-mkconfig wrote {known_good}, not {fingerprint or 'none'}")
        if not fingerprint:
            return
        ours = get_menu_entry_or_raise(menu, KNOWN_GOOD)
        require_bootable_entry(self.host, ours)
        if ours.place != (0,):
            raise LoaderError(
                "the known-good is not the first entry: what sorts before 09_trialboot?"
            )
        if menu.sets_default:
            raise LoaderError(f"{menu.sets_default} sets the default, and overrides the one-shot")
        if menu.default_spec != SAVED:
            raise LoaderError(
                f"GRUB_DEFAULT is «{menu.default_spec}», not saved: a file in /etc/default/grub.d "
                "that is read after trialboot.cfg sets it"
            )

    def _require_unmodified_known_good_entry(self, menu: Menu | Unknown) -> None:
        """Raise `LoaderError` if the known-good's entry in a draft differs from known-good.sh."""
        for why in (
            known_good_entry_edits.find_foreign_edits_in_draft_menu(self.host, menu)
            if isinstance(menu, Menu)
            else ()
        ):
            raise LoaderError(f"grub-mkconfig: the known-good is not as it was kept, {why}")


def _has_same_default_kernel(present: Menu | Unknown, made: Menu | Unknown) -> bool:
    """Return whether the host's default boots the same kernel; True if `present` is unknown."""
    return isinstance(present, Unknown) or _find_host_default_kernel(
        made
    ) == _find_host_default_kernel(present)


def _find_host_default_kernel(menu: Menu | Unknown) -> tuple[str, bool]:
    """Return the kernel that the host's own default boots, and whether it names an entry.

    The kernel is empty if it is not known.
    """
    wanted = menu if isinstance(menu, Unknown) else resolve_wanted_entry(menu)
    if isinstance(wanted, Unknown):
        return "", False
    return wanted.entry.kernel, not wanted.fell_back
