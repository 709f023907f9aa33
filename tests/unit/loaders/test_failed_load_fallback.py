"""Whether a host with systemd-boot comes back if a candidate cannot be loaded."""

from dataclasses import replace

import pytest

from tests.unit.boot_hosts import controlled_systemd_boot
from tests.unit.loaders.asked import protection_of
from tests.unit.loaders.efi_host import ESP, OTHER, Firmware
from trialboot.core.menus.efi import (
    LoadOption,
    encode_boot_number,
    encode_boot_order,
    encode_load_option,
)
from trialboot.loaders.systemd_boot import SystemdBoot

LOADER = LoadOption(
    description="Linux Boot Manager", partition=ESP, file="/EFI/systemd/systemd-bootx64.efi"
)
COPY = replace(LOADER, description="UEFI OS", file="/EFI/BOOT/BOOTX64.EFI")
DISK = LoadOption(description="UEFI Misc Device")
NEWER = "systemd-boot 258.1"


@pytest.fixture
def host(tmp_path):
    made = controlled_systemd_boot(tmp_path)
    for option in (LOADER, COPY):
        made.write(f"/boot/efi{option.file}", "systemd-boot")
    return made


def start(host, *options):
    """Have the firmware try these options one after the other; the first was started."""
    firmware = Firmware(host.root)
    for number, option in enumerate(options):
        firmware.put(f"Boot{number:04X}", encode_load_option(option))
    firmware.put("BootOrder", encode_boot_order(range(len(options))))
    firmware.put("BootCurrent", encode_boot_number(0))


def told(host):
    """Return what the notes on protection say of it, without the part that all have."""
    case = "if systemd-boot cannot load a candidate, the firmware "
    notes = protection_of(SystemdBoot(host.host)).notes
    return "".join(note.removeprefix(case) for note in notes if note.startswith(case))


def test_no_warning_if_next_boot_option_is_same_loader(host):
    start(host, LOADER, COPY, OTHER)
    assert told(host) == ""


@pytest.mark.parametrize("other", [OTHER, DISK, replace(COPY, partition=replace(ESP, number=2))])
def test_warning_is_given_if_next_boot_option_is_another_loader(host, other):
    start(host, LOADER, other, COPY)
    assert told(host) == (
        f"may go on with «{other.description}»: put a second entry of systemd-boot behind the "
        "first one, with efibootmgr"
    )


def test_warning_is_given_if_fallback_loader_file_differs_or_is_missing(host):
    start(host, LOADER, COPY)
    host.write(f"/boot/efi{COPY.file}", "GRUB")
    assert "may go on with «UEFI OS»" in told(host)
    (host.root / f"boot/efi{COPY.file}").unlink()
    assert "may go on with «UEFI OS»" in told(host)


def test_warning_is_given_if_loader_is_last_in_boot_order(host):
    start(host, LOADER)
    assert told(host).startswith("may have nothing else to start: ")


@pytest.mark.parametrize(
    ("name", "value"), [("BootOrder", b"\0"), ("Boot0001", b"odd"), ("BootOrder", None)]
)
def test_unreadable_efi_variables_make_next_boot_option_unknown(host, name, value):
    start(host, LOADER, COPY)
    if value is None:
        Firmware(host.root).file(name).unlink()
        Firmware(host.root).file(name).mkdir()
    else:
        Firmware(host.root).put(name, value)
    assert told(host).startswith("may go on with what is not known (")


@pytest.mark.parametrize(
    ("setting", "reboots"),
    [("", False), ("auto", False), ("no", False), ("YES", True), ("yes\nreboot-on-error x", True)],
)
def test_warning_advises_enabling_reboot_on_error_since_systemd_boot_258(
    host, setting, *, reboots
):
    host.efi(LoaderInfo=NEWER)
    start(host, LOADER, OTHER)
    host.write("/boot/efi/loader/loader.conf", f"timeout 3\nreboot-on-error {setting}\n")
    advice = "may go on with «Windows Boot Manager»: write «reboot-on-error yes» into loader.conf"
    assert told(host) == ("" if reboots else advice)
