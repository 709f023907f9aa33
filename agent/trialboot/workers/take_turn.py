"""trialboot-take.service, at shutdown: lets a reboot with permission try the waiting candidate.

It runs after trialboot-ask.service, whose answer it reads, and before trialboot-kexec.service.
Without permission it withdraws a one-shot that was set before this node had a fleet. It also
withdraws ours if other work needs the next boot. A foreign one-shot is never touched. If the
one-shot of a probation cannot stay, the present known-good becomes the default. Finally it stores
which entry should boot, for the next boot to compare. Its rules are in
`core/rollout/turn_at_shutdown.py` and `core/rollout/boot_loader_at_shutdown.py`.
"""

import sys
from contextlib import suppress
from dataclasses import replace

from trialboot.config import is_armed
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.boot_set import BootSet, Fingerprint
from trialboot.core.errors import HostError, LoaderError, StoreError, TrialbootError
from trialboot.core.menus.menu import KNOWN_GOOD, Menu, MenuEntry, resolve_one_shot_entry_id
from trialboot.core.rollout import boot_loader_at_shutdown
from trialboot.core.rollout.armed_update import find_armed_update_if_pinned
from trialboot.core.rollout.board import LastBoardAnswer
from trialboot.core.rollout.one_shot_permission import make_deferred_one_shot
from trialboot.core.rollout.turn_at_shutdown import (
    OneShotAction,
    ShutdownFacts,
    decide_trial_at_shutdown,
)
from trialboot.core.trial.actions import PinKnownGood
from trialboot.core.trial.execution.known_good_pinning import (
    decision_if_known_good_is_default,
    has_unpin_action,
)
from trialboot.core.trial.state import Decision, Trial
from trialboot.core.trial.state_types import BootSetWithEntry
from trialboot.host.host import Host
from trialboot.loaders.detection import read_writable_loader_and_menu
from trialboot.loaders.interface import Loader
from trialboot.readers.systemd_startup_state import read_next_boot_maintenance_task
from trialboot.readers.uefi_boot_next import describe_efi_boot_next
from trialboot.records import fleet_records, trial_records
from trialboot.records.expected_boot_records import FORETOLD
from trialboot.snapshot import rollback_safety
from trialboot.snapshot.boot_marker_files import (
    read_predicted_boot_entry,
    reset_boot_markers,
    save_predicted_boot_entry,
)
from trialboot.snapshot.boot_set_details import HashingContext, read_boot_set
from trialboot.snapshot.update_awaiting_turn import is_candidate_waiting, needs_fleet_permission
from trialboot.workers import pin, service
from trialboot.writers import hash_cache


def work(host: Host) -> None:
    """Set the boot loader, print on the console what boots and why, and store what boots."""
    answer = fleet_records.PERMISSION.load(host)
    service.save_if_possible(
        lambda: fleet_records.PERMISSION.remove(host)
    )  # valid for this reboot only
    decision = decision_if_known_good_is_default(trial_records.read_decision(host))
    if decision is None:
        return
    found = read_writable_loader_and_menu(host)
    if isinstance(found, Unknown):
        asks, waits = needs_fleet_permission(host), is_candidate_waiting(host, decision.trial)
        if boot_loader_at_shutdown.is_unreadable_loader_an_error(decision, asks=asks, waits=waits):
            raise LoaderError(f"what this reboot boots is not known: {found.why}")
        return
    loader, menu = found
    if not has_unpin_action(decision.todo):
        menu = ensure_known_good_is_default(host, loader, menu, decision.trial)
    menu = _clear_guard_if_entry_changed(host, loader, menu, decision)
    menu = _pin_present_known_good(host, loader, menu, decision)
    menu = _update_candidate_one_shot(
        host, loader, menu, decision, answer if isinstance(answer, LastBoardAnswer) else None
    )
    service.save_if_possible(lambda: _record_expected_next_boot(host, menu, decision.trial))


def ensure_known_good_is_default(host: Host, loader: Loader, menu: Menu, trial: Trial) -> Menu:
    """Restore the known-good as the default if that was changed; return the resulting menu.

    If restoring it fails, the shutdown continues, and the console shows why.
    """
    if not boot_loader_at_shutdown.must_restore_default(trial, menu, armed=is_armed(host)):
        return menu
    try:
        loader.make_default(KNOWN_GOOD)
        menu = loader.state()
        service.print_to_journal_and_console(
            "the boot loader had another default: it is the known-good again"
        )
    except (LoaderError, OSError) as error:
        service.print_to_journal_and_console(
            f"the boot loader's default may not be the known-good: {error}"
        )
    return menu


def _clear_guard_if_entry_changed(
    host: Host, loader: Loader, menu: Menu, decision: Decision
) -> Menu:
    """Delete the one-shot of a probation if packages have changed what its entry boots."""
    if boot_loader_at_shutdown.is_ended_guard_still_set(decision, menu):
        loader.clear_one_shot()
        return loader.state()
    trial = decision.trial
    entry = boot_loader_at_shutdown.find_probation_one_shot_entry(trial, menu)
    if entry is None or boot_loader_at_shutdown.does_probation_one_shot_load_known_good(
        trial, _read_boot_set(host, entry)
    ):
        return menu
    loader.clear_one_shot()
    service.print_to_journal_and_console(
        f"«{entry.id}» has changed and is not armed yet: the default boots"
    )
    return loader.state()


