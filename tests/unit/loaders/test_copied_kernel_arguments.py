"""Boot entries, settings and images that have words of the known-good's own entry."""

import pytest

from tests.unit.boot_hosts import (
    FEDORA_NEW,
    MACHINE,
    NEW,
    fedora,
    image_parts,
    separate_boot,
    systemd_boot,
)
from tests.unit.loaders.host_folder import refused_below
from trialboot.core.errors import LoaderError
from trialboot.loaders.copied_kernel_arguments import (
    collect_inherited_argument_warnings,
    strip_inherited_arguments,
)

WORDS = " trialboot.boot=c386 trialboot.firmware=/usr/lib/trialboot/kept/c386/firmware"


@pytest.mark.parametrize(
    ("make", "name"),
    [
        (fedora, f"/boot/loader/entries/{MACHINE}-{FEDORA_NEW}.conf"),
        (systemd_boot, f"/boot/efi/loader/entries/{MACHINE}-{NEW}.conf"),
    ],
)
def test_inherited_trialboot_arguments_are_stripped_idempotently(tmp_path, make, name):
    host = make(tmp_path)
    entry = host.host.path(name)
    before = entry.read_text()
    ours = host.write(f"{name.rpartition('/')[0]}/trialboot-known-good.conf", f"options ro{WORDS}")
    host.write(name, before.replace(" ro ", f" ro{WORDS} "))
    assert strip_inherited_arguments(host.host) == (name,)
    assert (entry.read_text(), WORDS in ours.read_text()) == (before, True)
    assert strip_inherited_arguments(host.host) == ()


def test_stripping_arguments_changes_nothing_on_host_without_bls_entries(tmp_path):
    assert strip_inherited_arguments(separate_boot(tmp_path).host) == ()


def test_unwritable_entry_raises_error_with_its_path(tmp_path):
    host = systemd_boot(tmp_path)
    name = f"/boot/efi/loader/entries/{MACHINE}-{NEW}.conf"
    host.write(name, f"options ro{WORDS}\n")
    with refused_below(tmp_path, 30), pytest.raises(LoaderError, match=f"{name}: Read-only"):
        strip_inherited_arguments(host.host)


@pytest.mark.parametrize(
    "path", ["/etc/kernel/cmdline", "/etc/default/grub", "/etc/default/grub.d/a.cfg"]
)
def test_trialboot_arguments_in_config_files_are_reported_not_edited(tmp_path, path):
    host = systemd_boot(tmp_path)
    assert collect_inherited_argument_warnings(host.host) == ()
    file = host.write(path, f"root=UUID=a ro{WORDS}\n")
    (told,) = collect_inherited_argument_warnings(host.host)
    assert told.startswith(
        f"{path} has «trialboot.boot=», which is for the known-good's own entry"
    )
    assert file.read_text() == f"root=UUID=a ro{WORDS}\n"


def test_uki_with_embedded_trialboot_arguments_is_reported(tmp_path):
    host = systemd_boot(tmp_path)
    for name, words in (("a", ""), ("b", WORDS)):
        content = image_parts(
            linux=b"k",
            initrd=b"i",
            cmdline=f"ro{words}\0".encode(),
            osrel=b"ID=debian\nVERSION_ID=13\n",
            uname=b"6.1",
        )
        host.write(f"/boot/efi/EFI/Linux/{name}.efi", content)
    (told,) = collect_inherited_argument_warnings(host.host)
    assert told.startswith("the unified kernel image b.efi has «trialboot.boot=»")
