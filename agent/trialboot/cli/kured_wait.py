"""Implements `trialboot kured wait`, the init container that holds kured back after a boot.

kured keeps its cordon and its lock meanwhile: until the boot's verdict, during a rollback, and for
as long as a broken node is to stay out of service.
"""

from typing import Final

from trialboot.cli.daemon_client import call_daemon
from trialboot.cli.may_reboot import (
    query_daemon_status,
)
from trialboot.cli.terminal import print_message_to_stderr
from trialboot.cluster.api import ApiClient
from trialboot.cluster.kured_cordon import remove_kured_cordon
from trialboot.cluster.update_node_object import resolve_node_name
from trialboot.config import read_config
from trialboot.core.errors import HostError, TrialbootError
from trialboot.core.status_enums import Phase
from trialboot.host.host import Host
from trialboot.report.state.state_json_types import StateJson

PAUSE: Final = 3.0
"""Seconds between two queries of the daemon. The node is out of service meanwhile."""
UNCORDON_WAIT: Final = 60.0
"""Seconds after a verdict in which the daemon is expected to give up its own cordon."""
_ON_TRIAL: Final = frozenset({Phase.TRIAL, Phase.CONDEMNED})


def wait_for_trial(host: Host, *, uncordon: bool) -> None:
    """Wait until kured may start; with `uncordon`, then remove its cordon from an armed node.

    kured does not run before its init container has ended, so that cordon belongs to no drain.
    """
    state = _wait_until_kured_may_start(host)
    print_message_to_stderr("no trial runs: kured may start")
    if uncordon and _is_armed(state):
        _try_remove_kured_cordon(host)


def _wait_until_kured_may_start(host: Host) -> StateJson:
    """Wait for the daemon's state to allow that, and for the daemon, which may not run yet."""
    last_why, until = "", 0.0
    while True:
        try:
            state = query_daemon_status(host)
        except HostError as error:
            why = str(error)
        else:
            if why := why_kured_must_not_start(state, host.boot_id()):
                until = host.monotonic() + UNCORDON_WAIT
            elif _wants_cordon(state) and host.monotonic() < until:
                why = "trialboot's own cordon is not lifted yet"
            else:
                return state
        if why != last_why:
            print_message_to_stderr(f"waiting: {why}")
        last_why = why
        host.sleep(PAUSE)


def why_kured_must_not_start(state: StateJson, boot: str) -> str:
    """Return why the node must keep kured's cordon and lock. Empty if kured may start."""
    if _is_armed(state) and (fault := state["broken"]) and _wants_cordon(state):
        return f"this node is broken: {fault}"
    if state["phase"] in {*_ON_TRIAL, Phase.STRANDED}:
        return "; ".join(state["may_reboot"]["reasons"]) or state["meaning"]
    if state["phase"] == Phase.ARMED and not (state["running"] and state["boot"] == boot):
        return "whether this boot is a trial is not known yet"
    is_open = state["boot"] != boot or state["awaits_verdict"]
    return "this boot has no verdict yet" if _is_armed(state) and is_open else ""


def _wants_cordon(state: StateJson) -> bool:
    return state["cluster"]["cordon_wished"] and not state["cluster"]["cordon_overruled"]


def _is_armed(state: StateJson) -> bool:
    return state["mode"] == "armed" or (state["pinned"] and not state["delayed_handback"])


def _try_remove_kured_cordon(host: Host) -> None:
    """Remove kured's cordon. After an error kured does it, or else an alert names the cordon."""
    try:
        config = read_config(host).node
        if not config.enabled:
            return
        with ApiClient(host, config.kubeconfig or None) as api:
            if remove_kured_cordon(api, resolve_node_name(api, config.name or None)):
                print_message_to_stderr("kured's cordon is removed")
                call_daemon(host, "LookAtNode")
    except TrialbootError as error:
        print_message_to_stderr(f"the rest is left to kured: {error}")
