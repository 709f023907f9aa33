"""The README's commands install and arm a node.

Of its make targets, CI runs `tour` and `test`, and test_release.py runs `deb`.
"""

import re
import shutil
from pathlib import Path

from tests.fakes.folder import write
from tests.system.cluster_node import CONFIGURATION, furnished, running
from tests.system.conftest import PACKAGE, Lend
from tests.system.packages import Installed
from tests.system.switch import Switch
from tests.system.toys import KERNELS
from trialboot import __version__

README = Path(__file__).parents[2] / "README.md"
SETTINGS = CONFIGURATION.removeprefix('mode = "armed"\n') + "[node]\nenabled = false\n"


def test_readme_installs_in_observe_mode_and_then_arms(bare: Lend, tmp_path: Path) -> None:
    _, install, arm = re.findall(r"(?s)```sh\n(.*?)```", README.read_text(encoding="utf-8"))
    with furnished(bare("bookworm"), tmp_path) as place, Switch() as switch:
        write(place, "etc/trialboot/trialboot.d/50-quick.toml", SETTINGS)
        built = write(place, f"srv/build/trialboot_{__version__}_all.deb", "")
        shutil.copy(place / PACKAGE[1:], built)
        with running(place, tmp_path, "n1", switch, 11) as node:
            first, _, rest = install.removeprefix("make deb && ").partition("\n")
            node.machine.run(("sh", "-ec", f"cd /srv\n{first}"), timeout=300)
            node.shut_down()
            Installed(place).hasten("baseline", 5.0)  # this node's CNI has only just started
            node.boot()
            node.machine.wait_for(("trialboot", "status"), "OBSERVING", timeout=120)
            assert "READY TO ARM" in node.machine.run(("sh", "-ec", rest), timeout=300)
            assert node.state()["mode"] == "observe"
            node.machine.run(("sh", "-ec", arm), timeout=300)
            state = node.state()
            assert (state["mode"], state["known_good"]["release"]) == ("armed", KERNELS[0])
