"""The real daemon on a private bus: what it asks systemd and logind for, and in which order."""

import fcntl
import json
import shutil
import signal
import subprocess
import time
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from tests.bus.conftest import (
    APT,
    ARMED,
    AT,
    BOOT,
    GOOD,
    KEEP_OBJECTS,
    NEW,
    NODE,
    OBSERVE,
    OLDER,
    PIN,
    RENDER,
    SNAPSHOT,
    VERIFY,
    Machine,
    failing,
    judgement,
    next_boot,
    record,
    wait_for,
)
from tests.bus.trial_steps import EARNED, note, on_trial, todo
from tests.unit.core.trial.flat import flat_replace
from tests.unit.core.trial.samples import todo_of
from trialboot.core.basic_host_facts import BootId, Unknown
from trialboot.core.checks.no_baseline_reason import NoBaselineReason
from trialboot.core.errors import HostError
from trialboot.core.status_enums import NOT_LOOKED_AT, ChangeArea, Outcome, Phase
from trialboot.core.trial.actions import (
    BootOnce,
    ForgetOnce,
    Keep,
    PinKnownGood,
    Reboot,
    SecureRollback,
)
from trialboot.core.trial.desired_node_state import DesiredNodeState
from trialboot.core.trial.events import BootPartitionFull, Judgement
from trialboot.core.trial.execution.verdict_timing import SHORTEST_PAUSE
from trialboot.core.trial.state import Decision, Trial
from trialboot.core.trial.state_types import Failure
from trialboot.core.update.next_boot_change import Change
from trialboot.daemon.process import PROTECT
from trialboot.features.notify import queue
from trialboot.host import records
from trialboot.records import (
    next_and_past_boot_records,
    node_object_records,
    request_records,
    verdict_records,
)
from trialboot.records.worker_trouble import Trouble, worker_trouble_record

pytestmark = pytest.mark.bus

MARK = Failure(
    fingerprint=NEW.boot_set.fingerprint, release=NEW.boot_set.release, why="worse", at=AT
)
RECOVERED = flat_replace(EARNED, phase=Phase.RECOVERED, candidate=NEW, condemned=(MARK,))


def phase(call: dict[str, Any]) -> str:
    return str(call["decision"]["trial"]["phase"])


# --- life ---------------------------------------------------------------------------------------


def test_sd_notify_ready_is_sent_once_bus_name_and_state_file_exist(
    machine: Machine,
) -> None:
    machine.script(snapshot=[{"delay": 60.0}])
    machine.start()
    heard = wait_for("READY=1", lambda: len(machine.heard()) > 1 and machine.heard())
    assert heard == ["STATUS=steady: no trial runs", "READY=1"]
    assert machine.state()["phase"] == "steady"
    assert json.loads(machine.ask("Status"))["phase"] == "steady"


def test_sigterm_writes_state_file_and_exits_zero(machine: Machine) -> None:
    daemon = machine.runs()
    (machine.root / "run/trialboot/state.json").unlink()
    daemon.send_signal(signal.SIGTERM)
    assert machine.ends(daemon)[0] == 0
    assert machine.state()["verdict"]["outcome"] == "sound"
    with pytest.raises(HostError):
        machine.ask("Status")


def test_second_daemon_exits_with_hint_that_bus_name_is_taken(machine: Machine) -> None:
    machine.runs()
    code, said = machine.ends(machine.start())
    assert code == 74
    assert said.splitlines()[-1] == (
        "org.trialboot1 is taken: another trialbootd runs (systemctl status trialbootd)"
    )
    assert machine.ask("Status")


def test_unknown_config_key_exits_78_and_names_the_key(machine: Machine) -> None:
    machine.configure('moed = "armed"\n')
    code, said = machine.ends(machine.start())
    assert code == 78
    assert "/etc/trialboot/trialboot.toml:1: unknown key: moed; write mode" in said
    assert machine.calls() == []


def test_daemon_exits_nonzero_when_dbus_dies(machine: Machine) -> None:
    daemon = machine.runs()
    machine.bus_daemon.kill()
    assert machine.ends(daemon)[0] != 0


def test_failed_start_of_snapshot_unit_is_reported_and_retried(machine: Machine) -> None:
    machine.script(snapshot=[{"refuse": "Unit trialboot-snapshot.service not found."}])
    machine.start()
    wait_for("the trouble", lambda: machine.state()["trouble"])
    (told,) = machine.state()["trouble"]
    assert told.startswith("trialboot-snapshot.service: org.freedesktop.systemd1 StartUnit: Unit ")
    machine.script(snapshot=[next_boot()])
    machine.rests()  # the trouble is told before the next try has its time
    machine.later(301)
    wait_for("the snapshot", lambda: machine.state()["verdict"])
    wait_for("no trouble any more", lambda: not machine.state()["trouble"])


# --- a host at rest -----------------------------------------------------------------------------


def test_sound_first_boot_is_kept_and_pinned_as_known_good(machine: Machine) -> None:
    machine.runs()
    state = machine.state()
    assert state["known_good"]["release"] == "6.1-good"
    assert (state["phase"], state["pinned"], state["trouble"]) == ("steady", True, [])
    assert state["verdict"]["outcome"] == "sound"
    (pinned,) = machine.starts(PIN)
    assert todo(pinned) == ["Keep good", "PinKnownGood good", "uncordon"]
    assert machine.decision().todo == ()
    units = [call["unit"] for call in machine.calls() if call.get("unit") != RENDER]
    assert units == [SNAPSHOT, VERIFY, PIN, SNAPSHOT, PROTECT, KEEP_OBJECTS]


def test_may_reboot_says_no_until_first_verdict_if_next_boot_differs(machine: Machine) -> None:
    rows = (Change(area=ChangeArea.KERNEL, subject="release", before="6.1", after="6.2"),)
    machine.script(
        snapshot=[next_boot(GOOD, NEW, changes=rows)],
        verify=[{**judgement(Outcome.SOUND), "delay": 1.5}],
    )
    machine.runs_until(VERIFY)
    wait_for("the reason", lambda: "no trial" in str(machine.state()["may_reboot"]["reasons"]))
    wait_for("the trial", lambda: machine.state()["phase"] == "armed")
    machine.rests()
    assert machine.state()["may_reboot"]["reasons"] == []


def test_boot_duration_is_time_from_power_on_to_first_verdict(machine: Machine) -> None:
    machine.script(snapshot=[next_boot(Unknown("no /boot yet"), GOOD)])
    machine.runs()
    duration = 7.5 + 500  # as the firmware and /proc/uptime say
    assert machine.state()["boot_duration_seconds"] == duration
    machine.script(snapshot=[next_boot(GOOD, GOOD)])  # only now it is known what runs
    machine.write("/proc/uptime", "900.00 9.00\n")
    machine.ask("Verify")
    wait_for("that verdict, and one on the known boot", lambda: len(machine.starts(VERIFY)) == 3)
    machine.rests()
    assert machine.state()["boot_duration_seconds"] == duration


def apt_runs(machine: Machine, *plan: str) -> None:
    """Leave the notes of a whole run."""
    note(machine, 300, "begin", *plan)
    note(machine, 301, "end")


def test_boot_set_changed_by_package_run_is_armed(machine: Machine) -> None:
    machine.runs()
    machine.script(snapshot=[next_boot(GOOD, NEW)])
    note(machine, 300, "end")
    machine.later(6)
    wait_for("the arming", lambda: machine.state()["phase"] == "armed")
    armed = machine.starts(PIN)[-1]
    assert phase(armed) == "armed", "the decision is on disk before the loader is touched"
    assert todo(armed) == ["PinKnownGood good", "Keep new", "BootOnce entry-new"]
    assert machine.state()["candidate"]["release"] == "6.1-new"
    assert machine.state()["counters"]["transactions"] == 1
    assert machine.reboots() == []


