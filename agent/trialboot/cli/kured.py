"""Implements `trialboot kured`: kured's sentinel command, and the init container of its pod."""

import json
from collections.abc import Mapping
from typing import Any, Final

from trialboot.cli.daemon import call_daemon
from trialboot.cli.may_reboot import may_reboot_command
from trialboot.cli.status import next_command
from trialboot.cli.terminal import print_message_to_stderr
from trialboot.cluster import kured as kureds_cordon
from trialboot.cluster.api import Api
from trialboot.cluster.node import resolve_node_name
from trialboot.config import read_config
from trialboot.core.errors import HostError, TrialbootError
from trialboot.core.words import Outcome, Phase
from trialboot.host.door import Host
from trialboot.report.next_boot import is_reboot_safe_but_not_a_trial

PAUSE: Final = 3.0
"""Seconds between two queries of the daemon. The node is out of service meanwhile."""


def kured_command(host: Host, *, step: str, uncordon: bool) -> int:
    """Run `sentinel` or `wait`. The sentinel raises `HostError` if the daemon does not answer."""
    if step == "sentinel":
        return 0 if _should_kured_reboot(host) else 1
    state, was_trial = _wait_until_reboot_is_safe(host)
    print_message_to_stderr("no trial runs: kured may start")
    if uncordon and was_trial and _may_uncordon_after_trial(state):
        _try_remove_kured_cordon(host)
    return 0


def _should_kured_reboot(host: Host) -> bool:
    """Return whether a reboot is safe, is this node's turn, and changes what runs."""
    return (
        may_reboot_command(host, as_json=False, wait=0) == 0
        and next_command(host, as_json=False, now=False, exit_code=True) == 1
    )


def _wait_until_reboot_is_safe(host: Host) -> tuple[dict[str, Any], bool]:
    """Return the state once kured may start, and whether a trial ran meanwhile.

    It also waits while the daemon does not answer: early in a boot it has not started yet.
    """
    was_trial, last_why = False, ""
    while True:
        try:
            state: dict[str, Any] = json.loads(call_daemon(host, "Status"))
        except HostError as error:
            why = str(error)
        else:
            if _is_reboot_safe(state):
                return state, was_trial
            was_trial |= state["phase"] in {Phase.TRIAL, Phase.CONDEMNED}
            why = "; ".join(state["may_reboot"]["reasons"])
        if why != last_why:
            print_message_to_stderr(f"waiting: {why}")
        last_why = why
        host.sleep(PAUSE)


def _is_reboot_safe(state: Mapping[str, Any]) -> bool:
    """Return whether a reboot is safe. It need not be this node's turn, and none is reserved."""
    return_waits = (state.get("fleet") or {}).get("return_waits")
    return state["may_reboot"]["reasons"] in (
        [],
        [return_waits],
    ) or is_reboot_safe_but_not_a_trial(state)


def _may_uncordon_after_trial(state: Mapping[str, Any]) -> bool:
    is_sound = (state["verdict"] or {}).get("outcome") == Outcome.SOUND
    return is_sound and not state["cluster"]["cordon_wished"]


def _try_remove_kured_cordon(host: Host) -> None:
    """Remove kured's cordon. An error is only printed, because kured then does it itself."""
    try:
        config = read_config(host).node
        if not config.enabled:
            return
        with Api(host, config.kubeconfig or None) as api:
            if kureds_cordon.remove_recent_kured_cordon(
                api, resolve_node_name(api, config.name or None)
            ):
                print_message_to_stderr("this boot is proven: kured's cordon is removed")
                call_daemon(host, "LookAtNode")
    except TrialbootError as error:
        print_message_to_stderr(f"the rest is left to kured: {error}")
