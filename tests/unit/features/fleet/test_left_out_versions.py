"""apt's automatic upgrade leaves out stopped versions, and the node remembers which.

The real apt reads the blacklist in tests/system/test_upgrade_plan.py.
"""

import re
from dataclasses import replace

import pytest

from tests.fakes.folder import write
from tests.unit.cli.node_in_repair import NO_CONTAINERS
from tests.unit.core.trial.samples import SOUND
from tests.unit.features.fleet.upgrading_node import FAILED, node
from trialboot.config import PATH
from trialboot.core.daemon_paths import APT_CONFIG
from trialboot.core.errors import HostError
from trialboot.core.protection.doctor_setting import DoctorSetting
from trialboot.core.rollout.board_entries import UPGRADE, Upgrading
from trialboot.features.fleet.rules.board.board_format import serialize_entry
from trialboot.features.fleet.rules.polls.poll_times import RARELY, seconds_until_next_poll
from trialboot.features.fleet.stored_board_answers import read_local_fleet_state
from trialboot.records import trial_records
from trialboot.records.fleet_records import LAST_ANSWER
from trialboot.records.package_result_records import REQUEST, STOPS, TURN
from trialboot.records.skipped_upgrade_records import load_skipped_upgrade
from trialboot.records.waiting_package_records import POLLED, load_waiting_packages
from trialboot.workers import fleet as poll_worker
from trialboot.writers.doctor_setting_files import write_drop_in

__all__ = ["node"]

SYSTEMD = "systemd 2 systemd 2\nsystemd 2 libsystemd0 2\n"
CURL, DEPENDENT = "curl 2 curl 2\n", "dbus 2 dbus 2\n"
LIST = "/var/lib/apt/lists/mirror_Packages"
NIGHT = ("--automatic", "--wait", "30m")
DAY = 86400


def stop(*suspects, **facts):
    failure = replace(FAILED, suspects=suspects or FAILED.suspects, **{"complete": True, **facts})
    return {"node.b": serialize_entry(failure)}


def read_blacklist(node):
    return re.findall(r'Blacklist:: "(.*)";', node.host.read_text(APT_CONFIG))


@pytest.fixture
def apt(node, monkeypatch):
    """The node within apt's service. Its dbus needs its libsystemd0."""

    def run(argv, **how):
        plan = ask_apt(argv, **how)
        if f"APT_CONFIG={APT_CONFIG}" not in argv:
            return plan
        if node.second_plan is not None:
            return node.second_plan()
        listed = "|".join(read_blacklist(node))
        rows = ((x, x.split(" ")[2].replace("dbus", "libsystemd0")) for x in plan.splitlines(True))
        return "".join(line for line, name in rows if not re.match(listed, name))

    ask_apt, node.second_plan = node.host.run, None
    node.host, node.plan = replace(node.host, run=run), CURL + DEPENDENT + SYSTEMD
    monkeypatch.setenv("APT_CONFIG", APT_CONFIG)
    write(node.host.root, APT_CONFIG, "")
    write(node.host.root, LIST, "")
    node.server.add_node("b")
    node.server.change_board(stop())
    return node


def list_waits(node):
    return {x.version: x.cause for x in load_waiting_packages(node.host).packages}


def test_rest_gets_a_turn_and_the_node_remembers_what_it_lacks(apt):
    assert apt.ask("--automatic") == 0
    assert apt.out == "yes: it is this node's turn; left out: dbus@2, systemd@2\n"
    assert read_blacklist(apt) == ["libsystemd0(:|$)", "systemd(:|$)"]
    assert (TURN.load(apt.host).plan, load_skipped_upgrade(apt.host)) == (("curl@2",), None)
    assert list_waits(apt) == {"systemd@2": "failed", "dbus@2": "kept_back"}


def test_nothing_but_stopped_versions_needs_no_turn_and_no_wait(apt):
    apt.plan = SYSTEMD
    assert (apt.ask(*NIGHT), apt.reports, apt.clock.seconds < 60) == (0, [], True)
    assert (len(read_blacklist(apt)), list_waits(apt)) == (2, {"systemd@2": "failed"})


def test_stop_that_has_ended_since_the_last_poll_leaves_out_nothing(apt):
    apt.plan = SYSTEMD
    apt.hears(stop())
    apt.server.change_board({"node.b": None})
    assert (apt.ask(*NIGHT), read_blacklist(apt), apt.reports) == (0, [], [Upgrading])


def test_only_names_from_apt_enter_the_blacklist_and_none_is_syntax(apt):
    apt.server.change_board(stop("systemd@2", "*@*", ".*@2"))
    apt.plan = CURL + 'systemd 2 lib++.x";#clear 2\n'
    assert (apt.ask("--automatic"), read_blacklist(apt)) == (0, ["lib[+][+][.]x...clear(:|$)"])


