"""What late-start and standstill do about a trial whose daemon keeps failing."""

from dataclasses import dataclass, field, replace

import pytest

from tests.fakes.locks import held
from tests.unit.core.trial.flat import flat_replace
from tests.unit.loaders.host_folder import SIMPLE, Node
from tests.unit.workers.standing import stand
from tests.unit.workers.standstill_systemd import REBOOT, Systemd, line_of
from trialboot.core.errors import HostError
from trialboot.core.menus.menu import KNOWN_GOOD
from trialboot.core.status_enums import Phase
from trialboot.core.trial.actions import Reboot
from trialboot.core.trial.state import Decision
from trialboot.core.trial.state_types import Hold
from trialboot.records import trial_records
from trialboot.snapshot.boot_marker_files import reset_boot_markers, was_trial_abandoned
from trialboot.workers import late_start, standstill

ORDERLY = "RebootWithFlags"
START = "systemctl start --no-block trialboot-standstill.service"
STOP = "systemctl stop --no-block trialboot-late-start.timer"


@dataclass
class Candidate:
    """A trial that has been up for 46 minutes."""

    node: Node
    systemd: Systemd
    locks: list = field(default_factory=list)
    has_bus: bool = True
    during_grace: object = lambda: None

    @property
    def host(self):
        sleep = lambda _seconds: self.during_grace()  # noqa: E731  too short for a method
        return replace(self.node.host, run=self.systemd, call=self._call, sleep=sleep)

    def _call(self, *words, **_options):
        if not self.has_bus:
            raise HostError("no bus")
        return self.locks if words[3] == "ListInhibitors" else self.systemd.done.append(words[3])

    def daemon_is(self, state, restarts):
        shown = {"ActiveState": state, "NRestarts": str(restarts), "Result": "watchdog"}
        shown["ActiveEnterTimestampMonotonic"] = "2700000000"
        self.systemd.properties |= {f"{k} trialbootd.service": v for k, v in shown.items()}

    def record(self, *todo, **changes):
        trial = flat_replace(trial_records.read_trial(self.host), **changes)
        trial_records.save_decision(self.host, Decision(trial=trial, todo=todo))

    def run(self, worker):
        worker.work(self.host)
        return self.systemd.done


@pytest.fixture
def trial(tmp_path):
    node = stand(tmp_path)
    node.write("/proc/version", "Linux version 6.12.117-amd64 (x) (gcc) #1 SMP\n")
    node.write("/proc/cmdline", f"{line_of(node, SIMPLE)}\n")
    node.write("/proc/stat", "btime 1\n")
    node.write("/proc/uptime", "2760.00 1.00\n")
    node.write("/proc/sys/kernel/random/boot_id", "b\n")
    made = Candidate(node, Systemd(node.mkconfig, {"FinishTimestampMonotonic": "123"}))
    made.daemon_is("failed", 5)
    return made


@pytest.mark.parametrize(
    ("state", "restarts", "done"),
    [("failed", 5, [START]), ("active", 9, [START]), ("active", 0, []), ("inactive", 9, [])],
)
def test_timer_stays_and_starts_standstill_for_a_failing_daemon(trial, state, restarts, done):
    trial.daemon_is(state, restarts)
    assert trial.run(late_start) == done


def test_timer_stops_where_an_update_only_waits_for_its_reboot(trial):
    trial.daemon_is("active", 9)
    trial.record(boot="b", running=trial_records.read_trial(trial.host).candidate)
    assert trial.run(late_start) == [STOP]
    assert trial.run(standstill) == [STOP]


@pytest.mark.parametrize("state", ["failed", "active", "activating"])
def test_trial_is_shut_down_in_order_with_a_note_until_the_next_one_shot(trial, state, capsys):
    trial.daemon_is(state, 9)
    assert trial.run(standstill) == [ORDERLY]
    assert "systemctl stop trialboot-late-start.timer trialboot-sta" in capsys.readouterr().out
    assert was_trial_abandoned(trial.host)
    reset_boot_markers(trial.host)
    assert not was_trial_abandoned(trial.host)


def test_decided_rollback_is_carried_out(trial):
    trial.record(Reboot("worse", "b"), phase=Phase.CONDEMNED)
    assert trial.run(standstill) == [ORDERLY]


def test_known_good_is_not_rebooted_for_a_daemon_that_fails_there_too(trial, capsys):
    trial.node.write("/proc/cmdline", f"{line_of(trial.node, KNOWN_GOOD)}\n")
    assert trial.run(standstill) == []
    assert "the known-good runs" in capsys.readouterr().out


def test_reboot_is_forced_without_a_bus(trial):
    trial.has_bus = False
    assert trial.run(standstill) == [REBOOT]


def test_reboot_is_forced_if_the_system_has_not_come_up(trial):
    del trial.systemd.properties["FinishTimestampMonotonic"]
    assert trial.run(standstill) == [REBOOT]


def test_stalled_boot_is_reset_past_any_lock_and_not_blamed_on_the_daemon(trial):
    del trial.systemd.properties["FinishTimestampMonotonic"]
    trial.daemon_is("inactive", 0)
    trial.locks = [("shutdown", "fwupd", "it runs", "block", 0, 42)]
    assert trial.run(standstill) == [REBOOT]
    assert not was_trial_abandoned(trial.host)


def test_daemon_that_is_repaired_in_the_last_minute_keeps_its_trial(trial):
    trial.during_grace = lambda: trial.daemon_is("active", 0)
    assert trial.run(standstill) == []
    assert not was_trial_abandoned(trial.host)


@pytest.mark.parametrize(("until", "done"), [("", []), ("2001-01-01T00:00:00Z", [ORDERLY])])
def test_hold_keeps_the_trial_until_it_expires(trial, until, done):
    trial.record(hold=Hold(why="I am looking", at="2000-01-01T00:00:00Z", until=until))
    assert trial.run(standstill) == done


@pytest.mark.parametrize(("who", "done"), [("fwupd", []), ("backup", [ORDERLY])])
def test_only_the_lock_of_an_update_delays_the_reboot(trial, who, done):
    trial.locks = [("shutdown", who, "it runs", "block", 0, 42)]
    assert trial.run(standstill) == done


def test_locked_package_database_delays_the_reboot(trial):
    with held(trial.node.write("/var/lib/dpkg/lock-frontend", "")):
        assert trial.run(standstill) == []


@pytest.mark.parametrize("shown", ["ActiveState rescue.target", "Job emergency.target"])
def test_operator_in_rescue_mode_is_not_rebooted(trial, shown):
    trial.systemd.properties[shown] = "active"
    assert trial.run(standstill) == []
