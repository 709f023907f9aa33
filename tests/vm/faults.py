"""The faults of the matrix, as data: how each is brought about, and what has to come of it."""

from __future__ import annotations

import time
from collections.abc import Callable, Container, Mapping
from contextlib import suppress
from dataclasses import dataclass
from types import MappingProxyType
from typing import Literal

from tests.vm import stories
from tests.vm.emulation import QUIET_CONSOLE
from tests.vm.errors import AgentGone, CommandFailed
from tests.vm.node import CONFIG, CONFIGURATION, Node

_GRUBENV = "/boot/grub/grubenv"
NEVER, ONCE, AT_MOST_ONCE = (0,), (1,), (0, 1)
RECOVERED = frozenset({"recovered"})
# The loader lost the one-shot: the candidate was not tried, and whether it is tried again or given
# up is not what these cells ask.
UNTRIED = frozenset({"recovered", "steady", "armed"})
# Like a log that keeps growing, it also takes the blocks that a reboot frees: a few are enough for
# the daemon's records. One large write leaves some free.
_FILLER_UNIT = """\
[Unit]
Before=trialbootd.service
[Service]
ExecStartPre=sh -c 'cat /dev/zero >> /filler; sync; while printf %%4096s >> /filler; do :; done'
ExecStart=sh -c 'while sleep 1; do while printf %%4096s >> /filler; do :; done; done'
StandardError=null
TimeoutStartSec=infinity
[Install]
WantedBy=multi-user.target
"""
# No verdict before the test has done what it came for.
_LONG_TRIAL = f"""\
sed -i -E 's/^(minimum_settle_seconds|deadline_seconds) = .*/\\1 = 900/' {CONFIGURATION}
"""
# All is up, and no packet arrives: as a driver does that lost its interrupts, or a broken switch.
_DEAF = """\
[Unit]
BindsTo=sys-subsystem-net-devices-eth0.device
After=sys-subsystem-net-devices-eth0.device
ConditionKernelVersion=7.*
[Service]
Type=oneshot
ExecStart=/usr/sbin/tc qdisc add dev eth0 ingress
ExecStart=/usr/sbin/tc filter add dev eth0 ingress pref 1 matchall action drop
[Install]
WantedBy=multi-user.target
"""
_EARLY_DEADLINE = f"sed -i 's/^deadline_seconds = .*/deadline_seconds = 90/' {CONFIGURATION}\n"
_WATCHDOG_IN_INITRD = """\
printf '%s\\n' SECONDS=30 LIMIT=20 > /etc/trialboot/watchdog-in-initrd
mkdir -p /etc/systemd/system.conf.d
printf '%s\\n' '[Manager]' RuntimeWatchdogSec=60 > /etc/systemd/system.conf.d/watchdog.conf
modprobe i6300esb
update-initramfs -u -k "$release"
"""
# A mounted volume with unwritten data whose requests wait forever, as if its server were gone.
_DEAD_VOLUME = """\
set -e
modprobe -a loop dm_mod
truncate --size=32M /run/volume
dmsetup create volume --table "0 65536 linear $(losetup --find --show /run/volume) 0"
mkfs.ext4 -q /dev/mapper/volume
mount /dev/mapper/volume /mnt
echo unwritten > /mnt/data
dmsetup suspend --nolockfs --noflush volume
"""


@dataclass(frozen=True, kw_only=True)
class Fault:
    """One thing that goes wrong with an armed node from its next start on."""

    name: str
    switch: str = ""
    """What the update's initrd does: see :func:`tests.vm.stories.armed_disk`."""
    at_rest: str = ""
    """Shell words that change the disk before the start; see :data:`WORDS` for what they have."""
    act: Callable[[Node], None] | None = None
    """What is done from outside after the start."""
    begin: Literal["armed", "steady", "nic"] = "armed"
    """The disk that it begins with; a disk that is armed starts its trial when it is started."""
    prepare: Callable[[Node], None] | None = None
    """What is done on the known-good before it is rebooted, where the disk is not armed."""
    starts: Container[int] = ONCE
    """How often the candidate's kernel may start."""
    ends: frozenset[str] = RECOVERED
    """The phases that it may end in."""
    patience: float = 900.0
    """Seconds from the start of the trial to its end."""
    blessed: bool = False
    """Nothing is wrong with the candidate: it stays."""
    default_lost: bool = False
    """The loader's default is gone before the boot, and has to be put back by the daemon."""
    watchdog: bool = False
    """The machine has a hardware watchdog."""
    loader_only: bool = False
    """It ends when the known-good starts, because the daemon cannot tell it from a panic."""
    check: Callable[[Node], None] | None = None
    """What else is asserted at the end."""


