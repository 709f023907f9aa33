"""Tests whether doctor knows, and can stop, what a restart of systemd-networkd deletes."""

from pathlib import Path

import pytest

from tests.fakes.folder import folder_host, write
from tests.unit.cli.shell import Shell
from trialboot.features.doctor.read_host_settings import read_networkd_cleanup
from trialboot.writers.doctor_setting_files import DoctorSetting, drop_in_exists

ROUTES, RULES = "ManageForeignRoutes", "ManageForeignRoutingPolicyRules"
MAIN, LATE = "/etc/systemd/networkd.conf", "/usr/lib/systemd/networkd.conf.d/90-site.conf"


def cleanup(root: Path, state: str = "active", *, has_cni: bool = True) -> object:
    write(root, "/run/systemd/system/x")
    if has_cni:
        write(root, "/etc/cni/net.d/05.conflist", '{"plugins": [{"type": "cilium-cni"}]}')
    return read_networkd_cleanup(folder_host(root, call=lambda *_, **__: state))


@pytest.mark.parametrize(
    ("main", "late", "found"),
    [
        (f"[Network]\n#{ROUTES}=no\n", "", (ROUTES, RULES)),
        (f"[DHCPv4]\n{ROUTES}=no\n", f"{RULES}=no\n", (ROUTES, RULES)),
        (f"[Network]\n{ROUTES} = False\nSpeedMeter=yes\n", "", (RULES,)),
        (f"[Network]\n{ROUTES}=no\n{RULES}=0\n", f"[Network]\n{ROUTES}=yes\n", (ROUTES,)),
    ],
)
def test_last_assignment_in_the_network_section_counts(
    tmp_path: Path, main: str, late: str, found: tuple[str, ...]
) -> None:
    write(tmp_path, MAIN, main)
    write(tmp_path, LATE, late)
    assert cleanup(tmp_path) == found


def test_host_without_a_cni_or_networkd_is_not_judged(tmp_path: Path) -> None:
    assert (cleanup(tmp_path, has_cni=False), cleanup(tmp_path, "inactive")) == (None, None)


def test_setting_is_written_unless_another_file_overrides_it(tmp_path: Path) -> None:
    shell = Shell(tmp_path)
    assert (shell.run("doctor", "--set", "networkd"), cleanup(tmp_path)) == (0, ())
    assert (shell.run("doctor", "--unset", "networkd"), cleanup(tmp_path)) == (0, (ROUTES, RULES))
    shell.write(LATE, f"[Network]\n{RULES}=yes\n")
    assert shell.run("doctor", "--set", "networkd") == 74
    assert shell.err == f"trialboot: {LATE} sets {RULES} after ours\n"
    assert not drop_in_exists(shell.host, DoctorSetting.NETWORKD)
