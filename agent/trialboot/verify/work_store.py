"""Remembers what this node runs in service, and which pods do not get ready under the cordon."""

from contextlib import suppress
from dataclasses import replace

from trialboot.core.errors import HostError, StoreError
from trialboot.core.facts import Unknown
from trialboot.core.known_work import KnownWork
from trialboot.core.timestamp import NEVER, Timestamp, add_seconds
from trialboot.core.trial.events import Judgement
from trialboot.core.trial.state import is_known_good
from trialboot.core.verify.cluster.cluster_checks import update_left_to_soak
from trialboot.core.verify.cluster.usual_work import update_known_work
from trialboot.core.verify.sample.cluster_view import ClusterView
from trialboot.core.words import Phase
from trialboot.host.door import Host
from trialboot.records import trial_records
from trialboot.records.work_records import WORK


def load_known_work(host: Host) -> KnownWork:
    """Return the record; an empty one if it is missing or damaged, which excuses nothing."""
    known = WORK.load(host)
    return known if isinstance(known, KnownWork) else KnownWork()


def read_boot_time(host: Host, now: Timestamp) -> Timestamp:
    """Return when this boot began, by the clock that gave `now`; empty if that is not known."""
    try:
        return add_seconds(now, -host.uptime())
    except HostError:
        return NEVER


def remember_work(host: Host, judgement: Judgement, view: ClusterView | Unknown | None) -> None:
    """Update the record from the last view of a verification."""
    if not isinstance(view, ClusterView) or view.unready or not view.is_of_this_boot:
        return
    trial = trial_records.read_trial(host)
    if trial.running is None or trial.boot != judgement.boot:
        return
    known = load_known_work(host)
    given_up = {each.fingerprint for each in trial.condemned if each.recalled}
    is_on_trial = trial.phase in {Phase.TRIAL, Phase.CONDEMNED}
    after = update_known_work(
        known,
        None if is_on_trial else view,
        trial.running.boot_set.fingerprint,
        given_up,
        judgement.at,
        booted=read_boot_time(host, judgement.at),
    )
    if is_on_trial:
        is_control = trial.phase is Phase.CONDEMNED and is_known_good(trial, trial.running)
        after = replace(after, left_to_soak=update_left_to_soak(view, is_control=is_control))
    if after != known:
        with suppress(StoreError):  # a full disk is reported with the contract
            WORK.save(host, after)
