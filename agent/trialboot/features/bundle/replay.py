"""Judges the samples of a bundle again, with the code that judges a running node.

No packet is sent and no program is run: the pings, the operator's checks and the load test answer
as they were recorded.
"""

from collections.abc import Sequence
from dataclasses import replace
from functools import partial
from typing import Any, TypeVar

from trialboot.config import Config
from trialboot.core.baseline.baseline import BaselineAmendments
from trialboot.core.baseline.line_patterns import line_matches_any_pattern
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.check_table import CheckName
from trialboot.core.checks.network.active_proof import TARGETS
from trialboot.core.checks.network.pings import PingGroup, baseline_names_of_ping_groups
from trialboot.core.checks.preexisting_faults import mark_items_as_not_tested
from trialboot.core.failure_cause import sort_cause_first
from trialboot.core.sample.network_facts import ProcessCount, Unit
from trialboot.core.status_enums import Outcome
from trialboot.core.text.pod_quotes import drop_quotes
from trialboot.core.trial.state_machine.second_trial import is_inconclusive_verdict
from trialboot.core.verdict import NOT_TRIED, Check, Verdict, make_check
from trialboot.features.bundle.bundle_file import Bundle
from trialboot.verification.judge_samples import SampleJudge, SampleReadings, finish_verdict

_Named = TypeVar("_Named", Unit, ProcessCount)


def replay_bundle(
    bundle: Bundle, config: Config | None = None, amendments: BaselineAmendments | None = None
) -> Verdict:
    """Return the verdict on a bundle's samples, with its own settings or with others."""
    recording, config = bundle.recording, config or bundle.config
    expectations = replace(
        recording.expectations, amendments=amendments or recording.expectations.amendments
    )
    if not config.node.enabled:
        expectations = replace(expectations, asks_cluster=False)
    judge = SampleJudge(expectations, config.verify, recording.readings[0].failures)
    for number, recorded in enumerate(recording.readings, start=1):
        reading = _with_settings(recorded, config, expectations.amendments)
        if bundle.config.node.enabled and not config.node.enabled:
            reading = replace(reading, seen=replace(reading.seen, cluster=None))
        checks, _ = judge.run_checks(reading, partial(_recorded_features, reading))
        verdict = judge.add_sample(reading, checks)
        # Where the first samples are missing, only the last one has all that went before it.
        if verdict and (recording.is_complete or number == len(recording.readings)):
            if verdict.outcome is Outcome.SOUND:
                verdict = replace(verdict, checks=(*verdict.checks, *_never_run(reading)))
            return finish_verdict(verdict, expectations, reading.seen, recording.kernel)
    why = f"the samples end before a verdict, at {judge.pending}"
    return Verdict(outcome=Outcome.UNSURE, reasons=(why,), checks=judge.pending.sample.checks)


def summarize_verdict(verdict: Verdict) -> dict[str, Any]:
    """Return what must be equal for two verdicts to be the same."""
    findings = () if verdict.outcome is Outcome.SOUND else (*verdict.reasons, *verdict.evidence)
    return {
        "outcome": str(verdict.outcome),
        "cause": drop_quotes("".join(sort_cause_first(findings)[:1])),
        "in_doubt": is_inconclusive_verdict(verdict),
    }


def _recorded_features(reading: SampleReadings, *_: object) -> tuple[Check, ...]:
    return reading.features


def _never_run(reading: SampleReadings) -> list[Check]:
    why = "it never ran, because other checks failed on the node"
    return [
        replace(make_check(name), untried=(f"{NOT_TRIED}{name}: {why}",))
        for name in (CheckName.OPERATOR, CheckName.PROOF)
        if all(check.name != name for check in reading.slow)
    ]


def _with_settings(
    reading: SampleReadings, config: Config, amendments: BaselineAmendments
) -> SampleReadings:
    """Return a reading without what these settings would not have asked for."""
    off = [
        subject
        for subject in baseline_names_of_ping_groups(*PingGroup)
        if not config.prove.pings or line_matches_any_pattern(subject, amendments.ignore)
    ]
    off += [] if config.prove.enabled else [TARGETS]
    return replace(
        reading,
        units=_select(reading.units, config.verify.units),
        processes=_select(reading.processes, config.verify.processes),
        slow=tuple(
            mark_items_as_not_tested(check, off, "the settings leave it out")
            for check in reading.slow
        ),
    )


def _select(
    recorded: tuple[_Named, ...] | Unknown, names: Sequence[str]
) -> tuple[_Named, ...] | Unknown:
    if isinstance(recorded, Unknown):
        return recorded
    if missing := set(names) - {one.name for one in recorded}:
        return Unknown(f"the bundle has nothing on {', '.join(sorted(missing))}")
    return tuple(one for one in recorded if one.name in names)
