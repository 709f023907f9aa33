"""What leaves a trial that stands still, and what starts a daemon that waits for too long."""

from collections.abc import Callable
from dataclasses import dataclass, field, replace
from pathlib import Path

import pytest

from tests.unit.loaders.host_folder import OLD, SIMPLE, Node
from tests.unit.workers.standing import stand
from tests.unit.workers.standstill_systemd import REBOOT, Systemd, line_of
from trialboot.core.basic_host_facts import EntryId
from trialboot.host.host import Host
from trialboot.loaders.grub import Grub
from trialboot.workers import late_start, standstill

START_ANYWAY = "systemctl start --no-block --job-mode=ignore-dependencies trialbootd.service"
PERMISSION = "systemctl start --no-block trialboot-standstill.service"


@dataclass
class Standing:
    """A host on trial that came to a standstill, with a clock that is only counted."""

    node: Node
    systemd: Systemd
    waited: list[float] = field(default_factory=list)
    meanwhile: Callable[[], object] = lambda: None

    @property
    def host(self) -> Host:
        return replace(self.node.host, run=self.systemd, sleep=self._sleep)

    def _sleep(self, seconds: float) -> None:
        self.waited.append(seconds)
        self.meanwhile()

    def leave(self) -> list[str]:
        standstill.work(self.host)
        return self.systemd.done


@pytest.fixture
def standing(tmp_path: Path) -> Standing:
    """A candidate that has consumed its one-shot and came up in emergency mode."""
    node = stand(tmp_path)
    node.write("/proc/version", "Linux version 6.12.117-amd64 (x) (gcc) #1 SMP\n")
    node.write("/proc/cmdline", f"{line_of(node, SIMPLE)}\n")
    node.write("/proc/stat", "btime 1\n")
    node.write("/proc/uptime", "100.00 1.00\n")
    node.write("/proc/sys/kernel/random/boot_id", "b\n")
    node.write("/proc/sys/kernel/tainted", "0\n")
    return Standing(node, Systemd(node.mkconfig))


# --- leaving ------------------------------------------------------------------------------------


def test_stalled_trial_is_rebooted_after_warning_and_grace_period(
    standing: Standing, capsys: pytest.CaptureFixture[str]
) -> None:
    record = (standing.node.root / "var/lib/trialboot/decision.json").read_bytes()
    assert standing.leave() == [REBOOT]
    assert standing.waited == [standstill.GRACE]
    told = capsys.readouterr().out
    assert "in 60 s the machine reboots into the known-good" in told
    assert "systemctl stop trialboot-standstill.service" in told
    # Nothing is written: the known-good draws the conclusion.
    assert (standing.node.root / "var/lib/trialboot/decision.json").read_bytes() == record


def test_stalled_candidate_with_regenerated_initrd_and_menu_is_rebooted(
    standing: Standing,
) -> None:
    standing.node.write("/boot/initrd.img-6.12.117-amd64", "made anew")
    for file in ("boot/grub/grub.cfg", "proc/cmdline"):
        place = standing.node.root / file
        place.write_text(place.read_text().replace(" quiet panic=10", " panic=10"))
    assert standing.leave() == [REBOOT]


def test_disarm_during_grace_period_cancels_reboot(
    standing: Standing, capsys: pytest.CaptureFixture[str]
) -> None:
    standing.meanwhile = lambda: standing.node.write(
        "/etc/trialboot/trialboot.toml", 'mode = "observe"\n'
    )
    assert standing.leave() == []
    assert "no reboot: trialboot is not armed" in capsys.readouterr().out


CONFIGURATION = "/etc/trialboot/trialboot.toml"
RECORD = "/var/lib/trialboot/decision.json"
MENU = "/boot/grub/grub.cfg"
CHECK = "a file system check (e2fsck) is at work, and must not be cut off"
UPDATE = "an offline update is at work, and must not be cut off"

FILES: dict[str, tuple[dict[str, str | None], str]] = {
    "observe mode": ({CONFIGURATION: 'mode = "observe"\n'}, "trialboot is not armed"),
    "an odd configuration": ({CONFIGURATION: "mode =\n"}, "trialboot.toml"),
    "no record": ({RECORD: None}, "there is no record"),
    "an odd record": ({RECORD: "{"}, "the record cannot be read"),
    "no boot menu": ({MENU: None}, "the boot loader cannot be read"),
    "a password": ({"/run/systemd/ask-password/ask.x": "[Ask]\n"}, "a password is asked for"),
    "a file system check": (
        {
            "/proc/77/comm": "e2fsck\n",
            "/proc/77/status": "Name:\te2fsck\nState:\tR (running)\nNSpid:\t77\n",
        },
        CHECK,
    ),
}
"""What speaks against leaving a trial, by files: None for one that is gone."""

SYSTEMD = {
    "it had come up": ({"FinishTimestampMonotonic": "123"}, "this boot had come up"),
    # As while trialboot-boot-check.service waits for the verdict.
    "its target was reached": (
        {
            "ActiveEnterTimestampMonotonic default.target": "123",
            "FinishTimestampMonotonic": "0",
        },
        "this boot had come up",
    ),
    "the daemon runs": ({"ActiveState trialbootd.service": "active"}, "trialbootd runs"),
    # systemd.offline-updates(7): the target is reached once the update is done.
    "an offline update": ({"Job system-update.target": "7"}, UPDATE),
    "one that is done": ({"ActiveState system-update.target": "active"}, UPDATE),
}
"""The same, by what systemd says."""


