"""Returns the screens of a state as lines, with one space between the columns."""

from collections.abc import Iterable, Mapping
from typing import Any

from trialboot.report.layout.screen_layout import Block, TerminalStyle, render_blocks
from trialboot.report.screens.next_screen import build_next_boot_screen
from trialboot.report.screens.status_screen import build_status_screen
from trialboot.report.screens.why_screen import build_why_screen
from trialboot.report.state.verification_progress import VerifyProgress


def lines_of(blocks: Iterable[Block]) -> list[str]:
    """Return the lines that a pipe gets, without the blank ones."""
    return [" ".join(line.split()) for line in render_blocks(blocks, TerminalStyle()) if line]


def status(
    state: Mapping[str, Any], progress: VerifyProgress | None = None, *, verbose: bool = False
) -> list[str]:
    return lines_of(build_status_screen(state, progress, verbose=verbose).to_blocks())


def following(state: Mapping[str, Any], *, verbose: bool = False) -> list[str]:
    return lines_of(build_next_boot_screen(state, verbose=verbose).to_blocks())


def why(state: Mapping[str, Any], *, verbose: bool = False) -> list[str]:
    return lines_of(build_why_screen(state, verbose=verbose).to_blocks())
