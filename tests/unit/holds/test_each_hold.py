"""Each kind of hold, from the facts that cause it to everything that passes it on."""

import json
from dataclasses import replace
from pathlib import Path

import pytest

from tests.unit.cli.shell import Shell
from tests.unit.core.trial.flat import flat_replace
from tests.unit.core.trial.next_boots import HELD, NEXT_BOOT, ROW
from tests.unit.core.trial.samples import GOOD, NEW, SOUND, STEADY, UNSURE, WAITING, condemned
from tests.unit.report.shown import status
from tests.unit.report.states import REFUSED, WISH, blocked_drain, state, view
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.rollout.board import LastBoardAnswer, PackageWait, Permission
from trialboot.core.rollout.may_reboot import list_reboot_holds
from trialboot.core.status_enums import KNOWN_GOOD, BoardAnswer, ChangeArea, ChangeRisk, Phase
from trialboot.core.timestamp import add_seconds
from trialboot.core.trial.queries.wait_reasons import WaitKind as Kind
from trialboot.core.trial.state import Trial
from trialboot.core.trial.state_types import DelayedHandback, Drill, DrillFault
from trialboot.features.fleet.rules.overview.node_summary import build_node_summary
from trialboot.report.metrics import render_metrics_page

NOW = Shell(Path("/nowhere")).host.timestamp()
YES = Permission(answer=BoardAnswer.GO, why="go")
WAIT = Permission(answer=BoardAnswer.WAIT, why="w1 goes first")
AWAY = Permission(answer=BoardAnswer.AWAY, why="no route")
GO = LastBoardAnswer(at=NOW, permission=YES, fingerprint=NEW.boot_set.fingerprint)
SAME = replace(NEXT_BOOT, wanted=GOOD, next_entry=GOOD.entry, changes=())
DRILL = Drill(failure=DrillFault.NETWORK, at=NOW, boot="before")
KEXEC = replace(ROW, area=ChangeArea.LOADER, subject="kexec", risk=ChangeRisk.DANGER, why="staged")
HALF_DONE = replace(NEXT_BOOT.condition, updates=("0001",))
BLOCKED = replace(blocked_drain(NOW), desired=replace(WISH, boot=STEADY.boot, cordoned=False))
RUNC = PackageWait("runc has no verdict", "runc")
DELAY = DelayedHandback(why="this host's own default has failed")
RECALLED = flat_replace(STEADY, wants_reboot="recalled")


def node(trial=STEADY, **changed):
    return {"made": flat_replace(trial, **changed)}


def failed(**how):
    return node(condemned=(replace(condemned(NEW), **how),))


def refused(**why):
    return node(refused=replace(REFUSED, fingerprint=NEW.boot_set.fingerprint, **why))


def boots(**changed):
    return {"next_boot": replace(NEXT_BOOT, **changed)}


def board(**changed):
    return {"asked": replace(GO, **changed), "is_member": True}


