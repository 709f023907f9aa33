"""The examples for Ansible, run by ansible-core itself."""

import json
import platform
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path

import pytest

from tests.fakes.folder import write
from tests.system.ansible import EXAMPLES, FENCE, connect, play, run
from tests.system.cluster_node import CONFIGURATION, furnished, running
from tests.system.conftest import Lend
from tests.system.packages import Installed
from tests.system.play_nodes import (
    ARMED,
    BAD,
    BAD_TWICE,
    BAD_WITHOUT_TRIAL,
    COMES_BACK,
    FAILS,
    FINE,
    GIVES_UP,
    NOT_TRIED,
    PACKAGES,
    SERVER,
    TRIALBOOT,
    UNCHANGED,
    WENT_BACK,
    Folders,
    result_of,
    served_urls,
)
from tests.system.switch import Switch
from tests.system.toys import KERNELS

pytestmark = pytest.mark.long


@pytest.mark.parametrize("example", ["install.yml", "upgrade.yml"])
@pytest.mark.parametrize(
    "checks",
    [
        ("ansible-playbook", "--syntax-check"),
        ("ansible-lint", "--offline", "--strict", "--profile=production"),
    ],
    ids=lambda words: words[0],
)
def test_playbooks_pass_syntax_check_and_ansible_lint(tmp_path, checks, example):
    done = run(tmp_path, *FENCE, *checks, EXAMPLES / example)
    assert done.returncode == 0, done.stdout + done.stderr


# --- an upgrade, on nodes that are folders ------------------------------------------------------


@pytest.fixture
def folders(tmp_path: Path) -> Folders:
    return Folders(tmp_path)


@pytest.mark.parametrize(
    ("trial", "why"),
    [
        (BAD, "Its update has not passed: it is recovered"),
        (BAD_TWICE, "Its update has not passed: it is stranded"),
        (NOT_TRIED, "Its update has not passed: it is armed"),
        (BAD_WITHOUT_TRIAL, "Its verdict is worse"),
    ],
)
def test_upgrade_playbook_stops_after_failed_canary(folders, trial, why):
    folders.add(canary={"trial": trial}, other={})
    said = folders.play(2)
    assert why in said
    assert "the story of canary" in said
    assert folders.who("reboots") == ["canary"]


@pytest.mark.parametrize("verdict", ["worse", "unsure"])
@pytest.mark.parametrize("changes_boot", ["0", "1"])
def test_upgrade_playbook_awaits_the_verdict_on_the_packages(folders, verdict, changes_boot):
    harmed = {"next": changes_boot, "upgraded": f"0 steady\n0 steady {verdict}"}
    folders.add(a=PACKAGES | harmed, b=PACKAGES)
    assert "the story of a" in folders.play(2)
    assert folders.log() == ["a asks", "a asks", "a installs", "a done"]


def test_upgrade_playbook_stops_with_the_error_of_apt(folders):
    folders.add(a=PACKAGES | {"apt-fails": "E: no space left"}, b=PACKAGES)
    assert "upgrade.log ends with:\nE: no space left" in folders.play(2)
    assert (folders.who("done"), folders.who("reboots")) == (["a"], [])


def test_upgrade_playbook_has_no_check_mode(folders):
    folders.add(a=PACKAGES)
    assert "has no check mode" in folders.play(2, "--check")
    assert folders.log() == []


def test_upgrade_playbook_only_reboots_without_the_tag_packages(folders):
    folders.add(a=PACKAGES)
    folders.play(0, "--skip-tags=packages")
    assert folders.log() == ["a reserves", "a reboots"]


def test_upgrade_playbook_names_each_step_and_ends_with_a_table(folders):
    folders.add(a=SERVER | PACKAGES, b=SERVER | UNCHANGED, c=SERVER | FAILS, d=SERVER)
    said = folders.play(2)
    first = said.split("PLAY [Upgrade a control plane node]")[1].splitlines()
    assert [line for line in first if line.startswith("a: ")] == [
        "a: runs 6.1, and its verdict is sound",
        "a: will get runc, sed",
        "a: installs",
        "a: has installed, and its verdict is sound",
        "a: reboots",
        f"a: has booted {platform.release()}",
        "a: the verdict on that boot is sound",
        "a: upgraded, rebooted",
    ]
    assert len(first) <= 32
    assert (
        "NODE  PACKAGES  KERNEL      VERDICT  RESULT\n"
        "a     2         6.1 -> 6.2  sound    upgraded, rebooted\n"
        "b     -         6.1         sound    nothing to do\n"
        "c     -         6.1         sound    STOPPED\n"
        "d     -         6.1         sound    not begun\n"
    ) in said.rpartition("TASK [")[2]


