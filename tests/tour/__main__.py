"""`make tour`: a bad firmware is rolled back and a good kernel is kept, on a simulated node."""

import textwrap

from tests.tour.node import BAD_FIRMWARE, SimulatedNode, simulated_node
from tests.unit.scenarios.node import ICE, NEW
from trialboot.cli import commands


def main() -> None:
    say(
        "This is a simulated node in a temporary folder. trialboot's daemon, verdict and commands "
        "are real; hardware, GRUB, systemd, apt and the clock are not. There is no cluster, so no "
        "cordon. Nothing of this machine's boot is touched."
    )
    with simulated_node() as node:
        wait_for_rest(node, "steady")
        say(f"The node runs {node.running_release()}, and trialboot keeps that as the known-good.")
        roll_back_bad_firmware(node)
        keep_good_kernel(node)
    say("«make demo» shows a rollback on a booted virtual machine.")


def roll_back_bad_firmware(node: SimulatedNode) -> None:
    say("1. An update brings a firmware with which the network card does not start.")
    node.install_firmware({ICE: BAD_FIRMWARE})
    node.make_initrd(node.running_release(), content=BAD_FIRMWARE)
    upgrade_and_reboot(node, {"linux-firmware": "20261001"})
    node.wait_until("the order to reboot", lambda _: node.has_ordered_reboot)
    say("The node has no network. Nobody types anything: trialboot orders a reboot.")
    reboot(node)
    wait_for_rest(node, "recovered")
    show(node, "why")


def keep_good_kernel(node: SimulatedNode) -> None:
    say("2. The next update brings a corrected firmware and a new kernel.")
    node.install_firmware({ICE: "ice 1.3.41.0"})
    node.install_next()
    kernel = {f"linux-image-{NEW}": NEW, "linux-image-amd64": NEW}
    upgrade_and_reboot(node, {"linux-firmware": "20261101", **kernel})
    wait_for_rest(node, "steady")
    show(node, "status")
    show(node, "history")


def upgrade_and_reboot(node: SimulatedNode, versions: dict[str, str]) -> None:
    print("\n$ apt-get dist-upgrade")
    node.run_apt("apt-get dist-upgrade", versions)
    wait_for_rest(node, "armed")
    show(node, "next")
    print("\n$ systemctl reboot")
    reboot(node)


def reboot(node: SimulatedNode) -> None:
    node.restart()
    say(f"GRUB starts {node.running_release()}, and the card loads {node.firmware}.")


def wait_for_rest(node: SimulatedNode, phase: str) -> None:
    node.wait_until(
        f"the phase {phase}",
        lambda state: state["phase"] == phase and state["pinned"] and node.is_idle,
    )


def show(node: SimulatedNode, command: str) -> None:
    print(f"\n$ trialboot {command}", flush=True)
    assert commands.main([command], node.host) == 0


def say(text: str) -> None:
    print("\n" + textwrap.fill(text, 79, initial_indent="# ", subsequent_indent="# "), flush=True)


if __name__ == "__main__":
    main()
