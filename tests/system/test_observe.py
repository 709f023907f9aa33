"""An observing node boots a good and a bad kernel, and says what an armed one would do."""

import json
from pathlib import Path

from tests.fakes.folder import write
from tests.system import toys
from tests.system.cluster_node import CONFIGURATION, TOOLS, Node, furnished, running
from tests.system.conftest import Lend
from tests.system.packages import Installed
from tests.system.switch import Switch

GOOD, BAD = toys.KERNELS[1], toys.THIRD_KERNEL
OBSERVE = CONFIGURATION.replace('"armed"', '"observe"') + "[node]\nenabled = false\n"
FAULT = f"""\
if grep -q {BAD} /srv/boot/osrelease; then
    echo "$(date -u +%FT%TZ) stderr F program tcni_connect4: load program: invalid argument" >"$1"
    exit 1
fi
"""
"""The simulated fault: the agent logs a refusal as Cilium does, and crashes."""
NOTIFY = '#!/bin/sh\nprintf %s "$1" | logger --tag told\n'


def set_up(place: Path) -> None:
    """Make a node observe and notify, and its CNI fail on the bad kernel."""
    write(place, "etc/trialboot/trialboot.toml", OBSERVE)
    write(place, "etc/trialboot/notify.d/10-log", NOTIFY).chmod(0o755)
    Installed(place).hasten("baseline", 5.0)
    agent = place / TOOLS[1:] / "cilium-agent"
    agent.write_text(agent.read_text().replace("export SCALAR", f"{FAULT}export SCALAR"))
    restart = "[Service]\nRestart=on-failure\nRestartSec=3\n"
    write(place, "etc/systemd/system/cri-containerd-.service.d/restart.conf", restart)


def boot_into(node: Node, release: str) -> None:
    node.install(f"linux-image-{release}")
    node.machine.wait_for(("trialboot", "next"), f"{release}, without a trial")
    node.shut_down()
    node.boot()
    assert node.booted.release == release


def test_observing_node_judges_updates_and_touches_nothing(
    installed: Lend, tmp_path: Path
) -> None:
    with furnished(installed("bookworm"), tmp_path) as place, Switch() as switch:
        set_up(place)
        with running(place, tmp_path, "n1", switch, 11) as node:
            wait_for = node.machine.wait_for
            wait_for(("trialboot", "contract"), "agent: cilium-agent", timeout=180)
            wait_for(("trialboot", "status"), "OBSERVING: ")

            boot_into(node, GOOD)
            wait_for(("trialboot", "why"), f"would have kept {GOOD}", timeout=180)
            assert node.ask("doctor")[1].startswith("READY TO ARM: ")

            write(place, "etc/trialboot/trialboot.d/short.toml", "verify.deadline_seconds = 30\n")
            boot_into(node, BAD)
            why = wait_for(("trialboot", "why"), f"would have rolled back {BAD}", timeout=300)
            _, doctor = node.ask("doctor")
            print(f"$ trialboot why\n{why}\n$ trialboot doctor\n{doctor}")  # for pytest -s
            assert "cause      the kernel refused cilium-agent: " in why
            assert f"install linux-image-{BAD}" in why
            assert f'with Linux {GOOD}" in the boot menu' in why
            assert doctor.startswith("NOT READY TO ARM: this boot fails its checks\n")
            assert (
                "of 2 changed boots, an armed node would have kept 1 and rolled back 1" in doctor
            )

            observed = json.loads(node.ask("history", "--json")[1])["observed"]
            results = [(each["release"], each["result"]) for each in observed]
            assert results == [(BAD, "rolled-back"), (GOOD, "kept")]
            metric = 'trialboot_observed_boots{result="rolled-back"} 1'
            wait_for(("cat", "/run/trialboot/metrics.prom"), metric)
            wait_for(("journalctl", "--identifier=told"), "would-roll-back")
            assert "trialboot-known-good" not in (place / "boot/grub/grub.cfg").read_text()
            assert not (place / "boot/trialboot").exists()
            assert not node.machine.asks_for_reboot()
