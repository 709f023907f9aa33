"""A trial whose daemon keeps failing, under a real systemd. Its half hours pass in seconds."""

import time
from collections.abc import Iterator
from contextlib import ExitStack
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
from tests.system.packages import Installed
from tests.system.switch import Switch
from tests.system.toys import KERNELS

OLD, NEW = KERNELS
UNITS = "etc/systemd/system"
CODE = "/usr/lib/python3/dist-packages/trialboot"
EXITS = "srv/exits"
DAEMON = f"""\
[Service]
RestartSec=200ms
ExecStart=
ExecStart=/bin/sh -c 'test ! -e /{EXITS} || exit $$(cat /{EXITS}); \
exec /usr/bin/python3 -I -m trialboot.daemon'
"""
TIMER = "[Timer]\nOnBootSec=\nOnBootSec=3s\nOnUnitInactiveSec=4s\n"
HASTEN = rf"""
sed -i 's/^\(DOWN\|RESTARTING\)_AFTER: Final = .*/\1_AFTER: Final = 10.0/' \
    {CODE}/core/trial/execution/failing_daemon.py
sed -i 's/^GRACE: Final = .*/GRACE: Final = 1.0/' {CODE}/workers/standstill.py
sed -i 's/-ge 1800/-ge 10/' /usr/lib/systemd/system/trialboot-late-start.service
"""
KILL = ("systemctl", "kill", "--signal=KILL", "trialbootd")
STATE = ("trialboot", "status", "--json")
ABANDONED = f"{NEW} got no verdict, because trialbootd kept failing in that boot"


@pytest.fixture(
    scope="module", params=["bookworm", pytest.param("trixie", marks=pytest.mark.long)]
)
def armed(
    request: pytest.FixtureRequest, installed: Lend, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[Path]:
    """A node that is switched off, and whose next boot is a trial."""
    with ExitStack() as stack:
        folder = tmp_path_factory.mktemp
        place = stack.enter_context(furnished(installed(request.param), folder("furnished")))
        write(place, "etc/trialboot/trialboot.toml", CONFIGURATION)
        write(place, f"{UNITS}/trialbootd.service.d/exits.conf", DAEMON)
        write(place, f"{UNITS}/trialboot-late-start.timer.d/soon.conf", TIMER)
        Installed(place).run("sh", "-ec", HASTEN)
        place = stack.enter_context(proven(place, folder("proven")))
        with Switch() as switch, running(place, folder("armed"), "n1", switch, 11) as node:
            node.install(f"linux-image-{NEW}")
            node.machine.wait_for(MAY_REBOOT, "code=0", timeout=120)
            node.shut_down()
        yield place


@pytest.fixture
def node(armed: Path, tmp_path: Path) -> Iterator[Node]:
    """That node, still off."""
    with copied(armed, tmp_path) as place, Switch() as switch:
        made = Node(place, tmp_path, "n1", switch)
        try:
            yield made
        finally:
            made.machine.close()


def failure_after_rollback(node: Node) -> dict[str, object]:
    """Wait for the reboot out of the trial, and return what the known-good reports."""
    assert node.booted.release == NEW
    node.wait_until_down(timeout=120)
    (node.place / EXITS).unlink(missing_ok=True)
    node.boot()
    assert (node.booted.release, node.booted.is_known_good) == (OLD, True)
    node.machine.wait_for(STATE, '"phase": "recovered"', timeout=120)
    (failure,) = node.state()["condemned"]
    return dict(failure)


@pytest.mark.parametrize("code", [1, 78])
def test_daemon_that_never_starts_ends_the_trial_inconclusively(node: Node, code: int) -> None:
    write(node.place, EXITS, str(code))
    node.boot()
    failure = failure_after_rollback(node)
    assert (failure["why"], failure["in_doubt"]) == (ABANDONED, True)


def test_slow_or_stopped_daemon_keeps_the_trial_but_one_that_keeps_hanging_ends_it(
    node: Node,
) -> None:
    Installed(node.place).add_check(
        "required.d/slow", f"! grep -q {NEW} /proc/version || sleep 99"
    )
    node.boot()
    node.machine.wait_for(STATE, '"phase": "trial"', timeout=60)
    for command in (KILL, ("systemctl", "stop", "trialbootd")):
        node.machine.run(command)
        time.sleep(15)
        said = node.machine.run(("journalctl", "--output=cat", "--unit=trialboot-standstill"))
        assert "trial" not in said
    hangs = "[Unit]\nStartLimitIntervalSec=0\n[Service]\nWatchdogSec=5s\n"
    write(node.machine.inside(), "run/systemd/system/trialbootd.service.d/hangs.conf", hangs)
    node.machine.run(("sh", "-c", "systemctl daemon-reload && systemctl start trialbootd"))
    failure = failure_after_rollback(node)
    assert (failure["why"], failure["in_doubt"]) == (ABANDONED, True)


def test_daemon_that_dies_before_its_rollback_is_rebooted_with_its_verdict(node: Node) -> None:
    Installed(node.place).add_check("required.d/old", f"grep -q {OLD} /proc/version")
    write(node.place, "etc/trialboot/trialboot.d/soon.toml", "verify.deadline_seconds = 10\n")
    node.boot()
    node.machine.run(("systemd-run", "systemd-inhibit", "--who=backup", "sleep", "1000"))
    node.machine.wait_for(STATE, '"phase": "condemned"', timeout=120)
    (judged,) = node.state()["condemned"]
    assert judged["why"].startswith("verdict ")
    write(node.place, EXITS, "1")
    node.machine.run(KILL)
    assert failure_after_rollback(node)["why"] == judged["why"]