def test_new_fault_stops_each_run_although_an_old_one_does_not(folders):
    old = UNCHANGED | PACKAGES | {"life": "0 steady worse routes"}
    folders.add(a=old, b=old | {"upgraded": "0 steady worse devices"}, c=PACKAGES)
    for _ in range(2):
        said = folders.play(2)
        assert "keeps its old fault" in said.partition("The play has stopped at b")[0]
        assert "c asks" not in folders.log()
    write(folders.folder, "b/life", "0 steady sound\n")
    folders.play(0)
    assert [*folders.folder.glob("*/faults-note")] == []


@pytest.mark.parametrize("example", ["install.yml", "upgrade.yml"])
@pytest.mark.parametrize(
    ("hosts", "options"),
    [("", ()), ("[server]\na\n[agent]\nb\n", ()), ("b\n[nodes]\na\n", ("--limit=b",))],
    ids=["no host", "other groups", "another limit"],
)
def test_playbooks_fail_if_they_match_no_node(tmp_path, example, hosts, options):
    inventory = f"--inventory={write(tmp_path, 'hosts.ini', hosts)}"
    done = run(
        tmp_path, *FENCE, "--net", "ansible-playbook", inventory, *options, EXAMPLES / example
    )
    assert (done.returncode, "No host matches 'nodes'" in done.stdout) == (2, True), done.stdout
    assert ("these groups: agent, server" in done.stdout) == ("server" in hosts)


# --- a node that does not answer ----------------------------------------------------------------


@pytest.mark.parametrize("example", ["install.yml", "upgrade.yml"])
def test_playbooks_change_nothing_if_a_node_does_not_answer(folders, example):
    folders.add(a=PACKAGES, b={"away-after": ""})
    write(folders.folder, "log", "")
    done = run(folders.folder, *FENCE, *play(folders.names, example, drain=False))
    assert done.returncode == 2
    assert "stopped at b, because it cannot run a command there: No route to host" in done.stdout
    assert done.stdout.count("PLAY [") == 2


@pytest.mark.parametrize("after", ["a done", "a reboots"])
@pytest.mark.parametrize("batches", [1, 2])
def test_upgrade_playbook_stops_at_a_node_that_stays_away(folders, after, batches):
    folders.add(a=PACKAGES | {"away-after": after}, b=UNCHANGED, c=PACKAGES)
    said = folders.play(2, batches=batches)
    assert "No route to host" in said.partition("The play has stopped at a")[2]
    assert "STOPPED: does not answer" in said
    assert "c asks" not in folders.log()


def test_no_server_goes_while_another_does_not_answer(folders):
    folders.add(a=SERVER | PACKAGES, b=SERVER | {"away-after": "a done"})
    said = folders.play(2)
    assert "a: The play needs b. It does not answer" in said
    assert (result_of(said, "a"), result_of(said, "b")) == ("not finished", "FAILED")
    assert folders.who("reboots") == []


def test_upgrade_playbook_changes_nothing_if_a_release_is_too_old(folders):
    folders.add(a={}, b={"release": "trialboot 0.9.0"})
    assert "b has trialboot 0.9.0, and this play needs 0.10.0" in folders.play(2)
    assert folders.log() == []


