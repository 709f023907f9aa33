"""`trialboot kured wait --uncordon` removes kured's cordon when it ends, and no other."""

import json
from typing import Any

import pytest

from tests.fakes.apiserver import ApiServer
from tests.fakes.folder import Clock, folder_host, write
from trialboot import __version__
from trialboot.cli.kured import kured_command
from trialboot.cluster.kured_cordon import find_start_of_kured_cordon
from trialboot.config import PATH
from trialboot.core.errors import HostError
from trialboot.core.timestamp import Timestamp
from trialboot.host.host import Host

LONG_AGO = Timestamp("2025-01-01T12:00:00Z")


def state(phase: str, outcome: str = "", *against: str, cordon: bool = False) -> dict[str, Any]:
    return {
        "phase": phase,
        "version": __version__,
        "mode": "armed",
        "pinned": True,
        "verdict": {"outcome": outcome, "checks": {}} if outcome else None,
        "may_reboot": {"answer": not against, "reasons": list(against)},
        "cluster": {"cordon_wished": cordon, "cordon_overruled": False},
        "broken": "",
        "awaits_verdict": False,
        "boot": "this",
        "running": {"release": "2"},
        "next": None,
    }


AWAY = None
TRIAL = state("trial", "", "on trial")
FAILED = state("condemned", "", "the trial failed")
CORDONED = state("steady", "sound", cordon=True)
PROVEN = state("steady", "sound")
UNJUDGED = {**state("steady"), "awaits_verdict": True}
BROKEN = {**state("steady", "worse", cordon=True), "broken": "no container starts"}


def wait(host: Host, *answers: dict[str, Any] | None, uncordon: bool = True) -> list[str]:
    """Run the command against a daemon with these answers; return the methods that it called."""
    left, called = list(answers), []

    def call(*words: str) -> str:
        called.append(words[3])
        answer = left.pop(0) if words[3] == "Status" else {}
        if answer is AWAY:
            raise HostError("the daemon does not run")
        return json.dumps(answer)

    write(host.root, "/proc/sys/kernel/random/boot_id", "this\n")
    clock = Clock()
    patient = folder_host(host.root, call=call, sleep=clock.sleep, monotonic=clock.monotonic)
    assert kured_command(patient, step="wait", uncordon=uncordon) == 0
    assert left == []
    return called


def cordon(server: ApiServer, manager: str = "kured") -> None:
    server.cordon_as(manager)
    server.nodes["node-a"]["metadata"]["managedFields"][0]["time"] = LONG_AGO


def is_cordoned(server: ApiServer) -> bool:
    return bool(server.nodes["node-a"]["spec"].get("unschedulable"))


@pytest.mark.parametrize(
    "answers",
    [
        (AWAY, TRIAL, TRIAL, CORDONED, PROVEN),
        (FAILED, state("recovered", "sound")),
        ({**PROVEN, "boot": "before"}, UNJUDGED, PROVEN),
        (state("stranded", "worse", "it needs a human"), PROVEN),
        pytest.param((AWAY, PROVEN), id="the verdict came before kured's pod"),
        pytest.param((BROKEN, state("steady", "worse")), id="a loss is left"),
        pytest.param((FAILED, state("recovered", "unsure")), id="no fault is found"),
        pytest.param((TRIAL, *[CORDONED] * 20), id="trialboot sets and ends its own cordon"),
        (UNJUDGED, *[BROKEN] * 100, CORDONED, PROVEN),
    ],
)
def test_kured_cordon_of_any_age_is_removed_when_kured_may_start(host, server, answers, capsys):
    cordon(server)
    assert wait(host, *answers)[-1] == "LookAtNode"
    assert not is_cordoned(server)
    assert capsys.readouterr().err.count("waiting: on trial") <= 1


@pytest.mark.parametrize("shown", [UNJUDGED, BROKEN])
def test_observing_node_neither_holds_kured_nor_removes_its_cordon(host, server, shown) -> None:
    cordon(server)
    observing = {**shown, "mode": "observe", "pinned": False, "cluster": {"cordon_wished": False}}
    assert (wait(host, observing), is_cordoned(server)) == (["Status"], True)


@pytest.mark.parametrize(
    "cluster",
    [
        pytest.param({"cordon_wished": False}, id="cordon_after_boot is off"),
        pytest.param({"cordon_wished": True, "cordon_overruled": True}, id="uncordoned by hand"),
    ],
)
def test_broken_node_that_the_operator_keeps_in_service_does_not_hold_kured(host, cluster) -> None:
    assert wait(host, BROKEN, {**BROKEN, "cluster": cluster}) == ["Status", "Status"]


def test_no_api_request_is_sent_without_uncordon_option(host, server) -> None:
    cordon(server)
    wait(host, TRIAL, PROVEN, uncordon=False)
    assert server.log == []


def test_no_api_request_is_sent_if_node_updates_are_disabled(host, server) -> None:
    write(host.root, PATH, "node.enabled = false\n")
    cordon(server)
    wait(host, TRIAL, PROVEN)
    assert server.log == []


def test_manual_kubectl_cordon_is_kept(host, server) -> None:
    cordon(server, "kubectl-cordon")
    server.cordon_as("kured")
    wait(host, TRIAL, PROVEN)
    assert is_cordoned(server)


def test_kured_wait_command_succeeds_even_if_uncordon_fails(host, server, capsys) -> None:
    cordon(server)
    server.fail_next(500, path="nodes")
    wait(host, TRIAL, PROVEN)
    assert is_cordoned(server)
    assert "left to kured" in capsys.readouterr().err


def test_kured_starts_although_a_reboot_would_not_be_safe(host) -> None:
    assert wait(host, state("steady", "sound", "packages are half installed")) == ["Status"]


@pytest.mark.parametrize(
    "first",
    [
        {**state("armed"), "boot": "before"},
        {**state("armed"), "running": None},
        state("stranded", "worse", "it needs a human"),
    ],
)
def test_kured_waits_while_boot_is_unidentified_or_stranded(host, first) -> None:
    assert wait(host, first, PROVEN) == ["Status", "Status"]


@pytest.mark.parametrize(
    ("managers", "since"), [(["kured"], LONG_AGO), (["kured", "flux"], ""), ([], "")]
)
def test_cordon_is_attributed_to_kured_only_without_another_owner(managers, since) -> None:
    owned = {"f:spec": {"f:unschedulable": {}}}
    entries = [{"manager": name, "time": LONG_AGO, "fieldsV1": owned} for name in managers]
    other = {"manager": "kubelet", "time": LONG_AGO, "fieldsV1": {"f:status": {}}}
    assert find_start_of_kured_cordon({"metadata": {"managedFields": [other, *entries]}}) == since


@pytest.mark.parametrize("half", [{"mode": "observe"}, {"pinned": False}])
def test_node_that_is_being_armed_or_disarmed_holds_kured(host, half) -> None:
    assert wait(host, {**UNJUDGED, **half}, PROVEN) == ["Status", "Status"]


@pytest.mark.parametrize("shown", [state("armed", "sound"), {**PROVEN, "running": None}])
def test_kured_starts_beside_a_waiting_update_or_an_unidentified_boot(host, shown) -> None:
    assert wait(host, shown) == ["Status"]


def test_stranded_node_holds_kured_although_it_may_reboot_for_its_fix(host, capsys) -> None:
    wait(host, {**state("stranded", "worse"), "meaning": "it needs a human"}, PROVEN)
    assert "waiting: it needs a human" in capsys.readouterr().err
