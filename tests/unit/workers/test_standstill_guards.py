"""The standstill worker after a kexec, and when a fact cannot be read."""

from dataclasses import replace

import pytest

from tests.unit.loaders.host_folder import SIMPLE
from tests.unit.workers.lost_partition import lose_boot_partition
from tests.unit.workers.standing import stand
from tests.unit.workers.standstill_systemd import REBOOT, Systemd, line_of
from trialboot.core import daemon_paths
from trialboot.core.errors import HostError
from trialboot.loaders.one_shots.kexec import KexecCarrier
from trialboot.workers import standstill

KEXEC_LOADER = "208\n"


@pytest.fixture
def stuck(tmp_path):
    """A candidate that has come up in emergency mode."""
    node = stand(tmp_path)
    node.write("/proc/version", "Linux version 6.12.117-amd64 (x) (gcc) #1 SMP\n")
    node.write("/proc/cmdline", f"{line_of(node, SIMPLE)}\n")
    node.write("/proc/stat", "btime 1\n")
    node.write("/proc/sys/kernel/random/boot_id", "b\n")
    return node


def commands(node):
    systemd = Systemd(node.mkconfig)
    standstill.work(replace(node.host, run=systemd))
    return systemd.done


def start_by_kexec(node, token):
    node.write("/proc/sys/kernel/bootloader_type", KEXEC_LOADER)
    node.write("/proc/cmdline", f"{line_of(node, SIMPLE)} trialboot.kexec={token}\n")


def test_reboot_is_announced_on_the_console(stuck, capsys):
    assert commands(stuck) == [REBOOT]
    assert capsys.readouterr().out.endswith("trialboot: rebooting into the known-good\n")


def test_no_reboot_if_running_kernel_cannot_be_identified(stuck, capsys):
    stuck.write("/proc/version", "odd")
    assert commands(stuck) == []
    assert "/proc/version does not begin with" in capsys.readouterr().out


@pytest.mark.parametrize(("token", "done"), [("ours", [REBOOT]), ("another", [])])
def test_stalled_kexec_boot_is_rebooted_only_with_matching_token(stuck, token, done):
    KexecCarrier(stuck.host).consume_one_shot("ours")
    start_by_kexec(stuck, token)
    assert commands(stuck) == done


def test_unreadable_kexec_token_prevents_the_reboot(stuck, capsys):
    start_by_kexec(stuck, "ours")
    stuck.host.path(KexecCarrier(stuck.host).place).mkdir(parents=True)
    assert commands(stuck) == []
    assert KexecCarrier(stuck.host).place in capsys.readouterr().out


def test_no_reboot_if_boot_partition_and_decision_record_are_missing(stuck, capsys):
    lose_boot_partition(stuck, stuck.boot_set())
    stuck.host.path(f"{daemon_paths.STATE}/decision.json").unlink()
    assert commands(stuck) == []
    assert "there is no record" in capsys.readouterr().out


def test_unknown_state_of_an_offline_update_prevents_the_reboot(stuck, capsys):
    systemd = Systemd(stuck.mkconfig)

    def run(argv, **options):
        if "system-update.target" in argv:
            raise HostError("systemctl has timed out")
        return systemd(argv, **options)

    standstill.work(replace(stuck.host, run=run))
    assert systemd.done == []
    assert "systemctl has timed out" in capsys.readouterr().out
