"""Implements `trialboot config`: shows the configuration in force, or checks it for mistakes."""

import os
import stat
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Final

from trialboot.cli.terminal import (
    print_json,
    print_lines,
    print_message_to_stderr,
    print_text_or_json,
)
from trialboot.cli.verdict_screen import describe_unmatched_patterns
from trialboot.config import (
    PATH,
    list_drop_in_files,
    parse_and_validate_settings,
    parse_config_files,
    read_config_files,
)
from trialboot.core.errors import ConfigError, HostError
from trialboot.core.formats.toml_file import ConfigMistake, parse_document
from trialboot.core.formats.toml_settings import flatten_settings
from trialboot.core.formats.typo_suggestions import format_toml_value
from trialboot.core.text.secret_masking import mask_json
from trialboot.host.host import Host
from trialboot.readers.operator_checks_and_notifiers import (
    CHECKS,
    NOTIFIERS,
    list_check_programs,
    list_notifier_programs,
)
from trialboot.report.state_file import to_json_without_type_tags
from trialboot.verification import baseline_amendments
from trialboot.verification.baseline_store import load_newest_baseline

_HIDDEN: Final = ("/home", "/root", "/run/user")
"""What `ProtectHome` hides from the services."""


def config_command(host: Host, *, check: str | bool | None, as_json: bool) -> int:
    """Show the configuration, or check it: True for all files of the host, or the path of one.

    Returns 0, or the exit code of `ConfigError` if there is a mistake.
    """
    if check is None:
        _show_config(host, as_json=as_json)
        return 0
    if check is True:
        # This includes dangling symlinks.
        single = [
            path for path in (PATH, baseline_amendments.PATH) if os.path.lexists(host.path(path))
        ]
        found = {
            path: _check_installed_config_file(host, path)
            for path in (*single, *list_drop_in_files(host))
        }
        found |= _validate_checks_and_notifiers(host)
    else:
        path = str(check)
        found = {path: _find_config_errors(host, host.path(str(Path(path).absolute())), path)}
    if as_json:
        print_json({"files": to_json_without_type_tags(found)})
    else:
        _print_config_check_result(found)
    return ConfigError.exit_code if any(found.values()) else 0


def _show_config(host: Host, *, as_json: bool) -> None:
    settings = parse_config_files(read_config_files(host))
    values = {
        key: {"value": mask_json(value), "from": settings.origins.get(key, "default")}
        for key, value in flatten_settings(settings.config)
    }
    lines = {
        f"{key} = {format_toml_value(each['value'])}": each["from"] for key, each in values.items()
    }
    width = max(map(len, lines))
    shown = [f"{line:{width}}  # {origin}" for line, origin in lines.items()]
    print_text_or_json(shown, {"values": values}, for_tools=as_json)


def _print_config_check_result(found: Mapping[str, Sequence[ConfigMistake]]) -> None:
    # On standard error, like any other error: some callers show only that (Ansible's lineinfile).
    for path, mistakes in found.items():
        for mistake in mistakes:
            print_message_to_stderr(mistake.format_with_path(path))
    if not any(found.values()):
        files = ", ".join(found)
        print_lines([f"no mistake in {files}" if files else "no file: each key has its default"])


def _validate_checks_and_notifiers(host: Host) -> dict[str, list[ConfigMistake]]:
    """Return the operator's checks and notifiers, each with the reason why it is not run."""
    try:
        refusals = {
            **{f"{CHECKS}/{one.name}": one.refusal for one in list_check_programs(host)},
            **{f"{NOTIFIERS}/{one.name}": one.refusal for one in list_notifier_programs(host)},
        }
    except HostError as error:
        raise ConfigError(str(error)) from error
    return {path: [ConfigMistake(1, why)] if why else [] for path, why in refusals.items()}


def _check_installed_config_file(host: Host, path: str) -> list[ConfigMistake]:
    """Return the mistakes of a file, or why the daemon cannot read it although root can."""
    why = why_daemon_cannot_read(host, path)
    return [
        *([ConfigMistake(1, why)] if why else []),
        *_find_config_errors(host, host.path(path), path),
    ]


def why_daemon_cannot_read(host: Host, path: str) -> str:
    """Return why the services cannot read a file that root can read; empty if they can."""
    real = host.path(path).resolve()
    if any(real.is_relative_to(host.path(folder)) for folder in _HIDDEN):
        return f"the services cannot see {real!s}: move it to /etc"
    if real.exists() and not _is_readable_by_daemon(real.stat()):
        return "trialbootd may not read this file: chown root it"
    return ""


def _is_readable_by_daemon(status: os.stat_result) -> bool:
    """Return whether root may read a file without capabilities, as the daemon has to."""
    if status.st_uid == 0:
        return bool(status.st_mode & stat.S_IRUSR)
    return bool(status.st_mode & (stat.S_IROTH if status.st_gid else stat.S_IRGRP))


def _find_config_errors(host: Host, place: Path, path: str) -> list[ConfigMistake]:
    """Return the mistakes of a configuration file or of amendments; print their warnings."""
    try:
        document = parse_document(place.read_bytes())
    except OSError as error:
        return [ConfigMistake(1, error.strerror or str(error))]
    is_baseline = Path(path).name == Path(baseline_amendments.PATH).name
    if is_baseline or set(document.table) & set(baseline_amendments.KEYS):
        written, mistakes = baseline_amendments.parse_baseline_amendments(document)
        newest = None if mistakes else load_newest_baseline(host)
        for warning in describe_unmatched_patterns(newest, written):
            print_message_to_stderr(f"{path}: {warning}")
        return mistakes
    return parse_and_validate_settings(document)[1]
