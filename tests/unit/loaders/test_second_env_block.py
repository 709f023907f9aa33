"""GRUB's second environment block, in a sector that btrfs leaves free, is read and cleared."""

import errno
import re

import pytest

from tests.unit.answers import known
from tests.unit.boot_hosts import (
    FEDORA_NEW,
    FEDORA_OLD,
    MACHINE,
    block,
    controlled_fedora,
    fedora,
)
from tests.unit.loaders.host_folder import OLD, PLAIN, make_node, refused_below
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.errors import LoaderError
from trialboot.core.menus.grub import parse_environment
from trialboot.core.menus.menu import (
    KNOWN_GOOD,
    Menu,
    ResolvedEntry,
    resolve_next_boot_entry,
    resolve_wanted_entry,
)
from trialboot.loaders.grub_bls import GrubBls
from trialboot.loaders.menu_files import read_menu
from trialboot.loaders.one_shots.environment_block import EnvironmentBlock

PLACE = 512 * 512
SIZE = 512
BTRFS = "29 1 0:25 /@ / rw - btrfs /dev/vda2 rw\n"
ENTRIES = {name: f"{MACHINE}-{name}" for name in (FEDORA_OLD, FEDORA_NEW)}
WHY = "GRUB clears one-shots in its second environment block, not in grubenv"


def with_second(root, **values):
    """Put a second block on the device below /boot; give the file that stands for the device."""
    (root / "proc/self").mkdir(parents=True, exist_ok=True)
    (root / "proc/self/mountinfo").write_text(BTRFS, encoding="utf-8")
    device = root / "dev/vda2"
    device.parent.mkdir(exist_ok=True)
    content = block(**values).encode()[:SIZE]
    device.write_bytes(bytes(PLACE) + content + bytes(SIZE))
    return device


def second(device):
    return parse_environment(device.read_bytes()[PLACE : PLACE + SIZE])


def chosen(host):
    """Return the entry of the next boot, and the host's own default."""
    menu = known(read_menu(host.host))
    answers = resolve_next_boot_entry(menu), resolve_wanted_entry(menu)
    assert isinstance(answers[0], ResolvedEntry), answers
    assert isinstance(answers[1], ResolvedEntry), answers
    return answers[0].entry.id, answers[1].entry.id


@pytest.mark.parametrize(
    ("file", "values", "found"),
    [
        ({}, {}, (FEDORA_NEW, FEDORA_NEW)),
        ({"saved_entry": ENTRIES[FEDORA_OLD]}, {}, (FEDORA_OLD, FEDORA_OLD)),
        ({}, {"next_entry": ENTRIES[FEDORA_OLD]}, (FEDORA_OLD, FEDORA_NEW)),
        ({"saved_entry": "x"}, {"saved_entry": ENTRIES[FEDORA_OLD]}, (FEDORA_OLD, FEDORA_OLD)),
        ({"next_entry": ENTRIES[FEDORA_OLD]}, {"next_entry": ""}, (FEDORA_NEW, FEDORA_NEW)),
    ],
)
def test_second_env_block_overrides_grubenv(tmp_path, file, values, found):
    host = fedora(tmp_path, env_block="512+1", **file)
    with_second(tmp_path, **values)
    assert chosen(host) == tuple(ENTRIES[name] for name in found)


def test_zeroed_second_env_block_is_treated_as_empty(tmp_path):
    host = fedora(tmp_path, env_block="512+1", saved_entry=ENTRIES[FEDORA_OLD])
    device = with_second(tmp_path)
    device.write_bytes(bytes(PLACE))
    assert chosen(host)[0] == ENTRIES[FEDORA_OLD]


def test_second_env_block_is_ignored_if_grub_cfg_does_not_use_it(tmp_path):
    host = fedora(tmp_path, env_block="512+1")
    file = tmp_path / "boot/grub2/grub.cfg"
    file.write_text(file.read_text().replace("env_block", "other"), encoding="utf-8")
    assert chosen(host)[0] == ENTRIES[FEDORA_NEW]


@pytest.mark.parametrize(
    ("place", "why"),
    [
        ("512+1", "second environment block on /dev/vda2: No such file"),
        ("(hd0)512+1", r"env_block=\(hd0\)512\+1: where"),
    ],
)
def test_inaccessible_second_env_block_makes_menu_unknown(tmp_path, place, why):
    host = fedora(tmp_path, env_block=place)
    with_second(tmp_path).unlink()
    menu = read_menu(host.host)
    assert isinstance(menu, Unknown)
    assert re.search(why, menu.why)
    GrubBls(host.host).clear_one_shot()


def test_second_env_block_on_multi_device_btrfs_makes_menu_unknown(tmp_path):
    host = fedora(tmp_path, env_block="512+1")
    with_second(tmp_path)
    host.write("/sys/fs/btrfs/5f0c/devices/vda2")
    assert isinstance(read_menu(host.host), Menu)
    host.write("/sys/fs/btrfs/5f0c/devices/vdb2")
    menu = read_menu(host.host)
    assert isinstance(menu, Unknown)
    assert "one disk of several" in menu.why


def test_one_shot_in_second_env_block_can_be_cleared_but_not_set(tmp_path):
    host = controlled_fedora(tmp_path, env_block="512+1")
    device = with_second(tmp_path, other="a", next_entry=ENTRIES[FEDORA_OLD], last="b")
    file, size = (tmp_path / "boot/grub2/grubenv").read_bytes(), device.stat().st_size
    loader = GrubBls(host.host)
    assert WHY in " ".join(loader.why_cannot_boot_once(loader.state(), KNOWN_GOOD))
    for _ in range(2):
        loader.clear_one_shot()
        assert second(device) == {"other": "a", "next_entry": "", "last": "b"}
    assert (tmp_path / "boot/grub2/grubenv").read_bytes() == file
    assert device.stat().st_size == size
    assert chosen(host)[0] == ENTRIES[FEDORA_NEW]


def test_one_shot_in_second_env_block_is_honored_despite_other_carrier(tmp_path):
    node = make_node(tmp_path)
    node.write(
        "/boot/grub/grub.cfg", f"{PLAIN}# env_block\nset trialboot_carrier=kexec:/boot/grub\n"
    )
    node.write("/boot/grub/grubenv", block(env_block="512+1"))
    device = with_second(tmp_path, next_entry=OLD)
    menu = read_menu(node.host)
    assert menu.once == OLD
    # 09_trialboot follows no one-shot while grubenv has one that GRUB cannot clear.
    node.write("/boot/grub/grubenv", block(env_block="512+1", next_entry="x"))
    stale = read_menu(node.host)
    assert stale.once == ""
    assert WHY in " ".join(EnvironmentBlock(node.host).why_unusable())
    EnvironmentBlock(node.host).clear_one_shot()
    assert second(device) == {"next_entry": ""}


def test_damaged_second_env_block_is_not_written(tmp_path):
    host = fedora(tmp_path, env_block="512+1")
    device = with_second(tmp_path, next_entry="x", odd=512 * "y")
    before = device.read_bytes()
    with pytest.raises(LoaderError, match="is damaged"):
        GrubBls(host.host).clear_one_shot()
    assert device.read_bytes() == before


def test_clearing_second_env_block_on_busy_device_raises_loader_error(tmp_path):
    host = fedora(tmp_path, env_block="512+1")
    device = with_second(tmp_path, next_entry="x")
    busy = refused_below(device.parent, errno.EBUSY)
    with busy, pytest.raises(LoaderError, match="on /dev/vda2: Device or resource busy"):
        GrubBls(host.host).clear_one_shot()
    assert second(device) == {"next_entry": "x"}
