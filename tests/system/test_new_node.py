"""An armed node that has just been installed, with the test CNI and without a cluster."""

from pathlib import Path

from tests.fakes.folder import write
from tests.system.cluster_node import CONFIGURATION, MAY_REBOOT, furnished, running
from tests.system.conftest import Lend
from tests.system.packages import Installed
from tests.system.switch import Switch
from tests.system.toys import KERNELS

OLD, NEW = KERNELS


def test_new_node_starts_no_trial_until_baseline_is_learned(
    installed: Lend, tmp_path: Path
) -> None:
    with furnished(installed("bookworm"), tmp_path) as place, Switch() as switch:
        write(place, "etc/trialboot/trialboot.toml", f"{CONFIGURATION}[node]\nenabled = false\n")
        with running(place, tmp_path, "n1", switch, 11) as node:
            node.machine.wait_for(("trialboot", "status"), f"known-good  {OLD}", timeout=120)
            node.install(f"linux-image-{NEW}")
            refusal = node.machine.wait_for(MAY_REBOOT, "code=3", timeout=120)
            assert "waits for a baseline" in refusal
            node.shut_down()
            Installed(place).hasten("baseline", 5.0)
            node.boot()
            assert node.booted.release == OLD
            node.machine.wait_for(MAY_REBOOT, "code=0", timeout=120)
            node.shut_down()
            node.boot()
            assert node.booted.release == NEW
            node.machine.wait_for(("trialboot", "status"), f"known-good  {NEW}", timeout=120)