def test_snapshot_is_deferred_until_package_run_ends(
    machine: Machine,
) -> None:
    machine.runs()
    before = len(machine.starts(SNAPSHOT))
    for number, event in enumerate(("begin", "dpkg-begin", "dpkg-end", "dpkg-end")):
        note(machine, 300 + number, event)
        machine.passes(20)
    assert len(machine.starts(SNAPSHOT)) == before
    assert machine.state()["may_reboot"]["reasons"] == ["a package run is under way (apt)"]
    note(machine, 309, "end")
    (why,) = machine.state()["may_reboot"]["reasons"]
    assert "not looked at yet" in why
    machine.later(6)
    wait_for("the verification", lambda: len(machine.starts(VERIFY)) > 1)
    machine.rests()
    units = [call["unit"] for call in machine.calls() if call.get("unit") in {SNAPSHOT, VERIFY}]
    assert units[-3:] == [SNAPSHOT, VERIFY, SNAPSHOT]
    assert len(machine.starts(SNAPSHOT)) == before + 2
    assert machine.state()["may_reboot"]["answer"] is True


def test_killed_package_run_still_triggers_snapshot(machine: Machine) -> None:
    machine.runs()
    before = len(machine.starts(SNAPSHOT))
    note(machine, 300, "begin")
    machine.passes(40)
    assert len(machine.starts(SNAPSHOT)) == before
    shutil.rmtree(machine.root / f"proc/{APT}")
    machine.later(31)
    machine.later(6)
    wait_for("the snapshot", lambda: len(machine.starts(SNAPSHOT)) > before)
    (run,) = machine.state()["transactions"]
    assert (run["state"], run["manager"]) == ("interrupted", "apt")


def test_notice_about_new_kernel_is_written_before_change_is_armed(
    machine: Machine,
) -> None:
    machine.runs()
    rows = (Change(area=ChangeArea.KERNEL, subject="release", before="6.1", after="6.2"),)
    machine.script(snapshot=[next_boot(GOOD, NEW, changes=rows, sentence="It is another kernel.")])
    before = len(machine.starts(SNAPSHOT))
    apt_runs(machine, "linux-image-6.2 - - none < 6.2 amd64 none /a.deb")
    wait_for("the notice", lambda: machine.host.exists("/run/trialboot/notice"))
    machine.rests()
    assert len(machine.starts(SNAPSHOT)) == before + 1
    assert machine.state()["phase"] == "steady"
    text = machine.host.read_text("/run/trialboot/notice")
    assert text.startswith("trialboot: It is another kernel.\n")
    assert machine.state()["next"]["outdated"] == NOT_LOOKED_AT, "it is no trial yet"
    machine.later(6)
    wait_for("the arming", lambda: machine.state()["phase"] == "armed")


def test_snapshot_requested_during_running_snapshot_runs_afterwards(machine: Machine) -> None:
    machine.runs()
    before = len(machine.starts(SNAPSHOT))
    machine.script(snapshot=[{**next_boot(GOOD, NEW), "delay": 2.0}])
    apt_runs(machine, "linux-image-6.2 - - none < 6.2 amd64 none /a.deb")
    wait_for("the look to tell", lambda: len(machine.starts(SNAPSHOT)) > before)
    machine.later(6)  # quiet has come, and the look to tell is still under way
    wait_for("the arming", lambda: machine.state()["phase"] == "armed")
    wait_for("the verification", lambda: len(machine.starts(VERIFY)) > 1)
    units = [call["unit"] for call in machine.calls() if call.get("unit") not in {RENDER, None}]
    looked = units.index(VERIFY, units.index(VERIFY) + 1)
    assert units[looked - 3 : looked] == [SNAPSHOT, SNAPSHOT, PIN]
    assert units[:looked].count(SNAPSHOT) == before + 2


def test_snapshot_taken_during_package_run_is_ignored(machine: Machine) -> None:
    machine.runs()
    machine.script(snapshot=[{**next_boot(GOOD, NEW, damage=("half-way",)), "delay": 1.0}])
    before = len(machine.starts(SNAPSHOT))
    machine.ask("Verify")
    wait_for("the snapshot", lambda: len(machine.starts(SNAPSHOT)) > before)
    note(machine, 300, "begin", "linux-image-6.2 - - none < 6.2 amd64 none /a.deb")
    wait_for("the word on it", lambda: "package run" in machine.state()["next"]["outdated"])
    machine.rests()
    time.sleep(1.2)
    machine.rests()
    assert machine.state()["phase"] == "steady"
    assert [todo(pin) for pin in machine.starts(PIN)] == [
        ["Keep good", "PinKnownGood good", "uncordon"]
    ]
    note(machine, 301, "end")
    machine.later(6)
    wait_for("the arming", lambda: machine.state()["phase"] == "armed")


def test_change_is_armed_even_if_snapshot_unit_first_fails_to_start(machine: Machine) -> None:
    machine.runs()
    machine.script(snapshot=[{"refuse": "no"}])
    apt_runs(machine, "linux-image-6.2 - - none < 6.2 amd64 none /a.deb")
    wait_for("the refusal", lambda: machine.state()["trouble"])
    machine.script(snapshot=[next_boot(GOOD, NEW)])
    machine.later(301)
    wait_for("the arming", lambda: machine.state()["phase"] == "armed")


def test_boot_files_written_by_pin_worker_do_not_trigger_snapshot(machine: Machine) -> None:
    (machine.root / "boot/grub").mkdir(parents=True)
    machine.script(pin=[{"files": {"/boot/grub/grubenv": "written"}}])
    machine.runs()
    before = len(machine.starts(SNAPSHOT))
    machine.passes(6)
    assert len(machine.starts(SNAPSHOT)) == before


def test_uncontrollable_boot_loader_forces_observe_mode(
    machine: Machine,
) -> None:
    machine.script(snapshot=[next_boot(GOOD, NEW, controlled=False)])
    machine.runs()
    assert (machine.starts(PIN), machine.state()["pinned"]) == ([], False)
    assert machine.state()["mode"] == "observe"
    assert machine.state()["trouble"][0].startswith("loader: armed by the configuration")


def test_corrupt_transactions_file_is_set_aside_and_reported(machine: Machine) -> None:
    machine.write("/var/lib/trialboot/transactions.json", "{")
    machine.runs()
    (told,) = machine.state()["trouble"]
    assert told.startswith("records: /var/lib/trialboot/transactions.json: ")
    assert "set aside as /var/lib/trialboot/transactions.json.unreadable-" in told


def test_editing_grub_cfg_by_hand_triggers_snapshot_after_quiet_period(
    machine: Machine,
) -> None:
    (machine.root / "boot/grub").mkdir(parents=True)
    machine.runs()
    before = len(machine.starts(SNAPSHOT))
    assert machine.state()["next"]["outdated"] == ""
    machine.write("/boot/grub/grub.cfg", "another menu")
    wait_for("the word on it", lambda: "not looked at" in machine.state()["next"]["outdated"])
    machine.rests()
    assert len(machine.starts(SNAPSHOT)) == before
    machine.later(6)
    wait_for("the snapshot", lambda: len(machine.starts(SNAPSHOT)) == before + 1)
    wait_for("its result", lambda: machine.state()["next"]["outdated"] == "")


# --- the network while no trial runs ------------------------------------------------------------

NETWORKD = "systemd-networkd.service"
JUDGED = 62
"""Seconds after a verification in which no service has another one begin."""


def settled(machine: Machine) -> None:
    """Have this boot judged, long enough ago."""
    machine.runs()
    machine.passes(JUDGED)
    assert len(machine.starts(VERIFY)) == 1


@pytest.mark.parametrize(("young", "pause"), [(200.0, 200), (1.0, 60), (900.0, 600), (0.0, 600)])
def test_verification_is_repeated_once_baseline_can_be_learned(
    machine: Machine, young: float, pause: int
) -> None:
    judged = judgement(Outcome.SOUND)
    judged["files"][verdict_records.UNLEARNED] = record(
        NoBaselineReason(why="its agents are young", seconds=young)
    )
    machine.script(verify=[judged])
    machine.runs()
    machine.passes(pause - 15)
    assert len(machine.starts(VERIFY)) == 1
    machine.later(16)
    wait_for("the verification", lambda: len(machine.starts(VERIFY)) == 2)


