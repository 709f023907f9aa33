"""No accident turns a no of `may-upgrade` into a yes, and no yes rests on an outdated plan."""

import fcntl
import json
import subprocess
import sys
from dataclasses import replace

import pytest

from tests.fakes.folder import write
from tests.unit.features.fleet.member_host import configure
from tests.unit.features.fleet.upgrading_node import FAILED, STOPPED, node
from trialboot.cli import commands
from trialboot.config import PATH
from trialboot.core.errors import ConfigError, HostError
from trialboot.core.protection.doctor_setting import DoctorSetting
from trialboot.core.rollout.board_entries import UPGRADE, Upgrading
from trialboot.features.fleet.rules.board.board_format import serialize_entry
from trialboot.host.records import backup_copy_path
from trialboot.records.fleet_records import LAST_ANSWER
from trialboot.records.package_result_records import DONE, REQUEST, STOPS, TURN
from trialboot.records.skipped_upgrade_records import load_skipped_upgrade
from trialboot.workers import fleet as poll_worker
from trialboot.writers.doctor_setting_files import write_drop_in

__all__ = ["node"]

PAUSED = {"gate": "closed"}
LIST = "/var/lib/apt/lists/mirror_Packages"
NIGHT = ("--automatic", "--wait", "30m")


def mistype_setting(node):
    configure(node.host, 'verify.unit = ["k3s"]')


def lose_mode(node):
    write(node.host.root, PATH, "")


def break_settings(node):
    write(node.host.root, PATH, "mode = armed")


def block_question(node):
    """Make the question's record unwritable, as a full disk does."""
    node.host.path(REQUEST).with_name(".upgrade-request.json.draft").mkdir()


def block_poll(node):
    """Leave room for the question, but not for what the poll stores."""
    node.host.path(REQUEST).with_name(".looked.json.draft").mkdir()


def kill_daemon(node):
    node.daemon_runs = lambda: False


def break_plan(node):
    node.plan = HostError("the mirror is away")
    write(node.host.root, LIST, "newer")


def lose_api_server(node):
    node.server.refuse_connections()


ERRORS = [mistype_setting, break_settings, block_question, lose_api_server]
ACCIDENTS = [*ERRORS, lose_mode, kill_daemon, break_plan]
OLD_FAILURE = {"node.b": serialize_entry(replace(FAILED, at="2025-06-01T00:00:00Z"))}


@pytest.mark.parametrize("accident", ACCIDENTS)
@pytest.mark.parametrize("board", [OLD_FAILURE, PAUSED], ids=["stopped", "paused"])
def test_no_stands_after_an_accident_in_this_night_and_in_the_next(node, board, accident):
    node.server.change_board(board)
    node.meanwhile(300, lambda: accident(node))
    assert node.ask(*NIGHT) == 3
    node.clock.sleep(10 * 86400)
    node.host.path(LAST_ANSWER).unlink()  # it has rebooted
    assert (node.ask(*NIGHT), node.ask(), node.reports) == (3, 3, [])


@pytest.mark.parametrize("board", [STOPPED, PAUSED], ids=["stopped", "paused"])
def test_what_a_routine_poll_has_heard_stands_until_a_new_answer(node, board):
    node.hears(board)
    kill_daemon(node)
    assert node.ask("--automatic", "--json") == 3
    assert json.loads(node.out)["stopped"] is (board is STOPPED)
    del node.daemon_runs
    node.hears(dict.fromkeys(board))
    assert not any(map(node.host.exists, (STOPS, backup_copy_path(STOPS))))
    kill_daemon(node)
    assert node.ask("--automatic") == HostError.exit_code


def test_yes_waits_until_all_records_are_on_disk(node):
    block_poll(node)
    assert (node.ask("--automatic"), "make room" in node.out) == (3, True)
    question = REQUEST.load(node.host)
    assert (node.ask("--automatic"), REQUEST.load(node.host)) == (3, question), "it asks nobody"
    node.host.path(REQUEST).with_name(".looked.json.draft").rmdir()
    assert node.ask("--automatic") == 0


def test_dead_daemon_lets_an_upgrade_run_that_lacks_the_stopped_version(node):
    node.hears(STOPPED)
    node.plan = "systemd 3\n"
    kill_daemon(node)
    assert (node.ask(*NIGHT), load_skipped_upgrade(node.host)) == (HostError.exit_code, None)


def meet_bug(node):
    node.plan = ValueError("a bug")
    write(node.host.root, LIST, "newer")


def test_bug_before_any_answer_is_left_to_the_drop_in(node):
    meet_bug(node)
    with pytest.raises(ValueError, match="a bug"):
        node.ask(*NIGHT)


