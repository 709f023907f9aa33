"""apt and dnf refuse to remove trialboot while only it keeps a failed kernel from booting."""

from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Final

import pytest

from tests.fakes.folder import folder_host
from tests.system import armed_grub, roots, rpms
from tests.system.armed_grub import KNOWN_GOOD, THEIRS, environment
from tests.system.conftest import OLDER, PACKAGE
from tests.system.nspawn import Machine
from tests.system.packages import STARTED_BY_BOOT, Installed, apt, units
from tests.unit.core.trial.flat import flat_trial
from tests.unit.core.trial.samples import GOOD, NEW, condemned
from trialboot import __version__
from trialboot.core.status_enums import Phase
from trialboot.core.trial.state import Decision
from trialboot.records import trial_records

REFUSAL: Final = "the removal is refused, because this host's own default"
FORCE: Final = "trialboot disarm --force"
CHECK: Final = "/usr/lib/python3/dist-packages/trialboot/workers/check_removal.py"


def roll_back(host: Installed, python: str = "python3") -> None:
    """Make a kept boot set GRUB's default, and store the record of a failed kernel."""
    armed_grub.furnish(host)
    armed_grub.arm(host, python)
    trial = flat_trial(
        phase=Phase.RECOVERED,
        known_good=GOOD.boot_set,
        pinned=True,
        candidate=NEW,
        condemned=(condemned(NEW),),
    )
    trial_records.save_decision(folder_host(host.place), Decision(trial=trial))
    host.write("/etc/trialboot/trialboot.toml", 'mode = "armed"\n')


def force(host: Installed, removal: Sequence[str]) -> str:
    """Force a removal in one shell, since each has its own /run. `disarm` finds no daemon."""
    return host.run("sh", "-c", f'{FORCE}; exec "$@"', "sh", *removal)


def assert_refused(result: tuple[int, str]) -> None:
    code, said = result
    assert code != 0, said
    assert REFUSAL in said
    assert FORCE in said


def test_apt_refuses_only_the_removal_and_only_until_it_is_forced(debian: Installed) -> None:
    roll_back(debian)
    packages = debian.run("dpkg-query", "--show")
    assert_refused(debian.try_run(*apt("purge", "--autoremove", "trialboot")))
    assert debian.run("dpkg-query", "--show") == packages
    assert (debian.state("trialboot"), debian.audit()) == (f"installed {__version__}", "")
    assert units(debian)["enabled"] == STARTED_BY_BOOT
    assert environment(debian)["saved_entry"] == KNOWN_GOOD

    debian.apt("install", "toy-a")
    debian.apt("install", "--allow-downgrades", OLDER)
    debian.apt("install", PACKAGE)
    debian.apt("install", "--reinstall", PACKAGE)

    assert "WARNING: this host's own default" in force(debian, apt("purge", "trialboot"))
    assert environment(debian)["saved_entry"] == THEIRS["saved_entry"]
    assert debian.audit() == ""


@pytest.mark.long
def test_refused_removal_stops_no_unit(debian: Installed, tmp_path: Path) -> None:
    roll_back(debian)
    watched = ("trialbootd.service", "trialboot-take.service", "trialboot-ask.service")
    starts = ("systemctl", "show", "--property=InvocationID,ActiveState", *watched)
    with Machine(debian.place, tmp_path) as machine:
        machine.wait_for(("ls", "/run/trialboot"), "outlook.json", timeout=120)
        before = machine.run(starts)
        assert before.count("ActiveState=active") == len(watched)
        said = machine.run(("sh", "-c", 'exec 2>&1; ! "$@"', "sh", *apt("remove", "trialboot")))
        assert REFUSAL in said
        assert machine.run(starts) == before
        machine.run(FORCE.split())
        machine.run(apt("remove", "trialboot"))


@pytest.mark.long
def test_broken_installation_can_be_removed(debian: Installed) -> None:
    roll_back(debian)
    debian.write(CHECK.replace("workers/check_removal", "report/disarm_warning"), "1 / 0\n")
    assert "could not be given back" in debian.apt("remove", "trialboot")


@pytest.mark.long
def test_refusal_after_the_first_check_leaves_the_package_installed(debian: Installed) -> None:
    roll_back(debian)
    debian.write(CHECK, "")
    assert_refused(debian.try_run(*apt("remove", "trialboot")))
    assert (debian.state("trialboot"), debian.audit()) == (f"installed {__version__}", "")


@pytest.fixture(params=list(rpms.DNF))
def rpm_host(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[rpms.RpmHost]:
    with roots.copy(roots.root(request.param), tmp_path / "host") as place:
        rpms.lay(place, request.param, rpms.our_package())
        host = rpms.RpmHost(place, request.param)
        host.dnf("install", "toy-system-1.0", "trialboot")
        yield host


@pytest.mark.long
def test_dnf_and_rpm_refuse_only_the_removal(rpm_host: rpms.RpmHost) -> None:
    host = rpm_host
    roll_back(host, "/usr/lib/trialboot/python/bin/python3")
    host.dnf("install", "linux-firmware")
    packages = host.rpm("-qa")
    assert_refused(host.try_run(*host.words("remove", "trialboot", "linux-firmware")))
    assert_refused(host.try_run("rpm", "--dbpath", rpms.DATABASE[host.suite], "-e", "trialboot"))
    assert host.rpm("-qa") == packages
    assert units(host)["enabled"] == STARTED_BY_BOOT
    assert environment(host)["saved_entry"] == KNOWN_GOOD
    host.dnf("reinstall", "trialboot")

    force(host, host.words("remove", "trialboot"))
    assert environment(host)["saved_entry"] == THEIRS["saved_entry"]
