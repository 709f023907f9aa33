"""The steps of `trialboot arm` beside the mode: the default settings, and the first fallback."""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from typing import Final

from trialboot.cli.terminal import print_message_to_stderr
from trialboot.core.errors import HostError, LoaderError, TrialbootError
from trialboot.core.protection.doctor_setting import DoctorSetting
from trialboot.core.status_enums import Outcome
from trialboot.features.doctor.default_settings import (
    remove_default_setting,
    write_default_setting,
)
from trialboot.features.doctor.read_host_facts import read_host_facts
from trialboot.features.doctor.rules.diagnosis import diagnose
from trialboot.features.doctor.screen import (
    ACCEPT_RISKS,
    make_armed_host_headline,
    render_findings,
)
from trialboot.host.host import Host
from trialboot.report.advice.status_with_advice import WAITING, WATCH
from trialboot.report.layout.screen_layout import (
    Block,
    Headline,
    SuggestedCommand,
    Table,
    TextColor,
)
from trialboot.report.rows.common_screen_rows import Row
from trialboot.report.state.next_boot import is_snapshot_due
from trialboot.report.state.state_json_types import StateJson
from trialboot.report.state_file import read_state, stale_state_warning_lines

_PATIENCE: Final = 900.0
"""Seconds to wait for the fallback: more than the default deadline of a verdict."""
_PAUSE: Final = 1.0
_EFFECTS: Final[Mapping[DoctorSetting, str]] = {
    DoctorSetting.PANIC: "a panic reboots the host after 10 seconds",
    DoctorSetting.WATCHDOG: "the hardware watchdog resets a host that hangs for a minute",
    DoctorSetting.WATCHDOG_IN_INITRD: "each new initrd starts that watchdog",
    DoctorSetting.UPGRADES: "automatic upgrades take turns, if there is a rollout board",
    DoctorSetting.CLUSTER_METRICS: "the cluster's nodes and pods can read the metrics",
}


@contextmanager
def default_settings_undone_on_error(
    host: Host, missing: Sequence[DoctorSetting], *, needs_panic: bool
) -> Iterator[list[Row]]:
    """Write settings, and yield a row for each. Only the lack of `panic` can prevent arming."""
    rows: list[Row] = []
    written: list[DoctorSetting] = []
    try:
        for setting in missing:
            try:
                is_changed = write_default_setting(host, setting)
            except TrialbootError as error:  # noqa: PERF203  there are five settings
                if setting is DoctorSetting.PANIC and needs_panic:
                    way = f"«{ACCEPT_RISKS.command}» arms this host anyway"
                    raise LoaderError(f"not armed: {error}; {way}") from error
                rows.append(("not set", f"{setting}: {error}"))
            else:
                if is_changed:
                    written.append(setting)
                rows.append(("set", f"{setting}: {_EFFECTS[setting]}"))
        yield rows
    except TrialbootError:
        for setting in reversed(written):
            with suppress(TrialbootError):  # the first error is the one to report
                remove_default_setting(host, setting)
        raise


def finish_arming(host: Host, changes: Sequence[Row]) -> list[Block]:
    """Wait for the fallback, and return the screen of an armed host.

    Until it is kept, a package run would replace the files that it is made of.
    """
    state, has_waited = _wait_for_fallback(host)
    diagnosis = diagnose(read_host_facts(host))
    headline, command = make_armed_host_headline(diagnosis), SuggestedCommand("trialboot status")
    if not (state and state["pinned"]):
        text = "this host is armed, but has no fallback yet: an update would not be rolled back"
        headline, command = Headline(TextColor.WARNING, WAITING, text), SuggestedCommand(WATCH)
    elif has_waited and (good := state["known_good"]):
        changes = [("kept", f"{good['release']}, with its initrd and firmware"), *changes]
    return [headline, "", Table(changes), "", *render_findings(diagnosis), "", command]


def _wait_for_fallback(host: Host) -> tuple[StateJson | None, bool]:
    """Return the last state, and whether it had no fallback at first."""
    until, has_waited = host.monotonic() + _PATIENCE, False
    while True:
        try:
            state = read_state(host)
        except HostError:
            return None, has_waited
        is_over = stale_state_warning_lines(host, state) or host.monotonic() >= until
        if is_over or not _is_fallback_on_its_way(state):
            return state, has_waited
        if not has_waited:
            print_message_to_stderr("waiting: this boot is checked, and then kept as the fallback")
        has_waited = True
        host.sleep(_PAUSE)


def _is_fallback_on_its_way(state: StateJson) -> bool:
    """Return whether the daemon will keep one without anybody's help."""
    next_boot, verdict = state["next"], state["verdict"]
    if state["pinned"]:
        return False
    if state["mode"] != "armed" or not next_boot or is_snapshot_due(next_boot):
        return not state["trouble"]
    is_unsound = verdict is not None and verdict["outcome"] != Outcome.SOUND
    is_known = state["running"] is not None and next_boot["wanted"] is not None
    return is_known and not (is_unsound or state["trouble"] or state["report_only"])
