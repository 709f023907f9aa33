"""Implements the operator's requests to the daemon: retry, allow, hold and so on.

Commands that may do harm announce what they will do, and ask for confirmation. A request that the
daemon would refuse is refused before that.
"""

import json
from collections.abc import Iterable, Iterator
from datetime import datetime, timedelta, timezone

from trialboot.cli.daemon_client import call_daemon, raise_if_daemon_refuses
from trialboot.cli.terminal import print_message_to_stderr, require_confirmation
from trialboot.core.errors import HostError
from trialboot.core.status_enums import Phase
from trialboot.core.timestamp import to_timestamp
from trialboot.core.trial.state import Trial
from trialboot.features.fleet.rules.polls.poll_state import PollState
from trialboot.features.fleet.stored_board_answers import POLL_STATE
from trialboot.host.host import Host
from trialboot.package_rollout.failures.package_results import with_retry
from trialboot.records.package_result_records import load_package_facts
from trialboot.records.trial_records import read_trial
from trialboot.report import state_file
from trialboot.report.rows.common_screen_rows import text_if_in_cluster
from trialboot.report.state.migrations import add_missing_state_keys
from trialboot.report.state.state_json_types import BootSetJson, StateJson
from trialboot.report.state.why_boot_failed import failure_reasons, is_change_to_blame


def retry_command(host: Host) -> int:
    """Ask the daemon to allow another trial of failed boot sets."""
    state = add_missing_state_keys(json.loads(call_daemon(host, "Status")))
    trial = read_trial(host)
    packages = _list_suspects_of_each_failure(host, trial)
    call_daemon(host, "Retry")
    for suspects in packages:
        print_message_to_stderr(f"may be installed and booted again: {', '.join(suspects[:8])}")
    if state["condemned"]:
        for failed in state["condemned"]:
            what = "has failed" if is_change_to_blame(failed) else "did not pass"
            cause = failure_reasons(failed)[0]
            print_message_to_stderr(
                f"may be tried again: {failed['release']}, which {what} here: {cause}"
            )
        print_message_to_stderr("«trialboot next» shows the next boot")
    elif state["report_only"] or state["phase"] in {Phase.RECOVERED, Phase.STRANDED}:
        print_message_to_stderr(
            "trialboot starts afresh on this host; «trialboot status» shows what follows"
        )
    elif state["probation"] and state["probation"]["abrupt_ends"]:
        print_message_to_stderr("the crashes and resets on probation no longer count")
    elif not packages:
        print_message_to_stderr("nothing has failed here: there is nothing to retry")
    return 0


def _list_suspects_of_each_failure(host: Host, trial: Trial) -> list[tuple[str, ...]]:
    failures = with_retry(load_package_facts(host).results, trial).failures
    last = POLL_STATE.load(host)
    forgotten = last.forgotten if isinstance(last, PollState) else None
    reports = forgotten.list_standing(trial) if forgotten else ()
    return [*(each.suspects for each in failures), *(each.suspects for each in reports)]


def allow_command(host: Host) -> int:
    """Ask the daemon to try the boot set that a pre-check refuses."""
    refused = state_file.read_state(host)["refused"]
    if not refused:
        raise HostError("no pre-check has refused the update: there is nothing to allow")
    if refused["obstacles"]:
        raise HostError(f"this host cannot try it, whatever is allowed: {refused['obstacles'][0]}")
    call_daemon(host, "Allow")
    print_message_to_stderr(
        "what a pre-check refused is tried anyway; «trialboot next» shows what follows"
    )
    return 0


def hold_command(host: Host, *, reason: str, until: timedelta | datetime | None, yes: bool) -> int:
    """Ask the daemon to try no change until `release`, or until a time."""
    end = hold_end_timestamp(host, until) if until else ""
    ends = f"until {end}" if end else "until «trialboot release»"
    announcement = f"No update will be tried on this host {ends}; it boots what it boots now."
    _confirm_and_send_request(host, "hold", reason, end, announcement=announcement, yes=yes)
    print_message_to_stderr(f"held {ends}; «trialboot next» shows what the next boot does")
    return 0


