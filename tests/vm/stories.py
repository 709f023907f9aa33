"""The steps of the stories, as the tests and `make demo` play them: each step is observed.

Every function waits for what it names, and fails with the evidence where it does not come.
"""

from __future__ import annotations

import json
from collections.abc import Mapping
from pathlib import Path

from tests.bpf import objects
from tests.vm import hosts, loaderfiles
from tests.vm.hosts import BASE, Host
from tests.vm.image import Image
from tests.vm.node import OWNERSHIP, Guest, Node, Say, kept_disk, steady_disk
from tests.vm.releases import NEXT, USUAL
from trialboot.daemon.rollback_reboot import NODE_LIMIT

GOOD, BAD = USUAL, NEXT
BOOT_ORDER = "/root/boot-order"
"""Where an armed disk remembers the firmware's boot order from before the change."""
_OBJECTS = "/root/objects"
COMPILES = f"OBJECTS={_OBJECTS}"
"""The setting of a CNI that compiles, as Cilium does at each of its starts."""
KEPT = "/var/lib/trialboot/objects.json"
"""Trialboot's record of the objects that it found."""
ROLLBACK_SECONDS = 720
"""Enough for a start, the deadline and a reboot."""
GOOD_CNI = "echo SCALAR=1 > /etc/default/testcni\n"
"""A shell command that gives the CNI programs that 7.x takes, too."""
TOYNIC_FIRMWARE = "/sys/module/toynic/parameters/firmware_loaded"


def incident(node: Node) -> None:
    """The main job: only firmware, thought the administrator; 7.x came along, refused the CNI's
    programs, and the node rolled back by itself. It begins on a known-good that runs.
    """
    upgrade(node, candidate(node))
    assert f"{node.good} → {node.newer}" in node.show("next")
    assert node.default_release() == node.good
    assert node.once_kernel() == f"/boot/vmlinuz-{node.newer}"
    node.say(f"GRUB's default stays {node.good}; {node.newer} is booted once")
    fail_and_go_back(node)


def fail_and_go_back(node: Node) -> None:
    """Reboot into the armed 7.x, which refuses the CNI's programs, and come back by itself."""
    trial = reboot_into_trial(node)
    node.wait_cluster("a cordon with our receipt", lambda: node.is_cordoned() and node.ownership())
    node.say(f"the API server has the cordon, with receipt: {node.ownership()['reason']}")
    fall_back(node, trial)
    assert_failure_was_reported(node, trial)
    recover(node)
    assert_reasons(node)
    node.show("why")


def candidate(node: Node) -> str:
    """What the administrator of the incident installs."""
    return f"linux-image-{node.newer} firmware-toynic=1.1"


def boot_known_good(node: Node) -> str:
    """Switch the prepared node on; the known-good boots and proves itself. Gives the boot id."""
    boot = node.boot()
    assert "trialboot.boot=" in node.command_line()
    node.say(f"{node.release()} is up, from the known-good entry")
    node.wait_sound()
    node.say("its network is proven: eBPF roles, pods, links, routes and rules are as promised")
    return boot


def upgrade(node: Guest, packages: str = "") -> None:
    """Install packages, or 7.x, as an administrator does, and wait until the change is armed."""
    packages = packages or f"linux-image-{node.newer}"
    node.say(f"apt-get install {packages}")
    node.install(packages)
    node.say("apt-get is done")
    node.wait_armed()
    node.say(f"armed: {node.state()['next']['sentence']}")


def repair_cni(node: Node, words: str = "") -> None:
    """Have a CNI whose programs 7.x takes, too, and these settings, from its next start on."""
    node.write("/etc/default/testcni", "\n".join(["SCALAR=1", *words.split(), ""]))


def write_objects(node: Node, sources: Mapping[str, str]) -> None:
    """Give the CNI what it compiles: the test object for each name that Cilium has."""
    for name, source in sources.items():
        node.write(f"{_OBJECTS}/{name}", objects.build(source))


