"""Renders the metrics page from the state file. A scrape only reads a file.

Each metric is a row of `METRICS`, from which `make renew` writes the table of the manual.

The daemon stores its counters, so a restart does not reset them. All values of a label with fixed
values are exported from the start, so that `increase()` begins at zero.
"""

from collections.abc import Callable, Iterable, Mapping
from typing import Any, Final, NamedTuple, TypeAlias

from prometheus_client import CollectorRegistry, generate_latest
from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily

from trialboot.core import words
from trialboot.core.language import Word
from trialboot.core.packages.transaction import State
from trialboot.core.plain_text import escape_to_single_line
from trialboot.core.timestamp import seconds_between
from trialboot.core.verify.check_name import CheckName
from trialboot.core.verify.verdict import CheckAnswer
from trialboot.core.words import Level, Outcome, Phase, Risk
from trialboot.report.blame import is_change_to_blame

_State: TypeAlias = Mapping[str, Any]
"""The state file. Right after an upgrade the previous release wrote it, without newer keys."""
_Samples: TypeAlias = Mapping[tuple[str, ...], float]
"""A number for each combination of a metric's labels."""

CHECKS: Final = tuple(
    check for check in CheckName if check not in {CheckName.HEALTHY, CheckName.CONTRACT}
)
"""All checks except the two that never fail and end with the first contract."""
MAX_CONDEMNED: Final = 8
"""How many releases of failed boot sets are exported. A node remembers all of them."""
_ANSWERS: Final = {str(CheckAnswer.PASS): 1.0, str(CheckAnswer.FAIL): 0.0}
_ENDS: Final = ("blessed", "condemned", "recovered", "stranded")


class Metric(NamedTuple):
    """A gauge, or a counter if its name ends with `_total`."""

    name: str
    says: str
    """Its help text, and its line in the manual."""
    read: Callable[[_State], _Samples | float | None]
    """Reads the value from the state. An unknown value has no sample, and is never 0."""
    labels: tuple[str, ...] = ()


class _StaticCollector(NamedTuple):
    """A collector for prometheus_client 0.9 and later, which accept any object with `collect`."""

    collect: Callable[[], Iterable[Any]]


def render_metrics_page(state: _State, now: float) -> bytes:
    """Return the page in the text format of Prometheus; `now` is Unix time in seconds."""
    families = [_build_metric_family(metric, {**state, "now": now}) for metric in METRICS]
    registry = CollectorRegistry()
    registry.register(_StaticCollector(collect=lambda: families))
    page: bytes = generate_latest(registry)
    return page


def _build_metric_family(metric: Metric, state: _State) -> Any:
    kind = CounterMetricFamily if metric.name.endswith("_total") else GaugeMetricFamily
    family = kind(metric.name, metric.says, labels=[*metric.labels])
    found = metric.read(state)
    samples = {(): found} if isinstance(found, int | float) else found or {}
    for values, number in samples.items():
        family.add_metric([*map(escape_to_single_line, values)], number)
    return family


# --- values -------------------------------------------------------------------------------------


def _get_nested(state: _State, *keys: str) -> Any:
    """Return the value at a path of keys; None if one of them is missing or null."""
    value: Any = state
    for key in keys:
        value = (value or {}).get(key)
    return value


def _one_hot_samples(values: type[Word], current: str | None) -> _Samples:
    """Return a sample for each possible value: 1 for the current one, 0 for the others."""
    return {(str(value),): value == current for value in values}


def _info_metric_samples(state: _State) -> _Samples:
    releases = (_get_nested(state, name, "release") or "" for name in ("running", "known_good"))
    return {(state["version"], state["mode"], *releases): 1}


def _boot_set_samples(state: _State) -> _Samples:
    newest = state["condemned"][::-1]
    failed = dict.fromkeys(item["release"] for item in newest if is_change_to_blame(item))
    unproven = dict.fromkeys(item["release"] for item in newest if not is_change_to_blame(item))
    releases = {
        "candidate": [state["candidate"]["release"]] if state["candidate"] else [],
        "condemned": list(failed)[:MAX_CONDEMNED],
        "unproven": list(unproven)[:MAX_CONDEMNED],
        "refused": [state["refused"]["release"]] if state["refused"] else [],
    }
    return {(name, release): 1 for name, found in releases.items() for release in found}


