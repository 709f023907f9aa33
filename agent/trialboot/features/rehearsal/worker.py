"""trialboot-rehearse.service: tests the next boot's kernel for what this node's network needs."""

from functools import partial

from trialboot.core.trial.outlook import Outlook
from trialboot.core.trial.values import Choice
from trialboot.features.rehearsal.last_result import RECORD, read_rehearsal_result
from trialboot.features.rehearsal.network_needs import read_network_needs
from trialboot.features.rehearsal.outlook import take_snapshot_and_read_outlook
from trialboot.features.rehearsal.qemu_worker import run_guest
from trialboot.features.rehearsal.rules.result import (
    keep_earlier_refusal_if_undecided,
    summarize_rehearsal,
)
from trialboot.features.rehearsal.run import rehearse
from trialboot.host.door import Host
from trialboot.host.output import print_line
from trialboot.records import boot_records, trial_records


def rehearse_and_store_result(host: Host) -> None:
    """Rehearse the boot set of the last snapshot, and store the result for the next snapshot."""
    outlook = _load_or_compute_outlook(host)
    found = rehearse(host, outlook, partial(run_guest, host), partial(read_network_needs, host))
    if found is None or not isinstance(outlook.wanted, Choice):
        print_line("the next boot changes nothing: there is nothing to rehearse")
        return
    stored = keep_earlier_refusal_if_undecided(
        read_rehearsal_result(host, outlook.wanted.boot_set.fingerprint), found
    )
    RECORD.save(host, stored)
    print_line(summarize_rehearsal(stored))


def _load_or_compute_outlook(host: Host) -> Outlook:
    """Return this boot's stored outlook; without one, read it now. Raises `HostError`."""
    outlook = boot_records.OUTLOOK.load(host)
    if isinstance(outlook, Outlook) and outlook.boot == host.boot_id():
        return outlook
    return take_snapshot_and_read_outlook(host, trial_records.read_trial(host))