def hold_end_timestamp(host: Host, end: timedelta | datetime) -> str:
    """Return when a hold ends, in UTC. Raises `HostError` if that time has passed."""
    try:
        time = (host.now() + end if isinstance(end, timedelta) else end).astimezone(timezone.utc)
    except (OverflowError, ValueError) as error:
        raise HostError(
            "--until: the time is out of range; a hold without it never ends"
        ) from error
    if time <= host.now():
        raise HostError(f"--until: {end:%Y-%m-%dT%H:%M} has passed")
    return to_timestamp(time)


def release_command(host: Host, *, yes: bool) -> int:
    """Ask the daemon to try changes again."""
    announcement = "Updates will be tried again: the next boot may be a trial."
    _confirm_and_send_request(host, "release", announcement=announcement, yes=yes)
    print_message_to_stderr("released; «trialboot next» shows what the next boot does")
    return 0


def go_alone_command(host: Host, *, reason: str, yes: bool) -> int:
    """Ask the daemon to try the armed candidate without the fleet's permission."""
    state = state_file.read_state(host)
    if state["phase"] != Phase.ARMED:
        raise HostError("no update waits for a reboot here: there is nothing to try")
    new = _kernel_release(state["candidate"])
    held_back = state["next"] and state["next"]["held_back"]
    although = f", although {held_back}" if held_back else ""
    announcement = f"The next reboot will try {new} on this host{although}."
    _confirm_and_send_request(host, "go-alone", reason, announcement=announcement, yes=yes)
    print_message_to_stderr(f"the next reboot tries {new}; «trialboot status» says how to go on")
    return 0


def roll_back_command(host: Host, *, reason: str, yes: bool) -> int:
    """Mark the running boot set as failed, and reboot into the one before it."""
    state = state_file.read_state(host)
    running = _kernel_release(state["running"])
    before = state["known_good"] if state["phase"] == Phase.TRIAL else state["previous"]
    target = _kernel_release(before) if before else "the boot set before it"
    announcement = f"{running} will count as failed, and this host reboots into {target} now."
    warnings = _list_risks_of_rollback(state)
    _confirm_and_send_request(
        host, "roll-back", reason, announcement=announcement, warnings=warnings, yes=yes
    )
    print_message_to_stderr(
        f"rolling back to {target}; «trialboot why» shows the timeline after the reboot"
    )
    return 0


def _list_risks_of_rollback(state: StateJson) -> Iterator[str]:
    """Yield what the reboot does not wait for."""
    if text := text_if_in_cluster(
        state, "its pods stop with the reboot, unless you drain it first"
    ):
        yield f"WARNING: trialboot does not drain this node: {text}."
    # A server on trial has its turn already, and `may-reboot` says no until the verdict.
    if (fleet := state["fleet"]) and fleet["control_plane"] and state["phase"] != Phase.TRIAL:
        yield (
            "WARNING: a rollback takes no turn. If another control plane node is away, etcd can "
            "lose its quorum: ask «trialboot may-reboot» first."
        )
    holds = state["may_reboot"]["holds"]
    yield from (f"WARNING: {holds[x]}." for x in ("control_plane", "storage") if x in holds)


def bless_command(host: Host, *, reason: str, yes: bool) -> int:
    """Make the running boot set the known-good, whatever the verdict."""
    state = state_file.read_state(host)
    running, verdict = _kernel_release(state["running"]), state["verdict"]
    judged = f"its verdict is {verdict['outcome']}" if verdict else "it has no verdict yet"
    announcement = f"{running} will be the known-good by your decision; {judged}."
    _confirm_and_send_request(host, "bless", reason, announcement=announcement, yes=yes)
    print_message_to_stderr(
        f"{running} is made the known-good; «trialboot status» shows when it is kept"
    )
    return 0


def _confirm_and_send_request(
    host: Host,
    command: str,
    *arguments: str,
    announcement: str,
    warnings: Iterable[str] = (),
    yes: bool,
) -> None:
    """Ask the daemon to carry out a command, once the operator agrees to what it will do."""
    raise_if_daemon_refuses(host, command, *arguments)
    for line in (announcement, *warnings):
        print_message_to_stderr(line)
    require_confirmation(yes=yes)
    call_daemon(host, command.title().replace("-", ""), *arguments)  # «go-alone» becomes GoAlone


def _kernel_release(boot_set: BootSetJson | None) -> str:
    return str(boot_set["release"]) if boot_set else "what runs"