def _samples_for_check_success(state: _State) -> _Samples:
    answers = _get_nested(state, "verdict", "checks") or {}
    return {(c,): _ANSWERS[answers[c]] for c in CHECKS if answers.get(c) in _ANSWERS}


def _samples_for_undecided_checks(state: _State) -> _Samples:
    verdict = state["verdict"] or {}
    if "undecided" not in verdict:  # 0.2.0 has no such key
        return {}
    busy = [c for c in CHECKS if c in verdict["checks"] and c not in verdict["idle"]]
    return {(check,): check in verdict["undecided"] for check in busy}


def _bpf_instruction_count_samples(state: _State) -> _Samples:
    largest = _get_nested(state, "verdict", "headroom") or ()
    return {(size["program"],): size["verified_instructions"] for size in largest}


def _crash_count_samples(state: _State) -> _Samples:
    running = _get_nested(state, "running", "release")
    counts = _get_nested(state, "crashes", "by_release")
    if counts is None:
        return {}
    counts = {running: 0, **counts} if running else counts
    return {(release,): count for release, count in counts.items()}


def _count_next_boot_changes(state: _State) -> int | None:
    rows = _get_nested(state, "next", "changes")
    return None if rows is None else len(rows)


def _changes_by_risk_samples(state: _State) -> _Samples:
    rows = _get_nested(state, "next", "changes")
    risks = () if rows is None else Risk
    return {(str(risk),): sum(row["risk"] == risk for row in rows) for risk in risks}


def _fleet_answer_samples(state: _State) -> _Samples:
    # A node without a rollout board has null; the state of an older version lacks the key.
    has_none = "fleet" in state and state["fleet"] is None
    return _one_hot_samples(
        words.Answer, words.Answer.OFF if has_none else _get_nested(state, "fleet", "answer")
    )


def _seconds_waiting_for_other_nodes(state: _State) -> float | None:
    since = _get_nested(state, "fleet", "trying_since")  # that node may have ended its trial since
    return max(0.0, seconds_between(since, state["fleet"]["at"])) if since else None


# --- the metrics, in the order of the page and the manual ---------------------------------------

