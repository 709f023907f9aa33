"""Reads the next-boot summary with what the fleet and the rehearsal add to it."""

from functools import partial

from trialboot.core.trial.next_boot_summary import NextBoot
from trialboot.core.trial.state import Trial
from trialboot.features.fleet.describe_own_update import read_update_parts_and_node_group
from trialboot.features.rehearsal.last_result import add_rehearsal_result_to_changes
from trialboot.host.file_systems.hashes import Links
from trialboot.host.host import Host
from trialboot.snapshot import next_boot, snapshot
from trialboot.writers import hash_cache

read_next_boot = partial(
    next_boot.read_next_boot,
    identify=read_update_parts_and_node_group,
    add_rehearsal=add_rehearsal_result_to_changes,
)


def take_snapshot_and_read_next_boot(host: Host, trial: Trial) -> NextBoot:
    """Read a snapshot and return its next-boot summary; nothing is stored. Raises `HostError`."""
    links: Links = {}
    cache = hash_cache.load(host)
    taken = snapshot.take_snapshot(host, cache, links)
    return read_next_boot(host, trial, taken, cache, links, remember=False)
