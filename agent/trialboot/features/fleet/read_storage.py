"""Adds Longhorn's volumes to a poll: read anew, or as they were last read in this boot."""

from contextlib import suppress
from typing import Final

from trialboot.cluster.api import ApiClient
from trialboot.cluster.longhorn import is_longhorn_node, read_replicated_volumes
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.daemon_paths import RUN
from trialboot.core.errors import ClusterError, StoreError
from trialboot.core.rollout.board import Board
from trialboot.core.rollout.board_answer_age import FRESH
from trialboot.core.timestamp import Timestamp, seconds_between
from trialboot.features.fleet.rules.own_node_facts import OwnNodeFacts
from trialboot.features.fleet.rules.polls.storage_reads import (
    VolumeReading,
    must_read_volumes,
    with_reading,
)
from trialboot.features.fleet.rules.turns.storage import is_reboot_a_repair
from trialboot.host.host import Host
from trialboot.host.records import Record
from trialboot.records.request_records import REBOOT_INTENT, REBOOT_QUESTION

READING: Final = Record(f"{RUN}/volumes.json", VolumeReading, is_large=True)
"""What a poll has last read of Longhorn."""


def with_volumes(host: Host, api: ApiClient, board: Board, this: OwnNodeFacts) -> OwnNodeFacts:
    """Add the volumes that a reboot or an upgrade concerns. No error of theirs ends the poll."""
    if not is_longhorn_node(host):
        return this
    stored, clock = READING.load(host), host.timestamp()
    reading = stored if isinstance(stored, VolumeReading) else None
    questions = (each.load(host) for each in (REBOOT_QUESTION, REBOOT_INTENT))
    is_asked = any(
        isinstance(at, str) and abs(seconds_between(Timestamp(at), clock)) < FRESH
        for at in questions
    )
    is_new = must_read_volumes(
        board, this, reading, is_asked=is_asked, clock=clock, now=api.server_time()
    )
    if is_new:
        reading = _read(host, api, this)
        with suppress(StoreError):
            READING.remove(host)  # on a full disk, no older reading must take its place
            READING.save(host, reading)
    return with_reading(board, this, reading, is_new=is_new)


def _read(host: Host, api: ApiClient, this: OwnNodeFacts) -> VolumeReading:
    at, before, has_failed = host.timestamp(), api.received, False
    try:
        volumes = read_replicated_volumes(api, this.node, is_repair=is_reboot_a_repair(this.trial))
    except ClusterError as error:
        volumes, has_failed = Unknown(str(error)), True
    return VolumeReading(
        at=at, volumes=volumes, has_failed=has_failed, received=api.received - before
    )
