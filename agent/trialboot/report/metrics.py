"""Renders the metrics page from the state file. A scrape only reads a file.

The daemon stores its counters, so a restart does not reset them. All values of a label with fixed
values are exported from the start, so that `increase()` begins at zero.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Any, Final, NamedTuple

from prometheus_client import CollectorRegistry, generate_latest
from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily

from trialboot.core import words
from trialboot.core.language import Word
from trialboot.core.packages.transaction import State
from trialboot.core.plaintext import one_line
from trialboot.core.timestamp import seconds_since
from trialboot.core.verify.checkname import CheckName
from trialboot.core.verify.verdict import CheckAnswer
from trialboot.core.words import Level, Outcome, Phase, Risk

CHECKS: Final = tuple(
    check for check in CheckName if check not in {CheckName.HEALTHY, CheckName.CONTRACT}
)
"""All but those that never fail, and end with the first contract."""
MOST_CONDEMNED: Final = 8
"""How many releases of failed boot sets are exported. A node remembers all of them."""
_ANSWERS: Final = {str(CheckAnswer.PASS): 1.0, str(CheckAnswer.FAIL): 0.0}


class _Page(NamedTuple):
    """A collector for all versions since 0.9, which accept any object with `collect`."""

    collect: Callable[[], Iterable[Any]]


def render(state: Mapping[str, Any], now: float) -> bytes:
    """Return the page in the text format of Prometheus; `now` is Unix time in seconds."""
    families = [
        *_names(state),
        *_phases(state),
        *_checks(state["verdict"] or {}),
        *_next_boot(state, state["next"] or {}),
        *_numbers(state),
        *_counters(state["counters"]),
        _gauge("trialboot_rendered_timestamp_seconds", "When this page was written", now),
    ]
    registry = CollectorRegistry()
    registry.register(_Page(collect=lambda: families))
    page: bytes = generate_latest(registry)
    return page


def _gauge(name: str, text: str, value: float | None) -> Any:
    """Return a gauge without labels. What is not known has no sample, and is never 0."""
    return _gauge_by((), name, text, {} if value is None else {(): value})


def _gauge_by(
    labels: Iterable[str], name: str, text: str, samples: Mapping[tuple[str, ...], float]
) -> Any:
    """Return a gauge with a sample for each value of its labels."""
    family = GaugeMetricFamily(name, text, labels=[*labels])
    for values, number in samples.items():
        family.add_metric([*map(one_line, values)], number)
    return family


def _one_of(values: type[Word], current: str | None, label: str, name: str, text: str) -> Any:
    """Return a gauge for each possible value: 1 for the current one, 0 for the others."""
    return _gauge_by([label], name, text, {(str(value),): value == current for value in values})


def _names(state: Mapping[str, Any]) -> Iterator[Any]:
    """Yield what has names instead of numbers: kernel releases, and the version."""
    labels = {
        "version": state["version"],
        "mode": state["mode"],
        "running": (state["running"] or {}).get("release", ""),
        "known_good": (state["known_good"] or {}).get("release", ""),
    }
    text = "What runs and what it would go back to"
    yield _gauge_by(labels, "trialboot_info", text, {tuple(labels.values()): 1})
    # Of failed ones the newest, so that the number of series is limited.
    condemned = dict.fromkeys(item["release"] for item in reversed(state["condemned"]))
    releases = {
        "candidate": [state["candidate"]["release"]] if state["candidate"] else [],
        "condemned": list(condemned)[:MOST_CONDEMNED],
        "refused": [state["refused"]["release"]] if state["refused"] else [],
    }
    yield _gauge_by(
        ("state", "release"),
        "trialboot_boot_set_info",
        "Kernel releases of the candidate, and of failed and refused boot sets",
        {(name, release): 1 for name, found in releases.items() for release in found},
    )


def _phases(state: Mapping[str, Any]) -> Iterator[Any]:
    yield _one_of(
        Phase,
        state["phase"],
        "phase",
        "trialboot_phase",
        "Phase of the trial, 1 for the one it is in",
    )
    yield _one_of(
        Outcome,
        (state["verdict"] or {}).get("outcome"),
        "outcome",
        "trialboot_verdict",
        "Verdict on this boot, all 0 while there is none",
    )
    yield _one_of(
        Level,
        ((state["next"] or {}).get("protection") or {}).get("level"),
        "level",
        "trialboot_protection",
        "What this host can survive",
    )
    yield _one_of(
        State,
        (state["transactions"] or [{}])[-1].get("state"),
        "state",
        "trialboot_last_package_transaction",
        "State of the newest package transaction, all 0 while there is none",
    )
    # A node without a rollout board has none; the state of an older version lacks the key.
    has_none = "fleet" in state and state["fleet"] is None
    yield _one_of(
        words.Answer,
        words.Answer.OFF if has_none else (state.get("fleet") or {}).get("answer"),
        "answer",
        "trialboot_fleet",
        "The fleet's last answer, all 0 while it was not asked in this boot",
    )


def _checks(verdict: Mapping[str, Any]) -> Iterator[Any]:
    answers = verdict.get("checks", {})
    undecided: Any = verdict.get("undecided")
    known = [check for check in CHECKS if check in answers]
    yield _gauge_by(
        ["check"],
        "trialboot_check_success",
        "Last answer of a check on this boot: 1 pass, 0 fail; absent if it is not known",
        {(check,): _ANSWERS[answers[check]] for check in known if answers[check] in _ANSWERS},
    )
    if undecided is None:  # 0.2.0 has no such key
        known = []
    yield _gauge_by(
        ["check"],
        "trialboot_check_undecided",
        "1 if a check could not try or decide all that it should, 0 if it could; absent if idle",
        {(check,): check in undecided for check in known if check not in verdict["idle"]},
    )
    yield _gauge_by(
        ["program"],
        "trialboot_ebpf_verified_instructions",
        "Instructions that the verifier walked for the largest programs; 1,000,000 is the end",
        {(s["program"],): s["verified_instructions"] for s in verdict.get("headroom", ())},
    )


def _next_boot(state: Mapping[str, Any], outlook: Mapping[str, Any]) -> Iterator[Any]:
    rows: Any = outlook.get("changes")
    yield _gauge(
        "trialboot_next_boot_changes",
        "Differences between the known-good and what the host would boot; absent if not known",
        None if rows is None else len(rows),
    )
    risks = () if rows is None else Risk
    yield _gauge_by(
        ["risk"],
        "trialboot_next_boot_risks",
        "The same by risk; absent if not known",
        {(str(risk),): sum(row["risk"] == risk for row in rows) for risk in risks},
    )
    yield _gauge(
        "trialboot_known_good_whole",
        "1 if the pinned known-good is whole on disk, 0 if damaged; absent if none is pinned",
        not outlook["damage"] if state["pinned"] and outlook else None,
    )
    yield _gauge(
        "trialboot_next_boot_unknown",
        "1 if an armed host stays on its known-good, as it is not known what it would boot itself",
        bool(state["pinned"] and outlook and not outlook["wanted"]),
    )


def _numbers(state: Mapping[str, Any]) -> Iterator[Any]:
    yield _gauge(
        "trialboot_boot_duration_seconds",
        "From power-on to the first verdict on this boot; absent without one",
        state.get("boot_duration_seconds"),  # not in older states
    )
    yield _gauge(
        "trialboot_out_of_service_seconds",
        "From the order to reboot into a trial to the uncordon, in this boot",
        state.get("out_of_service_seconds"),
    )
    fleet = state.get("fleet") or {}
    since = fleet.get("trying_since")  # that node may have ended its trial since
    yield _gauge(
        "trialboot_fleet_silent_seconds",
        "For how long another node has been trying what waits here; absent if none does",
        max(0.0, seconds_since(since, fleet["at"])) if since else None,
    )
    yield _gauge(
        "trialboot_candidate_refused",
        "1 if a changed boot set is not tried: a pre-check failed, or this host cannot try it",
        bool(state["refused"]),
    )
    yield _gauge(
        "trialboot_may_reboot",
        "1 if nothing speaks against a reboot now",
        bool(state["may_reboot"]["answer"]),
    )
    yield _gauge(
        "trialboot_known_good_pinned",
        "1 if the loader's default is the kept known-good",
        bool(state["pinned"]),
    )
    yield _gauge(
        "trialboot_node_cordoned",
        "1 if the API server has the node cordoned, whoever did it",
        bool(state["cluster"]["cordoned"]),
    )
    yield _gauge(
        "trialboot_cluster_waiting",
        "1 while the API server has not accepted what the node needs",
        bool(state["cluster"]["waiting"]),
    )
    text = "Things that went wrong and need a look"
    yield _gauge("trialboot_trouble", text, len(state["trouble"]))


def _counters(counters: Mapping[str, int]) -> Iterator[Any]:
    trials = CounterMetricFamily("trialboot_trials", "Trials by their end", labels=["end"])
    for end in ("blessed", "condemned", "recovered", "stranded"):
        trials.add_metric([end], counters.get(end, 0))
    yield trials
    yield CounterMetricFamily(
        "trialboot_rollback_reboots",
        "Reboots that trialboot asked for to leave a candidate",
        value=counters.get("reboots", 0),
    )
    yield CounterMetricFamily(
        "trialboot_package_transactions",
        "Package manager runs that a hook reported",
        value=counters.get("transactions", 0),
    )
