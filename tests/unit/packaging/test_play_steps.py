"""The parts of upgrade.yml that need no Ansible, on what trialboot, apt and dnf really print."""

import json
import os
import re
import signal
import subprocess
import time
from contextlib import suppress
from dataclasses import replace

import pytest
from ansible_collections.trialboot.nodes.plugins.plugin_utils import package_manager
from ansible_collections.trialboot.nodes.plugins.plugin_utils.errors import (
    StopError,
    UnreachableError,
)
from ansible_collections.trialboot.nodes.plugins.plugin_utils.node_state import (
    NodeState,
    parse_state,
)
from ansible_collections.trialboot.nodes.plugins.plugin_utils.reboot import reboot_until_judged
from ansible_collections.trialboot.nodes.plugins.plugin_utils.shell import Result, Shell

from tests.fakes.folder import write
from tests.programs import require_program
from trialboot.writers.apt_protection import format_apt_config

APT = """\
Remv libold1 [1.0-1]
Inst systemd [249.11-0ubuntu3.16] (249.11-0ubuntu3.17 Ubuntu:22.04/jammy-updates [amd64]) []
Inst linux-image-5.15.0-161-generic (5.15.0-161.171 Ubuntu:22.04/jammy-updates [amd64])
Conf systemd (249.11-0ubuntu3.17 Ubuntu:22.04/jammy-updates [amd64])
"""
DNF = """\

kernel-core.x86_64                 5.14.0-503.el9            baseos
python3.11.x86_64                  3.11.9-7.el9              appstream
a-name-that-is-too-long-for-its-column.noarch
                                   2:1.0-1.el9               appstream
Obsoleting Packages
grub2-tools.x86_64                 1:2.06-92.el9             baseos
    grub2-old.x86_64               1:2.06-70.el9             @baseos
"""
LOST_ROUTE = NodeState(
    phase="steady", outcome="worse", faults=("a route",), failed_checks=frozenset({"routes"})
)


def test_updates_of_apt_include_new_and_removed_packages():
    assert package_manager.parse_apt_simulation(APT) == {
        "libold1 (removed)": "",
        "linux-image-5.15.0-161-generic": "5.15.0-161.171",
        "systemd": "249.11-0ubuntu3.17",
    }


def test_updates_of_dnf_include_wrapped_lines_but_no_obsolete_package():
    assert package_manager.parse_dnf_updates(DNF) == {
        "a-name-that-is-too-long-for-its-column": "2:1.0-1.el9",
        "grub2-tools": "1:2.06-92.el9",
        "kernel-core": "5.14.0-503.el9",
        "python3.11": "3.11.9-7.el9",
    }


def test_real_apt_removes_only_the_kernels_that_nothing_needs(tmp_path):
    require_program("apt-get")
    images = [f"linux-image-5.15.0-{number}-generic" for number in range(101, 106)]
    unneeded = (*images, "linux-headers-5.15.0-102", "open-iscsi", "linux-firmware")
    installed = "Status: install ok installed\nArchitecture: all\n"
    rows = [f"Package: {name}\n{installed}Version: {n}\n" for n, name in enumerate(unneeded)]
    rows.append(f"Package: linux-generic\n{installed}Version: 1\nDepends: {images[-1]}\n")
    write(tmp_path, "status", "\n".join(rows))
    automatic = "\n".join(f"Package: {name}\nAuto-Installed: 1\n" for name in unneeded)
    write(tmp_path, "var/lib/apt/extended_states", automatic)
    known_good = format_apt_config("5.15.0-101-generic").decode()
    settings = (
        f'Dir "{tmp_path}"; Dir::State::status "{tmp_path}/status"; APT::Get::Simulate "true";'
        'Dir::Cache::pkgcache ""; Dir::Cache::srcpkgcache "";'
        'APT::VersionedKernelPackages { "linux-.*"; };'
    )
    file = write(tmp_path, "apt.conf", f"{settings}\n{known_good}")

    def run(script):
        if script.startswith("test"):
            return Result(0, "", "")
        environment = {"PATH": os.environ["PATH"], "APT_CONFIG": str(file)}
        words = ("sh", "-c", script)
        done = subprocess.run(words, env=environment, capture_output=True, text=True, check=False)
        return Result(done.returncode, done.stdout, done.stderr)

    package_manager.install_updates(Shell(run, print, 0, 0), f"{tmp_path}/log")
    removed = re.findall(r"(?m)^Purg (\S+)", (tmp_path / "log").read_text())
    assert sorted(removed) == ["linux-headers-5.15.0-102", *images[1:3]]


def test_package_manager_finishes_although_its_login_is_hung_up(tmp_path):
    waits = f"touch {tmp_path}/begun; until [ -e {tmp_path}/go ]; do sleep 0.05; done"
    for name in ("apt-get", "dnf"):
        write(tmp_path, name, f"#!/bin/sh\n{waits}; echo finished\n").chmod(0o755)

    def hang_up(script):
        if not script.startswith("setsid"):
            return Result(0, "", "")
        path = {"PATH": f"{tmp_path}:/usr/bin:/bin"}
        shell = ("env", "--default-signal=HUP", "sh", "-c", script)  # also under nohup
        with subprocess.Popen(shell, env=path, start_new_session=True) as login:
            wait_for((tmp_path / "begun").exists)
            os.killpg(login.pid, signal.SIGHUP)
        raise UnreachableError

    with suppress(UnreachableError):
        package_manager.install_updates(Shell(hang_up, print, 0, 0), f"{tmp_path}/log")
    (tmp_path / "go").touch()
    wait_for(lambda: (tmp_path / "log").read_text() == "finished\n")