FREE = {"made": WAITING, "next_boot": NEXT_BOOT, "at": NOW}
"""A node that may try its update. Each case replaces some of these facts."""
IDLE = {"made": STEADY, "next_boot": SAME}
UNSAFE = [
    (Kind.PACKAGE_RUN, "busy", {"package_run": "apt"}),
    (Kind.OUTDATED, "busy", {"stale": True}),
    (Kind.LOADER_NOT_SET, "busy", {"unfinished": True}),
    (Kind.UNSTORED, "disk", {"has_unstored_records": True}),
    (Kind.NO_SNAPSHOT, "busy", {"next_boot": None}),
    (Kind.HALF_INSTALLED, "half_installed", boots(condition=HALF_DONE)),
    (Kind.DRILL_WAITS, "drill", IDLE | node(drill=DRILL)),
    (Kind.DRILL_RUNS, "drill", IDLE | node(drill=replace(DRILL, cut_off=STEADY.boot))),
    (Kind.TRIAL, "trial", node(WAITING, phase=Phase.TRIAL, running=NEW)),
    (Kind.ROLLBACK, "trial", node(phase=Phase.CONDEMNED)),
    (Kind.STRANDED, "stranded", node(phase=Phase.STRANDED)),
    (Kind.STRANDED_OFF_KNOWN_GOOD, "stranded", node(phase=Phase.STRANDED, running=NEW)),
    (Kind.NO_VERDICT, "no_verdict", node(WAITING, judged=UNSURE)),
    (Kind.REPORT_ONLY, "no_fallback", node(report_only="its record is lost")),
    (Kind.NO_BOOT_PASSED, "no_fallback", node(Trial(running=GOOD))),
    (Kind.NO_FALLBACK, "no_fallback", node(Trial(running=GOOD, judged=SOUND))),
    (Kind.NO_FALLBACK, "no_fallback", node(Trial())),
    (Kind.NO_FALLBACK, "no_fallback", node() | boots(provisional="it has never booted")),
    (Kind.KNOWN_GOOD_DAMAGED, "damaged", boots(damage=("its initrd is gone",))),
    (Kind.NEXT_BOOT_UNKNOWN, "next_boot", boots(wanted=Unknown("no menu"))),
    (Kind.NEXT_BOOT_UNFIT, "next_boot", boots(wanted=replace(NEW, objections=("no driver",)))),
    (
        Kind.NEXT_BOOT_FAILED,
        "next_boot",
        node(failed()["made"], pinned=False) | {"mode": "observe"},
    ),
    (Kind.LOADER_DANGER, "next_boot", boots(changes=(ROW, KEXEC))),
]
NO_TRIAL_WILL_COME = [
    (Kind.UPDATE_UNKNOWN, "held_back", node() | boots(wanted=Unknown("no menu"))),
    (Kind.SECOND_TRIAL, "held_back", failed(in_doubt=True)),
    (Kind.RECALLED, "held_back", failed(recalled=True)),
    (Kind.FAILED, "held_back", failed(recalled=True, reasons=("its pods fail",))),
    (Kind.FAILED, "held_back", failed()),
    (Kind.OBSTACLE, "held_back", refused(objections=(), obstacles=("/boot is full",))),
    (Kind.REFUSED, "held_back", refused(objections=("no driver",))),
    (Kind.DISARMED, "held_back", node(delayed_handback=DELAY) | {"mode": "observe"}),
    (Kind.NOT_ARMED, "held_back", node() | boots(next_entry=KNOWN_GOOD)),
    (Kind.FLEET, "rollout", board(permission=replace(WAIT, answer=BoardAnswer.FAILED))),
]
OF_CLUSTER = [
    (Kind.BROKEN_NODES, "broken_nodes", board(reboot_waits="w1 is broken")),
    (Kind.CONTROL_PLANE, "control_plane", board(quorum_waits="s2 is away")),
    (Kind.STORAGE, "storage", board(storage_waits="the last replica")),
    (Kind.PACKAGES, "packages", board(package_wait=RUNC)),
]
OF_CLUSTER_AT_REST = [
    *((kind, name, facts | IDLE) for kind, name, facts in OF_CLUSTER),
    (Kind.BOARD_AWAY, "board_away", IDLE | board(permission=AWAY)),
]
WAITS = [
    (Kind.HOLD, "held_back", node(HELD)),
    (Kind.FLEET, "rollout", board(permission=WAIT)),
    (Kind.FLEET, "rollout", board(permission=AWAY)),
    (Kind.FLEET, "rollout", board(fingerprint=GOOD.boot_set.fingerprint)),
    (Kind.FLEET, "rollout", {"is_member": True}),
    (Kind.TURN, "rollback_turn", node(RECALLED) | board(return_turn=WAIT)),
    (Kind.TURN, "rollback_turn", node(RECALLED, hold=HELD.hold) | board()),
    *OF_CLUSTER,
    *OF_CLUSTER_AT_REST,
]
ONLY_FOR_KURED = {
    Kind.DRAIN_BLOCKED: {"delivered": BLOCKED},
    Kind.OLD_ANSWER: board(at=add_seconds(NOW, -600)),
}
FOR_ALL = [*UNSAFE, *NO_TRIAL_WILL_COME, *WAITS]


def for_each(cases):
    return pytest.mark.parametrize("case", cases, ids=lambda case: case[0].name)


def ask_kured(root, facts, *, for_libc=False):
    """Return the exit codes of the sentinel, and of the step that follows the drain."""
    shell = Shell(root, daemon=state(**FREE | facts))
    if for_libc:
        shell.write("/run/reboot-required", "")
    return [shell.run("kured", step, "--reboot-required") for step in ("sentinel", "reserve")]


def list_hold_names(facts):
    return [*state(**FREE | facts)["may_reboot"]["holds"]]


def test_each_kind_has_a_case():
    assert {kind for kind, _, _ in FOR_ALL} | {*ONLY_FOR_KURED} == {*Kind}


@for_each(FOR_ALL)
def test_facts_cause_their_hold_and_no_other(case):
    kind, _, facts = case
    assert [reason.kind for reason in list_reboot_holds(view(**FREE | facts))] == [kind]


@for_each(FOR_ALL)
def test_command_and_metrics_name_the_hold(tmp_path, case):
    _, name, facts = case
    shell = Shell(tmp_path, daemon=state(**FREE | facts))
    assert shell.run("may-reboot", "--json") == (1 if case in UNSAFE else 3)
    said = json.loads(shell.out)
    (why,) = said["reasons"]
    assert (said["holds"], said["drain_waits"]) == ({name: why}, [])
    assert why.split(": ")[-1]
    lines = render_metrics_page(shell.daemon, 0.0).decode().splitlines()
    assert {"trialboot_may_reboot 0.0", f'trialboot_reboot_hold{{hold="{name}"}} 1.0'} < {*lines}


@for_each(FOR_ALL)
def test_kured_waits_unless_libc_asks_and_no_trial_will_come(tmp_path, case):
    assert ask_kured(tmp_path, case[2]) == [1, 1]
    code = 0 if case in NO_TRIAL_WILL_COME else 1
    assert ask_kured(tmp_path, case[2], for_libc=True) == [code, code]


