"""Tools are asked what they save; one that would load its part of the kernel is not."""

from collections.abc import Sequence
from pathlib import Path

import pytest

from tests.fakes.folder import folder_host, write
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.errors import HostError
from trialboot.features.rehearsal.read_host_network import dump_network_state
from trialboot.features.rehearsal.rules.network_needs import Saved

ALL = (
    "ip",
    "iptables-nft-save",
    "ip6tables-nft-save",
    "iptables-legacy-save",
    "nft",
    "ipset",
    "ipvsadm",
)
LISTS = {
    "iptables-nft-save": "*nat\nCOMMIT\n",
    "nft list tables": "table ip nat\ntable inet host\n",
    "nft --stateless --terse list table inet host": "table inet host {\n}\n",
}


def _node(root: Path, *tools: str, modules: str | None = "") -> None:
    for tool in tools:
        write(root, f"usr/sbin/{tool}")
    if modules is not None:
        write(root, "proc/modules", modules)


def _answer(command: Sequence[str], **_options: float) -> str:
    return LISTS.get(" ".join(command), f"said by {command[0]}")


def _subjects(root: Path) -> Saved:
    return dump_network_state(folder_host(root, run=_answer))


def test_only_links_and_routing_rules_are_saved_if_no_netfilter_module_is_loaded(
    tmp_path: Path,
) -> None:
    _node(tmp_path, *ALL)
    assert list(_subjects(tmp_path)) == ["links", "rules", "rules of IPv6"]


def test_state_of_each_loaded_netfilter_subsystem_is_saved(tmp_path: Path) -> None:
    _node(tmp_path, *ALL)
    for module in ("nf_tables", "ip_set"):
        write(tmp_path, f"sys/module/{module}/refcnt")
    write(tmp_path, "proc/net/ip_tables_names", "nat\n")
    write(tmp_path, "proc/net/ip_vs")
    assert _subjects(tmp_path) == {
        "links": "said by ip",
        "rules": "said by ip",
        "rules of IPv6": "said by ip",
        "iptables-nft": "*nat\nCOMMIT\n",
        "ip6tables-nft": "said by ip6tables-nft-save",
        "iptables-legacy": "said by iptables-legacy-save",
        "ipset": "said by ipset",
        "ipvsadm": "said by ipvsadm",
        "nft": "table inet host {\n}\n",
    }


def test_subsystem_built_into_kernel_is_treated_as_loaded(tmp_path: Path) -> None:
    _node(tmp_path, "ipset", "nft")
    write(tmp_path, "proc/sys/kernel/osrelease", "6.1\n")
    write(tmp_path, "lib/modules/6.1/modules.builtin", "kernel/net/netfilter/ipset/ip_set.ko\n")
    assert list(_subjects(tmp_path)) == ["ipset"]


def test_all_tools_are_run_on_kernel_without_module_support(tmp_path: Path) -> None:
    _node(tmp_path, "ipset", "nft", modules=None)
    assert list(_subjects(tmp_path)) == ["ipset", "nft"]


@pytest.mark.parametrize(
    ("broken", "subject"),
    [("ipset save", "ipset"), ("nft list tables", "nft"), ("table inet host", "nft")],
)
def test_failing_tool_gives_unknown_instead_of_empty_output(
    tmp_path: Path, broken: str, subject: str
) -> None:
    _node(tmp_path, "ipset", "nft", modules=None)

    def answer(command: Sequence[str], **_options: float) -> str:
        if " ".join(command).endswith(broken):
            raise HostError("it hangs")
        return _answer(command)

    assert dump_network_state(folder_host(tmp_path, run=answer))[subject] == Unknown("it hangs")
