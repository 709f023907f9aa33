"""Parses the plugin's command line, runs the command, and prints its screen."""

import argparse
import shlex
import sys
from collections.abc import Callable, Sequence
from functools import partial
from typing import Any, Final, TextIO

from trialboot import __version__
from trialboot.core.errors import TrialbootError
from trialboot.features.fleet.kubectl import commands
from trialboot.host.kubernetes.kubectl import Kubectl
from trialboot.host.output import write_and_flush
from trialboot.report.layout.screen_layout import (
    Block,
    SuggestedCommand,
    detect_terminal_style,
    render_blocks,
)

PASSED_ON: Final = ("context", "kubeconfig", "cluster", "server", "user", "as", "request-timeout")
"""The options that each call of kubectl gets."""
_COMMANDS: Final = {
    "status": "show the rollout: nodes, updates, who waits for whom (the default)",
    "why": "show one node's state, its reason, and what to do",
    "pause": "stop nodes from beginning a trial",
    "resume": "make nodes take turns again",
    "retry": "withdraw a node's failures; of a deleted node, remove the entry",
    "recall": "withdraw an update: nodes that have accepted it roll back",
}
_EXAMPLES: Final = """examples:
  kubectl trialboot --context production status
  kubectl trialboot why worker-1
  kubectl trialboot recall 6.12.117-amd64"""
_INTERRUPTED: Final = 130


def main(
    argv: Sequence[str] | None = None, connect: Callable[[Sequence[str]], Kubectl] = Kubectl
) -> int:
    """Run a command, and return the exit code."""
    given = vars(_build_parser().parse_args(argv))
    options = [f"--{name}={given[name]}" for name in PASSED_ON if name in given]
    try:
        _print_screen(sys.stdout, _run_command(connect(options), given), options)
    except TrialbootError as error:
        _print_screen(sys.stderr, [f"error: {error}"])
        return error.exit_code
    except KeyboardInterrupt:
        return _INTERRUPTED
    return 0


def _build_parser() -> argparse.ArgumentParser:
    shared = argparse.ArgumentParser(add_help=False, argument_default=argparse.SUPPRESS)
    group = shared.add_argument_group("options that are passed on to kubectl")
    for name in PASSED_ON:
        group.add_argument(f"--{name}", dest=name)
    parser = argparse.ArgumentParser(
        prog="kubectl trialboot",
        description="Show and steer trialboot's rollout of kernels over a cluster.",
        epilog=_EXAMPLES,
        formatter_class=argparse.RawDescriptionHelpFormatter,
        parents=[shared],
        allow_abbrev=False,
    )
    parser.add_argument("--version", action="version", version=f"trialboot {__version__}")
    add = parser.add_subparsers(dest="command", title="commands", metavar="COMMAND").add_parser
    each = {
        name: add(name, help=text, description=text, parents=[shared], allow_abbrev=False)
        for name, text in _COMMANDS.items()
    }
    each["status"].add_argument("--all", action="store_true", help="list each node")
    each["recall"].add_argument(
        "change", nargs="+", metavar="CHANGE", help="a kernel release, or a part that status shows"
    )
    each["recall"].add_argument("--cancel", action="store_true", help="end this recall")
    for name in ("why", "retry"):
        each[name].add_argument("node", metavar="NODE")
    for name in ("retry", "recall"):
        each[name].add_argument("--yes", action="store_true", help="do not ask for confirmation")
    return parser


def _run_command(kubectl: Kubectl, given: dict[str, Any]) -> list[Block]:
    confirm = partial(_require_confirmation, yes=given.get("yes", False))
    change, all_nodes = " ".join(given.get("change", ())), given.get("all", False)
    if given.get("cancel"):
        return commands.cancel_recall(kubectl, change)
    run: dict[str, Callable[[], list[Block]]] = {
        "status": lambda: commands.render_rollout_status(kubectl, all_nodes=all_nodes),
        "why": lambda: commands.explain_node(kubectl, given["node"]),
        "pause": lambda: commands.pause_rollout(kubectl),
        "resume": lambda: commands.resume_rollout(kubectl),
        "retry": lambda: commands.request_retry(kubectl, given["node"], confirm),
        "recall": lambda: commands.recall_update(kubectl, change, confirm),
    }
    return run[given["command"] or "status"]()


def _require_confirmation(plan: Sequence[Block], *, yes: bool) -> None:
    """Show what will be done, and raise unless the user agrees. Without a terminal that is no."""
    _print_screen(sys.stderr, plan)
    if not yes and sys.stdin.isatty():
        write_and_flush(sys.stderr, "Go on? [y/N] ")
        yes = sys.stdin.readline().strip().lower() in {"y", "yes"}
    if not yes:
        raise TrialbootError("nothing was done; --yes skips the question")


def _print_screen(stream: TextIO, screen: Sequence[Block], options: Sequence[str] = ()) -> None:
    """Print a screen. An advised kubectl command gets the options, to reach the same cluster."""
    blocks = (
        block._replace(command=f"{block.command} {shlex.join(options)}".rstrip())
        if isinstance(block, SuggestedCommand) and block.command.startswith("kubectl ")
        else block
        for block in screen
    )
    lines = render_blocks(blocks, detect_terminal_style(stream))
    write_and_flush(stream, "".join(f"{line}\n" for line in lines))
