"""doctor, arm and disarm: a host that could not undo a trial is not armed."""

import json
import os
import stat
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

import pytest
from hypothesis import given
from hypothesis import strategies as st

from tests.unit.boot_hosts import protected, systemd_boot
from tests.unit.cli.shell import Shell
from tests.unit.privileges import chown, require_root
from tests.unit.report.states import PROVEN
from tests.unit.screens.reader import Terminal, as_nobody
from trialboot.cli import commands as cli
from trialboot.cli.arming import set_key_in_config_text
from trialboot.config import DISARMED, DROP_INS, PATH, MinimumProtection, Mode, parse_config
from trialboot.core.checks.no_baseline_reason import NoBaselineReason
from trialboot.core.errors import ConfigError, HostError, LoaderError
from trialboot.core.trial.state import Decision, Trial
from trialboot.features.doctor.rules.diagnosis import ROWS
from trialboot.host import records
from trialboot.records import trial_records, verdict_records

RAID: Final = "22 1 9:0 / / rw - ext4 /dev/md0 rw\n"
LEAST: Final = "boot.least_protection"
DROP_IN: Final = f"{DROP_INS}/50-site.toml"


def raid(node: Shell) -> None:
    node.write("/proc/self/mountinfo", RAID)
    node.write("/sys/dev/block/9:0/md/level", "raid1")


# --- doctor -------------------------------------------------------------------------------------


@pytest.mark.parametrize("lacks", ["boot/vmlinuz-6.12.117-amd64", "proc/version", "proc/stat"])
def test_arm_fails_if_no_boot_set_is_readable(node: Shell, lacks: str) -> None:
    node.configure("# mine\n")
    node.write(lacks, "of a form that nobody knows")
    assert node.run("arm") == LoaderError.exit_code
    assert "known-good: no boot set of this host can be read, so none can be kept: " in node.err
    assert node.file.read_text() == "# mine\n"
    assert node.run("doctor", "--exit-code") == 1


@pytest.mark.parametrize("before", ['# mine\nmode = "observe"\n', None])
def test_arm_restores_config_if_daemon_is_unreachable(node: Shell, before: str | None) -> None:
    node.broken = HostError("org.trialboot1: nobody has the name")
    if before is not None:
        node.configure(before)
    assert node.run("arm") == HostError.exit_code
    assert "nothing was changed: org.trialboot1: nobody has the name" in node.err
    assert (node.file.read_text() if node.file.exists() else None) == before


def test_arm_preserves_config_symlink_owner_and_mode(node: Shell) -> None:
    real = node.write("/srv/managed.toml", 'mode = "observe"\n')
    real.chmod(0o604)
    chown(real, 1234, 4321)
    node.file.parent.mkdir(parents=True)
    node.file.symlink_to(real)
    assert node.run("arm") == 0
    assert node.file.is_symlink()
    assert node.config().mode is Mode.ARMED
    status = real.stat()
    assert (status.st_mode & 0o777, status.st_uid, status.st_gid) == (0o604, 1234, 4321)


def test_arm_does_not_overwrite_dev_null_if_config_is_symlinked_to_it(node: Shell) -> None:
    require_root("to make a device node")
    nothing = node.root / "null"
    os.mknod(nothing, stat.S_IFCHR | 0o600, os.makedev(1, 3))
    node.host.path(DROP_INS).mkdir(parents=True)
    for path in (PATH, DISARMED):
        node.host.path(path).symlink_to(nothing)
    assert node.run("arm") == 0
    assert node.config().mode is Mode.ARMED
    assert node.run("disarm") == 0
    assert node.config().mode is Mode.OBSERVE
    assert nothing.is_char_device()


def test_arm_rejects_config_symlink_inaccessible_to_daemon(node: Shell) -> None:
    real = node.write("/home/ann/managed.toml", 'mode = "observe"\n')
    node.file.parent.mkdir(parents=True)
    node.file.symlink_to(real)
    assert node.run("arm") == 78
    assert "the services cannot see" in node.err
    assert real.read_text() == 'mode = "observe"\n'


