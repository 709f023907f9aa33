"""Carries one-shots in GRUB's own environment block, which also holds its default."""

from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from trialboot.core.basic_host_facts import EntryId, Unknown
from trialboot.core.errors import HostError, LoaderError
from trialboot.core.menus.grub_environment import (
    EnvironmentBackup,
    edit_environment,
    format_environment_backup,
    is_default_set_by_trialboot,
    parse_environment_backup,
    parse_variables_or_empty,
    restore_host_environment,
)
from trialboot.core.menus.grub_saved_default import with_one_shot, without_any_one_shot
from trialboot.core.protection.protection_assessment import (
    ENVIRONMENT_BLOCK,
    grubenv_write_obstacles,
)
from trialboot.host.file_systems.file_system_journals import (
    checkpoint_file_system_journal,
    write_environment_block,
)
from trialboot.host.file_systems.mounts import find_mount_for_path, read_block_device_type
from trialboot.host.files import (
    remove_durably,
    remove_leftover_temp_file,
    sync_folder,
    write_durably,
)
from trialboot.host.host import Host
from trialboot.loaders.boot_files import (
    BLOCK_LIMIT,
    BOOT_SETS,
    GRUB_CFG,
    GRUB_ENVIRONMENT,
    GRUB_FOLDER,
    read_grub_environment_block,
    read_text,
    read_trialboot_env_block,
)
from trialboot.loaders.errors import naming, raise_if_unknown
from trialboot.loaders.one_shots.second_env_block import (
    clear_one_shot_in_second_env_block,
    find_second_env_block_obstacles,
)

BEFORE: Final = f"{BOOT_SETS}/grubenv-before.json"
"""A copy of the block from before our default replaced the host's."""


@dataclass(frozen=True, slots=True)
class EnvironmentBlock:
    """The environment block in /boot/grub. Writes are atomic, durable, and read back."""

    host: Host

    @property
    def description(self) -> str:
        """A description for the operator."""
        return ENVIRONMENT_BLOCK

    def why_unusable(self) -> tuple[str, ...]:
        """Return why GRUB cannot clear a one-shot in it."""
        return find_env_block_obstacles(self.host, GRUB_ENVIRONMENT)

    def why_default_unwritable(self) -> str:
        """Return why not even the default can be set in it; empty if it can."""
        where = find_mount_for_path(self.host, GRUB_FOLDER)
        if isinstance(where, Unknown) or not where.is_read_only:
            return ""
        return f"{where.place} is mounted read-only: GRUB's environment cannot be written"

    def set(self, entry: EntryId) -> None:
        """Boot this entry the next time only."""
        self.write(with_one_shot(self.read_variables(), entry))

    def clear_one_shot(self) -> None:
        """Delete a one-shot."""
        values = self.read_variables()
        others = without_any_one_shot(values)
        if any(values[name] for name in values.keys() - others.keys()):
            self.write(others)
        clear_one_shot_in_second_env_block(self.host, GRUB_CFG, values)

    def menu_script_variables(self) -> Mapping[str, str]:
        """Return no variables: 00_header finds this one-shot by itself."""
        return {}

    def read_variables(self) -> dict[str, str]:
        """Return the values in the block. Raises `LoaderError` if we do not know its layout."""
        with naming(GRUB_ENVIRONMENT):
            return raise_if_unknown(read_trialboot_env_block(self.host, GRUB_ENVIRONMENT))

    def write(self, values: Mapping[str, str]) -> None:
        """Set the block to exactly these variables."""
        write_env_block_variables(self.host, GRUB_ENVIRONMENT, values)

    def restore_host_block(self) -> None:
        """Restore the host's own block. Raises `LoaderError` if we do not know its layout."""
        self.read_variables()
        restore_env_block_from_backup(self.host, GRUB_ENVIRONMENT)


def find_env_block_obstacles(host: Host, path: str | Unknown) -> tuple[str, ...]:
    """Return why GRUB cannot clear a one-shot in the environment block at a path."""
    if isinstance(path, Unknown):
        return grubenv_write_obstacles(path, path)
    where = find_mount_for_path(host, path)
    if isinstance(where, Unknown):
        return grubenv_write_obstacles(where, where)
    against = grubenv_write_obstacles(
        where.file_system, read_block_device_type(host, where.device)
    )
    return (*against, *find_second_env_block_obstacles(read_grub_environment_block(host, path)))


def write_env_block_variables(host: Host, shown: str, values: Mapping[str, str]) -> None:
    """Set a block to exactly these variables. Raises `LoaderError`.

    Before our default replaces the host's, a copy of the host's block is saved.
    """
    path = host.path(shown)
    with naming(shown):
        present = _read_if_exists(path)
        if present is None and not values:
            return
        block = edit_environment(present or b"", values)
        if is_default_set_by_trialboot(values) and not is_default_set_by_trialboot(
            parse_variables_or_empty(present or b"")
        ):
            before, kept = (
                EnvironmentBackup(boot=_boot_id_or_empty(host), block=present),
                host.path(BEFORE),
            )
            kept.parent.mkdir(mode=0o700, exist_ok=True)
            write_durably(kept, format_environment_backup(before).encode(), mode=0o644)
        _replace_block_file(host, path, present, block)
        back = parse_variables_or_empty(path.read_bytes())
    if back != dict(values):
        raise LoaderError(f"{shown} does not hold what was written")


def restore_env_block_from_backup(host: Host, shown: str) -> None:
    """Restore the host's own block, keeping its later changes. Raises `LoaderError`."""
    path = host.path(shown)
    with naming(shown):
        present = _read_if_exists(path)
        if present is not None:
            block = restore_host_environment(present, _read_backup(host), _boot_id_or_empty(host))
            if block is None:
                path.unlink()
                sync_folder(path.parent)
                checkpoint_file_system_journal(host, path.parent)
            else:
                _replace_block_file(host, path, present, block)
        remove_leftover_temp_file(path)
        remove_durably(host.path(BEFORE))


def _read_if_exists(path: Path) -> bytes | None:
    try:
        return path.read_bytes()
    except FileNotFoundError:
        return None


def _replace_block_file(host: Host, path: Path, present: bytes | None, block: bytes) -> None:
    if block != present:
        mode = 0o644 if present is None else path.stat().st_mode & 0o777
        write_environment_block(host, path, block, mode)
    checkpoint_file_system_journal(host, path.parent)


def _read_backup(host: Host) -> EnvironmentBackup | None:
    """Return the host's block from before ours; None if the copy is missing or invalid."""
    text = read_text(host.path(BEFORE), BEFORE, limit=8 * BLOCK_LIMIT)
    before = text if isinstance(text, Unknown) else parse_environment_backup(text)
    return None if isinstance(before, Unknown) else before


def _boot_id_or_empty(host: Host) -> str:
    try:
        return host.boot_id()
    except HostError:
        return ""