WORDS = """\
release={release}
if [ -d /boot/grub ]; then
    kernel=/boot/vmlinuz-$release
    initrd=/boot/initrd.img-$release
    edit_entry() {{ sed -i "/vmlinuz-$release/$1" /boot/grub/grub.cfg; }}
else
    kernel=$(ls /boot/efi/*/"$release"/linux)
    initrd=$(ls /boot/efi/*/"$release"/initrd*)
    edit_entry() {{ sed -i "/^options/$1" /boot/efi/loader/entries/*"$release"*.conf; }}
fi
test -s "$kernel" && test -s "$initrd"
"""
"""What the scripts at rest begin with: `$release`, `$kernel` and `$initrd` of the candidate, and
`edit_entry` for the line of its menu entry that has the command line."""


def _panic_after(line: str) -> Callable[[Node], None]:
    """Do something in the trial, then panic; the known-good that follows has short times again."""

    def act(node: Node) -> None:
        node.wait_agent()
        node.assert_runs(node.newer)
        assert "trialboot.boot=" not in node.command_line()
        node.exec(line, timeout=300)
        node.write(CONFIGURATION, CONFIG)
        node.exec("sync")
        # Its answer never comes.
        with suppress(AgentGone, CommandFailed):
            node.exec("(sleep 1; echo c > /proc/sysrq-trigger) > /dev/null 2>&1 &")

    return act


def _install_and(spoil: str) -> Callable[[Node], None]:
    """Install the candidate while the daemon is down, spoil something, and let it find both."""

    def prepare(node: Node) -> None:
        node.exec("systemctl mask --runtime --now trialbootd.service")
        node.install(f"linux-image-{node.newer}")
        node.exec(spoil, check=False)
        node.exec("systemctl unmask --runtime trialbootd.service && systemctl start trialbootd")
        node.wait_state(
            "the change is armed, or it is said what is in the way",
            lambda s: s["phase"] == "armed" or s["trouble"] or s["refused"],
        )

    return prepare


def _mutable_again(node: Node) -> None:
    """The known-good runs and what is in the way is told; an administrator puts it right."""
    node.wait_agent()
    node.wait_state(
        "what is in the way is told",
        lambda s: "Operation not permitted" in " ".join(s["trouble"]),
    )
    assert node.trialboot("may-reboot", check=False).startswith("no")
    node.exec(f"chattr -i {_GRUBENV} && systemctl restart trialbootd")


def _install_and_fill_root(node: Node) -> None:
    node.write("/etc/systemd/system/filler.service", _FILLER_UNIT)
    node.exec("systemctl enable filler.service")
    _install_and("systemctl start filler.service")(node)


def _make_room(node: Node) -> None:
    """Check that the full disk is reported and no reboot is asked for, then free the disk."""
    state = node.wait_state(
        "the change is held back, and the full disk is reported",
        lambda s: s["next"] and s["next"]["held_back"] and "No space" in " ".join(s["trouble"]),
    )
    node.show("status")
    assert state["next"]["boots_another"] is False
    assert node.trialboot("may-reboot", check=False).startswith("no")
    node.exec("systemctl stop filler && rm /filler && systemctl restart trialbootd")


def _remove_firmware(node: Node) -> None:
    node.apt("purge firmware-toynic")
    node.wait_armed()


def _upgrade_unprotected(node: Node) -> None:
    """On a host that cannot boot anything once."""
    node.install(f"linux-image-{node.newer}")
    state = node.wait_state(
        "the change is seen and not armed", lambda s: s["next"] and s["next"]["changes"]
    )
    assert state["next"]["protection"]["level"] == "none", state["next"]["protection"]
    time.sleep(20)
    assert node.state()["phase"] == "steady"


def _power_cycle_at(words: str, after: float = 3) -> Callable[[Node], None]:
    """Somebody comes and switches the machine off and on, once it hangs."""

    def act(node: Node) -> None:
        node.wait_serial(words, 240)
        time.sleep(after)
        node.kill()
        node.start()

    return act


def _attach_dead_volume(node: Node) -> None:
    node.wait_agent()
    node.assert_runs(node.newer)
    node.exec(_DEAD_VOLUME, timeout=300)
    assert not node.events("TrialFailed"), "the volume came after the verdict"


def _assert_left_emergency_mode(node: Node) -> None:
    assert node.state()["counters"].get("reboots", 0) == 0  # none that a verdict asked for
    serial = node.serial()
    assert "Emergency Mode" in serial
    assert "this boot is a trial, and it is stuck" in serial
    assert "systemctl stop trialboot-standstill.service" in serial
    assert serial.count("rebooting into the known-good") == 1


def _assert_gateway_is_blamed(node: Node) -> None:
    reasons = stories.reasons(node)
    assert reasons[0] == "gateway 10.0.2.2 does not answer on eth0, it did before"
    assert not any("tcni" in reason for reason in reasons), reasons


def _assert_reset_by_watchdog(node: Node) -> None:
    assert stories.HANGS in node.serial()
    assert "the watchdog will reset this machine" in node.serial()


def _lose_grubenv(name: str, at_rest: str) -> Fault:
    return Fault(name=name, at_rest=at_rest, starts=NEVER, ends=UNTRIED, default_lost=True)


