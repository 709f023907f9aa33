"""Boards without UEFI: their menu is read, and the host observed."""

import pytest

from tests.fakes.kernel_images import gzip_image
from tests.unit.answers import known
from tests.unit.core.menus.raspberry_pi import PI4, UBUNTU
from tests.unit.snapshot.snapshots import look, set_of
from tests.unit.workers.debian_host import NEW, OLD, debian
from trialboot.core.architecture import ARCHITECTURES
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.menus.booted_entry import find_booted_entry
from trialboot.core.menus.extlinux import EXTLINUX
from trialboot.core.menus.menu import resolve_next_boot_entry
from trialboot.daemon.snapshot_scheduler import WATCHED
from trialboot.features.doctor.read_host_facts import read_host_facts
from trialboot.features.doctor.rules.diagnosis import arming_obstacles, diagnose
from trialboot.loaders.menu_files import read_menu
from trialboot.loaders.single_board_menus import CONFIG_TXT, EXTLINUX_CONF, RASPBERRY_PI

LABEL = """\
label {0}
\tlinux /boot/vmlinuz-{0}
\tinitrd /boot/initrd.img-{0}
\tappend root=/dev/sda2 ro quiet panic=10
"""
LINE = "root=/dev/sda2 ro quiet panic=10"


@pytest.fixture
def board(tmp_path):
    """Make a board of which no boot loader is known yet."""
    made = debian(tmp_path, machine="aarch64")
    made.install_kernel(NEW)
    (tmp_path / "boot/grub/grub.cfg").unlink()
    made.boots(OLD, command_line=LINE)
    return made


def menu_of(host):
    return known(read_menu(host.host))


def pi(host, config=UBUNTU, release=OLD, folder="/boot/firmware"):
    host.write("/proc/device-tree/model", f"{PI4}\0")
    host.write(f"{folder}/config.txt", config)
    host.write(f"{folder}/cmdline.txt", f"{LINE}\n")
    host.write(f"{folder}/vmlinuz", gzip_image(release))
    host.write(f"{folder}/initrd.img", f"initrd of {release}")
    host.boots(OLD, command_line=f"coherent_pool=1M {LINE} cgroup_disable=memory")


def u_boot(host):
    host.write("/boot/extlinux/extlinux.conf", LABEL.format(OLD))


def test_running_kernel_is_found_among_entries_with_same_arguments(board):
    board.write("/boot/extlinux/extlinux.conf", LABEL.format(NEW) + LABEL.format(OLD))
    assert menu_of(board).loader == EXTLINUX
    board.boots(OLD, command_line=LINE)
    found = look(board)
    assert (set_of(found.running).release, set_of(found.wanted).release) == (OLD, NEW)
    assert found.sentence == f"The next boot switches the kernel {OLD} → {NEW}."
    assert not found.controlled


@pytest.mark.parametrize("folder", ["/boot", ""], ids=["one partition", "/boot of its own"])
def test_running_kernel_is_found_through_vmlinuz_symlinks_after_upgrade(board, folder):
    for ending, release in (("", NEW), (".old", OLD)):
        for name in ("vmlinuz", "initrd.img"):
            board.host.path(f"/boot/{name}{ending}").symlink_to(f"{name}-{release}")
    labels = (LABEL.format(NEW) + LABEL.format(OLD)).replace("/boot", folder)
    board.write(EXTLINUX_CONF[0], labels.replace(f"-{NEW}", "").replace(f"-{OLD}", ".old"))
    assert look(board).sentence == f"The next boot switches the kernel {OLD} → {NEW}."


@pytest.mark.parametrize(
    ("started_by", "release"),
    [("", OLD), ("52\n", OLD), ("114\n", NEW), ("208\n", NEW)],
    ids=["U-Boot", "Syslinux", "GRUB", "kexec"],
)
def test_leftover_extlinux_conf_is_ignored_when_booted_by_grub_or_kexec(
    board, started_by, release
):
    board.write("/boot/extlinux/extlinux.conf", LABEL.format(OLD))
    board.menu(NEW)
    if started_by:
        board.write("/proc/sys/kernel/bootloader_type", started_by)
    assert set_of(look(board).wanted).release == release


