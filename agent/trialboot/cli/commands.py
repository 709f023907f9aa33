"""Implements the command `trialboot`: answers go to stdout, everything else to stderr.

Commands that only read use the state file, so they work without the daemon. Commands that act call
the daemon over D-Bus. Errors have their own exit codes (`core.errors`); those of `verify`,
`may-reboot` and `--exit-code` are the answer.
"""

import argparse
import io
import sys
from collections.abc import Sequence
from importlib import import_module
from typing import Any, Final

from trialboot import __version__
from trialboot.cli.arguments import (
    JSON,
    REASON,
    VERBOSE,
    YES,
    Option,
    end,
    flag,
    one_of,
    option,
    port,
    seconds,
)
from trialboot.cli.terminal import log
from trialboot.core.errors import HostError, TrialbootError
from trialboot.core.plaintext import typed, visible
from trialboot.core.words import Level
from trialboot.host.door import Host
from trialboot.host.output import write
from trialboot.writers.dropins import DoctorSetting


class _Command:
    """A command as `--help` shows it, and the function that carries it out.

    The function is called with the host, and with each argument and option by name. Only its own
    module is imported, so that the other commands cost no time.
    """

    def __init__(self, function: str, text: str, *options: Option, names: str = "") -> None:
        self.function = function
        self.names = (names or function.partition(".")[2].replace("_", "-")).split()
        """Its name, by default that of its function, followed by older aliases."""
        self.text = text
        self.options = options


_SETTINGS: Final = [str(setting) for setting in DoctorSetting]
_FAILURES: Final = ["panic", "hang", "network"]
_LEVELS: Final = [str(level) for level in Level if level is not Level.NONE]
COMMANDS: Final = (
    _Command(
        "showing.status",
        "show the state of this host",
        JSON,
        flag("--short", "one line"),
        flag("--exit-code", "for monitoring: exit with 1 warning, 2 critical, 3 unknown"),
    ),
    _Command(
        "showing.following",
        "what the next boot will change",
        JSON,
        flag("--now", "read the host now, without the daemon; needs root, stores nothing"),
        flag("--exit-code", "exit with 1 if it changes something, 2 if that is not known"),
        names="next",
    ),
    _Command(
        "standalone.verify", "judge this boot now; exits with 0 sound, 1 worse, 2 unsure", JSON
    ),
    _Command(
        "rehearsal.rehearse",
        "test the next kernel without a reboot; exits with 0 accepted, 1 refused, 2 not known",
        JSON,
    ),
    _Command(
        "standalone.contract",
        "what this node's network promises",
        JSON,
        flag("--forget", "set the contract aside; the next sound verdict learns a new one"),
    ),
    _Command("showing.why", "the last trial in ten lines", JSON),
    _Command("history.history", "past boots and their duration, one per line", JSON),
    _Command(
        "report.report",
        "one trial as an HTML page, for a ticket",
        option("--boot", default="", metavar="ID", help="a boot id, or its first digits"),
        option("--output", default="", metavar="FILE", help="write to FILE, not to stdout"),
    ),
    _Command(
        "may_reboot.may_reboot",
        "whether a reboot is safe now; exits with 0 yes, 1 no, 3 no: the change has to wait",
        JSON,
        option(
            "--wait", type=seconds, default=0.0, metavar="TIME", help="wait for a yes, as in 1h30m"
        ),
    ),
    _Command("fleet.fleet", "what other nodes report about the pending change", JSON),
    _Command(
        "arming.doctor",
        "what this host can survive, and what to do",
        JSON,
        VERBOSE,
        flag(
            "--exit-code", "exit with 1 if no change would be tried here, 2 if that is not known"
        ),
        one_of(
            option(
                "--set", dest="to_set", choices=_SETTINGS, help="write this setting to a drop-in"
            ),
            option("--unset", dest="to_unset", choices=_SETTINGS, help="remove that drop-in"),
        ),
    ),
    _Command(
        "arming.arm",
        "let trialboot act: changed boots become trials",
        option(
            "--accept-protection",
            dest="accepted",
            choices=_LEVELS,
            metavar="LEVEL",
            help="arm a host with only this protection, and lower boot.least_protection",
        ),
    ),
    _Command(
        "arming.disarm",
        "only read, judge and report; give the boot loader back to the host",
        names="disarm observe",
    ),
    _Command(
        "configuration.show_or_check",
        "the configuration in force, or its mistakes",
        JSON,
        one_of(
            option(
                "--show",
                dest="check",
                action="store_const",
                const=None,
                help="show each value and the file that sets it (default)",
            ),
            option(
                "--check",
                nargs="?",
                const=True,
                metavar="FILE",
                help="check FILE, or all installed files; exits with 78 if there are mistakes",
            ),
        ),
        names="config",
    ),
    _Command("requests.retry", "let boot sets that have failed here be tried again"),
    _Command("requests.allow", "try a boot set although a pre-check refuses it"),
    _Command(
        "requests.hold",
        "try no change until «release», or until a time",
        REASON,
        YES,
        option(
            "--until", type=end, metavar="TIME", help="2d, 12h, or a time like 2026-12-24T06:00"
        ),
    ),
    _Command("requests.release", "try changes again", YES),
    _Command(
        "requests.go_alone",
        "try the change at the next reboot, whatever other nodes report",
        REASON,
        YES,
    ),
    _Command(
        "requests.roll_back", "declare this boot bad, and reboot into the known-good", REASON, YES
    ),
    _Command("requests.bless", "declare this boot good, and make it the known-good", REASON, YES),
    _Command(
        "drill.drill",
        "make this host fail on purpose, to test that it recovers by itself",
        option("failure", nargs="?", choices=_FAILURES, default="panic", help="default: panic"),
        YES,
        flag("--call-off", "cancel a drill that waits for its boot"),
    ),
    _Command(
        "installation.install",
        "install the daemon on a host without trialboot's package",
        flag("--dry-run", "only print what would be written"),
    ),
    _Command(
        "installation.uninstall", "give the boot loader back, and remove what «install» wrote"
    ),
    _Command(
        "standalone.run",
        "run in the foreground, in observe mode",
        option("--port", type=port, default=9477, help="for the metrics (default 9477)"),
        flag("--once", "exit instead of serving the metrics"),
    ),
)
"""All commands, in the order of `--help`."""


