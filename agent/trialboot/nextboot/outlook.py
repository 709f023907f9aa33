"""Builds the outlook: what runs, what would boot next, and what that changes."""

from collections.abc import Callable
from dataclasses import dataclass
from typing import TypeAlias

from trialboot.config import read_config
from trialboot.core.boot_set import UNREAD, BootSet, Fingerprint
from trialboot.core.candidate import Candidate
from trialboot.core.command_line import get_argument_value
from trialboot.core.errors import ConfigError, HostError
from trialboot.core.facts import Unknown
from trialboot.core.kernel import Kernel
from trialboot.core.loaders.booted_entry import was_booted_from_known_good_entry
from trialboot.core.loaders.menu import (
    FIRMWARE_WORD,
    KNOWN_GOOD,
    Menu,
    MenuEntry,
    may_have_one_shot,
    resolve_next_boot_entry,
    resolve_one_shot_entry_id,
    resolve_wanted_entry,
)
from trialboot.core.nextboot.boot_programs import BootPrograms
from trialboot.core.nextboot.change import Change, limit_changes_per_kind
from trialboot.core.nextboot.compare import list_boot_changes, list_objections
from trialboot.core.nextboot.sentence import NOTHING_SEEN, summarize_changes
from trialboot.core.nextboot.snapshot import BootDetail, BootedSet, FactsOutsideBootSet, Snapshot
from trialboot.core.protection import Protection, minimum_protection_errors
from trialboot.core.trial.outlook import Outlook
from trialboot.core.trial.state import Trial
from trialboot.core.trial.values import Choice
from trialboot.host.bind_mounts import (
    did_trialboot_run_in_initrd,
    list_kept_trees_not_bind_mounted,
)
from trialboot.host.door import Host
from trialboot.host.hashes import Cache, Links
from trialboot.loaders import menu_files as bootmenu
from trialboot.loaders import own_menu
from trialboot.loaders.choice import can_trialboot_write_loader, loader_for_menu
from trialboot.nextboot.booted import read_booted_set
from trialboot.nextboot.contract import why_trial_must_wait_for_contract
from trialboot.nextboot.damage import (
    detect_previous_set_crowded_out,
    find_known_good_damage,
    vault_space_obstacles,
)
from trialboot.nextboot.detail import (
    NextBootContext,
    read_boot_set_details,
    read_kept_boot_set_details,
)
from trialboot.nextboot.good_entry import find_good_entry
from trialboot.nextboot.kept_boots import read_known_good_boot_history
from trialboot.nextboot.last_start import read_how_this_boot_started
from trialboot.nextboot.read_errors import try_read, value_or_raise_host_error
from trialboot.nextboot.started_programs import (
    read_kernel_signing_status,
    read_loader_programs_of_this_boot,
)
from trialboot.nextboot.used_modules import read_used_modules
from trialboot.nextboot.waiting import is_candidate_waiting
from trialboot.readers import initrd, modules


@dataclass(frozen=True, slots=True)
class RehearsedChanges:
    """The changes of the next boot, with what its rehearsal has shown."""

    rows: tuple[Change, ...] | Unknown
    sentence: str = ""
    is_due: bool = False
    taken_with: str = ""
    """As in `Outlook`."""


Identify: TypeAlias = Callable[
    [Host, Snapshot, BootDetail | Unknown, BootDetail | Unknown, tuple[Change, ...] | Unknown],
    Candidate | None,
]
"""Names the changes from one boot set to another as other nodes know them."""
AddRehearsal: TypeAlias = Callable[
    [Host, Fingerprint, tuple[Change, ...], Candidate | None, Fingerprint | None], RehearsedChanges
]