@pytest.mark.parametrize(("accident", "why"), [(kill_daemon, "be asked"), (meet_bug, "a bug")])
def test_accident_during_a_wait_for_the_budget_skips_that_night(node, accident, why):
    turn = Upgrading(node="b", at=node.host.timestamp(), update=UPGRADE)
    node.server.add_node("b")
    node.server.change_board({"budget": "1", "node.b": serialize_entry(turn)})
    node.meanwhile(10, lambda: accident(node))
    assert (node.ask(*NIGHT), why in node.out) == (3, True)


@pytest.mark.parametrize("accident", ERRORS)
def test_automatic_upgrade_of_a_node_that_cannot_ask_is_skipped(node, accident):
    accident(node)
    assert node.ask(*NIGHT) == 3
    assert load_skipped_upgrade(node.host).why in node.out


def test_script_learns_of_a_mistake_at_once_if_nothing_is_stopped(node):
    mistype_setting(node)
    assert (node.ask("--wait", "1h"), node.clock.seconds) == (ConfigError.exit_code, 0)


def test_no_stands_if_it_cannot_be_printed(node):
    node.hears(PAUSED)
    with open("/dev/full", "w") as full, pytest.MonkeyPatch.context() as patch:  # noqa: PTH123  a device
        patch.setattr(sys, "stdout", full)
        assert commands.main(["may-upgrade"], node.host) == 3


def disarm(node):
    write(node.host.root, PATH, 'mode = "observe"\nverify.unit = 1\n')


def unset_upgrades(node):
    assert node.main(replace(node.host), "doctor", "--unset", "upgrades") == 0


@pytest.mark.parametrize("way_out", [disarm, unset_upgrades])
def test_operator_ends_a_wait_even_without_the_daemon(node, way_out):
    write_drop_in(node.host, DoctorSetting.UPGRADES)
    node.hears(STOPPED)
    kill_daemon(node)
    assert node.ask("--automatic") == 3
    node.meanwhile(300, lambda: way_out(node))
    assert (node.ask(*NIGHT), load_skipped_upgrade(node.host)) == (0, None)


@pytest.mark.parametrize("settings", ['mode = "observe"', 'mode = "armed"\nnode.enabled = false'])
def test_node_that_takes_no_turns_remembers_no_stop(node, settings):
    node.hears(PAUSED)
    write(node.host.root, PATH, settings)
    node.poll()
    assert not node.host.exists(STOPS)


# --- whose answer, and whose turn ---------------------------------------------------------------


def test_answer_to_an_earlier_question_is_no_yes(node):
    asked_at = node.host.timestamp()
    assert (node.ask(), node.ask("--done")) == (0, 0)
    earlier = replace(LAST_ANSWER.load(node.host), upgrade_asked_at=asked_at)
    node.host = replace(node.host, call=lambda *_: None)
    node.meanwhile(5, lambda: LAST_ANSWER.save(node.host, replace(earlier, soak=1.0)))
    assert (node.ask(), "not read in time" in node.out) == (3, True)


def test_poll_that_is_too_late_to_take_a_turn_is_no_yes(node):
    node.daemon_runs = lambda: not node.clock.sleep(130)
    assert (node.ask(), node.reports) == (3, [])


def test_two_questions_in_one_second_do_not_share_an_answer(node):
    node.hears(PAUSED)
    node.ask()
    first = replace(REQUEST.load(node.host), at=node.host.timestamp())
    REQUEST.save(node.host, first)
    node.ask()
    assert REQUEST.load(node.host).at > first.at


def test_turn_is_taken_after_the_clock_was_set_back(node):
    DONE.save(node.host, "2031-01-01T00:00:00Z")
    assert node.ask() == 0
    node.poll()
    assert node.reports == [Upgrading]


def test_returned_turn_stays_deleted(node):
    assert (node.ask(), node.ask("--done")) == (0, 0)
    assert TURN.load(node.host) is None


def test_yes_waits_until_the_daemon_has_stored_the_turn(node):
    node.poll = lambda: poll_worker.work(node.host)
    assert node.ask() == 3
    assert "the daemon has not stored this node's turn" in node.out
    del node.poll
    assert (node.ask(), TURN.load(node.host).plan) == (0, ("systemd@2",))


def test_lost_turn_comes_back_from_its_copy(node):
    node.ask()
    node.host.path(TURN).unlink()
    node.poll()
    assert node.reports == [Upgrading]


