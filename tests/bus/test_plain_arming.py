"""An ordinary host gets nothing but `trialboot arm`, and the real daemon protects it."""

import time
from functools import partial

import pytest

from tests.bus.cluster_member import Member, member
from tests.tour.node import BAD_FIRMWARE
from tests.unit.scenarios.node import ICE, NEW, OLD
from trialboot.core.formats.kernel_command_line import OUR_PANIC
from trialboot.workers import protect

pytestmark = pytest.mark.usefixtures("member_environment")
LONG_AGO = "33333333-3333-3333-3333-333333333333"


@pytest.fixture
def node():
    """A server with its distribution's arguments, whose files have changed since its boot."""
    with member(mode="observe") as made:
        made.write("/etc/grub.d/09_trialboot", "#!/bin/sh\n").chmod(0o755)
        made.grub.arguments = ""
        made.menu(OLD)
        made.power.close()
        made.boots(OLD, boot=LONG_AGO, command_line=plain_line(made), started=time.time() - 3600)
        made.start_daemon()
        made.wait(180)
        yield made


def plain_line(node: Member) -> str:
    load = node.next_load()
    return f"BOOT_IMAGE={load.kernel} {load.arguments}"


def command_line(node: Member) -> str:
    return node.host.read_text("/proc/cmdline")


@pytest.mark.parametrize("with_kernel", [False, True])
def test_bad_firmware_right_after_arming_is_rolled_back(node: Member, *, with_kernel) -> None:
    code, screen = node.trialboot("arm")
    assert (code, node.state()["pinned"]) == (0, True), screen
    assert f"kept  {OLD}, with its initrd and firmware" in screen
    assert "provisional" in screen
    assert node.trialboot("status --exit-code")[0] == 0
    assert node.trialboot("next --exit-code")[0] == 2, "it may differ from what runs"
    node.install_firmware({ICE: BAD_FIRMWARE})
    node.make_initrd(OLD, content=BAD_FIRMWARE)
    if with_kernel:
        node.install_next()
    node.run_apt("apt-get dist-upgrade", {"linux-firmware": "2"})
    node.wait(600, step=120)
    node.restart()
    assert node.firmware == BAD_FIRMWARE
    assert OUR_PANIC in command_line(node)
    node.wait_until("the rollback", lambda _: node.has_ordered_reboot)
    node.restart()
    assert (node.running_release(), node.firmware != BAD_FIRMWARE) == (OLD, True)
    assert OUR_PANIC in command_line(node), "the known-good has it, too"


def test_arm_does_not_wait_for_a_fallback_that_a_broken_boot_cannot_give(node: Member) -> None:
    node.faults = ["no forwarding"]
    node.restart()
    node.wait(300)
    before = node.clock
    code, screen = node.trialboot("arm")
    assert (code, node.state()["pinned"]) == (0, False)
    assert "WAITING: this host is armed, but has no fallback yet" in screen
    assert node.clock - before < 60


def test_host_that_a_file_has_armed_gets_panic_with_its_next_update(node: Member) -> None:
    node.configure(
        node.host.read_text("/etc/trialboot/trialboot.toml").replace("observe", "armed")
    )
    node.restart()
    node.wait(180)
    assert node._systemd.starts["trialboot-protect.service"] == 1
    assert "panic=" not in node.next_load().arguments
    node._systemd.workers["trialboot-protect.service"] = partial(protect.work, node.host)
    node._ask_daemon("org.trialboot1", "/org/trialboot1", "org.trialboot1.Manager", "Reload")
    node.wait(900, step=120)
    state = node.state()
    assert state["next"]["protection"]["level"] == "panic-only"
    assert (state["phase"], state["next"]["changes"], state["trouble"]) == ("steady", [], [])
    assert not node.host.exists("/run/reboot-required")

    node.install_next()
    node.run_apt("apt-get dist-upgrade", {f"linux-image-{NEW}": NEW})
    node.wait(600, step=120)
    node.restart()
    assert (node.running_release(), OUR_PANIC in command_line(node)) == (NEW, True)
