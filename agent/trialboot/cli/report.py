"""Implements `trialboot report`: one trial as a page for a ticket, or as a bundle."""

import sys
from pathlib import Path

from trialboot.cli.history import EMPTY, read_history_or_raise
from trialboot.cli.terminal import print_message_to_stderr, print_screen
from trialboot.core.errors import HostError
from trialboot.core.trial.state_machine.second_trial import open_inconclusive_failures
from trialboot.features.history.history_file import read_package_runs
from trialboot.features.history.rules.boots import History
from trialboot.features.history.rules.past_trial import (
    find_trial_for_boot_index,
    index_of_last_failure_or_trial,
)
from trialboot.features.history.trial_html_page import render_trial_page
from trialboot.host.files import reraise_oserror_as
from trialboot.host.host import Host
from trialboot.host.output import write_and_flush
from trialboot.records import duration_and_counter_records, trial_records

_HOST_NAME = "/proc/sys/kernel/hostname"


def report_command(host: Host, *, boot: str = "", output: str = "", bundle: bool = False) -> int:
    """Write the page of a trial to a file, or else to standard output. Raises `HostError`.

    `boot` is a boot id or its first digits; the default is the last failed trial, if there is one.
    """
    if bundle:
        from trialboot.features.bundle.export import export_bundle  # noqa: PLC0415  heavy

        print_screen(export_bundle(host, boot, output))
        return 0
    history = read_history_or_raise(host)
    if not history:
        raise HostError(EMPTY)
    observed = duration_and_counter_records.load_observed_boots(host).boots
    place = (
        _find_boot_index(history, boot)
        if boot
        else index_of_last_failure_or_trial(history, observed)
    )
    node = host.read_text(_HOST_NAME).strip()
    trial = find_trial_for_boot_index(history, place)
    inconclusive_ones = open_inconclusive_failures(trial_records.read_trial(host))
    page = render_trial_page(
        trial, node, host.timestamp(), read_package_runs(host), observed, caveats=inconclusive_ones
    )
    if not output:
        write_and_flush(sys.stdout, page)
        return 0
    with reraise_oserror_as(HostError, output):
        host.path(str(Path(output).absolute())).write_text(page, encoding="utf-8")
    print_message_to_stderr(f"written to {output}")
    return 0


def _find_boot_index(history: History, boot: str) -> int:
    """Return the index of the boot with this id prefix. Raises `HostError` unless it is unique."""
    places = [place for place, past in enumerate(history) if past.boot.startswith(boot)]
    if len(places) == 1:
        return places[0]
    how = "more than one recorded boot begins" if places else "no recorded boot begins"
    raise HostError(f"{how} with {boot}: «trialboot history» has them")
