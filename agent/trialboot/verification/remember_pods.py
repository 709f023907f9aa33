"""Remembers what this node runs in service, and which pods do not get ready under the cordon."""

from contextlib import suppress
from dataclasses import replace

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.checks.application_health import update_known_workloads
from trialboot.core.checks.cluster_checks import update_pods_checked_only_in_soak
from trialboot.core.errors import HostError, StoreError
from trialboot.core.sample.cluster_view import ClusterView
from trialboot.core.status_enums import Phase
from trialboot.core.timestamp import NEVER, Timestamp, add_seconds
from trialboot.core.trial.events import Judgement
from trialboot.core.trial.state import is_known_good
from trialboot.host.host import Host
from trialboot.records import trial_records
from trialboot.records.workload_records import WORK, load_known_workloads


def read_boot_time(host: Host, now: Timestamp) -> Timestamp:
    """Return when this boot began, by the clock that gave `now`; empty if that is not known."""
    try:
        return add_seconds(now, -host.uptime())
    except HostError:
        return NEVER


def remember_workloads(
    host: Host, judgement: Judgement, view: ClusterView | Unknown | None
) -> None:
    """Update the record from the last view of a verification."""
    if not isinstance(view, ClusterView) or view.unready or not view.is_of_this_boot:
        return
    trial = trial_records.read_trial(host)
    if trial.running is None or trial.boot != judgement.boot:
        return
    known = load_known_workloads(host)
    given_up = {each.fingerprint for each in trial.condemned if each.recalled}
    is_on_trial = trial.phase in {Phase.TRIAL, Phase.CONDEMNED}
    after = update_known_workloads(
        known,
        None if is_on_trial else view,
        trial.running.boot_set.fingerprint,
        given_up,
        judgement.at,
        booted=read_boot_time(host, judgement.at),
    )
    if is_on_trial:
        is_control = trial.phase is Phase.CONDEMNED and is_known_good(trial, trial.running)
        after = replace(
            after, left_to_soak=update_pods_checked_only_in_soak(view, is_control=is_control)
        )
    if after != known:
        with suppress(StoreError):  # a full disk is reported with the baseline
            WORK.save(host, after)
