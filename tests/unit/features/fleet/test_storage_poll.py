"""The poll reads Longhorn, and `may-reboot` passes on what it has found."""

from dataclasses import replace

import pytest

from tests.fakes.kube_longhorn import run_longhorn_on
from tests.unit.cli.shell import Shell
from tests.unit.core.trial import samples
from tests.unit.features.fleet.member_host import armed_host, remembers
from tests.unit.report.states import state, trial, unchanged
from trialboot.core.status_enums import Phase
from trialboot.features.fleet.stored_board_answers import read_last_fleet_answer
from trialboot.workers import fleet as poll_worker


@pytest.fixture
def host(tmp_path, keys, server):
    host = armed_host(tmp_path / "node", keys, server)
    run_longhorn_on(host)
    for name in ("node-a", "n1"):
        server.cluster.longhorn.set_node(name)
    server.cluster.longhorn.set_volume("db", "node-a", "n1:failed")
    return host


def may_reboot(tmp_path, host):
    """Poll, and ask a node without an update that has this answer."""
    poll_worker.work(host)
    asked, shell = read_last_fleet_answer(host), Shell(tmp_path / "shell")
    asked = replace(asked, at=shell.host.timestamp())
    shell.daemon = state(trial(Phase.STEADY), next_boot=unchanged(), asked=asked, is_member=True)
    return shell.run("may-reboot", "--no-reserve"), shell.out + shell.err


def test_last_good_replica_holds_the_reboot_until_the_rebuild(tmp_path, host, server):
    code, said = may_reboot(tmp_path, host)
    assert (code, "the last good replica of Longhorn's volume db" in said) == (3, True)
    server.cluster.longhorn.set_volume("db", "node-a", "n1")
    assert may_reboot(tmp_path, host) == (0, "yes: nothing speaks against a reboot\n")


@pytest.mark.parametrize(
    ("name", "waits"),
    [
        ("STEADY", True),
        ("RECOVERED", True),
        ("STRANDED", True),
        ("TRYING", False),
        ("BACK", False),
    ],
)
def test_volumes_are_read_in_each_phase_in_which_a_reboot_may_get_a_yes(host, name, waits):
    remembers(host, getattr(samples, name))
    poll_worker.work(host)
    assert bool(read_last_fleet_answer(host).storage_waits) is waits


def test_node_without_the_right_keeps_its_answer_and_says_so(tmp_path, host, server):
    server.cluster.longhorn.may_be_read = False
    code, said = may_reboot(tmp_path, host)
    assert (code, "cannot see whether a volume needs it: nodes have no right" in said) == (0, True)


def test_longhorn_node_without_a_board_says_so(tmp_path):
    shell = Shell(tmp_path, daemon=state(trial(Phase.STEADY), next_boot=unchanged()))
    run_longhorn_on(shell.host)
    assert shell.run("may-reboot") == 0
    assert "it uses no rollout board" in shell.err
