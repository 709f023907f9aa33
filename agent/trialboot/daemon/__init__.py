"""trialbootd: the daemon. It holds the trial, starts workers, and waits.

It sleeps until work is due, a job of systemd has ended, a package hook has left a note, boot
files have changed, or somebody calls a method on the bus (`process.Daemon` is that loop). Then
`scheduler` starts a worker: a oneshot service that reads the host (`trialboot-snapshot`) or judges
the network (`trialboot-verify`), and leaves its result in a file. When the worker has ended, the
daemon reads that file and turns it into an event.

The daemon itself decides nothing: `step` in core/trial/state_machine/transitions.py returns what
an event changes in the trial, and the actions that follow. This decision is stored in
/var/lib/trialboot/decision.json before its first action is performed, and again after each one
(`perform_actions`). So after a kill or a power cut the daemon continues with the remaining
actions. They are performed by `trial_runner.TrialRunner`: the pin worker writes to the boot
loader, the node worker to the API server, and logind reboots.
"""

import sys
from contextlib import suppress
from typing import Final

from trialboot import __version__
from trialboot.core.errors import ConfigError, HostError
from trialboot.daemon.process import main as run
from trialboot.host.host import call_dbus_method
from trialboot.host.output import print_error, print_line

_USAGE: Final = "usage: trialbootd [--help | --version]"


def main() -> int:
    """Run the daemon; with arguments, only print the help, the version or a usage error."""
    if len(sys.argv) > 1:
        return _print_help_version_or_usage(sys.argv[1:])
    code = run()
    if code in {0, ConfigError.exit_code}:
        _reset_systemd_start_limit()
    return code


def _reset_systemd_start_limit() -> None:
    """Reset the start limit, which is meant for crashes only.

    systemd counts every start against it. But needrestart restarts the daemon after each library
    that is upgraded, and an operator may need many tries to correct the configuration.
    """
    systemd = ("org.freedesktop.systemd1", "/org/freedesktop/systemd1")
    with suppress(HostError):
        call_dbus_method(
            *systemd, f"{systemd[0]}.Manager", "ResetFailedUnit", "trialbootd.service"
        )


def _print_help_version_or_usage(arguments: list[str]) -> int:
    """Print the help or the version. Any other argument is a usage error, and exits with 2.

    The daemon would keep `argparse` in memory for as long as it runs.
    """
    if arguments == ["--version"]:
        print_line(f"trialbootd {__version__}")
    elif arguments in (["-h"], ["--help"]):
        print_line(_USAGE)
        print_line("The daemon that makes each changed boot a trial.")
        print_line("systemctl start trialbootd starts it, and trialboot controls it.")
    else:
        print_error(_USAGE)
        print_error(f"trialbootd: unrecognized arguments: {' '.join(arguments)}")
        return 2
    return 0
