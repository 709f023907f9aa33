"""The boot loader is given back to the host, also behind a menu that is not understood."""

from collections.abc import Callable
from pathlib import Path

import pytest

from tests.unit.boot_hosts import controlled_fedora
from tests.unit.core.trial.flat import flat_trial
from tests.unit.loaders.host_folder import Node, PowerCutError, kept, make_node, power_for
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.errors import LoaderError, NotGivenBackError
from trialboot.core.menus.grub import format_environment, parse_environment
from trialboot.core.menus.menu import KNOWN_GOOD
from trialboot.core.trial.actions import ForgetOnce, Unpin
from trialboot.core.trial.state import Decision
from trialboot.host.host import Host
from trialboot.loaders.detection import find_loader_even_if_menu_unreadable
from trialboot.loaders.grub import Grub
from trialboot.loaders.grub_bls import GrubBls
from trialboot.loaders.menu_files import read_menu
from trialboot.records import trial_records
from trialboot.workers import pin, uninstall

CFG = "boot/grub/grub.cfg"
CUSTOM = "/boot/grub/custom.cfg"
NOT_UNDERSTOOD = {
    "a default that depends on a file": (
        CUSTOM,
        "if [ -e /maintenance ]; then\n  set default=1\nfi\n",
    ),
    "a default that depends on a key": (
        CUSTOM,
        "if keystatus --shift; then\n  set default=1\nfi\n",
    ),
    "a syntax error": (CUSTOM, "menuentry 'x' --id x {\n  linux /vmlinuz ro && true\n}\n"),
    "break": (CUSTOM, "for x in 1 2; do if [ $x = 1 ]; then break; fi; done\n"),
    "another file, which only the boot knows": (CUSTOM, "source ${prefix}/x/$grub_cpu.cfg\n"),
    "proxmox-boot-tool": ("/etc/kernel/proxmox-boot-uuids", "A1B2-C3D4\n"),
}
every_unknown = pytest.mark.parametrize(
    ("path", "text"), NOT_UNDERSTOOD.values(), ids=NOT_UNDERSTOOD
)


def held_node(root: Path, path: str, text: str) -> Node:
    """Return an armed host whose menu somebody has then made one that cannot be followed."""
    node = make_node(root)
    grub = Grub(node.host)
    grub.install(kept(node))
    grub.make_default(KNOWN_GOOD)
    node.write(path, text)
    assert isinstance(read_menu(node.host), Unknown)
    trial = flat_trial(known_good=node.boot_set(), pinned=True)
    trial_records.save_decision(node.host, Decision(trial=trial, todo=(ForgetOnce(), Unpin())))
    return node


def is_the_hosts_own(root: Path) -> bool:
    has_entry = KNOWN_GOOD in (root / CFG).read_text()
    block = root / "boot/grub/grubenv"
    has_default = block.exists() and KNOWN_GOOD in block.read_text()
    return not (has_entry or has_default or (root / "boot/trialboot/known-good.sh").exists())


@pytest.mark.parametrize("work", [pin.work, uninstall.work])
@every_unknown
def test_boot_loader_is_restored_even_with_unparsable_menu(
    tmp_path: Path, path: str, text: str, work: Callable[[Host], None]
) -> None:
    node = held_node(tmp_path, path, text)
    for _ in range(2):
        work(node.host)
        assert is_the_hosts_own(tmp_path)


@every_unknown
def test_uninstall_preserves_one_shot_not_set_by_trialboot(
    tmp_path: Path, path: str, text: str
) -> None:
    node = held_node(tmp_path, path, text)
    trial_records.save_decision(
        node.host, Decision(trial=flat_trial(known_good=node.boot_set(), pinned=True))
    )
    block = tmp_path / "boot/grub/grubenv"
    values = parse_environment(block.read_bytes())
    assert not isinstance(values, Unknown)
    block.write_bytes(format_environment({**values, "next_entry": "memtest"}))
    uninstall.work(node.host)
    assert is_the_hosts_own(tmp_path)
    assert b"next_entry=memtest\n" in block.read_bytes()


@pytest.mark.parametrize("effects", range(30))
def test_boot_loader_restore_completes_after_power_cut(tmp_path: Path, effects: int) -> None:
    node = held_node(tmp_path, *NOT_UNDERSTOOD["break"])
    try:
        with power_for(effects, tmp_path):
            pin.work(node.host)
    except PowerCutError:
        assert effects < 29, "there are more effects than instants"
        assert "menuentry" in (tmp_path / CFG).read_text()
    pin.work(node.host)
    assert is_the_hosts_own(tmp_path)


def test_failed_boot_loader_restore_raises_and_succeeds_on_retry(tmp_path: Path) -> None:
    node = held_node(tmp_path, *NOT_UNDERSTOOD["break"])
    node.mkconfig.refuse = "grub-script-check"
    for _ in range(2):
        with pytest.raises(
            NotGivenBackError, match=r"grub.cfg was not changed: .*grub-script-check"
        ):
            pin.work(node.host)
        assert KNOWN_GOOD in (tmp_path / CFG).read_text()
    with pytest.raises(LoaderError, match="grub-script-check"):
        uninstall.work(node.host)
    node.mkconfig.refuse = ""
    pin.work(node.host)
    assert is_the_hosts_own(tmp_path)


def test_bls_known_good_entry_is_removed_even_with_unparsable_menu(tmp_path: Path) -> None:
    host = controlled_fedora(tmp_path)
    entry = tmp_path / f"boot/loader/entries/{KNOWN_GOOD}.conf"
    menu = tmp_path / "boot/grub2/grub.cfg"
    entry.write_text("title ours\n")
    menu.write_text(f"{menu.read_text()}\nfor x in 1 2; do break; done\n")
    assert isinstance(read_menu(host.host), Unknown)
    for _ in range(2):
        loader = find_loader_even_if_menu_unreadable(host.host, read_menu(host.host))
        assert loader == GrubBls(host.host)
        loader.remove()
        assert not entry.exists()


def test_finding_loader_to_unpin_gives_unknown_if_host_has_no_boot_loader(tmp_path: Path) -> None:
    assert isinstance(
        find_loader_even_if_menu_unreadable(Host(root=tmp_path), Unknown("")), Unknown
    )
