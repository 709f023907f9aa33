"""The incident as a history: the machine decides, and the daemon's function remembers.

Boot sets, changes and reasons are those that a daemon wrote on a virtual machine
(`tests/unit/released/records`): a node was upgraded to a kernel that refuses its CNI's programs.
"""

from dataclasses import replace
from datetime import datetime, timedelta
from typing import Any, Final

from tests.fakes.folder import folder_host
from tests.unit.released.lives import FOLDER
from trialboot.core.basic_host_facts import BootId
from trialboot.core.status_enums import Outcome
from trialboot.core.trial.events import Booted, Event, Judgement, SnapshotTaken
from trialboot.core.trial.next_boot_summary import NextBoot
from trialboot.core.trial.state import Decision, Trial
from trialboot.core.trial.state_machine.transitions import step
from trialboot.core.trial.state_types import BootSetWithEntry
from trialboot.core.trial.trial_settings import TrialSettings
from trialboot.core.verdict import Check, CheckAnswer, Verdict
from trialboot.features.history.rules.boots import History, RunningBoot, update_history
from trialboot.host import records

GOOD_BOOT, BAD_BOOT, BACK_BOOT = map(
    BootId,
    (
        "a3423b77-63ff-4163-934a-145e7fc367b5",
        "1a7d7769-103e-4ff8-88cb-a9c41fcfbe90",
        "230b0a47-aa77-4d52-a929-486c98cad154",
    ),
)
SOUND: Final = Verdict(outcome=Outcome.SOUND, reasons=("all 13 checks passed",))
_CHECK_OF: Final = {
    "testcni.service": "units",
    "eBPF": "roles",
    "route": "routes",
    "no IPv4": "routes",
    "rule": "rules",
    "sysctl": "sysctls",
}
_EVIDENCE: Final = ("the kernel refused it", "module ")


def recorded(name: str, kind: Any) -> Any:
    """Give a record that 0.1.0 has left."""
    found = records.load(folder_host(FOLDER / "0.1.0"), f"/{name}.json", kind)
    assert isinstance(found, kind)
    return found


TRIAL: Final[Trial] = recorded("decision", Decision).trial
NEXT_BOOT: Final[NextBoot] = recorded("outlook", NextBoot)


def worse() -> Verdict:
    """Give the verdict on the candidate, with its checks."""
    told = TRIAL.condemned[-1].reasons
    reasons = tuple(line for line in told if not line.startswith(_EVIDENCE))
    checks = [Check(name="links", answer=CheckAnswer.PASS)]
    for name in dict.fromkeys(_CHECK_OF.values()):
        heads = tuple(head for head, check in _CHECK_OF.items() if check == name)
        lines = tuple(line for line in reasons if line.startswith(heads))
        checks.append(Check(name=name, answer=CheckAnswer.FAIL, reasons=lines))
    evidence = tuple(line for line in told if line.startswith(_EVIDENCE))
    return Verdict(
        outcome=Outcome.WORSE,
        reasons=reasons,
        checks=tuple(checks),
        evidence=evidence,
        refused_by_verifier=True,
    )


class Node:
    """A node whose daemon decides on events, and keeps its history."""

    def __init__(self) -> None:
        self.trial = Trial()
        self.history: History = ()
        self.boot, self.started, self.release = BootId(""), "", ""
        self.seconds: float | None = None
        self.next_boot: NextBoot | None = None
        self.policy = TrialSettings(armed=True)

    def tell(self, event: Event) -> None:
        self.trial = step(self.trial, event, self.policy).trial
        self.remember(event.at)

    def remember(self, at: str) -> None:
        now = RunningBoot(
            at=at,
            started=self.started,
            release=self.release,
            seconds=self.seconds,
            version="0.2.0",
            next_boot=self.next_boot,
        )
        self.history = update_history(self.history, self.trial, now)

    def start(self, boot: BootId, running: BootSetWithEntry, at: str) -> None:
        """Boot a boot set; the daemon learns of it 25 seconds later."""
        began = datetime.fromisoformat(at.replace("Z", "+00:00")) - timedelta(seconds=25)
        self.boot, self.started = boot, began.strftime("%Y-%m-%dT%H:%M:%SZ")
        self.release, self.seconds = running.boot_set.release, None
        self.tell(Booted(at=at, boot=boot, running=running, once_pending=False))

    def judge(self, verdict: Verdict, at: str, seconds: float | None = None) -> None:
        self.seconds = self.seconds or seconds
        self.tell(Judgement(boot=self.boot, at=at, verdict=verdict))


def incident() -> Node:
    """Play it: the known-good, the upgrade, the trial that fails, and the rollback."""
    node = Node()
    good, bad = TRIAL.running, TRIAL.candidate
    assert good is not None
    assert bad is not None
    wanted = replace(bad, summary=NEXT_BOOT.sentence)
    node.start(GOOD_BOOT, good, "2026-12-21T03:49:02Z")
    node.judge(SOUND, "2026-12-21T03:50:20Z", 104.2)
    node.next_boot = replace(NEXT_BOOT, wanted=wanted)
    node.tell(SnapshotTaken(at="2026-12-21T03:53:25Z", wanted=wanted))
    node.start(BAD_BOOT, bad, "2026-12-21T03:57:13Z")
    node.judge(worse(), "2026-12-21T03:58:33Z", 111.7)
    node.start(BACK_BOOT, good, "2026-12-21T04:01:17Z")
    node.judge(SOUND, "2026-12-21T04:01:53Z", 73.0)
    return node
