"""Implements the command `trialboot`: answers go to stdout, everything else to stderr.

Commands that only read use the state file, so they work without the daemon. Commands that act call
the daemon over D-Bus. Errors have their own exit codes (`core.errors`); those of `verify`,
`may-reboot` and `--exit-code` are the answer.
"""

import io
import sys
from collections.abc import Sequence
from importlib import import_module
from typing import Final

from trialboot.cli.arguments import (
    JSON,
    REASON,
    VERBOSE,
    YES,
    make_exclusive_group,
    make_flag,
    make_option,
    parse_hold_end,
    parse_port,
    parse_seconds,
)
from trialboot.cli.parser import Subcommand, parse_command_line
from trialboot.cli.terminal import print_message_to_stderr
from trialboot.core.errors import HostError, TrialbootError
from trialboot.core.protection.doctor_setting import DoctorSetting
from trialboot.core.status_enums import ProtectionLevel
from trialboot.core.text.safe_text import sanitize_user_reason
from trialboot.host.host import Host

_SETTINGS: Final = [str(setting) for setting in DoctorSetting]
_FAILURES: Final = ["panic", "hang", "network"]
_LEVELS: Final = [str(level) for level in ProtectionLevel if level is not ProtectionLevel.NONE]
_WAIT: Final = make_option(
    "--wait", type=parse_seconds, default=0.0, metavar="TIME", help="wait for a yes, as in 1h30m"
)
GROUPS: Final = {
    "Start here": (
        Subcommand(
            "cli.status.status_command",
            "show whether this node is fine, waits, or needs you (the default)",
            "trialboot status --watch",
            JSON,
            VERBOSE,
            make_flag("--watch", "redraw until this boot has a verdict and trialboot is ready"),
            make_flag("--short", "one line"),
            make_flag("--exit-code", "for monitoring: exit with 1 warning, 2 critical, 3 unknown"),
        ),
        Subcommand(
            "cli.status.why_command",
            "show the last trial: its cause, its result, and what to do",
            "trialboot why --json | jq -r .failure.why",
            JSON,
            VERBOSE,
        ),
        Subcommand(
            "cli.status.next_command",
            "show what the next boot will change",
            "trialboot next --verbose",
            JSON,
            VERBOSE,
            make_flag(
                "--now", "read the host now, without the daemon; needs root, stores nothing"
            ),
            make_flag(
                "--exit-code", "exit with 1 if it changes something, 2 if that is not known"
            ),
        ),
        Subcommand(
            "cli.doctor.doctor_command",
            "show whether to arm this host, and what it recovers from",
            "trialboot doctor --set metrics",
            JSON,
            VERBOSE,
            make_flag(
                "--exit-code",
                "exit with 1 if no update would be tried here, 2 if that is not known",
            ),
            make_exclusive_group(
                make_option(
                    "--set",
                    dest="to_set",
                    choices=_SETTINGS,
                    help="write this setting to a drop-in",
                ),
                make_option(
                    "--unset",
                    dest="to_unset",
                    choices=_SETTINGS,
                    help="remove that drop-in, for good",
                ),
            ),
        ),
        Subcommand(
            "cli.may_reboot.may_reboot_command",
            "answer whether a reboot is safe now; exits with 0 yes, 1 no, 3 wait",
            "trialboot may-reboot --wait 1h && systemctl reboot",
            JSON,
            _WAIT,
            make_flag("--no-reserve", "only ask, and take no turn: for monitoring"),
            make_flag("--detailed", "for scripts: tell more kinds of no apart by the exit status"),
        ),
    ),
    "Look closer": (
        Subcommand(
            "cli.history.history_command",
            "list past boots and their duration",
            "trialboot history",
            JSON,
        ),
        Subcommand(
            "cli.fleet.fleet_command",
            "show what other nodes report about the pending update",
            "trialboot fleet",
            JSON,
        ),
        Subcommand(
            "cli.commands_without_daemon.verify_command",
            "check this boot now; exits with 0 sound, 1 worse, 2 unsure",
            "trialboot verify --verbose",
            JSON,
            VERBOSE,
        ),
        Subcommand(
            "cli.contract.contract_command",
            "show the baseline that each boot is compared with",
            "trialboot contract | grep route",
            JSON,
            make_flag(
                "--forget", "set the baseline aside; the next sound verdict learns a new one"
            ),
        ),
        Subcommand(
            "cli.report.report_command",
            "write one trial as an HTML page, or as a bundle for a bug report",
            "trialboot report --output incident.html",
            make_flag("--bundle", "write what reproduces the verdict, in place of the page"),
            make_option("--boot", default="", metavar="ID", help="a boot id, or its first digits"),
            make_option(
                "--output", default="", metavar="FILE", help="write to FILE, not to stdout"
            ),
        ),
    ),
    "Set up": (
        Subcommand(
            "cli.arming.arm_command",
            "let trialboot act: each update boots once, as a trial",
            "trialboot arm",
            make_option(
                "--accept-protection",
                dest="accepted",
                choices=_LEVELS,
                metavar="LEVEL",
                help="arm a host with only this protection, and lower boot.least_protection",
            ),
            make_flag(
                "--accept-risks",
                "arm despite a key in a TPM, a small /boot, or a panic that would not reboot",
                dest="accepts_risks",
            ),
        ),
        Subcommand(
            "cli.arming.disarm_command",
            "give the boot loader back to the host; only check and report from then on",
            "trialboot disarm",
            make_flag("--force", "even if the next boot then loads what has failed"),
            YES,
        ),
        Subcommand(
            "cli.configuration.config_command",
            "show the configuration in force, or its mistakes",
            "trialboot config --check new.toml",
            JSON,
            make_exclusive_group(
                make_option(
                    "--show",
                    dest="check",
                    action="store_const",
                    const=None,
                    help="show each value and the file that sets it (default)",
                ),
                make_option(
                    "--check",
                    nargs="?",
                    const=True,
                    metavar="FILE",
                    help="check FILE, or all installed files; exits with 78 if there are mistakes",
                ),
            ),
        ),
        Subcommand(
            "cli.drill.drill_command",
            "reboot into a failure on purpose, to test the rollback; it reboots twice, so "
            "drain the node first",
            "trialboot drill network",
            make_option(
                "failure", nargs="?", choices=_FAILURES, default="panic", help="default: panic"
            ),
            YES,
            make_flag("--call-off", "cancel a drill that waits for its boot"),
        ),
    ),
    "Decide": (
        Subcommand(
            "cli.operator_requests.hold_command",
            "try no update until released, or until a time",
            "trialboot hold --until 2d database migration",
            REASON,
            YES,
            make_option(
                "--until",
                type=parse_hold_end,
                metavar="TIME",
                help="2d, 12h, or a time like 2026-12-24T06:00",
            ),
        ),
        Subcommand(
            "cli.operator_requests.release_command", "end a hold", "trialboot release --yes", YES
        ),
        Subcommand(
            "cli.accept.accept_command",
            "accept a loss that is intended; exits with 1 if this boot is still not sound",
            "trialboot accept 'link: eth1'",
            make_option(
                "lines", nargs="+", metavar="LINE", help="a line of the baseline, or a pattern"
            ),
            make_flag("--undo", "let these lines count again"),
            YES,
        ),
        Subcommand(
            "cli.operator_requests.retry_command",
            "let all updates and packages that have failed here be tried again",
            "trialboot retry",
        ),
        Subcommand(
            "cli.operator_requests.allow_command",
            "try an update although a pre-check refuses it",
            "trialboot allow",
        ),
        Subcommand(
            "cli.operator_requests.go_alone_command",
            "try the update at the next reboot, whatever other nodes report",
            "trialboot go-alone urgent security fix",
            REASON,
            YES,
        ),
        Subcommand(
            "cli.operator_requests.roll_back_command",
            "declare this boot bad, and reboot at once, without a drain; it boots the known-good, "
            "and takes no turn, so drain the node first",
            "trialboot may-reboot && trialboot roll-back packet loss on eth0",
            REASON,
            YES,
        ),
        Subcommand(
            "cli.operator_requests.bless_command",
            "declare this boot good, and make it the known-good",
            "trialboot bless checked by hand",
            REASON,
            YES,
        ),
    ),
    "For scripts and special cases": (
        Subcommand(
            "cli.may_upgrade.may_upgrade_command",
            "take this node's turn for an upgrade of packages; exits with 0 yes, 3 no",
            "apt-get update && trialboot may-upgrade --wait 2h && apt-get dist-upgrade",
            JSON,
            _WAIT,
            make_flag("--automatic", "ask for what unattended-upgrades would install"),
            make_flag("--done", "the upgrade has ended: give back a turn that it has not used"),
        ),
        Subcommand(
            "cli.kured.kured_command",
            "serve as kured's sentinel command, or as its init container",
            "trialboot kured sentinel",
            make_option(
                "step",
                choices=["sentinel", "reserve", "wait"],
                help="sentinel: exit with 0 if kured is to reboot; reserve: the same, and take "
                "the turn; wait: until no trial runs",
            ),
            make_flag("--uncordon", "with wait: remove kured's cordon as soon as kured may start"),
            make_flag("--no-reserve", "with sentinel: never take a turn; the reboot command does"),
            make_flag(
                "--reboot-required", "with sentinel, reserve: also reboot for /run/reboot-required"
            ),
        ),
        Subcommand(
            "cli.rehearse.rehearse_command",
            "test the next kernel without a reboot; exits with 0 accepted, 1 refused, 2 not known",
            "trialboot rehearse",
            JSON,
        ),
        Subcommand(
            "cli.replay.replay_command",
            "judge a bundle again, on any machine; exits with 0 sound, 1 worse, 2 unsure",
            "trialboot replay bundle.json.gz --contract contract.toml",
            make_option(
                "bundle", metavar="BUNDLE", help="a file from «trialboot report --bundle»"
            ),
            JSON,
            VERBOSE,
            make_option(
                "--config",
                default="",
                metavar="FILE",
                help="use this trialboot.toml, not the node's",
            ),
            make_option(
                "--contract",
                default="",
                metavar="FILE",
                help="use this contract.toml, not the node's",
            ),
        ),
        Subcommand(
            "cli.commands_without_daemon.run_command",
            "run in the foreground, in observe mode",
            "trialboot run --once",
            make_option(
                "--port", type=parse_port, default=9477, help="for the metrics (default 9477)"
            ),
            make_flag("--once", "exit instead of serving the metrics"),
        ),
        Subcommand(
            "cli.install.install_command",
            "install the daemon on a host without trialboot's package",
            "trialboot install --dry-run",
            make_flag("--dry-run", "only print what would be written"),
        ),
        Subcommand(
            "cli.install.uninstall_command",
            "give the boot loader back, and remove what was installed",
            "trialboot uninstall",
            YES,
        ),
    ),
}
"""All commands, as `--help` lists them."""


def main(argv: Sequence[str] | None = None, host: Host | None = None) -> int:
    """Run one command, and return its exit code. An error is printed in one line."""
    if isinstance(sys.stdout, io.TextIOWrapper):
        # Without this, a terminal or a file name that is not UTF-8 would end the command.
        sys.stdout.reconfigure(errors="backslashreplace")
    options = parse_command_line(GROUPS, sys.argv[1:] if argv is None else argv)
    if "reason" in options:
        options["reason"] = sanitize_user_reason(" ".join(options["reason"]))
    module, _, name = options.pop("function").rpartition(".")
    # Outside the «try»: a module that cannot be read is a fault, and 74 is an answer for apt.
    carry_out = getattr(import_module(f"trialboot.{module}"), name)
    try:
        return int(carry_out(host or Host(), **options))
    except TrialbootError as error:
        print_message_to_stderr(f"trialboot: {error}")
        return error.exit_code
    except OSError as error:  # of a disk, say, or of a folder that only root may read
        print_message_to_stderr(f"trialboot: {error.filename}: {error.strerror}")
        return HostError.exit_code
    except KeyboardInterrupt:
        return 130
