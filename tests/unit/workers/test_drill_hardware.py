"""A drill waits for the hardware that its failure needs, and for the journal."""

from dataclasses import replace

import pytest

from tests.unit.workers.drill_host import make
from trialboot.core.errors import HostError
from trialboot.core.trial.state_types import DrillFault
from trialboot.workers import drill

WATCHDOG = "/sys/class/watchdog/watchdog0/state"


def test_panic_drill_runs_without_watchdog(tmp_path):
    made = make(tmp_path, DrillFault.PANIC)
    made.node.write(WATCHDOG, "inactive\n")
    with pytest.raises(HostError, match="the kernel did not panic"):  # that of a folder
        drill.work(made.host)


def test_hang_drill_waits_for_late_loading_watchdog_driver(tmp_path):
    made = make(tmp_path, DrillFault.HANG)
    made.node.write(WATCHDOG, "inactive\n")
    drill.work(replace(made.host, sleep=lambda _: made.node.write(WATCHDOG, "active\n")))
    assert made.text("sys/fs/cgroup/init.scope/cgroup.freeze") == "1"


def test_drill_is_skipped_if_running_kernel_cannot_be_identified(tmp_path, capsys):
    made = make(tmp_path, DrillFault.PANIC)
    made.node.write("/proc/version", "odd")
    drill.work(made.host)
    assert made.text("proc/sysrq-trigger") == ""
    assert "what runs is not known" in capsys.readouterr().out


def test_panic_drill_pauses_after_announcement_to_let_journal_flush(tmp_path, capsys):
    made, pauses = make(tmp_path, DrillFault.PANIC), []

    def sleep(seconds):
        is_announced = "this is a drill" in capsys.readouterr().out
        pauses.append((seconds, is_announced, made.text("proc/sysrq-trigger")))

    with pytest.raises(HostError, match="the kernel did not panic"):
        drill.work(replace(made.host, sleep=sleep))
    assert pauses == [(2.0, True, "")]
