"""A node whose package runs and verdicts a test tells, and which `trialboot why` is asked on.

The real rules decide what counts against a run, and what frees a version.
"""

import re
from dataclasses import dataclass, field, replace
from typing import Any, Final

from tests.unit.report.states import PROVEN, state, trial
from trialboot.cli.package_repair import find_repair_advice
from trialboot.core.basic_host_facts import BootId
from trialboot.core.moment import Moment
from trialboot.core.packages.package_changes import PackageChange
from trialboot.core.packages.transaction import Journal, PackageRunState, Transaction
from trialboot.core.rollout.board import PackageFinding
from trialboot.core.status_enums import Outcome, Phase
from trialboot.core.timestamp import NEVER, Timestamp, add_seconds, seconds_between
from trialboot.core.trial.checks_of_this_boot import EVERY_CHECK
from trialboot.core.trial.events import Judgement
from trialboot.core.trial.state import Decision, Trial
from trialboot.core.verdict import Check, CheckAnswer, Verdict
from trialboot.host.host import Host
from trialboot.package_rollout.failures.follow_polls import with_finding
from trialboot.package_rollout.failures.follow_runs import with_package_runs
from trialboot.package_rollout.failures.follow_verdicts import with_package_verdict
from trialboot.package_rollout.failures.package_results import PackageResults
from trialboot.records.package_records import JOURNAL
from trialboot.records.package_result_records import RESULTS
from trialboot.records.trial_records import save_decision
from trialboot.report.layout.screen_layout import TerminalStyle, render_blocks
from trialboot.report.screens.why_screen import build_why_screen

BEGIN: Final = Timestamp("2026-01-01T12:00:00Z")
_LOST: Final = ("containers start",)
NO_CONTAINERS: Final = Verdict(
    outcome=Outcome.WORSE,
    reasons=("no container starts",),
    checks=(Check(name="workloads", answer=CheckAnswer.FAIL, broken=_LOST, stops_work=_LOST),),
)


@dataclass
class NodeInRepair:
    """Keeps the records that `why` reads, as the daemon does."""

    host: Host
    now: Timestamp = BEGIN
    boots: int = 1
    journal: Journal = ()
    results: PackageResults = field(default_factory=PackageResults)
    verdict: Verdict = PROVEN
    is_verdict_due: bool = False
    was_sound: bool = False

    @property
    def trial(self) -> Trial:
        broken = "b" if any(check.stops_work for check in self.verdict.checks) else ""
        found = trial(
            Phase.STEADY,
            judged=self.verdict,
            broken=broken,
            passed=(EVERY_CHECK,) * self.was_sound,
        )
        return replace(found, boot=BootId(f"boot-{self.boots}"))

    @property
    def uptime(self) -> float:
        return seconds_between(BEGIN, self.now)

    def record_run(self, *changes: PackageChange) -> None:
        self.now = add_seconds(self.now, 60)
        run = Transaction(
            key=self.now,
            manager="apt",
            boot=self.trial.boot,
            opened_at=self.uptime,
            time=self.now,
            state=PackageRunState.CLOSED,
            changes=changes,
            settled=True,
        )
        self.journal, self.is_verdict_due = (*self.journal, run), True

    def judge(self, verdict: Verdict) -> None:
        self.now, self.verdict, self.is_verdict_due = add_seconds(self.now, 60), verdict, False
        event = Judgement(boot=self.trial.boot, at=self.now, verdict=verdict)
        now = Moment(at=self.now, boot=event.boot, uptime=self.uptime)
        results = with_package_runs(self.results, self.journal, work=None, now=now)
        self.results, _ = with_package_verdict(
            results, None, self.trial, event, self.journal, uptime=self.uptime
        )

    def reboot(self, verdict: Verdict) -> None:
        self.boots += 1
        self.judge(verdict)

    def watch_applications(self, *, failing: tuple[str, ...]) -> None:
        """Let ten minutes pass, and store what a poll then finds."""
        self.now = add_seconds(self.now, 600)
        run = self.results.watch.since if self.results.watch else NEVER
        found = PackageFinding(at=self.now, run=run, failing=failing)
        self.results = with_finding(self.results, found)

    @property
    def stopped(self) -> list[str]:
        """The versions that the node reports as suspects."""
        return [version for each in self.results.failures for version in each.suspects]

    def state(self, **inputs: Any) -> Any:
        due = () if self.is_verdict_due else None
        facts = {"at": self.now, "transactions": self.journal, "last_sound_start": BEGIN}
        facts |= {"package_failures": self.results.failures, "failing_so_far": due}
        facts |= {"uptime": self.uptime}
        return state(self.trial, **{**facts, **inputs})

    def why(self, *, verbose: bool = False, **inputs: Any) -> str:
        """Return the screen as a pipe gets it."""
        JOURNAL.save(self.host, self.journal)
        RESULTS.save(self.host, self.results)
        save_decision(self.host, Decision(trial=self.trial))
        found = self.state(**inputs)
        repair = find_repair_advice(self.host, found, verbose=verbose)
        blocks = build_why_screen(found, None, repair, verbose=verbose).to_blocks()
        return "\n".join(render_blocks(blocks, TerminalStyle()))


def list_commands(screen: str) -> list[str]:
    """Return what a screen says to run, in its order."""
    return re.findall(r"(?m)^Run: (.*)$", screen)
