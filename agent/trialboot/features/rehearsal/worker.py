"""trialboot-rehearse.service: tests the next boot's kernel for what this node's network needs."""

from functools import partial

from trialboot.core.trial.next_boot_summary import NextBoot
from trialboot.core.trial.state_types import BootSetWithEntry
from trialboot.features.rehearsal.last_result import RECORD, read_rehearsal_result
from trialboot.features.rehearsal.network_needs import read_network_needs
from trialboot.features.rehearsal.qemu_worker import run_guest
from trialboot.features.rehearsal.rules.result import (
    keep_earlier_refusal_if_undecided,
    summarize_rehearsal,
)
from trialboot.features.rehearsal.run import rehearse
from trialboot.features.rehearsal.snapshot_with_rehearsal import take_snapshot_and_read_next_boot
from trialboot.host.host import Host
from trialboot.host.output import print_line
from trialboot.records import next_and_past_boot_records, trial_records


def rehearse_and_store_result(host: Host) -> None:
    """Rehearse the boot set of the last snapshot, and store the result for the next snapshot."""
    next_boot = _load_or_compute_next_boot(host)
    found = rehearse(host, next_boot, partial(run_guest, host), partial(read_network_needs, host))
    if found is None or not isinstance(next_boot.wanted, BootSetWithEntry):
        print_line("the next boot changes nothing: there is nothing to rehearse")
        return
    stored = keep_earlier_refusal_if_undecided(
        read_rehearsal_result(host, next_boot.wanted.boot_set.fingerprint), found
    )
    RECORD.save(host, stored)
    print_line(summarize_rehearsal(stored))


def _load_or_compute_next_boot(host: Host) -> NextBoot:
    """Return this boot's stored `NextBoot`; without one, read it now. Raises `HostError`."""
    next_boot = next_and_past_boot_records.NEXT_BOOT.load(host)
    if isinstance(next_boot, NextBoot) and next_boot.boot == host.boot_id():
        return next_boot
    return take_snapshot_and_read_next_boot(host, trial_records.read_trial(host))