def read_outlook(
    host: Host,
    trial: Trial,
    taken: Snapshot,
    cache: Cache,
    links: Links | None = None,
    *,
    identify: Identify,
    add_rehearsal: AddRehearsal,
    remember: bool = True,
) -> Outlook:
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
    wanted = try_read(lambda: _read_wanted_boot(context))
    after = wanted if isinstance(wanted, Unknown) else wanted.detail
    # The next boot is compared with the known-good, or without one, with what runs.
    good = trial.known_good if trial.pinned else None
    base = read_kept_boot_set_details(context, good) if good else runs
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
    rows = tried.rows
    provisional = _why_known_good_provisional(booted, good)
    unseen = (*filter(None, [provisional]), *_describe_unreadable_parts(context, base, after))
    if isinstance(rows, Unknown):
        text = f"What the next boot changes is not known: {rows.why}."
    else:
        text = NOTHING_SEEN if unseen and not rows else summarize_changes(rows)
    waiting = trial.candidate if is_candidate_waiting(host, trial) else None
    start = read_how_this_boot_started(host, context.kernel, context.menu, trial)
    return Outlook(
        taken_at=taken.taken_at,
        boot=context.kernel.boot,
        running=booted
        if isinstance(booted, Unknown)
        else Choice(entry=booted.entry, boot_set=booted.detail.boot_set),
        wanted=wanted
        if isinstance(wanted, Unknown)
        else Choice(
            entry=wanted.entry.id,
            boot_set=wanted.detail.boot_set,
            summary=text,
            objections=_collect_objections(context, trial, wanted, rows),
            obstacles=_collect_obstacles(context, trial, protection, wanted, rows),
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
        once=_one_shot_or_waiting_candidate(context, trial, wanted, waiting),
        # A waiting candidate has no one-shot, so a failed one-shot was not for it.
        instead="" if waiting else start.instead,
        unproven=start.unproven,
        needed_by=start.needed_by,
        misled=start.misled,
        silent_seconds=start.silent_seconds,
        good_entry=find_good_entry(context, trial),
        damage=find_known_good_damage(context, trial, base),
        crowded=detect_previous_set_crowded_out(context, trial),
        not_seen=unseen,
        parts=candidate.parts if candidate else (),
        like=candidate.like if candidate else "",
        rehearsed=tried.sentence,
        unrehearsed=tried.is_due,
        taken_with=tried.taken_with,
        provisional=provisional,
        kept_boots=read_known_good_boot_history(host, booted, remember=remember),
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
    detail: BootDetail
    fell_back: str
    """Why the first entry of the menu boots, although the default names another one; or empty."""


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


def _one_shot_or_waiting_candidate(
    context: NextBootContext, trial: Trial, wanted: _WantedBoot | Unknown, waiting: Choice | None
) -> Choice | Unknown | None:
    """Return the boot loader's one-shot or, without one, the waiting candidate.

    Until the trial has identified this boot, the candidate comes first: a one-shot that somebody
    else has set since must not look like the end of its trial.
    """

    def read_one_shot() -> Choice | None:
        menu = value_or_raise_host_error(context.menu)
        once, found = (
            value_or_raise_host_error(resolve_one_shot_entry_id(menu)),
            resolve_next_boot_entry(menu),
        )
        if once is None:
            return None
        if isinstance(found, Unknown):
            return Choice(entry=once, boot_set=UNREAD)
        if isinstance(wanted, _WantedBoot) and wanted.entry == found.entry:
            return Choice(entry=once, boot_set=wanted.detail.boot_set)
        detail = read_boot_set_details(context, found.entry)
        boot_set = UNREAD if isinstance(detail, Unknown) else detail.boot_set
        return Choice(entry=once, boot_set=boot_set)

    is_known = trial.boot == context.kernel.boot and trial.running is not None
    if waiting and not is_known:
        return waiting
    return try_read(read_one_shot) or waiting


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
        return list_objections(rows)
    lost = own_menu.read_dropped_args_and_initrds(context.host, wanted.entry, trial.known_good)
    return (
        (*list_objections(rows), own_menu.describe_dropped_args_and_initrds(lost))
        if lost
        else list_objections(rows)
    )


def _collect_obstacles(
    context: NextBootContext,
    trial: Trial,
    protection: Protection | Unknown,
    wanted: _WantedBoot,
    rows: tuple[Change, ...] | Unknown,
) -> tuple[str, ...]:
    """Return why this host cannot try the wanted boot set, whatever its operator allows."""
    lack = vault_space_obstacles(context.host, trial, wanted.detail.boot_set)
    if not rows:  # the guard of a probation needs a one-shot, too
        return _loader_obstacles(context, protection, wanted.entry) if trial.probation else lack
    against = _loader_obstacles(context, protection, wanted.entry)
    no_trial = why_trial_must_wait_for_contract(context.host)
    return (*against, *lack, *([no_trial] if no_trial else []))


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
    base: BootDetail,
    wanted: _WantedBoot,
    *,
    booted: BootedSet | Unknown,
    started: BootPrograms | Unknown,
) -> tuple[Change, ...]:
    taken = context.snapshot
    ahead = FactsOutsideBootSet(
        # If it is not known what this boot loaded, its first settings are not known either.
        settings_then=taken.settings if isinstance(booted, Unknown) else booted.settings,
        stale=_find_inputs_newer_than_initrd(context, wanted),
        once=_foreign_one_shot_title(context.menu, trial, wanted),
        fell_back=wanted.fell_back,
        programs_then=started,
        signed=read_kernel_signing_status(context, booted, wanted.entry),
        used_modules=context.used_modules,
    )
    return list_boot_changes(base, wanted.detail, taken, ahead)


def _foreign_one_shot_title(menu: Menu | Unknown, trial: Trial, wanted: _WantedBoot) -> str:
    """Return which entry somebody else's one-shot boots before `wanted`; or empty."""
    if isinstance(menu, Unknown) or not menu.once:
        return ""
    resolved = resolve_next_boot_entry(menu)
    if isinstance(resolved, Unknown):
        return menu.once
    ours = (KNOWN_GOOD, wanted.entry.id, trial.candidate.entry if trial.candidate else "")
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


def _describe_unreadable_parts(
    context: NextBootContext, base: BootDetail | Unknown, after: BootDetail | Unknown
) -> tuple[str, ...]:
    """Return what could not be read and might show more changes: the list may be incomplete."""
    taken = context.snapshot
    parts: list[tuple[str, object]] = [
        ("modules in use", taken.modules),
        ("interfaces", taken.equipment.interfaces),
        ("UEFI BootNext", taken.boot_next),
        ("boot loader", taken.programs),
        ("dkms", taken.dkms),
        ("settings", taken.settings),
    ]
    for when, detail in (("before", base), ("next", after)):
        if isinstance(detail, BootDetail):
            parts += [
                (f"drivers of devices, {when}", detail.modules.drivers),
                (f"kernel options, {when}", detail.options),
                (f"microcode, {when}", detail.microcode),
            ]
    unknown = [f"{name}: {part.why}" for name, part in parts if isinstance(part, Unknown)]
    unread = () if isinstance(after, Unknown) else after.modules.unread
    return (*_missing_bind_mount_warnings(context), *unknown, *taken.equipment.unread, *unread)


def _missing_bind_mount_warnings(context: NextBootContext) -> tuple[str, ...]:
    """Return which trees of the running known-good may not be the kept ones; or nothing."""
    line, menu = context.kernel.command_line, context.menu
    selected = menu.booted if isinstance(menu, Menu) else ""
    is_ours = was_booted_from_known_good_entry(line, selected) is not False
    if not is_ours or isinstance(get_argument_value(line, FIRMWARE_WORD), Unknown):
        return ()
    if did_trialboot_run_in_initrd(context.host):
        why = "some may be the packages' own (dmesg | grep trialboot)"
        return tuple(
            f"{kind} of the known-good that runs: {why}"
            for kind in list_kept_trees_not_bind_mounted(context.host)
        )
    why = "its initrd runs no hook of initramfs-tools or dracut, so they may be the packages' own"
    return (f"firmware and modules of the known-good that runs: {why}",)
