"""Implements `trialboot rehearse`: rehearses the next boot's kernel now, and prints the result."""

from contextlib import suppress
from typing import Final

from trialboot.cli.daemon_client import call_daemon, require_root
from trialboot.cli.refresh_daemon_state import read_latest_state
from trialboot.cli.terminal import open_progress_line, print_json, print_screen
from trialboot.core.errors import HostError
from trialboot.core.record_codec import to_json_value
from trialboot.core.update.pre_checks import pre_check_failure_for_change
from trialboot.features.rehearsal.last_result import RECORD, has_qemu
from trialboot.features.rehearsal.rules.result import (
    RehearsalResult,
    list_rehearsal_failures_as_changes,
    summarize_rehearsal,
)
from trialboot.host import systemd
from trialboot.host.host import Host
from trialboot.records.worker_trouble import Trouble, worker_trouble_record
from trialboot.report.layout.screen_layout import Block, ColoredText, Headline, Table, TextColor
from trialboot.report.rows.common_screen_rows import format_mm_ss, labeled_rows

_UNIT: Final = "trialboot-rehearse.service"
_LIMIT: Final = 2760.0
"""Seconds: a little more than the unit's time limit."""
_ACCEPTED, _REFUSED, _UNKNOWN = 0, 1, 2
_RESULTS: Final = {
    _ACCEPTED: (TextColor.GOOD, "ACCEPTED"),
    _REFUSED: (TextColor.BAD, "REFUSED"),
    _UNKNOWN: (TextColor.WARNING, "UNKNOWN"),
}


def rehearse_command(host: Host, *, as_json: bool) -> int:
    """Run a rehearsal and print its result; return 0 accepted, 1 refused, 2 not known."""
    require_root()
    guest = host.architecture.guest
    if not guest.qemu:
        raise HostError("nothing can be rehearsed on this architecture yet")
    if not has_qemu(host):
        raise HostError(f"{guest.qemu} is not installed: on Debian, apt install {guest.package}")
    if why := _why_snapshot_outdated(host):
        raise HostError(f"nothing was rehearsed: {why}")
    before = RECORD.load(host)
    took = before.seconds if isinstance(before, RehearsalResult) else 0
    usual = f"the last one took {format_mm_ss(took)}" if took else "without KVM it takes minutes"
    with open_progress_line() as show:
        text = f"rehearsing in a small virtual machine; {usual}"
        result = systemd.run_oneshot_service(
            host, _UNIT, _LIMIT, lambda at: show(format_mm_ss(at), text)
        )
    trouble = worker_trouble_record("rehearse").load(host)
    if result != "success":
        why = trouble.why if isinstance(trouble, Trouble) else result
        raise HostError(f"nothing was rehearsed: {why}")
    with suppress(HostError):  # the daemon may not be running
        call_daemon(host, "Look")
    found = RECORD.load(host)
    if not isinstance(found, RehearsalResult) or found == before:
        nothing = "the next boot starts the kernel that runs; there is nothing to rehearse"
        screen = [Headline(TextColor.GOOD, "NO CHANGE", nothing)]
        print_json({"release": None}) if as_json else print_screen(screen)
        return _ACCEPTED
    answer = to_json_value(found)
    del answer["is"]  # only here: the class names in its rows are a released interface
    print_json(answer) if as_json else print_screen(render_rehearsal_screen(found))
    return rehearsal_exit_code(found)


def _why_snapshot_outdated(host: Host) -> str:
    """Wait for a snapshot of the latest change; return why there is none, or an empty string."""
    try:
        following = read_latest_state(host)["next"]
    except HostError:  # without a daemon the service reads the host itself
        return ""
    return following["outdated"] if following else ""


def rehearsal_exit_code(found: RehearsalResult) -> int:
    """Return the exit code: 0 accepted, 1 refused, 2 not known."""
    if found.refused or found.initrd:
        return _REFUSED
    return _UNKNOWN if found.unknown else _ACCEPTED


def render_rehearsal_screen(found: RehearsalResult) -> list[Block]:
    """Return what a rehearsal has shown.

    Without an answer from the guest, refusals of the initrd or from an earlier run still count.
    """
    rows = list_rehearsal_failures_as_changes(found)
    reasons = [pre_check_failure_for_change(row) or f"{row.subject}: {row.why}" for row in rows]
    result = ("result", summarize_rehearsal(found).removeprefix("Rehearsed: "))
    tone, word = _RESULTS[rehearsal_exit_code(found)]
    advice: list[Block] = []
    if rehearsal_exit_code(found) == _ACCEPTED and reasons:
        tone, word = TextColor.WARNING, "CAUTION"
        todo = ": check that your CNI can do without what was refused; the update is still tried"
        advice = ["", ColoredText(TextColor.STRONG, "To do", todo)]
    elif rehearsal_exit_code(found) == _ACCEPTED and not _was_all_tried(found):
        tone, word = TextColor.WARNING, "INCOMPLETE"
    table = Table([result, *labeled_rows("refused", reasons)])
    return [Headline(tone, word, found.release), "", table, *advice]


def _was_all_tried(found: RehearsalResult) -> bool:
    return bool(found.taken or found.steps) and not (found.untried or found.unmade)
