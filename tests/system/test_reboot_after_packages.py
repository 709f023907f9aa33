"""A reboot in the same command line as apt, under a real systemd."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.fakes.folder import write
from tests.system.cluster_node import (
    CONFIGURATION,
    MAY_REBOOT,
    Node,
    copied,
    furnished,
    proven,
    running,
)
from tests.system.conftest import Lend
from tests.system.switch import Switch
from tests.system.toys import FAIL, KERNELS

OLD, NEW = KERNELS
UNITS = "etc/systemd/system"
SLOW = "srv/slow"
# A worker that stands still for as long as the file says, and notes that it has begun and ended.
SLOW_WORKER = f"""\
[Service]
ExecStartPre=+/bin/sh -c 'test ! -e /{SLOW} || {{ touch /srv/begun; sleep $$(cat /{SLOW}); }}'
ExecStopPost=+/bin/sh -c 'echo %N >>/srv/order'
"""


@pytest.fixture(
    scope="module", params=["bookworm", pytest.param("trixie", marks=pytest.mark.long)]
)
def original(
    request: pytest.FixtureRequest, installed: Lend, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[Path]:
    with furnished(installed(request.param), tmp_path_factory.mktemp("furnished")) as place:
        write(place, "etc/trialboot/trialboot.toml", CONFIGURATION)
        write(place, f"{UNITS}/trialboot-pin.service.d/slow.conf", SLOW_WORKER)
        with proven(place, tmp_path_factory.mktemp("proven")) as ready:
            yield ready


@pytest.fixture
def node(original: Path, tmp_path: Path) -> Iterator[Node]:
    with (
        copied(original, tmp_path) as place,
        Switch() as switch,
        running(place, tmp_path, "n1", switch, 11) as booted,
    ):
        booted.machine.wait_for(("trialboot", "status"), f"OK: {OLD}", timeout=120)
        yield booted


def reboot_after(node: Node, script: str) -> str:
    """Run a script and reboot at once; return what the daemon has logged in that boot."""
    line = f"{script}; systemctl --no-block reboot"
    node.machine.run(("sh", "-c", line), fine=(0, -9, 137), timeout=120)
    node.wait_until_down(timeout=240)
    (node.place / SLOW).unlink(missing_ok=True)
    node.boot()
    return node.machine.run(("journalctl", "--output=cat", "--unit=trialbootd", "--grep=prepared"))


def drop_in(node: Node, unit: str, text: str) -> None:
    write(node.place, f"{UNITS}/{unit}.service.d/test.conf", f"[Service]\n{text}\n")
    node.machine.run(("systemctl", "daemon-reload"))


def test_kernel_gets_its_trial_and_so_does_a_new_initrd_on_probation(node: Node) -> None:
    drop_in(node, "trialbootd", "TimeoutStopSec=3s")  # the daemon has to ask for more
    write(node.place, SLOW, "4")
    logged = reboot_after(node, f"apt-get -qy install linux-image-{NEW}")
    assert "first the next boot is prepared\nthe next boot is prepared" in logged
    assert (node.booted.release, node.booted.is_known_good) == (NEW, False)
    node.machine.wait_for(("trialboot", "status"), f"known-good  {NEW}", timeout=120)
    node.machine.wait_for(("grub-editenv", "-", "list"), "next_entry=gnulinux", timeout=60)
    reboot_after(node, rebuild_initrd(NEW))
    assert (node.booted.release, node.booted.is_known_good) == (NEW, False)
    trials = ("sh", "-c", "echo $(journalctl -u trialbootd | grep -c ' trial: ') trials")
    node.machine.wait_for(trials, "2 trials", timeout=60)


def rebuild_initrd(release: str) -> str:
    initrd = f"/boot/initrd.img-{release}"
    return f"{{ cat {initrd}; head -c 512 /dev/zero; }} >/boot/new && mv /boot/new {initrd}"


def test_failed_package_run_on_probation_boots_the_present_known_good(node: Node) -> None:
    reboot_after(node, f"apt-get -qy install linux-image-{NEW}")
    node.machine.wait_for(("trialboot", "status"), f"known-good  {NEW}", timeout=120)
    node.machine.wait_for(("grub-editenv", "-", "list"), "next_entry=gnulinux", timeout=60)
    write(node.place, FAIL, "")
    logged = reboot_after(node, f"apt-get -qy install toy-fails; {rebuild_initrd(NEW)}")
    assert "no trial is prepared: toy-fails is half-configured" in logged
    assert (node.booted.release, node.booted.is_known_good) == (NEW, True)
    node.machine.wait_for(("trialboot", "status", "--json"), '"phase": "armed"', timeout=60)
    assert "damaged" not in str(node.state()["story"])


def test_pin_worker_that_the_shutdown_kills_is_repeated(node: Node) -> None:
    write(node.place, SLOW, "5")
    wait = "until test -e /srv/begun; do sleep 0.1; done"
    reboot_after(node, f"apt-get -qy install linux-image-{NEW}; {wait}")
    assert (node.booted.release, node.booted.is_known_good) == (NEW, False)


def test_pin_worker_is_stopped_before_take_if_the_time_runs_out(node: Node) -> None:
    module = "/usr/lib/python3/dist-packages/trialboot/daemon/shutdown_catch_up.py"
    node.machine.run(("sed", "-i", "s/^LIMIT: Final = .*/LIMIT: Final = 20.0/", module))
    drop_in(node, "trialboot-take", "ExecStop=\nExecStop=+/bin/sh -c 'echo take >>/srv/order'")
    node.machine.run(("systemctl", "restart", "trialbootd"))
    write(node.place, SLOW, "1000")
    write(node.place, "srv/order", "")
    logged = reboot_after(node, f"apt-get -qy install linux-image-{NEW}")
    assert "the next boot is not prepared after 20 s" in logged
    assert (node.place / "srv/order").read_text().split()[:2] == ["trialboot-pin", "take"]
    assert (node.booted.release, node.booted.is_known_good) == (OLD, True)
    node.machine.wait_for(MAY_REBOOT, "code=0", timeout=120)
    assert (node.state()["phase"], node.state()["condemned"]) == ("armed", [])
