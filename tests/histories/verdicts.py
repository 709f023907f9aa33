"""The verdicts that a history gives to the product. No check runs: they are model-labelled."""

from dataclasses import replace
from typing import Final

from tests.histories.updates import Bug, Symptom
from trialboot.core.check_table import CheckName
from trialboot.core.failure_cause import KERNEL_REPORTS
from trialboot.core.status_enums import Outcome
from trialboot.core.verdict import BrokenItemFinding, Verdict, make_check

_NOISE: Final = "ice 0000:3b:00.0: ice.pkg has no section for this port"
_LINES: Final = {
    Symptom.NAMED_FILE: '{0.driver} 0000:3b:00.0: Firmware "{0.name}" has wrong size 500',
    Symptom.MISSING_FILE: "{0.driver}: Direct firmware load for {0.name} failed with error -2",
}
SOUND: Final = Verdict(outcome=Outcome.SOUND, reasons=("all holds",))


def judge(bug: Bug | None, *, is_noisy: bool) -> Verdict:
    """Return the verdict on a boot with a bug or, without one, while its switch port is down."""
    name, words = CheckName.GATEWAY, "the gateway does not answer"
    if bug and bug.symptom is Symptom.BROKEN_CNI:
        name, words = CheckName.AGENTS, "cilium-agent keeps exiting"
    elif bug:
        name, words = CheckName.DEVICES, f"a device has no driver, had {bug.driver}"
    lines = (_LINES[bug.symptom].format(bug),) if bug and bug.symptom in _LINES else ()
    lines += (_NOISE,) * is_noisy
    return Verdict(
        outcome=Outcome.WORSE,
        reasons=(*(f"{KERNEL_REPORTS}{line}" for line in lines), words),
        checks=(make_check(name, [BrokenItemFinding(words, words)]),),
        in_doubt=not (bug or lines),
        kernel_errors=lines,
        rests_on_log=is_noisy and not bug,
    )


def judge_known_good(*, is_noisy: bool) -> Verdict:
    """Return the verdict after a rollback. The known-good logs the noise too."""
    return replace(SOUND, shared_errors=(_NOISE,)) if is_noisy else SOUND
