"""Derives the boot set to try from the host's own entry.

It has an earlier version of firmware that is held back, and the installed version of all other
firmware, also where the initrd is stale. So a trial loads exactly what it would accept.
"""

from collections.abc import Callable, Collection
from dataclasses import dataclass, field, replace

from trialboot.core.basic_host_facts import EntryId, Unknown
from trialboot.core.boot_set import BootSet
from trialboot.core.trial.held_back_firmware import (
    THIS_NODE,
    FirmwareFailure,
    InstalledFirmware,
    choose_firmware_to_hold_back,
    expand_recalls_to_firmware_failures,
    find_renamed_or_repacked_suspects,
    list_own_firmware_failures,
)
from trialboot.core.trial.state import Trial, is_failed_boot_set
from trialboot.core.update import firmware_parts, name_changed_firmware, with_known_good_firmware
from trialboot.core.update.changed_parts import (
    describe_initrd_as_dependency,
    describe_update,
    find_firmware_needed_by_new_drivers,
)
from trialboot.core.update.file_tree import hash_file_tree
from trialboot.core.update.firmware_changes import firmware_changes, list_firmware_names_by_driver
from trialboot.core.update.firmware_in_initrd import (
    BootSetWithInitrdFirmware,
    find_loaded_firmware,
    find_outdated_firmware_in_initrd,
)
from trialboot.core.update.firmware_substitution import FirmwareSubstitution
from trialboot.core.update.host_snapshot import BootSetDetails
from trialboot.core.update.modules_and_devices import Module
from trialboot.core.update.next_boot_change import Change
from trialboot.core.update.part import PartKind, select_parts
from trialboot.core.update.update_on_board import BoardUpdate


@dataclass(frozen=True, slots=True, kw_only=True)
class FirmwareFacts:
    """What a snapshot has read. The functions are costly, and called only if needed."""

    entry: EntryId
    own: BootSetWithInitrdFirmware
    good: BootSetWithInitrdFirmware
    loaded: tuple[Module, ...] | Unknown
    elsewhere: tuple[FirmwareFailure, ...]
    read_previous: Callable[[], BootSetWithInitrdFirmware | None]
    identify: Callable[[BootSetDetails, BootSetDetails, tuple[Change, ...]], BoardUpdate | None]
    hash_initrds: Callable[[FirmwareSubstitution, BootSetDetails], str | Unknown]
    """Returns the identity of a plan's initrds, or why this host cannot boot them."""


@dataclass(frozen=True, slots=True, kw_only=True)
class WantedBoot:
    """The boot set to try."""

    base: BootSetDetails
    """The known-good, with the firmware that it really loads."""
    detail: BootSetDetails
    plan: FirmwareSubstitution | None = None
    """How it differs from the host's own entry; or would, without the `obstacle`."""
    obstacle: str = ""
    held: dict[str, str] = field(default_factory=dict)
    """The installed parts that must not boot, and where each has failed."""


def derive_wanted_boot(trial: Trial, facts: FirmwareFacts) -> WantedBoot:
    """Return what to try for the host's own entry."""
    base, own = _as_loaded(facts, facts.good), facts.own.detail
    source, (held, is_all) = facts.good, _choose(trial, facts, base)
    if _has_accepted_failed_firmware(facts) and (previous := facts.read_previous()):
        earlier = _choose(trial, facts, _as_loaded(facts, previous))[0]
        if earlier.keys() > held.keys():
            source, held = previous, earlier
    wanted = replace(_make_boot(facts, base, source, held), held=held)
    if not held or wanted.detail.boot_set == base.boot_set:
        return wanted
    if not (is_all and _differs_only_in_firmware(base.boot_set, own.boot_set)):
        return wanted
    # No trial is made only to do without them: their failure or the board stops the whole update.
    # But an initrd that was rebuilt after this node's failure is an update of its own.
    whole = _make_boot(facts, base, source, ())
    last = (
        trial.candidate
        if trial.candidate and is_failed_boot_set(trial, trial.candidate.boot_set)
        else None
    )
    tried = last.update.dependencies if last and last.update else ()
    is_tried = describe_initrd_as_dependency(own) in tried or is_failed_boot_set(
        trial, whole.detail.boot_set
    )
    is_rebuilt = THIS_NODE in held.values() and not is_tried
    return wanted if is_rebuilt else replace(whole, held=held)


def _as_loaded(facts: FirmwareFacts, kept: BootSetWithInitrdFirmware) -> BootSetDetails:
    drivers = list_firmware_names_by_driver(kept.detail, facts.loaded)
    return find_loaded_firmware(kept, facts.own, drivers).detail


