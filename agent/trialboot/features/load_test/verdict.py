"""Adds the result of the load test to the verification of a boot."""

from collections.abc import Callable
from dataclasses import replace
from typing import Final

from trialboot.config import Config
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.check_table import CheckName
from trialboot.core.sample.network_facts import BpfObjects, NodeSample
from trialboot.core.status_enums import Outcome
from trialboot.core.trial.events import Judgement
from trialboot.core.verdict import Check, CheckAnswer, Verdict
from trialboot.features.load_test.bpf_object_store import MANIFEST
from trialboot.features.load_test.rules.result import (
    KeptObjectsManifest,
    downgrade_harmless_refusal_to_note,
    format_verifier_limit_warning,
)
from trialboot.features.load_test.stored_load_test import judge_stored_load_test
from trialboot.host.host import Host
from trialboot.verification import verification
from trialboot.verification.judge_samples import (
    BootExpectations,
    SampleWithoutVerdict,
    VerdictInputs,
)
from trialboot.verification.sample import take_host_sample

MAX_HEADROOM: Final = 3
"""The number of programs whose headroom is part of a verdict."""


def verify_with_load_test(
    host: Host,
    config: Config,
    progress: Callable[[SampleWithoutVerdict], None],
    look: verification.Look = take_host_sample,
    expectations: BootExpectations | None = None,
    *,
    record: Callable[[VerdictInputs], None] = lambda _: None,
) -> tuple[Judgement, NodeSample]:
    """Run `verify_this_boot` with the check «load», and name the programs that were refused."""

    def check(learned: tuple[Check, ...] | None, changed: bool) -> tuple[Check, ...]:  # noqa: FBT001  a callback
        load = judge_stored_load_test(host)
        if learned is not None:
            load = downgrade_harmless_refusal_to_note(load, learned, changed=changed)
        return (load,)

    judgement, seen = verification.verify_this_boot(
        host, config, progress, look, expectations, features=check, record=record
    )
    if judgement.verdict.outcome is not Outcome.WORSE:
        return judgement, seen
    refused = _identify_refused_cni_programs(host, judgement.verdict)
    return replace(judgement, verdict=replace(judgement.verdict, refused_programs=refused)), seen


def _identify_refused_cni_programs(host: Host, verdict: Verdict) -> str:
    """Return which set of the CNI's programs this kernel refuses; empty if not conclusive."""
    is_conclusive = any(
        check.name == CheckName.LOAD and check.answer is CheckAnswer.FAIL and check.conclusive
        for check in verdict.checks
    )
    manifest = MANIFEST.load(host)
    return manifest.seen if is_conclusive and isinstance(manifest, KeptObjectsManifest) else ""


def add_notes_on_bpf_verifier_limit(
    judgement: Judgement, objects: BpfObjects | Unknown
) -> Judgement:
    """Return the judgement with notes on how near programs are to the verifier's limit."""
    if isinstance(objects, Unknown):
        return judgement
    verdict, largest = judgement.verdict, objects.largest[:MAX_HEADROOM]
    near = (
        format_verifier_limit_warning(size.program, size.verified_instructions) for size in largest
    )
    notes = (*verdict.notes, *filter(None, near))
    return replace(judgement, verdict=replace(verdict, notes=notes, headroom=largest))