_FAULTS = (
    Fault(name="panic-early", switch="panic-early", check=stories.assert_panic_was_answered),
    Fault(name="panic-late", at_rest=_LONG_TRIAL, act=_panic_after("true")),
    Fault(name="hang-power-cycle", switch="hang-early", act=_power_cycle_at(stories.HANGS)),
    Fault(
        name="hang-with-watchdog",
        switch="hang-early",
        at_rest=_WATCHDOG_IN_INITRD,
        watchdog=True,
        check=_assert_reset_by_watchdog,
    ),
    # What a mandatory file system that the candidate cannot mount does to a boot.
    Fault(
        name="emergency-mode",
        at_rest=f"rm {QUIET_CONSOLE}\n" + stories.spoiler_script("local-fs.target", "/bin/false"),
        check=_assert_left_emergency_mode,
    ),
    Fault(name="programs-refused", check=stories.assert_reasons),
    Fault(
        name="silent-network",
        at_rest=stories.GOOD_CNI + _EARLY_DEADLINE + stories.unit_script("deaf.service", _DEAF),
        check=_assert_gateway_is_blamed,
    ),
    # The candidate fails by the CNI's programs, and its shutdown must not wait for the volume.
    Fault(name="dead-volume", act=_attach_dead_volume, patience=1500),
    Fault(
        name="vmlinuz-truncated",
        at_rest='truncate -s 1M "$kernel"',
        starts=NEVER,
        loader_only=True,
    ),
    Fault(name="vmlinuz-empty", at_rest=': > "$kernel"', starts=NEVER, loader_only=True),
    Fault(name="vmlinuz-missing", at_rest='rm "$kernel"', starts=NEVER),
    Fault(
        name="vmlinuz-garbage",
        at_rest='dd if=/dev/urandom of="$kernel" bs=1M seek=4 count=2 conv=notrunc',
        act=_power_cycle_at("Loading initial ramdisk", after=40),
        starts=NEVER,
    ),
    Fault(name="initrd-truncated", at_rest='truncate -s 2M "$initrd"', loader_only=True),
    # GRUB complains and boots the kernel without it, which finds no root and panics.
    Fault(name="initrd-missing", at_rest='rm "$initrd"', starts=AT_MOST_ONCE, loader_only=True),
    Fault(
        name="root-wrong",
        at_rest="edit_entry 's/root=[^ ]*/root=LABEL=nowhere/'",
        loader_only=True,
    ),
    Fault(name="init-broken", at_rest="edit_entry 's/$/ init=\\/bin\\/false/'", loader_only=True),
    Fault(name="modules-missing", at_rest='rm -r "/lib/modules/$release"'),
    _lose_grubenv("grubenv-missing", f"rm {_GRUBENV}"),
    _lose_grubenv("grubenv-empty", f": > {_GRUBENV}"),
    _lose_grubenv("grubenv-garbage", f"head -c 1024 /dev/urandom > {_GRUBENV}"),
    Fault(name="grubenv-immutable", at_rest=f"chattr +i {_GRUBENV}", switch="panic-early"),
    Fault(
        name="boot-full-at-arming",
        begin="steady",
        prepare=_install_and("cat /dev/zero > /boot/filler; sync"),
        starts=AT_MOST_ONCE,
        ends=UNTRIED,
    ),
    Fault(
        name="root-full-at-arming",
        begin="steady",
        prepare=_install_and_fill_root,
        act=_make_room,
        starts=NEVER,
        ends=frozenset({"armed"}),
    ),
    Fault(
        name="grubenv-immutable-at-arming",
        begin="steady",
        prepare=_install_and(f"chattr +i {_GRUBENV}"),
        act=_mutable_again,
        starts=AT_MOST_ONCE,
        ends=UNTRIED,
    ),
    Fault(
        name="firmware-missing",
        begin="nic",
        prepare=_remove_firmware,
        # Its network never comes up: 300 s until a late start, 240 s until the verdict.
        patience=1200,
    ),
    # A kernel upgrade on a host that cannot boot once.
    Fault(
        name="unprotected",
        begin="steady",
        prepare=_upgrade_unprotected,
        starts=NEVER,
        ends=frozenset({"steady"}),
    ),
    # A good upgrade.
    Fault(
        name="nothing",
        at_rest=stories.GOOD_CNI,
        ends=frozenset({"steady"}),
        blessed=True,
    ),
    Fault(name="update-grub", at_rest=_LONG_TRIAL, act=_panic_after("update-grub")),
    # With a kernel package above the candidate's, and no list of what the image keeps.
    Fault(
        name="autoremove",
        at_rest=_LONG_TRIAL,
        act=_panic_after(
            "rm -f /etc/apt/apt.conf.d/90guest"
            "; DEBIAN_FRONTEND=noninteractive apt-get -y autoremove"
        ),
    ),
)
FAULTS: Mapping[str, Fault] = MappingProxyType({fault.name: fault for fault in _FAULTS})
