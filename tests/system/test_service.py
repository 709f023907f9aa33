"""The package under a real systemd: it runs, survives reboots and upgrades, and leaves cleanly."""

import json
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.fakes.folder import write
from tests.system import roots, toys
from tests.system.conftest import OLDER, PACKAGE
from tests.system.nspawn import Machine
from tests.system.packages import SPOOL, Installed, apt
from tests.system.service_checks import nothing_failed, runs, runs_after_a_mistake
from trialboot import __version__

STATUS = ("trialboot", "status", "--json")
SITE = "/etc/trialboot/trialboot.d/50-site.toml"


@pytest.fixture
def machine(fresh: Installed, tmp_path: Path) -> Iterator[Machine]:
    """A running machine in which our package is still to be installed."""
    with Machine(fresh.place, tmp_path) as booted:
        yield booted


@pytest.mark.parametrize("fresh", roots.EACH, indirect=True)
def test_daemon_runs_after_install_and_reboot_and_is_removed_by_purge(machine: Machine) -> None:
    said = machine.run(apt("install", PACKAGE))
    # A newer Python compiles our modules, too, without a word.
    assert "arning" not in said
    runs(machine)
    machine.reboot()
    runs(machine)
    at_work = ("--no-block", "--service-type=oneshot", "--unit=trialboot-any-worker")
    machine.run(("systemd-run", *at_work, "sleep", "600"))
    machine.run(apt("purge", "trialboot"))
    assert machine.run(("systemctl", "list-units", "--no-legend", "trialboot*")) == ""
    nothing_failed(machine)
    assert Installed(machine.place).traces() == []
    assert machine.run(("busctl", "list", "--no-legend")).count("trialboot") == 0
    machine.reboot()
    assert machine.run(("systemctl", "is-system-running")) == "running\n"


@pytest.mark.parametrize("fresh", roots.EACH, indirect=True)
def test_status_reflects_broken_package_and_mode_changes(
    machine: Machine,
) -> None:
    observes = "trialboot only observes; next: trialboot arm\n"
    assert observes in machine.run(apt("install", PACKAGE))

    # A package's script fails: no reboot before it is repaired.
    (machine.place / toys.FAIL[1:]).touch()
    machine.run(apt("install", "toy-fails"), fine=(100,))
    may_reboot = ("sh", "-c", "trialboot may-reboot; echo ended with $?")
    assert "ended with 1" in machine.wait_for(may_reboot, "toy-fails is half-configured: ")
    (machine.place / toys.FAIL[1:]).unlink()
    machine.run(("dpkg", "--configure", "-a"))
    machine.wait_for(STATUS, '"half_installed": []')

    # Somebody arms it by a drop-in, and makes a mistake there afterwards.
    write(machine.place, SITE, 'mode = "armed"\n')
    machine.run(("systemctl", "reload", "trialbootd"))
    machine.wait_for(STATUS, '"mode": "armed"')
    write(machine.place, SITE, 'mode = "armed"\n[verification]\n')
    assert "50-site.toml:2: unknown key: verification" in machine.run(("trialboot", "disarm"))
    machine.wait_for(STATUS, '"mode": "observe"')

    # The drop-in is the operator's, and outlives a purge.
    write(machine.place, SITE, 'mode = "armed"\n')
    machine.run(apt("purge", "trialboot"))
    # What this boot has loaded is remembered there.
    machine.run(("test", "-e", "/run/trialboot/state.json"))
    assert f"trialboot is armed, by {SITE}; " in machine.run(apt("install", PACKAGE))


def test_doctor_works_without_daemon_and_arm_fails_without_boot_loader(
    machine: Machine,
) -> None:
    machine.run(apt("install", PACKAGE))
    runs(machine)
    states = rows(machine)
    # What systemd and the bus answer here, and what the package has enabled.
    assert states["daemon"] == "fine"
    assert states["RuntimeWatchdogSec"] == "lowers the protection"
    assert states["boot-complete.target"] == "fine"
    assert states["boot loader"] == "blocks arming"
    refused = "trialboot arm; echo ended with $?"
    said = machine.run(("sh", "-c", f"{refused} 2>&1"))
    assert "ended with 74" in said
    assert 'mode = "observe"' in (machine.place / "etc/trialboot/trialboot.toml").read_text()
    page = ("cat", "/run/trialboot/metrics.prom")
    machine.wait_for(page, "\ntrialboot_may_reboot ")
    machine.run(("systemctl", "stop", "trialbootd.service"))
    assert rows(machine)["daemon"] == "lowers the protection"
    assert machine.run(("trialboot", "status")).startswith("NEEDS YOU: trialbootd does not run")
    assert "\ntrialboot_may_reboot " not in machine.run(page)
    assert "\ntrialboot_phase" in machine.run(page)


def rows(machine: Machine) -> dict[str, str]:
    found = json.loads(machine.run(("trialboot", "doctor", "--json")))
    return {row["subject"]: row["state"] for row in found["rows"]}


