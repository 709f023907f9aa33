"""Doctor's look at a host: each part by itself, and nothing is remembered."""

import os
import shutil
from pathlib import Path
from typing import Any

import pytest

from tests.fakes import kubelet
from tests.fakes.folder import folder_host
from tests.unit.screens.verdicts import with_an_old_library, with_cilium
from tests.unit.workers.debian_host import OLD, Debian, debian
from trialboot.cli.examination import examine
from trialboot.core.doctor.diagnosis import diagnose
from trialboot.core.doctor.examined import Examined, Kept, Room, SeenBoard
from trialboot.core.errors import HostError
from trialboot.core.facts import Unknown
from trialboot.core.fleet.board import Asked, Membership, Permission
from trialboot.core.trial.outlook import Outlook
from trialboot.core.trial.values import Decision, Trial
from trialboot.core.words import Answer, Level
from trialboot.workers import snapshot
from trialboot.writers import store
from trialboot.writers.vault import bootsets
from trialboot.writers.vault.bootsets import Sources


def look(host: Debian) -> Examined:
    return examine(host.host)


def keep_what_runs(host: Debian, *, pinned: bool) -> None:
    snapshot.work(host.host)
    found: Any = store.load(host.host, store.OUTLOOK, Outlook)
    good = found.running.boot_set
    bootsets.keep(
        host.host,
        good,
        Sources(
            kernel=f"/boot/vmlinuz-{OLD}",
            initrds=(f"/boot/initrd.img-{OLD}",),
            firmware="/lib/firmware",
        ),
    )
    trial = Trial(known_good=good, pinned=pinned)
    store.save_decision(host.host, Decision(trial=trial))


def test_a_debian_host_is_looked_at_in_all_its_parts(tmp_path: Path) -> None:
    seen = look(debian(tmp_path))
    assert seen.as_root is (os.geteuid() == 0)
    assert (seen.uncontrolled, seen.kept, seen.daemon) == ("", None, "")
    assert isinstance(seen.running, str)
    assert "panic=10" in seen.running
    assert seen.following == seen.running.partition(" ")[2]
    assert isinstance(seen.boot, Room)
    sizes = [f"boot/vmlinuz-{OLD}", f"boot/initrd.img-{OLD}"]
    assert seen.boot.needed == sum((tmp_path / name).stat().st_size for name in sizes)
    found = diagnose(seen)
    assert found.level is Level.PANIC_ONLY
    assert not (tmp_path / "var/lib/trialboot").exists()


def test_the_known_good_is_hashed_where_it_lies(tmp_path: Path) -> None:
    host = debian(tmp_path)
    keep_what_runs(host, pinned=False)
    kept = look(host).kept
    assert isinstance(kept, Kept)
    assert (kept.release, kept.pinned, kept.damage) == (OLD, False, ())
    keep_what_runs(host, pinned=True)
    kept = look(host).kept
    assert isinstance(kept, Kept)
    # It lies whole in the vault, and no menu has its entry.
    assert kept.damage == ("the boot menu has no entry for the known-good any more",)
    (tmp_path / f"boot/trialboot/{kept.fingerprint}/vmlinuz").write_text("other")
    kept = look(host).kept
    assert isinstance(kept, Kept)
    assert isinstance(kept.damage, tuple)
    assert "vmlinuz has changed since it was kept" in kept.damage[0]


def test_a_known_good_that_cannot_be_looked_at_is_not_taken_for_whole(tmp_path: Path) -> None:
    host = debian(tmp_path)
    keep_what_runs(host, pinned=True)
    (tmp_path / "proc/version").unlink()
    kept = look(host).kept
    assert isinstance(kept, Kept)
    assert isinstance(kept.damage, Unknown)


def test_a_record_that_is_not_understood_is_left_where_it_is(tmp_path: Path) -> None:
    host = debian(tmp_path)
    record = host.write("/var/lib/trialboot/decision.json", "garbage")
    assert isinstance(look(host).kept, Unknown)
    assert record.read_text() == "garbage"


