"""Boots of an armed host under a real systemd, and what they leave: few of them come up."""

import json
import time
from collections.abc import Iterator
from contextlib import closing
from dataclasses import replace
from pathlib import Path

import pytest

from tests.fakes.folder import folder_host, write
from tests.system import roots
from tests.system.conftest import Lend
from tests.system.nspawn import Machine
from tests.unit.core.trial.flat import flat_replace
from tests.unit.workers.standing import stand
from trialboot.core.basic_host_facts import BootId
from trialboot.core.formats.kernel_command_line import normalize_command_line
from trialboot.core.menus.menu import KNOWN_GOOD
from trialboot.core.status_enums import Phase
from trialboot.core.trial.queries.boot_marker_evidence import find_maintenance_that_used_a_boot
from trialboot.core.trial.state import Decision, Trial
from trialboot.core.update.running_kernel import Kernel
from trialboot.host.host import Host
from trialboot.readers import kernel
from trialboot.records import trial_records
from trialboot.records.expected_boot_records import FORETOLD
from trialboot.snapshot.boot_marker_files import (
    MARKS,
    read_boot_markers,
    read_predicted_boot_entry,
)
from trialboot.workers.standstill import GRACE

UNITS = "etc/systemd/system"
# As after a failed check: the root is read-only, and nothing can be made in /tmp.
BROKEN = """\
[Unit]
DefaultDependencies=no
After=systemd-remount-fs.service
Before=local-fs.target
[Service]
Type=oneshot
ExecStart=/bin/sh -c "mount -o remount,bind,ro /; false"
"""
NEVER_ONLINE = """\
[Unit]
DefaultDependencies=no
Before=network-online.target
[Service]
Type=oneshot
ExecStart=/bin/sleep infinity
"""
# Ends after the first verification has begun.
SLOW = """\
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=/bin/sh -c "until systemctl is-active trialboot-verify | grep -x activating; do :; done"
"""
VERIFYING = ("systemctl", "show", "-PActiveState", "trialboot-verify.service")
SAID = ("journalctl", "--no-pager", "--output=cat", "--unit=trialboot-standstill.service")


@pytest.fixture
def machine(request: pytest.FixtureRequest, installed: Lend, tmp_path: Path) -> Iterator[Machine]:
    """A machine whose candidate has been booted once, still off."""
    suite = getattr(request, "param", "trixie")
    with roots.copy(installed(suite), tmp_path / "copy") as place:
        stand(place)
        with closing(Machine(place, tmp_path)) as made:
            yield made


def want(machine: Machine, name: str, text: str, *, by: str, kind: str = "wants") -> None:
    """Add a unit that a target pulls in."""
    units = machine.place / UNITS
    (units / name).write_text(text)
    (units / f"{by}.{kind}").mkdir(exist_ok=True)
    (units / f"{by}.{kind}" / name).symlink_to(f"../{name}")


def start_daemon_soon(machine: Machine) -> None:
    """Have the timer that starts a daemon which still waits run out after seconds."""
    drop_in = f"{UNITS}/trialboot-late-start.timer.d/soon.conf"
    write(machine.place, drop_in, "[Timer]\nOnBootSec=\nOnBootSec=8s\n")


def record(machine: Machine) -> Decision:
    found = trial_records.read_decision(folder_host(machine.place))
    assert isinstance(found, Decision)
    return found


def arm_what_runs(machine: Machine) -> None:
    """Have the candidate be known by the kernel that runs: a container has that of its host."""
    runs = kernel.read_running_kernel_info(Host())
    trial = record(machine).trial
    assert isinstance(runs, Kernel)
    assert trial.candidate
    boot_set = replace(
        trial.candidate.boot_set,
        release=runs.release,
        command_line=normalize_command_line(runs.command_line),
    )
    armed = flat_replace(trial, candidate=replace(trial.candidate, boot_set=boot_set))
    trial_records.save_decision(folder_host(machine.place), Decision(trial=armed))


@pytest.mark.parametrize("machine", ["trixie", "sid"], indirect=True)
def test_trial_in_emergency_mode_reboots_automatically(machine: Machine) -> None:
    want(machine, "broken.service", BROKEN, by="local-fs.target", kind="requires")
    arm_what_runs(machine)
    before = record(machine)
    began = time.monotonic()
    machine.start_in_vain()  # nothing else would reboot it, and no file can tell
    assert time.monotonic() - began > GRACE
    assert record(machine) == before


def test_manually_entered_rescue_mode_does_not_end_trial(machine: Machine) -> None:
    machine.start()
    on_trial = put_on_trial(machine)
    machine.run(("systemctl", "--no-block", "isolate", "rescue.target"))
    said = machine.wait_for(SAID, "trialboot does nothing")
    assert "this boot had come up: somebody asked for this mode" in said
    assert replace(record(machine).trial, story=(), next_unknown="") == on_trial


def test_daemon_starts_even_if_network_online_is_never_reached(machine: Machine) -> None:
    want(machine, "never-online.service", NEVER_ONLINE, by="network-online.target")
    start_daemon_soon(machine)
    machine.begin()
    machine.wait_for(("systemctl", "is-active", "sysinit.target"), "active")
    waiting = machine.run(("systemctl", "list-jobs", "--no-legend"))
    assert "trialbootd.service start waiting" in " ".join(waiting.split())
    machine.wait_for(("systemctl", "show", "-PActiveState", "trialbootd.service"), "active\n")
    machine.wait_for(("trialboot", "status", "--json"), '"phase"')
    assert "never-online.service" in machine.run(("systemctl", "list-jobs", "--no-legend"))


