"""With a FleetLock server, a reboot that missed the change is not requested again in vain."""

from collections.abc import Iterator
from dataclasses import replace
from datetime import timedelta
from pathlib import Path

import pytest

from tests.fakes.folder import NOON, folder_host, write
from tests.fakes.lockserver import LockServer
from tests.unit.core.trial.flat import flat_replace
from tests.unit.core.trial.next_boots import NEXT_BOOT
from tests.unit.features.fleet.rules.nodes import BLESSED, WAITING
from tests.unit.features.fleet.rules.samples import NEW, at
from trialboot.core.basic_host_facts import BootId
from trialboot.core.rollout.board import LastBoardAnswer
from trialboot.core.status_enums import IN_VAIN, BoardAnswer
from trialboot.core.trial.state import Decision
from trialboot.features.fleet.stored_board_answers import read_last_fleet_answer
from trialboot.host import records
from trialboot.host.host import Host
from trialboot.records import fleet_records, next_and_past_boot_records, trial_records
from trialboot.records.request_records import REBOOT_INTENT
from trialboot.workers import ask_fleet as ask_worker
from trialboot.workers import fleet as poll_worker

NO_ANSWER = b"HTTP/1.0 502 Bad Gateway\r\n\r\n"


class Node:
    """A node whose candidate was armed in an earlier boot, and its server."""

    def __init__(self, root: Path, lock: LockServer) -> None:
        self.root, self.lock, self.minute = root, lock, 0
        config = f'mode = "armed"\n[node]\nenabled = false\n[fleet]\nlock = "{lock.url}"\n'
        write(root, "/etc/trialboot/trialboot.toml", config)
        write(root, "/etc/machine-id", f"{'5' * 32}\n")
        write(root, "/proc/uptime", "5000.00 9.00\n")
        records.save(
            self.host,
            next_and_past_boot_records.NEXT_BOOT,
            replace(NEXT_BOOT, parts=NEW.parts, node_group=NEW.node_group),
        )
        self.boot("first")

    @property
    def host(self) -> Host:
        now, jobs = NOON + timedelta(minutes=self.minute), "  412 reboot.target start waiting\n"
        return folder_host(self.root, now=lambda: now, run=lambda *_, **__: jobs)

    @property
    def slots(self) -> set[str]:
        return self.lock.holders["default"]

    def boot(self, name: str) -> None:
        write(self.root, "/proc/sys/kernel/random/boot_id", f"{name}\n")
        trial = flat_replace(WAITING, boot=BootId(name), armed_at=at(0), judged=BLESSED.judged)
        trial_records.save_decision(self.host, Decision(trial=trial))

    def poll(self) -> LastBoardAnswer:
        poll_worker.work(self.host)
        asked = read_last_fleet_answer(self.host)
        assert asked is not None
        return asked

    def may_reboot(self) -> LastBoardAnswer:
        records.save(self.host, REBOOT_INTENT, self.host.timestamp())
        return self.poll()

    def shut_down(self) -> BoardAnswer:
        ask_worker.work(self.host)
        asked = records.load(self.host, fleet_records.PERMISSION, LastBoardAnswer)
        assert isinstance(asked, LastBoardAnswer)
        return asked.permission.answer


@pytest.fixture
def node(tmp_path: Path) -> Iterator[Node]:
    with LockServer() as lock:
        yield Node(tmp_path, lock)


def test_poll_acquires_no_slot_and_marks_reservation_as_required(node: Node) -> None:
    asked = node.poll()
    assert (asked.permission.is_granted, asked.must_reserve, asked.reserved_at) == (True, True, "")
    assert node.slots == set()


def test_reboot_permission_is_denied_until_a_lock_slot_is_free(node: Node) -> None:
    node.slots.add("a node that has failed")
    assert "gives no slot" in node.may_reboot().permission.why
    node.slots.clear()
    assert node.may_reboot().reserved_at == node.host.timestamp()
    assert node.shut_down() is BoardAnswer.GO


def test_shutdown_uses_reserved_slot_if_lock_server_is_down(node: Node) -> None:
    node.may_reboot()
    node.lock.instead = NO_ANSWER
    assert node.shut_down() is BoardAnswer.GO
    node.minute = 60
    assert node.shut_down() is BoardAnswer.AWAY


def test_unused_slot_is_released_after_an_hour(node: Node) -> None:
    node.may_reboot()
    node.minute = 59
    assert node.poll().reserved_at
    assert len(node.slots) == 1
    node.minute = 60
    assert not node.poll().reserved_at
    assert node.slots == set()


def test_permission_is_denied_after_two_reservations_lead_to_no_trial(node: Node) -> None:
    for boot in ("second", "third"):
        assert node.may_reboot().permission.is_granted
        assert node.shut_down() is BoardAnswer.GO
        node.boot(boot)
        node.minute += 30
    assert node.may_reboot().permission.why == IN_VAIN
    assert node.slots == set()
    assert node.shut_down() is BoardAnswer.WAIT


def test_refusal_of_the_server_outweighs_a_reservation(node: Node) -> None:
    node.may_reboot()
    node.slots.clear()
    node.slots.add("another node")
    assert node.shut_down() is BoardAnswer.WAIT
