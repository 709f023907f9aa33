"""Defines the summary of its trial that a node publishes on its Node, for kubectl.

Three labels are for `kubectl get nodes`; an annotation has the details for `kubectl trialboot`.
A summary contains no time of a poll or verdict, so a node at rest never rewrites it. No node
reads a summary.
"""

import json
import re
from collections.abc import Mapping
from dataclasses import asdict, dataclass, fields, replace
from hashlib import sha256
from typing import Any, ClassVar, Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.checks.accepted_losses import without_items_of_lost_links
from trialboot.core.kubernetes.drain_blockers import DrainBlocker, parse_blockers
from trialboot.core.record_codec import field_names_by_stored_key
from trialboot.core.rollout.board import LastBoardAnswer
from trialboot.core.rollout.may_reboot import RebootFacts, list_reboot_holds
from trialboot.core.status_enums import Phase, phase_display_name, short_fingerprint
from trialboot.core.text.pod_quotes import drop_quotes_from_json
from trialboot.core.text.safe_text import shorten_sentence
from trialboot.core.timestamp import NEVER, Timestamp, parse_rfc3339_time
from trialboot.core.trial.blame import find_stopping_failure
from trialboot.core.trial.next_boot_summary import NextBoot
from trialboot.core.trial.queries.next_reboot import why_change_held_back
from trialboot.core.trial.queries.pending_update import PendingUpdate
from trialboot.core.trial.queries.wait_sentences import describe_reason_against_reboot
from trialboot.core.trial.state import Trial, is_exempt_from_permission
from trialboot.core.trial.state_machine.probation import why_crashes_pause_rollout
from trialboot.core.trial.state_types import AT_REST, BootSetWithEntry
from trialboot.core.update.update_on_board import BoardUpdate
from trialboot.core.verdict import list_harmless_losses
from trialboot.features.fleet.rules.packages.package_reports import digest_version
from trialboot.package_rollout.failures.package_results import PackageFacts
from trialboot.package_rollout.stops.waiting_packages import (
    NOTHING_WAITS,
    WaitingPackage,
    WaitingPackages,
    parse_waiting_packages,
)

PHASE_LABEL: Final = "trialboot.io/phase"
KNOWN_GOOD_LABEL: Final = "trialboot.io/known-good"
WAITING_LABEL: Final = "trialboot.io/waiting"
SUMMARY_ANNOTATION: Final = "trialboot.io/summary"
RETRY_ANNOTATION: Final = "trialboot.io/retry"
"""The annotation with which an operator requests a retry. Its value is `NodeSummary.token`."""

_NOT_IN_LABEL: Final = re.compile(r"[^-A-Za-z0-9_.]")
MAX_SUMMARY_VERSIONS: Final = 300
"""The package versions that a summary names. The node's own decisions use all of them."""
MAX_WAITING: Final = 40
MAX_LOSSES: Final = 20
_LONGEST_LABEL: Final = 63
_LONGEST_REASON: Final = 300


