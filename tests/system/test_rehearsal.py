"""A rehearsal under a real systemd: QEMU runs in its sandbox, and the result is there."""

import shutil
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest

from tests.bpf.objects import build
from tests.system import roots
from tests.system.conftest import PACKAGE
from tests.system.nspawn import Machine
from tests.system.ours import judge, load, start
from tests.vm import image as images
from tests.vm.rehearsing import RehearsingNode, kernel_of, next_boot_of
from tests.vm.stories import BAD, GOOD
from trialboot.core.status_enums import Outcome
from trialboot.core.update.compare_boots import list_failed_pre_checks
from trialboot.features.load_test.bpf_object_store import MANIFEST
from trialboot.features.load_test.rules.result import Accepted, KeptObjectsManifest
from trialboot.features.rehearsal.last_result import RECORD
from trialboot.features.rehearsal.rules.result import (
    RehearsalResult,
    list_rehearsal_failures_as_changes,
)
from trialboot.features.rehearsal.rules.virtual_machine import FOLDER
from trialboot.host import records
from trialboot.records import next_and_past_boot_records

pytestmark = pytest.mark.long

_PACKAGES = (
    *("systemd-sysv", "dbus", "libbpf1", "libkmod2", "iptables", "qemu-system-x86"),
    "e2fsprogs",
    *("python3", "python3-dbus", "python3-systemd", "python3-prometheus-client"),
    *("python3-psutil", "python3-pyroute2", "python3-yaml"),
)
_OLD_CILIUM = {"bpf_lxc.o": "iproute2", "bpf_sock.o": "iproute2_set_retval"}
"""What Cilium 1.17 has compiled on a node, in its form."""
# A container has no disk on which an initrd could find its root. The sandbox lets one be made.
_MAKES_A_DISK = (
    "ExecStartPre=/usr/sbin/mke2fs -q -t ext4 -U 0b5e0f3c-5a0c-4a8e-9a55-0f6f4e0e7c11 "
    "-d /etc/trialboot /var/lib/trialboot/root.ext4 16M\n"
)


@pytest.fixture
def machine(package: Path, tmp_path: Path) -> Iterator[Machine]:
    """A running machine with QEMU and our package in it, whose daemon does not run.

    It may load eBPF programs, as the service that keeps what a CNI has compiled does.
    """
    with roots.copy(roots.root("bookworm", _PACKAGES), tmp_path / "copy") as place:
        shutil.copy(package, place / PACKAGE[1:])
        roots.chroot_run(place, ("dpkg", "--install", PACKAGE))
        roots.chroot_run(place, ("systemctl", "mask", "trialbootd.service"))
        for unit in ("rehearse", "guest"):  # other tests run beside this one
            drop_in = place / f"etc/systemd/system/trialboot-{unit}.service.d/busy.conf"
            drop_in.parent.mkdir(parents=True)
            before = _MAKES_A_DISK if unit == "rehearse" else ""
            drop_in.write_text(
                f"[Service]\nCPUSchedulingPolicy=other\nCPUWeight=100\nNice=-10\n{before}"
            )
        with Machine(place, tmp_path, may_bpf=True) as booted:
            yield booted


def test_rehearsal_fails_if_next_kernel_refuses_old_cilium_program(
    machine: Machine, tmp_path: Path
) -> None:
    """Its objects are kept by the service that does so on a node, and tried on the next kernel."""
    image = images.build()
    node = RehearsingNode(machine.inside(), image.kernels[GOOD], image.kernels[BAD])
    runs, wanted = (kernel_of(image, series, tmp_path) for series in (GOOD, BAD))
    node.write_menu(runs, wanted, image.initrd(GOOD).read_bytes())
    for name, source in _OLD_CILIUM.items():
        node.write(f"/run/cilium/state/{name}", build(source))
    judge(machine, Outcome.SOUND)
    start(machine, "keep-objects")
    # They were tried on the kernel of this test's host, which may be newer than the next one.
    kept = load(machine, MANIFEST, KeptObjectsManifest)
    accepted = tuple(replace(each, control=Accepted()) for each in kept.objects)
    MANIFEST.save(node.host, replace(kept, release=image.kernels[GOOD], objects=accepted))

    next_boot = next_boot_of(node.runs, node.wants, machine.boot_id())
    records.save(node.host, next_and_past_boot_records.NEXT_BOOT, next_boot, mode=0o644)
    start(machine, "rehearse")
    found = load(machine, RECORD, RehearsalResult)
    assert [each.program for each in found.refused] == ["cil_set_retval"], found
    assert "R1 is not a scalar" in found.refused[0].why
    assert (found.taken, found.untried) == (1, "")
    assert list_failed_pre_checks(list_rehearsal_failures_as_changes(found))
    assert (machine.inside() / "var/lib/trialboot/root.ext4").exists()
    assert not (machine.inside() / FOLDER[1:]).exists()
    assert machine.run(("systemctl", "--failed", "--no-legend")) == ""