@pytest.mark.parametrize(("name", "similar"), [("g++", "git"), ("docker.io", "docker-io")])
def test_stopped_name_with_plus_or_dot_leaves_out_no_similar_name(apt, name, similar):
    apt.plan = f"systemd 2 {name} 2\nother 2 {similar} 2\n"
    assert (apt.ask("--automatic"), TURN.load(apt.host).plan) == (0, ("other@2",))


@pytest.mark.parametrize(
    ("stopped", "blacklist", "rest"),
    [
        ("iptables@removed", ["iptables"], ("curl@2", "iptables@2")),
        ("iptables@2", ["iptables", "libxtables"], ("curl@2",)),
    ],
)
def test_stopped_removal_is_left_out_under_either_name(apt, stopped, blacklist, rest):
    apt.server.change_board(stop(stopped))
    apt.plan = CURL + "iptables 2 libxtables 2\niptables  iptables \n"
    assert (apt.ask("--automatic"), TURN.load(apt.host).plan) == (0, rest)
    assert read_blacklist(apt) == [f"{name}(:|$)" for name in blacklist]
    assert list_waits(apt) == {stopped: "failed"}


def test_stopped_removal_holds_the_whole_upgrade_without_the_blacklist(apt, monkeypatch):
    monkeypatch.setenv("APT_CONFIG", "")
    apt.server.change_board(stop("iptables@removed"))
    apt.plan = CURL + "iptables  iptables \n"
    assert (apt.ask("--automatic"), list_waits(apt)) == (3, {"iptables@removed": "failed"})


@pytest.mark.parametrize(
    ("stopped", "is_left_out"), [("go@1", True), ("go@1+b6", True), ("go@1+b5", False)]
)
def test_rebuild_is_stopped_by_its_own_name_and_by_that_of_0_9_0(apt, stopped, is_left_out):
    apt.server.change_board(stop(stopped))
    apt.plan = CURL + "go 1 tool 1+b6\n"
    assert (apt.ask("--automatic"), read_blacklist(apt)) == (0, ["tool(:|$)"] * is_left_out)
    assert list(list_waits(apt)) == [stopped] * is_left_out


# --- the whole skip -----------------------------------------------------------------------------


def cut_list_short(node):
    node.server.change_board(stop(complete=False))


def erase_blacklist(node):
    node.second_plan = lambda: node.plan


def break_second_plan(node):
    def fail():
        raise HostError("apt has failed")

    node.second_plan = fail


def meet_bug_in_second_plan(node):
    node.server.change_board({"gate": "closed"})
    node.meanwhile(60, lambda: setattr(node, "second_plan", lambda: 1 / 0))
    node.meanwhile(60, lambda: write(node.host.root, LIST, "newer"))
    node.meanwhile(600, lambda: node.server.change_board({"gate": None}))


def block_blacklist(node):
    node.host.path(APT_CONFIG).with_name(".apt.conf.draft").mkdir()


def block_stops(node):
    node.host.path(STOPS).with_name(".upgrade-stops.json.draft").mkdir()


def block_record(node):
    node.host.path(STOPS).with_name(".upgrade-left-out.json.draft").mkdir()


def kill_daemon_after_first_answer(node):
    node.daemon_runs = lambda: not node.polls


@pytest.mark.parametrize(
    "cause",
    [
        *(cut_list_short, erase_blacklist, break_second_plan, meet_bug_in_second_plan),
        *(block_blacklist, block_stops, block_record, kill_daemon_after_first_answer),
    ],
)
def test_whole_upgrade_is_skipped_unless_the_rest_is_known_to_be_free(apt, cause):
    cause(apt)
    assert (apt.ask(*NIGHT), Upgrading in apt.reports) == (3, False)


@pytest.mark.parametrize(
    ("config", "options"), [("", ["--automatic"]), ("/etc/own", ["--automatic"]), (APT_CONFIG, [])]
)
def test_caller_that_does_not_use_the_list_gets_a_no(apt, monkeypatch, config, options):
    monkeypatch.setenv("APT_CONFIG", config)
    assert (apt.ask(*options), read_blacklist(apt)) == (3, [])
    assert list_waits(apt) == {"systemd@2": "failed"}


# --- during a wait ------------------------------------------------------------------------------


def fill_budget(node):
    turn = Upgrading(node="c", at=node.host.timestamp(), update=UPGRADE)
    node.server.add_node("c")
    node.server.change_board({"budget": "1", "node.c": serialize_entry(turn)})


def test_wait_for_the_budget_plans_twice_and_asks_only_for_the_rest(apt):
    fill_budget(apt)
    assert (apt.ask(*NIGHT), apt.plans, REQUEST.load(apt.host).plan) == (3, 2, ("curl@2",))
    assert not LAST_ANSWER.load(apt.host).upgrade_wait.is_stopped