def test_daemon_and_config_edits_survive_package_upgrade(
    machine: Machine,
) -> None:
    machine.run(apt("install", OLDER))
    configuration = machine.place / "etc/trialboot/trialboot.toml"
    configuration.write_text(f"# The operator's.\n{configuration.read_text()}")
    runs(machine)
    said = machine.run(apt("install", PACKAGE))
    assert "Configuration file" not in said
    assert configuration.read_text().startswith("# The operator's.\n")
    assert Installed(machine.place).state("trialboot") == f"installed {__version__}"
    runs(machine)


def test_installing_firmware_prints_notice_and_is_logged_to_journal(
    machine: Machine,
) -> None:
    machine.run(apt("install", PACKAGE))
    runs(machine)
    assert "trialboot:" not in machine.run(apt("install", "toy-a"))
    said = machine.run(apt("install", "toy-firmware-usr"))
    assert said.splitlines()[-1].startswith("trialboot: ")
    count = f"ls -A /{SPOOL} | wc -l"
    machine.wait_for(("sh", "-c", f"echo left=$({count})"), "left=0\n")
    journal = ("journalctl", "--identifier=trialboot", "--output=cat", "--no-pager")
    machine.wait_for(journal, "install toy-firmware-usr")
    runs(machine)


def test_packagekit_install_runs_apt_hooks(machine: Machine) -> None:
    machine.run(apt("install", PACKAGE))
    machine.run(("systemctl", "stop", "trialbootd.service"))
    host = Installed(machine.place)
    host.notes()
    code, said = machine.try_run(("pkcon", "--noninteractive", "install", "toy-a"), timeout=90)
    assert code == 0, said
    assert host.state("toy-a") == "installed 2.0"
    notes = host.notes()
    assert (notes[0].event, notes[-1].event) == ("begin", "end")
    assert any("toy-a" in line for line in notes[0].packages)


# --- its configuration, and what it may write ---------------------------------------------------

RELOAD = ("sh", "-c", "systemctl reload trialbootd; echo ended with $?")
LOG = ("journalctl", "--no-pager", "--unit=trialbootd")


def make_a_mistake(machine: Machine) -> Path:
    """Install the package, and give it a drop-in that it refuses. A worker may then fail on it."""
    machine.run(apt("install", PACKAGE))
    runs(machine)
    return write(machine.place, SITE, 'mode = "ARMED"\n')


def test_reload_rejects_invalid_drop_in_and_applies_valid_drop_in(machine: Machine) -> None:
    drop_in = make_a_mistake(machine)
    assert "ended with 1" in machine.run(RELOAD)
    machine.wait_for(LOG, '50-site.toml:1: mode must be "observe" or "armed", not "ARMED"')
    runs_after_a_mistake(machine)
    drop_in.write_text('mode = "armed"\n')
    assert "ended with 0" in machine.run(RELOAD)
    machine.wait_for(STATUS, '"mode": "armed"')


def test_daemon_starts_after_config_fix_despite_repeated_failures(machine: Machine) -> None:
    """However often somebody has tried before: systemd stops what keeps dying for ten minutes."""
    drop_in = make_a_mistake(machine)
    for _ in range(7):
        said = machine.run(("sh", "-c", "systemctl restart trialbootd; echo ended with $?"))
        assert "ended with 1" in said
        machine.wait_for(("systemctl", "is-active", "trialbootd"), "failed")
    drop_in.unlink()
    machine.run(("systemctl", "start", "trialbootd"))
    runs_after_a_mistake(machine)
    # Nobody has to know that a worker is written in Python.
    names = machine.run(("journalctl", "--no-pager", "--output=short", "--unit=trialboot*"))
    assert "trialboot" in names
    assert "python3[" not in names


def test_orderly_restarts_never_reach_the_start_limit_but_crashes_do(
    debian: Installed, tmp_path: Path
) -> None:
    """needrestart restarts the daemon after each library that unattended-upgrades installs."""
    debian.write("/etc/systemd/system/trialbootd.service.d/a.conf", "[Service]\nRestartSec=0\n")
    show = ("systemctl", "show", "trialbootd.service")
    with Machine(debian.place, tmp_path) as machine:
        for _ in range(6):
            machine.run(("systemctl", "restart", "trialbootd.service"))
        for _ in range(5):
            machine.wait_for((*show, "-PSubState"), "running")
            pid = machine.run((*show, "-PMainPID")).strip()
            machine.run(("sh", "-c", f"kill -KILL {pid}; tail --pid={pid} -s 0.1 -f /dev/null"))
        machine.wait_for(LOG, "Start request repeated too quickly")
        assert machine.run((*show, "-PActiveState")) == "failed\n"


ASK = """\
[Service]
ExecStartPre=/usr/bin/python3 -I -c "from trialboot.host.host import Host; \\
    from trialboot.writers.reboot_required_file import set_reboot_required; \\
    set_reboot_required(Host())"
"""


def test_daemon_sandbox_allows_writing_reboot_required_file(machine: Machine) -> None:
    machine.run(apt("install", PACKAGE))
    runs(machine)
    write(machine.place, "/etc/systemd/system/trialbootd.service.d/ask.conf", ASK)
    machine.run(("systemctl", "daemon-reload"))
    machine.run(("systemctl", "restart", "trialbootd.service"))  # fails if no file can be made
    # Nothing waits for a reboot here, so it takes its wish back.
    machine.wait_for(("sh", "-c", "ls /run/reboot-required* || echo gone"), "gone")
    runs(machine)
