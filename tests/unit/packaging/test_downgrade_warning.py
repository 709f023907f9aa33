"""A downgrade warns of what the older release cannot continue, and never fails."""

import re
from dataclasses import replace
from pathlib import Path

import pytest

from tests.fakes.folder import folder_host
from tests.programs import require_program
from tests.unit.core.trial.flat import flat_trial
from tests.unit.packaging.scripts import DASH, ROOT, run, write_program
from tests.unit.report.states import AT, GOOD, condemned
from trialboot.core.trial.state import Decision, Trial
from trialboot.core.trial.values import Probation
from trialboot.core.update import Update
from trialboot.writers.store import trial_records

GUARDED = flat_trial(
    known_good=GOOD.boot_set,
    pinned=True,
    probation=Probation(blessed=GOOD, since=AT, guard=GOOD.entry),
)
FAILED = Trial(condemned=condemned())
UPDATED = Trial(running=replace(GOOD, update=Update(parts=("kernel 2",))))


@pytest.mark.parametrize(
    ("trial", "version", "warnings"),
    [
        (Trial(), "0.3.0", []),
        (GUARDED, "0.3.0", ["the known-good is on probation"]),
        (GUARDED, "0.4.0", []),
        (FAILED, "0.4.0", ["an update has failed here"]),
        (FAILED, "0.5.0", []),
        (FAILED, "0.10.0", []),
        (UPDATED, "0.6.0", ["the older release cannot read what an update has changed here"]),
        (UPDATED, "0.7.0", []),
    ],
)
def test_deb_and_rpm_warn_alike(
    tmp_path: Path, trial: Trial, version: str, warnings: list[str]
) -> None:
    require_program("dpkg")
    trial_records.save_decision(folder_host(tmp_path), Decision(trial=trial))
    deb = run(DASH, ROOT / "debian/trialboot.prerm", "upgrade", version, DPKG_ROOT=str(tmp_path))
    spec = (ROOT / "packaging/rpm/trialboot.spec").read_text(encoding="utf-8")
    preun = spec.partition("\n%preun\n")[2].partition('[ "$1" -eq 0 ] || exit 0')[0]
    write_program(tmp_path / "trialboot", f"echo trialboot {version}")
    script = preun.replace("/var/lib/", f"{tmp_path}/var/lib/")
    assert run(DASH, "-c", script, "preun", "1", PATH=f"{tmp_path}:/usr/bin:/bin") == deb
    assert (deb[0], re.findall(r"WARNING: ([^.,]*)", deb[2])) == (0, warnings)
