"""Writes the environment block and our entry for GRUB with `loader/entries` (Fedora, RHEL).

It follows documentation and source: grub-core/commands/blscfg.c of
https://github.com/rhboot/grub2, and grubby and kernel-install's 20-grub.install, which write the
same environment block. It has booted only with Debian's GRUB; `protection` reports that.
"""

from collections.abc import Mapping
from os.path import normpath
from pathlib import Path
from typing import ClassVar, Final

from trialboot.core.basic_host_facts import EntryId, Unknown
from trialboot.core.errors import LoaderError
from trialboot.core.menus.blscfg import pad_options_to_avoid_grub_bug
from trialboot.core.menus.grub_lexer import quote_command_line
from trialboot.core.menus.grub_saved_default import (
    FALLBACK,
    ONCE,
    with_default_entry,
    with_known_good_fallback,
    without_known_good_fallback,
)
from trialboot.core.menus.kept_boot_files import KeptBootFiles
from trialboot.core.menus.menu import CANDIDATE, GRUB_BLS, KNOWN_GOOD, SAVED, Menu, MenuEntry
from trialboot.core.protection.protection_assessment import ENVIRONMENT_BLOCK
from trialboot.core.text.secret_masking import mask_secrets
from trialboot.host.file_systems.file_system_journals import (
    checkpoint_file_system_journal,
    why_grub_may_read_stale_data,
)
from trialboot.host.files import remove_durably
from trialboot.loaders.boot_files import (
    BOOT_SETS,
    ENTRIES,
    OTHER_GRUB_CFG,
    OTHER_GRUB_ENVIRONMENT,
    read_grub_environment_block,
)
from trialboot.loaders.entry_checks import (
    require_bootable_entry,
    require_kept_files_exist,
    require_known_good_entry,
    require_menu_matches_loader,
    write_entry_with_undo_on_error,
    write_or_remove_entry_file,
)
from trialboot.loaders.errors import naming, raise_if_unknown
from trialboot.loaders.interface import Loader
from trialboot.loaders.known_good_file import (
    remove_known_good_file,
    write_known_good_sh_for_package_hook,
)
from trialboot.loaders.menu_files import menu_path_to_host_path, read_menu
from trialboot.loaders.one_shots.environment_block import (
    find_env_block_obstacles,
    restore_env_block_from_backup,
    write_env_block_variables,
)
from trialboot.loaders.one_shots.second_env_block import clear_one_shot_in_second_env_block

_ENTRY: Final = f"/boot/{ENTRIES}/{KNOWN_GOOD}.conf"
_CANDIDATE_ENTRY: Final = f"/boot/{ENTRIES}/{CANDIDATE}.conf"
_MAX_LINKS: Final = 8
"""The maximum number of chained links to follow; real hosts have one, to the ESP."""
_UNTRIED: Final = (
    "GRUB with boot entries was tested on Debian, and not on Fedora, RHEL or Amazon Linux: "
    "try a rollback by hand first"
)
_ORDER: Final = (
    "the known-good need not be the first entry here: where GRUB loses its environment block, it "
    "boots whatever is first"
)

_UNLOADED: Final = (
    "a candidate whose kernel GRUB cannot load falls to the known-good; but GRUB of Fedora 30 to "
    "42, and of RHEL 9 and 10 from before November 2025, waits at its menu instead"
)