def test_arm_preserves_bom_crlf_and_non_utf8_bytes_in_config(node: Shell) -> None:
    raw = b'\xef\xbb\xbf# caf\xe9\r\nmode = "%s"\r\n'
    node.write(PATH, raw % b"observe")
    assert node.run("arm") == 0
    assert node.file.read_bytes() == raw % b"armed"


def test_arm_removes_override_drop_in_written_by_disarm(node: Shell) -> None:
    node.configure("# mine\n")
    node.write(DROP_IN, 'mode = "armed"\n')
    assert node.run("disarm") == 0
    assert node.host.exists(DISARMED)
    assert node.config().mode is Mode.OBSERVE
    assert node.run("arm") == 0
    assert not node.host.exists(DISARMED)
    assert node.config().mode is Mode.ARMED


def test_arm_fails_and_names_the_drop_in_that_sets_observe_mode(
    node: Shell,
) -> None:
    node.configure("# mine\n")
    node.write(DROP_IN, 'mode = "observe"\n')
    assert node.run("arm") == 74
    said = node.err
    assert f"{DROP_IN} sets mode, and overrides {PATH}; " in said
    assert 'write mode = "armed" there' in said
    assert node.file.read_text() == "# mine\n"
    assert node.asked == []


def test_arm_writes_no_config_if_drop_in_already_sets_armed(node: Shell) -> None:
    node.write(DROP_IN, 'mode = "armed"\n')
    assert node.run("arm") == 0
    assert not node.host.exists(PATH)
    assert node.asked == ["Reload"]


def test_arm_cannot_lower_minimum_protection_that_a_drop_in_sets(node: Shell) -> None:
    node.write(DROP_IN, '[boot]\nleast_protection = "full"\n')
    assert node.run("arm", "--accept-protection", "panic-only") == 74
    assert 'write boot.least_protection = "panic-only" there' in node.err
    assert not node.host.exists(PATH)


def test_doctor_shows_only_blockers_if_arming_is_impossible(node: Shell) -> None:
    raid(node)
    assert node.run("doctor") == 0
    lines = node.out.splitlines()
    assert lines[:2] == ["NOT READY TO ARM: a failed trial could not be undone", ""]
    assert lines[2].startswith("  problem  one-shot: GRUB cannot write its environment block")
    assert lines[3].startswith("           → see ")
    assert node.out.count("plain partition of 1 MiB") == 1
    assert "watchdog" not in node.out


def test_doctor_headline_shows_whether_host_is_armed(node: Shell) -> None:
    node.write("/proc/sys/kernel/random/boot_id", "b\n")
    trial_records.save_decision(
        node.host, Decision(trial=Trial(boot=node.host.boot_id(), judged=PROVEN))
    )
    assert node.run("doctor") == 0
    assert node.out.startswith("READY TO ARM: protection panic-only")
    assert node.out.endswith("\nRun: trialboot arm\n")
    assert node.run("arm") == 0
    assert node.run("doctor") == 0
    assert node.out.startswith("ARMED: ")
    node.configure('mode = "armed"\n[boot]\nleast_protection = "full"\n')
    assert node.run("doctor") == 0
    assert node.out.startswith("NEEDS YOU: this host is armed, but protection panic-only is below")


@pytest.mark.skipif(os.getuid() != 0, reason="only root can become somebody else")
@pytest.mark.parametrize(("closed", "code"), [("etc/trialboot", 0), ("etc", 74)])
def test_doctor_as_non_root_does_not_crash_on_unreadable_directories(
    closed: str, code: int
) -> None:
    with TemporaryDirectory() as name:  # those of pytest are closed to others
        node = Shell(protected(Path(name)))
        node.root.chmod(0o755)
        (node.root / "etc/trialboot").mkdir()
        (node.root / closed).chmod(0o700)
        with as_nobody():
            assert node.run("doctor") == code
        assert ("Permission denied" in node.err) is (code == 74)


