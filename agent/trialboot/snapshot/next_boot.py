"""Builds the next-boot summary: what runs, what would boot next, and what that changes."""

from collections.abc import Callable
from dataclasses import dataclass, replace
from functools import partial
from typing import TypeAlias

from trialboot.config import read_config
from trialboot.core.basic_host_facts import EntryId, Unknown
from trialboot.core.boot_set import UNREAD, BootSet, Fingerprint
from trialboot.core.checks.cni_version import describe_cni_version
from trialboot.core.errors import ConfigError, HostError
from trialboot.core.menus.menu import (
    CANDIDATE,
    KNOWN_GOOD,
    Menu,
    MenuEntry,
    kept_candidate_fingerprint,
    may_have_one_shot,
    resolve_next_boot_entry,
    resolve_one_shot_entry_id,
    resolve_wanted_entry,
)
from trialboot.core.protection.protection_level import Protection, minimum_protection_errors
from trialboot.core.trial.next_boot_summary import NextBoot
from trialboot.core.trial.state import Trial
from trialboot.core.trial.state_types import BootSetWithEntry
from trialboot.core.update.boot_loader_programs import BootPrograms
from trialboot.core.update.change_summary import NOTHING_SEEN, summarize_changes
from trialboot.core.update.changed_parts import describe_update, list_current_dependency_versions
from trialboot.core.update.compare_boots import list_boot_changes, list_failed_pre_checks
from trialboot.core.update.host_snapshot import (
    BootedSet,
    BootSetDetails,
    FactsOutsideBootSet,
    Snapshot,
)
from trialboot.core.update.next_boot_change import Change, limit_changes_per_kind
from trialboot.core.update.running_kernel import Kernel
from trialboot.core.update.update import FailureDependency, Update
from trialboot.core.update.update_on_board import BoardUpdate
from trialboot.host.file_systems.hashes import Cache, Links
from trialboot.host.host import Host
from trialboot.loaders import host_menu_backup
from trialboot.loaders import menu_files as bootmenu
from trialboot.loaders.detection import can_trialboot_write_loader, loader_for_menu
from trialboot.readers import cpu_disk_and_cgroups, initrd, modules
from trialboot.snapshot.boot_set_details import (
    NextBootContext,
    read_boot_set_details,
    read_kept_boot_set_details,
)
from trialboot.snapshot.booted_set import read_booted_set
from trialboot.snapshot.firmware_to_try import WantedFirmware, read_wanted_firmware
from trialboot.snapshot.how_this_boot_started import read_how_this_boot_started
from trialboot.snapshot.known_good_boots import read_known_good_boot_history
from trialboot.snapshot.known_good_damage import (
    boot_store_space_obstacles,
    detect_space_needed_from_previous_known_good,
    find_known_good_damage,
    measure_missing_space_in_boot,
)
from trialboot.snapshot.last_good_entry import find_entry_of_last_good_kernel
from trialboot.snapshot.read_errors import try_read, value_or_raise_host_error
from trialboot.snapshot.started_boot_loader import (
    read_kernel_signing_status,
    read_loader_programs_of_this_boot,
)
from trialboot.snapshot.unreadable_parts import describe_unreadable_parts
from trialboot.snapshot.update_awaiting_turn import is_candidate_waiting
from trialboot.snapshot.used_modules import read_used_modules
from trialboot.snapshot.wait_for_baseline import BaselineFacts, read_baseline_facts


@dataclass(frozen=True, slots=True)
class RehearsedChanges:
    """The changes of the next boot, with what its rehearsal has shown."""

    rows: tuple[Change, ...] | Unknown
    sentence: str = ""
    is_due: bool = False
    taken_with: str = ""
    """As in `NextBoot`."""


Identify: TypeAlias = Callable[
    [
        Host,
        Snapshot,
        BootSetDetails | Unknown,
        BootSetDetails | Unknown,
        tuple[Change, ...] | Unknown,
    ],
    BoardUpdate | None,
]
"""Names the changes from one boot set to another as other nodes know them."""
AddRehearsal: TypeAlias = Callable[
    [Host, Fingerprint, tuple[Change, ...], BoardUpdate | None, Fingerprint | None],
    RehearsedChanges,
]