def stays(standing: Standing, capsys: pytest.CaptureFixture[str], why: str) -> None:
    """Check that it does nothing, and says why."""
    assert standing.leave() == []
    assert standing.waited == []
    assert why in capsys.readouterr().out


@pytest.mark.parametrize(("files", "why"), FILES.values(), ids=FILES)
def test_no_reboot_if_host_is_unarmed_or_busy_or_its_state_is_unreadable(
    standing: Standing, capsys: pytest.CaptureFixture[str], files: dict[str, str | None], why: str
) -> None:
    for path, content in files.items():
        if content is None:
            standing.node.host.path(path).unlink()
        else:
            standing.node.write(path, content)
    stays(standing, capsys, why)


@pytest.mark.parametrize(("properties", "why"), SYSTEMD.values(), ids=SYSTEMD)
def test_no_reboot_if_boot_completed_or_offline_update_runs(
    standing: Standing, capsys: pytest.CaptureFixture[str], properties: dict[str, str], why: str
) -> None:
    standing.systemd.properties.update(properties)
    stays(standing, capsys, why)


def test_no_reboot_if_systemctl_fails(
    standing: Standing, capsys: pytest.CaptureFixture[str]
) -> None:
    standing.systemd.dead = True
    stays(standing, capsys, "exited with 1")


def test_no_reboot_unless_next_boot_is_the_intact_known_good(
    standing: Standing, capsys: pytest.CaptureFixture[str]
) -> None:
    grub, root = Grub(standing.node.host), standing.node.root
    grub.boot_once(EntryId(SIMPLE))
    stays(standing, capsys, "is to be booted once more")
    grub.clear_one_shot()
    (kernel,) = root.glob("boot/trialboot/*/vmlinuz")
    kernel.write_text("damaged")
    stays(standing, capsys, "the known-good is not whole")
    (root / "boot/grub/grubenv").unlink()
    (root / "boot/grub/grubenv").mkdir()
    stays(standing, capsys, "the boot loader cannot be read")


def test_no_reboot_unless_the_candidate_is_running(
    standing: Standing, capsys: pytest.CaptureFixture[str]
) -> None:
    """The known-good may end in emergency mode too, before it has drawn any conclusion."""
    standing.node.write("/proc/cmdline", f"{line_of(standing.node, SIMPLE)} nomodeset\n")
    stays(standing, capsys, "what runs is not known to be the candidate")
    standing.node.write("/proc/version", "Linux version 6.1.0-56-amd64 (x) (gcc) #1 SMP\n")
    standing.node.write("/proc/cmdline", f"{line_of(standing.node, OLD)}\n")
    stays(standing, capsys, f"«{OLD}» runs, which is not on trial")


# --- starting late ------------------------------------------------------------------------------


def late(standing: Standing, **properties: str) -> list[str]:
    names = {
        "daemon": "ActiveState trialbootd.service",
        "job": "Job trialbootd.service",
        "bus": "Job dbus.service",
        "load": "Job trialboot-load-test.service",
        "base": "ActiveState sysinit.target",
        "finished": "FinishTimestampMonotonic",
    }
    standing.systemd.properties = {names[key]: value for key, value in properties.items()}
    late_start.work(standing.host)
    return standing.systemd.done


def test_daemon_blocked_by_other_units_is_started_without_its_dependencies(
    standing: Standing,
) -> None:
    assert late(standing, daemon="inactive", job="12", base="active") == [START_ANYWAY]


@pytest.mark.parametrize(("uptime", "done"), [(299, []), (300, [START_ANYWAY])])
@pytest.mark.parametrize("unit", ["bus", "load"])
def test_local_unit_is_waited_for_five_minutes(standing, unit, uptime, done):
    standing.node.write("/proc/uptime", f"{uptime}.00 1.00\n")
    assert late(standing, daemon="inactive", job="12", base="active", **{unit: "7"}) == done


def test_late_start_timer_is_stopped_once_daemon_runs_without_a_trial(standing: Standing) -> None:
    standing.node.host.path(RECORD).unlink()
    asked = late(standing, daemon="active", job="", base="active")
    assert asked == ["systemctl stop --no-block trialboot-late-start.timer"]


@pytest.mark.parametrize(
    "properties",
    [
        # The operator stopped it, or it has died.
        {"daemon": "inactive", "job": "", "base": "active", "finished": "0"},
        # Its record is on a file system that is still waited for.
        {"daemon": "inactive", "job": "12", "base": "inactive", "finished": "0"},
    ],
)
def test_daemon_is_not_force_started_without_queued_job_or_before_sysinit(
    standing: Standing, properties: dict[str, str]
) -> None:
    assert late(standing, **properties) == []


@pytest.mark.parametrize("base", ["active", "inactive"])
def test_standstill_service_starts_if_boot_is_unfinished_after_30_minutes(
    standing: Standing, base: str
) -> None:
    standing.node.write("/proc/uptime", "1801.00 1.00\n")
    assert late(standing, daemon="failed", base=base, finished="0") == [PERMISSION]


@pytest.mark.parametrize("finished", ["123", ""])
def test_standstill_service_is_not_started_if_boot_state_is_finished_or_unknown(
    standing: Standing, finished: str
) -> None:
    standing.node.write("/proc/uptime", "1801.00 1.00\n")
    standing.systemd.dead = not finished
    if finished:
        assert late(standing, daemon="failed", base="active", finished=finished) == []
    else:
        late_start.work(standing.host)
        assert standing.systemd.done == []
