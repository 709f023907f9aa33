"""On Fedora and RHEL a new kernel becomes GRUB's default: the known-good takes that place back."""

import os
from pathlib import Path

import pytest

from tests.programs import require_program
from tests.unit.boot_hosts import BootHost, controlled_fedora
from tests.unit.loaders.bls_host import NEW, OLD, environment, install
from tests.unit.packaging.scripts import DASH, ROOT, SILENT, run
from trialboot.core.menus.menu import (
    KNOWN_GOOD,
    ResolvedEntry,
    resolve_next_boot_entry,
    resolve_wanted_entry,
)
from trialboot.loaders.grub_bls import GrubBls

PLUGIN = ROOT / "packaging/node/kernel-install/21-trialboot-default.install"
LAST_PLUGIN = PLUGIN.with_name("99-zz-trialboot.install")
# Debian's tool has no file of its own for «-».
EDITENV = """\
#!/bin/sh
[ "$1" = - ] && shift && exec {tool} {block} "$@"
"""


@pytest.fixture
def host(tmp_path: Path) -> BootHost:
    made = controlled_fedora(tmp_path, saved_entry=OLD)
    tool = EDITENV.format(
        tool=require_program("grub-editenv"), block=tmp_path / "boot/grub2/grubenv"
    )
    made.write("/bin/grub2-editenv", tool).chmod(0o755)
    return made


def add_kernel(host: BootHost, verb: str = "add") -> None:
    """Do as 20-grub.install does at its end, then run our plugin."""
    assert run(host.root / "bin/grub2-editenv", "-", "set", f"saved_entry={NEW}") == SILENT
    run_plugin(host, verb)


def run_plugin(host: BootHost, verb: str = "add") -> None:
    text = PLUGIN.read_text().replace("=/boot/", f"={host.root}/boot/")
    words = ("plugin", verb, "6.12", "/boot/x/6.12", "/lib/modules/vmlinuz")
    path = f"{host.root}/bin:{os.environ['PATH']}"
    assert run(DASH, "-uc", text, *words, PATH=path) == SILENT


def test_newly_installed_kernel_is_wanted_boot_set_but_known_good_stays_default(
    host: BootHost,
) -> None:
    loader = install(host)
    loader.make_default(KNOWN_GOOD)
    add_kernel(host)
    menu = loader.state()
    first, wanted = resolve_next_boot_entry(menu), resolve_wanted_entry(menu)
    assert isinstance(first, ResolvedEntry)
    assert isinstance(wanted, ResolvedEntry)
    assert (first.entry.id, wanted.entry.id) == (KNOWN_GOOD, NEW)
    left = environment(host)
    loader.make_default(KNOWN_GOOD)
    assert environment(host) == left, "the daemon has nothing to add"


def test_plugin_that_runs_last_restores_default_that_fedora_has_overwritten(
    host: BootHost,
) -> None:
    loader = install(host)
    loader.make_default(KNOWN_GOOD)
    for plugin in (PLUGIN, LAST_PLUGIN):
        text = plugin.read_text().replace("=/boot/", f"={host.root}/boot/")
        text = text.replace("=/usr/lib/", f"={host.root}/usr/lib/")
        host.write(f"/install.d/{plugin.name}", text).chmod(0o755)
    assert run(host.root / "bin/grub2-editenv", "-", "set", f"saved_entry={NEW}") == SILENT
    words = ("add", "6.12", f"{host.root}/boot/x/6.12", "/lib/modules/vmlinuz")
    path = f"{host.root}/bin:{os.environ['PATH']}"
    assert run(host.root / "install.d" / LAST_PLUGIN.name, *words, PATH=path) == SILENT
    values = environment(host)
    assert (values["saved_entry"], values["trialboot_admin_saved"]) == (KNOWN_GOOD, NEW)


def test_plugin_leaves_default_alone_when_known_good_is_not_pinned(host: BootHost) -> None:
    add_kernel(host)
    install(host)
    add_kernel(host)
    assert environment(host) == {"boot_success": "1", "saved_entry": NEW}


def test_plugin_does_nothing_on_kernel_removal_or_without_known_good_or_grub(
    host: BootHost,
) -> None:
    install(host).make_default(KNOWN_GOOD)
    entry = host.root / f"boot/loader/entries/{KNOWN_GOOD}.conf"
    entry.rename(entry.with_suffix(".away"))
    add_kernel(host)
    assert GrubBls(host.host).state().saved == NEW
    entry.with_suffix(".away").rename(entry)
    add_kernel(host, "remove")
    assert GrubBls(host.host).state().saved == NEW
    (host.root / "bin/grub2-editenv").unlink()
    run_plugin(host)
    assert GrubBls(host.host).state().saved == NEW