def test_doctor_json_has_the_table_and_the_findings_of_the_screen(node: Shell) -> None:
    node.run("doctor")
    screen = " ".join(node.out.split())
    node.run("doctor", "--json")
    found = json.loads(node.out)
    assert len(found["failures"]) == 4
    assert found["findings"]
    for each in found["failures"]:
        assert f"{each['failure']} {each['recovers']}" in screen.lower()
    for each in found["findings"]:
        assert f"{each['mark']} {each['subject']}: " in screen


def test_doctor_json_includes_all_rows(node: Shell) -> None:
    assert node.run("doctor", "--json") == 0
    found = json.loads(node.out)
    summary = {"failures", "findings"}
    assert set(found) == {"format", "level", "reasons", "notes", "as_root", "rows", *summary}
    assert (found["format"], found["level"]) == (1, "panic-only")
    assert found["as_root"] is True
    for row in found["rows"]:
        assert set(row) == {"subject", "state", "found", "remedy"}
        assert row["subject"] in ROWS


def test_doctor_verbose_shows_informational_hints(node: Shell) -> None:
    node.write("/proc/self/mountinfo", "22 1 8:2 / / rw - xfs /dev/sda2 rw\n")
    assert node.run("doctor", "--verbose") == 0
    assert "  hint     boot loader: GRUB does not replay the log of xfs" in node.out


def test_doctor_exits_nonzero_only_with_exit_code_option(node: Shell) -> None:
    assert node.run("doctor", "--exit-code") == 0
    node.configure('[boot]\nleast_protection = "full"\n')
    assert node.run("doctor", "--exit-code") == 1
    assert node.run("doctor") == 0
    node.configure("")
    raid(node)
    assert node.run("doctor", "--exit-code") == 1
    node.host.path("/boot/grub/grub.cfg").unlink()
    assert node.run("doctor", "--exit-code") == 2


