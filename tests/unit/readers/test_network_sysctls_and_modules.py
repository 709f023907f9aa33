"""Kernel settings and modules of the network."""

import errno
import os
from pathlib import Path

import pytest

from tests.fakes.folder import write
from trialboot.core.basic_host_facts import Unknown
from trialboot.host.host import Host
from trialboot.readers.network_sysctls_and_modules import read_network_modules, read_sysctls


def read(root: Path, *links: str) -> dict[str, str]:
    found = read_sysctls(Host(root=root), links)
    assert list(found) == sorted(found)
    return {setting.name: setting.value for setting in found}


def test_global_and_per_interface_sysctls_are_read(tmp_path: Path) -> None:
    write(tmp_path, "proc/sys/net/ipv4/ip_forward", "1\n")
    write(tmp_path, "proc/sys/net/ipv6/conf/all/forwarding", "1\n")
    write(tmp_path, "proc/sys/net/core/bpf_jit_enable", "2\n")
    for link in ("all", "default", "eth0", "lxc1"):
        write(tmp_path, f"proc/sys/net/ipv4/conf/{link}/rp_filter", "0\n")
        write(tmp_path, f"proc/sys/net/ipv4/conf/{link}/forwarding", "1\n")
    assert read(tmp_path, "eth0") == {
        "net.core.bpf_jit_enable": "2",
        "net.ipv4.conf.all.forwarding": "1",
        "net.ipv4.conf.all.rp_filter": "0",
        "net.ipv4.conf.default.forwarding": "1",
        "net.ipv4.conf.default.rp_filter": "0",
        "net.ipv4.conf.eth0.forwarding": "1",
        "net.ipv4.conf.eth0.rp_filter": "0",
        "net.ipv4.ip_forward": "1",
        "net.ipv6.conf.all.forwarding": "1",
    }


def test_bridge_sysctls_are_omitted_without_br_netfilter(tmp_path: Path) -> None:
    write(tmp_path, "proc/sys/net/ipv4/ip_forward", "0\n")
    assert read(tmp_path) == {"net.ipv4.ip_forward": "0"}
    write(tmp_path, "proc/sys/net/bridge/bridge-nf-call-iptables", "1\n")
    assert read(tmp_path)["net.bridge.bridge-nf-call-iptables"] == "1"


def test_dot_in_interface_name_becomes_slash_in_sysctl_key(tmp_path: Path) -> None:
    write(tmp_path, "proc/sys/net/ipv4/conf/eth0.100/rp_filter", "2\n")
    assert read(tmp_path, "eth0.100") == {"net.ipv4.conf.eth0/100.rp_filter": "2"}


def test_removed_interface_is_skipped(tmp_path: Path) -> None:
    write(tmp_path, "proc/sys/net/ipv4/ip_forward", "1\n")
    assert read(tmp_path, "gone0") == {"net.ipv4.ip_forward": "1"}


def test_missing_proc_sys_net_makes_sysctls_unknown(tmp_path: Path) -> None:
    assert read_sysctls(Host(root=tmp_path), ()) == Unknown("/proc/sys/net cannot be read")


def test_one_unreadable_sysctl_makes_result_unknown(tmp_path: Path) -> None:
    (tmp_path / "proc/sys/net/ipv4/ip_forward").mkdir(parents=True)
    found = read_sysctls(Host(root=tmp_path), ())
    assert found.why == f"/proc/sys/net/ipv4/ip_forward: {os.strerror(errno.EISDIR)}"


@pytest.mark.parametrize("link", ["", ".", "..", "../../../kernel", "a/b", "a\0b"])
def test_invalid_interface_name_cannot_traverse_paths(tmp_path: Path, link: str) -> None:
    write(tmp_path, "proc/sys/net/ipv4/ip_forward", "1\n")
    write(tmp_path, "proc/sys/kernel/rp_filter", "9\n")
    write(tmp_path, "proc/sys/net/ipv4/conf/rp_filter", "9\n")
    assert read(tmp_path, link) == {"net.ipv4.ip_forward": "1"}


def test_whitespace_in_sysctl_value_is_collapsed(tmp_path: Path) -> None:
    write(tmp_path, "proc/sys/net/ipv4/ip_forward", " 1\t2\n3\n" + " " * 9000)
    assert read(tmp_path) == {"net.ipv4.ip_forward": "1 2 3"}


@pytest.mark.parametrize(
    ("module", "counts"),
    [("vxlan", True), ("xt_mark", True), ("cls_bpf", True), ("i2c_core", False), ("ext4", False)],
)
def test_only_network_modules_are_listed(tmp_path: Path, module: str, *, counts: bool) -> None:
    write(tmp_path, "proc/modules", f"a 1 0 - Live 0x0\n{module} 28672 1 b, Live 0x0\n")
    assert read_network_modules(Host(root=tmp_path)) == ((module,) if counts else ())


def test_module_list_is_empty_if_file_is_missing_and_unknown_if_unreadable(tmp_path: Path) -> None:
    assert read_network_modules(Host(root=tmp_path)) == ()
    (tmp_path / "proc/modules").mkdir(parents=True)
    assert read_network_modules(Host(root=tmp_path)).why.startswith("/proc/modules: ")
