"""Implements `trialboot kured wait`, the init container that holds kured back during a trial."""

from typing import Final

from trialboot.cli.daemon import call_daemon
from trialboot.cli.may_reboot import (
    query_daemon_status,
)
from trialboot.cli.terminal import print_message_to_stderr
from trialboot.cluster import kured as kureds_cordon
from trialboot.cluster.api import Api
from trialboot.cluster.node import resolve_node_name
from trialboot.config import read_config
from trialboot.core.errors import HostError, TrialbootError
from trialboot.core.words import Outcome, Phase
from trialboot.host.door import Host
from trialboot.report.state_types import State

PAUSE: Final = 3.0
"""Seconds between two queries of the daemon. The node is out of service meanwhile."""
UNCORDON_WAIT: Final = 60.0
"""Seconds after a trial in which the daemon is expected to give up its own cordon."""
_ON_TRIAL: Final = frozenset({Phase.TRIAL, Phase.CONDEMNED})


def wait_for_trial(host: Host, *, uncordon: bool) -> None:
    """Wait until kured may start; with `uncordon`, remove its cordon after a passed trial."""
    state, was_trial = _wait_for_end_of_trial(host)
    print_message_to_stderr("no trial runs: kured may start")
    if uncordon and was_trial and _may_uncordon_after_trial(state):
        _try_remove_kured_cordon(host)


def _wait_for_end_of_trial(host: Host) -> tuple[State, bool]:
    """Return the state once kured may start, and whether a trial ran meanwhile.

    It also waits while the daemon does not answer: early in a boot it has not started yet.
    """
    was_trial, last_why, until = False, "", 0.0
    while True:
        try:
            state = query_daemon_status(host)
        except HostError as error:
            why = str(error)
        else:
            if state["phase"] in _ON_TRIAL:
                was_trial, until = True, host.monotonic() + UNCORDON_WAIT
            why = _why_kured_must_not_start(host, state)
            if not why and state["cluster"]["cordon_wished"] and host.monotonic() < until:
                why = "the trial's cordon is not lifted yet"
            if not why:
                return state, was_trial
        if why != last_why:
            print_message_to_stderr(f"waiting: {why}")
        last_why = why
        host.sleep(PAUSE)


def _why_kured_must_not_start(host: Host, state: State) -> str:
    """Return why the node must keep kured's cordon and lock. Empty if kured may start."""
    if state["phase"] in {*_ON_TRIAL, Phase.STRANDED}:
        return "; ".join(state["may_reboot"]["reasons"])
    if state["phase"] != Phase.ARMED or (state["running"] and state["boot"] == host.boot_id()):
        return ""
    return "whether this boot is a trial is not known yet"


def _may_uncordon_after_trial(state: State) -> bool:
    is_sound = state["verdict"] is not None and state["verdict"]["outcome"] == Outcome.SOUND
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
                print_message_to_stderr("this boot has passed: kured's cordon is removed")
                call_daemon(host, "LookAtNode")
    except TrialbootError as error:
        print_message_to_stderr(f"the rest is left to kured: {error}")
