"""Debian's kexec-tools, which may start the newest kernel at each reboot, past the boot loader."""

import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.system.nspawn import Machine
from tests.system.packages import Installed
from tests.vm import packages

# A container starts no kernel: this one says what was asked of it, and stages in a file.
KEXEC = """\
#!/bin/sh
echo "$1 $(readlink -f "$2")" >>/kexec.log
[ "$1" != -l ] || echo 1 >/sys/kernel/kexec_loaded
"""
STAGED = "mount -t tmpfs none /sys/kernel; echo {} >/sys/kernel/kexec_loaded"
# With the rights of the daemon. Nobody waits for its end: a shutdown would wait for them.
AS_THE_DAEMON = (
    *("systemd-run", "--quiet", "--property=CapabilityBoundingSet="),
    *("--property=NoNewPrivileges=yes", "--property=ProtectSystem=strict"),
    *("--property=ReadWritePaths=/run", "python3", "-c"),
)
UNITS = ("kexec-load.service", "kexec.service")
CALL = (
    "from trialboot.host.host import Host; from trialboot.writers.reboot import "
    "mask_kexec_units, request_reboot_from_logind, reboot_without_logind; {0}(Host())"
)

# Newer versions of systemd start a staged kernel by themselves, if «systemctl reboot» asks for it.
STAGED_EARLY = f"""\
[Unit]
DefaultDependencies=no
Before=sysinit.target
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=/bin/sh -c "{STAGED.format(1)}"
[Install]
WantedBy=sysinit.target
"""
MARK = """\
[Unit]
DefaultDependencies=no
[Service]
Type=oneshot
ExecStart=/bin/touch /by-kexec
[Install]
WantedBy=kexec.target
"""


@pytest.fixture(scope="module")
def kexec_tools(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Fetch the package of this machine's suite."""
    (found,) = packages.download(tmp_path_factory.mktemp("kexec"), "kexec-tools")
    return found


@pytest.fixture
def machine(debian: Installed, kexec_tools: Path, tmp_path: Path) -> Iterator[Machine]:
    """A machine whose kexec-tools handle reboots, as in Debian 12 before 1:2.0.25-3+deb12u1."""
    shutil.copy(kexec_tools, debian.place / "kexec-tools.deb")
    for name in ("vmlinuz", "initrd.img"):  # Debian's links to the newest kernel
        debian.run("ln", "-sfn", f"boot/{name}-of-the-candidate", f"/{name}")
    debian.run("dpkg", "--force-depends", "-i", "/kexec-tools.deb")
    assert "LOAD_KEXEC=true" in debian.read("/etc/default/kexec")
    # The first is the mask of later versions.
    debian.run("rm", "/usr/lib/systemd/system/kexec.service", "/sbin/kexec")
    debian.write("/sbin/kexec", KEXEC, 0o755)
    with Machine(debian.place, tmp_path) as made:
        yield made


def started(machine: Machine, how: tuple[str, ...], *, staged: int = 0) -> list[str]:
    """Reboot; give what kexec was asked for meanwhile."""
    machine.run(("sh", "-c", STAGED.format(staged)))
    machine.reboot(how)
    log = machine.place / "kexec.log"
    return log.read_text().splitlines() if log.exists() else []


def test_plain_reboot_with_kexec_tools_kexecs_into_newest_kernel(machine: Machine) -> None:
    assert started(machine, ("systemctl", "reboot")) == [
        "-l /boot/vmlinuz-of-the-candidate",
        "-e ",
    ]


@pytest.mark.parametrize(
    ("way", "staged"),
    [
        ("request_reboot_from_logind", 0),
        ("request_reboot_from_logind", 1),
        ("reboot_without_logind", 1),
    ],
)
def test_rollback_reboot_bypasses_kexec_tools(machine: Machine, way: str, staged: int) -> None:
    assert started(machine, (*AS_THE_DAEMON, CALL.format(way)), staged=staged) == []
    states = machine.run(("systemctl", "show", "-PLoadState", *UNITS))
    assert states.split() == ["loaded", "loaded"], "the masks end with the boot"


def test_plain_reboot_skips_kexec_if_kexec_units_are_masked(machine: Machine) -> None:
    machine.run(("python3", "-c", CALL.format("mask_kexec_units")))
    assert started(machine, ("systemctl", "reboot")) == []


@pytest.mark.parametrize("debian", ["trixie"], indirect=True)
@pytest.mark.parametrize(
    ("how", "by_kexec"),
    [
        (("systemctl", "reboot"), True),
        ((*AS_THE_DAEMON, CALL.format("request_reboot_from_logind")), False),
    ],
)
def test_rollback_reboot_ignores_staged_kexec_kernel(
    debian: Installed, tmp_path: Path, how: tuple[str, ...], *, by_kexec: bool
) -> None:
    for name, text in {"staged": STAGED_EARLY, "mark": MARK}.items():
        debian.write(f"/etc/systemd/system/{name}.service", text)
    debian.run("systemctl", "enable", "staged.service", "mark.service")
    with Machine(debian.place, tmp_path) as machine:
        machine.reboot(how)
    assert debian.exists("/by-kexec") is by_kexec