@pytest.mark.parametrize(("unit", "verifications"), [("frr.service", 2), ("cron.service", 1)])
def test_unit_restart_triggers_verification_only_if_unit_is_configured(
    machine: Machine, unit: str, verifications: int
) -> None:
    machine.configure(f'{ARMED}verify.units = ["frr.service"]\n')
    settled(machine)
    machine.restart(unit)
    machine.rests()
    machine.passes(11)
    assert len(machine.starts(VERIFY)) == verifications


def test_state_keeps_previous_verdict_while_verification_is_running(
    machine: Machine,
) -> None:
    settled(machine)
    assert machine.state()["verifying"] is False
    machine.script(verify=[{**judgement(Outcome.UNSURE), "delay": 1.0}])
    machine.ask("Verify")
    wait_for("the verification", lambda: machine.state()["verifying"])
    assert machine.state()["verdict"]["outcome"] == "sound"
    wait_for("its end", lambda: not machine.state()["verifying"])
    assert machine.state()["verdict"]["outcome"] == "unsure"


def test_verification_is_deferred_until_package_run_ends(machine: Machine) -> None:
    settled(machine)
    note(machine, 300, "begin")
    machine.restart(NETWORKD)
    machine.rests()
    machine.later(11)
    machine.ask("Verify")
    machine.later(601)  # the repeat is due as well
    machine.rests()
    assert len(machine.starts(VERIFY)) == 1
    note(machine, 301, "end")
    machine.rests()
    assert len(machine.starts(VERIFY)) == 1, "it may be one cycle of many"
    machine.later(6)
    wait_for("the verification", lambda: len(machine.starts(VERIFY)) == 2)
    machine.passes(31)
    assert len(machine.starts(VERIFY)) == 2, "all that asked meanwhile is answered by the one"


def test_trial_is_verified_even_during_package_run(machine: Machine) -> None:
    on_trial(machine, Outcome.UNSURE)
    machine.script(snapshot=[{**next_boot(NEW, NEW), "delay": 0.5}])
    machine.runs_until(SNAPSHOT)
    note(machine, 300, "begin")
    wait_for("the first verdict", lambda: machine.state()["verdict"])
    machine.rests()
    assert machine.state()["may_reboot"]["reasons"][0] == "a package run is under way (apt)"
    machine.script(verify=[judgement(Outcome.SOUND)])
    machine.later(601)
    wait_for("the second verdict", lambda: machine.state()["verdict"]["outcome"] == "sound")


@pytest.mark.parametrize("cordons", [True, False])
def test_worse_verdict_at_rest_cordons_if_configured_but_does_not_reboot(
    machine: Machine, *, cordons: bool
) -> None:
    machine.configure(f"{ARMED}verify.cordon_at_rest = {str(cordons).lower()}\n")
    settled(machine)
    machine.script(verify=[judgement(Outcome.WORSE, "10 rules are gone")])
    pins = len(machine.starts(PIN))
    note(machine, 300, "end")
    machine.later(6)
    wait_for("the verdict", lambda: machine.state()["verdict"]["outcome"] == "worse")
    machine.rests()
    assert machine.state()["cluster"]["cordon_wished"] is cordons
    found = node_object_records.load_desired_state(machine.host)
    assert isinstance(found, DesiredNodeState)
    assert (found.reason, found.condition, len(found.notices)) == ("NetworkWorse", "False", 1)
    assert (machine.state()["phase"], machine.reboots()) == ("steady", [])
    assert len(machine.starts(PIN)) == pins


# --- pre-checks, and a known-good that packages damage ------------------------------------------

LACKING = replace(NEW, objections=("ice is missing from the next kernel",))


def test_change_with_objection_is_armed_only_after_allow_command(
    machine: Machine,
) -> None:
    machine.script(snapshot=[next_boot(), next_boot(), next_boot(GOOD, LACKING)])
    machine.runs()
    note(machine, 300, "end")
    machine.later(6)
    wait_for("the refusal", lambda: machine.state()["refused"])
    machine.rests()
    assert machine.state()["phase"] == "steady"
    assert machine.state()["may_reboot"] == {
        "answer": False,
        "reasons": ["ice is missing from the next kernel"],
        "refusal": "other",
        "holds": {"next_boot": "ice is missing from the next kernel"},
        "drain_waits": [],
    }
    assert "It is not tried" in machine.host.read_text("/run/trialboot/motd")
    machine.ask("Allow")
    wait_for("the arming", lambda: machine.state()["phase"] == "armed")
    assert machine.state()["refused"] is None


def test_damaged_known_good_is_repaired(machine: Machine) -> None:
    machine.remembers(Decision(trial=EARNED))
    damaged = next_boot(damage=("/lib/modules/6.1-good lacks modules.dep",))
    machine.script(snapshot=[damaged, next_boot()])
    machine.runs_until(PIN)
    assert todo(machine.starts(PIN)[0]) == ["Repair good"]
    told = wait_for("the whole known-good", lambda: not machine.state()["trouble"])
    assert told


def test_snapshot_that_overlaps_the_first_pin_reports_no_damage(machine: Machine) -> None:
    half_written = {**next_boot(damage=("the boot set is not kept",)), "delay": 2.0}
    machine.script(
        snapshot=[next_boot(), half_written, next_boot()],
        verify=[{**judgement(Outcome.SOUND), "delay": 1.0}],
    )
    daemon = machine.runs_until(VERIFY)
    machine.ask("Look")
    wait_for("the repeated snapshot", lambda: len(machine.starts(SNAPSHOT)) > 2)
    machine.rests()
    assert [todo(pin)[0] for pin in machine.starts(PIN)] == ["Keep good"]
    assert "not whole" not in machine.said[daemon.pid].read_text()


def test_failure_to_repair_known_good_does_not_block_verdict(machine: Machine) -> None:
    machine.remembers(Decision(trial=EARNED))
    why = "/lib/modules/6.1-good lacks modules.dep"
    machine.script(snapshot=[next_boot(damage=(why,))], pin=[failing("pin", "no room")])
    machine.runs()
    assert machine.state()["verdict"]["outcome"] == "sound"
    assert machine.state()["trouble"][0].startswith("known-good: ")
    assert machine.state()["may_reboot"]["reasons"] == [f"the known-good is not whole: {why}"]
    assert machine.decision().todo == ()


CROWDED = BootPartitionFull(at=AT, fingerprint=OLDER.boot_set.fingerprint, why="3 MiB are free")


def test_previous_known_good_is_dropped_when_boot_partition_is_full(machine: Machine) -> None:
    machine.remembers(Decision(trial=flat_replace(EARNED, previous=OLDER.boot_set)))
    machine.script(snapshot=[next_boot(crowded=CROWDED)], pin=[failing("pin", "no menu")])
    machine.runs()
    assert todo(machine.starts(PIN)[0]) == ["Discard older"]
    assert machine.decision() == Decision(trial=machine.decision().trial), "it holds nothing up"
    assert machine.decision().trial.previous is None
    assert machine.state()["verdict"]["outcome"] == "sound"


def test_previous_known_good_is_kept_while_current_is_damaged(machine: Machine) -> None:
    machine.remembers(Decision(trial=flat_replace(EARNED, previous=OLDER.boot_set)))
    machine.script(snapshot=[next_boot(crowded=CROWDED, damage=("its kernel is gone",))])
    machine.runs()
    assert [todo(start) for start in machine.starts(PIN)[:1]] == [["Repair good"]]
    assert machine.decision().trial.previous == OLDER.boot_set


def test_daemon_processes_package_events_spooled_before_it_started(machine: Machine) -> None:
    machine.write("/var/lib/trialboot/spool/1.ev", "event=end\nend\n")
    machine.runs()
    assert machine.state()["counters"]["transactions"] == 1


def test_burst_of_state_changes_renders_metrics_at_most_twice(machine: Machine) -> None:
    machine.runs()
    machine.later(3)
    wait_for("the page", lambda: machine.starts(RENDER))
    machine.rests()
    assert len(machine.starts(RENDER)) <= 2


