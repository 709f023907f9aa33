"""Services load no more than they need, and start no Python without work."""

import re
import shlex
import subprocess
import sys
from pathlib import Path
from types import ModuleType

import pytest

from tests.fakes.folder import folder_host, write
from tests.unit.core.trial.samples import LEAVING, STEADY, TRYING, WAITING
from trialboot.cli import kured
from trialboot.core.trial import state
from trialboot.core.trial.state import Decision, Trial
from trialboot.features.load_test.bpf_object_store import FOLDER
from trialboot.records import node_object_records, package_records
from trialboot.records.trial_records import save_decision
from trialboot.workers import prove, reach, verify, view_cluster

AGENT = Path(__file__).parents[3] / "agent"


@pytest.mark.parametrize("worker", [view_cluster, prove, reach])
def test_service_of_a_sample_does_not_load_the_trial(worker: ModuleType) -> None:
    code = f"import sys, {worker.__name__}; print(*sys.modules)"
    loaded = subprocess.check_output([sys.executable, "-c", code], cwd=AGENT, text=True).split()
    assert "trialboot.workers.service" in loaded
    assert "trialboot.core.trial.state" not in loaded


@pytest.mark.parametrize("worker", [verify, view_cluster, prove])
def test_worker_of_a_verification_loads_no_heavy_library_at_its_start(worker: ModuleType) -> None:
    code = f"import sys, {worker.__name__}; print(*sys.modules)"
    loaded = subprocess.check_output([sys.executable, "-c", code], cwd=AGENT, text=True).split()
    assert not {"asyncio", "dbus", "psutil", "pyroute2", "ssl", "yaml"} & {*loaded}


@pytest.mark.parametrize("module", [package_records, node_object_records, state])
def test_sentinel_does_not_load_what_it_seldom_or_never_reads(module: ModuleType) -> None:
    code = f"import sys, {kured.__name__}; print(*sys.modules)"
    loaded = subprocess.check_output([sys.executable, "-c", code], cwd=AGENT, text=True).split()
    assert module.__name__ not in loaded


def test_sentinel_of_an_idle_node_loads_nothing_heavy() -> None:
    code = "import sys, trialboot.cli; print(*sys.modules)"
    # Without site, which loads what the packages of this environment ask for.
    argv = [sys.executable, "-S", "-c", code]
    loaded = set(subprocess.check_output(argv, cwd=AGENT, text=True).split())
    assert "trialboot.cli.idle_sentinel" in loaded
    assert not loaded & {"argparse", "dataclasses", "dbus", "json", "pathlib", "traceback"}
    assert len([name for name in loaded if name.startswith("trialboot")]) <= 10


def setting(worker: str, key: str) -> str:
    unit = (AGENT.parent / f"systemd/trialboot-{worker}.service").read_text()
    (value,) = re.findall(rf"^{key}=(.*)", unit, re.MULTILINE)
    return str(value)


def test_load_test_needs_a_kept_object() -> None:
    assert setting("load-test", "ConditionDirectoryNotEmpty") == FOLDER


def run_late_start_condition(root: Path, active: int = 0, stop: int = 0) -> int:
    script = f'#!/bin/sh\n[ "$1" != stop ] || {{ : >"$0.stop"; exit {stop}; }}\nexit {active}\n'
    write(root, "systemctl", script).chmod(0o755)
    line = re.sub("/(var|run|proc)/", rf"{root}/\1/", setting("late-start", "ExecCondition"))
    words = shlex.split(line.replace("$$", "$"))
    return subprocess.call(words, env={"PATH": f"{root}:/usr/bin:/bin"})


@pytest.mark.parametrize(("active", "stop", "code"), [(0, 0, 1), (3, 0, 0), (0, 1, 0)])
def test_late_start_is_skipped_only_if_the_daemon_runs_and_the_timer_is_stopped(
    tmp_path: Path, active: int, stop: int, code: int
) -> None:
    save_decision(folder_host(tmp_path), Decision(trial=STEADY))
    assert run_late_start_condition(tmp_path, active, stop) == code


@pytest.mark.parametrize(("uptime", "code"), [(1799, 1), (1800, 0)])
@pytest.mark.parametrize("trial", [WAITING, TRYING, LEAVING])
def test_late_start_timer_stays_in_a_trial_and_starts_python_after_half_an_hour(
    tmp_path: Path, trial: Trial, uptime: int, code: int
) -> None:
    save_decision(folder_host(tmp_path), Decision(trial=trial))
    write(tmp_path, "proc/uptime", f"{uptime}.12 3.45\n")
    assert run_late_start_condition(tmp_path) == code
    assert not (tmp_path / "systemctl.stop").exists()
