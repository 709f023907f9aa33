"""Runs the operator's checks and the active proof, once no other check of a sample fails."""

from collections.abc import Mapping
from dataclasses import replace

from trialboot.config import Config, Prove
from trialboot.core.facts import Unknown
from trialboot.core.verify.checkname import CheckName
from trialboot.core.verify.operatorchecks import operator_check
from trialboot.core.verify.proof import Proof, answers_of, proof_check
from trialboot.core.verify.verdict import NOT_TRIED, Check, CheckAnswer, Verdict
from trialboot.host.door import Host
from trialboot.verify import operatorchecks
from trialboot.verify import proof as proving


class SlowChecks:
    """The operator's checks and the active proof: they run only once no other check fails.

    Checks that wait for pods do not count: on a drained node none may come before the deadline.
    After an answer that is not a pass they run again with the next sample, and once more when the
    pods have come: nothing was sent to those before.
    """

    def __init__(self, host: Host, config: Config, before: Verdict | None = None) -> None:
        """`before` is the last verdict on this boot."""
        self._host = host
        self._config = config
        self._last: tuple[Check, ...] = ()
        self._was_waiting = False
        """Pods were still to come when they last ran."""
        checks = before.checks if before else ()
        self._silent = {
            kind for check in checks if check.name == CheckName.PROOF for kind in check.broken
        }
        """Kinds of packets that did not come through in this boot, and have not since."""

    def run_if_due(self, others: tuple[Check, ...]) -> tuple[Check, ...]:
        """Return their last answers; run them first if they are due and have not passed yet."""
        due = all(check.answer is CheckAnswer.PASS or check.waits for check in others)
        waiting = any(check.waits for check in others)
        passed = self._last and all(check.answer is CheckAnswer.PASS for check in self._last)
        if due and (not passed or (self._was_waiting and not waiting)):
            self._last, self._was_waiting = self._run(), waiting
        return self._last

    def _run(self) -> tuple[Check, ...]:
        results = operatorchecks.gather(self._host)
        proof = proving.gather(self._host, self._config)
        before = proving.reached_before(self._host)
        check = _with_untried(proof_check(proof, before), proof, self._config.prove)
        if proof is not None:
            answers = {} if isinstance(proof, Unknown) else answers_of(proof, before)
            check = self._remember(check, answers)
        return operator_check(results), check

    def _remember(self, check: Check, answers: Mapping[str, CheckAnswer]) -> Check:
        """Return the check; undecided where what was silent earlier has not answered since."""
        self._silent -= {kind for kind, answer in answers.items() if answer is CheckAnswer.PASS}
        self._silent |= {kind for kind, answer in answers.items() if answer is CheckAnswer.FAIL}
        silent = tuple(sorted(self._silent))
        if not silent or check.answer is CheckAnswer.FAIL:
            return replace(check, broken=silent)
        why = (
            f"failed earlier in this boot, and has not answered since: {kind}" for kind in silent
        )
        reasons = (*why, *check.reasons)
        return replace(check, answer=CheckAnswer.NO_VERDICT, reasons=reasons, broken=silent)


def _with_untried(check: Check, proof: Proof | Unknown | None, asked: Prove) -> Check:
    """Return the check with what the active proof was to send and did not."""
    if proof is None:
        off = "«prove.enabled» is off" if asked.pings else "all of «prove» is off"
        return replace(check, idle=f"no packet is sent as a proof: {off}")
    if isinstance(proof, Proof) and asked.enabled and not proof.pods:
        why = "the active proof, because there is no pod here to connect from"
        return replace(check, untried=(f"{NOT_TRIED}{why}",))
    return check  # it says the rest itself