METRICS: Final = (
    Metric(
        "trialboot_info",
        "What runs and what it would go back to",
        _info_metric_samples,
        ("version", "mode", "running", "known_good"),
    ),
    Metric(
        "trialboot_boot_set_info",
        "1 for the kernel release of each boot set that is `candidate`, `condemned` (the newest "
        "eight releases), `unproven` (its trial failed, but it is not blamed) or `refused`; "
        "absent if none is",
        _boot_set_samples,
        ("state", "release"),
    ),
    Metric(
        "trialboot_phase",
        "1 for the phase that the trial is in",
        lambda state: _one_hot_samples(Phase, state["phase"]),
        ("phase",),
    ),
    Metric(
        "trialboot_verdict",
        "1 for the verdict on this boot; all 0 while there is none",
        lambda state: _one_hot_samples(Outcome, _get_nested(state, "verdict", "outcome")),
        ("outcome",),
    ),
    Metric(
        "trialboot_boot_duration_seconds",
        "From power-on to the first verdict on this boot, with a BIOS from the kernel's start; "
        "absent while there is none",
        lambda state: state.get("boot_duration_seconds"),
    ),
    Metric(
        "trialboot_out_of_service_seconds",
        "From the order to reboot into a trial to the uncordon, by the API server's clock, if "
        "that was in this boot; absent if not known, as when the API server was away",
        lambda state: state.get("out_of_service_seconds"),
    ),
    Metric(
        "trialboot_protection",
        "1 for what this host can survive; all 0 while it is not known",
        lambda state: _one_hot_samples(Level, _get_nested(state, "next", "protection", "level")),
        ("level",),
    ),
    Metric(
        "trialboot_check_success",
        "Last answer of a check on this boot: 1 pass, 0 fail; absent if it is not known, or if "
        "the check is off or had nothing to look at",
        _samples_for_check_success,
        ("check",),
    ),
    Metric(
        "trialboot_check_undecided",
        "1 if a check could not try or decide all that it should, 0 if it could; absent if it is "
        "off or had nothing to look at",
        _samples_for_undecided_checks,
        ("check",),
    ),
    Metric(
        "trialboot_ebpf_verified_instructions",
        "How many of 1,000,000 allowed steps the verifier took for the three most expensive "
        "programs (kernel 5.16 and newer); above 400,000 the next kernel may refuse one",
        _bpf_instruction_count_samples,
        ("program",),
    ),
    Metric(
        "trialboot_next_boot_changes",
        "Differences between the known-good and what the host would boot; absent if not known",
        _count_next_boot_changes,
    ),
    Metric(
        "trialboot_next_boot_risks",
        "Differences of the next boot by risk: `danger`, `caution`, `notice`; absent if not known",
        _changes_by_risk_samples,
        ("risk",),
    ),
    Metric(
        "trialboot_known_good_whole",
        "1 if the pinned known-good is whole on disk, 0 if damaged; absent if none is pinned",
        lambda state: not state["next"]["damage"] if state["pinned"] and state["next"] else None,
    ),
    Metric(
        "trialboot_next_boot_unknown",
        "1 if an armed host stays on its known-good whatever is installed, because it is not "
        "known what the host itself would boot: `trialboot next` says why",
        lambda state: bool(state["pinned"] and state["next"] and not state["next"]["wanted"]),
    ),
    Metric(
        "trialboot_candidate_refused",
        "1 if a changed boot set is not tried: a pre-check failed, or this host cannot try it",
        lambda state: bool(state["refused"]),
    ),
    Metric(
        "trialboot_may_reboot",
        "1 if nothing speaks against a reboot now",
        lambda state: bool(state["may_reboot"]["answer"]),
    ),
    Metric(
        "trialboot_fleet",
        "1 for the fleet's last answer: `go` (a reboot tries the change that waits, or none "
        "waits), `wait`, `failed` (on another node), `away` (not reached, which is a no), `off` "
        "(this node asks no board); all 0 while it was not asked in this boot",
        _fleet_answer_samples,
        ("answer",),
    ),
    Metric(
        "trialboot_fleet_silent_seconds",
        "For how long another node had been trying what waits here when the fleet was asked "
        "last; absent if none did",
        _seconds_waiting_for_other_nodes,
    ),
    Metric(
        "trialboot_last_package_transaction",
        "1 for the state of the newest package transaction: `open`, `closed`, `failed`, "
        "`interrupted`, `superseded`; all 0 while there is none",
        lambda state: _one_hot_samples(State, (state["transactions"] or [{}])[-1].get("state")),
        ("state",),
    ),
    Metric(
        "trialboot_known_good_pinned",
        "1 if the boot loader's default is the kept known-good",
        lambda state: bool(state["pinned"]),
    ),
    Metric(
        "trialboot_node_cordoned",
        "1 if the node is cordoned by anybody, as far as the API server said",
        lambda state: bool(state["cluster"]["cordoned"]),
    ),
    Metric(
        "trialboot_cluster_waiting",
        "1 while the API server has not accepted the node's cordon, condition or Events",
        lambda state: bool(state["cluster"]["waiting"]),
    ),
    Metric(
        "trialboot_trouble",
        "Problems that need attention",
        lambda state: len(state["trouble"]),
    ),
    Metric(
        "trialboot_rendered_timestamp_seconds",
        "Unix time at which the page was written",
        lambda state: state["now"],
    ),
    Metric(
        "trialboot_trials_total",
        "Trials by their end: `blessed`, `condemned`, `recovered`, `stranded`",
        lambda state: {(end,): state["counters"].get(end, 0) for end in _ENDS},
        ("end",),
    ),
    Metric(
        "trialboot_crashes_total",
        "Panics and watchdog resets for which there is evidence, by kernel release",
        _crash_count_samples,
        ("release",),
    ),
    Metric(
        "trialboot_probation_crashes",
        "Such crashes of the known-good since its blessing; absent outside its probation",
        lambda state: _get_nested(state, "probation", "crashes"),
    ),
    Metric(
        "trialboot_rollback_reboots_total",
        "Reboots that trialboot requested",
        lambda state: state["counters"].get("reboots", 0),
    ),
    Metric(
        "trialboot_package_transactions_total",
        "Package runs that a hook reported",
        lambda state: state["counters"].get("transactions", 0),
    ),
)