def reboot_into_trial(node: Guest, release: str = "") -> str:
    """Reboot as an administrator does; this kernel, or 7.x, is on trial. Gives its boot id."""
    node.say("the administrator reboots")
    boot = node.reboot_into(release or node.newer)
    assert "trialboot.boot=" not in node.command_line()
    node.say(f"{node.release()} is up: this boot is a trial")
    return boot


def wait_blessed(node: Node, release: str = "") -> None:
    """Wait until a candidate, 7.x unless another is named, is the known-good and the default."""
    wait_accepted(node, release)
    end_probation(node)


def end_probation(node: Node) -> None:
    """End a probation as an administrator does, so that the known-good becomes the default."""
    if not node.state().get("probation"):
        return
    node.write("/etc/trialboot/trialboot.d/no-probation.toml", "boot.probation_days = 0\n")
    node.exec("systemctl reload trialbootd.service")
    # The daemon records the end first, and writes the boot loader afterwards.
    node.wait_state(
        "the probation is over",
        lambda s: not s["probation"] and not s["trouble"] and not node.decision()["todo"],
    )
    node.say("the probation is ended")


def wait_accepted(node: Guest, release: str = "") -> None:
    """Wait until a candidate, 7.x unless another is named, is the known-good on probation."""
    wanted = release or node.newer
    node.wait_state(
        f"{wanted} is blessed, pinned, and the cluster knows",
        lambda s: (
            s["phase"] == "steady"
            and s["pinned"]
            and s["known_good"]["release"] == wanted
            and not s["trouble"]
            and not s["cluster"]["waiting"]
        ),
    )
    node.say(f"{wanted} is blessed")


def reboot_into_blessed(node: Node) -> None:
    """Reboot, and check that 7.x comes from the known-good entry, with only its own mark."""
    mark = f"trialboot.boot={node.state()['known_good']['fingerprint']}"
    node.reboot_into(node.newer)
    assert [word for word in node.command_line().split() if "trialboot.boot=" in word] == [mark]
    assert "trialboot: firmware: " in node.exec("dmesg").stdout
    node.say("and the blessed one boots, from the known-good entry")


def choose_once(node: Node, release: str) -> None:
    """Choose GRUB's own entry of a kernel for the next boot, as an administrator may."""
    ids = "sed -n \"s/.*menuentry_id_option '\\([^']*\\)'.*/\\1/p\" /boot/grub/grub.cfg"
    entries = node.exec(ids).stdout.split()
    menu = next(e for e in entries if e.startswith("gnulinux-advanced"))
    entry = next(e for e in entries if e.startswith(f"gnulinux-{release}-advanced"))
    node.exec(f"grub-reboot '{menu}>{entry}'")


def fall_back(node: Node, trial_boot: str) -> None:
    """Wait until the node has gone back by itself."""
    node.wait_release(node.good, trial_boot, timeout=ROLLBACK_SECONDS)
    assert "trialboot.boot=" in node.command_line()
    node.say(f"the node has rebooted by itself: {node.good} is up, from the known-good entry")


def recover(node: Node) -> None:
    """Wait until the known-good has proven itself and the cluster knows."""
    node.wait_phase("recovered")
    node.say("recovered: the network is proven on the known-good")
    node.wait_cluster("no cordon", lambda: not node.is_cordoned() and not node.ownership())
    node.wait_cluster("an Event", lambda: node.events("Recovered"))
    node.say("the API server has the node uncordoned, the receipt gone, and an Event why")


def feed_watchdog(node: Node) -> None:
    """Have systemd feed the hardware watchdog from its next start on."""
    node.write("/etc/systemd/system.conf.d/watchdog.conf", "[Manager]\nRuntimeWatchdogSec=60\n")


def disarm(node: Node) -> None:
    """Have trialboot give the boot loader back."""
    node.trialboot("disarm")
    node.wait_state("the host's own loader", lambda s: s["pinned"] is False)


