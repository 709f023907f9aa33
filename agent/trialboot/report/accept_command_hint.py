"""Builds the command with which a reader accepts what a boot has lost."""

import shlex

from trialboot.core.status_enums import Phase
from trialboot.report.advice import REBOOT_IN_TURN
from trialboot.report.screen_layout import SuggestedCommand
from trialboot.report.state_json_types import StateJson


def build_accept_command(state: StateJson) -> SuggestedCommand | None:
    """Return the command, ready to paste; None if nothing is lost that may be intended."""
    losses = state["losses"]
    if not losses or not losses["offered"]:
        return None
    command = shlex.join(["trialboot", "accept", *losses["offered"]])
    # Only a stranded node is still out of service. Any other has to be drained first.
    if state["phase"] == Phase.STRANDED and losses["frees_update"]:
        label = "If the loss is intended, accept it and reboot into the update:"
        return SuggestedCommand(f"{command} && {REBOOT_IN_TURN}", label)
    return SuggestedCommand(command, "If the loss is intended:")
