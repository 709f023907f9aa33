"""Implements the commands that work without the daemon: verify, run, next --now."""

import os
import socket
from collections.abc import Mapping
from typing import Final

from trialboot.cli.daemon_client import require_root
from trialboot.cli.terminal import (
    open_progress_line,
    print_json,
    print_lines,
    print_message_to_stderr,
    print_screen,
)
from trialboot.cli.verdict_screen import render_verdict_screen
from trialboot.config import Mode, read_config, read_config_ignoring_errors
from trialboot.core.errors import HostError, TrialbootError
from trialboot.core.status_enums import Outcome
from trialboot.core.trial.events import Judgement
from trialboot.core.trial.next_boot_summary import NextBoot
from trialboot.core.trial.state import Trial
from trialboot.core.verdict import Verdict
from trialboot.features.fleet.stored_board_answers import read_last_fleet_answer
from trialboot.features.load_test.verdict import (
    add_notes_on_bpf_verifier_limit,
    verify_with_load_test,
)
from trialboot.features.rehearsal.snapshot_with_rehearsal import take_snapshot_and_read_next_boot
from trialboot.host.host import Host
from trialboot.readers.ebpf_objects import read_bpf_objects
from trialboot.records import trial_records
from trialboot.records.fleet_records import load_fleet_membership
from trialboot.report.metrics import render_metrics_page
from trialboot.report.metrics_server import serve_metrics_forever
from trialboot.report.rows.common_screen_rows import format_mm_ss
from trialboot.report.screens.next_screen import build_next_boot_screen
from trialboot.report.state.state_json_types import StateJson
from trialboot.report.state_file import to_json_without_type_tags
from trialboot.report.to_json import state_json as report
from trialboot.verification.judge_samples import SampleWithoutVerdict

OUTCOME_CODES: Final[Mapping[Outcome, int]] = {
    Outcome.SOUND: 0,
    Outcome.WORSE: 1,
    Outcome.UNSURE: 2,
}


def verify_command(host: Host, *, as_json: bool, verbose: bool = False) -> int:
    """Verify this boot now, and store nothing. Raises `TrialbootError`."""
    judgement = _judge_running_boot(host)
    if as_json:
        print_json(to_json_without_type_tags(judgement))
    else:
        print_screen(render_verdict_screen(judgement.verdict, verbose=verbose))
    return OUTCOME_CODES[judgement.verdict.outcome]


def _judge_running_boot(host: Host) -> Judgement:
    config = read_config(host)
    if os.geteuid() != 0:  # waiting for the deadline would not help
        why = "only root may read what the checks need: run «trialboot verify»"
        verdict = Verdict(outcome=Outcome.UNSURE, reasons=(why,))
        return Judgement(boot=host.boot_id(), at=host.timestamp(), verdict=verdict)
    with open_progress_line() as show:

        def report(pending: SampleWithoutVerdict) -> None:
            show(
                f"{format_mm_ss(pending.sample.at)} of {format_mm_ss(pending.deadline)}",
                pending.waiting_summary,
            )

        judgement, _ = verify_with_load_test(host, config, report)
    return add_notes_on_bpf_verifier_limit(judgement, read_bpf_objects(host))


def run_command(host: Host, *, port: int, once: bool) -> int:
    """Do the work of daemon and workers once in this process, and change nothing.

    Then serve the metrics at `port` until interrupted, unless `once` is set.
    """
    require_root()
    print_message_to_stderr("observe mode: nothing of this host is changed")
    next_boot = None
    try:
        next_boot = take_snapshot_and_read_next_boot(host, Trial())
    except TrialbootError as error:
        print_message_to_stderr(f"what the next boot changes is not known: {error}")
    print_screen(
        build_next_boot_screen(
            _build_state_from_next_boot(host, Mode.OBSERVE, Trial(), next_boot)
        ).to_blocks()
    )
    judgement = _judge_running_boot(host)
    print_lines(["", "verdict on this boot:"])
    print_screen(render_verdict_screen(judgement.verdict))
    trial = Trial(boot=judgement.boot, judged=judgement.verdict)
    state = _build_state_from_next_boot(host, Mode.OBSERVE, trial, next_boot)
    if not once:
        try:
            listener = socket.create_server(("127.0.0.1", port))
        except OSError as error:
            raise HostError(f"{error.strerror}; choose another --port") from error
        chosen = listener.getsockname()[1]  # by the system, for port 0
        print_message_to_stderr(f"metrics at http://127.0.0.1:{chosen}/metrics (end with Ctrl-C)")
        serve_metrics_forever(listener, lambda: render_metrics_page(state, host.now().timestamp()))
    return 0


def compute_state_without_daemon(host: Host) -> StateJson:
    """Return the state as it is now, read in this process. Nothing is stored."""
    trial = trial_records.read_trial(host)
    next_boot = take_snapshot_and_read_next_boot(host, trial)
    config = read_config(host)
    # A FleetLock server is only asked at shutdown.
    is_member = not config.fleet.lock and load_fleet_membership(host).seen
    return _build_state_from_next_boot(
        host, str(config.mode), trial, next_boot, is_member=is_member
    )


def _build_state_from_next_boot(
    host: Host, mode: str, trial: Trial, next_boot: NextBoot | None, *, is_member: bool = False
) -> StateJson:
    """Return the state with this next-boot summary, as if no package manager ran."""
    return report.build_state_json(
        report.StateFileInputs(
            at=host.timestamp(),
            mode=mode,
            trial=trial,
            next_boot=next_boot,
            without_change=read_config_ignoring_errors(host).may_reboot.without_change,
            asked=read_last_fleet_answer(host) if is_member else None,
            is_member=is_member,
        )
    )