def test_metrics_are_refreshed_periodically_during_long_package_run(machine: Machine) -> None:
    """A package run that waits for an answer delays all else, for a night perhaps."""
    machine.runs()
    note(machine, 300, "begin")
    machine.passes(20)
    for _ in range(2):
        before = len(machine.starts(RENDER))
        machine.passes(1800)
        assert len(machine.starts(RENDER)) > before


# --- a trial ------------------------------------------------------------------------------------


def test_worse_verdict_reboots_once_after_decision_is_persisted(machine: Machine) -> None:
    on_trial(machine, Outcome.WORSE)
    machine.runs()
    (reboot,) = machine.reboots()
    assert phase(reboot) == "condemned"
    assert todo(reboot) == ["SecureRollback good", "Reboot boot-now"]
    assert reboot["flags"] == 1, "logind checks for locks, of root too"
    (secured,) = machine.starts(PIN)
    assert todo(secured) == ["SecureRollback good", "Reboot boot-now"]
    assert machine.state()["counters"] == {"reboots": 1, "condemned": 1}
    machine.ask("Verify")
    machine.rests()
    assert len(machine.starts(VERIFY)) == 2
    assert len(machine.reboots()) == 1


def test_verify_worker_error_after_deadline_gives_unsure_verdict(
    machine: Machine,
) -> None:
    on_trial(machine, Outcome.UNSURE)
    machine.script(verify=[failing("verify", "netlink: permission denied")])
    machine.write("/proc/uptime", "700.00 9.00\n")
    machine.runs()
    verdict = machine.state()["verdict"]
    assert verdict["outcome"] == "unsure"
    assert verdict["reasons"] == ["this boot was not judged: netlink: permission denied"]
    assert machine.state()["trouble"] == ["verify: netlink: permission denied"]
    assert machine.reboots() == []


def test_verify_worker_error_before_deadline_is_retried_within_trial(machine: Machine) -> None:
    machine.configure(f'{ARMED}verify.unsure = "roll-back"\n')
    on_trial(machine, Outcome.SOUND)
    wrong = failing("verify", "contract.toml: unknown key: routed", "ConfigError")
    machine.script(verify=[wrong, judgement(Outcome.SOUND)])
    machine.start()
    told = "verify: contract.toml: unknown key: routed"
    wait_for("the trouble", lambda: told in machine.state()["trouble"])
    machine.rests()
    assert (machine.state()["phase"], machine.reboots()) == ("trial", [])
    machine.later(SHORTEST_PAUSE)
    wait_for("the verdict", lambda: machine.state()["phase"] == "steady")
    assert machine.state()["trouble"] == []


@pytest.mark.parametrize(
    "units",
    [
        {"starting": ["logind"]},
        {"starting": ["shutdown.target"]},
        {"rescue.target": ["active", "active"]},
    ],
    ids=["soon", "down", "rescue"],
)
@pytest.mark.parametrize(
    "ends", [{"result": "canceled"}, judgement(Outcome.WORSE)], ids=["canceled", "worse"]
)
def test_verification_during_shutdown_is_discarded_if_canceled_or_worse(
    machine: Machine, ends: dict[str, Any], units: dict[str, list[str]]
) -> None:
    machine.configure(f'{ARMED}verify.unsure = "roll-back"\n')
    on_trial(machine, Outcome.WORSE)
    machine.script(verify=[ends, judgement(Outcome.SOUND)])
    machine.write("/units.json", json.dumps(units))
    machine.runs_until(VERIFY)
    machine.rests()
    assert (machine.state()["phase"], machine.state()["verdict"]) == ("trial", None)
    assert (machine.reboots(), machine.starts(PIN)) == ([], [])
    assert records.load(machine.host, verdict_records.JUDGEMENT, Judgement) is None, (
        "boot-check goes by it"
    )
    machine.write("/units.json", "{}")  # somebody called it off
    machine.later(SHORTEST_PAUSE)
    wait_for("the verdict", lambda: machine.state()["phase"] == "steady")


OFTEN_ENOUGH = "verify.repeat_seconds = 86400\n"
"""No verification comes by itself within a day."""


@pytest.mark.parametrize(
    "first",
    [failing("snapshot", "timed out"), next_boot(Unknown("no /boot yet"), NEW)],
    ids=["failed", "unknown"],
)
def test_worse_trial_is_rolled_back_even_if_first_snapshot_is_unusable(
    machine: Machine, first: dict[str, Any]
) -> None:
    machine.configure(f"{ARMED}{OFTEN_ENOUGH}")
    on_trial(machine, Outcome.WORSE)
    machine.script(snapshot=[first, next_boot(NEW, NEW)])
    machine.runs_until(VERIFY)
    machine.rests()
    machine.later(301)
    (reboot,) = wait_for("the reboot", machine.reboots)
    assert phase(machine.starts(VERIFY)[-1]) == "trial"
    assert phase(reboot) == "condemned"


def test_verification_is_redone_if_it_began_before_trial_was_detected(machine: Machine) -> None:
    """It began with the terms of a host at rest, and may have taken no baseline for none."""
    on_trial(machine, Outcome.SOUND)
    machine.script(
        snapshot=[failing("snapshot", "timed out"), next_boot(NEW, NEW)],
        verify=[{**judgement(Outcome.SOUND), "delay": 2.0}],
    )
    machine.runs_until(VERIFY)
    machine.later(301)
    wait_for("the trial", lambda: machine.state()["phase"] == "trial")
    wait_for("the blessing", lambda: machine.state()["counters"].get("blessed"))
    assert [phase(start) for start in machine.starts(VERIFY)] == ["armed", "trial"]


def test_verification_is_redone_if_it_began_before_daemon_restart(machine: Machine) -> None:
    on_trial(machine, Outcome.SOUND)
    machine.script(verify=[{**judgement(Outcome.SOUND), "delay": 2.0}])
    daemon = machine.runs_until(VERIFY)
    machine.kill(daemon)
    machine.start()
    wait_for("the blessing", lambda: machine.state()["counters"].get("blessed"))
    assert len(machine.starts(VERIFY)) == 2


def test_hanging_package_run_delays_rollback_but_not_trial_verdict(machine: Machine) -> None:
    on_trial(machine, Outcome.WORSE)
    machine.script(
        snapshot=[failing("snapshot", "timed out"), next_boot(NEW, NEW)],
        verify=[{**judgement(Outcome.WORSE), "delay": 1.0}],
    )
    machine.write("/var/lib/dpkg/lock-frontend", "")
    with (machine.root / "var/lib/dpkg/lock-frontend").open("w") as lock:
        fcntl.lockf(lock, fcntl.LOCK_EX)  # dpkg waits at the console for an answer
        machine.runs_until(VERIFY)
        note(machine, 300, "begin")
        told = "the reboot into the known-good waits: a package run is under way (apt)"
        wait_for("the rollback", lambda: told in str(machine.state()["trouble"]))
        assert machine.state()["phase"] == "condemned"
        assert machine.reboots() == []


def test_restart_in_observe_mode_unpins_even_if_old_pin_job_still_runs(
    machine: Machine,
) -> None:
    """To systemd a start of what is starting is that same job."""
    armed = flat_replace(EARNED, phase=Phase.ARMED, candidate=NEW, boot=BOOT, running=GOOD)
    pins = (PinKnownGood(GOOD.boot_set), Keep(NEW.boot_set, NEW.entry), BootOnce(NEW.entry))
    machine.remembers(Decision(trial=armed, todo=pins))
    machine.script(snapshot=[next_boot(GOOD, NEW)], pin=[{"delay": 3.0}])
    daemon = machine.runs_until(PIN)
    machine.kill(daemon)
    machine.configure(OBSERVE)
    machine.start()
    wait_for("given back", lambda: not machine.state()["pinned"])
    machine.rests()
    assert todo(machine.starts(PIN)[-1])[:2] == ["ForgetOnce", "Unpin"]


