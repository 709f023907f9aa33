"""Which locks block a reboot, and how one is requested from an old logind or without one."""

from tests.fakes.folder import folder_host
from trialboot.core.errors import HostError
from trialboot.writers.reboot import (
    list_shutdown_inhibitors,
    reboot_without_logind,
    request_reboot_from_logind,
)


def test_only_blocking_shutdown_inhibitors_are_listed(tmp_path):
    locks = [
        ("sleep:shutdown", "backup", "it runs", "block", 0, 7),
        ("shutdown", "kubelet", "pods", "delay", 0, 8),
        ("sleep", "player", "a film", "block", 0, 9),
    ]
    host = folder_host(tmp_path, call=lambda *_: locks)
    assert [(lock.who, lock.pid) for lock in list_shutdown_inhibitors(host)] == [("backup", 7)]


def test_reboot_is_retried_without_skip_inhibitors_flag_on_old_logind(tmp_path):
    accepted = []

    def old_logind(*words, **_):
        if words[-1] == 16:
            raise HostError("Invalid flags parameter")
        accepted.append(words[-2:])

    request_reboot_from_logind(folder_host(tmp_path, call=old_logind), past_locks=True)
    assert accepted == [("RebootWithFlags", 0)]


def test_reboot_without_logind_is_forced_through_systemctl(tmp_path):
    commands = []
    reboot_without_logind(folder_host(tmp_path, run=commands.append))
    assert commands == [["systemctl", "--force", "reboot"]]