def _pin_present_known_good(host: Host, loader: Loader, menu: Menu, decision: Decision) -> Menu:
    """Make the known-good the default if the one before it would boot; return the resulting menu.

    The action stays in the record, and the daemon repeats it. A full disk does not stop it: the
    next boot then finds another boot set in our entry than the record names, and repairs that.
    """
    pinning = boot_loader_at_shutdown.decision_for_present_known_good(
        decision, menu, host.boot_id(), armed=is_armed(host)
    )
    if pinning is None or (good := pinning.trial.known_good) is None:
        return menu
    service.save_if_possible(lambda: trial_records.save_decision(host, pinning))
    try:
        pin.perform_action(host, loader, PinKnownGood(good), {})
    except (TrialbootError, OSError) as error:
        service.print_to_journal_and_console(f"the previous known-good may boot: {error}")
    else:
        service.print_to_journal_and_console(f"the known-good {good.release} is the default now")
    return loader.state()


def _update_candidate_one_shot(
    host: Host, loader: Loader, menu: Menu, decision: Decision, answer: LastBoardAnswer | None
) -> Menu:
    """Set the one-shot if this reboot tries the candidate; return the resulting menu."""
    candidate = find_armed_update_if_pinned(decision)
    if candidate is None:
        return menu
    turn = decide_trial_at_shutdown(
        ShutdownFacts(
            armed=is_armed(host),
            asks=needs_fleet_permission(host),
            waits=is_candidate_waiting(host, decision.trial),
            decision=decision,
            answer=answer,
            once=resolve_one_shot_entry_id(menu),
            against_default=boot_loader_at_shutdown.why_default_may_boot_something_else(
                menu, decision.trial.known_good
            ),
            loads=_candidate_entry_fingerprint(host, menu, candidate, answer),
            needed_by=_other_task_needing_next_boot(host),
            learned=decision.trial.boot == host.boot_id(),
        )
    )
    _apply_one_shot_action(host, loader, turn.move, candidate)
    if turn.words:
        service.print_to_journal_and_console(turn.words)
    return menu if turn.move is OneShotAction.STAY else loader.state()


def _other_task_needing_next_boot(host: Host) -> str:
    """Return what needs the next boot for other work; empty if nothing does."""
    by_firmware = describe_efi_boot_next(host)
    if isinstance(by_firmware, str) and by_firmware:
        return f"{by_firmware}, which the firmware starts first,"
    return read_next_boot_maintenance_task(host)


def _record_expected_next_boot(host: Host, menu: Menu, trial: Trial) -> None:
    """Store which entry should boot next, if that is known."""
    boot = host.boot_id()
    before = read_predicted_boot_entry(host, boot)
    if boot_loader_at_shutdown.should_keep_expected_boot_record(trial, boot, before):
        return
    foretold = boot_loader_at_shutdown.predict_next_entry(menu, trial, boot, before)
    if foretold is None:
        FORETOLD.remove(host)
        return
    behind = rollback_safety.fallback_fingerprint_if_intact(host, menu, trial.known_good)
    save_predicted_boot_entry(
        host,
        replace(
            foretold,
            behind=behind,
            partitions=rollback_safety.list_boot_partition_mount_points(host),
        ),
    )


def _candidate_entry_fingerprint(
    host: Host, menu: Menu, candidate: BootSetWithEntry, answer: LastBoardAnswer | None
) -> Fingerprint | Unknown:
    """Return the fingerprint of what the candidate's entry loads; Unknown without permission."""
    entry = boot_loader_at_shutdown.find_boot_entry_if_permitted(menu, candidate, answer)
    found = entry if isinstance(entry, Unknown) else _read_boot_set(host, entry)
    return found if isinstance(found, Unknown) else found.fingerprint


def _read_boot_set(host: Host, entry: MenuEntry) -> BootSet | Unknown:
    return read_boot_set(HashingContext(host=host, cache=hash_cache.load(host)), entry)


def _apply_one_shot_action(
    host: Host, loader: Loader, move: OneShotAction, candidate: BootSetWithEntry
) -> None:
    release = candidate.boot_set.release
    try:
        if move is OneShotAction.TAKE:
            _set_one_shot(host, loader, candidate)
        elif move is OneShotAction.TAKE_BACK:
            _withdraw_one_shot(host, loader, candidate)
    except (TrialbootError, OSError) as error:
        failed = "waits" if move is OneShotAction.TAKE else "may boot without permission"
        raise HostError(f"{release} {failed}: {error}") from error


def _set_one_shot(host: Host, loader: Loader, candidate: BootSetWithEntry) -> None:
    """Set the one-shot, then delete the waiting record. If either fails, the candidate waits.

    After a power cut in between, the candidate boots, and the leftover record is discarded.
    """
    try:
        reset_boot_markers(host)
        loader.boot_once(candidate.entry)
        fleet_records.WAITING.remove(host)
    except (LoaderError, StoreError, OSError):
        with suppress(LoaderError, OSError):
            loader.clear_one_shot()
        raise


def _withdraw_one_shot(host: Host, loader: Loader, candidate: BootSetWithEntry) -> None:
    """Store that the candidate waits, then delete its one-shot."""
    # If this cannot be stored it still waits, because it never had permission.
    service.save_if_possible(
        lambda: fleet_records.WAITING.save(host, make_deferred_one_shot(candidate))
    )
    loader.clear_one_shot()


if __name__ == "__main__":  # pragma: no cover
    sys.exit(service.run_worker_main("take-turn", work))