PLAYS = {
    "a node that goes back waits for its turn": ([{"now": "3", "life": WENT_BACK["life"]}], 2, []),
    "servers follow the workers": ([SERVER, FINE], 0, [1, 0]),
    "no server follows a worker that failed": ([SERVER, FAILS], 2, [1]),
    "servers go one by one": ([SERVER, SERVER, SERVER | FAILS, SERVER], 2, [0, 1, 2]),
    "no server goes while another is broken": (
        [SERVER, SERVER | {"life": "0 steady worse"}],
        2,
        [],
    ),
    "nor while another has lost the API server": (
        [SERVER, SERVER | {"life": "0 steady worse cluster"}],
        2,
        [],
    ),
    "a server's old route holds no other": (
        [SERVER, SERVER | UNCHANGED | {"life": "0 steady worse routes"}],
        0,
        [0],
    ),
    "a node with an old loss is passed": (
        [UNCHANGED | {"life": "0 steady worse routes"}, FINE],
        0,
        [1],
    ),
    "but not one that cannot work": ([UNCHANGED | {"life": "0 steady worse"}, FINE], 2, []),
    "the second node is alone as well": ([FINE, FAILS, *[FINE] * 8], 2, [0, 1]),
    "the next play stops at a node that went back before": ([WENT_BACK, FINE], 2, []),
    "a broken node gets the reboot that fixes it": ([{"life": "0 armed worse"}], 0, [0]),
    "a node without a change is not rebooted": ([UNCHANGED, FINE], 0, [1]),
    "nor does it wait for other nodes": ([UNCHANGED | {"now": "3"}], 0, []),
    "a node whose change is held lets the others follow": ([ARMED | {"now": "6"}, FINE], 0, [1]),
    "a node that waits for its fleet is waited for": ([ARMED | {"now": "3"}, FINE], 2, []),
    "a soak may outlast the patience": ([ARMED | {"now": "3\n" * 7 + "0"}], 0, [0]),
    "a failure elsewhere ends that wait": ([ARMED | {"now": "3\n5\n0"}, FINE], 2, []),
    "a node that must not reboot stops the play": ([UNCHANGED | {"now": "1"}, FINE], 2, []),
    "a server that waits for a day lets the next go first": (
        [SERVER | ARMED | {"now": "7"}, SERVER],
        0,
        [1],
    ),
}
"""The nodes in their order, how the play ends, and which of them were rebooted."""


@pytest.mark.parametrize(("nodes", "code", "who"), PLAYS.values(), ids=PLAYS)
def test_upgrade_playbook_continues_only_while_nodes_succeed(folders, nodes, code, who):
    folders.add(**{f"node{number}": node for number, node in enumerate(nodes)})
    folders.play(code)
    assert folders.who("reboots") == folders.who("reserves") == [f"node{each}" for each in who]


def test_upgrade_playbook_ends_instead_of_waiting_for_the_servers(folders):
    folders.add(a=SERVER | PACKAGES, b=SERVER | PACKAGES | ARMED | {"now": "7"})
    said = folders.play(0)
    assert "upgraded, may reboot from Sat 2027-01-09 14:05 UTC\n" in said
    assert "Run the play again after Sat 2027-01-09 14:05 UTC, to reboot b." in said
    assert (folders.who("installs"), folders.who("reboots")) == (["a", "b"], ["a"])


def test_upgrade_playbook_can_wait_for_the_servers(folders):
    folders.add(a=SERVER | ARMED | {"now": "7\n7\n7\n0"}, b=SERVER)
    assert "Run the play again" not in folders.play(0, wait_for_servers=True)
    assert folders.who("reboots") == ["b", "a"]


def test_upgrade_playbook_says_what_fails_while_it_waits_for_a_verdict(folders):
    due = {"until-reboot": '"due_verdict": {"failing": ["no pod starts"]},'}
    folders.add(a=due | {"life": "0 steady"})
    assert folders.play(2).count("a: waits for trialboot's verdict. So far: no pod starts") == 1


def news(**names: object) -> dict[str, str]:
    return {"more": f'"board_news": {json.dumps(names)},'}


@pytest.mark.parametrize(
    "answer", [PACKAGES | {"upgrade": "3 true"}, {"now": "5"}], ids=["to upgrade", "to reboot"]
)
def test_failure_elsewhere_marks_and_explains_the_node_that_has_failed(folders, answer):
    folders.add(a=UNCHANGED, b=answer | news(failures=[{"node": "a"}]), c=FINE)
    said = folders.play(2)
    assert ("the story of a" in said, "the story of b" in said) == (True, False)
    assert [result_of(said, x) for x in "abc"] == ["FAILED: nothing to do", *["not begun"] * 2]
    assert "Stopped at a." in said


