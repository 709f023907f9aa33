"""The README's commands install and arm a node.

Of its make targets, CI runs `tour` and `test`, and test_release.py runs `deb`.
"""

import re
import shutil
from pathlib import Path

from tests.fakes.folder import write
from tests.system.cluster_node import CONFIGURATION, furnished, running
from tests.system.conftest import PACKAGE, Lend
from tests.system.switch import Switch
from tests.system.toys import KERNELS
from trialboot import __version__

README = Path(__file__).parents[2] / "README.md"
SETTINGS = CONFIGURATION.removeprefix('mode = "armed"\n') + "[node]\nenabled = false\n"


def test_two_commands_of_the_readme_protect_a_host_that_was_updated_since_its_boot(
    bare: Lend, tmp_path: Path
) -> None:
    _, commands = re.findall(r"(?s)```sh\n(.*?)```", README.read_text(encoding="utf-8"))
    install, arm = commands.removeprefix("make deb && ").splitlines()
    with furnished(bare("bookworm"), tmp_path) as place, Switch() as switch:
        write(place, "etc/trialboot/trialboot.d/50-quick.toml", SETTINGS)
        built = write(place, f"srv/build/trialboot_{__version__}_all.deb", "")
        shutil.copy(place / PACKAGE[1:], built)
        with running(place, tmp_path, "n1", switch, 11) as node:
            node.rebuild_initrd()
            node.machine.run(("sh", "-ec", f"cd /srv\n{install}"), timeout=300)
            assert "ARMED: protection panic-only" in node.machine.run(
                ("sh", "-ec", f"exec 2>&1\n{arm}"), timeout=300
            )
            state = node.state()
            assert (state["mode"], state["pinned"]) == ("armed", True)
            assert (state["known_good"]["release"], state["next"]["changes"]) == (KERNELS[0], [])
            assert "may-upgrade" in node.machine.run(("systemctl", "cat", "apt-daily-upgrade"))
            node.shut_down()
            node.boot()
            assert node.booted.is_known_good
            assert "panic=10" in node.booted.line.split()