def test_first_verification_waits_for_system_startup_to_finish(machine: Machine) -> None:
    _is_starting(machine)
    assert machine.starts(VERIFY) == []
    machine.passes(15 - UPTIME)  # some seconds less than it takes: a busy machine is slow
    assert machine.starts(VERIFY) == []
    (machine.root / "starting").unlink()
    wait_for("the verdict", lambda: machine.state()["phase"] == "steady")
    machine.rests()
    assert len(machine.starts(VERIFY)) == 1


def test_hanging_system_startup_does_not_block_verdict(
    machine: Machine,
) -> None:
    _is_starting(machine)
    machine.later(20 - UPTIME)
    wait_for("the verdict", lambda: machine.state()["phase"] == "steady")


def test_verification_starts_even_though_startup_waits_for_boot_check_unit(
    machine: Machine,
) -> None:
    machine.write("/units.json", json.dumps({"starting": ["trialboot-boot-check.service"]}))
    _is_starting(machine)
    wait_for("the verdict", lambda: machine.state()["phase"] == "steady")


UPTIME = 5


def _is_starting(machine: Machine) -> None:
    on_trial(machine, Outcome.SOUND)
    machine.write("/proc/uptime", f"{UPTIME}.00 9.00\n")
    (machine.root / "starting").touch()
    machine.start()
    wait_for("what the first look shows", lambda: machine.state()["phase"] != "armed")
    machine.rests()


def test_candidate_is_blessed_if_sound_verdict_arrives_during_shutdown(machine: Machine) -> None:
    """Else the reboot would condemn it as one that went down before its verdict."""
    on_trial(machine, Outcome.SOUND)
    machine.write("/units.json", json.dumps({"starting": ["logind"]}))
    machine.runs()
    state = machine.state()
    assert (state["phase"], state["known_good"]["release"]) == ("steady", "6.1-new")
    assert (state["counters"], machine.reboots()) == ({"blessed": 1}, [])


def test_canceled_verification_is_reported_and_retried(machine: Machine) -> None:
    """The job that stops it ends «done»: that is not the end of its own."""
    machine.configure(f'{ARMED}verify.unsure = "roll-back"\n')
    on_trial(machine, Outcome.WORSE)
    machine.script(verify=[{"result": "canceled"}, judgement(Outcome.SOUND)])
    machine.start()
    told = "verify: the worker ended: canceled"
    wait_for("the trouble", lambda: told in machine.state()["trouble"])
    machine.rests()
    assert (machine.state()["phase"], machine.state()["verdict"]) == ("trial", None)
    machine.later(SHORTEST_PAUSE)
    wait_for("the verdict", lambda: machine.state()["phase"] == "steady")
    assert (machine.state()["trouble"], machine.reboots()) == ([], [])


def test_repeatedly_canceled_verification_gives_unsure_verdict(machine: Machine) -> None:
    on_trial(machine, Outcome.WORSE)
    machine.script(verify=[{"result": "canceled"}])
    machine.runs_until(VERIFY)
    machine.rests()
    machine.later(SHORTEST_PAUSE)
    verdict = wait_for("the verdict", lambda: machine.state()["verdict"])
    told = "this boot was not judged: the worker ended: canceled"
    assert (verdict["outcome"], verdict["reasons"]) == ("unsure", [told])


def test_canceled_pin_job_is_retried_with_same_actions(machine: Machine) -> None:
    """Its todo stays: else an armed candidate without a one-shot would be condemned untried."""
    machine.script(pin=[{"result": "canceled"}, {}])
    machine.runs()
    wanted = ["Keep good", "PinKnownGood good", "uncordon"]
    assert [todo(start) for start in machine.starts(PIN)] == [wanted, wanted]
    assert machine.state()["pinned"]


def test_failed_snapshot_is_reported_and_boot_is_still_verified(
    machine: Machine,
) -> None:
    machine.script(snapshot=[failing("snapshot", "no /boot")])
    machine.runs_until(VERIFY)
    wait_for("the trouble", lambda: "snapshot: no /boot" in machine.state()["trouble"])
    machine.script(snapshot=[next_boot()])

    def looked_again() -> bool:
        # A second snapshot follows the verification and may still fail: the clock runs on.
        machine.later(301)
        return not machine.state()["trouble"]

    wait_for("a later snapshot", looked_again)
    assert machine.state()["next"]["sentence"] == "The next boot changes nothing."


# --- observe mode -------------------------------------------------------------------------------


@pytest.mark.parametrize("outcome", Outcome)
def test_observe_mode_gives_verdict_without_pin_reboot_or_cordon(
    machine: Machine, outcome: Outcome
) -> None:
    machine.configure(OBSERVE)
    machine.script(snapshot=[next_boot(GOOD, NEW)], verify=[judgement(outcome)])
    machine.runs()
    machine.ask("Verify")
    machine.rests()
    assert machine.state()["mode"] == "observe"
    assert machine.state()["verdict"]["outcome"] == outcome
    assert (machine.starts(PIN), machine.reboots()) == ([], [])
    assert node_object_records.load_desired_state(machine.host) is None


def test_failing_trial_is_not_rolled_back_in_observe_mode(machine: Machine) -> None:
    on_trial(machine, Outcome.WORSE)
    machine.configure(OBSERVE)
    machine.runs()
    assert machine.reboots() == []
    assert [todo(call)[:2] for call in machine.starts(PIN)] == [
        ["ForgetOnce spent"],
        ["ForgetOnce", "Unpin"],
    ]
    assert (machine.state()["phase"], machine.state()["pinned"]) == ("steady", False)


@pytest.mark.parametrize("text", ["", "# cut off\n"])
def test_host_stays_armed_if_config_lacks_mode_setting(machine: Machine, text: str) -> None:
    machine.remembers(Decision(trial=EARNED))
    machine.configure(text)
    machine.script(snapshot=[next_boot(GOOD, GOOD)])
    daemon = machine.runs()
    assert (machine.state()["mode"], machine.state()["pinned"]) == ("armed", True)
    assert "mode armed\n" in machine.said[daemon.pid].read_text()
    assert "has no mode: this host stays armed" in machine.state()["trouble"][0]
    assert machine.starts(PIN) == []


def test_known_good_is_unpinned_if_next_boot_stays_unknown_for_a_day(machine: Machine) -> None:
    machine.remembers(Decision(trial=EARNED))
    machine.script(snapshot=[next_boot(GOOD, Unknown("GRUB_DEFAULT is odd"))])
    machine.runs()
    machine.passes(86000)
    assert machine.state()["pinned"] is True
    machine.later(500)
    wait_for("the release", lambda: not machine.state()["pinned"])
    assert [todo(call)[:2] for call in machine.starts(PIN)] == [["ForgetOnce", "Unpin"]]


HELD = "boot loader: it could not be given back to this host, and boots the known-good; "


@pytest.mark.parametrize(
    ("config", "refused", "why"),
    [
        (ARMED, failing("pin", "update-grub fails", "NotGivenBackError"), "update-grub fails"),
        (OBSERVE, failing("pin", "update-grub fails", "NotGivenBackError"), "update-grub fails"),
        (ARMED, {"result": "timeout"}, f"{PIN} ended: timeout"),
        (OBSERVE, {"result": "timeout"}, f"{PIN} ended: timeout"),
    ],
)
def test_failed_unpin_is_reported_and_retried_without_blocking_verdict(
    machine: Machine, config: str, refused: dict[str, Any], why: str
) -> None:
    machine.configure(config)
    machine.remembers(Decision(trial=EARNED))
    records.save(machine.host, next_and_past_boot_records.UNKNOWN_SINCE, AT)
    machine.script(snapshot=[next_boot(GOOD, Unknown("GRUB_DEFAULT is odd"))], pin=[refused])
    machine.runs()
    state = machine.state()
    assert (state["pinned"], state["verdict"]["outcome"]) == (True, "sound")
    (told,) = state["trouble"]
    assert told.startswith(HELD)
    assert told.endswith(f": {why}")
    assert machine.decision().todo == ()
    desired = node_object_records.load_desired_state(machine.host)
    assert isinstance(desired, DesiredNodeState)
    assert "6.1-good" in desired.message
    machine.script(pin=[{}])
    machine.later(3601)
    wait_for("the release", lambda: not machine.state()["pinned"])
    assert machine.state()["trouble"] == []


