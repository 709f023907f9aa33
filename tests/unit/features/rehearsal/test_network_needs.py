"""What a guest gets to make the network again: steps, modules, and the files that both use."""

from collections.abc import Sequence
from pathlib import Path

from tests.fakes.folder import folder_host, write
from trialboot.features.rehearsal.network_needs import read_needs
from trialboot.features.rehearsal.rules.guest import Needs

LOADED = "vxlan 155648 0 - Live 0x0\ncard 90000 0 - Live 0x0\ngraphics 9000000 0 - Live 0x0\n"


def _node(root: Path) -> None:
    for path in ("usr/bin/ip", "usr/bin/unshare", "bin/sh", "usr/lib64/xtables/libxt_mark.so"):
        write(root, path)


def _read(root: Path) -> Needs:
    def answer(command: Sequence[str], **_options: float) -> str:
        return '[{"linkinfo": {"info_kind": "veth"}}]' if command[-1] == "link" else "[]"

    return read_needs(folder_host(root, run=answer), "7.2")


def test_modules_that_were_built_here_count_unless_they_are_huge(tmp_path: Path) -> None:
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


def test_nothing_is_asked_of_a_kernel_whose_modules_are_not_there(tmp_path: Path) -> None:
    """It would refuse all that it has as a module, and that would be a false alarm."""
    _node(tmp_path)
    write(tmp_path, "proc/modules", LOADED)
    assert _read(tmp_path) == Needs()


def test_a_kernel_without_modules_is_no_reason_to_withhold_those_of_the_next(
    tmp_path: Path,
) -> None:
    _node(tmp_path)
    needs = _read(tmp_path)
    assert (needs.modules, needs.tree) == ((), "")
    assert needs.steps
    write(tmp_path, "lib/modules/7.2/modules.dep")
    assert _read(tmp_path).tree == "/lib/modules/7.2"
