"""The load test under a real systemd: its sandboxes let it load, and nothing of it stays."""

import os
import re
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest

from tests.bpf.objects import TOO_LARGE, build
from tests.fakes.folder import write
from tests.system.conftest import on_each_suite
from tests.system.nspawn import Machine
from tests.system.ours import host_of, judge, load, start
from tests.system.packages import Installed
from tests.unit.report.states import AT, next_boot
from trialboot.core.basic_host_facts import BootId, Unknown
from trialboot.core.status_enums import Outcome
from trialboot.core.trial.state import Trial
from trialboot.core.verdict import CheckAnswer
from trialboot.features.load_test import bpf_object_store
from trialboot.features.load_test.load_test import MANIFEST
from trialboot.features.load_test.rules.result import (
    Accepted,
    KeptBpfObject,
    KeptObjectsManifest,
    LoadTestResults,
    RefusedProgram,
    judge_load_test,
)
from trialboot.features.load_test.stored_load_test import RESULT
from trialboot.host import records
from trialboot.report.state_file import write_state_and_login_message
from trialboot.report.to_json import state_json as report

OTHER_KERNEL = "4.19.0-other"
CILIUM = "/run/cilium/state"
COMPILED = ("cilium", "large", "set_retval", "small_enough", "too_large")
# An agent with files that only it sees, and that only their owner may read; and its programs.
AGENT = """
mkdir -p /srv/calico/bpf
mv /srv/shipped.o /srv/calico/bpf/to_hep.o
cp /srv/calico/bpf/to_hep.o /srv/held.o
cp /srv/unused.o /srv/calico/bpf/unused.o
chmod 600 /srv/calico/bpf/*
chown -R nobody /srv/calico
cp /usr/bin/sleep /srv/calico-node
systemd-run --service-type=exec -p BindPaths=/srv/calico:/usr/lib/calico /srv/calico-node 7001
systemd-run --unit=programs --service-type=notify -p NotifyAccess=all python3 /srv/hold.py
"""
HOLD = """
import subprocess, time
from pathlib import Path
from trialboot.features.load_test import libbpf
library = libbpf.load_libbpf()
def hold(_):
    subprocess.run(["systemd-notify", "--ready"], check=True)
    time.sleep(7002)
library.bpf_object__close = hold
libbpf.try_load_object(Path("/srv/held.o").read_bytes(), "to_hep.o", library)
"""
# The folder of pins that a host has.
MOUNT_PINS = "mount -o remount,rw /sys; mkdir -p /sys/fs/bpf; mount -t bpf bpf /sys/fs/bpf"
KUBELET = "[Service]\nExecStart=sleep 7003\n[Install]\nWantedBy=multi-user.target\n"
PROCESSES = ("ps", "-eo", "args")


@pytest.fixture
def machine(debian: Installed, tmp_path: Path) -> Iterator[Machine]:
    """A running machine with our package in it, whose daemon does not run."""
    debian.run("systemctl", "mask", "trialbootd.service")
    # systemd-nspawn mounts one folder for each name, and deletes it when any such machine ends.
    with Machine(debian.place, tmp_path, may_bpf=True, name=f"node-{os.getpid()}") as booted:
        yield booted


def traces(machine: Machine) -> tuple[str, str, list[str]]:
    """Give what a load test could leave: mounts, pins, processes of ours."""
    processes = machine.run(PROCESSES).splitlines()
    return (
        machine.run(("cat", "/proc/1/mountinfo")),
        machine.run(("ls", "-A", "/sys/fs/bpf")),
        [line for line in processes if "trialboot" in line],
    )


def compile_objects(machine: Machine) -> None:
    for name in COMPILED:
        write(machine.inside(), f"{CILIUM}/{name}.o", build(name))


def comes_from_another_kernel(machine: Machine) -> None:
    """Let all that is kept have been taken by a kernel before this one, what is too large too."""
    before = load(machine, MANIFEST, KeptObjectsManifest)
    kept = (
        replace(one, control=Accepted()) if isinstance(one.control, RefusedProgram) else one
        for one in before.objects
    )
    other = replace(before, release=OTHER_KERNEL, version=OTHER_KERNEL, objects=tuple(kept))
    records.save(host_of(machine), MANIFEST, other)


@on_each_suite
def test_bpf_objects_and_load_results_are_saved_only_after_sound_verdict(
    machine: Machine,
) -> None:
    compile_objects(machine)
    judge(machine, Outcome.UNSURE)
    start(machine, "keep-objects")
    assert not host_of(machine).exists(MANIFEST)

    judge(machine, Outcome.SOUND)
    start(machine, "keep-objects")
    kept = load(machine, MANIFEST, KeptObjectsManifest)
    assert (kept.boot, kept.left_out) == (machine.boot_id(), ())
    controls = {Path(one.name).stem: one.control for one in kept.objects}
    assert controls.keys() == set(COMPILED)
    assert isinstance(controls["too_large"], RefusedProgram)
    assert re.search(TOO_LARGE, "\n".join(controls["too_large"].log))
    taken = {name: c for name, c in controls.items() if isinstance(c, Accepted)}
    assert {"cilium", "large", "small_enough"} <= taken.keys()
    assert all(program.verified_instructions for c in taken.values() for program in c.programs)
    probes = {probe.name: probe.result for probe in kept.probes}
    assert isinstance(probes["a tc program"], Accepted)
    # In a network namespace of its own, by a program of the host.
    assert isinstance(probes["MARK of ip6tables"], Accepted), probes["MARK of ip6tables"]


