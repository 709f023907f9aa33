"""Defines what trialboot needs of a boot loader. Calls may be repeated; writes are read back."""

from abc import ABC, abstractmethod
from collections.abc import Iterable
from dataclasses import dataclass
from typing import ClassVar

from trialboot.core.basic_host_facts import EntryId
from trialboot.core.errors import LoaderError
from trialboot.core.menus.kept_boot_files import KeptBootFiles
from trialboot.core.menus.menu import CANDIDATE, Menu, MenuEntry, without_one_shot
from trialboot.core.protection.protection_assessment import assess_protection
from trialboot.core.protection.protection_level import Protection
from trialboot.core.text.secret_masking import mask_secrets
from trialboot.host.host import Host
from trialboot.loaders.entry_checks import (
    check_for_truncated_kernel,
    get_menu_entry_or_raise,
    require_bootable_entry,
    require_entry_boots_next,
    require_menu_matches_loader,
)
from trialboot.loaders.errors import raise_if_unknown
from trialboot.loaders.fips import find_fips_hmac_obstacles
from trialboot.loaders.menu_files import read_menu
from trialboot.loaders.panic_and_watchdog_settings import read_protection_facts


@dataclass(frozen=True, slots=True)
class Loader(ABC):
    """A boot loader with a default and a one-shot. All methods may raise `LoaderError`."""

    host: Host
    name: ClassVar[str]
    """The value of `Menu.loader` for this loader."""

    def state(self) -> Menu:
        """Return the menu, its default and its one-shot as they are on disk now."""
        menu = raise_if_unknown(read_menu(self.host))
        require_menu_matches_loader(menu, self.name)
        return menu

    def make_default(self, entry: EntryId) -> None:
        """Boot this entry from now on; the host's own setting is saved."""
        menu = self.state()
        wanted = get_menu_entry_or_raise(menu, entry)
        require_bootable_entry(self.host, wanted)
        self._set_default(menu, wanted)
        require_entry_boots_next(without_one_shot(self.state()), entry)

    def boot_once(self, entry: EntryId) -> None:
        """Boot this entry the next time, and the default after that."""
        menu = self.state()
        wanted = get_menu_entry_or_raise(menu, entry)
        require_bootable_entry(self.host, wanted)
        self._write_one_shot(menu, wanted)
        require_entry_boots_next(self.state(), entry)

    def why_cannot_boot_once(self, menu: Menu, entry: EntryId) -> tuple[str, ...]:
        """Return why this entry cannot be booted once on this host; empty if it can."""
        _, against_any = self._describe_carrier_and_obstacles()
        by_kernel = check_for_truncated_kernel(self.host, menu, entry)
        return (*against_any, *by_kernel, *self._find_entry_obstacles(menu, entry))

    def assess_host_protection(self, menu: Menu) -> Protection:
        """Return what this host can survive with this loader and its menu."""
        carrier, against = self._describe_carrier_and_obstacles()
        if not menu.known_good:  # a kept kernel has an HMAC file of its own
            against += find_fips_hmac_obstacles(self.host)
        facts = read_protection_facts(self.host, menu, carrier=carrier, against_once=against)
        return assess_protection(facts, self._collect_protection_notes(menu, carrier))

    @abstractmethod
    def _describe_carrier_and_obstacles(self) -> tuple[str, tuple[str, ...]]:
        """Return a description of the one-shot's carrier, and why no one-shot can be set."""

    def _find_entry_obstacles(self, _menu: Menu, _entry: EntryId) -> Iterable[str]:
        """Return further reasons why this entry cannot be booted once."""
        return ()

    @abstractmethod
    def _collect_protection_notes(self, menu: Menu, carrier: str) -> tuple[str, ...]:
        """Return notes for the operator about this protection."""

    @abstractmethod
    def _set_default(self, menu: Menu, entry: MenuEntry) -> None: ...

    @abstractmethod
    def _write_one_shot(self, menu: Menu, entry: MenuEntry) -> None:
        """Write the one-shot. Overrides call this base method first, to raise on an obstacle."""
        for why in self.why_cannot_boot_once(menu, entry.id):
            raise LoaderError(why)

    @abstractmethod
    def clear_one_shot(self) -> None:
        """Delete a one-shot."""

    @abstractmethod
    def install(self, kept: KeptBootFiles) -> EntryId:
        """Make a kept boot set the known-good entry."""

    def install_candidate(self, kept: KeptBootFiles) -> None:
        """Make a kept boot set our second entry, for a one-shot. The default stays."""
        self._write_candidate_entry(kept)
        entry = get_menu_entry_or_raise(self.state(), CANDIDATE)
        if entry.arguments.split() != kept.command_line.split():
            found, wanted = mask_secrets(entry.arguments), mask_secrets(kept.command_line)
            raise LoaderError(f"«{CANDIDATE}» has «{found}», not «{wanted}»")
        require_bootable_entry(self.host, entry)

    def remove_candidate(self) -> None:
        """Delete our second entry."""
        self._write_candidate_entry(None)

    @abstractmethod
    def _write_candidate_entry(self, kept: KeptBootFiles | None) -> None: ...

    @abstractmethod
    def remove(self) -> None:
        """Restore the host's own menu and default."""
