"""Which loaded modules carry the network, and why."""

import pytest

from trialboot.core.update.modules_and_devices import Interface, Module
from trialboot.core.update.network_modules import find_network_modules, is_network_module

ETH0 = Interface(name="eth0", driver="ice", bus="0000:3b:00.0", default_route=True)
ETH1 = Interface(name="eth1", driver="igb", bus="0000:5e:00.0")
BOTH = Interface(name="eth2", driver="ice", bus="0000:3b:00.1")
POD = Interface(name="cali1", driver="veth")


def loaded(*names: str, references: int = 0) -> list[Module]:
    return [Module(name=name, references=references) for name in names]


def test_interface_drivers_are_listed_as_network_modules() -> None:
    assert find_network_modules(loaded("ice", "igb", "veth"), [ETH1, BOTH, POD, ETH0]) == {
        "ice": ("drives eth0, which the default route needs", True),
        "veth": ("drives cali1", True),
        "igb": ("drives eth1", False),
    }


def test_vlan_and_gre_driver_names_map_to_their_modules() -> None:
    vlan = Interface(name="eth0.7", driver="802.1Q VLAN Support", default_route=True)
    tunnel = Interface(name="gre1", driver="gre")
    assert find_network_modules(loaded("8021q", "ip_gre"), [vlan, tunnel]) == {
        "8021q": ("drives eth0.7, which the default route needs", True),
        "ip_gre": ("drives gre1", True),
    }


def test_built_in_driver_is_not_listed() -> None:
    assert find_network_modules([], [ETH0]) == {}


@pytest.mark.parametrize(
    "name", ["xt_MARK", "nf_tables", "ip_vs_rr", "cls_bpf", "sch_fq", "wireguard", "ip6t_REJECT"]
)
def test_network_module_counts_as_used_only_with_nonzero_refcount(name: str) -> None:
    assert find_network_modules(loaded(name, references=2), []) == {
        name: ("in use by the network", True)
    }
    assert find_network_modules(loaded(name), []) == {}


def test_br_netfilter_counts_as_used_even_with_zero_refcount() -> None:
    assert "br_netfilter" in find_network_modules(loaded("br_netfilter"), [])


@pytest.mark.parametrize("name", ["snd", "ext4", "nvme", "xt", "kvm", "my_xt_MARK"])
def test_non_network_modules_are_ignored_regardless_of_refcount(name: str) -> None:
    assert find_network_modules(loaded(name, references=9), []) == {}


def test_network_module_is_recognized_by_name() -> None:
    assert is_network_module("xt_MARK")
    assert not is_network_module("ext4")
