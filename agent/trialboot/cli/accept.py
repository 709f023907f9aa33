"""Implements `trialboot accept`: a loss was intended, and no longer counts against a boot."""

import json
import os
import shlex
from collections.abc import Callable, Sequence
from difflib import get_close_matches
from typing import Final

from trialboot.cli.daemon_client import call_daemon, require_root
from trialboot.cli.terminal import print_message_to_stderr, warn_and_confirm
from trialboot.config import read_config_ignoring_errors
from trialboot.core.baseline.baseline import Baseline, parse_baseline_line
from trialboot.core.baseline.line_patterns import line_matches_any_pattern
from trialboot.core.checks.accepted_losses import (
    UNUSED_DAYS,
    AcceptedLoss,
    LastLostItems,
    baseline_lines_covered_by_loss,
    has_failed_only_by_accepted_losses,
    list_losses_not_accepted,
)
from trialboot.core.checks.optional_baseline_items import list_essential_baseline_items
from trialboot.core.errors import HostError
from trialboot.core.status_enums import KnownGoodComparison, Outcome, Phase
from trialboot.core.text.safe_text import escape_to_single_line
from trialboot.core.text.secret_masking import mask_secrets
from trialboot.host import systemd
from trialboot.host.files import lock_for_update
from trialboot.host.host import Host
from trialboot.records import accepted_loss_records, verdict_records
from trialboot.report.rows.common_screen_rows import AT_REST
from trialboot.report.state.migrations import add_missing_state_keys
from trialboot.report.state.monitoring_summary import list_known_losses_of_state
from trialboot.report.state.state_json_types import StateJson
from trialboot.report.state.why_boot_failed import verdict_reasons_and_evidence
from trialboot.verification.accepted_loss_store import read_baseline_lines
from trialboot.verification.baseline_amendments import PATH, read_amendments_file
from trialboot.verification.baseline_store import load_newest_baseline

_NOT_SOUND: Final = 1
_ARMING_SECONDS: Final = 120.0
"""How long to wait for the trial to be prepared, and for the fleet's answer."""
_PAUSE: Final = 1.0


def accept_command(host: Host, *, lines: Sequence[str], undo: bool, yes: bool = False) -> int:
    """Accept losses, judge this boot again, and retry an update that has failed only by them.

    Returns 1 if this boot is still not sound. Raises `TrialbootError`.
    """
    require_root()
    state, last = _query_state(host), accepted_loss_records.load_last_losses(host)
    if undo:
        return _withdraw_acceptances(host, lines)
    lacking = list_known_losses_of_state(state)
    new = _store_acceptances(host, lines, last, lacking, yes=yes)
    accepted = [one.subject for one in (*accepted_loss_records.load_accepted_losses(host), *new)]
    before = verdict_records.JUDGEMENT.load(host)
    _restart_verification(host)
    if last.now and (rest := list_losses_not_accepted(last.now.subjects, accepted)):
        print_message_to_stderr(f"still broken: {', '.join(rest)}; see «trialboot status»")
        return _NOT_SOUND
    was_in_order = _is_in_order(state)
    if not was_in_order:
        state = _wait_for_verdict(host, before)
        if not _is_in_order(state):
            why = "".join(verdict_reasons_and_evidence(state["verdict"])[:1]) or state["meaning"]
            print_message_to_stderr(f"this node is not sound yet: {why}; see «trialboot status»")
            return _NOT_SOUND
        print_message_to_stderr("this boot is sound")
    failed = state["condemned"][-1] if state["condemned"] else None
    # Its losses may not be stored. But this boot had all faults of that trial, and is sound.
    if failed and (
        has_failed_only_by_accepted_losses(last, failed["at"], accepted)
        or (failed["control"] == KnownGoodComparison.NODE and not was_in_order)
    ):
        _retry_update(host, failed["release"], failed["fingerprint"])
    elif failed and state["phase"] == Phase.RECOVERED:
        print_message_to_stderr(
            f"{failed['release']} was rolled back for more than that: see «trialboot why»"
        )
    elif not last.now and any(x.lines and x.subject not in lacking for x in new):
        print_message_to_stderr(f"if it is not lost within {UNUSED_DAYS} days, it counts again")
    return 0


def _store_acceptances(
    host: Host, lines: Sequence[str], last: LastLostItems, lacking: Sequence[str], *, yes: bool
) -> list[AcceptedLoss]:
    """Add lines to the accepted ones, and return the new ones. `lacking` are known losses."""
    baseline = load_newest_baseline(host)
    if not isinstance(baseline, Baseline):
        raise HostError("there is no baseline to drop that from: see «trialboot contract»")
    baseline_lines = read_baseline_lines(host, baseline)
    # A verdict names a renamed link by its new name.
    offered = (x for x in (last.now, last.trial) if x and x.may_be_intended)
    known = [
        *(subject for subject, _ in baseline_lines),
        *(s for x in offered for s in x.subjects),
        *lacking,
    ]
    subjects = _select_subjects(lines, known, "is no line of «trialboot contract»")
    covered = set(known).difference(list_losses_not_accepted(known, subjects))
    _refuse_pinned_lines(host, covered)
    spared = last.now.subjects if last.now and last.now.may_be_intended else ()
    _warn_of_consequences(baseline, covered, (*spared, *lacking), yes=yes)
    new = [
        AcceptedLoss(
            subject=subject,
            at=host.timestamp(),
            lines=baseline_lines_covered_by_loss(subject, baseline_lines),
        )
        for subject in subjects
    ]
    _replace_acceptances(host, subjects, new)
    _log_to_journal(host, "accepted the loss of", subjects)
    for one in new:
        for line in one.lines or [f"{one.subject} (the baseline no longer has this line)"]:
            print_message_to_stderr(f"accepted: {line}")
    return new