def test_verification_during_startup_does_not_block_default_target(
    machine: Machine,
) -> None:
    want(machine, "slow.service", SLOW, by="multi-user.target")
    machine.start()
    assert machine.run(VERIFYING) == "activating\n"
    assert machine.run(("systemctl", "is-active", "slow.service", "default.target")) == (
        "active\nactive\n"
    )
    # As docs/operations/checks.md says: systemd counts jobs, whosever they are. (The first
    # verification does not wait for the end of this start: a container has its host's uptime.)
    assert machine.try_run(("systemctl", "is-system-running"))[1] == "starting\n"


def test_soft_reboot_does_not_end_trial(machine: Machine) -> None:
    """The kernel stays, and with it the boot id: a trial neither ends nor begins."""
    machine.start()
    on_trial = put_on_trial(machine)
    machine.run(("systemctl", "--no-block", "soft-reboot"))
    machine.wait_for(("systemctl", "show", "-PSoftRebootsCount"), "1\n", timeout=60)
    _wait_until_it_has_looked(machine)
    assert replace(record(machine).trial, story=(), next_unknown="") == on_trial


def put_on_trial(machine: Machine) -> Trial:
    """Have the candidate be what runs; leave the machine in the midst of its verification."""
    machine.run(("systemctl", "stop", "trialbootd.service"))
    decision = record(machine)
    on_trial = flat_replace(
        decision.trial,
        phase=Phase.TRIAL,
        story=(),
        boot=machine.boot_id(),
        running=decision.trial.candidate,
        next_unknown="",  # a look may have come first or not
    )
    trial_records.save_decision(folder_host(machine.place), Decision(trial=on_trial))
    _forget_what_it_saw(machine)
    machine.run(("systemctl", "start", "trialbootd.service"))
    _wait_until_it_has_looked(machine)
    assert replace(record(machine).trial, story=(), next_unknown="") == on_trial
    _forget_what_it_saw(machine)
    machine.wait_for(VERIFYING, "activating")
    return on_trial


def _forget_what_it_saw(machine: Machine) -> None:
    (machine.place / "var/lib/trialboot/snapshot.json").unlink(missing_ok=True)


def _wait_until_it_has_looked(machine: Machine) -> None:
    machine.wait_for(("systemctl", "is-active", "trialbootd.service"), "active", timeout=60)
    machine.wait_for(("ls", "/var/lib/trialboot"), "snapshot.json", timeout=60)
    state = json.loads(machine.run(("trialboot", "status", "--json")))
    assert state["phase"] == "trial"


# --- each boot leaves a mark, and each shutdown a forecast ---------------------------------------

NOBODY = BootId("none of these boots")
on_bookworm = pytest.mark.parametrize("machine", ["bookworm"], indirect=True)


@on_bookworm
def test_boot_writes_mark_and_shutdown_records_predicted_next_entry(machine: Machine) -> None:
    host = folder_host(machine.place)
    machine.start()
    (mark,) = read_boot_markers(host, NOBODY)
    assert mark.boot == machine.boot_id()
    assert mark.needed_by == ""
    assert machine.run(("systemctl", "show", "-PResult", "trialboot-mark.service")) == "success\n"
    machine.reboot()
    foretold = read_predicted_boot_entry(host, NOBODY)
    assert foretold is not None
    assert (foretold.entry, foretold.once) == (KNOWN_GOOD, False)


@on_bookworm
def test_unarmed_host_writes_no_boot_mark(machine: Machine) -> None:
    (machine.place / MARKS.lstrip("/")).rmdir()
    machine.start()
    assert not (machine.place / MARKS.lstrip("/")).exists()
    assert not (machine.place / FORETOLD.lstrip("/")).exists()


# Longer than it takes until a boot that stands still is left: 8 s by the timer, and a minute.
SECONDS = 90
# Stands for PackageKit and «dnf system-upgrade», which install so: systemd.offline-updates(7).
UPDATE = f"""\
[Unit]
DefaultDependencies=no
Requires=sysinit.target
After=sysinit.target system-update-pre.target
Before=system-update.target
[Service]
Type=oneshot
ExecStart=/bin/rm /system-update
ExecStart=/bin/sh -c "for n in $(seq {SECONDS}); do echo package $n >/come-to; sleep 1; done"
ExecStart=/bin/sh -c "echo done >/come-to"
ExecStart=/bin/systemctl reboot
"""


@on_bookworm
def test_offline_update_is_not_interrupted_or_counted_as_failed_trial(machine: Machine) -> None:
    """A power cut had the candidate boot into it."""
    want(machine, "update.service", UPDATE, by="system-update.target")
    (machine.place / "system-update").symlink_to("var/lib/system-update")
    start_daemon_soon(machine)
    arm_what_runs(machine)
    machine.uptime = 7200.0
    machine.start_in_vain(timeout=300)
    assert (machine.place / "come-to").read_text() == "done\n"
    trial = record(machine).trial
    assert trial.phase is Phase.ARMED
    assert trial.condemned == ()
    assert (
        find_maintenance_that_used_a_boot(read_boot_markers(folder_host(machine.place), NOBODY))
        == "an offline update"
    )
