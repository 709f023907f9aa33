"""A downgrade of either package takes the one-shot back, and leaves the known-good the default."""

from pathlib import Path

import pytest

from tests.fakes.folder import folder_host
from tests.system import armed_grub, roots, rpms
from tests.system.armed_grub import KNOWN_GOOD, environment
from tests.system.conftest import OLDER, PACKAGE
from tests.system.nspawn import Machine
from tests.system.packages import Installed, apt
from tests.system.service_checks import runs
from tests.unit.core.trial.flat import flat_trial
from tests.unit.core.trial.stalled_trial import GOOD, NEW
from tests.vm import command
from trialboot.core.basic_host_facts import EntryId
from trialboot.core.status_enums import Phase
from trialboot.core.trial.state import Decision, Trial
from trialboot.core.trial.state_types import BootSetWithEntry
from trialboot.records import trial_records

WARNING = "the older release may not be able to read this node's record"
OLDER_SPEC = """\
Name: trialboot
Version: 0.7.0
Release: 1
Summary: has none of today's files
License: none
BuildArch: noarch
%description
%files
"""


def arm(host: Installed, python: str = "python3") -> None:
    """Set GRUB as for a waiting update, and store the record that belongs to it."""
    armed_grub.furnish(host)
    armed_grub.arm(host, python)
    entry = environment(host)["next_entry"]
    candidate = BootSetWithEntry(entry=EntryId(entry), boot_set=NEW)
    trial = flat_trial(phase=Phase.ARMED, known_good=GOOD, pinned=True, candidate=candidate)
    trial_records.save_decision(folder_host(host.place), Decision(trial=trial))


def default_and_one_shot(host: Installed) -> tuple[str, bool]:
    found = environment(host)
    return found["saved_entry"], bool(found.get("next_entry"))


@pytest.mark.parametrize(
    ("file", "is_older"), [(OLDER, True), pytest.param(PACKAGE, False, marks=pytest.mark.long)]
)
def test_only_a_downgrade_of_the_deb_takes_the_one_shot_back(
    debian: Installed, file: str, *, is_older: bool
) -> None:
    arm(debian)
    assert (WARNING in debian.run("dpkg", "--install", file)) is is_older
    assert default_and_one_shot(debian) == (KNOWN_GOOD, not is_older)


@pytest.mark.long
def test_daemon_runs_again_after_a_downgrade_of_the_deb(debian: Installed, tmp_path: Path) -> None:
    trial_records.save_decision(folder_host(debian.place), Decision(trial=Trial()))
    with Machine(debian.place, tmp_path) as machine:
        assert "WARNING" not in machine.run(apt("install", "--allow-downgrades", OLDER))
        runs(machine)


@pytest.mark.long
@pytest.mark.parametrize("suite", list(rpms.DNF))
def test_only_a_downgrade_of_the_rpm_takes_the_one_shot_back(suite: str, tmp_path: Path) -> None:
    with roots.copy(roots.root(suite), tmp_path / "host") as place:
        rpms.lay(place, suite, rpms.our_package())
        host = rpms.RpmHost(place, suite)
        (tmp_path / "older.spec").write_text(OLDER_SPEC)
        defines = ("--define", f"_topdir {tmp_path}", "--define", f"_rpmdir {place}/root")
        command.output("rpmbuild", "-bb", "--quiet", *defines, tmp_path / "older.spec")
        host.dnf("install", "toy-system-1.0", "trialboot")
        arm(host, "/usr/lib/trialboot/python/bin/python3")
        assert "WARNING" not in host.dnf("reinstall", "trialboot")
        assert default_and_one_shot(host) == (KNOWN_GOOD, True)
        assert WARNING in host.dnf("downgrade", "/root/noarch/trialboot-0.7.0-1.noarch.rpm")
        assert default_and_one_shot(host) == (KNOWN_GOOD, False)
        assert "WARNING" not in host.dnf("upgrade", "trialboot")