def test_shutdown_saves_bpf_objects_only_if_next_boot_may_differ(
    machine: Machine,
) -> None:
    compile_objects(machine)
    judge(machine, Outcome.SOUND)
    for upcoming, is_kept in ((next_boot(changes=()), False), (next_boot(), True)):
        view = report.StateFileInputs(at=AT, mode="observe", trial=Trial(), next_boot=upcoming)
        write_state_and_login_message(host_of(machine), report.build_state_json(view))
        machine.run(("systemctl", "restart", "trialboot-before-reboot.service"))
        assert host_of(machine).exists(MANIFEST) is is_kept
    assert machine.run(("systemctl", "--failed", "--no-legend")) == ""


@on_each_suite
def test_load_test_on_new_kernel_loads_all_kept_objects_and_cleans_up(
    machine: Machine,
) -> None:
    start(machine, "load-test")  # nothing is kept: it is not even run
    assert not host_of(machine).exists(RESULT)
    machine.run(("sh", "-exc", MOUNT_PINS))
    compile_objects(machine)
    before = traces(machine)
    judge(machine, Outcome.SOUND)
    start(machine, "keep-objects")
    start(machine, "load-test")
    why = load(machine, RESULT, LoadTestResults).not_needed
    assert why == "the kernel is the one that they were tried on"

    comes_from_another_kernel(machine)
    start(machine, "load-test")
    found = load(machine, RESULT, LoadTestResults)
    assert {Path(one.name).stem for one in found.objects} == set(COMPILED)
    check = judge_load_test(load(machine, MANIFEST, KeptObjectsManifest), found, machine.boot_id())
    assert (check.answer, check.conclusive) == (CheckAnswer.FAIL, True)
    (reason,) = (line for line in check.reasons if "too_large.o" in line)
    assert "program cil_too_large is refused" in reason
    assert re.search(TOO_LARGE, reason.partition(f"(E2BIG), {OTHER_KERNEL} accepted it: ")[2])
    assert not [note for note in check.notes if "was not tested" in note]

    assert traces(machine) == before
    assert machine.run(("systemctl", "--failed", "--no-legend")) == ""


def test_bpf_objects_in_agent_image_are_kept_only_if_in_use(
    machine: Machine,
) -> None:
    for name, content in {
        "shipped.o": build("cilium"), "unused.o": build("set_retval"), "hold.py": HOLD.encode(),
    }.items():  # fmt: skip
        write(machine.inside(), f"/srv/{name}", content)
    machine.run(("sh", "-exc", AGENT))
    judge(machine, Outcome.SOUND)
    start(machine, "keep-objects")
    kept = load(machine, MANIFEST, KeptObjectsManifest)
    (shipped,) = kept.objects
    assert (shipped.name, shipped.shipped) == ("calico-node:/usr/lib/calico/bpf/to_hep.o", True)
    assert "cil_from_test" in {program.name for program in shipped.used}
    assert kept.left_out == ("1 objects that the CNI does not use",)


@on_each_suite
def test_kubelet_starts_after_load_test_even_on_refusal_or_timeout(machine: Machine) -> None:
    # The verifier refuses this at its first instructions, however slow the CPU is.
    keep_from_another_kernel(machine, {"bpf_xdp.o": build("iproute2")})
    write(machine.inside(), "/etc/systemd/system/kubelet.service", KUBELET)
    machine.run(("systemctl", "enable", "kubelet.service"))
    # Its lock lies in /run, where there is none yet.
    machine.run(("update-alternatives", "--set", "ip6tables", "/usr/sbin/ip6tables-legacy"))

    machine.reboot()
    assert ended(machine) == ("success", True)
    found = load(machine, RESULT, LoadTestResults)
    refused = [one.name for one in found.objects if isinstance(one.result, RefusedProgram)]
    assert refused == ["bpf_xdp.o"], found.objects
    assert all(not isinstance(probe.result, Unknown) for probe in found.probes), found.probes

    # These keep the verifier busy for more than a second, however fast the CPU is.
    slow = {f"{more}.o": build("too_large") + bytes(more) for more in range(1, 7)}
    keep_from_another_kernel(machine, slow)
    late = "[Service]\nTimeoutStartSec=1s\n"
    write(machine.inside(), "/etc/systemd/system/trialboot-load-test.service.d/late.conf", late)
    machine.reboot()
    assert ended(machine) == ("timeout", True)
    assert not host_of(machine).exists(RESULT)
    assert "trialboot.workers" not in machine.run(PROCESSES)


def keep_from_another_kernel(machine: Machine, objects: dict[str, bytes]) -> None:
    """Store objects, by name, as kept and accepted under another kernel."""
    host, kept = host_of(machine), []
    for name, raw in objects.items():
        about = {"name": name, "size": len(raw), "shipped": False, "control": Accepted()}
        kept.append(KeptBpfObject(digest=bpf_object_store.store_object(host, raw), **about))
    other = {"release": OTHER_KERNEL, "version": OTHER_KERNEL, "seen": ""}
    records.save(
        host, MANIFEST, KeptObjectsManifest(boot=BootId("before"), objects=tuple(kept), **other)
    )


def ended(machine: Machine) -> tuple[str, bool]:
    """Tell how the load test ended, and whether the kubelet runs and was started after it."""
    machine.wait_for(("systemctl", "is-active", "kubelet.service"), "active")
    asked = (
        ("trialboot-load-test", "Result"),
        ("trialboot-load-test", "ExecMainExitTimestampMonotonic"),
        ("kubelet", "ExecMainStartTimestampMonotonic"),
    )
    result, over, began = (
        machine.run(("systemctl", "show", f"-P{name}", unit)).strip() for unit, name in asked
    )
    return result, 0 < int(over) <= int(began)