@for_each(OF_CLUSTER)
def test_cluster_holds_a_reboot_for_libc_beside_a_failed_update(tmp_path, case):
    assert ask_kured(tmp_path, case[2] | failed(), for_libc=True) == [1, 1]


@for_each(OF_CLUSTER)
@pytest.mark.parametrize(
    "other",
    [
        node(WAITING, alone=NEW.boot_set.fingerprint),
        node(WAITING, broken="no runc"),
        node(pinned=False) | {"mode": "observe"},
        node(HELD) | {"without_change": True},
    ],
)
def test_nothing_on_the_node_overrules_what_the_poll_has_found(case, other):
    assert list_hold_names(case[2] | other) == [case[1]]


@for_each([case for case in UNSAFE if case[0] not in {Kind.STRANDED, Kind.REPORT_ONLY}])
def test_unsafe_reboot_stays_so_on_a_broken_node_that_also_waits_for_others(case):
    facts = FREE | case[2] | board(quorum_waits="s2 is away") | {"without_change": True}
    said = state(**facts | node(facts["made"], broken="no runc"))["may_reboot"]
    assert (said["refusal"], said["reasons"][1:]) == ("other", ["s2 is away"])


@pytest.mark.parametrize("facts", ONLY_FOR_KURED.values())
def test_futile_drain_holds_only_the_sentinel(tmp_path, facts):
    assert (ask_kured(tmp_path, board()), ask_kured(tmp_path, facts)) == ([0, 0], [1, 0])
    assert list_hold_names(facts) == []


@pytest.mark.parametrize("facts", [IDLE, failed(), node(RECALLED)])
def test_blocked_drain_holds_the_sentinel_for_a_reboot_of_any_purpose(tmp_path, facts):
    assert ask_kured(tmp_path, facts | {"delivered": BLOCKED}, for_libc=True) == [1, 0]


def test_packages_are_not_called_half_installed_during_their_run():
    assert list_hold_names({"package_run": "apt"} | boots(condition=HALF_DONE)) == ["busy"]


def test_hold_is_described_by_its_first_reason():
    said = state(**FREE, package_run="apt", unfinished=True)["may_reboot"]
    assert said["holds"] == {"busy": "a package run is under way (apt)"}


@for_each(OF_CLUSTER_AT_REST)
@pytest.mark.parametrize("verdict", [SOUND, UNSURE])
def test_status_shows_each_hold_of_the_cluster_once(case, verdict):
    made = state(**FREE | case[2] | node(judged=verdict))
    assert " ".join(status(made)).count(made["may_reboot"]["holds"][case[1]]) == 1


@for_each([case for case in (*UNSAFE, *OF_CLUSTER) if "made" not in case[2]])
def test_status_offers_no_reboot_and_the_plugin_gets_each_lasting_hold_of_the_node(case):
    facts = FREE | case[2]
    made = state(**facts)
    (why,) = made["may_reboot"]["reasons"]
    assert "systemctl reboot" not in " ".join(status(made))
    summary = build_node_summary(WAITING, facts["next_boot"], asked=facts.get("asked"))
    is_left_out = case[1] in {"busy", "disk", "broken_nodes", "control_plane"}
    assert summary.held == ("" if is_left_out else why)


def test_full_disk_holds_no_reboot_of_a_node_that_only_observes():
    assert "disk" not in list_hold_names({"has_unstored_records": True, "mode": "observe"})


def test_plugin_gets_the_nodes_own_hold_first():
    assert "freeze" in build_node_summary(HELD, NEXT_BOOT, asked=GO).held


def test_state_keeps_each_wait_of_the_board_under_its_own_key():
    waits = board(reboot_waits="w1", quorum_waits="s2", return_turn=WAIT, package_wait=RUNC)
    fleet = state(**FREE | waits)["fleet"]
    assert [fleet[f"{x}_waits"] for x in ("reboot", "quorum", "return")] == ["w1", "s2", WAIT.why]
    assert [(x["what"], x["why"]) for x in fleet["package_waits"]] == [("reboot", RUNC.why)]


@pytest.mark.parametrize(("phase", "names"), [(Phase.STRANDED, []), (Phase.CONDEMNED, ["trial"])])
def test_broken_node_reboots_for_its_fix_only_once_its_rollback_is_over(phase, names):
    assert list_hold_names(node(phase=phase, broken="no runc")) == names


def test_sentinel_names_the_hold_rather_than_the_futile_drain(tmp_path):
    shell = Shell(tmp_path, daemon=state(**FREE, package_run="apt", delivered=BLOCKED))
    assert (shell.run("kured", "sentinel"), "package run" in shell.out) == (1, True)


def test_yes_comes_without_a_warning_on_a_node_without_longhorn(tmp_path):
    shell = Shell(tmp_path, daemon=state(**FREE))
    assert (shell.run("may-reboot"), shell.err) == (0, "")
