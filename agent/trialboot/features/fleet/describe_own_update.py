"""Describes a changed boot set as other nodes know it."""

from trialboot.config import read_config
from trialboot.core.architecture import X86_64
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.errors import ConfigError
from trialboot.core.rollout.board import BoardUpdate
from trialboot.core.update.host_snapshot import BootSetDetails, Snapshot
from trialboot.core.update.next_boot_change import Change
from trialboot.features.fleet.rules.board.update_identity import (
    compute_hardware_id,
    compute_node_group_id,
    identify_changed_parts,
)
from trialboot.host.host import Host
from trialboot.readers.cni.configuration import read_cni_configuration
from trialboot.readers.cpu_disk_and_cgroups import read_processor_model
from trialboot.records.baseline_records import BASELINES
from trialboot.records.package_records import load_package_contents


def read_update_parts_and_node_group(
    host: Host,
    taken: Snapshot,
    before: BootSetDetails | Unknown,
    after: BootSetDetails | Unknown,
    rows: tuple[Change, ...] | Unknown,
) -> BoardUpdate | None:
    """Return what `after` changes, and which nodes are like this one.

    None if it changes nothing, or if a part of the answer is not known. Interfaces may be unknown:
    nodes with that fault form a node group of their own.
    """
    if isinstance(before, Unknown) or isinstance(after, Unknown) or isinstance(rows, Unknown):
        return None
    is_changed = before.boot_set.fingerprint != after.boot_set.fingerprint
    contents = load_package_contents(host) if is_changed else ()
    parts = identify_changed_parts(before, after, rows, taken.packages, contents)
    if not parts:
        return None
    baselines = BASELINES.load(host)
    if isinstance(baselines, Unknown):
        return None
    try:
        label = read_config(host).fleet.like
    except ConfigError:
        return None
    newest, has_cni = baselines[0] if baselines else None, read_cni_configuration(host) is not None
    # x86-64 has no name in a node group: see `BoardUpdate`.
    machine = "" if host.architecture is X86_64 else host.machine
    node_group = compute_node_group_id(
        taken.equipment.interfaces, newest, label, machine, has_cni=has_cni
    )
    hardware = compute_hardware_id(read_processor_model(host), before.modules.drivers)
    return BoardUpdate(parts=parts, node_group=node_group and f"{node_group}.{hardware}")
