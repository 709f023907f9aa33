"""Reads the outlook with what the fleet and the rehearsal add to it."""

from functools import partial

from trialboot.core.trial.outlook import Outlook
from trialboot.core.trial.state import Trial
from trialboot.features.fleet.candidate import read_candidate_parts_and_cohort
from trialboot.features.rehearsal.last_result import add_rehearsal_result_to_changes
from trialboot.host.door import Host
from trialboot.host.hashes import Links
from trialboot.nextboot import outlook, snapshot
from trialboot.writers import hash_cache

read_outlook = partial(
    outlook.read_outlook,
    identify=read_candidate_parts_and_cohort,
    add_rehearsal=add_rehearsal_result_to_changes,
)


def take_snapshot_and_read_outlook(host: Host, trial: Trial) -> Outlook:
    """Read a snapshot and return its outlook; nothing is stored. Raises `HostError`."""
    links: Links = {}
    cache = hash_cache.load(host)
    taken = snapshot.take_snapshot(host, cache, links)
    return read_outlook(host, trial, taken, cache, links, remember=False)
