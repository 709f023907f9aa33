"""What a guest gets to make the network again: steps, modules, and the files that both use."""

from collections.abc import Sequence
from pathlib import Path

from tests.fakes.folder import folder_host, write
from trialboot.features.rehearsal.network_needs import read_network_needs
from trialboot.features.rehearsal.rules.virtual_machine import NetworkNeeds

LOADED = "vxlan 155648 0 - Live 0x0\ncard 90000 0 - Live 0x0\ngraphics 9000000 0 - Live 0x0\n"


def _node(root: Path) -> None:
    for path in ("usr/bin/ip", "usr/bin/unshare", "bin/sh", "usr/lib64/xtables/libxt_mark.so"):
        write(root, path)


def _read(root: Path) -> NetworkNeeds:
    def answer(command: Sequence[str], **_options: float) -> str:
        return '[{"linkinfo": {"info_kind": "veth"}}]' if command[-1] == "link" else "[]"

    return read_network_needs(folder_host(root, run=answer), "7.2")


def test_out_of_tree_modules_are_included_unless_oversized(tmp_path: Path) -> None:
    _node(tmp_path)
    write(tmp_path, "proc/modules", LOADED)
    write(tmp_path, "lib/modules/7.2/modules.dep", "updates/card.ko:\nupdates/graphics.ko:\n")
    write(tmp_path, "lib/modules/7.2/updates/card.ko")
    with write(tmp_path, "lib/modules/7.2/updates/graphics.ko").open("wb") as file:
        file.truncate(60 << 20)
    needs = _read(tmp_path)
    assert needs.modules == ("card", "vxlan")
    assert needs.tree == "/lib/modules/7.2"
    assert [step.name for step in needs.steps] == ["link of type veth"]
    programs = {"/usr/bin/ip", "/usr/bin/unshare", "/bin/sh", "/usr/lib64/xtables/libxt_mark.so"}
    assert programs <= set(needs.programs)


def test_network_steps_are_skipped_if_module_tree_is_missing(tmp_path: Path) -> None:
    """It would refuse all that it has as a module, and that would be a false alarm."""
    _node(tmp_path)
    write(tmp_path, "proc/modules", LOADED)
    assert _read(tmp_path) == NetworkNeeds()


def test_modules_of_next_kernel_are_used_even_if_running_kernel_has_none(
    tmp_path: Path,
) -> None:
    _node(tmp_path)
    needs = _read(tmp_path)
    assert (needs.modules, needs.tree) == ((), "")
    assert needs.steps
    write(tmp_path, "lib/modules/7.2/modules.dep")
    assert _read(tmp_path).tree == "/lib/modules/7.2"
