"""Implements `trialboot arm` and `disarm`, which change the mode in the configuration.

They run as root in the operator's process, so they work without the daemon.
"""

import os
import re
import sys
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from typing import Final

from trialboot.cli.arming_steps import default_settings_undone_on_error, finish_arming
from trialboot.cli.configuration import why_daemon_cannot_read
from trialboot.cli.daemon_client import explain_call_failure, require_root
from trialboot.cli.terminal import (
    print_message_to_stderr,
    prompt_yes_no,
    style_for_stream,
    warn_and_confirm,
)
from trialboot.config import (
    DISARMED,
    PATH,
    MinimumProtection,
    Mode,
    parse_config,
    parse_config_files,
    read_config,
    read_config_files,
    read_mode,
)
from trialboot.core.daemon_paths import MANAGER
from trialboot.core.errors import ConfigError, HostError, LoaderError, TrialbootError
from trialboot.core.formats.toml_file import decode_toml_bytes, encode_with_original_bom_and_eol
from trialboot.core.formats.toml_settings import flatten_settings
from trialboot.core.protection.doctor_setting import DoctorSetting
from trialboot.core.protection.protection_level import is_below_minimum_protection
from trialboot.core.status_enums import ProtectionLevel
from trialboot.features.doctor.read_host_facts import read_host_facts
from trialboot.features.doctor.rules.diagnosis import Diagnosis, arming_obstacles, diagnose
from trialboot.features.doctor.rules.facts_and_rows import BoardStatus
from trialboot.features.doctor.screen import (
    ACCEPT_RISKS,
    RISKY,
    command_to_lower_min_protection,
    render_findings,
)
from trialboot.host.files import reraise_oserror_as, write_durably
from trialboot.host.host import Host
from trialboot.host.output import write_and_flush
from trialboot.host.systemd import start_or_restart_trialboot_units
from trialboot.records.handback_records import save_whether_forced
from trialboot.report.daemon_down import is_daemon_down, is_shutting_down
from trialboot.report.disarm_warning import (
    describe_delayed_handback,
    describe_forced_handback,
    read_why_own_default_is_bad,
)
from trialboot.report.layout.screen_layout import (
    Block,
    Headline,
    TextColor,
    render_blocks,
)
from trialboot.writers import doctor_setting_files

_OVERRIDE: Final = b"""\
# Written by "trialboot disarm", because another file would keep this host armed.
# "trialboot arm" removes it.
mode = "observe"
"""


def arm_command(host: Host, *, accepted: str | None, accepts_risks: bool = False) -> int:
    """Give this host the default settings and a fallback, and set the mode to armed.

    A host that is armed already is not refused for a risk, because that would not disarm it.
    """
    require_root()
    # Parse the files with the new mode, so that an invalid old mode does not matter.
    files = _config_files_with_armed_mode(_read_config_if_daemon_has_access(host), None)
    examined = read_host_facts(host)
    if accepts_risks or examined.is_armed or accepted == MinimumProtection.USERSPACE_ONLY:
        examined = replace(examined, accepts_panics=True)
    diagnosis = diagnose(examined)
    level = diagnosis.level_once_armed
    if not isinstance(level, ProtectionLevel) or arming_obstacles(diagnosis):
        return _refuse("a failed trial could not be undone", *render_findings(diagnosis))
    if diagnosis.risks and not accepts_risks:
        return _refuse(RISKY, *render_findings(diagnosis), "", ACCEPT_RISKS)
    least, wanted = None, parse_config_files(files).config.boot.least_protection
    if is_below_minimum_protection(level, wanted.level):
        least = _confirm_lower_protection(diagnosis, level, wanted, accepted)
        if least is None:
            return LoaderError.exit_code
    needs_panic = not examined.accepts_panics
    with default_settings_undone_on_error(
        host, examined.missing, needs_panic=needs_panic
    ) as changes:
        _write_armed_mode_and_reload(host, least)
    if isinstance(examined.board, BoardStatus) and examined.board.seen:
        with suppress(HostError):  # the board may be newer than the daemon's last poll
            host.call(*MANAGER, "LookAtBoard")
    _print_screen_to_stderr(finish_arming(host, changes))
    return 0


