"""The services of trialboot on a machine, and the records that they leave there."""

from typing import TypeVar

from tests.fakes.folder import folder_host
from tests.system.nspawn import Machine
from trialboot.core.status_enums import Outcome
from trialboot.core.trial.events import Judgement
from trialboot.core.verdict import Verdict
from trialboot.host import records
from trialboot.host.host import Host
from trialboot.records import verdict_records

Record = TypeVar("Record")


def host_of(machine: Machine) -> Host:
    """Return a `Host` for its files, those in /run too."""
    return folder_host(machine.inside())


def start(machine: Machine, worker: str) -> None:
    machine.run(("systemctl", "start", f"trialboot-{worker}.service"), timeout=900)


def load(machine: Machine, path: str, kind: type[Record]) -> Record:
    found = records.load(host_of(machine), path, kind)
    assert isinstance(found, kind), found
    return found


def judge(machine: Machine, outcome: Outcome, *reasons: str) -> None:
    """Leave a verdict on this boot, as the verify worker does."""
    host, verdict = host_of(machine), Verdict(outcome=outcome, reasons=reasons)
    judgement = Judgement(boot=machine.boot_id(), at=host.timestamp(), verdict=verdict)
    records.save(host, verdict_records.JUDGEMENT, judgement, mode=0o644)
