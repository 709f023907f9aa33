"""Which loader writes a host."""

from dataclasses import replace

import pytest

from tests.fakes.folder import folder_host, write
from tests.unit.answers import why_not
from tests.unit.boot_hosts import EFIVARS, BootHost
from tests.unit.loaders.disk import make_unreadable
from tests.unit.loaders.host_folder import PLAIN
from tests.unit.loaders.machines import MAKERS
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.menus.menu import Menu
from trialboot.core.menus.systemd_boot import LOADER_VENDOR
from trialboot.loaders.detection import (
    NO_ENTRY,
    find_loader_even_if_menu_unreadable,
    loader_for_menu,
    read_writable_loader_and_menu,
)
from trialboot.loaders.grub import Grub
from trialboot.loaders.grub_bls import GrubBls
from trialboot.loaders.systemd_boot import SystemdBoot

UNREADABLE = Unknown("the menu cannot be read")


@pytest.mark.parametrize("make", MAKERS)
def test_loader_is_detected_from_its_menu(tmp_path, make):
    machine = make(tmp_path)
    assert read_writable_loader_and_menu(machine.host) == (machine.loader, machine.loader.state())


def test_loader_is_unknown_without_a_supported_menu(tmp_path):
    host = folder_host(tmp_path)
    assert "No such file" in why_not(read_writable_loader_and_menu(host))
    write(tmp_path, "/boot/grub2/grub.cfg", PLAIN)
    assert "not controlled" in why_not(read_writable_loader_and_menu(host))
    BootHost(tmp_path).efi(LoaderInfo="systemd-boot 257")
    assert why_not(read_writable_loader_and_menu(host)) == NO_ENTRY


def test_observe_only_loader_is_reported_as_unknown_with_reason(tmp_path):
    host, menu = folder_host(tmp_path), Menu(entries=(), default_spec="", loader="extlinux")
    assert why_not(loader_for_menu(host, menu)).endswith("observe mode")
    assert why_not(loader_for_menu(host, replace(menu, untried="no one-shot"))).endswith(
        "no one-shot"
    )


def test_loader_to_unpin_is_chosen_from_readable_menu(tmp_path):
    host = folder_host(tmp_path)
    assert find_loader_even_if_menu_unreadable(host, Menu(entries=(), default_spec="")) == Grub(
        host
    )


def test_loader_to_unpin_is_chosen_from_files_if_menu_is_unreadable(tmp_path):
    host = folder_host(tmp_path)
    assert find_loader_even_if_menu_unreadable(host, UNREADABLE) == UNREADABLE
    for file, loader in (
        ("/boot/grub2/grubenv", GrubBls),
        ("/boot/grub/grub.cfg", Grub),
        ("/boot/loader/entries/trialboot-known-good.conf", GrubBls),
    ):
        write(tmp_path, file)
        assert type(find_loader_even_if_menu_unreadable(host, UNREADABLE)) is loader
    BootHost(tmp_path).efi(LoaderInfo="systemd-boot 257")
    assert type(find_loader_even_if_menu_unreadable(host, UNREADABLE)) is SystemdBoot
    make_unreadable(host.path(f"{EFIVARS}/LoaderInfo-{LOADER_VENDOR}"))
    assert type(find_loader_even_if_menu_unreadable(host, UNREADABLE)) is GrubBls
