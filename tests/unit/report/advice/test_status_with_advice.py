"""Tests advice that would be wrong in another situation."""

from dataclasses import replace

import pytest

from tests.unit.core.trial.updates import KERNEL, NIC, failing, rolled_back, update
from tests.unit.report.states import (
    NEW,
    PROVEN,
    WHOSE,
    WISH,
    WORSE,
    next_boot,
    state,
    trial,
)
from trialboot.core.rollout.board import LastBoardAnswer, Permission
from trialboot.core.status_enums import BoardAnswer, Phase
from trialboot.core.update.update import MAX_VERSIONS
from trialboot.core.verdict import Check, CheckAnswer, Verdict
from trialboot.records.node_object_records import DeliveredNodeState
from trialboot.report.advice.headline_and_advice import choose_most_urgent_status
from trialboot.report.advice.status_with_advice import NothingToDo
from trialboot.report.layout.screen_layout import TerminalStyle, render_blocks
from trialboot.report.rows.common_screen_rows import describe_cordon


@pytest.mark.parametrize(
    ("phase", "verdict", "advised"),
    [(Phase.STEADY, PROVEN, True), (Phase.STEADY, WORSE, False), (Phase.TRIAL, None, False)],
)
def test_uncordon_is_only_suggested_for_a_node_that_works(
    phase: Phase, verdict: Verdict | None, advised: bool
) -> None:
    cordon = DeliveredNodeState(desired=WISH, cordoned=True, foreign=True, whose=WHOSE)
    cell = describe_cordon(state(trial(phase, judged=verdict), delivered=cordon))
    advice = "; 'kubectl uncordon node-a' ends that" * advised
    assert render_blocks([cell], TerminalStyle()) == [f"cordoned by kubectl-cordon{advice}"]


def test_silent_port_points_to_this_node() -> None:
    reasons = ("clients get no answer from a NodePort over IPv4 (a/shop at 10.0.0.1:30080)",)
    silent = replace(WORSE, elsewhere=True, reasons=reasons)
    found = choose_most_urgent_status(state(trial(Phase.STEADY, judged=silent)))
    assert found.todo.startswith("repair this node's firewall or forwarding.")


def test_silent_pings_point_to_other_nodes_and_policies() -> None:
    silent = replace(WORSE, elsewhere=True, checks=(Check(name="proof", answer=CheckAnswer.FAIL),))
    assert choose_most_urgent_status(state(trial(Phase.STEADY, judged=silent))).todo == (
        "look for the cause in the cluster, or in the other packages: are other nodes down? If a "
        "network policy or a firewall drops these packets on purpose, add their «reach:» line to "
        "«ignore» in /etc/trialboot/contract.toml"
    )


@pytest.mark.parametrize(
    ("phase", "no_permission", "is_trial"),
    [(Phase.ARMED, "", True), (Phase.ARMED, "not its turn", False), (Phase.STEADY, "", False)],
)
def test_state_tells_a_trial_from_any_other_one_shot(
    phase: Phase, no_permission: str, is_trial: bool
) -> None:
    made = trial(phase, candidate=None if phase is Phase.STEADY else NEW)
    seen = next_boot(once_pending=True)
    assert state(made, next_boot=seen, no_permission=no_permission)["next"]["trial"] is is_trial


def test_control_plane_node_is_told_to_ask_before_it_reboots() -> None:
    asked = LastBoardAnswer(
        at="",
        permission=Permission(answer=BoardAnswer.GO, why="go"),
        fingerprint=NEW.boot_set.fingerprint,
        control_plane=True,
    )
    armed = state(trial(Phase.ARMED, candidate=NEW, judged=PROVEN), is_member=True, asked=asked)
    assert choose_most_urgent_status(armed).command == "trialboot may-reboot && systemctl reboot"


def test_inconclusive_failure_of_another_node_needs_nobody() -> None:
    waiting = state(trial(Phase.ARMED, candidate=NEW), is_member=True, no_permission="n1 retries")
    inconclusive = [
        {"node": name, "says": "worse", "shared": True, "in_doubt": True}
        | dict.fromkeys(("idle", "silent", "soaking"), False)
        for name in "ab"
    ]
    waiting["fleet"] |= {"answer": "wait", "entries": inconclusive}
    assert choose_most_urgent_status(waiting)[:4] == (
        "WAITING",
        "6.1-new waits for a second trial on another node",
        NothingToDo("a later reboot tries it if that passes"),
        "trialboot fleet",
    )


NEWER = "install a newer version of what failed"
CNI = "; after an upgrade of the CNI, this update gets a new trial by itself"


@pytest.mark.parametrize(
    ("part", "check", "todo"),
    [(KERNEL, "agents", NEWER + CNI), (KERNEL, "devices", NEWER), (NIC, "agents", NEWER)],
)
def test_cni_upgrade_is_advised_if_the_failure_depends_on_the_cni(part, check, todo):
    assert choose_most_urgent_status(state(rolled_back(update(part), failing(check)))).todo == todo


def test_cni_upgrade_is_mentioned_while_waiting_for_the_next_kernel():
    back = state(rolled_back(update(KERNEL), failing("agents")))
    back["brought"] = {"needs_action": False}
    wait = NothingToDo(f"the next kernel is tried when it is installed{CNI}")
    assert choose_most_urgent_status(back).todo == wait


def test_cni_upgrade_is_not_advised_after_too_many_images():
    back = state(rolled_back(update(KERNEL), failing("agents")))
    back["condemned"][-1]["depends_on"] = [f"cni cilium {n}" for n in range(MAX_VERSIONS)]
    assert choose_most_urgent_status(back).todo == NEWER