def assert_failure_was_reported(node: Node, trial_boot: str) -> None:
    """Check, just after a rollback, that the API server gets the failure exactly once.

    It may come after the reboot only if the rollback has waited for it as long as it may. An
    emulated guest can need that long, because two other workers start at the same moment.
    """
    if not node.events("TrialFailed"):
        began = node.time_of_log_line(trial_boot, "trialbootd", "rebooting into the known-good")
        ended = node.time_of_log_line(trial_boot, "systemd-logind", "System is rebooting")
        assert ended - began >= NODE_LIMIT, node.log(trial_boot, "trialboot*")
        node.say(f"the rollback had waited {ended - began:.0f} s for its report, which comes now")
        node.wait_cluster("the Event that was kept on disk", lambda: node.events("TrialFailed"))
    (failed,) = node.events("TrialFailed")
    assert failed["type"] == "Warning"
    node.say(f"the API server has the Event {failed['reason']}")
    assert node.condition()["status"] == "False"
    node.say(f"the API server has the condition BootProven=False: {node.condition()['reason']}")


def reasons(node: Node) -> list[str]:
    """Why the last candidate was condemned."""
    told: list[str] = node.trial()["condemned"][0]["reasons"]
    return told


def assert_reasons(node: Node) -> None:
    """The verdict names the missing roles, and the kernel's own refusal."""
    told = reasons(node)
    for wanted in (
        "eBPF tcni_from_nic is missing at dev:eth0 ingress",
        "eBPF tcni_connect4 is missing at cgroup:root inet4_connect",
        "the kernel refused a program",
        "R1 is not a scalar",
    ):
        assert any(wanted in reason for reason in told), told


def assert_left_once(node: Node) -> None:
    """7.x was started once, and nothing would start it again; the known-good is as it was."""
    assert node.starts_of(node.newer) == 1
    assert not loaderfiles.pending(node)
    loaderfiles.assert_default_is_whole(node, node.good)
    node.wait_uncordoned()


def assert_panic_was_answered(node: Node) -> None:
    """7.x died before our code ran, and the reset led to the known-good."""
    assert "trialboot.boot=" in node.command_line()
    state = node.wait_phase("recovered")
    assert "was started, and ended before" in state["condemned"][0]["why"]
    assert state["counters"].get("reboots", 0) == 0
    assert "sysrq triggered crash" in node.serial().lower()
    assert_left_once(node)


def is_cordon(body: object) -> bool:
    """Tell the one merge patch that cordons: receipt and spec together, with resourceVersion."""
    if not isinstance(body, dict) or body.get("spec") != {"unschedulable": True}:
        return False
    metadata = body.get("metadata", {})
    assert metadata.get("resourceVersion"), body
    ownership = json.loads(metadata["annotations"][OWNERSHIP])
    assert ownership["by"] == "trialboot"
    return True


# --- what goes wrong on 7.x alone ---------------------------------------------------------------

HANGS = "fault: hangs here"
PANIC = "echo c > /proc/sysrq-trigger"
HANG = f'echo "{HANGS}" > /dev/console; while :; do sleep 1; done'
# Turned on from outside, so that one armed disk serves for all faults.
SWITCH = f"""\
read -r fault < /sys/class/dmi/id/product_serial
case $fault in
    panic-early) {PANIC} ;;
    hang-early) {HANG} ;;
esac"""


def break_initrd(node: Node, script: str) -> None:
    """Have an initrd that is made from now on run this, before it does anything."""
    head = '#!/bin/sh\n[ "$1" = prereqs ] && exit 0\ncase $(uname -r) in 7.*) ;; *) exit 0 ;; esac'
    node.write("/etc/initramfs-tools/scripts/init-premount/fault", f"{head}\n{script}\n", 0o755)