def read_next_boot(
    host: Host,
    trial: Trial,
    taken: Snapshot,
    cache: Cache,
    links: Links | None = None,
    *,
    identify: Identify,
    add_rehearsal: AddRehearsal,
    remember: bool = True,
) -> NextBoot:
    """Return what runs, what would boot next, and what that changes. Raises `HostError`.

    `links` are the ones used for the snapshot. With `remember`, also store what this boot loaded
    and which modules are in use.
    """
    if isinstance(taken.kernel, Unknown):
        raise HostError(f"the running kernel cannot be read: {taken.kernel.why}")
    used = read_used_modules(host, taken, remember=remember)
    context = _build_next_boot_context(
        host, taken.kernel, taken, cache, {} if links is None else links, used=used
    )
    booted = read_booted_set(context, trial, remember=remember)
    started = read_loader_programs_of_this_boot(context, remember=remember)
    runs = booted if isinstance(booted, Unknown) else booted.detail
    loader = loader_for_menu(host, context.menu)
    protection = try_read(
        lambda: value_or_raise_host_error(loader).assess_host_protection(
            value_or_raise_host_error(context.menu)
        )
    )
    own = try_read(lambda: _read_wanted_boot(context))
    # The next boot is compared with the known-good, or without one, with what runs.
    good = trial.known_good if trial.pinned else None
    kept = read_kept_boot_set_details(context, good) if good else runs
    wanted, firmware = _with_wanted_firmware(context, trial, kept, own, identify)
    base = firmware.base if firmware else kept
    after = wanted if isinstance(wanted, Unknown) else wanted.detail
    rows = try_read(
        lambda: _list_next_boot_changes(
            context,
            trial,
            value_or_raise_host_error(base),
            value_or_raise_host_error(wanted),
            booted=booted,
            started=started,
        )
    )
    candidate = identify(host, taken, base, after, rows)
    tried = RehearsedChanges(rows)
    if rows and not isinstance(rows, Unknown) and not isinstance(after, Unknown):
        now = None if isinstance(runs, Unknown) else runs.boot_set.fingerprint
        tried = add_rehearsal(host, after.boot_set.fingerprint, rows, candidate, now)
    baseline = read_baseline_facts(host)
    rows, update = tried.rows, _describe_update(context, own, firmware, tried, baseline)
    provisional = _why_known_good_provisional(booted, good)
    unseen = (
        *filter(None, [provisional, firmware.untested if firmware else ""]),
        *(firmware.unread if firmware else ()),
        *describe_unreadable_parts(context, base, after),
    )
    text = _summarize_next_boot(rows, unseen)
    waiting = trial.candidate if is_candidate_waiting(host, trial) else None
    start = read_how_this_boot_started(host, context.kernel, context.menu, trial)
    return NextBoot(
        taken_at=taken.taken_at,
        boot=context.kernel.boot,
        running=booted
        if isinstance(booted, Unknown)
        else BootSetWithEntry(entry=booted.entry, boot_set=booted.detail.boot_set),
        wanted=wanted
        if isinstance(wanted, Unknown)
        else BootSetWithEntry(
            entry=wanted.booted_by,
            boot_set=wanted.detail.boot_set,
            summary=text,
            objections=_collect_objections(context, trial, wanted, rows),
            obstacles=(
                *_collect_obstacles(context, trial, protection, wanted, rows),
                *filter(None, [baseline.wait.why if rows else ""]),
                *filter(None, [firmware.obstacle if firmware else ""]),
            ),
            update=update,
        ),
        next_entry=try_read(
            lambda: (
                value_or_raise_host_error(
                    resolve_next_boot_entry(value_or_raise_host_error(context.menu))
                ).entry.id
            )
        ),
        once_pending=waiting is not None
        or (isinstance(context.menu, Menu) and may_have_one_shot(context.menu)),
        changes=rows if isinstance(rows, Unknown) else limit_changes_per_kind(rows),
        sentence=text,
        protection=protection,
        controlled=not isinstance(context.menu, Menu) or can_trialboot_write_loader(context.menu),
        evidence=taken.evidence,
        once=_one_shot_or_waiting_candidate(context, trial, wanted, waiting, update),
        # A waiting candidate has no one-shot, so a failed one-shot was not for it.
        instead="" if waiting else start.instead,
        unproven=start.unproven,
        needed_by=start.needed_by,
        misled=start.misled,
        abandoned=start.abandoned,
        silent_seconds=start.silent_seconds,
        good_entry=find_entry_of_last_good_kernel(context, trial),
        damage=find_known_good_damage(context, trial, kept),
        crowded=detect_space_needed_from_previous_known_good(context, trial),
        boot_shortfall=measure_missing_space_in_boot(context, trial),
        baseline_wait=baseline.wait.why if baseline.wait.ends_by_itself else "",
        cni=describe_cni_version(baseline.cni_images),
        not_seen=unseen,
        parts=candidate.parts if candidate else (),
        node_group=candidate.node_group if candidate else "",
        rehearsed=tried.sentence,
        unrehearsed=tried.is_due,
        taken_with=tried.taken_with,
        provisional=provisional,
        kept_boots=read_known_good_boot_history(host, booted, remember=remember),
        substitution=firmware.plan if firmware else None,
        failed_firmware=firmware.sentence if firmware else "",
        firmware_command=firmware.command if firmware else "",
        held_firmware=firmware.held if firmware else (),
    )


