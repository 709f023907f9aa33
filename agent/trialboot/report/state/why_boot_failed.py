"""Reads from the state why a boot failed, and whether that counts against its change."""

from collections.abc import Iterable

from trialboot.core.failure_cause import sort_cause_first
from trialboot.core.status_enums import SHARED, KnownGoodComparison, Outcome
from trialboot.core.update.update import MAX_VERSIONS, FailureDependency, dependency_name
from trialboot.report.state.state_json_types import (
    FailureJson,
    ObservedBootJson,
    StateJson,
    VerdictJson,
)


def shared_fault_status_of_last_failure(state: StateJson) -> str | None:
    """Return what the known-good showed about the last failed trial; None if nothing."""
    return state["condemned"][-1]["control"] if state["condemned"] else None


def is_change_to_blame(failed: FailureJson) -> bool:
    """Return whether a failed trial counts against its boot set."""
    return not failed["in_doubt"] and failed["control"] not in {
        *SHARED,
        KnownGoodComparison.DOUBTED,
    }


def failure_reasons(failed: FailureJson | ObservedBootJson) -> list[str]:
    """Return why a boot set failed: the cause first, then the other findings."""
    release, why = f"{failed['release']} ", failed["why"]
    own = f"it {why.removeprefix(release)}" if why.startswith(release) else why
    return sort_cause_first(failed["reasons"]) or [own]


def verdict_reasons_and_evidence(verdict: VerdictJson | None) -> list[str]:
    """Return what speaks against a boot, the cause first; empty if it is sound or not judged."""
    if not verdict or verdict["outcome"] == Outcome.SOUND:
        return []
    return sort_cause_first([*verdict["reasons"], *verdict["evidence"]])


def describe_what_ends_failure(failed: FailureJson) -> str:
    """Return what would give a failed update a new trial; empty if inconclusive or recalled."""
    ends = failed["ends_with"]
    if not ends or failed["in_doubt"] or failed["recalled"]:
        return ""
    return f"after {', '.join(ends)}, or «trialboot retry»"


def describe_retry_after_cni_upgrade(depends_on: Iterable[str], cni: str = "") -> str:
    """Return that a new image of the CNI ends a failure with these dependencies; or empty."""
    agents = [*map(dependency_name, FailureDependency.CNI.select(depends_on))]
    if any(agents.count(each) < MAX_VERSIONS for each in agents):
        return f"after an upgrade of {cni or 'the CNI'}, this update gets a new trial by itself"
    return ""
