"""With the real daemon and workers, a person at one node is warned of the others."""

import json
import os
from collections.abc import Iterator
from functools import partial

import pytest

from tests.bus.cluster_member import Member, member
from tests.bus.states_before_upgrade import DAY
from trialboot.core.daemon_paths import SPOOL
from trialboot.core.packages.node_versions import name_node_versions
from trialboot.records.package_records import NODE_VERSIONS
from trialboot.workers import plan

pytestmark = [pytest.mark.bus, pytest.mark.usefixtures("member_environment")]
HAS_IT = "this node has glibc@2, which has failed on c"


@pytest.fixture(params=["armed", "observe"])
def node(request: pytest.FixtureRequest) -> Iterator[Member]:
    with member(mode=request.param) as made:
        made._systemd.workers["trialboot-plan.service"] = partial(plan.work, made.host)
        made.write("/var/lib/apt/lists/main_Packages", "")
        yield made


def report(node: Member, name: str, part: str, **more: object) -> None:
    entry = {"is": "next", "at": node.host.timestamp(), "parts": [part], **more}
    node.server.change_board({f"node.{name}": json.dumps(entry)})


def fail_elsewhere(node: Member) -> None:
    report(node, "c", "failure of packages", suspects=["glibc@2", "zfs@2"], why="no DNS")


def leave(node: Member, name: str, text: str = "") -> None:
    draft = node.write("/note", text)
    os.utime(draft, (node.host.now().timestamp(),) * 2)
    draft.rename(node.host.path(f"{SPOOL}/{name}"))
    node.wait(1)


def fetch_lists(node: Member) -> None:
    node.write("/var/lib/apt/lists/main_Packages", repr(node.offered))
    leave(node, "lists")


def read(node: Member, name: str) -> str:
    return " ".join(node.host.read_text(f"/run/trialboot/{name}").split("\ntrialboot:  "))


def show(node: Member, command: str) -> str:
    return " ".join(node.trialboot(command)[1].split())


def last_poll(node: Member) -> str:
    return json.loads(node.trialboot("status --json")[1])["fleet"]["at"]


def test_new_lists_bring_a_warning_until_the_package_is_held_or_fixed(node: Member) -> None:
    fail_elsewhere(node)
    node.wait(600)
    assert "glibc" not in read(node, "motd")
    node.offered = {"glibc": "2"}
    fetch_lists(node)
    warning = "an upgrade would install glibc@2, which has failed on c"
    assert warning in read(node, "motd")
    assert show(node, "status").startswith(f"ATTENTION: {warning} ")
    assert f"{warning}: no DNS" in show(node, "next")
    node.offered = {"glibc": "3"}
    fetch_lists(node)
    assert "glibc" not in read(node, "motd") + show(node, "status")


def test_lists_from_before_the_failure_do_not_rule_its_version_out(node: Member) -> None:
    fetch_lists(node)
    node.wait(600)
    fail_elsewhere(node)
    assert "glibc@2" in show(node, "status")
    node.wait(1)
    assert "an upgrade may install glibc@2, which has failed on c" in read(node, "motd")
    assert "zfs" not in read(node, "motd")


def test_failed_k3s_is_shown_to_whoever_logs_in_on_a_node_with_an_older_one(node: Member) -> None:
    NODE_VERSIONS.save(node.host, name_node_versions("v1.35.4+k3s1", ""))
    report(node, "c", "failure of packages", suspects=["k3s@v1.36.3+k3s1"], why="no DNS")
    node.wait(600)
    fetch_lists(node)
    notice = " ".join(read(node, "motd").split())
    assert "an upgrade may install k3s@v1.36.3+k3s1, which has failed on c" in notice


def test_warning_is_ready_before_the_run_that_installs_the_version_ends(node: Member) -> None:
    node.wait(600)
    fail_elsewhere(node)
    node.write("/proc/8/stat", f"8 (apt-get) S {'0 ' * 18}1000 0\n")
    step = "pkg=libc6 1 amd64 same < 2 amd64 same /var/cache/apt/archives/libc6_2_amd64.deb"
    head = f"event=begin\nboot={node.boot}\nup={node.host.uptime()}\npid=9\nchain=8:apt-get"
    leave(node, "0.ev", f"{head}\n{step}\nend\n")
    assert HAS_IT in read(node, "warnings")


def test_node_that_was_upgraded_by_hand_hears_of_the_first_reboot(node: Member) -> None:
    node.run_apt("apt-get upgrade", {"libc6": "2"})
    node.wait(300)
    report(node, "c", "reboot without an update")
    node.wait(120)
    assert "node c is still being checked" in read(node, "motd")
    report(node, "b", "reboot without an update", **{"is": "worse"})
    fail_elsewhere(node)
    node.wait(120)
    assert HAS_IT in read(node, "motd")
    assert "node b is broken" in read(node, "motd")
    assert show(node, "status").startswith("ATTENTION: ")
    assert show(node, "next").startswith("DANGER: ")
    node.run_apt("apt-get install libc6=1", {"libc6": "1"})
    node.wait(120)
    assert "this node has" not in read(node, "motd")


def test_polls_for_a_person_keep_their_distance_and_become_rare(node: Member) -> None:
    node.wait(600)
    fetch_lists(node)
    first = last_poll(node)
    node.wait(10)
    fetch_lists(node)
    assert last_poll(node) == first
    node.wait(60)
    assert last_poll(node) > first
    node.run_apt("apt-get upgrade", {"vim": "2"})
    node.wait(DAY / 4, step=DAY / 12)
    polls = {last_poll(node)}
    for _ in range(4):
        node.wait(900, step=900)
        polls.add(last_poll(node))
    assert len(polls) <= 2, "only the hourly poll of a node that watches its packages is left"


def test_old_view_keeps_its_warnings_and_shows_its_age(node: Member) -> None:
    node.run_apt("apt-get upgrade", {"libc6": "2"})
    fail_elsewhere(node)
    node.wait(120)
    node.server.refuse_connections()
    node.wait(1200, step=600)
    for command in ("status", "next"):
        assert HAS_IT in show(node, command)
        assert "board last read 2" in show(node, command)