def _build_next_boot_context(
    host: Host, runs: Kernel, taken: Snapshot, cache: Cache, links: Links, *, used: tuple[str, ...]
) -> NextBootContext:
    loaded = () if isinstance(taken.modules, Unknown) else taken.modules
    names = tuple(dict.fromkeys((*(module.name for module in loaded), *used)))
    protocols = (protocol for module in loaded for protocol in module.protocols)
    devices = modules.read_modaliases(host)
    return NextBootContext(
        host=host,
        kernel=runs,
        snapshot=taken,
        menu=bootmenu.read_menu(host),
        cache=cache,
        links=links,
        wanted_modules=names,
        aliases=devices if isinstance(devices, Unknown) else (*devices, *names, *protocols),
        used_modules=used,
    )


@dataclass(frozen=True, slots=True)
class _WantedBoot:
    entry: MenuEntry
    detail: BootSetDetails
    fell_back: str
    """Why the first entry of the menu boots, although the default names another one; or empty."""
    is_kept: bool = False
    """`detail` differs from the entry's files, so it boots from the boot store."""

    @property
    def booted_by(self) -> EntryId:
        """The entry that a trial boots."""
        return CANDIDATE if self.is_kept else self.entry.id


def _read_wanted_boot(context: NextBootContext) -> _WantedBoot:
    """Return what the host itself would boot next. Raises `HostError`."""
    resolved = value_or_raise_host_error(
        resolve_wanted_entry(value_or_raise_host_error(context.menu))
    )
    lost = resolved.fell_back and resolved.spec
    return _WantedBoot(
        entry=resolved.entry,
        detail=value_or_raise_host_error(read_boot_set_details(context, resolved.entry)),
        fell_back=resolved.why if lost else "",
    )


def _with_wanted_firmware(
    context: NextBootContext,
    trial: Trial,
    kept: BootSetDetails | Unknown,
    own: _WantedBoot | Unknown,
    identify: Identify,
) -> tuple[_WantedBoot | Unknown, WantedFirmware | None]:
    """Return the host's own boot with the firmware that a trial is to load."""
    if not trial.pinned or isinstance(kept, Unknown) or isinstance(own, Unknown):
        return own, None
    name = partial(identify, context.host, context.snapshot)
    found = read_wanted_firmware(context, trial, own.entry, (kept, own.detail), name)
    return replace(own, detail=found.detail, is_kept=found.plan is not None), found


