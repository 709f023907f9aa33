"""The Ansible play of each release runs unchanged on a node that was upgraded from 0.2.0."""

import shutil
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from tests.system import ansible, cluster_node, roots
from tests.system.cluster_node import CONFIGURATION, MAY_REBOOT, Node
from tests.system.conftest import PACKAGE, Lend
from tests.system.packages import Installed
from tests.system.switch import Switch
from tests.system.toys import KERNELS
from tests.vm.released import RELEASES

pytestmark = pytest.mark.long

OLD, NEW = KERNELS
SETTING = "/etc/trialboot/trialboot.d/10-upgrade.toml"
PLAYS = "packaging/examples/ansible"


@pytest.fixture
def node(bare: Lend, tmp_path: Path) -> Iterator[Node]:
    """A running node that is armed under 0.2.0."""
    for release in RELEASES.values():
        if why := release.why_missing():
            pytest.skip(why)
    with roots.copy(bare("bookworm"), tmp_path / "root") as base, Switch() as switch:
        shutil.copy(RELEASES["0.2.0"].package(), base / "srv/released.deb")
        Installed(base).apt("install", "/srv/released.deb")
        Installed(base).hasten("baseline", 5.0)
        with cluster_node.furnished(base, tmp_path / "n1") as place:
            settings = f"{CONFIGURATION}[node]\nenabled = false\n"
            (place / "etc/trialboot/trialboot.toml").write_text(settings)
            with cluster_node.running(place, tmp_path / "n1", "n1", switch, 11) as made:
                made.machine.wait_for(("trialboot", "status"), f"known-good: {OLD}", timeout=120)
                made.machine.wait_for(("trialboot", "contract"), "cilium-agent", timeout=120)
                yield made


def connect(node: Node, folder: Path) -> None:
    """Let the plays reach a node. A command that its reboot interrupts would never end."""
    ansible.connect(folder, [node])
    enter = folder / "enter" / node.name
    enter.write_text(f"timeout --signal=KILL 30 {enter.read_text()}")


def play(
    node: Node, folder: Path, version: str, name: str, **variables: object
) -> tuple[int, str]:
    """Run a play of a release, and boot the node again whenever it goes down."""
    source = folder / version
    source.mkdir(exist_ok=True)
    RELEASES[version].unpack(source, PLAYS)
    connect(node, folder)
    variables["ansible_python_interpreter"] = "/usr/bin/python3"
    variables["reboot_command"] = "/usr/bin/systemctl --no-block reboot"
    words = ansible.play([node.name], source / PLAYS / name, **variables)
    with ThreadPoolExecutor() as pool:
        running = pool.submit(ansible.run, folder, *words, "--skip-tags", "packages")
        while not running.done():
            if node.machine.asks_for_reboot():
                (folder / "enter" / node.name).write_text("false")
                node.boot()
                connect(node, folder)
            time.sleep(0.2)
    done = running.result()
    return done.returncode, done.stdout + done.stderr


def test_playbooks_of_older_releases_work_after_upgrade(node: Node, tmp_path: Path) -> None:
    machine = node.machine
    machine.run(("trialboot", "hold", "--yes", "freeze"))
    node.install(f"linux-image-{NEW}")
    machine.wait_for(MAY_REBOOT, "code=0", timeout=60)
    node.install(PACKAGE)
    Installed(node.place).hasten("baseline", 5.0)
    machine.wait_for(MAY_REBOOT, "code=0", timeout=60)
    for version in ("0.2.0", "0.3.0"):
        code, said = play(node, tmp_path, version, "upgrade.yml")
        assert (code, node.boots) == (0, 1), said

    # A node that comes from 0.3.0 or later has no such setting.
    machine.run(("sh", "-ec", f"mv {SETTING} /srv/; systemctl reload trialbootd"))
    machine.wait_for(MAY_REBOOT, "code=3", timeout=60)
    package = str(node.place / PACKAGE[1:])
    for version in [*RELEASES][[*RELEASES].index("0.3.0") :]:
        code, said = play(node, tmp_path, version, "upgrade.yml")
        assert (code, node.boots) == (0, 1), said
        code, said = play(node, tmp_path, version, "install.yml", package=package)
        assert code == 0, said

    machine.run(("sh", "-ec", f"mv /srv/10-upgrade.toml {SETTING}; systemctl reload trialbootd"))
    machine.run(("trialboot", "release", "--yes"))
    machine.wait_for(("trialboot", "status", "--json"), '"phase": "armed"', timeout=60)
    code, said = play(node, tmp_path, "0.2.0", "upgrade.yml")
    assert (code, node.boots) == (0, 2), said
    assert node.state()["known_good"]["release"] == NEW
