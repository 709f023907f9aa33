"""The harness itself: machines boot, answer, reboot, and carry what the tests build on."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.vm.image import Image, build
from tests.vm.machine import Machine
from tests.vm.releases import NEXT, OLD, USUAL
from trialboot.core.menus.grub import parse_menu
from trialboot.core.menus.grub_lexer import quote_command_line
from trialboot.core.menus.menu import Menu, MenuEntry

pytestmark = pytest.mark.vm


@pytest.fixture(scope="module")
def image() -> Image:
    """The image, built once a recipe."""
    return build()


@pytest.fixture(scope="module")
def machine(image: Image, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Machine]:
    """A machine that runs the usual kernel, started by GRUB under BIOS."""
    with Machine(image, tmp_path_factory.mktemp("machine")) as machine:
        machine.boot()
        yield machine


def test_kernel_messages_appear_on_serial_console(machine: Machine) -> None:
    machine.exec("echo '<3>a word on the console' > /dev/kmsg; sleep 1")
    assert "a word on the console" in machine.serial()


def test_guest_files_can_be_written_and_read_back(machine: Machine) -> None:
    machine.write("/root/a folder/a file", "über\n", mode=0o600)
    assert machine.read("/root/a folder/a file") == "über\n"
    assert machine.exec("stat -c %a '/root/a folder/a file'").stdout == "600\n"
    assert not machine.exists("/root/another")


def test_toy_driver_loads_good_firmware(machine: Machine) -> None:
    machine.exec("modprobe toynic")
    loaded = machine.read("/sys/module/toynic/parameters/firmware_loaded")
    assert loaded == "GOOD 1.0\n"
    assert machine.exists("/sys/class/net/toynic0")
    machine.exec("modprobe -r toynic")


def test_toy_driver_rejects_broken_firmware(machine: Machine) -> None:
    machine.exec(
        "mkdir /tmp/broken && dpkg-deb -x /srv/repo/firmware-toynic_2.0_all.deb /tmp/broken"
        " && mount --bind /tmp/broken/lib/firmware /lib/firmware",
    )
    refused = machine.exec("modprobe toynic", check=False)
    machine.exec("umount /lib/firmware")
    assert refused.code != 0
    assert not machine.exists("/sys/class/net/toynic0")


def test_next_kernel_is_installable_without_removing_packages(
    machine: Machine, image: Image
) -> None:
    said = machine.exec(f"apt-get install -s linux-image-{image.kernels[NEXT]}").stdout
    assert " 0 to remove " in said
    assert f"Inst linux-modules-{image.kernels[NEXT]} " in said


def test_apt_autoremove_removes_nothing_from_image(machine: Machine) -> None:
    assert "Remv" not in machine.exec("apt-get autoremove -s").stdout


def test_image_has_kubelet_config_and_client_certificate(machine: Machine) -> None:
    assert machine.exec("stat -c %a /etc/kubernetes/kubelet.conf").stdout == "600\n"
    assert "BEGIN CERTIFICATE" in machine.read("/var/lib/kubelet/pki/kubelet-client-current.pem")


def test_reboot_is_detected_by_new_boot_id(machine: Machine) -> None:
    before = machine.boot_id()
    assert machine.reboot() != before


def test_hard_reset_is_detected_by_new_boot_id(machine: Machine) -> None:
    before = machine.boot_id()
    machine.exec("sync")
    machine.qmp("system_reset")
    assert machine.wait_reboot(before) != before


ODD_WORDS = r"""\
	linux KERNEL ROOT ro \
		console=ttyS0 'x.a=it\q' "x.b=it's  here" x.c=by\\x2dlabel 'x.d=a\x2Db c' 'x.e={"k": 1}' \
		x.f=\$z$nobody 'x.g=a;b|c&d' x.h=\"q\" "x.i=a\
b" x.j='#no' x.k=\\x2 $nobody
"""
ENTRY = "menuentry 'Odd' --id odd {{\n{}\n\tinitrd INITRD\n}}\n"


def test_predicted_kernel_command_line_matches_real_grub_quoting(
    image: Image, tmp_path: Path
) -> None:
    """And what we write for it comes back as the very same command line."""
    with Machine(image, tmp_path) as machine:
        machine.boot()
        menu = machine.read("/boot/grub/grub.cfg")
        stock = next(e for e in _entries(menu) if e.id.startswith("gnulinux-simple"))
        places = {"KERNEL": stock.kernel, "INITRD": stock.initrds[0]}
        places["ROOT"] = stock.arguments.split()[0]

        def boots(linux: str) -> tuple[str, str]:
            text = ENTRY.format(linux) + ENTRY.format("\tlinux KERNEL ROOT ro x.second")
            for name, value in places.items():
                text = text.replace(name, value)
            machine.write("/boot/grub/custom.cfg", text)
            machine.exec("grub-script-check /boot/grub/custom.cfg && grub-reboot odd")
            first, second = _entries(text)
            assert "has the same id" in second.uncertainty
            machine.reboot()
            line = machine.read("/proc/cmdline").rstrip("\n")
            return line.removeprefix(f"BOOT_IMAGE={stock.kernel} "), first.arguments

        ran, told = boots(ODD_WORDS)
        assert ran == told
        script = quote_command_line(ran)
        assert isinstance(script, str)
        ran_again, _ = boots(f"\tlinux KERNEL {script}")
        assert ran_again == ran


def _entries(text: str) -> tuple[MenuEntry, ...]:
    menu = parse_menu(text, {})
    assert isinstance(menu, Menu)
    return menu.entries


def test_files_on_saved_disk_are_visible_to_next_vm(image: Image, tmp_path: Path) -> None:
    with Machine(image, tmp_path / "first") as first:
        first.boot(kernel=OLD)
        assert first.release() == image.kernels[OLD]
        first.write("/root/mark", "kept")
        first.power_off()
        saved = first.save(tmp_path / "saved")
    with Machine(image, tmp_path / "second", backing=saved) as second:
        second.boot(kernel=USUAL)
        assert second.read("/root/mark") == "kept"
