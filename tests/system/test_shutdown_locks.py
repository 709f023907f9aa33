"""A rollback that has waited long enough gets past a shutdown lock of the real logind."""

from tests.system.conftest import on_each_suite
from tests.system.nspawn import Machine

LOCK = ("systemd-run", "systemd-inhibit", "--what=shutdown", "--who=backup", "sleep", "infinity")
WITHOUT_CAPABILITIES = ("systemd-run", "--quiet", "--property=CapabilityBoundingSet=")
REQUEST = (
    "from trialboot.host.host import Host; from trialboot.writers import reboot; "
    "reboot.request_reboot_from_logind(Host(), past_locks=True)"
)


@on_each_suite
def test_rollback_passes_a_shutdown_lock(machine: Machine) -> None:
    machine.run(LOCK)
    machine.wait_for(("systemd-inhibit", "--list"), "backup")
    machine.reboot((*WITHOUT_CAPABILITIES, "python3", "-c", REQUEST))
    assert "backup" not in machine.run(("systemd-inhibit", "--list"))
