"""Judges the API server's view of a soaking node against its contract and its past."""

from typing import Final

from trialboot.core.boot_set import Fingerprint
from trialboot.core.errors import ConfigError
from trialboot.core.places import STATE
from trialboot.core.timestamp import Timestamp
from trialboot.core.verify.learned.contract import Amendments, Contract, apply_amendments
from trialboot.core.verify.sample.cluster_view import ClusterView
from trialboot.features.fleet.rules.soak import SoakObservation
from trialboot.features.fleet.rules.soak_checks import (
    SoakBaseline,
    add_passed_applications,
    check_workloads_during_soak,
)
from trialboot.host.door import Host
from trialboot.host.records import Record
from trialboot.verify.amendments import read_contract_amendments
from trialboot.verify.contract_store import load_newest_contract
from trialboot.verify.work_store import load_known_work, read_boot_time

_BASELINE: Final = Record(f"{STATE}/soak.json", SoakBaseline)


def judge_soak(
    host: Host,
    view: ClusterView,
    fingerprint: Fingerprint,
    *,
    soak: float,
    now: Timestamp,
    has_soaked: bool = False,
) -> SoakObservation:
    """Return what a view means for the soak of a boot set. Raises `StoreError`.

    With `has_soaked`, the applications that work are remembered as having passed.
    """
    try:
        ignored = read_contract_amendments(host).ignore
    except ConfigError:  # the verification reports it
        ignored = ()
    baseline = _load_or_create_baseline(host, fingerprint, ignored)
    seen = check_workloads_during_soak(
        view,
        baseline,
        usual=load_known_work(host).before(fingerprint),
        ignored=ignored,
        soak=soak,
        now=now,
        booted=read_boot_time(host, now),
    )
    if has_soaked and (after := add_passed_applications(baseline, seen)) != baseline:
        _BASELINE.save(host, after)
    return seen


def _load_or_create_baseline(
    host: Host, fingerprint: Fingerprint, ignored: tuple[str, ...]
) -> SoakBaseline:
    """Return the stored baseline; the first poll of a soak takes it from the contract."""
    stored = _BASELINE.load(host)
    if isinstance(stored, SoakBaseline) and stored.fingerprint == fingerprint:
        return stored
    contract = load_newest_contract(host)
    if not isinstance(contract, Contract):
        return SoakBaseline(fingerprint=fingerprint)
    contract = apply_amendments(contract, Amendments(ignore=ignored))  # an acceptance may end
    baseline = SoakBaseline(
        fingerprint=fingerprint, workloads=contract.workloads, resources=contract.resources
    )
    _BASELINE.save(host, baseline)
    return baseline