def _describe_update(
    context: NextBootContext,
    own: _WantedBoot | Unknown,
    firmware: WantedFirmware | None,
    tried: RehearsedChanges,
    baseline: BaselineFacts,
) -> Update | None:
    if firmware is None or isinstance(own, Unknown) or isinstance(tried.rows, Unknown):
        return None
    loaded = context.snapshot.modules
    installed = replace(own.detail, unpacked=firmware.detail.unpacked)
    present = [*list_current_dependency_versions(installed, loaded, baseline.cni_images)]
    present += [f"{FailureDependency.PROGRAMS} {tried.taken_with}"] if tried.taken_with else []
    return describe_update(firmware.base, firmware.detail, tried.rows, loaded, present)


def _summarize_next_boot(rows: tuple[Change, ...] | Unknown, unseen: tuple[str, ...]) -> str:
    if isinstance(rows, Unknown):
        return f"What the next boot changes is not known: {rows.why}."
    return NOTHING_SEEN if unseen and not rows else summarize_changes(rows)


def _one_shot_or_waiting_candidate(
    context: NextBootContext,
    trial: Trial,
    wanted: _WantedBoot | Unknown,
    waiting: BootSetWithEntry | None,
    update: Update | None,
) -> BootSetWithEntry | Unknown | None:
    """Return the boot loader's one-shot or, without one, the waiting candidate.

    Until the trial has identified this boot, the candidate comes first: a one-shot that somebody
    else has set since must not look like the end of its trial.
    """

    def read_one_shot() -> BootSetWithEntry | None:
        menu = value_or_raise_host_error(context.menu)
        once, found = (
            value_or_raise_host_error(resolve_one_shot_entry_id(menu)),
            resolve_next_boot_entry(menu),
        )
        if once is None:
            return None
        if isinstance(found, Unknown):
            return BootSetWithEntry(entry=once, boot_set=UNREAD)
        if isinstance(wanted, _WantedBoot) and wanted.entry == found.entry and not wanted.is_kept:
            return BootSetWithEntry(entry=once, boot_set=wanted.detail.boot_set, update=update)
        detail = read_boot_set_details(context, found.entry)
        boot_set = UNREAD if isinstance(detail, Unknown) else detail.boot_set
        return BootSetWithEntry(entry=once, boot_set=boot_set)

    is_known = trial.boot == context.kernel.boot and trial.running is not None
    if waiting and not is_known:
        return waiting
    once = try_read(read_one_shot) or waiting
    if is_known and isinstance(once, BootSetWithEntry) and once.entry == CANDIDATE:
        # A one-shot whose entry is lost counts as gone, so that both are written again.
        is_lost = isinstance(context.menu, Menu) and not kept_candidate_fingerprint(context.menu)
        return None if is_lost else once
    return once


def _collect_objections(
    context: NextBootContext, trial: Trial, wanted: _WantedBoot, rows: tuple[Change, ...] | Unknown
) -> tuple[str, ...]:
    """Return why the wanted boot set must not be tried.

    This includes anything that its entry lost when we replaced a hand-edited menu, and that the
    known-good still has: a host must not lose an argument because it was armed.
    """
    if isinstance(rows, Unknown):
        return ()
    if trial.known_good is None or not trial.pinned:
        return list_failed_pre_checks(rows)
    lost = host_menu_backup.read_dropped_args_and_initrds(
        context.host, wanted.entry, trial.known_good
    )
    return (
        (*list_failed_pre_checks(rows), host_menu_backup.describe_dropped_args_and_initrds(lost))
        if lost
        else list_failed_pre_checks(rows)
    )