@pytest.mark.parametrize("asks_too", [False, True])
def test_timer_does_not_give_back_the_turn_of_a_play(node, monkeypatch, asks_too):
    node.ask()
    monkeypatch.setenv("INVOCATION_ID", "timer")
    assert not asks_too or node.ask("--automatic") == 0
    assert (node.ask("--done"), node.reports) == (0, [Upgrading])


# --- skipped upgrades ---------------------------------------------------------------------------


def end_service(node, monkeypatch, run, **result):
    with monkeypatch.context() as patch:
        for name, value in {"INVOCATION_ID": run, "SERVICE_RESULT": "success", **result}.items():
            patch.setenv(name, value)
        assert node.ask("--done") == 0
    skipped = load_skipped_upgrade(node.host)
    return skipped and skipped.why


def test_each_skipped_upgrade_is_stored_until_one_runs(node, monkeypatch):
    node.hears(PAUSED)
    assert (node.ask(), load_skipped_upgrade(node.host)) == (3, None)
    monkeypatch.setenv("INVOCATION_ID", "first")
    assert node.ask("--automatic") == 3
    assert end_service(node, monkeypatch, "first") == "the rollout is paused"
    assert end_service(node, monkeypatch, "killed").startswith("its service was stopped")
    assert "the upgrade was skipped" in node.err
    node.host.path("/run/trialboot/upgrade-skipped.json").unlink()  # it has rebooted
    assert load_skipped_upgrade(node.host).taker == "killed"
    assert end_service(node, monkeypatch, "third", EXIT_CODE="exited") is None


def test_observing_node_stores_no_skipped_upgrade(node, monkeypatch):
    disarm(node)
    assert end_service(node, monkeypatch, "stopped") is None


# --- the plan -----------------------------------------------------------------------------------


def test_plan_is_made_again_only_when_its_files_change(node):
    write(node.host.root, LIST, "")
    node.server.change_board(STOPPED)
    assert (node.ask("--wait", "3h"), node.plans) == (3, 1)

    def hold_package():
        node.plan = "curl 2\n"
        write(node.host.root, "/var/lib/dpkg/status", "Status: hold")

    node.meanwhile(3600, hold_package)
    assert (node.ask("--wait", "3h"), node.plans) == (0, 3)


def test_failed_plan_is_made_again_every_ten_minutes(node):
    write(node.host.root, LIST, "")
    node.server.change_board(STOPPED)
    node.plan = HostError("the mirror is away")
    node.meanwhile(900, lambda: setattr(node, "plan", "curl 2\n"))
    assert (node.ask("--wait", "1h"), node.plans) == (0, 3)


def test_fix_in_lists_that_are_not_local_is_seen_within_an_hour(node):
    node.server.change_board({**STOPPED, "soak": "30m"})
    node.meanwhile(60, lambda: setattr(node, "plan", "systemd 3\n"))
    assert (node.ask("--wait", "65m"), node.plans) == (0, 2)


def bring_stopped_version(node):
    node.plan = "curl 2\nsystemd 2\n"
    write(node.host.root, LIST, "newer")


def test_lists_that_arrive_during_the_poll_cost_the_turn(node):
    write(node.host.root, LIST, "")
    node.server.change_board(STOPPED)
    node.plan = "curl 2\n"
    node.meanwhile(1, lambda: bring_stopped_version(node))
    assert (node.ask(), "systemd@2 has failed" in node.out, node.reports) == (3, True, [])


@pytest.mark.parametrize(("later", "code"), [("curl 2\n", 0), ("systemd 2\n", 3)])
def test_plan_without_local_lists_is_made_again_before_a_late_yes(node, later, code):
    node.server.change_board({**STOPPED, **PAUSED})
    node.plan = "curl 2\n"
    node.meanwhile(200, lambda: setattr(node, "plan", later))
    node.meanwhile(400, lambda: node.server.change_board({"gate": None}))
    assert (node.ask("--wait", "1h"), node.plans) == (code, 2)


def test_yes_waits_for_the_lists_that_apt_is_fetching(node):
    write(node.host.root, LIST, "")
    node.server.change_board(STOPPED)
    node.plan = ""
    lock = write(node.host.root, "/var/lib/apt/lists/lock", "")
    hold = (
        f"import fcntl; f = open('{lock}', 'w'); fcntl.lockf(f, {fcntl.LOCK_EX}); print(); input()"
    )
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
    with subprocess.Popen([sys.executable, "-uc", hold], **pipes) as apt:
        apt.stdout.readline()
        node.meanwhile(60, lambda: (bring_stopped_version(node), apt.communicate(b"\n")))
        assert node.ask() == 3
