"""The roots and the containers under the other tests."""

from pathlib import Path

import pytest

from tests.system import nspawn, roots
from tests.system.switch import MAC, Switch
from tests.vm import command
from tests.vm.errors import CommandFailed


def test_rootfs_copies_are_isolated_from_original_and_each_other(tmp_path: Path) -> None:
    original = roots.root("bookworm")
    with (
        roots.copy(original, tmp_path / "one") as one,
        roots.copy(original, tmp_path / "two") as two,
    ):
        roots.chroot_run(one, ("sh", "-c", "echo changed >/etc/issue; rm /etc/motd"))
        assert (one / "etc/issue").read_text() == "changed\n"
        assert "Debian" in (two / "etc/issue").read_text()
    assert "Debian" in (original / "etc/issue").read_text()


def test_chroot_command_has_no_network_and_leaves_no_processes(
    tmp_path: Path,
) -> None:
    with roots.copy(roots.root("bookworm"), tmp_path / "one") as place:
        assert roots.chroot_run(place, ("ip", "-o", "link")).count("\n") == 1
        script = "sleep 1000 >/dev/null 2>&1 & until ps -e | grep sleep; do :; done"
        assert "sleep" in roots.chroot_run(place, ("sh", "-c", script))
        with pytest.raises(CommandFailed, match="sleep 1000 ended with"):
            roots.chroot_run(place, ("sleep", "1000"), timeout=1)
        with pytest.raises(CommandFailed, match="ended with 7"):
            roots.chroot_run(place, ("sh", "-c", "exit 7"))


def test_container_uptime_can_be_set(tmp_path: Path) -> None:
    with (
        roots.copy(roots.root("bookworm"), tmp_path / "copy") as place,
        nspawn.Machine(place, tmp_path, uptime=7200) as machine,
    ):
        words = ("systemd-run", "--quiet", "--wait", "--pipe", "cat", "/proc/uptime")
        assert 7200 <= float(machine.run(words).split()[0]) < 7800


def test_command_follows_reboots_and_enters_no_reused_process_id(tmp_path: Path) -> None:
    with (
        roots.copy(roots.root("bookworm"), tmp_path / "copy") as place,
        nspawn.Machine(place, tmp_path) as machine,
    ):
        words = machine.words(("echo", "inside"))
        _, first_start = machine.leader_file.read_text().split()
        machine.reboot()
        assert roots.said_by(words, 60) == (0, "inside\n")
        reused, _ = machine.leader_file.read_text().split()
        machine.leader_file.write_text(f"{reused} {first_start}\n")
        assert roots.said_by(words, 60) == (1, "the machine is down\n")


def test_reboot_removes_control_groups_and_keeps_address_of_switch(tmp_path: Path) -> None:
    with (
        Switch() as switch,
        roots.copy(roots.root("bookworm"), tmp_path / "copy") as place,
        nspawn.Machine(place, tmp_path, switch=switch) as machine,
    ):
        machine.run(("mkdir", "/sys/fs/cgroup/old-pod"))
        machine.reboot()
        assert "old-pod" not in machine.run(("ls", "/sys/fs/cgroup"))
        assert MAC in command.output(*switch.enter, "ip", "link", "show", "type", "bridge")