def test_daemon_takes_no_action_if_decision_is_corrupt_and_has_no_backup(machine: Machine) -> None:
    machine.write("/var/lib/trialboot/decision.json", "{")
    machine.script(snapshot=[next_boot(GOOD, NEW)], verify=[judgement(Outcome.WORSE)])
    machine.runs()
    assert (
        "it was set aside as /var/lib/trialboot/decision.json.unreadable-"
        in (machine.state()["report_only"])
    )
    assert (machine.starts(PIN), machine.reboots()) == ([], [])


def test_corrupt_decision_record_is_restored_from_backup(machine: Machine) -> None:
    machine.remembers(Decision(trial=EARNED))
    machine.write("/var/lib/trialboot/decision.json", "")
    machine.script(snapshot=[next_boot(GOOD, NEW)])
    machine.runs()
    assert (machine.state()["phase"], machine.state()["report_only"]) == ("armed", "")
    (told,) = machine.state()["trouble"]
    assert told.startswith("records: /var/lib/trialboot/decision.json: ")
    assert "; its copy took its place. Nothing else is lost: " in told


# --- what fails, and power cuts -----------------------------------------------------------------


def test_failed_pin_is_reported_and_retried(machine: Machine) -> None:
    machine.script(pin=[failing("pin", "needs 90 MiB, /boot has 3 MiB free")])
    machine.runs()
    assert machine.state()["trouble"] == [
        "decision: needs 90 MiB, /boot has 3 MiB free; tried again every 300 s"
    ]
    assert todo_of(machine.decision()) == "Keep good, PinKnownGood good, uncordon"
    tries = len(machine.starts(PIN))
    machine.script(pin=[{}])
    machine.later(301)
    wait_for("the rest", lambda: not machine.state()["trouble"])
    assert machine.decision().todo == ()
    assert len(machine.starts(PIN)) == tries + 1
    assert machine.state()["pinned"] is True


def test_candidate_stays_armed_if_host_rebooted_before_one_shot_was_set(
    machine: Machine,
) -> None:
    """The one-shot could not be set; the known-good was booted; now it can be set."""
    armed = flat_replace(EARNED, phase=Phase.ARMED, candidate=NEW, boot=BootId("boot-before"))
    machine.remembers(Decision(trial=armed, todo=(BootOnce(NEW.entry),)))
    machine.script(
        snapshot=[next_boot(GOOD, NEW), next_boot(GOOD, NEW, once=True)],
        pin=[failing("pin", "busy"), {}],
    )
    machine.runs()
    trial = machine.decision().trial
    assert (trial.phase, trial.condemned) == (Phase.ARMED, ())


def test_reboot_refused_by_logind_is_retried(machine: Machine) -> None:
    on_trial(machine, Outcome.WORSE)
    refused = {"refuse": "There's already a shutdown or sleep operation in progress"}
    machine.script(Reboot=[refused])
    machine.runs()
    assert "already a shutdown" in machine.state()["trouble"][0]
    assert todo_of(machine.decision()) == "SecureRollback good, Reboot boot-now"
    machine.script(Reboot=[{}])
    before = len(machine.reboots())
    machine.later(301)
    wait_for("the reboot", lambda: machine.reboots()[before:])
    assert len(machine.reboots()) == before + 1


def locked(machine: Machine, who: str) -> None:
    locks = [["shutdown:sleep", who, "work", "block", 0, 42], ["sleep", "x", "y", "block", 0, 7]]
    machine.write("/units.json", json.dumps({"locks": locks}))


def test_rollback_reports_inhibitor_lock_and_overrides_it_after_timeout(machine: Machine) -> None:
    on_trial(machine, Outcome.WORSE)
    locked(machine, "backup")
    machine.runs()
    told = "waits: backup (process 42) blocks it: work; tried again every 60 s"
    assert told in machine.state()["trouble"][0]
    assert machine.reboots() == []
    machine.passes(61)
    assert machine.reboots() == []
    machine.later(901)
    wait_for("the reboot", machine.reboots)
    assert machine.reboots()[0]["flags"] == 16, "past the locks"


def test_rollback_waits_if_apt_takes_inhibitor_lock_just_before_reboot(
    machine: Machine,
) -> None:
    on_trial(machine, Outcome.WORSE)
    locked(machine, "backup")
    machine.runs()
    begins = json.dumps({"locks": [["shutdown", "APT", "work", "block", 0, 42]]})
    machine.script(notify=[{"files": {"/units.json": begins}}])
    machine.write(f"{queue.FOLDER}/1.json", "{}")
    machine.passes(901)
    assert machine.reboots() == []
    assert "APT (process 42) blocks it" in machine.state()["trouble"][0]


def test_canceled_reboot_is_requested_again(machine: Machine) -> None:
    """Somebody cancels the shutdown, or it fails after a delay: the candidate still runs."""
    on_trial(machine, Outcome.WORSE)
    daemon = machine.runs()
    for _ in range(3):
        machine.passes(301)
    assert len(machine.reboots()) == 1, "it is on its way"
    assert machine.state()["trouble"] == []
    machine.write("/units.json", json.dumps({"called off": True}))
    machine.later(301)
    wait_for("the second call", lambda: machine.reboots()[1:])
    wait_for("the trouble", lambda: "was cancelled" in "".join(machine.state()["trouble"]))
    machine.kill(daemon)
    machine.start()
    wait_for("the call of the next daemon", lambda: machine.reboots()[2:])


def test_no_reboot_is_requested_during_shutdown(machine: Machine) -> None:
    """It may be powered off; the record has the rest for a next time, and drops it."""
    condemned = flat_replace(EARNED, phase=Phase.CONDEMNED, candidate=NEW, condemned=(MARK,))
    rest = (SecureRollback(GOOD.boot_set), Reboot("worse", BOOT))
    machine.remembers(Decision(trial=condemned, todo=rest))
    machine.write("/units.json", json.dumps({"starting": ["shutdown.target"]}))
    machine.start()
    wait_for("the check of the known-good", lambda: machine.state()["next"])
    machine.rests()
    assert (machine.reboots(), machine.state()["trouble"]) == ([], [])


def test_pending_rollback_of_earlier_boot_is_dropped(machine: Machine) -> None:
    """It could not be secured, and somebody has booted the known-good by hand."""
    gone = BootId("boot-before")
    condemned = flat_replace(
        EARNED, phase=Phase.CONDEMNED, candidate=NEW, condemned=(MARK,), boot=gone
    )
    rest = (SecureRollback(GOOD.boot_set), Reboot("worse", gone))
    machine.remembers(Decision(trial=condemned, todo=rest))
    machine.script(
        snapshot=[next_boot(GOOD, NEW)], pin=[failing("pin", "a restart would end on X")]
    )
    machine.runs()
    wait_for("the recovery", lambda: machine.state()["phase"] == "recovered")
    assert (machine.reboots(), machine.starts(PIN)) == ([], [])


def test_switch_to_observe_mode_stops_rollback_without_reload(
    machine: Machine,
) -> None:
    on_trial(machine, Outcome.WORSE)
    machine.script(pin=[{"delay": 1.5}])
    machine.runs_until(PIN)
    machine.configure(OBSERVE)
    wait_for("the end of the rollback", lambda: machine.state()["delayed_handback"])
    assert machine.state()["mode"] == "observe"
    assert machine.reboots() == []


