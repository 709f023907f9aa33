"""`trialboot accept` on a simulated node, with the real verify worker and state machine."""

import fcntl
import json
import os
import shlex
import sys
from dataclasses import replace
from io import StringIO
from pathlib import Path
from typing import Any

import pytest

from tests.fakes.folder import write
from tests.unit.cli.shell import Screen
from tests.unit.core.checks.host_states import SERVER, kernel
from tests.unit.core.checks.nodes import nic
from tests.unit.core.checks.samples import KERNEL, route
from tests.unit.core.trial.samples import GOOD, WAITING, condemned, target
from tests.unit.report.states import state
from tests.unit.verification.simulated_node import K3S, WELL, Moment, learned
from trialboot.cli.accept import accept_command
from trialboot.core.checks.network.pings import PingGroup
from trialboot.core.daemon_paths import STATE
from trialboot.core.errors import HostError
from trialboot.core.trial.events import Retried
from trialboot.core.trial.state_machine.transitions import step
from trialboot.host.files import open_fd
from trialboot.host.host import Host
from trialboot.records import accepted_loss_records
from trialboot.report.layout.screen_layout import TerminalStyle, render_blocks
from trialboot.report.login_notice import build_login_notice_lines
from trialboot.report.screens.status_screen import build_status_screen
from trialboot.report.screens.why_screen import build_why_screen
from trialboot.report.state.monitoring_summary import LOOK, monitoring_exit_code
from trialboot.report.to_json.accepted_losses_json import losses_to_json
from trialboot.verification.baseline_amendments import PATH

STORAGE = route("10.7.0.0/24", device="eth1", protocol=KERNEL)
TWO_CARDS = Moment(K3S.plus(links=(nic("eth1", 2),), routes=(STORAGE,)))
OOPS = Moment(replace(K3S, host=replace(SERVER, kernel=kernel(7))))
NO_DISK = Moment(replace(TWO_CARDS.node, host=replace(SERVER, mounts=SERVER.mounts[:-1])))
FIREWALL = replace(TWO_CARDS, silent=(PingGroup.EGRESS,))
CARD, ACCEPT = "link: eth1", "trialboot accept 'link: eth1'"


class Operator(Screen):
    """Root on a node that has learned two cards. Calls on the bus take effect at once."""

    def __init__(self, root: Path) -> None:
        self.node = learned(root, TWO_CARDS, interval=300)
        self.journal: list[str] = []

    @property
    def host(self) -> Host:
        return replace(self.node.host, call=self._call, run=self._log)

    def run(self, *argv: str) -> int:
        return self.main(self.host, *argv)

    def _log(self, argv: tuple[str, ...]) -> str:
        assert argv[:2] == ("logger", "--tag=trialboot")
        self.journal.append(argv[-1])
        return ""

    def _call(self, *words: Any) -> str:
        node = self.node
        if words[3] == "Verify":
            node.verify(node.now)
        if words[3] == "RetryOne":
            retried = Retried(at=node.host.timestamp(), only=words[4])
            node.trial = step(node.trial, retried, node.policy).trial
        return json.dumps(self.state)

    @property
    def state(self) -> dict[str, Any]:
        host, trial = self.node.host, self.node.trial
        losses = losses_to_json(
            trial,
            accepted_loss_records.load_last_losses(host),
            accepted_loss_records.load_accepted_losses(host),
        )
        return state(trial, losses=losses)

    def offered(self) -> str:
        """Return the command that both `status` and `why` print on a console."""
        (command,) = {
            "".join(
                line[line.index("trialboot accept") :]
                for line in render_blocks(build(self.state).to_blocks(), TerminalStyle(80))
                if "trialboot accept" in line
            )
            for build in (build_status_screen, build_why_screen)
        }
        return command

    def fail_trial(self, candidate: Moment = WELL, known_good: Moment = WELL) -> None:
        self.node.boot()
        assert self.node.verify(candidate).outcome == "worse"
        assert not self.offered(), "the rollback is under way"
        self.node.boot(GOOD)
        self.node.verify(known_good)

    def next_trial(self, shows: Moment = WELL) -> str:
        self.node.boot()
        return self.node.verify(shows).outcome