def main(argv: Sequence[str] | None = None, host: Host | None = None) -> int:
    """Run one command, and return its exit code. An error is printed in one line."""
    if isinstance(sys.stdout, io.TextIOWrapper):
        # Without this, a terminal or a file name that is not UTF-8 would end the command.
        sys.stdout.reconfigure(errors="backslashreplace")
    words = sys.argv[1:] if argv is None else argv
    options = vars(parser_of(*words[:1]).parse_args(words))
    if "reason" in options:
        options["reason"] = typed(" ".join(options["reason"]))
    module, _, name = options.pop("function").partition(".")
    try:
        carry_out = getattr(import_module(f"trialboot.cli.{module}"), name)
        return int(carry_out(host or Host(), **options))
    except TrialbootError as error:
        log(f"trialboot: {error}")
        return error.exit_code
    except OSError as error:  # of a disk, say, or of a folder that only root may read
        log(f"trialboot: {error.filename}: {error.strerror}")
        return HostError.exit_code
    except KeyboardInterrupt:
        return 130


class _Parser(argparse.ArgumentParser):
    """A parser whose help and errors go out as all other text does."""

    def _print_message(self, message: str, file: Any = None) -> None:
        write(file or sys.stderr, visible(message, kept="\n"))


def parser_of(word: str = "") -> argparse.ArgumentParser:
    """Return the parser of the command `word`, or of all commands if there is no such one."""
    parser = _Parser(
        prog="trialboot", description="Automatic rollback for kernel, firmware and boot updates."
    )
    parser.add_argument("--version", action="version", version=f"trialboot {__version__}")
    adding = parser.add_subparsers(required=True, metavar="COMMAND")
    found = [command for command in COMMANDS if command.names[0] == word]
    for command in found or COMMANDS:
        name, *aliases = command.names
        text = command.text
        one = adding.add_parser(name, aliases=aliases, help=text, description=text)
        one.set_defaults(function=command.function)
        for add in command.options:
            add(one)
    return parser