@pytest.mark.parametrize("ask", ["Reload", "SIGTERM"])
def test_disarm_or_sigterm_during_rollback_preparation_prevents_reboot(
    machine: Machine, ask: str
) -> None:
    on_trial(machine, Outcome.WORSE)
    machine.script(pin=[{"delay": 1.5}])
    daemon = machine.runs_until(PIN)
    if ask == "SIGTERM":
        daemon.send_signal(signal.SIGTERM)
        assert machine.ends(daemon)[0] == 0
        assert todo_of(machine.decision()) == "SecureRollback good, Reboot boot-now"
    else:  # what «trialboot disarm» does
        machine.configure(OBSERVE)
        machine.ask("Reload")
        wait_for("observe mode", lambda: machine.state()["mode"] == "observe")
        machine.rests()
    assert machine.reboots() == []


def test_rollback_does_not_reboot_unless_next_entry_is_known_good(machine: Machine) -> None:
    on_trial(machine, Outcome.WORSE)
    machine.script(pin=[failing("pin", "a restart would end on «entry-new»")])
    machine.runs()
    assert machine.reboots() == []
    assert todo_of(machine.decision()) == "SecureRollback good, Reboot boot-now"
    assert machine.state()["trouble"][0].startswith("decision: a restart would end on «entry-new»")
    machine.script(pin=[{}])
    machine.later(301)
    wait_for("the reboot", machine.reboots)


def test_rollback_uses_previous_known_good_if_current_is_damaged(machine: Machine) -> None:
    trial = flat_replace(EARNED, phase=Phase.ARMED, candidate=NEW, previous=OLDER.boot_set)
    machine.remembers(Decision(trial=trial))
    damaged = failing("pin", "vmlinuz has changed since it was kept", "VaultError")
    machine.script(
        snapshot=[next_boot(NEW, NEW)], verify=[judgement(Outcome.WORSE)], pin=[damaged, {}]
    )
    machine.start()
    (reboot,) = wait_for("the reboot", machine.reboots)
    assert reboot["decision"]["trial"]["known_good"]["release"] == "6.1-older"
    assert [todo(call) for call in machine.starts(PIN)] == [
        ["SecureRollback good", "Reboot boot-now"],
        ["PinKnownGood older", "cordon", "SecureRollback older", "Reboot boot-now"],
        ["SecureRollback older", "Reboot boot-now"],
    ]


def fill_disk(machine: Machine) -> list[Path]:
    """Let no record be written any more: a folder stands where each draft would."""
    state = machine.root / "var/lib/trialboot"
    drafts = [state / f".{name}.json.draft" for name in ("decision", "wish", "counters")]
    for draft in drafts:
        draft.mkdir()
    return drafts


def phase_on_disk(machine: Machine) -> str:
    stored = json.loads((machine.root / "var/lib/trialboot/decision.json").read_text())
    return str(stored["value"]["trial"]["phase"])


def test_full_disk_does_not_prevent_rollback(machine: Machine) -> None:
    on_trial(machine, Outcome.WORSE)
    ahead = DesiredNodeState(
        cordoned=True, reason="TrialAhead", message="m", condition="F", boot="b", at=AT
    )
    node_object_records.save_desired_state(machine.host, ahead)
    drafts = fill_disk(machine)
    daemon = machine.runs()
    (reboot,) = machine.reboots()
    assert phase(reboot) == "armed", "what is on disk is the record before"
    assert machine.decision().trial.phase is Phase.CONDEMNED, "and what runs is remembered in /run"
    assert any(why.startswith("disk: ") for why in machine.state()["trouble"])

    # The next boot is of the known-good; still nothing can be written: it ends there.
    machine.kill(daemon)
    shutil.rmtree(machine.root / "run/trialboot/unstored")
    (machine.root / "run/trialboot/state.json").unlink()
    machine.script(snapshot=[next_boot(GOOD, NEW)], verify=[judgement(Outcome.SOUND)])
    machine.start()
    wait_for("a verdict", lambda: machine.starts(VERIFY)[1:])
    machine.rests()
    assert len(machine.reboots()) == 1
    assert machine.decision().trial.phase is Phase.RECOVERED
    assert phase_on_disk(machine) == "armed"

    # Once there is room the record catches up, and arms nothing.
    for draft in drafts:
        draft.rmdir()
    machine.later(3600)
    wait_for("the record", lambda: phase_on_disk(machine) == "recovered")
    machine.rests()
    assert machine.decision().trial.condemned
    assert len(machine.reboots()) == 1


def test_unwritable_runtime_files_do_not_prevent_rollback(machine: Machine) -> None:
    on_trial(machine, Outcome.WORSE)
    for name in ("state.json", "motd", "notice"):
        (machine.root / f"run/trialboot/.{name}.draft").mkdir()
    machine.start()
    (reboot,) = wait_for("the reboot", machine.reboots)
    assert phase(reboot) == "condemned"
    assert machine.decision().trial.phase is Phase.CONDEMNED


def test_failure_to_start_pin_job_is_reported_instead_of_older_error(
    machine: Machine,
) -> None:
    """As where /boot cannot be mounted: the worker does not get as far as to forget it."""
    on_trial(machine, Outcome.WORSE)
    old = Trouble(kind="VaultError", why="vmlinuz has changed since it was kept")
    records.save(machine.host, worker_trouble_record("pin"), old)
    machine.script(pin=[{"result": "dependency"}])
    machine.start()
    wait_for("the trouble", lambda: machine.state()["trouble"])
    assert machine.state()["trouble"][0].startswith("decision: trialboot-pin.service ended: ")
    assert machine.decision().trial.known_good == GOOD.boot_set


# --- the operator -------------------------------------------------------------------------------


def test_status_method_returns_same_json_as_state_file(machine: Machine) -> None:
    machine.runs()
    answered, on_disk = json.loads(machine.ask("Status")), machine.state()
    assert answered.pop("at")
    assert on_disk.pop("at")
    assert answered == on_disk


def test_retry_command_is_stored_beside_pending_actions(machine: Machine) -> None:
    machine.remembers(Decision(trial=RECOVERED, todo=(ForgetOnce(),)))
    machine.script(snapshot=[next_boot(GOOD, NEW)], pin=[failing("pin", "read-only /boot")])
    machine.start()
    wait_for("the trouble", lambda: machine.state()["trouble"])
    machine.rests()
    machine.ask("Retry")
    machine.rests()
    assert (machine.state()["condemned"], machine.decision().todo) == ([], (ForgetOnce(),))
    machine.script(pin=[{}])
    machine.later(301)
    wait_for("the new trial", lambda: machine.state()["phase"] == "armed")
    assert machine.state()["condemned"] == []


def test_retry_of_one_boot_set_leaves_other_failures(machine: Machine) -> None:
    other = replace(MARK, fingerprint=OLDER.boot_set.fingerprint)
    machine.remembers(Decision(trial=replace(EARNED, condemned=(other, MARK))))
    machine.runs()
    machine.ask("RetryOne", MARK.fingerprint)
    assert machine.decision().trial.condemned == (other,)


def test_dbus_status_is_public_but_control_methods_require_root(machine: Machine) -> None:
    machine.remembers(Decision(trial=RECOVERED))
    machine.script(snapshot=[next_boot(GOOD, NEW)])
    machine.runs()
    assert send(machine, "Status").returncode == 0
    for member in ("Retry", "Verify", "Reload"):
        refused = send(machine, member)
        assert refused.returncode != 0
        assert "only root may" in refused.stderr
    machine.rests()
    assert machine.state()["phase"] == "recovered"


def send(machine: Machine, member: str) -> subprocess.CompletedProcess[str]:
    """Call as nobody."""
    return subprocess.run(
        [
            "dbus-send",
            f"--bus={machine.address}",
            "--print-reply",
            "--dest=org.trialboot1",
            "/org/trialboot1",
            f"org.trialboot1.Manager.{member}",
        ],
        user=65534,
        group=65534,
        extra_groups=[],
        capture_output=True,
        text=True,
        check=False,
    )


def test_retry_command_during_pin_job_is_kept_when_job_ends(
    machine: Machine,
) -> None:
    machine.remembers(Decision(trial=Trial(condemned=(MARK,))))
    machine.script(pin=[{"delay": 1.5}])
    machine.runs_until(PIN)
    machine.ask("Retry")
    wait_for("the known-good", lambda: machine.state()["pinned"] and not machine.decision().todo)
    machine.rests()
    told = [moment.text for moment in machine.decision().trial.story]
    assert told == [
        "6.1-good has passed and is the known-good",
        "retry: the operator lets what has failed be tried again",
    ]
    assert len(machine.starts(PIN)) == 1
    assert machine.state()["trouble"] == []