def test_failure_outside_the_play_stops_it_at_the_node_that_asks(folders):
    folders.add(a={"now": "5"} | news(failures=[{"node": "elsewhere"}]))
    assert result_of(folders.play(2), "a") == "STOPPED"


@pytest.mark.parametrize(
    "waits", [PACKAGES | {"upgrade": "3"}, ARMED | {"now": "3"}], ids=["to upgrade", "to reboot"]
)
def test_node_that_gives_its_update_up_is_rolled_back_while_the_next_waits(folders, waits):
    gives_up = f"echo '{GIVES_UP['until-reboot']}' >until-reboot; echo 0 recovered sound >trial"
    once = {"after-reboot": f"{gives_up}; rm after-reboot"}
    folders.add(a=SERVER | once, b=SERVER | waits | news(rolling_back=["a"]))
    said = folders.play(2, turn_minutes=100_000)
    assert (folders.who("reboots"), folders.who("installs")) == (["a", "a"], [])
    assert (result_of(said, "a"), result_of(said, "b")) == ("FAILED: rolled back", "not begun")
    assert "the story of a" in said


def test_rollback_outside_the_play_is_waited_for(folders):
    folders.add(a=ARMED | {"now": "3\n3\n3\n0"} | news(rolling_back=["elsewhere"]))
    folders.play(0)
    assert folders.who("reboots") == ["a"]


def test_rollbacks_come_first_and_in_the_order_of_the_board(folders):
    second = GIVES_UP | COMES_BACK | {"now": "3"} | news(rolling_back=["c"])
    first = GIVES_UP | COMES_BACK | {"after-reboot": "echo 0 >../b/now"}
    folders.add(a=FINE, b=second, c=first)
    assert "Its last update has failed" in folders.play(2).partition("has stopped at b")[2]
    assert folders.who("reboots") == folders.who("reserves") == ["c", "b", "a"]


def test_no_node_goes_after_a_rollback_that_has_not_helped(folders):
    folders.add(a=FINE, b=GIVES_UP | {"trial": "1 stranded worse"}, c=GIVES_UP | COMES_BACK)
    assert "has stopped at b. After its rollback, its verdict is worse" in folders.play(2)
    assert folders.who("reboots") == ["b"]


def test_upgrade_playbook_names_the_way_on_without_kubectl(folders):
    folders.add(a=PACKAGES)
    said = folders.play(2, drain=True, kubectl="no-such-kubectl")
    assert ("add --extra-vars drain=false" in said, folders.log()) == (True, [])


def test_upgrade_playbook_takes_workers_in_batches(folders):
    folders.add(a={}, b={}, c=FAILS, d={})
    folders.play(2, "--forks=1", batches=[1, 2])
    assert folders.who("reboots") == ["a", "b", "c"]


# Like a rollout board, it gives b no turn before a has come through.
ONE_AT_A_TIME = """\
#!/bin/sh
case "$NODE $*" in "b may-upgrade --json"*)
  grep -q "a reboots" FOLDER/log || { echo '{"stopped": false, "reason": "a soaks"}'; exit 3; } ;;
esac
exec FOLDER/bin/stand-in "$@"
"""


@pytest.mark.parametrize("first", [FINE, {"upgraded": "0 steady worse"}], ids=["passes", "fails"])
def test_node_of_a_batch_waits_for_another_without_holding_it(folders, first):
    folders.write_program("bin/stand-in", TRIALBOOT)
    folders.write_program("bin/trialboot", ONE_AT_A_TIME)
    folders.add(a=PACKAGES | first, b=PACKAGES)
    said = folders.play(2 if first else 0, batches=2, turn_minutes=100_000)
    assert folders.who("installs") == (["a"] if first else ["a", "b"])
    assert ("b: It does not go on after the stop at a" in said) == bool(first)


