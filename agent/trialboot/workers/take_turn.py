"""trialboot-take.service, at shutdown: lets a reboot with permission try the waiting candidate.

It runs after trialboot-ask.service, whose answer it reads, and before trialboot-kexec.service.
Without permission it withdraws a one-shot that was set before this node had a fleet. It also
withdraws ours if other work needs the next boot. A foreign one-shot is never touched. Finally it
stores which entry should boot, for the next boot to compare.
"""

import sys
from contextlib import suppress

from trialboot.config import is_armed
from trialboot.core.boot_set import Fingerprint
from trialboot.core.errors import HostError, LoaderError, StoreError, TrialbootError
from trialboot.core.facts import Unknown
from trialboot.core.gate.armed import armed_candidate
from trialboot.core.gate.board import Asked, Waiting
from trialboot.core.gate.turn import GoingDown, Move, take_turn
from trialboot.core.loaders.menu import KNOWN_GOOD, Menu, next_entry, once_of, without_once
from trialboot.core.trial.actions import Unpin
from trialboot.core.trial.marks import Foretold, missed_before
from trialboot.core.trial.standstill import why_not_known_good
from trialboot.core.trial.values import Choice, Decision, Trial, default_of, guard_of
from trialboot.core.words import Phase
from trialboot.host.door import Host
from trialboot.loaders.choice import read_loader
from trialboot.loaders.interface import Loader
from trialboot.nextboot import way_back
from trialboot.nextboot.boot_marks import FORETOLD, foretell, read_foretold, renew_marks
from trialboot.nextboot.detail import HashedFiles, read_boot_set
from trialboot.nextboot.waiting import asks_others, is_waiting
from trialboot.readers.efi import read_boot_next
from trialboot.readers.startup import read_need
from trialboot.workers import service
from trialboot.writers import hash_cache, store


def work(host: Host) -> None:
    """Set the boot loader, print on the console what boots and why, and store what boots."""
    answer = store.PERMISSION.load(host)
    service.save_if_possible(lambda: store.PERMISSION.remove(host))  # valid for this reboot only
    decision = store.read_decision(host)
    if not isinstance(decision, Decision) or not decision.trial.pinned:
        return
    found = read_loader(host)
    if isinstance(found, Unknown):
        if armed_candidate(decision) and (asks_others(host) or is_waiting(host, decision.trial)):
            raise LoaderError(f"what this reboot boots is not known: {found.why}")
        return
    loader, menu = found
    if not any(isinstance(action, Unpin) for action in decision.todo):
        menu = keep_default(host, loader, menu, decision.trial)
    menu = _check_guard(host, loader, menu, decision.trial)
    menu = _let_try(host, loader, menu, decision, answer if isinstance(answer, Asked) else None)
    service.save_if_possible(lambda: _foretell(host, menu, decision.trial))


def keep_default(host: Host, loader: Loader, menu: Menu, trial: Trial) -> Menu:
    """Restore the known-good as the default if that was changed; return the resulting menu.

    A package or a person may have changed the default since the last snapshot, to an entry that
    has not proven itself and would boot again after each panic. If restoring it fails, the
    shutdown continues, and the console shows why.
    """
    if is_armed(host) is not True or not trial.pinned or trial.known_good is None:
        return menu
    if not why_not_known_good(without_once(menu), "", default_of(trial)):
        return menu
    try:
        loader.make_default(KNOWN_GOOD)
        menu = loader.state()
        service.announce("the boot loader had another default: it is the known-good again")
    except (LoaderError, OSError) as error:
        service.announce(f"the boot loader's default may not be the known-good: {error}")
    return menu


def _check_guard(host: Host, loader: Loader, menu: Menu, trial: Trial) -> Menu:
    """Delete the one-shot of a probation if packages have changed what its entry boots.

    The change is not armed yet, so it would boot without a trial and without permission.
    """
    guard = guard_of(trial)
    entry = next((each for each in menu.entries if guard and each.id == guard.entry), None)
    if guard is None or entry is None or once_of(menu) != guard.entry:
        return menu
    if read_boot_set(HashedFiles(host=host, cache=hash_cache.load(host)), entry) == guard.boot_set:
        return menu
    loader.forget_once()
    service.announce(f"«{entry.id}» has changed and is not armed yet: the default boots")
    return loader.state()