def test_reload_reports_invalid_config_and_keeps_previous_config(
    machine: Machine,
) -> None:
    machine.runs()
    machine.configure('mode = "on"\n')
    machine.ask("Reload")
    wait_for("the trouble", lambda: machine.state()["trouble"])
    assert machine.state()["trouble"][0].startswith("configuration: /etc/trialboot/")
    assert machine.state()["mode"] == "armed"
    machine.configure(OBSERVE)
    machine.ask("Reload")
    wait_for("the new mode", lambda: machine.state()["mode"] == "observe")
    machine.rests()
    assert machine.state()["trouble"] == []
    assert machine.state()["pinned"] is False


MISTAKE = f"{OBSERVE}[verifying]\n"


@pytest.mark.parametrize("runs", [True, False])
def test_unrelated_config_error_does_not_prevent_disarming(
    machine: Machine, *, runs: bool
) -> None:
    machine.remembers(Decision(trial=EARNED))
    if runs:
        machine.runs()
        machine.configure(MISTAKE)
        machine.ask("Reload")
    else:
        machine.configure(MISTAKE)
        machine.start()
    wait_for("the loader", lambda: machine.state()["pinned"] is False)
    assert machine.state()["mode"] == "observe"
    assert "unknown key: verifying" in machine.state()["trouble"][0]


@pytest.mark.parametrize("ask", ["Reload", "SIGHUP"])
def test_reloaded_mode_appears_in_state_without_waiting_for_snapshot(
    machine: Machine, ask: str
) -> None:
    daemon = machine.runs()
    machine.script(snapshot=[{"delay": 30}], verify=[{"delay": 30}])
    machine.configure(OBSERVE)
    if ask == "SIGHUP":
        daemon.send_signal(signal.SIGHUP)
    else:
        machine.ask("Reload")
    wait_for("the new mode", lambda: machine.state()["mode"] == "observe")


# --- the cluster --------------------------------------------------------------------------------


def test_desired_node_state_is_retried_until_delivered(machine: Machine) -> None:
    machine.configure(ARMED.replace("false", "true"))
    away = failing("node", "the API server did not answer")
    machine.script(node=[away, away, {"deliver": True}])
    daemon = machine.runs()
    wait_for("the first try", lambda: machine.starts(NODE))
    wait_for("the trouble", lambda: machine.state()["trouble"])
    assert machine.state()["cluster"]["waiting"] is True
    assert machine.state()["trouble"] == ["node: the API server did not answer"]
    for seconds in (6, 11):
        machine.passes(seconds)
    assert len(machine.starts(NODE)) == 3
    wait_for("the delivery", lambda: not machine.state()["cluster"]["waiting"])
    assert machine.state()["trouble"] == []
    assert machine.state()["cluster"]["cordoned"] is False
    machine.kill(daemon)
    machine.script(verify=[{"delay": 600.0}])  # a verdict would tell the cluster anew
    machine.start()
    wait_for("a look by the next daemon", lambda: len(machine.starts(NODE)) == 4)


def test_enabling_node_updates_starts_node_worker_without_new_verdict(machine: Machine) -> None:
    machine.runs()
    assert machine.starts(NODE) == []
    machine.script(node=[{"deliver": True}], verify=[{"delay": 600.0}])
    machine.configure(ARMED.replace("false", "true"))
    machine.ask("Reload")
    wait_for("the delivery", lambda: machine.starts(NODE))


def test_desired_node_state_of_earlier_boot_is_replaced(machine: Machine) -> None:
    machine.configure(ARMED.replace("false", "true"))
    desired = DesiredNodeState(
        cordoned=True, reason="TrialAhead", message="m", condition="F", boot="b", at=AT
    )
    node_object_records.save_desired_state(machine.host, desired)
    machine.script(node=[{"deliver": True}])
    machine.start()
    wait_for("the delivery", lambda: machine.state()["cluster"]["seen_at"])
    found = node_object_records.load_delivered_state(machine.host)
    assert isinstance(found, node_object_records.DeliveredNodeState)
    assert (found.desired.boot, found.cordoned) == (BOOT, False)


def test_node_worker_never_starts_when_node_updates_are_disabled(machine: Machine) -> None:
    machine.runs()
    machine.passes(400)
    assert machine.starts(NODE) == []
    assert isinstance(node_object_records.load_desired_state(machine.host), DesiredNodeState)
    assert machine.state()["cluster"]["waiting"] is False


def test_rollback_reason_reaches_api_server_before_reboot(
    machine: Machine,
) -> None:
    on_trial(machine, Outcome.WORSE)
    machine.configure(ARMED.replace("false", "true"))
    machine.script(node=[{"delay": 0.3, "deliver": True}])
    machine.runs()
    (reboot,) = machine.reboots()
    calls = machine.calls()
    assert NODE in {call.get("unit") for call in calls[: calls.index(reboot)]}
    found = node_object_records.load_desired_state(machine.host)
    assert isinstance(found, DesiredNodeState)
    assert (found.reason, node_object_records.is_desired_state_delivered(machine.host)) == (
        "TrialFailed",
        True,
    )
    wait_for(
        "the time of the order", lambda: records.load(machine.host, request_records.ORDERED, float)
    )


def test_unreachable_api_server_delays_rollback_only_briefly(machine: Machine) -> None:
    on_trial(machine, Outcome.WORSE)
    machine.configure(ARMED.replace("false", "true"))
    machine.script(node=[{"delay": 600.0}])
    machine.start()
    wait_for(
        "the last word",
        lambda: node_object_records.load_desired_state(machine.host) and machine.starts(NODE),
    )
    machine.rests()
    assert machine.reboots() == []
    machine.later(21)
    wait_for("the reboot", machine.reboots)
    machine.rests()
    assert len(machine.reboots()) == 1


def test_full_boot_store_cancels_arming_and_records_required_space(
    machine: Machine,
) -> None:
    machine.remembers(Decision(trial=EARNED))
    full = failing("pin", "no room", "VaultRoomError", place="/boot/trialboot", lacks=1 << 60)
    machine.script(snapshot=[next_boot(GOOD, NEW)], pin=[full, {}])
    machine.start()
    wait_for("the refusal", lambda: machine.decision().trial.lack)
    lack = machine.decision().trial.lack
    assert lack is not None
    assert (lack.why, lack.place) == ("no room", "/boot/trialboot")
    assert lack.enough > 1 << 60
    wait_for("the pin worker", lambda: len(machine.starts(PIN)) > 1)
    assert [todo(call) for call in machine.starts(PIN)[:2]] == [
        ["PinKnownGood good", "Keep new", "BootOnce entry-new"],
        ["ForgetOnce"],
    ]


def test_boot_store_space_error_is_cleared_in_observe_mode(machine: Machine) -> None:
    machine.script(pin=[failing("pin", "no room", "VaultRoomError")])
    machine.runs()
    assert machine.state()["trouble"] == ["vault: no room"]
    machine.configure(OBSERVE)
    machine.ask("Reload")
    wait_for("the new mode", lambda: machine.state()["mode"] == "observe")
    machine.rests()
    assert machine.state()["trouble"] == []


def test_sound_candidate_is_not_blessed_when_boot_store_is_full(
    machine: Machine,
) -> None:
    on_trial(machine, Outcome.SOUND)
    machine.script(pin=[failing("pin", "needs 90 MiB, /boot has 3 MiB free", "VaultRoomError")])
    machine.runs()
    state = machine.state()
    assert state["known_good"]["release"] == GOOD.boot_set.release
    assert (state["phase"], state["pinned"]) == ("steady", True)
    assert "vault: needs 90 MiB, /boot has 3 MiB free" in state["trouble"]
    assert "blessed" not in state["counters"]
