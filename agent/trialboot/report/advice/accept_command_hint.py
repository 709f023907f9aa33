"""Builds the command with which a reader accepts what a boot has lost."""

import shlex
from typing import Final

from trialboot.core.status_enums import Phase
from trialboot.core.text.secret_masking import MASK
from trialboot.report.advice.status_with_advice import REBOOT_IN_TURN
from trialboot.report.layout.screen_layout import SuggestedCommand
from trialboot.report.rows.common_screen_rows import text_if_in_cluster
from trialboot.report.state.state_json_types import StateJson

_ON_ALL_NODES: Final = (
    "If the loss is intended, run this on all nodes. It spares each node that has yet to reboot "
    "a failed trial and an extra reboot:"
)


def build_accept_command(state: StateJson) -> SuggestedCommand | None:
    """Return the command, ready to paste; None if nothing is lost that may be intended.

    A name that was masked gets none: as a pattern, it could accept other losses too.
    """
    losses = state["losses"]
    if not losses or not losses["offered"] or any(MASK in one for one in losses["offered"]):
        return None
    command = shlex.join(["trialboot", "accept", *losses["offered"]])
    # Only a stranded node is still out of service. Any other has to be drained first.
    if state["phase"] == Phase.STRANDED and losses["frees_update"]:
        label = "If the loss is intended, accept it and reboot into the update:"
        return SuggestedCommand(f"{command} && {REBOOT_IN_TURN}", label)
    is_harmless = _are_losses_harmless(state, losses["offered"])
    label = text_if_in_cluster(state, _ON_ALL_NODES) if is_harmless else ""
    return SuggestedCommand(command, label or "If the loss is intended:")


def _are_losses_harmless(state: StateJson, offered: list[str]) -> bool:
    """Return whether these are routes, rules, links or services that this boot does without."""
    verdict = state["verdict"]
    return bool(verdict and (verdict["mere_loss"] or {*offered} <= {*verdict["known_losses"]}))