def wait_for(is_so):
    end = time.monotonic() + 30
    while not is_so():
        assert time.monotonic() < end
        time.sleep(0.05)


@pytest.mark.parametrize(
    ("state", "old_faults", "is_unharmed", "keeps_quorum"),
    [
        (NodeState(phase="steady", outcome="sound"), (), True, True),
        (NodeState(phase="steady", outcome="sound", is_damaged=True), (), False, True),
        (NodeState(phase="trial", outcome="sound"), (), False, False),
        (NodeState(phase="steady"), (), False, False),
        (LOST_ROUTE, ("a route",), True, True),
        (LOST_ROUTE, ("another route",), False, True),
        (replace(LOST_ROUTE, work_fails=True), ("a route",), False, False),
        (replace(LOST_ROUTE, outcome="unsure"), ("a route",), False, False),
        (replace(LOST_ROUTE, failed_checks=frozenset({"cluster"})), ("a route",), True, False),
        (replace(LOST_ROUTE, failed_checks=frozenset()), ("a route",), True, False),
    ],
)
def test_only_an_old_fault_of_a_working_node_is_passed(
    state, old_faults, is_unharmed, keeps_quorum
):
    assert (state.is_unharmed(old_faults), state.keeps_quorum) == (is_unharmed, keeps_quorum)


@pytest.mark.parametrize("text", ["", "[]", '{"error": "the daemon does not run"}'])
def test_output_without_a_state_gives_none(text):
    assert parse_state(text) is None


def test_verdict_from_before_a_package_run_does_not_count():
    found = {"phase": "steady", "verdict": {"outcome": "sound"}, "due_verdict": {"failing": []}}
    assert not parse_state(json.dumps(found)).works


@pytest.mark.parametrize(
    ("is_mere", "running", "goes_on"), [(True, "a", True), (False, "a", False), (True, "b", False)]
)
def test_play_goes_on_after_a_reboot_that_has_merely_lost_a_route(is_mere, running, goes_on):
    verdict = {"outcome": "worse", "reasons": ["a route"], "mere_loss": is_mere}
    found = {"phase": "steady", "verdict": verdict, "known_good": {"fingerprint": "a"}}
    state = parse_state(json.dumps(found | {"running": {"fingerprint": running}}))
    assert not state.is_unharmed(()), "after a package run the same loss stops the play"
    assert state.is_unharmed(state.harmless_faults_of_boot) is goes_on
    assert state.keeps_quorum is is_mere


def test_known_loss_is_named_and_stops_nothing():
    verdict = {"outcome": "sound", "known_losses": ["link: vlan7"]}
    state = parse_state(json.dumps({"phase": "steady", "verdict": verdict}))
    assert (state.is_unharmed(()), state.keeps_quorum) == (True, True)
    assert state.describe_verdict() == "sound, but it has lost link: vlan7"


def rebooting(*lives):
    """Return a node's shell, with what it was told and has said. Each life lasts for one look."""
    left, scripts, said = [("old", "steady", "6.1"), *lives], [], []

    def run(script):
        scripts.append(script)
        if "boot_id" in script and len(scripts) > 1 and len(left) > 1:
            left.pop(0)
        if script == "reboot" or left[0] is None:
            raise UnreachableError("timed out")
        boot, phase, kernel = left[0]
        state = {"phase": phase, "verdict": {"outcome": "sound"}, "candidate": {"release": "6.2"}}
        state |= {"running": {"release": kernel, "fingerprint": kernel}}
        state |= {"known_good": {"fingerprint": "6.1"}}
        return Result(
            0, f"{boot}\n{kernel or '6.1'}" if "boot_id" in script else json.dumps(state), ""
        )

    return Shell(run, said.append, patience=3, pause=0), scripts, said


def test_reboot_is_ordered_once_and_followed_through_a_panic():
    shell, scripts, said = rebooting(
        *(("old", "steady", "6.1"), None, ("new", "trial", "6.2"), ("new", "trial", "6.2")),
        *(None, None, ("third", "condemned", "6.1"), ("third", "recovered", "6.1")),
    )
    assert reboot_until_judged(shell, "reboot").phase == "recovered"
    assert said == ["has booted 6.2", "has booted 6.1", "has rolled back from 6.2 to 6.1"]
    assert scripts.count("reboot") == 1


def test_boot_whose_kernel_the_daemon_has_not_read_announces_no_further_rollback():
    shell, _, said = rebooting(
        *(None, ("third", "condemned", ""), ("third", "recovered", "6.1")),
    )
    reboot_until_judged(shell, "reboot")
    assert [line for line in said if "roll" in line] == ["has rolled back from 6.2 to 6.1"]


@pytest.mark.parametrize(
    ("life", "why"),
    [
        (None, "has not come back"),
        (("old", "steady", "6.1"), "has not rebooted"),
        (("new", "trial", "6.2"), "no verdict for an hour"),
    ],
)
def test_reboot_that_never_ends_is_explained(life, why):
    with pytest.raises(StopError, match=why):
        reboot_until_judged(rebooting(life)[0], "reboot")
