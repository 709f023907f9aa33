"""Which locks block a reboot, and how one is requested from an old logind or without one."""

from tests.fakes.folder import folder_host
from trialboot.core.errors import HostError
from trialboot.writers.power import reboot, reboot_without_logind, shutdown_locks


def test_only_locks_that_block_a_shutdown_are_listed(tmp_path):
    locks = [
        ("sleep:shutdown", "backup", "it runs", "block", 0, 7),
        ("shutdown", "kubelet", "pods", "delay", 0, 8),
        ("sleep", "player", "a film", "block", 0, 9),
    ]
    host = folder_host(tmp_path, call=lambda *_: locks)
    assert [(lock.who, lock.pid) for lock in shutdown_locks(host)] == [("backup", 7)]


def test_old_logind_is_asked_again_without_the_flag_to_skip_locks(tmp_path):
    accepted = []

    def old_logind(*words, **_):
        if words[-1] == 16:
            raise HostError("Invalid flags parameter")
        accepted.append(words[-2:])

    reboot(folder_host(tmp_path, call=old_logind), past_locks=True)
    assert accepted == [("RebootWithFlags", 0)]


def test_reboot_without_logind_is_forced_through_systemctl(tmp_path):
    commands = []
    reboot_without_logind(folder_host(tmp_path, run=commands.append))
    assert commands == [["systemctl", "--force", "reboot"]]
