"""A real reboot: the daemon ends, the fleet is asked, then the kubelet and the network stop."""

from dataclasses import replace

import pytest

from tests.fakes.folder import folder_host
from tests.system.nspawn import Machine
from tests.unit.core.trial import samples as trials
from tests.unit.core.trial.next_boots import NEXT_BOOT
from trialboot.core.rollout.board import BoardMembership, LastBoardAnswer
from trialboot.core.status_enums import BoardAnswer
from trialboot.core.trial.state import Decision
from trialboot.host import records
from trialboot.records import fleet_records, next_and_past_boot_records, trial_records
from trialboot.records.worker_trouble import Trouble

UNITS = "/etc/systemd/system"
SERVICE = """
[Unit]
Before={before}
Wants={before}
[Service]
ExecStart=sleep 7004
[Install]
WantedBy=multi-user.target
"""
OURS = ("trialbootd", "trialboot-ask", "trialboot-take", "trialboot-kexec")
OTHERS = {"kubelet": "", "toy-network": "network.target"}
ORDER = "/srv/order"
# What the units of ours leave in /run is gone with the boot.
NOTE = "[Service]\nExecStopPost=+/bin/sh -c 'echo {0} >>{1}; cp -r /run/trialboot /srv/{0}'\n"
# The records come into place once the daemon has ended, because it would overwrite them.
ARMED = "/srv/armed"
PUT_IN_PLACE = f"[Service]\nExecStopPost=+/bin/cp -r {ARMED}/. /\n"


@pytest.fixture
def machine(debian, tmp_path):
    """A running node with a kubelet and a network, whose units note when they have stopped."""
    for name, before in OTHERS.items():
        debian.write(f"{UNITS}/{name}.service", SERVICE.format(before=before))
        debian.run("systemctl", "enable", f"{name}.service")
    for name in (*OURS, *OTHERS):
        debian.write(f"{UNITS}/{name}.service.d/note.conf", NOTE.format(name, ORDER))
    debian.write(f"{UNITS}/trialbootd.service.d/armed.conf", PUT_IN_PLACE)
    with Machine(debian.place, tmp_path) as booted:
        yield booted


def arm(machine):
    """Prepare the records of an armed node whose cluster has a board."""
    host = folder_host(machine.inside() / ARMED[1:])
    host.path("/etc/trialboot").mkdir(parents=True)
    host.path("/etc/trialboot/trialboot.toml").write_text('mode = "armed"\n')
    records.save(host, fleet_records.MEMBERSHIP, BoardMembership(seen=True))
    records.save(
        host,
        next_and_past_boot_records.NEXT_BOOT,
        replace(NEXT_BOOT, parts=("kernel",), node_group="ice"),
    )
    trial_records.save_decision(host, Decision(trial=trials.WAITING))


def test_shutdown_asks_fleet_while_network_is_up_and_sets_one_shot_later(machine):
    machine.wait_for(("systemctl", "is-active", "trialbootd.service"), "active")
    arm(machine)
    machine.reboot()
    order = (machine.place / ORDER[1:]).read_text().split()
    assert order[:2] == ["trialbootd", "trialboot-ask"]
    assert set(order[2:4]) == set(OTHERS)
    assert order[4:] == ["trialboot-take", "trialboot-kexec"]
    host = folder_host(machine.place)
    asked = records.load(host, "/srv/trialboot-ask/leave", LastBoardAnswer)
    assert asked.permission.answer is BoardAnswer.AWAY
    assert "no kubelet credential found" in asked.permission.why
    trouble = records.load(host, "/srv/trialboot-take/take-turn.trouble", Trouble)
    assert "what this reboot boots is not known: " in trouble.why, "there is no boot loader here"