def _collect_obstacles(
    context: NextBootContext,
    trial: Trial,
    protection: Protection | Unknown,
    wanted: _WantedBoot,
    rows: tuple[Change, ...] | Unknown,
) -> tuple[str, ...]:
    """Return why this host cannot try the wanted boot set, whatever its operator allows."""
    lack = boot_store_space_obstacles(context.host, trial, wanted.detail.boot_set)
    if not rows:  # the guard of a probation needs a one-shot, too
        return _loader_obstacles(context, protection, wanted.entry) if trial.probation else lack
    return (*_loader_obstacles(context, protection, wanted.entry), *lack)


def _loader_obstacles(
    context: NextBootContext, protection: Protection | Unknown, entry: MenuEntry
) -> tuple[str, ...]:
    """Return why the boot loader cannot try an entry, or protects too little while it does."""
    menu, loader = context.menu, loader_for_menu(context.host, context.menu)
    if isinstance(menu, Unknown) or isinstance(loader, Unknown):
        return ()  # trialboot does not write this boot loader: the host stays in observe mode
    try:
        least = read_config(context.host).boot.least_protection.level
    except ConfigError as error:
        return (f"the least protection is not known: {error}",)
    reasons = try_read(lambda: loader.why_cannot_boot_once(menu, entry.id))
    against = (reasons.why,) if isinstance(reasons, Unknown) else reasons
    # A boot loader without a one-shot reports that twice: for the host and for the entry.
    return tuple(dict.fromkeys((*minimum_protection_errors(protection, least), *against)))


# --- what changes -----------------------------------------------------------------------------


def _list_next_boot_changes(
    context: NextBootContext,
    trial: Trial,
    base: BootSetDetails,
    wanted: _WantedBoot,
    *,
    booted: BootedSet | Unknown,
    started: BootPrograms | Unknown,
) -> tuple[Change, ...]:
    taken, is_changed = context.snapshot, base.boot_set != wanted.detail.boot_set
    ahead = FactsOutsideBootSet(
        # If it is not known what this boot loaded, its first settings are not known either.
        settings_then=taken.settings if isinstance(booted, Unknown) else booted.settings,
        stale=_find_inputs_newer_than_initrd(context, wanted),
        once=_foreign_one_shot_title(context.menu, trial, wanted),
        fell_back=wanted.fell_back,
        programs_then=started,
        signed=read_kernel_signing_status(context, booted, wanted.entry),
        used_modules=context.used_modules,
        root_drivers=cpu_disk_and_cgroups.read_root_disk_drivers(context.host)
        if is_changed
        else (),
        pod_controllers=cpu_disk_and_cgroups.read_pod_cgroup_controllers(context.host)
        if is_changed
        else (),
    )
    return list_boot_changes(base, wanted.detail, taken, ahead)


def _foreign_one_shot_title(menu: Menu | Unknown, trial: Trial, wanted: _WantedBoot) -> str:
    """Return which entry somebody else's one-shot boots before `wanted`; or empty."""
    if isinstance(menu, Unknown) or not menu.once:
        return ""
    resolved = resolve_next_boot_entry(menu)
    if isinstance(resolved, Unknown):
        return menu.once
    ours = (
        KNOWN_GOOD,
        CANDIDATE,
        wanted.booted_by,
        trial.candidate.entry if trial.candidate else "",
    )
    return "" if resolved.entry.id in ours else resolved.entry.title


def _find_inputs_newer_than_initrd(
    context: NextBootContext, wanted: _WantedBoot
) -> tuple[str, ...] | Unknown:
    place = bootmenu.find_largest_initrd(context.host, wanted.entry)
    if isinstance(place, Unknown):
        return place
    return (
        initrd.find_sources_newer_than_initrd(context.host, place, wanted.detail.boot_set.release)
        if place
        else ()
    )


def _why_known_good_provisional(booted: BootedSet | Unknown, good: BootSet | None) -> str:
    """Return why the boot set to go back to has never booted as it is; empty if it has."""
    if isinstance(booted, Unknown) or not booted.provisional:
        return ""
    runs = booted.detail.boot_set
    if good and good != runs:
        return ""
    return (
        f"{runs.release} runs, but has never booted with its present files: {booted.provisional}"
    )