def _refuse(why: str, *blocks: Block) -> int:
    _print_screen_to_stderr([Headline(TextColor.BAD, "NOT ARMED", why), "", *blocks])
    return LoaderError.exit_code


def _confirm_lower_protection(
    diagnosis: Diagnosis, level: ProtectionLevel, wanted: MinimumProtection, accepted: str | None
) -> MinimumProtection | None:
    """Return the lower `boot.least_protection` that the operator accepts; None after a refusal."""
    if accepted and not is_below_minimum_protection(level, MinimumProtection(accepted).level):
        return MinimumProtection(accepted)
    below = f"protection {level} is below boot.least_protection «{wanted}»"
    _print_screen_to_stderr(
        [Headline(TextColor.BAD, "NOT ARMED", below), "", *render_findings(diagnosis)]
    )
    if not accepted and prompt_yes_no(f"Arm anyway, and lower it to «{level}»?"):
        return MinimumProtection(str(level))
    _print_screen_to_stderr([command_to_lower_min_protection(level)])
    return None


def _print_screen_to_stderr(blocks: Sequence[Block]) -> None:
    """Print a screen to standard error, where the commands that change something report."""
    write_and_flush(
        sys.stderr,
        "".join(f"{line}\n" for line in render_blocks(blocks, style_for_stream(sys.stderr))),
    )


def disarm_command(host: Host, *, yes: bool = False, force: bool = False) -> int:
    """Set the mode to observe, even if the configuration or the daemon is broken.

    The settings of `doctor --set` stay. Only with `force` may the host boot what has failed.
    """
    require_root()
    failure = read_why_own_default_is_bad(host)
    warn_and_confirm(describe_forced_handback(failure) if force else [], yes=yes)
    save_whether_forced(host, is_forced=force)
    _write_observe_mode(host)
    try:
        _reload_or_start_daemon(host)
    except HostError as error:
        why = explain_call_failure(host, error)
        raise HostError(
            f"the mode is observe, but the loader is not given back yet: {why}"
        ) from error
    done = "disarmed: boot loader and cordon are being given back; «trialboot status» shows when"
    for line in describe_delayed_handback(failure) if failure and not force else [done]:
        print_message_to_stderr(line)
    try:
        read_config(host)
    except ConfigError as error:
        print_message_to_stderr(f"to correct: {error}")
    if host.exists(DISARMED):
        print_message_to_stderr(
            f"{DISARMED} overrides the other files; «trialboot arm» removes it"
        )
    for setting in DoctorSetting:
        if doctor_setting_files.drop_in_exists(host, setting):
            path = doctor_setting_files.list_drop_in_paths(host, setting)[0]
            print_message_to_stderr(
                f"{path} stays; «trialboot doctor --unset {setting}» removes it"
            )
    return 0


# --- the operator's file ------------------------------------------------------------------------


def _read_config_if_daemon_has_access(host: Host) -> dict[str, bytes]:
    """Return the configuration files. Raises `ConfigError` if the daemon cannot read one."""
    files = read_config_files(host)
    for path in files:
        if why := why_daemon_cannot_read(host, path):
            raise ConfigError(f"{path}: {why}")
    return files


def _write_observe_mode(host: Host) -> None:
    """Write the mode to the operator's file, and if that is not enough, to `DISARMED`."""
    with suppress(TrialbootError), reraise_oserror_as(HostError, PATH):
        before = host.path(PATH).read_bytes() if host.exists(PATH) else b""
        _replace_or_delete_file(
            host,
            PATH,
            encode_with_original_bom_and_eol(
                set_key_in_config_text(decode_toml_bytes(before), "mode", Mode.OBSERVE), before
            ),
        )
    if read_mode(host) is not Mode.OBSERVE:
        _replace_or_delete_file(host, DISARMED, _OVERRIDE)


def _reload_or_start_daemon(host: Host) -> None:
    """Reload the daemon, or start it if it is not running. Raises `HostError`."""
    try:
        host.call(*MANAGER, "Reload")
    except HostError:
        if not is_daemon_down(host) or is_shutting_down(host):
            raise
        with suppress(HostError):  # it may have hit its start limit, or not be loaded
            host.run(("systemctl", "reset-failed", "trialbootd.service"))
        start_or_restart_trialboot_units(host, "start", "trialbootd.service")