def test_files_of_the_next_boot_that_are_gone_are_not_known(tmp_path: Path) -> None:
    host = debian(tmp_path)
    (tmp_path / f"boot/initrd.img-{OLD}").unlink()
    seen = look(host)
    assert isinstance(seen.boot, Unknown)
    assert isinstance(seen.watchdogs.early, Unknown)


def test_without_a_menu_each_part_says_so_by_itself(tmp_path: Path) -> None:
    host = debian(tmp_path)
    shutil.rmtree(tmp_path / "boot/grub")
    seen = look(host)
    assert isinstance(seen.menu, Unknown)
    assert isinstance(seen.protection, Unknown)
    assert isinstance(seen.following, Unknown)
    assert isinstance(seen.watchdogs.early, Unknown)
    assert seen.grub is None


def test_the_daemon_and_the_age_of_its_state_are_told(tmp_path: Path) -> None:
    host = debian(tmp_path)
    assert isinstance(look(host).state_age, Unknown)
    state = host.write(store.STATE_FILE, "{}")
    then = host.host.now().timestamp() - 90
    os.utime(state, (then, then))
    assert look(host).state_age == 90.0

    def nobody(*_: Any, **__: Any) -> Any:
        raise HostError("nobody has the name")

    seen = examine(folder_host(tmp_path, call=nobody))
    assert seen.daemon == "nobody has the name"
    assert isinstance(seen.watchdogs.runtime, Unknown)


def test_programs_that_no_kernel_can_be_asked_about_are_told(tmp_path: Path) -> None:
    host = debian(tmp_path)
    assert look(host).untried == ""
    with_cilium(host.host)
    assert look(host).untried == ""
    with_an_old_library(host.host)
    assert look(host).untried.startswith("3 of 4 objects could not be tried: bpf_lxc.o, ")


# --- the fleet's board: no request is sent for it ------------------------------------------------


AT = "2026-12-18T18:31:10Z"
AWAY = Asked(at=AT, permission=Permission(answer=Answer.AWAY, why="no answer"))
WAIT = Asked(at=AT, permission=Permission(answer=Answer.WAIT, why="worker-1 tries it first"))


@pytest.fixture
def node(tmp_path: Path) -> Debian:
    """Give a host with a kubelet's credential for an API server that does not exist."""
    host = debian(tmp_path)
    cluster = {"server": "https://127.0.0.1:1", "certificate-authority-data": "AAAA"}
    kubelet.write(host.host, cluster=cluster, user={"token": "t"})
    return host


def test_a_host_without_a_credential_asks_no_board(tmp_path: Path) -> None:
    assert examine(debian(tmp_path).host).board is None


@pytest.mark.parametrize(
    "text", ["node.enabled = false", 'fleet.lock = "https://lock.example"', "mod = 1"]
)
def test_a_node_that_asks_no_board_has_none(node: Debian, text: str) -> None:
    node.write("/etc/trialboot/trialboot.toml", text)
    assert examine(node.host).board is None


def test_a_node_that_has_never_looked_knows_no_board(node: Debian) -> None:
    assert examine(node.host).board == SeenBoard(seen=False)


def test_what_the_node_remembers_is_told(node: Debian) -> None:
    store.save(node.host, store.MEMBERSHIP, Membership(seen=True))
    assert examine(node.host).board == SeenBoard(seen=True)
    store.save(node.host, store.MEMBERSHIP, Membership(seen=True, has_policies=False))
    assert examine(node.host).board == SeenBoard(seen=True, has_policies=False)
    store.save(node.host, store.MEMBERSHIP, Membership(seen=True))
    store.save(node.host, store.ASKED, AWAY)
    assert examine(node.host).board == SeenBoard(seen=True, trouble="no answer")
    store.save(node.host, store.ASKED, WAIT)
    assert examine(node.host).board == SeenBoard(seen=True)


def test_a_record_that_is_not_understood_is_no_answer(node: Debian) -> None:
    store.save(node.host, store.MEMBERSHIP, Membership(seen=True))
    node.write(store.ASKED, "garbage")
    assert examine(node.host).board == SeenBoard(seen=True)
    for path in (store.MEMBERSHIP, f"{store.STATE}/copies/fleet.json"):
        node.write(path, "garbage")
    assert isinstance(examine(node.host).board, Unknown)
