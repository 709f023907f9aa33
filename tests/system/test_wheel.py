"""The wheel without a package, under a real systemd: installed by pip, run, replaced, removed."""

import json
import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.system import roots, toys
from tests.system.armed_grub import CFG, KNOWN_GOOD, arm, boots_as_ever, environment, furnish
from tests.system.conftest import PACKAGE
from tests.system.nspawn import Machine
from tests.system.packages import STARTED_BY_BOOT, Installed, apt, units
from tests.system.service_checks import nothing_failed, runs
from tests.vm import command
from tests.vm.node import REPOSITORY

pytestmark = pytest.mark.long

# pip has no network in a root: what it would fetch comes from the distribution.
PACKAGES = (*roots.BASE, "git", "python3-hatchling", "python3-venv")
CHECKOUT = "/srv/checkout"
PYTHON = "/opt/trialboot/bin/python3"
COMMAND = "/opt/trialboot/bin/trialboot"
PIP = (PYTHON, "-m", "pip", "--quiet", "--disable-pip-version-check")
OFFLINE = ("--no-index", "--no-build-isolation")
LIST = "/var/lib/trialboot/installed-files"
# Makes a repository of the files of this checkout, as they are now: some may be deleted.
LAY_REPOSITORY = """
mkdir -p "$1"
cd "$0"
git -c safe.directory='*' ls-files --cached --others --exclude-standard --deduplicate -z |
    tar --create --null --files-from=- --ignore-failed-read | tar --extract --directory="$1"
cd "$1"
git init --quiet
git add --all
git -c user.name=test -c user.email=test@invalid commit --quiet --message=all
"""
SHORT = "/usr/local/bin/trialboot"


@pytest.fixture
def host(package: Path, tmp_path: Path) -> Iterator[Installed]:
    """A private root with an environment for trialboot, the checkout as a repository, and toys."""
    with roots.copy(roots.root("bookworm", PACKAGES), tmp_path / "copy") as place:
        shutil.copy(package, place / PACKAGE[1:])
        toys.lay(place)
        command.output("sh", "-ec", LAY_REPOSITORY, REPOSITORY, place / CHECKOUT[1:])
        host = Installed(place)
        host.apt("update")
        host.run("python3", "-m", "venv", "--system-site-packages", "/opt/trialboot")
        yield host


def test_wheel_install_starts_daemon_and_uninstall_cleans_up(
    host: Installed, tmp_path: Path
) -> None:
    host.run(*PIP, "wheel", *OFFLINE, "--no-deps", "--wheel-dir=/srv/wheels", CHECKOUT)
    shutil.rmtree(host.place / CHECKOUT[1:])
    (wheel,) = (host.place / "srv/wheels").iterdir()
    host.run(*PIP, "install", "--no-index", f"/srv/wheels/{wheel.name}")
    before = everything(host)
    with Machine(host.place, tmp_path) as machine:
        planned = machine.run((COMMAND, "install", "--dry-run"))
        assert "write   /etc/systemd/system/trialbootd.service\n" in planned
        assert not host.exists("/etc/systemd/system/trialbootd.service")
        machine.run((COMMAND, "install"))
        runs(machine, SHORT)
        assert "all is in place" in machine.run((COMMAND, "install"))

        machine.run(apt("install", "toy-a"))
        journal = ("journalctl", "--identifier=trialboot", "--output=cat", "--no-pager")
        machine.wait_for(journal, "install toy-a")
        assert "the next boot is " in machine.run((SHORT, "next"))
        assert units(host)["enabled"] == STARTED_BY_BOOT
        machine.reboot()
        runs(machine, SHORT)

        machine.run((COMMAND, "uninstall"), timeout=120)
        nothing_failed(machine)
        assert machine.run(("busctl", "list", "--no-legend")).count("trialboot") == 0
        machine.reboot()
        assert machine.run(("systemctl", "is-system-running")) == "running\n"
    left = {path for path in everything(host) - before if "trialboot" in path}
    assert {path for path in left if not path.startswith("var/lib/trialboot")} == set()
    assert not host.exists(LIST)


def test_deb_takes_over_from_earlier_pip_installation(host: Installed, tmp_path: Path) -> None:
    host.run(*PIP, "install", *OFFLINE, f"git+file://{CHECKOUT}")
    shutil.rmtree(host.place / CHECKOUT[1:])
    # As in the making of an image: no systemd runs, and the next boot starts all.
    host.run(COMMAND, "install")
    with Machine(host.place, tmp_path) as machine:
        runs(machine, SHORT)
        shown = ("systemctl", "show", "--property=ExecStart,FragmentPath", "trialbootd.service")
        assert f"path={PYTHON} " in machine.run(shown)
        configuration = host.place / "etc/trialboot/trialboot.toml"
        configuration.write_text(f"# The operator's.\n{configuration.read_text()}")
        installed = machine.run(apt("install", PACKAGE))
        assert "takes the place of what 'trialboot install' wrote" in installed
        runs(machine)
        said = machine.run(shown)
        assert "path=/usr/bin/python3 " in said
        assert "FragmentPath=/lib/systemd/system/" in said or "FragmentPath=/usr/lib/" in said
        assert not host.exists(LIST)
        assert configuration.read_text().startswith("# The operator's.\n")
        assert units(host)["enabled"] == STARTED_BY_BOOT
        code, refused = machine.try_run((COMMAND, "install"))
        assert (code, "package is installed" in refused) == (74, True)
        machine.run(apt("purge", "trialboot"))
        nothing_failed(machine)
    traces = [path for path in host.traces() if not path.startswith("opt/")]
    assert traces == []


def test_uninstall_on_armed_host_restores_original_grub_menu(host: Installed) -> None:
    own = armed(host)
    host.run(COMMAND, "uninstall")
    boots_as_ever(host, own)
    assert not host.exists("/etc/grub.d/09_trialboot")


def test_replacing_pip_install_with_deb_keeps_known_good_as_default(host: Installed) -> None:
    armed(host)
    menu = host.read(CFG)
    host.apt("install", PACKAGE)
    assert (host.read(CFG), environment(host)["saved_entry"]) == (menu, KNOWN_GOOD)
    host.run("update-grub")
    assert KNOWN_GOOD in host.read(CFG)


def armed(host: Installed) -> str:
    """Install from the repository on a host with GRUB, and arm it; give the menu that it had."""
    host.run(*PIP, "install", *OFFLINE, CHECKOUT)
    own = furnish(host)
    host.run(COMMAND, "install")
    # The distribution's Python, which arms it, finds our modules there.
    (modules,) = (host.place / "opt/trialboot/lib").glob("python3*/site-packages/trialboot")
    (host.place / "srv/trialboot").symlink_to(f"/{modules.relative_to(host.place)}")
    arm(host)
    return own


def test_install_rejects_venv_inaccessible_to_services(host: Installed) -> None:
    host.run("python3", "-m", "venv", "--system-site-packages", "/root/trialboot")
    host.run("/root/trialboot/bin/pip", "install", *OFFLINE, CHECKOUT)
    code, said = host.try_run("/root/trialboot/bin/trialboot", "install")
    assert (code, "is closed to services" in said) == (74, True)
    assert json.dumps(host.traces()).count("etc/") == 0


def everything(host: Installed) -> set[str]:
    return {str(path.relative_to(host.place)) for path in host.place.rglob("*")}