def test_raspberry_pi_kernel_upgrade_is_detected(board):
    pi(board)
    assert menu_of(board).loader == RASPBERRY_PI
    before = look(board)
    assert set_of(before.running) == set_of(before.wanted)
    board.write("/boot/firmware/vmlinuz", gzip_image(NEW))
    assert look(board).sentence == f"The next boot switches the kernel {OLD} → {NEW}."


@pytest.mark.parametrize("make", [u_boot, pi])
def test_doctor_explains_why_u_boot_and_pi_hosts_cannot_be_armed(board, make):
    make(board)
    menu = menu_of(board)
    (against, *_) = arming_obstacles(diagnose(read_host_facts(board.host)))
    assert menu.untried
    assert f"the boot loader is {menu.loader}: " in against
    assert against.endswith(f"; {menu.untried}")


def test_os_prefix_applies_only_if_kernel_exists_there(board):
    pi(board, f"{UBUNTU}os_prefix=current/\n")
    (entry,) = menu_of(board).entries
    assert entry.kernel == "/boot/firmware/vmlinuz"
    board.write("/boot/firmware/current/vmlinuz", gzip_image(OLD))
    board.write("/boot/firmware/current/cmdline.txt", "ro other\n")
    (entry,) = menu_of(board).entries
    assert entry.kernel == "/boot/firmware/current/vmlinuz"
    assert entry.initrds == ("/boot/firmware/current/initrd.img",)
    assert entry.arguments == "ro other"


def test_older_raspberry_pi_layout_without_firmware_folder_is_read(board):
    pi(board, "auto_initramfs=1\n", folder="/boot")
    board.write("/boot/kernel8.img", gzip_image(OLD))
    board.write("/boot/initramfs8", "initrd")
    (entry,) = menu_of(board).entries
    assert (entry.kernel, entry.initrds) == ("/boot/kernel8.img", ("/boot/initramfs8",))


def test_booted_entry_is_unknown_if_raspberry_pi_was_started_by_tryboot_txt(board):
    pi(board)
    board.write("/proc/device-tree/chosen/bootloader/tryboot", b"\0\0\0\1")
    found = find_booted_entry(menu_of(board), LINE)
    assert found == Unknown("this boot was started by tryboot.txt")


def test_extlinux_menu_is_used_if_raspberry_pi_chainloads_u_boot(board):
    pi(board, "kernel=u-boot.bin\n")
    board.write("/boot/extlinux/extlinux.conf", LABEL.format(OLD))
    assert menu_of(board).loader == EXTLINUX


def test_config_txt_is_ignored_on_uefi_host(board):
    pi(board)
    board.write("/sys/firmware/efi/fw_platform_size", "64\n")
    assert isinstance(read_menu(board.host), Unknown)


def test_unsupported_oversized_or_empty_menu_file_gives_unknown(board):
    board.write("/boot/extlinux/extlinux.conf", "include x\n")
    menu = read_menu(board.host)
    assert isinstance(menu, Unknown)
    assert menu.why.startswith("/boot/extlinux/extlinux.conf: it includes another file")
    board.write("/boot/extlinux/extlinux.conf", "x" * 300_000)
    assert isinstance(read_menu(board.host), Unknown)
    board.write("/boot/extlinux/extlinux.conf", "")
    assert isinstance(resolve_next_boot_entry(menu_of(board)), Unknown)
    for name in ("cmdline.txt", "config.txt"):
        pi(board)
        board.write(f"/boot/firmware/{name}", "x" * 300_000)
        assert isinstance(read_menu(board.host), Unknown)


@pytest.mark.parametrize("path", [*EXTLINUX_CONF, *CONFIG_TXT])
def test_extlinux_and_config_txt_directories_are_watched(path):
    assert path.rpartition("/")[0] in WATCHED


def test_the_grub_folder_of_each_architecture_is_watched():
    """The daemon lists them itself, because the table of architectures would cost it memory."""
    assert {f"/boot/grub/{each.grub}" for each in ARCHITECTURES.values()} <= WATCHED.keys()
