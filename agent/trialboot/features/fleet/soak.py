"""Judges the API server's view of a soaking node, and announces a failure with an Event."""

from dataclasses import replace
from typing import Final

from trialboot.cluster.api import ApiClient
from trialboot.cluster.update_node_object import create_event
from trialboot.core.baseline.baseline import Baseline, BaselineAmendments, apply_amendments
from trialboot.core.boot_set import Fingerprint
from trialboot.core.daemon_paths import STATE
from trialboot.core.errors import ClusterError, ConfigError
from trialboot.core.rollout.board import LastBoardAnswer
from trialboot.core.sample.cluster_view import ClusterView
from trialboot.core.timestamp import Timestamp
from trialboot.core.trial.desired_node_state import NodeEvent
from trialboot.features.fleet.rules.own_node_facts import OwnNodeFacts
from trialboot.features.fleet.rules.soaks.soak import SoakObservation
from trialboot.features.fleet.rules.soaks.soak_checks import (
    SoakBaseline,
    add_passed_applications,
    check_workloads_during_soak,
)
from trialboot.host.host import Host
from trialboot.host.output import print_error
from trialboot.host.records import Record
from trialboot.package_rollout.failures.package_results import PackageWatch
from trialboot.records.workload_records import load_known_workloads
from trialboot.verification.baseline_amendments import read_baseline_amendments
from trialboot.verification.baseline_store import load_newest_baseline
from trialboot.verification.remember_pods import read_boot_time

_BASELINE: Final = Record(f"{STATE}/soak.json", SoakBaseline)


def judge_soak(
    host: Host,
    view: ClusterView,
    fingerprint: Fingerprint,
    *,
    soak: float,
    now: Timestamp,
    has_soaked: bool = False,
    is_new: bool = False,
) -> SoakObservation:
    """Return what a view means for the soak of a boot set. Raises `StoreError`.

    With `has_soaked`, the applications that work are remembered as having passed. With `is_new`,
    those of an earlier trial are forgotten: a fault may show in some boots only.
    """
    ignored = _read_ignored(host)
    soak_baseline = _load_or_create_baseline(host, fingerprint, ignored)
    if is_new and (soak_baseline.passed or soak_baseline.passed_agents):
        soak_baseline = replace(soak_baseline, passed=(), passed_agents=())
        _BASELINE.save(host, soak_baseline)
    seen = check_workloads_during_soak(
        view,
        soak_baseline,
        usual=load_known_workloads(host).before(fingerprint),
        ignored=ignored,
        soak=soak,
        now=now,
        booted=read_boot_time(host, now),
    )
    if has_soaked and (after := add_passed_applications(soak_baseline, seen)) != soak_baseline:
        _BASELINE.save(host, after)
    return seen


def judge_packages(
    host: Host, view: ClusterView, watch: PackageWatch, *, soak: float, now: Timestamp
) -> SoakObservation:
    """Return what a view means for the last package run. The verdicts check the baseline."""
    return check_workloads_during_soak(
        view,
        SoakBaseline(),
        usual=watch.before,
        ignored=_read_ignored(host),
        soak=soak,
        now=now,
        booted=read_boot_time(host, now),
    )


def create_event_for_failing_soak(
    api: ApiClient, this: OwnNodeFacts, asked: LastBoardAnswer
) -> None:
    """Create the Event, unless it is there. An error is only logged: the next poll tries again."""
    if not asked.soak_trouble:
        return
    notice = NodeEvent(
        key=f"SoakFailing-{this.trial.boot}",
        kind="Warning",
        reason="SoakFailing",
        message=f"this node is unhealthy since its update: {asked.soak_trouble}",
        at=api.server_time(),
    )
    try:
        create_event(api, this.node, notice)
    except ClusterError as error:
        print_error(f"an Event has to wait: {error}")


def _read_ignored(host: Host) -> tuple[str, ...]:
    try:
        return read_baseline_amendments(host).ignore
    except ConfigError:  # the verification reports it
        return ()


def _load_or_create_baseline(
    host: Host, fingerprint: Fingerprint, ignored: tuple[str, ...]
) -> SoakBaseline:
    """Return the stored baseline; the first poll of a soak takes it from the baseline."""
    stored = _BASELINE.load(host)
    if isinstance(stored, SoakBaseline) and stored.fingerprint == fingerprint:
        return stored
    baseline = load_newest_baseline(host)
    if not isinstance(baseline, Baseline):
        return SoakBaseline(fingerprint=fingerprint)
    # Only what is ignored is left out, because an acceptance may end.
    baseline = apply_amendments(baseline, BaselineAmendments(ignore=ignored))
    soak_baseline = SoakBaseline(
        fingerprint=fingerprint, workloads=baseline.workloads, resources=baseline.resources
    )
    _BASELINE.save(host, soak_baseline)
    return soak_baseline
