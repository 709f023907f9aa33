"""A person types apt on a node that has heard of a failed version, under a real systemd.

There is no API server here, so the node's last answer from the board is planted.
"""

from tests.fakes.folder import folder_host
from tests.system.nspawn import Machine
from tests.system.packages import apt
from trialboot.core.board_news import BoardNews, FailedVersions
from trialboot.core.rollout.board import BoardMembership, LastBoardAnswer, Permission
from trialboot.core.status_enums import BoardAnswer
from trialboot.host.host import Host
from trialboot.records import fleet_records

LOGIN = ("sh", "/etc/update-motd.d/85-trialboot")
BOOT_ID = "/proc/sys/kernel/random/boot_id"
HAS_IT = "this node has toy-a@2.0, which has failed on w1"


def hear_of_failure(machine: Machine) -> None:
    machine.run(("systemctl", "stop", "trialbootd.service", "trialboot-fleet.service"))
    host, now = folder_host(machine.inside()), Host().timestamp()
    failure = FailedVersions(node="w1", at=now, why="no DNS", versions=("toy-a@2.0",))
    go = Permission(answer=BoardAnswer.GO, why="")
    fleet_records.MEMBERSHIP.save(host, BoardMembership(seen=True))
    asked = LastBoardAnswer(at=now, permission=go, news=BoardNews(failures=(failure,)))
    fleet_records.LAST_ANSWER.save(host, asked)
    machine.run(("systemctl", "start", "trialbootd.service"))


def wait_for_verdict(machine: Machine) -> str:
    return machine.run(("trialboot", "status", "--watch", "--short"), timeout=240)


def test_person_is_warned_before_and_after_apt_and_can_await_the_verdict(debian, tmp_path) -> None:
    debian.apt("install", "toy-a=1.0")
    quick = "verify.minimum_settle_seconds = 5\nverify.settle_seconds = 5\n"
    debian.write("/etc/trialboot/trialboot.toml", f"{quick}verify.deadline_seconds = 20\n")
    with Machine(debian.place, tmp_path) as machine:
        # Hooks and commands must see the kernel's boot id, as the services do, and not nspawn's.
        machine.run(("sh", "-c", f"umount {BOOT_ID}; umount {BOOT_ID} || true"))
        wait_for_verdict(machine)
        hear_of_failure(machine)
        machine.wait_for(LOGIN, "an upgrade would install toy-a@2.0", timeout=120)

        machine.run(("apt-mark", "hold", "toy-a"))
        machine.run(("apt-get", "update"))
        silent = f"{' '.join(LOGIN)} | grep -q toy-a || echo silent"
        machine.wait_for(("sh", "-c", silent), "silent", timeout=120)
        machine.run(("apt-mark", "unhold", "toy-a"))

        assert HAS_IT in machine.run(apt("install", "toy-a"), timeout=120)
        assert "This node is being checked" in machine.run(LOGIN)
        assert "being checked" not in wait_for_verdict(machine)
        assert HAS_IT in machine.run(LOGIN)

        said = machine.run(apt("install", "--allow-downgrades", "toy-a=1.0"), timeout=120)
        assert "this node has" not in said
