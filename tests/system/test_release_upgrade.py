"""An armed node goes from Debian 12 to 13 in one run, which also brings its next kernel.

All below trialboot changes while it runs: libc, systemd, Python and each library that it uses.
"""

import shutil
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest

from tests.system import cluster_node, next_release, roots, toys
from tests.system.cluster_node import CONFIGURATION, MAY_REBOOT, Node
from tests.system.conftest import PACKAGE
from tests.system.packages import apt
from tests.system.switch import Switch
from tests.system.toys import KERNELS
from tests.vm.releases import TRIXIE

pytestmark = pytest.mark.long

OLD, NEW, *_ = KERNELS
KEEP_FILES = ("-o", "Dpkg::Options::=--force-confold")
"""Nobody is there to be asked about changed configuration."""


@pytest.fixture
def node(package: Path, tmp_path: Path) -> Iterator[Node]:
    """An armed node of Debian 12 with a known-good, and the packages of Debian 13 to come."""
    with (
        roots.copy(roots.root("bookworm", roots.BASE), tmp_path / "root") as place,
        Switch() as switch,
    ):
        shutil.copy(package, place / PACKAGE[1:])
        toys.lay(place)
        roots.chroot_run(place, ("apt-get", "-q", "update"))
        roots.chroot_run(place, apt("install", PACKAGE))
        with cluster_node.furnished(place, tmp_path / "joining") as joining:
            (joining / "etc/trialboot/trialboot.toml").write_text(CONFIGURATION)
            with cluster_node.proven(joining, tmp_path / "proven") as proven:
                next_release.lay(proven, TRIXIE)
                made = Node(proven, tmp_path, "upgraded", switch)
                with closing(made.machine):
                    yield made


def test_armed_node_upgrades_to_debian_13_and_new_kernel_is_blessed(node: Node) -> None:
    machine = node.machine
    node.boot()
    machine.wait_for(("trialboot", "status"), "verdict     sound", timeout=120)
    daemon = main_process(node)
    machine.run(("apt-get", "-q", "update"))
    machine.run(apt(*KEEP_FILES, "full-upgrade", f"linux-image-{NEW}"), timeout=900)
    machine.run(apt("autoremove"), timeout=300)
    assert machine.run(("dpkg", "--audit")) == ""
    assert machine.run(("cat", "/etc/debian_version")).startswith("13.")

    # Python and all libraries of the daemon are gone from the disk.
    machine.wait_for(("trialboot", "status"), f"next boot   {NEW}", timeout=120)
    assert f"known-good  {OLD}" in node.ask("status")[1]
    assert main_process(node) == daemon
    machine.run(("systemctl", "restart", "trialbootd.service"), timeout=120)
    machine.wait_for(("trialboot", "status", "--short"), "armed: ", timeout=120)
    # A worker that started while Python was half replaced has failed; its next run must succeed.
    list_failed = "echo failed=$(systemctl list-units --failed --no-legend 'trialboot*')."
    machine.wait_for(("sh", "-c", list_failed), "failed=.", timeout=120)

    # Without a probation the last boot below uses the kept files.
    folder = "/etc/trialboot/trialboot.d"
    machine.run(
        ("sh", "-c", f"mkdir -p {folder}; echo 'boot.probation_days = 0' >{folder}/a.toml")
    )
    # The status says «armed» before the one-shot is set.
    machine.wait_for(MAY_REBOOT, "code=0", timeout=60)
    node.shut_down()
    node.boot()
    assert (node.booted.release, node.booted.is_known_good) == (NEW, False)
    machine.wait_for(("trialboot", "status"), f"known-good  {NEW}", timeout=200)
    # The status names it before its files are kept and the boot loader is set.
    machine.wait_for(MAY_REBOOT, "code=0", timeout=60)
    node.shut_down()
    node.boot()
    assert (node.booted.release, node.booted.is_known_good) == (NEW, True)


def main_process(node: Node) -> str:
    return node.machine.run(("systemctl", "show", "--value", "-p", "MainPID", "trialbootd"))
