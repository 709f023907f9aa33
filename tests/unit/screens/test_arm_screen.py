"""The screen of `arm` on a server that was updated since its boot."""

from pathlib import Path

from tests.unit.recorded import compare
from tests.unit.scenarios.node import OLD
from tests.unit.screens.life import life
from tests.unit.screens.transcripts import run
from tests.unit.screens.verdicts import SOUND
from trialboot.core.protection.doctor_setting import DoctorSetting
from trialboot.writers.doctor_setting_files import drop_in_exists

ENABLED = (
    "emergency.target.wants/trialboot-standstill.service",
    "rescue.target.wants/trialboot-standstill.service",
    "sysinit.target.wants/trialboot-late-start.timer",
)


def test_arm_waits_for_the_fallback_and_lists_what_it_has_changed(
    tmp_path: Path, monkeypatch
) -> None:
    monkeypatch.setattr("os.geteuid", lambda: 0)
    node = life(tmp_path, arguments="")
    node.write("/etc/grub.d/09_trialboot", "").chmod(0o755)
    node.write("/sys/class/watchdog/watchdog0/identity", "iTCO_wdt\n")
    # Without a journal, the file system that holds this test's folder makes no difference.
    node.write("/proc/self/mountinfo", "1 0 8:2 / / rw - ext2 /dev/sda2 rw\n")
    for link in ENABLED:
        node.write(f"/etc/systemd/system/{link}", "")
    node.judge(SOUND)
    node.make_initrd(OLD, content="rebuilt")
    call = node._call

    def play_daemon(_seconds: float) -> None:
        node.mode = "armed"
        node.observe_changes()
        node.judge(SOUND)

    def play_systemd(*words, **options):
        is_fed = drop_in_exists(node.host, DoctorSetting.WATCHDOG)
        is_asked = words[-1] in {"RuntimeWatchdogUSec", "RebootWatchdogUSec"}
        return 60_000_000 * is_fed if is_asked else call(*words, **options)

    vars(node).update(_sleep=play_daemon, _call=play_systemd)
    compare(Path(__file__).with_name("doctor") / "arm.txt", run(node, "arm"))
    assert node.decision.trial.pinned