@pytest.mark.parametrize(
    ("answers", "code", "questions"),
    [("0", 0, 1), ("3 true", 2, 1), ("74", 2, 1), ("3\n3\n0", 0, 3), ("3\n3 true\n0", 2, 2)],
    ids=["its turn", "a failed version", "an error", "a wait", "a failure during the wait"],
)
def test_upgrade_playbook_asks_before_it_upgrades(folders, answers, code, questions):
    folders.add(a={"upgrade": answers}, b={})
    said = folders.play(code, "--tags=turn")
    assert folders.log() == ["a asks"] * questions + ["a done"] + ["b asks", "b done"] * (not code)
    assert ("a: waits with its upgrade: somebody upgrades" in said) == (questions > 1)


def test_upgrade_playbook_keeps_the_order_of_an_inventory_without_groups(folders):
    slow = "{{ lookup('pipe', 'sleep 3; echo no') if inventory_hostname == 'b' else false }}"
    folders.add(b={}, a={})
    folders.play(0, "--tags=turn", control_plane=slow)
    assert folders.who("asks") == ["b", "a"]


# --- the URL of a node --------------------------------------------------------------------------


@pytest.fixture
def url(tmp_path: Path) -> Iterator[str]:
    with served_urls(tmp_path) as template:
        yield template


def test_url_must_answer_again_only_if_it_did_before(folders, url):
    folders.add(a={}, b={"url-is-dead": ""}, c={"url-dies": ""}, d={})
    said = folders.play(2, url=url)
    assert "/b did not answer before the upgrade" in said
    assert "/c answered before, and no longer does" in said
    assert folders.who("reboots") == ["a", "b", "c"]


@pytest.mark.parametrize(("file", "text"), [("life", "0 armed worse routes"), ("url-is-dead", "")])
def test_fault_that_comes_while_a_server_waits_is_new(folders, tmp_path, url, file, text):
    folders.add(a=SERVER | PACKAGES | ARMED | {"now": "7"})
    folders.play(0, url=url)
    write(tmp_path, f"a/{file}", f"{text}\n")
    assert "The play has stopped at a" in folders.play(2, url=url)


# --- an upgrade, on one node with the real daemon and without a cluster --------------------------


def test_upgrade_playbook_awaits_the_rollback_of_a_bad_kernel(
    installed: Lend, tmp_path: Path
) -> None:
    old, new = KERNELS
    with ExitStack() as stack:
        switch = stack.enter_context(Switch())
        place = stack.enter_context(furnished(installed("bookworm"), tmp_path / "n1"))
        settings = CONFIGURATION.replace("= 90", "= 20").replace("= 100", "= 10")
        write(place, "etc/trialboot/trialboot.toml", f"{settings}[node]\nenabled = false\n")
        Installed(place).hasten("baseline", 5.0)
        Installed(place).add_check("required.d/kernel", f"grep -qx {old} /run/played/osrelease")
        node = stack.enter_context(running(place, tmp_path / "n1", "n1", switch, 11))
        node.machine.wait_for(("trialboot", "contract"), "agent: cilium-agent", timeout=120)
        node.machine.wait_for(("trialboot", "status", "--json"), '"pinned": true', timeout=120)
        node.install(f"linux-image-{new}")
        connect(tmp_path, [node])
        # A command that the reboot interrupts would never end.
        enter = tmp_path / "enter/n1"
        enter.write_text(f"timeout --signal=KILL 40 {enter.read_text()}")
        words = play(
            ["n1"],
            "upgrade.yml",
            ansible_python_interpreter="/usr/bin/python3",
            ansible_pipelining=True,
            reboot_command="/usr/bin/systemctl --no-block reboot",
            drain=False,
        )
        playing = stack.enter_context(ThreadPoolExecutor()).submit(
            run, tmp_path, *words, "--skip-tags=packages"
        )
        booted = []
        while not playing.done():
            if node.machine.asks_for_reboot():
                node.boot()
                booted.append(node.booted.release)
            time.sleep(0.2)
        done = playing.result()
        found = (done.returncode, booted, node.state()["phase"])
        assert found == (2, [new, old], "recovered"), done.stdout + done.stderr
        assert "RECOVERED" in done.stdout.partition("'trialboot why'")[2]