@dataclass(frozen=True, slots=True, kw_only=True)
class NodeSummary:
    """What a node runs, and what it wants to boot. Its fields are the keys of the annotation."""

    STORED_KEYS: ClassVar[dict[str, str]] = {"node_group": "like"}

    phase: Phase = Phase.STEADY
    known_good: str = ""
    """The kernel release of the known-good; empty if none is pinned."""
    release: str = ""
    """The kernel release of the boot set that waits, is on trial or has failed; or empty."""
    parts: tuple[str, ...] = ()
    node_group: str = ""
    """`parts` and `node_group` are those of that boot set's `BoardUpdate`."""
    waits: bool = False
    """That boot set has not been tried yet."""
    held: str = ""
    """Why a reboot would not try it or is not safe, whatever the board says."""
    alone: bool = False
    """The board has no say: the operator has exempted it, or a FleetLock server decides."""
    since: Timestamp = NEVER
    late: int = 0
    """`since` and `late` are as in `decide_permission`."""
    failure: str = ""
    """Why that boot set has failed, or why the known-good holds the fleet."""
    returns: str = ""
    """As `Trial.wants_reboot`."""
    token: str = ""
    """Changes with each failure and each retry, so that a request for a retry applies once."""
    in_doubt: bool = False
    """`failure` is a first inconclusive failure, so that a second trial follows."""
    behind_since: Timestamp = NEVER
    behind_reason: str = ""
    """`behind_since` and `behind_reason` are those of `PendingUpdate`; empty without one."""
    unbooted: str = ""
    planned: str = ""
    """Digests of the package versions of this boot, and of those that an upgrade waits with."""
    checking: bool = False
    failing: str = ""
    """A boot or a package run lacks its verdict; what fails so far."""
    untested: bool = False
    """As `PackageResults.are_new_pods_untested`."""
    waiting: tuple[WaitingPackage, ...] = ()
    newer: str = ""
    """`waiting` and `newer` are the first of those in `WaitingPackages`."""
    rest_waits: str = ""
    """Why an upgrade that leaves stopped versions out does not install the rest yet."""
    blockers: tuple[DrainBlocker, ...] = ()
    """The pods that block this node's drain."""
    losses: tuple[str, ...] = ()
    """The first routes, rules, links and services that it lacks at rest, while it works."""

    @property
    def update(self) -> BoardUpdate:
        """The update as the board names it."""
        return BoardUpdate(parts=self.parts, node_group=self.node_group)


def build_node_summary(
    trial: Trial,
    next_boot: NextBoot | None,
    *,
    late: float = 0.0,
    has_lock: bool = False,
    why_no_more_reboots: str = "",
    behind: PendingUpdate | None = None,
    asked: LastBoardAnswer | None = None,
    packages: PackageFacts | None = None,
    waiting: WaitingPackages = NOTHING_WAITS,
) -> NodeSummary:
    """Return a node's summary."""
    good = trial.known_good if trial.pinned else None
    crashes = trial.probation.crashes if trial.probation else 0
    packages = packages or PackageFacts()
    times = [x.at for x in trial.condemned] + [x.at for x in packages.results.failures]
    history = (trial.forgiven_at, crashes, *times)
    wait = asked.upgrade_wait if asked else None
    plan = packages.request.plan if packages.request and wait else ()
    rest_waits = wait.why if wait and waiting.packages and not wait.is_stopped else ""
    losses = list_harmless_losses(trial.judged) if trial.phase in AT_REST else ()
    summary = NodeSummary(
        phase=trial.phase,
        known_good=good.release if good else "",
        failure=shorten_sentence(why_crashes_pause_rollout(trial), _LONGEST_REASON),
        returns=shorten_sentence(trial.wants_reboot, _LONGEST_REASON),
        token=short_fingerprint(sha256(repr(history).encode()).hexdigest()),
        behind_since=behind.since if behind else NEVER,
        behind_reason=str(behind.reason) if behind else "",
        untested=packages.results.are_new_pods_untested,
        unbooted=" ".join(map(digest_version, packages.results.unbooted[:MAX_SUMMARY_VERSIONS])),
        planned=""
        if isinstance(plan, Unknown)
        else " ".join(map(digest_version, plan[:MAX_SUMMARY_VERSIONS])),
        waiting=waiting.packages[:MAX_WAITING],
        newer=" ".join(waiting.newer[:MAX_WAITING]),
        rest_waits=shorten_sentence(rest_waits, _LONGEST_REASON),
        losses=without_items_of_lost_links(losses)[:MAX_LOSSES],
    )
    change = _find_pending_or_failed_boot_set(trial, next_boot)
    if change is None:
        return summary
    summary = replace(summary, release=change.boot_set.release)
    if (
        next_boot
        and isinstance(next_boot.wanted, BootSetWithEntry)
        and next_boot.wanted.boot_set == change.boot_set
    ):
        summary = replace(summary, parts=next_boot.parts, node_group=next_boot.node_group)
    if failed := find_stopping_failure(trial.condemned, change):
        return replace(
            summary,
            failure=shorten_sentence(failed.why, _LONGEST_REASON),
            in_doubt=failed.in_doubt,
        )
    if trial.phase not in AT_REST:
        return summary
    is_exempt = is_exempt_from_permission(trial)
    held = why_change_held_back(
        trial, next_boot, no_permission="" if is_exempt else why_no_more_reboots
    )
    # The plugin adds the holds that follow from the board alone, which would be outdated here.
    holds = list_reboot_holds(
        RebootFacts(at=NEVER, mode="armed", trial=trial, next_boot=next_boot)
    )
    held = held or next(map(describe_reason_against_reboot, holds if next_boot else ()), "")
    if asked and not held:
        held = asked.storage_waits or (asked.package_wait.why if asked.package_wait else "")
    return replace(
        summary,
        waits=True,
        held=shorten_sentence(held, _LONGEST_REASON),
        alone=has_lock or is_exempt,
        since=trial.armed_at,
        late=int(late),
    )