def _choose(
    trial: Trial, facts: FirmwareFacts, base: BootSetDetails
) -> tuple[dict[str, str], bool]:
    """Return the parts to hold back, and whether failures name all changed firmware in use."""
    if not (trial.condemned or trial.forgiven or facts.elsewhere):
        return {}, False
    own = facts.own.detail
    rows = tuple(firmware_changes(base, own, facts.loaded))
    update = describe_update(base, own, rows, facts.loaded, ())
    used = frozenset(firmware_parts.select_firmware_parts(update.parts))
    needed = find_firmware_needed_by_new_drivers(base, own, facts.loaded)
    installed = InstalledFirmware(
        changed=used.union(
            name_changed_firmware.identify_firmware_files_by_hash(own, (x.subject for x in rows))
        ),
        used=used,
        chains=tuple(each.parts for each in update.requests),
        plain_names=update.plain_names,
        needed=frozenset(name_changed_firmware.identify_firmware_files_by_hash(own, needed)),
    )
    if facts.elsewhere and (change := facts.identify(base, own, rows)):
        installed = replace(
            installed, on_board=frozenset(change.parts), node_group=change.node_group
        )
    elsewhere = expand_recalls_to_firmware_failures(
        facts.elsewhere, sorted(used | installed.on_board)
    )
    failures = (*list_own_firmware_failures(trial, update.parts), *elsewhere)
    held = choose_firmware_to_hold_back(
        failures, installed, facts.good.detail.boot_set, own.boot_set
    )
    is_moved = any(find_renamed_or_repacked_suspects(each, installed) for each in failures)
    return held, used <= held.keys() and not is_moved


def _has_accepted_failed_firmware(facts: FirmwareFacts) -> bool:
    """Return whether a new kernel would share the blame for firmware that the known-good has.

    Firmware that fails in some boots only can pass here before it fails on another node.
    """
    good = facts.good.detail
    proven = [each for each in facts.elsewhere if each.is_proven]
    if not proven or good.boot_set.release == facts.own.detail.boot_set.release:
        return False
    paths = {
        firmware_parts.path_or_processor_of_part(part) for each in proven for part in each.parts
    }
    files = name_changed_firmware.identify_firmware_files_by_hash(
        good, paths.union(dict(good.firmware.files))
    )
    kept = {*files, name_changed_firmware.identify_microcode_revision(good)}
    return any(
        not kept.isdisjoint(each.parts)
        for each in expand_recalls_to_firmware_failures(proven, kept)
    )


def _differs_only_in_firmware(good: BootSet, other: BootSet) -> bool:
    return replace(other, firmware=good.firmware, initrd=good.initrd) == good


def _make_boot(
    facts: FirmwareFacts,
    base: BootSetDetails,
    source: BootSetWithInitrdFirmware,
    held: Collection[str],
) -> WantedBoot:
    """Return the host's own entry with the `held` parts as in `source`, and no stale copy."""
    detail, plan = _make_plan(facts, source, held)
    if not (held or plan.linked):
        return WantedBoot(base=base, detail=detail)
    initrds = facts.hash_initrds(plan, source.detail)
    if isinstance(initrds, Unknown):
        # Files that the trial does not load are no part of it: a later initrd brings them.
        drivers = list_firmware_names_by_driver(detail, facts.loaded)
        detail = find_loaded_firmware(facts.own, facts.good, drivers).detail
        return WantedBoot(base=base, detail=detail, plan=plan, obstacle=initrds.why)
    boot_set = replace(detail.boot_set, initrd=initrds, firmware=hash_file_tree(detail.firmware))
    return WantedBoot(base=base, detail=replace(detail, boot_set=boot_set), plan=plan)


def _make_plan(
    facts: FirmwareFacts, source: BootSetWithInitrdFirmware, held: Collection[str]
) -> tuple[BootSetDetails, FirmwareSubstitution]:
    own, old = facts.own, source.detail
    files = tuple(
        map(firmware_parts.path_or_processor_of_part, select_parts(held, PartKind.FIRMWARE))
    )
    plan = FirmwareSubstitution(entry=facts.entry, source=old.boot_set, files=files)
    if files:
        kept = find_loaded_firmware(source, own, list_firmware_names_by_driver(old, facts.loaded))
        tree = with_known_good_firmware.substitute_files(
            own.detail.firmware, kept.detail.firmware, {*files}
        )
        own = replace(own, detail=replace(own.detail, firmware=tree))
        plan = replace(
            plan,
            linked=with_known_good_firmware.find_linked_paths(tree, files),
            from_initrd=tuple(pair for pair in kept.from_initrd.items() if pair[0] in files),
        )
    detail = own.detail
    if len(files) < len(held):
        plan = replace(
            plan, microcode=(*name_changed_firmware.find_changed_microcode_files(old, detail),)
        )
        detail = replace(
            detail, microcode=old.microcode, microcode_revision=old.microcode_revision
        )
    stale = find_outdated_firmware_in_initrd(
        own, facts.good, list_firmware_names_by_driver(detail, facts.loaded)
    )
    return detail, replace(plan, linked=tuple(sorted(stale.difference(files).union(plan.linked))))
