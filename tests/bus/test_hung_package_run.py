"""The daemon asks for a person when a package run hangs, and not while an upgrade waits."""

import subprocess
import sys
from typing import Final

import pytest

from tests.bus.cluster_member import member
from tests.bus.states_before_upgrade import DAY, offer, pause

pytestmark = [pytest.mark.bus, pytest.mark.usefixtures("member_environment")]

HOUR: Final = 3600.0
_HOLD: Final = "import fcntl, sys; fcntl.lockf(f := open(sys.argv[1], 'w'), 2); print(); input()"


def test_only_a_run_that_has_begun_counts_as_hung() -> None:
    with member() as node:
        offer(node)
        pause(node)
        assert node.trialboot("may-upgrade")[0] == 3
        node.wait(DAY, step=DAY)
        assert node.state()["hung_package_run"] is None

        lock = node.write("/var/lib/dpkg/lock-frontend", "")
        holding = [sys.executable, "-uc", _HOLD, lock]
        with subprocess.Popen(holding, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as apt:
            assert apt.stdout
            apt.stdout.readline()
            node.begin_apt()
            node.wait(5 * HOUR, step=5 * HOUR)
            assert "NEEDS YOU" not in node.trialboot("status")[1]
            node.wait(HOUR, step=HOUR)
            for command in ("status", "why"):
                said = " ".join(node.trialboot(command)[1].split())
                assert "NEEDS YOU: a package run does not end" in said
                assert "has been running for 6 hours" in said
                assert "Run: systemctl status 8" in said
            assert node.trialboot("status --exit-code")[0] == 1
            assert "does not end" in node.host.read_text("/run/trialboot/motd")
            node.end_apt()
            apt.communicate(b"\n")
        node.wait(120)
        assert node.state()["hung_package_run"] is None
