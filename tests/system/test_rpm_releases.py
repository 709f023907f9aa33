"""dnf resolves our package against what each rpm distribution offers, and it runs on that."""

import os
import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.system import roots, rpms
from tests.system.nspawn import Machine
from tests.system.ours import load, start
from tests.system.packages import STARTED_BY_BOOT, units
from tests.system.rpms import RpmHost
from tests.system.service_checks import nothing_failed, runs
from tests.vm import command
from tests.vm.node import REPOSITORY
from trialboot.core.status_enums import Outcome
from trialboot.core.trial.events import Judgement
from trialboot.records import verdict_records

PYTHON = "/usr/lib/trialboot/python/bin/python3"
PLUGIN = "/usr/lib/python3/dist-packages/dnf-plugins/trialboot.py"
# The files of an earlier release that an upgrade meets.
OLD_SPEC = f"""\
Name: trialboot
Version: 0.3.0
Release: 1
Summary: an earlier release
License: none
BuildArch: noarch
AutoReqProv: no
%description
%install
cd %{{buildroot}}
install -D /dev/null .{PLUGIN}
install -D /dev/null usr/bin/trialboot
printf '#!/bin/sh\\necho trialboot 0.3.0\\n' >usr/bin/trialboot
install -D -m 644 -t usr/lib/systemd/system {REPOSITORY}/systemd/trialbootd.service
%files
{PLUGIN}
/usr/bin/trialboot
/usr/lib/systemd/system/trialbootd.service
"""
MESSAGE = "/run/motd.d/trialboot"
QUICK_VERDICT = """
[verify]
minimum_settle_seconds = 1
settle_seconds = 2
deadline_seconds = 8
interval_seconds = 1
"""
UPLINK = """
ip link add eth0 type veth peer name far
ip link set far up
ip addr add 10.9.9.2/24 dev eth0
ip link set eth0 up
ip route add default via 10.9.9.1
"""
LIBRARIES = ("dbus.mainloop.glib", "prometheus_client", "psutil", "pyroute2", "systemd.journal")


@pytest.fixture
def host(release: str, tmp_path: Path) -> Iterator[RpmHost]:
    """A root with dnf 4, whose repository has the packages of a release, and ours."""
    with roots.copy(roots.root("bookworm"), tmp_path / "host") as place:
        rpms.lay(place, "bookworm", rpms.our_package(), release)
        yield RpmHost(place, "bookworm")


@pytest.mark.parametrize("release", ["rhel-9-epel", "amazon-2023", "rhel-10"])
def test_install_requires_trialboot_libs_if_distro_lacks_python_libraries(host: RpmHost) -> None:
    code, said = host.try_dnf("install", "system-release", "trialboot")
    assert code == 1
    assert "trialboot-libs" in said


@pytest.mark.parametrize("release", ["fedora-43"])
def test_reinstalling_python_restores_links_to_our_modules_and_dnf_plugin(host: RpmHost) -> None:
    host.dnf("install", "system-release", "trialboot")
    host.run("rm", "-r", "/usr/lib/trialboot/python/lib", PLUGIN)
    host.dnf("reinstall", "python3")
    assert host.run("trialboot", "--version").startswith("trialboot 0.")
    assert host.exists(PLUGIN)
    assert list(host.place.glob("usr/lib/trialboot/modules/trialboot/daemon/__pycache__/*.pyc"))


@pytest.mark.parametrize("release", ["rhel-10-epel"])
def test_upgrade_from_older_release_enables_all_units(host: RpmHost, tmp_path: Path) -> None:
    (tmp_path / "old.spec").write_text(OLD_SPEC)
    defines = ("--define", f"_topdir {tmp_path}", "--define", f"_rpmdir {host.place}/root")
    command.output("rpmbuild", "-bb", "--quiet", *defines, tmp_path / "old.spec")
    old = "/root/noarch/trialboot-0.3.0-1.noarch.rpm"
    host.dnf("install", "system-release", old)
    host.run("systemctl", "enable", "trialbootd.service")
    host.dnf("upgrade", "trialboot")
    assert units(host)["enabled"] == STARTED_BY_BOOT
    assert (host.place / PLUGIN[1:]).is_symlink()