@pytest.fixture
def root(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Operator:
    monkeypatch.setattr(os, "geteuid", lambda: 0)
    return Operator(tmp_path)


def test_stranded_node_is_freed_and_tries_the_update_again(root: Operator) -> None:
    root.fail_trial(NO_DISK, NO_DISK)
    reboot = "trialboot may-reboot && systemctl reboot"
    assert root.offered() == f"trialboot accept 'mount: /data' && {reboot}"
    assert root.run("accept", "mount: /data") == 0
    assert (root.state["phase"], root.next_trial(NO_DISK)) == ("steady", "sound")


def test_node_that_works_without_a_card_tries_the_update_again(root: Operator) -> None:
    root.fail_trial()
    assert root.offered() == ACCEPT
    assert root.run("accept", CARD) == 0
    assert [root.state[key] for key in ("phase", "condemned", "losses")] == ["steady", [], None]
    assert root.next_trial() == "sound"
    root.node.verify(TWO_CARDS)
    assert root.next_trial() == "worse", "a card that is back counts again"


def test_loss_that_only_the_update_has_stays_accepted_until_its_trial(root: Operator) -> None:
    root.fail_trial(known_good=TWO_CARDS)
    assert root.offered() == ACCEPT, "a node in service is not rebooted"
    assert (root.run("accept", CARD), root.state["condemned"]) == (0, [])
    assert root.next_trial() == "sound"


def test_failure_of_another_kernel_stays(root: Operator) -> None:
    root.fail_trial()
    node, earlier = root.node, replace(condemned(target("panics")), at="2025-12-01T00:00:00Z")
    node.trial = replace(node.trial, condemned=(earlier, *node.trial.condemned))
    assert (root.run("accept", CARD), node.trial.condemned) == (0, (earlier,))


def test_update_with_another_fault_stays_failed(root: Operator) -> None:
    root.fail_trial(OOPS)
    assert root.offered() == ACCEPT
    assert (root.run("accept", CARD), root.state["phase"]) == (0, "recovered")
    assert "for more than that" in root.err
    assert not root.offered()


@pytest.mark.parametrize("known_good", [NO_DISK, Moment(silent=(PingGroup.API,))])
def test_node_with_another_fault_stays_stranded(root: Operator, known_good: Moment) -> None:
    root.fail_trial(known_good=known_good)
    assert (root.run("accept", CARD), root.state["phase"]) == (1, "stranded")


@pytest.mark.parametrize(("silent", "phase"), [((), "recovered"), ((PingGroup.API,), "stranded")])
def test_address_set_by_hand_strands_no_node_that_works(root: Operator, silent, phase) -> None:
    bare = Moment(TWO_CARDS.node.less("routes", "10.7.*"), silent=silent)
    root.fail_trial(bare, bare)
    assert (root.state["phase"], bool(root.offered())) == (phase, not silent)


@pytest.mark.parametrize(("undo", "outcome"), [(False, "sound"), (True, "worse")])
def test_loss_is_accepted_beforehand(root: Operator, undo: bool, outcome: str) -> None:
    assert root.run("accept", CARD) == root.run("contract") == 0
    assert root.out.count("  (accepted)\n") == 2
    assert ("accepted", CARD) in build_status_screen(root.state, verbose=True).body[0].rows
    if undo:
        assert [root.run("accept", "--undo", CARD) for _ in range(2)] == [0, 74]
    assert root.next_trial() == outcome


def test_accepted_ping_leaves_the_baseline_with_its_acceptance(root: Operator) -> None:
    node = root.node
    node.verify(FIREWALL)
    assert root.offered() == "trialboot accept 'reach: pod egress over IPv4'"
    node.now = replace(TWO_CARDS, pings=TWO_CARDS.pings[:-1])  # it is not sent any more
    assert root.run("accept", "reach: pod egress*") == 0
    (accepted,) = accepted_loss_records.load_accepted_losses(node.host)
    accepted_loss_records.ACCEPTED.save(node.host, (replace(accepted, at="2020-01-01T00:00:00Z"),))
    node.verify(node.now)
    assert (root.state["losses"], node.verify(FIREWALL).outcome) == (None, "sound")


@pytest.mark.parametrize(
    ("written", "line", "words"),
    [
        ("", "eth1", "Did you mean 'link: eth1'?"),
        ('pin = ["route: 10.7.*"]', CARD, "remove it there first"),
        ('add = ["link: eth1"]', CARD, "remove it there first"),
    ],
)
def test_mistake_accepts_nothing(root: Operator, written: str, line: str, words: str) -> None:
    write(root.node.host.root, PATH, written)
    assert (root.run("accept", "link: lo", line), root.state["losses"]) == (74, None)
    assert words in root.err


@pytest.mark.parametrize(
    ("written", "ignored"),
    [("", []), ('ignore = ["application: vault/*"]', ["application: vault/*"]), ("ign", None)],
)
def test_json_of_the_contract_has_what_is_ignored(root: Operator, written, ignored) -> None:
    write(root.node.host.root, PATH, written)
    assert root.run("contract", "--json") == 0
    assert json.loads(root.out)["ignore"] == ignored


@pytest.mark.parametrize("key", ["ignore", "pin"])
def test_printed_lines_work_and_others_are_reported(root: Operator, key: str) -> None:
    root.run("contract")
    lines = [line for line in root.out.splitlines() if not line.startswith("#")]
    write(root.node.host.root, PATH, f"{key} = {json.dumps([*lines, 'link: eht1'])}")
    for command in (("config", "--check"), ("contract",)):
        assert root.run(*command) == 0
        (warning,) = root.err.splitlines()
        assert f"«link: eht1» in «{key}» matches no line" in warning
    assert root.out.count(f"  ({key}") == len(lines)


def test_acceptances_add_up_and_are_logged(
    root: Operator, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("SUDO_USER", "operator")
    assert root.run("accept", "link:", "eth1") == root.run("accept", "mount: /data") == 0
    assert root.state["losses"]["accepted"] == [CARD, "mount: /data"]
    assert root.run("accept", "--undo", CARD) == 0
    assert root.journal == [
        "operator accepted the loss of: link: eth1",
        "operator accepted the loss of: mount: /data",
        "operator withdrew the acceptance of: link: eth1",
    ]


@pytest.mark.parametrize("is_armed", [False, True])
def test_old_acceptance_expires_unless_its_trial_waits(root: Operator, is_armed: bool) -> None:
    node = root.node
    root.run("accept", CARD)
    (accepted,) = accepted_loss_records.load_accepted_losses(node.host)
    accepted_loss_records.ACCEPTED.save(node.host, (replace(accepted, at="2020-01-01T00:00:00Z"),))
    node.trial = WAITING if is_armed else node.trial
    node.verify(TWO_CARDS)
    assert bool(accepted_loss_records.load_accepted_losses(node.host)) is is_armed


def test_command_and_worker_lock_each_other_out_while_they_write(
    root: Operator, monkeypatch
) -> None:
    rename, locked = Path.replace, []

    def probe(draft: Path, target: Path) -> Path:
        if target == root.host.path(accepted_loss_records.ACCEPTED):
            with (
                open_fd(root.host.path(STATE), os.O_DIRECTORY) as folder,
                pytest.raises(BlockingIOError),
            ):
                fcntl.flock(folder, fcntl.LOCK_EX | fcntl.LOCK_NB)
            locked.append(target)
        return rename(draft, target)

    root.fail_trial()
    monkeypatch.setattr(Path, "replace", probe)
    assert (root.run("accept", CARD), len(locked)) == (0, 2)


class Terminal(StringIO):
    def isatty(self) -> bool:
        return True


@pytest.mark.parametrize("line", ["*", "link: eth0", "route: default*", "mount: /", "kernel: *"])
def test_person_is_asked_before_a_vital_line_is_given_up(
    root: Operator, monkeypatch, line
) -> None:
    monkeypatch.setattr(sys, "stdin", Terminal("n\ny\n"))
    monkeypatch.setattr(sys, "stderr", Terminal())
    with pytest.raises(HostError, match="nothing was done"):
        accept_command(root.host, lines=[line], undo=False)
    assert (root.state["losses"], root.journal) == (None, [])
    for again, yes in (
        (line, False),
        (line, True),
        (CARD, False),
    ):  # only the first gets an answer
        assert accept_command(root.host, lines=[again], undo=False, yes=yes) == 0


def test_route_to_an_old_gateway_is_offered_and_accepted_without_a_warning(root: Operator) -> None:
    moved = TWO_CARDS.node.changed("routes", "default *", gateway="10.0.0.254")
    root.node.verify(Moment(moved.changed("gateways", address="10.0.0.254")))
    assert "trialboot accept 'route: default via " in root.offered()
    assert root.run(*shlex.split(root.offered())[1:]) == 0
    assert "will be kept" not in root.err


def test_default_route_without_a_successor_is_not_offered(root: Operator) -> None:
    root.node.verify(Moment(TWO_CARDS.node.less("routes", "default *")))
    assert not root.offered()
    root.run("accept", "route: default*")
    assert "will be kept" in root.err


def test_script_is_only_warned(root: Operator) -> None:
    assert root.run("accept", "*") == 0
    assert "an update that breaks them will be kept" in root.err
    assert "«device: network 8086:1572» covers all 2" in root.err


def test_loss_that_is_already_learned_does_not_count_again(root: Operator) -> None:
    root.fail_trial()
    assert root.run("accept", CARD) == root.run("accept", CARD) == 0
    assert root.err == f"accepted: {CARD} (the baseline no longer has this line)\n"


def test_node_that_an_older_release_stranded_tries_the_update_again(root: Operator) -> None:
    root.fail_trial()
    accepted_loss_records.LOSSES.remove(root.node.host)
    assert (root.run("accept", CARD), root.state["condemned"]) == (0, [])


NEW_GATEWAY = Moment(TWO_CARDS.node.changed("routes", "default *", gateway="10.0.0.254"))


def show_status(root: Operator) -> str:
    state = root.state
    state["cluster"]["cordoned"] = False
    return " ".join(render_blocks(build_status_screen(state).to_blocks(), TerminalStyle()))


def test_known_loss_is_shown_until_it_is_accepted(root: Operator) -> None:
    root.fail_trial(NEW_GATEWAY, NEW_GATEWAY)
    command = root.offered()
    assert show_status(root).startswith("ATTENTION: the known-good has the same loss")
    assert "run this on all nodes" in show_status(root)
    assert (root.node.verify(NEW_GATEWAY).outcome, root.state["condemned"]) == ("sound", [])
    assert show_status(root).startswith("ATTENTION: this node works, but has lost")
    assert "run this on all nodes" in show_status(root)
    assert (root.offered(), monitoring_exit_code(root.state)) == (command, LOOK)
    assert "has lost route: default" in " ".join(build_login_notice_lines(root.state))
    assert root.run(*shlex.split(command)[1:]) == 0
    assert ("may need" in root.err, "counts again" in root.err) == (False, False)
    assert (root.state["losses"], root.state["verdict"]["known_losses"]) == (None, [])


def test_command_of_one_node_spares_another_its_failed_trial(
    root: Operator, tmp_path: Path
) -> None:
    root.fail_trial(NEW_GATEWAY, NEW_GATEWAY)
    other = Operator(tmp_path / "other")
    assert other.run(*shlex.split(root.offered())[1:]) == 0
    assert other.node.verify(TWO_CARDS).outcome == "sound", "it still has the old gateway"
    assert other.next_trial(NEW_GATEWAY) == "sound"
    assert (other.state["losses"], other.state["verdict"]["known_losses"]) == (None, [])


def test_lost_card_is_not_offered_to_all_nodes(root: Operator) -> None:
    root.fail_trial()
    assert ACCEPT in show_status(root)
    assert "all nodes" not in show_status(root)