_SPOILER = """\
[Unit]
DefaultDependencies=no
Before={target}
ConditionKernelVersion=7.*
[Service]
Type=oneshot
ExecStart={command}
[Install]
RequiredBy={target}
"""


def unit_script(name: str, text: str) -> str:
    """Return shell commands that write a unit and enable it."""
    write = f"cat > /etc/systemd/system/{name} << 'UNIT'\n{text}UNIT\n"
    return f"{write}systemctl enable {name}\n"


def spoiler_script(target: str, command: str) -> str:
    """Return shell commands that add spoiler.service, without which 7.x misses a target."""
    return unit_script("spoiler.service", _SPOILER.format(target=target, command=command))


def spoil_start(node: Node, target: str, command: str) -> None:
    """Add spoiler.service to a running node."""
    node.exec(spoiler_script(target, command))


# The kernel passes over its initrd then, and finds no root by itself.
_NO_INITRD = "sed -i '/^GRUB_CMDLINE_LINUX=/s,\"$, rdinit=/none\",' /etc/default/grub"


def survive_panicking_argument(node: Node) -> None:
    """Give the blessed 7.x an argument with which it panics, and come back without it."""
    node.exec(f"{_NO_INITRD} && update-grub", timeout=300)
    node.wait_armed()
    node.show("next")
    node.reboot_into(node.newer)
    assert "trialboot.boot=" in node.command_line()
    node.say("back on the known-good: GRUB went back by itself")
    state = node.wait_phase("recovered")
    assert "was started, and ended before" in state["condemned"][0]["why"]
    assert node.serial().count("Kernel panic - not syncing") == 1
    assert state["counters"].get("reboots", 0) == 0
    assert not loaderfiles.pending(node)
    loaderfiles.assert_default_is_whole(node, node.newer)
    node.wait_uncordoned()


# --- disks that several stories begin with ------------------------------------------------------


def armed_disk(image: Image, package: Path, say: Say, host: Host = BASE) -> Path:
    """The disk of the incident at rest after the package run: its next start is the trial.

    The machine's serial number says what its initrd does: "panic-early", "hang-early", or nothing.
    """

    # Other hosts save a boot. But systemd-boot copies the running command line into a new entry.
    from_known_good = host is BASE or host.loader == "systemd-boot"

    def live(node: Node) -> None:
        if from_known_good:
            boot_known_good(node)
        else:
            node.boot()
            node.set_up(package)
        node.write(BOOT_ORDER, loaderfiles.boot_order(node))
        break_initrd(node, SWITCH)
        # Firmware renews the known-good's initrd too: one host shows that, others are quick.
        upgrade(node, candidate(node) if host is BASE else "")

    begin = steady_disk(image, package, say, host) if from_known_good else hosts.disks(host, image)
    name = f"armed-{hosts.identity(host, image)}"
    return kept_disk(name, image, package, say, live, host=host, begin=begin, recipe=SWITCH)


def nic_disk(
    image: Image,
    package: Path,
    say: Say,
    load: str = "echo toynic > /etc/modules-load.d/toynic.conf",
) -> Path:
    """A disk whose baseline has a NIC with a driver that needs a firmware file.

    By the shell script `load` the driver comes at each start.
    """

    def live(node: Node) -> None:
        node.boot()
        node.write("/etc/systemd/network/50-toynic.network", TOYNIC_NETWORK)
        node.exec(load, timeout=600)
        node.reboot()
        node.exec("ip -br link show toynic0")
        assert node.read(TOYNIC_FIRMWARE).startswith("GOOD 1.0")
        node.set_up(package)

    return kept_disk("nic", image, package, say, live, recipe=load)


TOYNIC_NETWORK = """\
[Match]
Name=toynic0
[Link]
RequiredForOnline=no
ActivationPolicy=up
[Network]
LinkLocalAddressing=no
# Without an address it would be a spare link, whose loss fails no trial.
Address=192.0.2.1/32
"""