@pytest.fixture(scope="module")
def python_3_12() -> Path:
    """The folder of a Python 3.12, the version that RHEL 9 and Amazon Linux 2023 both offer."""
    pyenv = Path(os.environ.get("PYENV_ROOT") or Path.home() / ".pyenv")
    found = sorted(pyenv.glob("versions/3.12.*"))
    if not found:
        pytest.skip("pyenv has no Python 3.12")
    return found[-1]


@pytest.fixture(scope="module")
def libs_package(python_3_12: Path, tmp_path_factory: pytest.TempPathFactory) -> Path:
    build = (REPOSITORY / "packaging/build-rpm-libs", python_3_12 / "bin/python3.12")
    return Path(command.output(*build, tmp_path_factory.mktemp("libs"), timeout=900).strip())


@pytest.mark.long
@pytest.mark.skipif(os.uname().machine != "x86_64", reason="the releases list x86-64's libraries")
@pytest.mark.parametrize("release", ["rhel-9-epel", "amazon-2023"])
def test_trialboot_libs_substitutes_for_system_python_libraries(
    host: RpmHost, libs_package: Path, python_3_12: Path, tmp_path: Path
) -> None:
    shutil.copy(python_3_12 / "bin/python3.12", host.place / "usr/bin")
    skipped = shutil.ignore_patterns("site-packages", "test", "config-*", "pkgconfig")
    shutil.copytree(python_3_12 / "lib", host.place / "usr/lib", True, skipped, dirs_exist_ok=True)
    shutil.copy(libs_package, host.place / "root/libs.rpm")
    host.dnf("install", "system-release", "trialboot", "/root/libs.rpm")
    assert host.rpm("--verify", "trialboot", "trialboot-libs") == ""
    host.run("rm", "-r", "/usr/bin/python3", "/usr/lib/python3")
    host.write("/etc/trialboot/trialboot.d/50-quick.toml", QUICK_VERDICT)
    modules = (*LIBRARIES, "yaml", "trialboot.daemon.process", "trialboot.workers.verify")
    program = f"import sys, {', '.join(modules)}; print(sys.version, dbus.__file__)"
    said = host.run(PYTHON, "-I", "-c", program)
    assert said.startswith("3.12.")
    assert "/usr/lib/trialboot/libs/dbus/" in said
    assert host.run("trialboot", "--version").startswith("trialboot 0.")
    with Machine(host.place, tmp_path, may_bpf=True) as machine:
        runs(machine)
        assert_workers_succeed(machine)
        assert_login_message_is_copied_until_removal(machine)


def assert_workers_succeed(machine: Machine) -> None:
    machine.run(("sh", "-ec", UPLINK))
    # The first start may only join a verification that began without the link.
    for worker in ("snapshot", "verify", "verify", "render"):
        start(machine, worker)
    verdict = load(machine, verdict_records.JUDGEMENT, Judgement).verdict
    assert verdict.outcome is Outcome.SOUND, verdict
    assert "default via 10.9.9.1 dev eth0" in machine.run(("trialboot", "contract"))
    machine.wait_for(("cat", "/run/trialboot/metrics.prom"), "\ntrialboot_phase")
    assert ".trouble" not in machine.run(("ls", "/run/trialboot"))
    assert "Traceback" not in machine.run(("journalctl", "--no-pager", "--unit=trialboot*"))
    nothing_failed(machine)


def assert_login_message_is_copied_until_removal(machine: Machine) -> None:
    machine.run(("sh", "-c", f"test -f {MESSAGE} && echo stale >{MESSAGE}"))
    machine.run(("systemctl", "restart", "trialbootd.service"))
    machine.wait_for(("sh", "-c", f"cmp /run/trialboot/motd {MESSAGE} && echo equal"), "equal")
    machine.run(("rpm", "--erase", "trialboot", "trialboot-libs"))
    assert machine.run(("ls", "-A", "/run/motd.d")) == ""