def _replace_acceptances(host: Host, subjects: Sequence[str], new: Sequence[AcceptedLoss]) -> None:
    with lock_for_update(host.path(accepted_loss_records.ACCEPTED)):
        kept = [
            one
            for one in accepted_loss_records.load_accepted_losses(host)
            if one.subject not in subjects
        ]
        accepted_loss_records.ACCEPTED.save(host, (*kept, *new))


def _warn_of_consequences(
    baseline: Baseline, subjects: set[str], spared: Sequence[str], *, yes: bool
) -> None:
    """Print what else an acceptance covers; at a terminal, ask before accepting a vital loss.

    `spared` is what the node has lost and does not need, such as the route to an old gateway.
    """
    counts = {one.subject: one.count for one in baseline.devices}
    counts |= {one.subject: one.amount for one in baseline.resources}
    for subject in sorted(subjects):
        if counts.get(subject, 0) > 1:
            print_message_to_stderr(
                f"«{subject}» covers all {counts[subject]}: until the loss is learned, an update "
                "that loses all of them passes too"
            )
    essential = sorted(subjects & list_essential_baseline_items(baseline))
    if vital := list_losses_not_accepted(essential, spared):
        warning = "this node may need these, but an update that breaks them will be kept:"
        warn_and_confirm([warning, *(f"  {one}" for one in vital)], yes=yes)


def _log_to_journal(host: Host, action: str, subjects: Sequence[str]) -> None:
    user = os.getenv("SUDO_USER", "root")
    text = escape_to_single_line(f"{user} {action}: {', '.join(map(mask_secrets, subjects))}")
    try:
        host.run(("logger", "--tag=trialboot", "--priority=warning", "--size=65536", "--", text))
    except HostError as error:
        print_message_to_stderr(f"this is not in the journal: {error}")


def _select_subjects(lines: Sequence[str], known: Sequence[str], lack: str) -> list[str]:
    """Return the subjects that lines or patterns name. Raises `HostError` if one names none."""
    if len(lines) > 1 and lines[0].endswith(":"):  # the shell has split a line without quotes
        lines = [" ".join(lines)]
    subjects: set[str] = set()
    for line in lines:
        found = [subject for subject in known if line_matches_any_pattern(subject, (line,))]
        if not found:
            similar = get_close_matches(line, known, 1, 0.5)
            hint = "".join(f". Did you mean {shlex.quote(one)}?" for one in similar)
            raise HostError(f"nothing was done: «{line}» {lack}{hint}")
        subjects.update(found)
    return sorted(subjects)


def _refuse_pinned_lines(host: Host, subjects: set[str]) -> None:
    written = read_amendments_file(host)
    pinned = (*written.pin, *(parse_baseline_line(line).subject for line in written.add))
    for subject in sorted(subjects):
        if line_matches_any_pattern(subject, pinned):
            raise HostError(f"nothing was done: {PATH} demands «{subject}»; remove it there first")


def _withdraw_acceptances(host: Host, lines: Sequence[str]) -> int:
    accepted = accepted_loss_records.load_accepted_losses(host)
    subjects = _select_subjects(lines, [one.subject for one in accepted], "is not accepted")
    _replace_acceptances(host, subjects, ())
    _log_to_journal(host, "withdrew the acceptance of", subjects)
    _restart_verification(host)
    for subject in subjects:
        print_message_to_stderr(f"counts again: {subject}")
    return 0


def _restart_verification(host: Host) -> None:
    """Judge this boot afresh: a verification that runs would wait for the loss until its deadline.

    systemd merges the restart into the daemon's job, so the daemon gets the new result.
    """
    if _query_state(host)["verifying"]:
        host.call(*systemd.MANAGER, "TryRestartUnit", "trialboot-verify.service", "replace")
    call_daemon(host, "Verify")


def _wait_for_verdict(host: Host, before: object) -> StateJson:
    """Return the state after the verdict that follows the stored one, or after its deadline."""
    print_message_to_stderr("waiting: this boot is being checked again")
    seconds = read_config_ignoring_errors(host).verify.deadline_seconds + _ARMING_SECONDS
    return _wait_until(
        host,
        seconds,
        lambda state: (
            _is_in_order(state)
            or (not state["verifying"] and verdict_records.JUDGEMENT.load(host) != before)
        ),
    )


def _retry_update(host: Host, release: str, fingerprint: str) -> None:
    """Withdraw one failure, also on the board, and wait until a reboot would try the update."""
    call_daemon(host, "RetryOne", fingerprint)
    print_message_to_stderr(f"{release} may be tried again")
    state = _wait_until(
        host,
        _ARMING_SECONDS,
        lambda state: (
            all(one["fingerprint"] != fingerprint for one in state["condemned"])
            and bool(state["may_reboot"]["answer"] or state["hold"])
        ),
    )
    if state["next"] and state["next"]["trial"] and state["candidate"]:
        print_message_to_stderr(f"the next reboot tries {state['candidate']['release']}")
    else:
        print_message_to_stderr("«trialboot next» shows what the next boot does")


def _is_in_order(state: StateJson) -> bool:
    verdict = state["verdict"]
    return state["phase"] in AT_REST and bool(verdict and verdict["outcome"] == Outcome.SOUND)


def _wait_until(host: Host, seconds: float, holds: Callable[[StateJson], bool]) -> StateJson:
    end = host.monotonic() + seconds
    while not holds(state := _query_state(host)) and host.monotonic() < end:
        host.sleep(_PAUSE)
    return state


def _query_state(host: Host) -> StateJson:
    return add_missing_state_keys(json.loads(call_daemon(host, "Status")))