def test_doctor_without_root_reports_unknown_and_suggests_sudo(
    node: Shell, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(os, "geteuid", lambda: 1000)
    node.host.path("/boot/grub/grub.cfg").unlink()
    assert node.run("doctor") == 0
    lines = node.out.splitlines()
    assert lines[0] == "UNKNOWN: only root can tell whether this host can be armed"
    assert lines[-1] == "Run: sudo trialboot doctor"
    assert "problem" not in node.out


def test_doctor_writes_nothing(node: Shell) -> None:
    before = {*node.root.rglob("*")}
    node.run("doctor")
    assert {*node.root.rglob("*")} == before


# --- arm ----------------------------------------------------------------------------------------


def test_arm_lists_failure_types_that_host_cannot_recover_from(node: Shell) -> None:
    assert node.run("arm") == 0
    said = node.err
    assert "  hang            NO        no hardware watchdog found\n" in said
    assert node.config().mode is Mode.ARMED


def test_arm_reports_when_baseline_is_expected_to_be_learned(node: Shell) -> None:
    young = NoBaselineReason(why="its agents are young", until="12:05 UTC")
    records.save(node.host, verdict_records.UNLEARNED, young)
    assert node.run("arm") == 0
    assert "updates wait while this node's baseline is learned until 12:05 UTC" in node.err


def test_arm_advises_manual_reboot_if_running_boot_set_is_unknown(node: Shell) -> None:
    node.write("/proc/cmdline", "panic=10 typed by hand\n")
    assert node.run("arm") == 0
    assert "→ reboot once by hand, with a console in reach: that boot has no fallback" in node.err


@pytest.mark.parametrize("accept", [[], ["--accept-protection", "userspace-only"]])
def test_arm_always_fails_without_one_shot_support(node: Shell, accept: list[str]) -> None:
    raid(node)
    assert node.run("arm", *accept) == 74
    said = node.err
    assert "one-shot: GRUB cannot write its environment block through md" in said
    assert said.startswith("NOT ARMED: ")
    assert not node.host.exists(PATH)
    assert node.asked == []


def test_host_with_unknown_protection_level_is_not_armed(node: Shell) -> None:
    node.host.path("/boot/grub/grub.cfg").unlink()
    assert node.run("arm") == 74
    assert not node.host.exists(PATH)


def test_arm_reports_why_protection_level_is_unknown(node: Shell) -> None:
    node.host.path("/boot/grub/grubenv").mkdir()
    assert node.run("arm") == 74
    assert "/boot/grub/grubenv: Is a directory" in node.err


def test_doctor_set_and_unset_options_are_mutually_exclusive(node: Shell) -> None:
    with pytest.raises(SystemExit):
        node.run("doctor", "--set", "panic", "--unset", "panic")


def test_arm_fails_if_trialboot_grub_script_is_not_executable(
    node: Shell,
) -> None:
    node.host.path("/etc/grub.d/09_trialboot").chmod(0o644)
    assert node.run("arm") == 74
    assert "09_trialboot does not run" in node.err


ASKING: Final = '[boot]\nleast_protection = "full"\n[node]\nenabled = false\n'


def test_arm_fails_with_hint_if_protection_is_below_configured_minimum(node: Shell) -> None:
    node.configure(ASKING)
    assert node.run("arm") == 74
    said = node.err
    assert "NOT ARMED: protection panic-only is below boot.least_protection 'full'" in said
    assert ": trialboot arm --accept-protection panic-only\n" in said
    assert node.file.read_text() == ASKING


def test_accept_protection_option_lowers_configured_minimum(node: Shell) -> None:
    node.configure(ASKING)
    assert node.run("arm", "--accept-protection", "userspace-only") == 0
    config = node.config()
    assert (config.mode, config.boot.least_protection) == (
        Mode.ARMED,
        MinimumProtection.USERSPACE_ONLY,
    )
    assert not config.node.enabled


def test_arm_fails_if_protection_is_below_accepted_level(node: Shell) -> None:
    menu = node.host.read_text("/boot/grub/grub.cfg")
    node.write("/boot/grub/grub.cfg", menu.replace("panic=10", "panic=0"))
    node.configure(ASKING)
    assert node.run("arm", "--accept-risks", "--accept-protection", "panic-only") == 74
    assert "protection userspace-only is below" in node.err
    assert node.file.read_text() == ASKING


def test_accept_protection_option_keeps_minimum_if_host_already_meets_it(node: Shell) -> None:
    node.configure('[boot]\nleast_protection = "panic-only"\n')
    assert node.run("arm", "--accept-protection", "userspace-only") == 0
    assert node.config().boot.least_protection is MinimumProtection.PANIC_ONLY


@pytest.mark.parametrize(("answer", "code"), [("y\n", 0), ("Yes\n", 0), ("n\n", 74), ("", 74)])
def test_arm_prompts_on_terminal_before_lowering_minimum_protection(
    node: Shell, monkeypatch: pytest.MonkeyPatch, answer: str, code: int
) -> None:
    node.configure(ASKING)
    said = Terminal()
    monkeypatch.setattr("sys.stdin", Terminal(answer))
    monkeypatch.setattr("sys.stderr", said)
    assert cli.main(["arm"], node.host) == code
    assert "Arm anyway, and lower it to «panic-only»? [y/N]" in said.getvalue()
    wanted = MinimumProtection.PANIC_ONLY if code == 0 else MinimumProtection.FULL
    assert node.config().boot.least_protection is wanted


# --- disarm -------------------------------------------------------------------------------------


def test_disarm_reloads_daemon_and_lists_remaining_settings_made_by_doctor(shell: Shell) -> None:
    systemd_boot(shell.root)
    shell.configure('mode = "armed"\n')
    shell.write("/etc/default/grub.d/trialboot-panic.cfg", "x")
    assert shell.run("disarm") == 0
    said = shell.err
    assert "being given back" in said, "the daemon begins with it now"
    assert "trialboot-panic.cfg stays; «trialboot doctor --unset panic» removes it" in said
    assert "watchdog" not in said
    assert shell.config().mode is Mode.OBSERVE
    assert shell.asked == ["Reload"]


# --- the operator's file ------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("text", "changed"),
    [
        ("", '[boot]\nleast_protection = "full"\n'),
        ('mode = "armed"', 'mode = "armed"\n[boot]\nleast_protection = "full"\n'),
        ("[boot]", '[boot]\nleast_protection = "full"\n'),
        ("[boot] # mine\n[node]\n", '[boot] # mine\nleast_protection = "full"\n[node]\n'),
        (
            "[boot]\n  least_protection = 'panic-only' # ok\n",
            '[boot]\n  least_protection = "full" # ok\n',
        ),
        (
            "[boot]\n#least_protection = 'panic-only'\n[node]\n",
            "[boot]\nleast_protection = \"full\"\n#least_protection = 'panic-only'\n[node]\n",
        ),
        ('boot.least_protection = "panic-only"\n', 'boot.least_protection = "full"\n'),
    ],
)
def test_minimum_protection_is_written_to_boot_section_of_config(text: str, changed: str) -> None:
    assert set_key_in_config_text(text, LEAST, MinimumProtection.FULL) == changed


