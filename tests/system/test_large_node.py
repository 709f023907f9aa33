"""Each unit stays below its `MemoryMax` on a node of ten times the usual large size.

The containers do not enforce the limit, so each Python process logs its peak when it exits.
"""

import re
import time
from pathlib import Path

import pytest

from tests.fakes.folder import write
from tests.system import roots
from tests.system.cluster_node import Node, furnished, running
from tests.system.conftest import Lend
from tests.system.large_node import SETTINGS, add_firmware, enlarge, wait_until
from tests.system.packages import Installed
from tests.system.switch import Switch
from tests.system.toys import KERNELS
from tests.vm.node import REPOSITORY

pytestmark = pytest.mark.long

NEW = KERNELS[1]
POD_LINKS, ROUTES, FIRMWARE_FILES = 2500, 50_000, 40_000
LOG_PEAK = """\
import atexit, syslog
def log():
    unit = open("/proc/self/cgroup").read().split("/")[-1].strip()
    peak = open("/proc/self/status").read().split("VmHWM:")[1].split()[0]
    syslog.syslog(f"peak of {unit}: {peak}")
atexit.register(log)
"""
MEASURED = {
    "trialbootd",
    *(f"trialboot-{name}" for name in ("snapshot", "verify", "prove", "pin", "render", "take")),
}


def fail_trial_and_roll_back(node: Node) -> None:
    """Boot the update without the large network, and then the known-good with it."""
    network = (node.place / "srv/network").read_text()
    write(node.place, "srv/network", "route del default\n")
    node.boot()
    assert node.booted.release == NEW
    end = time.monotonic() + 300
    while not node.machine.asks_for_reboot():
        assert time.monotonic() < end, node.ask("status")[1]
        time.sleep(1)
    write(node.place, "srv/network", network)
    write(node.place, "etc/trialboot/trialboot.toml", SETTINGS)
    node.boot()
    wait_until(node, lambda state: state["phase"] == "recovered")
    node.shut_down(timeout=180)


def peaks(place: Path) -> dict[str, float]:
    """Return the highest peak of each of our units, in MiB."""
    journal = roots.chroot_run(
        place, ("journalctl", "--directory=/var/log/journal", "--output=cat")
    )
    assert "trialbootd.service: Failed" not in journal, "a daemon that is killed logs no peak"
    found = re.findall(r"peak of (trialboot[a-z-]*@?).*\.service: (\d+)", journal)
    return {unit: int(size) / 1024 for unit, size in sorted(found, key=lambda row: int(row[1]))}


def limit(unit: str) -> int:
    """Return the `MemoryMax` of a unit, in MiB."""
    text = (REPOSITORY / f"systemd/{unit}.service").read_text()
    ((number, suffix),) = re.findall(r"(?m)^MemoryMax=(\d+)([MG])$", text)
    return int(number) * {"M": 1, "G": 1024}[suffix]


def test_systemd_units_stay_below_memory_limits_on_large_node(
    installed: Lend, tmp_path: Path
) -> None:
    with furnished(installed("bookworm"), tmp_path) as place, Switch() as switch:
        write(place, "etc/trialboot/trialboot.toml", SETTINGS)
        Installed(place).hasten("baseline", 5.0)
        enlarge(place, POD_LINKS, ROUTES)
        write(place, "usr/lib/python3/dist-packages/log_peak.py", LOG_PEAK)
        write(place, "usr/lib/python3/dist-packages/log_peak.pth", "import log_peak\n")
        with running(place, tmp_path, "n1", switch, 11) as node:
            machine = node.machine
            baselines = place / "var/lib/trialboot/contracts.json"
            wait_until(node, lambda state: state["pinned"] and baselines.exists())
            assert baselines.stat().st_size > 100 * ROUTES

            # A large change is armed, and all promised routes are lost.
            add_firmware(place, FIRMWARE_FILES)
            write(place, "etc/trialboot/trialboot.toml", f"{SETTINGS}deadline_seconds = 1\n")
            # A verification that began before keeps its deadline of ten minutes.
            wait_until(node, lambda state: not state["verifying"])
            machine.run(("ip", "route", "flush", "proto", "static"))
            node.install(f"linux-image-{NEW}")
            wait_until(node, lambda state: f"{FIRMWARE_FILES} firm" in state["next"]["sentence"])
            wait_until(node, lambda state: state["phase"] == "armed" and state["next"]["once"])
            wait_until(node, lambda state: (state["verdict"] or {}).get("outcome") == "worse")
            node.shut_down(timeout=180)
            fail_trial_and_roll_back(node)
        measured = peaks(place)
    rows = (f"{unit}: {size:.0f} of {limit(unit)} MiB" for unit, size in sorted(measured.items()))
    print(*rows, sep="\n")
    assert measured.keys() >= MEASURED
    assert {unit: size for unit, size in measured.items() if size >= limit(unit)} == {}
