"""Gives the boot loader and autoremove back to the host, when the package is removed."""

from dataclasses import replace

from trialboot.core.errors import LoaderError
from trialboot.core.facts import Unknown
from trialboot.core.loaders.menu import Menu, once_of
from trialboot.core.trial.actions import BootOnce, ForgetOnce, Repair
from trialboot.core.trial.values import Decision, default_of, guard_of
from trialboot.core.words import KNOWN_GOOD
from trialboot.host.door import Host
from trialboot.loaders.choice import is_controlled, loader_to_give_back
from trialboot.loaders.known_good_file import KNOWN_GOOD_FILE
from trialboot.loaders.menu_files import read_menu
from trialboot.workers import service
from trialboot.writers import apt_protection, store


def release_host(host: Host) -> None:
    """Delete our one-shot, our menu entry, our default and our apt configuration."""
    try:
        _give_back(host)
        service.save_if_possible(lambda: _repin_on_reinstall(host))
    except LoaderError:
        if _has_written(host):
            raise
    finally:
        apt_protection.unprotect(host)


def _repin_on_reinstall(host: Host) -> None:
    """Record that a reinstalled trialboot must first make the known-good the default again.

    The record stays, with its failed boot sets: the host's own default may be one of them.
    """
    record = store.read_decision(host)
    if not isinstance(record, Decision) or not record.trial.pinned:
        return
    good, begun = default_of(record.trial), record.todo
    if good is not None and Repair(good) not in begun:
        store.save_decision(host, replace(record, todo=(Repair(good), *begun)))


def _give_back(host: Host) -> None:
    menu = read_menu(host)
    if isinstance(menu, Menu) and not is_controlled(menu):
        return  # we have only read this loader
    loader = loader_to_give_back(host, menu)
    if isinstance(loader, Unknown):
        raise LoaderError(loader.why)
    try:
        if not _is_foreign_one_shot(menu, store.read_decision(host)):
            loader.forget_once()
    finally:
        loader.remove()  # even if the one-shot cannot be deleted


def _is_foreign_one_shot(menu: Menu | Unknown, record: Decision | Unknown | None) -> bool:
    """Return whether somebody else has set the one-shot, as far as that is known."""
    if not isinstance(record, Decision):
        return False
    trial = record.trial
    begun = (action for action in record.todo if isinstance(action, BootOnce))
    ones = (trial.candidate, trial.replaced, trial.drill, guard_of(trial), *begun)
    ours = {each.entry for each in ones if each}
    if isinstance(menu, Unknown):  # then its one-shot is unknown, too
        return not ours and not any(isinstance(action, ForgetOnce) for action in record.todo)
    once = once_of(menu)
    return isinstance(once, str) and once not in {KNOWN_GOOD, *ours}


def _has_written(host: Host) -> bool:
    """Return whether this host was ever armed; if not, its loader contains nothing of ours."""
    record = store.read_decision(host)
    known = record.trial.known_good if isinstance(record, Decision) else record
    return known is not None or host.exists(KNOWN_GOOD_FILE)