def _find_pending_or_failed_boot_set(
    trial: Trial, next_boot: NextBoot | None
) -> BootSetWithEntry | None:
    """Return the boot set that waits, is on trial or has failed; None without one."""
    if trial.phase not in {Phase.STEADY, Phase.RECOVERED} or next_boot is None:
        return trial.candidate
    wanted, good = next_boot.wanted, trial.known_good if trial.pinned else None
    if isinstance(wanted, Unknown) or good is None or next_boot.changes == ():
        return None
    return None if wanted.boot_set.fingerprint == good.fingerprint else wanted


def build_node_labels(summary: NodeSummary | None) -> dict[str, str]:
    """Return the value of each of our labels; an empty one is not to be set."""
    if summary is None:
        return dict.fromkeys((PHASE_LABEL, KNOWN_GOOD_LABEL, WAITING_LABEL), "")
    return {
        PHASE_LABEL: phase_display_name(summary.phase),
        KNOWN_GOOD_LABEL: kernel_release_to_label_value(summary.known_good),
        WAITING_LABEL: kernel_release_to_label_value(summary.release) if summary.waits else "",
    }


def kernel_release_to_label_value(release: str) -> str:
    """Return a kernel release as a valid label value: `6.12.9+deb13` becomes `6.12.9_deb13`."""
    return _NOT_IN_LABEL.sub("_", release)[:_LONGEST_LABEL].strip("-_.")


def format_summary_annotation(summary: NodeSummary) -> str:
    """Return the value of the annotation: JSON, without the empty fields."""
    values = asdict(summary)
    keys = field_names_by_stored_key(NodeSummary)
    filled = {key: values[name] for key, name in keys.items() if values[name]}
    return json.dumps(drop_quotes_from_json(filled), separators=(",", ":"))


def parse_summary(text: str) -> NodeSummary | None:
    """Parse the annotation; None if it is not a summary. Keys of later releases are ignored."""
    try:
        found = json.loads(text)
        phase = Phase(found["phase"])
    except (ValueError, RecursionError, KeyError, TypeError):
        return None
    values = _filter_valid_summary_fields(drop_quotes_from_json(found))
    times = {key: parse_rfc3339_time(values.get(key, "")) for key in ("since", "behind_since")}
    blockers = parse_blockers(found.get("blockers"))
    values["waiting"] = parse_waiting_packages(found.get("waiting"))
    return NodeSummary(**{**values, "phase": phase, **times, "blockers": blockers})


def _filter_valid_summary_fields(found: Mapping[str, Any]) -> dict[str, Any]:
    """Return the values that have the name and the type of a field."""
    kinds = {field.name: type(field.default) for field in fields(NodeSummary)}
    named = {name: found.get(key) for key, name in field_names_by_stored_key(NodeSummary).items()}
    values = {name: value for name, value in named.items() if type(value) is kinds[name]}
    return {**values, **{key: _parse_texts(found.get(key)) for key in ("parts", "losses")}}


def _parse_texts(found: object) -> tuple[str, ...]:
    if isinstance(found, list) and all(isinstance(each, str) for each in found):
        return tuple(found)
    return ()
