"""Implements what all carriers with our own environment block, `trial.env`, have in common.

GRUB reads the entry there, clears it, checks that it is cleared, and only then boots it
(packaging/node/grub/09_trialboot). The block of a kexec trial is used by the shutdown, and not by
GRUB.
"""

from abc import ABC, abstractmethod
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import ClassVar, Final

from trialboot.core.basic_host_facts import EntryId, Unknown
from trialboot.core.errors import LoaderError
from trialboot.core.menus.grub import format_environment
from trialboot.core.menus.menu import OneShotCarrier
from trialboot.host.file_systems.file_system_journals import checkpoint_file_system_journal
from trialboot.host.files import make_folder, remove_folder_if_empty, sync_folder, write_durably
from trialboot.host.host import Host
from trialboot.loaders.boot_files import read_mounts_or_empty, read_trialboot_env_block
from trialboot.loaders.errors import naming, raise_if_unknown

ONCE: Final = "trialboot_once"
"""The key that names the entry; GRUB empties it."""
SET_IN_THIS_BOOT: Final = "/run/trialboot/one-shot-set"
"""Exists if this boot has set a one-shot that GRUB clears when it starts."""


@dataclass(frozen=True, slots=True)
class TrialEnvCarrier(ABC):
    """A carrier with a block of ours, on the file system that is mounted at `folder`.

    Calls may be repeated; all may raise `LoaderError`.
    """

    host: Host
    folder: str
    kind: ClassVar[str]
    """The carrier's name in the menu."""
    below: ClassVar[str] = "trialboot"
    """The folder of our files on that file system."""
    is_marked: ClassVar[bool] = True
    """Whether GRUB clears the one-shot at startup; `SET_IN_THIS_BOOT` then records it."""

    @property
    @abstractmethod
    def description(self) -> str:
        """A description for the operator."""

    @abstractmethod
    def why_unusable(self) -> tuple[str, ...]:
        """Return why it cannot be used on this host; empty if it can."""

    @property
    def carrier(self) -> OneShotCarrier:
        """The carrier, as the menu names it."""
        return OneShotCarrier(self.kind, self.folder)

    @property
    def own_folder(self) -> str:
        """The path of our files on this host."""
        return f"{self.folder.rstrip('/')}/{self.below}"

    @property
    def place(self) -> str:
        """The path of the block on this host."""
        return f"{self.own_folder}/trial.env"

    def menu_script_variables(self) -> Mapping[str, str]:
        """Return the variables that /etc/grub.d/09_trialboot needs for it."""
        return {"CARRIER": f"{self.kind}:{self.folder}"}

    # --- the one-shot -----------------------------------------------------------------------

    def set(self, entry: EntryId) -> None:
        """Boot this entry the next time only."""
        self.require_usable()
        if self.is_marked:
            with naming(SET_IN_THIS_BOOT):
                mark = self.host.path(SET_IN_THIS_BOOT)
                mark.parent.mkdir(parents=True, exist_ok=True)
                mark.touch()
        self.write({ONCE: entry})
        if self.read_one_shot_entry_or_raise() != entry:
            raise LoaderError(f"{self.place}: what was written is not there")

    def require_usable(self) -> None:
        """Raise `LoaderError` if it cannot be used on this host."""
        if reasons := self.why_unusable():
            raise LoaderError(f"no one-shot through {self.description}: {'; '.join(reasons)}")

    def clear_one_shot(self) -> None:
        """Delete a one-shot completely: no part of it may have an effect later."""
        if self.read_one_shot_entry_or_raise():
            self.write({ONCE: ""})
            if self.is_marked:  # otherwise the marker may belong to an unreachable carrier
                self.host.path(SET_IN_THIS_BOOT).unlink(missing_ok=True)

    def read_one_shot_entry_or_raise(self) -> str:
        """Return the entry that is booted once; empty for none."""
        return raise_if_unknown(self.read_one_shot_entry())

    def read_one_shot_entry(self) -> str | Unknown:
        """Return the entry that is booted once, or Unknown if the block cannot be read."""
        try:
            values = self.read_effective_variables()
        except OSError as error:
            return Unknown(f"the one-shot of {self.kind}: {error.strerror}")
        return values if isinstance(values, Unknown) else values.get(ONCE, "")

    def read_effective_variables(self) -> dict[str, str] | Unknown:
        """Return the variables that the next boot follows. Raises `OSError`."""
        return self.read()

    def why_one_shot_uncertain(self) -> str:
        """Return why it is not certain what is booted once; empty if it is.

        GRUB finds the file system without a mount.
        """
        is_mounted = any(mount.place == self.folder for mount in read_mounts_or_empty(self.host))
        if is_mounted or not self.might_hold_one_shot():
            return ""
        return f"the one-shot is stored on {self.folder}, which is not mounted: mount it"

    def might_hold_one_shot(self) -> bool:
        """Return whether there may be a one-shot, as far as that is known without the block."""
        return self.host.exists(SET_IN_THIS_BOOT)

    def why_one_shot_may_be_lost(self) -> str:
        """Return why a vanished one-shot may never have been booted; empty if it was.

        GRUB clears it on disk before it starts anything, so a cleared block is the evidence. A
        missing block is none. Raises `OSError`.
        """
        return "" if self.has_block() else f"nothing is left of its one-shot in {self.place}"

    def has_lost_one_shot(self) -> bool:
        """Return whether a one-shot was set here and a boot has passed it by. Raises `OSError`."""
        return (
            self.is_marked and self.has_one_shot_entry() and not self.host.exists(SET_IN_THIS_BOOT)
        )

    # --- the block --------------------------------------------------------------------------

    def read(self) -> dict[str, str] | Unknown:
        """Return the variables that GRUB sees in the block. Raises `OSError`."""
        return read_trialboot_env_block(self.host, self.place)

    def write(self, values: Mapping[str, str]) -> None:
        """Replace the block durably. Raises `LoaderError`, also if the file is not a block."""
        path = self.host.path(self.place)
        with naming(self.place):
            raise_if_unknown(self.read())
            make_folder(path.parent)
            # No mode: vfat has none, and refuses to set one.
            write_durably(path, format_environment(values), mode=None)
            checkpoint_file_system_journal(self.host, path.parent)

    def has_block(self) -> bool:
        """Return whether the block exists. Raises `OSError`."""
        return self.host.path(self.place).is_file()

    def has_one_shot_entry(self) -> bool:
        """Return whether the block names an entry. Raises `OSError`."""
        values = self.read()
        return isinstance(values, dict) and bool(values.get(ONCE))

    def has_files(self) -> bool:
        """Return whether our folder for the block exists."""
        return self.host.path(self.own_folder).is_dir()

    def remove(self) -> None:
        """Remove the block, and its folder if that has no other files."""
        self.remove_files([self.place])

    def remove_files(self, files: Iterable[str]) -> None:
        """Remove files of ours, and their folder if it is empty then. Raises `LoaderError`."""
        folder = self.host.path(self.own_folder)
        with naming(self.own_folder):
            for file in files:
                self.host.path(file).unlink(missing_ok=True)
            if folder.is_dir():
                sync_folder(folder)
                remove_folder_if_empty(folder)