@pytest.mark.parametrize(
    ("text", "why"),
    [
        ('\nboot = "x"\n', ":2: boot is a section"),
        ("\nverify.unit = 3\n", ":2: unknown key: verify.unit"),
        ("boot = {by_kexec = true}\n", "write least_protection .* by hand"),
    ],
)
def test_editing_config_fails_if_it_is_invalid_or_uses_inline_table(text: str, why: str) -> None:
    with pytest.raises(ConfigError, match=why):
        set_key_in_config_text(text, LEAST, MinimumProtection.FULL)


@given(
    st.permutations(
        ["[boot]\n", "[verify]\nsettle_seconds = 3\n", "# text\n", "[node]\nname = 'a'\n"]
    ),
    st.sampled_from(MinimumProtection),
)
def test_editing_a_setting_preserves_all_other_config_lines(
    parts: list[str], least: MinimumProtection
) -> None:
    text = "".join(parts)
    changed = set_key_in_config_text(
        set_key_in_config_text(text, "mode", Mode.ARMED), LEAST, least
    )
    config = parse_config(changed)
    assert (config.mode, config.boot.least_protection) == (Mode.ARMED, least)
    assert (config.verify.settle_seconds, config.node.name) == (3.0, "a")
    kept = changed.splitlines()
    assert [line for line in text.splitlines() if line not in kept] == []


@given(
    st.text(alphabet="[boot]=\n #'\"\\le ast_protection.fu"), st.sampled_from(MinimumProtection)
)
def test_editing_arbitrary_config_sets_value_or_raises_config_error(
    text: str, least: MinimumProtection
) -> None:
    try:
        changed = set_key_in_config_text(text, LEAST, least)
    except ConfigError:
        return
    assert parse_config(changed).boot.least_protection is least


CUSTOM: Final = "source $prefix/custom.cfg\n"


@pytest.mark.parametrize(
    ("default", "custom", "why"),
    [
        (
            "0",
            "set default=1\n",
            "custom.cfg beside /boot/grub/grub.cfg, line 1 overrides the one-shot",
        ),
        ("w", "menuentry 'W' --id w {\n chainloader /w\n}\n", "'w': it starts no Linux kernel"),
        ("g", "menuentry 'G' --id g {\n linux /gone\n}\n", "'g' cannot boot: /gone is neither"),
        (
            "d",
            "menuentry 'D' --id d {\n set root=(hd1,1)\n linux /vmlinuz-6.1.0-56-amd64\n}\n",
            "its files may be another system's: they are on (hd1,1)",
        ),
    ],
)
def test_arm_fails_if_default_menu_entry_is_unsupported(
    node: Shell, default: str, custom: str, why: str
) -> None:
    menu = node.host.path("/boot/grub/grub.cfg")
    text = menu.read_text().replace('default="0"', f'default="{default}"')
    menu.write_text(text + CUSTOM)
    menu.with_name("custom.cfg").write_text(custom)
    assert node.run("arm") == LoaderError.exit_code
    assert why in node.err
    assert node.config().mode is Mode.OBSERVE