def test_stop_that_ends_during_the_wait_empties_the_list(apt):
    fill_budget(apt)
    apt.meanwhile(300, lambda: apt.server.change_board({"node.b": None, "node.c": None}))
    assert (apt.ask(*NIGHT), read_blacklist(apt), list_waits(apt)) == (0, [], {})
    assert "systemd@2" in TURN.load(apt.host).plan


def test_stopped_version_that_arrives_during_the_poll_is_left_out_too(apt):
    def publish():
        apt.plan = CURL + SYSTEMD
        write(apt.host.root, LIST, "newer")

    apt.plan = CURL
    apt.meanwhile(1, publish)
    assert (apt.ask("--automatic"), len(read_blacklist(apt))) == (0, 2)


def test_disarming_ends_the_wait_for_all_packages(apt):
    fill_budget(apt)
    apt.meanwhile(300, lambda: write(apt.host.root, PATH, 'mode = "observe"'))
    assert (apt.ask(*NIGHT), read_blacklist(apt)) == (0, [])


# --- what is remembered -------------------------------------------------------------------------


def pass_night(node, plan):
    node.clock.sleep(DAY)
    node.plan = plan
    code = node.ask("--automatic")
    node.ask("--done")
    return code


def test_wait_outlasts_nights_a_reboot_and_its_stop_until_an_upgrade_gets_a_yes(apt):
    pass_night(apt, DEPENDENT + SYSTEMD)
    first = load_waiting_packages(apt.host).packages
    for _ in range(10):
        pass_night(apt, DEPENDENT + SYSTEMD)
    for record in (LAST_ANSWER, POLLED):
        record.remove(apt.host)
    assert load_waiting_packages(apt.host).packages == first

    apt.hears({"node.b": None, "gate": "closed"})
    assert pass_night(apt, DEPENDENT + SYSTEMD) == 3
    assert list_waits(apt) == {"systemd@2": "freed", "dbus@2": "freed"}
    apt.hears({"gate": None})
    assert (pass_night(apt, DEPENDENT + SYSTEMD), list_waits(apt)) == (0, {})


def test_node_that_lacks_a_package_reads_the_board_each_hour(apt):
    pass_night(apt, SYSTEMD)
    known = read_local_fleet_state(apt.host, trial_records.read_trial(apt.host), None)
    assert seconds_until_next_poll(known, now=apt.host.timestamp()) <= RARELY


def test_unreadable_stops_free_nothing(apt):
    pass_night(apt, SYSTEMD)
    STOPS.remove(apt.host)
    write(apt.host.root, STOPS, "{")
    assert list_waits(apt) == {"systemd@2": "failed"}


def test_record_ends_with_the_timer_or_with_the_setting(apt):
    pass_night(apt, SYSTEMD)
    apt.clock.sleep(9 * DAY)
    assert list_waits(apt) == {}
    write_drop_in(apt.host, DoctorSetting.UPGRADES)
    pass_night(apt, SYSTEMD)
    assert apt.main(apt.host, "doctor", "--unset", "upgrades") == 0
    assert list_waits(apt) == {}


def list_commands(node):
    return [step.command for step in load_waiting_packages(node.host).steps]


def test_retry_is_offered_from_the_night_in_which_a_suspect_has_a_newer_version(apt):
    apt.server.change_board(stop("curl@2", "systemd@2"))
    pass_night(apt, CURL + SYSTEMD)
    assert list_commands(apt) == []
    for plan in (CURL + "systemd 3 systemd 3\n", CURL):
        assert (pass_night(apt, plan), read_blacklist(apt)) == (0, ["curl(:|$)"])
        assert list_commands(apt) == ["kubectl trialboot retry b"]


def test_reboot_that_waits_for_a_stopped_version_is_listed_with_its_step(apt):
    apt.server.change_board(stop(is_unhealthy=True, is_in_service=True))
    apt.install("1", "2")
    apt.judge(SOUND)
    began = apt.host.timestamp()
    apt.clock.sleep(DAY)
    poll_worker.work(apt.host)
    waiting = load_waiting_packages(apt.host)
    assert [(x.what, x.version, x.since) for x in waiting.packages] == [
        ("reboot", "systemd@2", began)
    ]
    assert "trialboot accept" in waiting.steps[0].text
    apt.hears({"node.b": None})
    assert not apt.host.exists(POLLED)


def test_step_on_the_failed_node_does_not_name_it_as_another_node(apt):
    apt.install("1", "2")
    apt.judge(NO_CONTAINERS)
    pass_night(apt, SYSTEMD)
    poll_worker.work(apt.host)
    steps = load_waiting_packages(apt.host).steps
    assert [step.text for step in steps] == ["Packages have failed on this node. The next step:"]