def _let_try(
    host: Host, loader: Loader, menu: Menu, decision: Decision, answer: Asked | None
) -> Menu:
    """Set the one-shot if this reboot tries the candidate; return the resulting menu."""
    candidate = armed_candidate(decision)
    if candidate is None:
        return menu
    asks, waits, needed = asks_others(host), is_waiting(host, decision.trial), _read_need(host)
    if not (asks or waits or needed or decision.trial.hold):
        return menu
    turn = take_turn(
        GoingDown(
            armed=is_armed(host),
            asks=asks,
            waits=waits,
            decision=decision,
            answer=answer,
            once=once_of(menu),
            against_default=why_not_known_good(without_once(menu), "", decision.trial.known_good),
            loads=_loads(host, menu, candidate, answer),
            needed_by=needed,
            learned=decision.trial.boot == host.boot_id(),
        )
    )
    _perform(host, loader, turn.move, candidate)
    if turn.words:
        service.announce(turn.words)
    return menu if turn.move is Move.STAY else loader.state()


def _read_need(host: Host) -> str:
    """Return what needs the next boot for other work; empty if nothing does."""
    by_firmware = read_boot_next(host)
    if isinstance(by_firmware, str) and by_firmware:
        return f"{by_firmware}, which the firmware starts first,"
    return read_need(host)


def _foretell(host: Host, menu: Menu, trial: Trial) -> None:
    """Store which entry should boot next, if that is known.

    Until the trial knows what runs, the record that led to this boot stays, because it shows
    whether an armed candidate was started.
    """
    boot = host.boot_id()
    ran = trial.running.entry if trial.running and trial.boot == boot else None
    before = read_foretold(host, boot)
    if before and ran is None and trial.phase is Phase.ARMED:
        return
    following = next_entry(menu)
    if isinstance(following, Unknown):
        FORETOLD.remove(host)
        return
    foretold = Foretold(
        boot=boot,
        entry=following.entry.id,
        once=bool(menu.once),
        missed=missed_before(before, ran),
        behind=way_back.find_behind(host, menu, trial.known_good),
        partitions=way_back.boot_partitions(host),
    )
    foretell(host, foretold)


def _loads(
    host: Host, menu: Menu, candidate: Choice, answer: Asked | None
) -> Fingerprint | Unknown:
    """Return the fingerprint of what the candidate's entry loads; Unknown without permission."""
    entry = next((entry for entry in menu.entries if entry.id == candidate.entry), None)
    if entry is None:
        return Unknown(f"the boot menu has no entry «{candidate.entry}» any more")
    if answer is None or not answer.permission.is_given:
        return Unknown("not looked at")
    found = read_boot_set(HashedFiles(host=host, cache=hash_cache.load(host)), entry)
    return found if isinstance(found, Unknown) else found.fingerprint


def _perform(host: Host, loader: Loader, move: Move, candidate: Choice) -> None:
    release = candidate.boot_set.release
    try:
        match move:
            case Move.TAKE:
                _take(host, loader, candidate)
            case Move.TAKE_BACK:
                _take_back(host, loader, candidate)
            case Move.STAY:
                return
    except (TrialbootError, OSError) as error:
        failed = "waits" if move is Move.TAKE else "may boot without permission"
        raise HostError(f"{release} {failed}: {error}") from error


def _take(host: Host, loader: Loader, candidate: Choice) -> None:
    """Set the one-shot, then delete the waiting record. If either fails, the candidate waits.

    After a power cut in between, the candidate boots, and the leftover record is discarded.
    """
    try:
        renew_marks(host)
        loader.boot_once(candidate.entry)
        store.WAITING.remove(host)
    except (LoaderError, StoreError, OSError):
        with suppress(LoaderError, OSError):
            loader.forget_once()
        raise


def _take_back(host: Host, loader: Loader, candidate: Choice) -> None:
    """Store that the candidate waits, then delete its one-shot."""
    waiting = Waiting(entry=candidate.entry, fingerprint=candidate.boot_set.fingerprint)
    # If this cannot be stored it still waits, because it never had permission (`still_waits`).
    service.save_if_possible(lambda: store.WAITING.save(host, waiting))
    loader.forget_once()


if __name__ == "__main__":
    sys.exit(service.run("take-turn", work))