class GrubBls(Loader):
    """The GRUB of a host with boot entries. Writes are atomic, durable, and read back."""

    name: ClassVar[str] = GRUB_BLS

    def _set_default(self, menu: Menu, entry: MenuEntry) -> None:
        if menu.default_spec != SAVED:
            raise LoaderError(
                f"GRUB_DEFAULT is «{menu.default_spec}», not saved: set it in /etc/default/grub "
                "and run grub2-mkconfig"
            )
        self._write_grubenv(with_default_entry(self._read_grubenv(), entry.id))

    def _write_one_shot(self, menu: Menu, entry: MenuEntry) -> None:
        super()._write_one_shot(menu, entry)
        self._write_grubenv({**with_known_good_fallback(self._read_grubenv()), ONCE: entry.id})

    def clear_one_shot(self) -> None:
        """Delete a one-shot."""
        values = self._read_grubenv()
        clear_one_shot_in_second_env_block(self.host, OTHER_GRUB_CFG, values)
        left = without_known_good_fallback(values)
        if left.pop(ONCE, "") or left.get(FALLBACK) != values.get(FALLBACK):
            self._write_grubenv(left)

    def install(self, kept: KeptBootFiles) -> EntryId:
        """Make a kept boot set the known-good entry."""
        path = self.host.path(_ENTRY)
        with write_entry_with_undo_on_error(path, self._format_entry_file(kept)):
            with naming(_ENTRY):
                checkpoint_file_system_journal(self.host, path.parent)
                checkpoint_file_system_journal(self.host, self.host.path(BOOT_SETS))
                write_known_good_sh_for_package_hook(self.host, kept.boot_set)
            self._verify_known_good_entry(kept)
        return KNOWN_GOOD

    def _write_candidate_entry(self, kept: KeptBootFiles | None) -> None:
        path = self.host.path(_CANDIDATE_ENTRY)
        write_or_remove_entry_file(path, self._format_entry_file(kept) if kept else None)
        with naming(_CANDIDATE_ENTRY):
            checkpoint_file_system_journal(self.host, path.parent)

    def remove(self) -> None:
        """Restore the host's own menu and default, including its saved default."""
        require_menu_matches_loader(read_menu(self.host), GRUB_BLS)
        restore_env_block_from_backup(self.host, self._require_grubenv_path())
        path = self.host.path(_ENTRY)
        with naming(_ENTRY):
            remove_durably(self.host.path(_CANDIDATE_ENTRY))
            if remove_durably(path):
                checkpoint_file_system_journal(self.host, path.parent)
            remove_known_good_file(self.host)

    def _describe_carrier_and_obstacles(self) -> tuple[str, tuple[str, ...]]:
        # This grub.cfg has no script of ours that guards it: if GRUB could not clear the one-shot,
        # a candidate that fails would boot again and again.
        return ENVIRONMENT_BLOCK, find_env_block_obstacles(self.host, self._find_grubenv_path())

    def _collect_protection_notes(self, _menu: Menu, _carrier: str) -> tuple[str, ...]:
        notes = (
            _UNTRIED,
            _ORDER,
            _UNLOADED,
            why_grub_may_read_stale_data(self.host, f"/boot/{ENTRIES}"),
        )
        return tuple(note for note in notes if note)

    # --- the environment block

    def _find_grubenv_path(self) -> str | Unknown:
        """Return the path of the block: with UEFI /boot/grub2 has a link to the ESP."""
        path = Path(OTHER_GRUB_ENVIRONMENT)
        for _ in range(_MAX_LINKS):
            on_host = self.host.path(str(path))
            if not on_host.is_symlink():
                return str(path)
            path = Path(normpath(path.parent / on_host.readlink()))
        return Unknown(f"{OTHER_GRUB_ENVIRONMENT} is a link that leads nowhere")

    def _require_grubenv_path(self) -> str:
        path = raise_if_unknown(self._find_grubenv_path())
        if not self.host.path(path).parent.is_dir():
            raise LoaderError(f"{path}: its folder is not there")
        return path

    def _read_grubenv(self) -> dict[str, str]:
        return raise_if_unknown(
            read_grub_environment_block(self.host, self._require_grubenv_path())
        )

    def _write_grubenv(self, values: Mapping[str, str]) -> None:
        write_env_block_variables(self.host, self._require_grubenv_path(), values)

    # --- our entry

    def _format_entry_file(self, kept: KeptBootFiles) -> bytes:
        require_kept_files_exist(self.host, kept)
        options = raise_if_unknown(quote_command_line(kept.command_line))
        if "$" in kept.command_line or "\n" in kept.command_line:
            line = mask_secrets(kept.command_line)
            raise LoaderError(f"versions of GRUB differ over «$» in: {line}")
        boot = self._grub_path_of_boot_dir()
        files = [(key, boot + path.removeprefix("/boot")) for key, path in kept.bls_key_path_pairs]
        lines = (
            f"title {kept.entry.replace('-', ': ', 1)} {kept.boot_set.release} (kept)",
            f"version {kept.boot_set.release}",
            *(f"{key} {path}" for key, path in files),
            f"options {pad_options_to_avoid_grub_bug(dict(files)['linux'], options)}",
            "grub_users $grub_users",
            "grub_arg --unrestricted",
        )
        return "".join(f"{line}\n" for line in lines).encode("utf-8", "surrogateescape")

    def _grub_path_of_boot_dir(self) -> str:
        """Return GRUB's path of /boot, from another entry: empty, /boot, or a subvolume's path."""
        for entry in self.state().entries:
            path = str(menu_path_to_host_path(self.host, entry.kernel))
            below = path.removeprefix("/boot") if path.startswith("/boot/") else ""
            if entry.id != KNOWN_GOOD and below and entry.kernel.endswith(below):
                return entry.kernel.removesuffix(below)
        raise LoaderError("no entry of the menu shows what GRUB calls /boot")

    # --- checks

    def _verify_known_good_entry(self, kept: KeptBootFiles) -> None:
        entry = require_known_good_entry(self.state(), kept.boot_set.fingerprint)
        if entry.arguments.split() != kept.command_line.split():
            found, wanted = mask_secrets(entry.arguments), mask_secrets(kept.command_line)
            raise LoaderError(f"GRUB would hand over «{found}», not «{wanted}»")
        require_bootable_entry(self.host, entry)
