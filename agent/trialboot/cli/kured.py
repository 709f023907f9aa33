"""Implements `trialboot kured`: the commands for kured's sentinel, reboot and init container."""

from functools import partial
from typing import Final

from trialboot.cli.daemon import call_daemon
from trialboot.cli.may_reboot import (
    print_answer,
    query_daemon_status,
    settle_turn,
    wait_for_yes,
    with_reasons,
)
from trialboot.cli.refresh import read_state_after_board_poll
from trialboot.cli.terminal import print_message_to_stderr
from trialboot.cluster import kured as kureds_cordon
from trialboot.cluster.api import Api
from trialboot.cluster.node import resolve_node_name
from trialboot.config import read_config
from trialboot.core.errors import HostError, TrialbootError
from trialboot.core.words import Answer, Outcome, Phase
from trialboot.host.door import Host
from trialboot.report.next_boot import is_reboot_safe_but_not_a_trial
from trialboot.report.state_types import State
from trialboot.writers.kured_note import note_caller
from trialboot.writers.reboot_flag import is_reboot_requested_beyond_kernel

PAUSE: Final = 3.0
"""Seconds between two queries of the daemon. The node is out of service meanwhile."""
RESERVE_WAIT: Final = 120.0
"""Seconds for which a drained node waits for a yes, before kured has to uncordon it again."""
UNCORDON_WAIT: Final = 60.0
"""Seconds after a trial in which the daemon is expected to give up its own cordon."""
_ON_TRIAL: Final = frozenset({Phase.TRIAL, Phase.CONDEMNED})


def kured_command(
    host: Host,
    *,
    step: str,
    uncordon: bool,
    no_reserve: bool = False,
    reboot_required: bool = False,
) -> int:
    """Run a step. All but `wait` raise `HostError` if the daemon does not answer."""
    if step == "wait":
        state, was_trial = _wait_for_end_of_trial(host)
        print_message_to_stderr("no trial runs: kured may start")
        if uncordon and was_trial and _may_uncordon_after_trial(state):
            _try_remove_kured_cordon(host)
        return 0
    if step == "sentinel":  # only the values of 0.4.0 call it without an option
        note_caller(host, assumed=not (no_reserve or reboot_required))
    read = partial(_read_answer_for_kured, host, reboot_required=reboot_required)

    def ask() -> State:
        state = read_state_after_board_poll(host, read)
        # If kured's reboot command reserves nothing, reboots could miss the change without end.
        fleet = state.get("fleet")
        is_needed = not no_reserve and bool(fleet and fleet.get("was_missed"))
        return settle_turn(host, state, read, reserve=step == "reserve" or is_needed)

    state = wait_for_yes(host, RESERVE_WAIT if step == "reserve" else 0, ask)
    print_answer(state)
    return 0 if state["may_reboot"]["answer"] else 1


def _read_answer_for_kured(host: Host, *, reboot_required: bool) -> State:
    is_requested = reboot_required and is_reboot_requested_beyond_kernel(host)
    return answer_for_kured(query_daemon_status(host), is_requested=is_requested)


def answer_for_kured(state: State, *, is_requested: bool) -> State:
    """Return the state with a yes only if the reboot changes what runs, or a package requests it.

    Such a request waits with a change that will get its turn, but not with one that has failed.
    """
    if state["may_reboot"]["answer"]:
        is_of_use = is_requested or (state["next"] and state["next"].get("boots_another"))
        return (
            state
            if is_of_use
            else with_reasons(state, "a reboot is not known to change what runs")
        )
    fleet = state.get("fleet")
    will_come = state["phase"] == Phase.ARMED and not (fleet and fleet["answer"] == Answer.FAILED)
    if will_come or state["hold"] or not (is_requested and is_reboot_safe_but_not_a_trial(state)):
        return state
    if fleet and not fleet.get("control_plane"):  # there is no trial to reserve
        state = {**state, "fleet": {**fleet, "must_reserve": False}}
    return with_reasons(state)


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
                print_message_to_stderr("this boot is proven: kured's cordon is removed")
                call_daemon(host, "LookAtNode")
    except TrialbootError as error:
        print_message_to_stderr(f"the rest is left to kured: {error}")
