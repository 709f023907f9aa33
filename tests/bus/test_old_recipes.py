"""The recipes of each release run unchanged against today's daemon and command line."""

import subprocess
import sys
from dataclasses import replace
from pathlib import Path
from typing import Final

import pytest

from tests.bus.conftest import AT, GOOD, NEW, Machine, next_boot
from tests.fakes.recipes import recipes_of
from tests.unit.core.trial.flat import flat_replace, flat_trial
from tests.vm.released import RELEASES
from trialboot.core.status_enums import Phase
from trialboot.core.trial.state import Decision
from trialboot.core.trial.state_types import Failure, Hold
from trialboot.core.update.next_boot_change import ChangeKind, make_change

pytestmark = pytest.mark.bus

ROOT: Final = Path(__file__).parents[2]
SETTING: Final = "/etc/trialboot/trialboot.d/10-upgrade.toml"
STEADY: Final = flat_trial(known_good=GOOD.boot_set, pinned=True)
FAILURE: Final = Failure(
    fingerprint=NEW.boot_set.fingerprint, release=NEW.boot_set.release, why="worse", at=AT
)
NODES: Final = {
    "armed": STEADY,
    "held": replace(STEADY, hold=Hold(at=AT, why="the freeze")),
    "recovered": flat_replace(STEADY, phase=Phase.RECOVERED, candidate=NEW, condemned=(FAILURE,)),
}
KINDS: Final = {
    "0.1.0": {"sentinel", "one-liner"},
    "0.2.0": {"sentinel", "gate", "one-liner", "wait", "unit"},
    "0.3.0": {"sentinel", "gate", "one-liner", "wait", "unit"},
    "0.4.0": {"kured", "sentinel", "gate", "one-liner", "wait", "unit"},
    "0.5.0": {"kured", "gate", "one-liner", "wait", "unit"},
    "0.6.0": {"kured", "gate", "one-liner", "wait", "unit"},
    "0.7.0": {"kured", "gate", "one-liner", "wait", "unit"},
    "0.8.0": {"kured", "gate", "one-liner", "wait", "unit"},
    "0.9.0": {"kured", "gate", "one-liner", "wait", "unit"},
    "0.10.0": {"kured", "gate", "one-liner", "wait", "unit"},
    "0.11.0": {"kured", "gate", "one-liner", "wait", "unit"},
}
# The command's clock runs ahead instead of sleeping.
TRIALBOOT: Final = """\
#!{python}
import sys
from pathlib import Path
from trialboot.cli import commands
from trialboot.host.host import Host, call_dbus_method, utc_now
slept = []
clock = dict(now=utc_now, sleep=lambda _: slept.append(3600), monotonic=lambda: sum(slept))
sys.exit(commands.main(sys.argv[1:], Host(root=Path("{root}"), call=call_dbus_method, **clock)))
"""


def ending(machine: Machine, recipe: str) -> str:
    """Run a recipe, and return whether it «reboots», «waits» or «ends»."""
    environment = {**machine._environment(), "PATH": f"{machine.root}/bin:/usr/bin:/bin"}
    done = subprocess.run(
        ["/bin/sh", "-c", recipe], env=environment, capture_output=True, text=True, check=False
    )
    assert "Traceback" not in done.stderr
    return next((word for word in ("reboots", "waits") if f"<{word}>" in done.stdout), "ends")


@pytest.mark.parametrize("node", NODES)
@pytest.mark.parametrize("version", RELEASES)
def test_documented_reboot_scripts_of_older_releases_still_work(
    machine: Machine, tmp_path: Path, version: str, node: str
) -> None:
    if why := RELEASES[version].why_missing():
        pytest.skip(why)
    has_setting = version in {"0.1.0", "0.2.0"}
    if has_setting:
        machine.write(SETTING, (ROOT / "packaging/10-upgrade.toml").read_text())
    for name, text in (
        ("trialboot", TRIALBOOT.format(python=sys.executable, root=machine.root)),
        ("systemctl", "#!/bin/sh\necho '<reboots>'\n"),
        ("sleep", "#!/bin/sh\necho '<waits>'; kill $PPID\n"),
    ):
        machine.write(f"/bin/{name}", text)
        (machine.root / "bin" / name).chmod(0o755)
    rows = (make_change(ChangeKind.KERNEL_SWITCHED, "kernel", "6.1-good", "6.1-new"),)
    machine.remembers(Decision(trial=NODES[node]))
    machine.script(snapshot=[next_boot(wanted=NEW, changes=rows)])
    machine.runs()

    endings = {
        kind: ending(machine, text) for kind, text in recipes_of(RELEASES[version], tmp_path)
    }

    usual = "reboots" if node == "armed" else "ends"
    special = {"gate": "ends", "wait": "reboots" if has_setting else usual}
    assert endings == {kind: special.get(kind, usual) for kind in KINDS.get(version, endings)}
