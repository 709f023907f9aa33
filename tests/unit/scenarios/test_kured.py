"""What our values tell kured, asked period after period as kured asks it."""

import json
import os
import subprocess
import sys
from dataclasses import replace
from pathlib import Path

import pytest

from tests.fakes import kured, module_files
from tests.unit.core.trial.samples import SOUND
from tests.unit.scenarios.node import NEW
from tests.unit.scenarios.whole_nodes import armed_for_a_trial, rolled_back_and_still_wanted
from tests.unit.workers.debian_host import NEXT_BOOT
from trialboot.cli import commands_without_daemon
from trialboot.core.basic_host_facts import BootId
from trialboot.core.menus.grub import format_environment
from trialboot.core.menus.menu import KNOWN_GOOD
from trialboot.core.rollout.board import BoardMembership
from trialboot.core.status_enums import Phase
from trialboot.core.trial.events import Booted
from trialboot.core.trial.state_machine.transitions import step
from trialboot.core.trial.trial_settings import TrialSettings
from trialboot.host import records
from trialboot.records import fleet_records, trial_records
from trialboot.report import state_file

ROOT = Path(__file__).parents[3]
PERIODS = 3
PAUSES = 7
PROGRAMS = "usr/local/bin"
# The command line itself, on a node of files whose daemon answers with its state.
ON_FILES = f"""\
import sys
from pathlib import Path
sys.path[:0] = ["{ROOT}", "{ROOT}/agent"]
from tests.fakes.folder import folder_host
from trialboot.cli import commands
node = Path("NODE")
answer = lambda *_, **__: (node / "answer.json").read_text()
overrides = {{"sleep": lambda _: sys.exit({PAUSES})}} if "wait" in sys.argv else {{}}
sys.exit(commands.main(sys.argv[1:], folder_host(node, call=answer, **overrides)))
"""


@pytest.fixture(scope="module")
def sentinel():
    return kured.sentinel()


def run(words, programs, timeout=60):
    environment = {"PATH": f"{programs}:{os.environ['PATH']}"}
    done = subprocess.run(
        words, env=environment, capture_output=True, check=False, timeout=timeout
    )
    return done.returncode


def starts(programs):
    """Run the init container's command in the host's place; its first pause ends it."""
    code = run(kured.first_container(), programs)
    assert code in {0, PAUSES}
    return code == 0


def lay_program(folder, name, script, shell):
    (folder / name).write_text(f"#!{shell}\n{script}\n")
    (folder / name).chmod(0o755)


def play(sentinel, node, reboot):
    """Give the periods in which kured rebooted the node."""
    programs = node.root / PROGRAMS
    programs.mkdir(parents=True)
    lay_program(programs, "trialboot", ON_FILES.replace("NODE", str(node.root)), sys.executable)
    rebooted = []
    for period in range(PERIODS):
        state = commands_without_daemon.compute_state_without_daemon(node.host)
        state_file.write_state_and_login_message(node.host, state)
        (node.root / "answer.json").write_text(json.dumps(state))
        if run(sentinel, programs) == 0:
            rebooted.append(period)
            reboot(node)
    return rebooted


def boot_the_candidate(node):
    """Do what the boot loader does, and the daemon at its start."""
    node.write("/boot/grub/grubenv", format_environment({"saved_entry": KNOWN_GOOD}))
    node.boots(NEW, boot=NEXT_BOOT)
    booted = Booted(
        at="2026-01-02T13:00:00Z",
        boot=BootId(NEXT_BOOT),
        running=node.look().running,
        once_pending=False,
    )
    node.remember(
        step(trial_records.read_trial(node.host), booted, TrialSettings(armed=True)).trial
    )


def judge_sound(node):
    trial, running = trial_records.read_trial(node.host), node.look().running
    node.remember(replace(trial, boot=node.host.boot_id(), running=running, judged=SOUND))


needs_kmod = pytest.mark.skipif(
    not module_files.program("depmod"), reason="kmod is not installed: no kernel has its indexes"
)


@needs_kmod
def test_kured_reboots_armed_node_once_and_waits_during_trial(sentinel, tmp_path):
    node = armed_for_a_trial(tmp_path)
    assert play(sentinel, node, boot_the_candidate) == [0]
    assert trial_records.read_trial(node.host).phase is Phase.TRIAL
    # Its start would uncordon the node, and let the next one reboot.
    assert not starts(tmp_path / PROGRAMS)


@needs_kmod
def test_kured_does_not_reboot_rolled_back_node(sentinel, tmp_path):
    node = rolled_back_and_still_wanted(tmp_path)
    judge_sound(node)
    assert play(sentinel, node, lambda _: None) == []
    assert starts(tmp_path / PROGRAMS)


@needs_kmod
def test_node_waiting_for_fleet_is_not_rebooted_and_does_not_block_kured(sentinel, tmp_path):
    """Else kured's lock would stay with a node whose turn comes only after others."""
    node = armed_for_a_trial(tmp_path)
    judge_sound(node)
    records.save(node.host, fleet_records.MEMBERSHIP, BoardMembership(seen=True))
    assert play(sentinel, node, lambda _: None) == []
    assert starts(tmp_path / PROGRAMS)
