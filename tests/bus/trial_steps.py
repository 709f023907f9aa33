"""Brings the daemon on the private bus into a trial, and reads what it has left to do."""

from typing import Any

from tests.bus.conftest import APT, BOOT, GOOD, NEW, Machine, judgement, next_boot, wait_for
from tests.unit.core.trial.flat import flat_replace, flat_trial
from tests.unit.core.trial.samples import words
from trialboot.core.record_codec import parse_record
from trialboot.core.status_enums import Outcome, Phase
from trialboot.core.trial.state import Decision

EARNED = flat_trial(known_good=GOOD.boot_set, pinned=True)


def todo(call: dict[str, Any]) -> list[str]:
    """Return the actions that were on disk when a call was made, with their arguments."""
    return [words(action) for action in parse_record(Decision, call["decision"]).todo]


def on_trial(machine: Machine, outcome: Outcome) -> None:
    """Have the candidate of an armed trial run now, and be judged; an unsure one stays."""
    if outcome is Outcome.UNSURE:
        machine.write("/etc/trialboot/trialboot.d/stay.toml", 'verify.unsure = "stay"\n')
    machine.remembers(Decision(trial=flat_replace(EARNED, phase=Phase.ARMED, candidate=NEW)))
    machine.script(snapshot=[next_boot(NEW, NEW)], verify=[judgement(outcome, "eBPF is missing")])


def note(machine: Machine, at: int, event: str, *plan: str) -> None:
    """Leave a note as the hooks do, and wait until the daemon has taken it."""
    file = f"/var/lib/trialboot/spool/{at:013}-{at}-{event}.ev"
    packages = "".join(f"pkg={line}\n" for line in plan)
    chain = f"chain=900:sh {APT}:apt-get"
    machine.write(
        file, f"event={event}\nup={at}.00\nboot={BOOT}\npid={at}\n{chain}\n{packages}end\n"
    )
    wait_for("the note to be taken", lambda: not machine.host.exists(file))
    machine.ask("Status")