def _write_armed_mode_and_reload(host: Host, least: MinimumProtection | None) -> None:
    """Write mode and least protection to the operator's file; make the daemon read it."""
    before = read_config_files(host)
    after = _config_files_with_armed_mode(before, least)
    changed = [path for path in (PATH, DISARMED) if before.get(path) != after.get(path)]
    for path in changed:
        _replace_or_delete_file(host, path, after.get(path))
    try:
        host.call(*MANAGER, "Reload")
    except HostError as error:
        # Undo, or the daemon's next start would arm the host long after this command failed.
        for path in changed:
            _replace_or_delete_file(host, path, before.get(path))
        raise HostError(f"nothing was changed: {explain_call_failure(host, error)}") from error


def _config_files_with_armed_mode(
    files: Mapping[str, bytes], least: MinimumProtection | None
) -> dict[str, bytes]:
    """Return the configuration files with the mode armed in the main one, and without `DISARMED`.

    Raises `HostError` if a drop-in has another value, because that would stay in force.
    """
    before = files.get(PATH, b"")
    drop_ins = {path: raw for path, raw in files.items() if path not in {PATH, DISARMED}}
    above = parse_config_files(drop_ins)
    text, in_force = decode_toml_bytes(before), dict(flatten_settings(above.config))
    for key, value in (("mode", Mode.ARMED), ("boot.least_protection", least)):
        if value and key not in above.origins:
            text = set_key_in_config_text(text, key, value)
        elif value and in_force[key] != value:
            raise HostError(
                f"nothing was changed: {above.origins[key]} sets {key}, and overrides {PATH}; "
                f'write {key} = "{value}" there, or remove it, and retry'
            )
    main = {PATH: encode_with_original_bom_and_eol(text, before)} if text or PATH in files else {}
    return {**main, **drop_ins}


def _replace_or_delete_file(host: Host, name: str, content: bytes | None) -> None:
    """Replace a file; None deletes it. A symlink is preserved, and so are owner and mode.

    But a link to /dev/null, which masks a file, is replaced itself.
    """
    place = host.path(name)
    real = place.resolve()
    path = place if content is None or real.is_char_device() else real
    try:
        path.parent.mkdir(parents=True, exist_ok=True)
        if content is None:
            path.unlink(missing_ok=True)
        elif real.is_file():
            status = path.stat()
            write_durably(path, content, mode=status.st_mode & 0o777)
            os.chown(path, status.st_uid, status.st_gid)
        else:
            write_durably(path, content, mode=0o644)
    except OSError as error:
        raise HostError(f"{name}: {error.strerror}") from error


def set_key_in_config_text(text: str, key: str, value: str) -> str:
    """Return the text of the operator's file with a new value for a key such as `boot.something`.

    Raises `ConfigError` if the file has a mistake, or if the change can only be made by hand.
    """
    section, _, name = key.rpartition(".")
    line = f'{name} = "{value}"'
    before = rf"^([ \t]*(?:{section}\.)?{name}[ \t]*=[ \t]*)"
    present = rf"""{before}("[^"\n]*"|'[^'\n]*'|[^#\n]*)"""
    changed, count = re.subn(present, rf'\1"{value}"', text, count=1, flags=re.MULTILINE)
    parse_config(changed)  # before a line is inserted, so that mistakes keep their line numbers
    if not count:
        # A key without a section goes above the first section.
        head = rf"^[ \t]*\[{section}\][ \t]*(?:#[^\n]*)?\n?" if section else r"\A"
        found = re.search(head, text, re.MULTILINE)
        end = found.end() if found else len(text)
        above = text[:end] if text[:end].endswith("\n") or not end else f"{text[:end]}\n"
        header = "" if found else f"[{section}]\n"
        changed = f"{above}{header}{line}\n{text[end:]}"
    with suppress(ConfigError):
        if dict(flatten_settings(parse_config(changed)))[key] == value:
            return changed
    where = f"into its section [{section}]" if section else "above the first section"
    raise ConfigError(f"{PATH}: write {line} {where} by hand")
