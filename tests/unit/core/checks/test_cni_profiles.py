"""What is known of CNIs: each name as its own code has it, cut as the kernel cuts it."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from trialboot.core.sample.cni_profiles import (
    AGENTS,
    KERNEL_KEEPS,
    PROFILES,
    PROGRAMS,
    SPLAT,
    CniProfile,
    bpf_program_owner,
    canonical_program_name,
    classify_pod_link,
    detect_cni_profiles,
    is_per_peer_link,
    is_temporary_link,
    owners_of_pod_network_programs,
)

SAME_IF_CUT = {"calico_connect_", "calico_sendmsg_", "calico_recvmsg_"}
"""v4, v46 and v6 are cut to the same: the attach type tells the family."""


@pytest.mark.parametrize("name", PROGRAMS)
def test_program_is_recognized_by_full_and_kernel_truncated_name(name: str) -> None:
    cut = name[:KERNEL_KEEPS]
    assert canonical_program_name(cut) == (cut if cut in SAME_IF_CUT else name)
    assert canonical_program_name(name) == name
    assert canonical_program_name(f"{name}-eth0") == name
    assert canonical_program_name(f"{name}-lxc0a1b") == name


@pytest.mark.parametrize(
    ("shown", "name"),
    [
        ("bpf_lxc.o:[from-container]", "cil_from_container"),
        ("bpf_lxc.o:[to-container]", "cil_to_container"),
        ("bpf_netdev_eth0.o:[from-netdev]", "cil_from_netdev"),
        ("bpf_netdev_eth0.o:[to-netdev]", "cil_to_netdev"),
        ("bpf_host.o:[from-host]", "cil_from_host"),
        ("bpf_host.o:[to-host]", "cil_to_host"),
        ("bpf_overlay.o:[from-overlay]", "cil_from_overlay"),
        ("bpf_overlay.o:[to-overlay]", "cil_to_overlay"),
        ("sock4_connect", "cil_sock4_connect"),
        ("sock6_post_bind", "cil_sock6_post_bind"),
        ("calico_connect_v46", "calico_connect_v46"),
        ("calico_connect_v4", "calico_connect_v4"),
        ("calico_from_workload_ep", "calico_from_workload_ep"),
        ("cil_from_host_x", "cil_from_host_x"),
        ("cil_from_cont", "cil_from_cont"),
        ("cilium-eth0", "cilium-eth0"),
        ("sd_devices", "sd_devices"),
        ("", ""),
        ("[from-]", "[from-]"),
    ],
)
def test_legacy_program_names_are_normalized_and_others_kept(shown: str, name: str) -> None:
    assert canonical_program_name(shown) == name


@given(st.text())
def test_program_name_normalization_is_idempotent(program: str) -> None:
    name = canonical_program_name(program)
    assert canonical_program_name(name) == name
    assert bpf_program_owner(name) in {*(p.name for p in PROFILES), "systemd", "tools", "other"}


OWNERS = {
    "cil_from_container": "cilium",
    "cali_tc_preamble": "calico",
    "calico_connect_v4": "calico",
    "handle_ingress": "aws",
    "sd_fw_egress": "systemd",
    "tg_tc": "tools",
    "falco_x": "tools",
    "": "other",
    "xcil_": "other",
    "\0": "other",
}


@pytest.mark.parametrize(("program", "owner"), OWNERS.items())
def test_program_owner_is_derived_from_name(program: str, owner: str) -> None:
    assert bpf_program_owner(program) == owner


@pytest.mark.parametrize(
    ("programs", "owners"),
    [
        ((), set()),
        (("sd_x", "tg_x"), set()),
        (("odd", "sd_x"), {"other"}),
        (("odd", "cil_x"), {"cilium"}),
        (("handle_ingress", "cil_x", "odd"), {"cilium", "aws"}),
    ],
)
def test_unrecognized_ebpf_programs_are_checked_only_if_no_known_cni_is_present(
    programs: tuple[str, ...], owners: set[str]
) -> None:
    assert owners_of_pod_network_programs(programs) == owners


@pytest.mark.parametrize("profile", PROFILES, ids=lambda p: p.name)
def test_cni_profile_is_detected_by_plugin_name(profile: CniProfile) -> None:
    assert detect_cni_profiles(("portmap", *profile.plugins), profile.agents[:1]) == (profile,)
    assert set(profile.agents) <= set(AGENTS)
    assert all(len(name) <= KERNEL_KEEPS for name in profile.agents)


def test_an_unknown_cni_has_no_profile() -> None:
    assert detect_cni_profiles(("odd", "portmap"), ("kubelet", "kube-proxy")) == ()
    assert detect_cni_profiles(()) == ()


@pytest.mark.parametrize(
    ("plugins", "agents", "names"),
    [
        (("aws-cni", "egress-cni", "portmap", "cilium-cni"), (), ["cilium", "aws"]),
        (("multus",), ("calico-node", "kubelet"), ["calico"]),
        (("bridge",), ("kube-router",), ["bridge"]),
        (("flannel",), ("flanneld", "cilium-agent"), ["flannel"]),
        (("antrea",), ("antrea-agent", "ovs-vswitchd"), []),
    ],
)
def test_chained_cnis_have_a_profile_each(
    plugins: tuple[str, ...], agents: tuple[str, ...], names: list[str]
) -> None:
    assert [profile.name for profile in detect_cni_profiles(plugins, agents)] == names


@pytest.mark.parametrize(
    ("name", "pods", "temporary", "peer"),
    [
        ("lxc0a1b", "lxc*", False, False),
        ("cali0a1b2c3d4e5", "cali*", False, False),
        ("eni0123456789a", "eni*", False, False),
        ("veth0123abcd", "veth*", False, False),
        ("gke0123456789a", "gke*", False, False),
        ("azv0123456789a", "azv*", False, False),
        ("lxc_health", None, False, False),
        ("cali_nk_probe", None, True, False),
        ("testTcx", None, True, False),
        ("testTcxb", None, True, False),
        ("testTcxbb", None, False, False),
        ("tun-1000006", None, False, True),
        ("tun-0a1b2c3d4e5", None, False, True),
        ("tun0", None, False, False),
        ("tun-", None, False, False),
        ("bwp0a1b2c3d4e5f", None, True, False),
        ("bwcali0a1b2c3d4", None, True, False),
        ("bw0", None, False, False),
        ("vlan.eth.12", None, False, True),
        ("vlan0a1b2c3d4e5", "vlan*", False, False),
        ("vlan100", None, False, False),
        ("0a1b2c3d4e5f601", "sandbox*", False, False),
        ("0a1b2c3d4e5f60", None, False, False),
        ("", None, False, False),
    ],
)
def test_pod_links_temporary_links_and_per_peer_links_are_recognized_by_name(
    name: str, pods: str | None, *, temporary: bool, peer: bool
) -> None:
    assert (classify_pod_link(name), is_temporary_link(name), is_per_peer_link(name)) == (
        pods,
        temporary,
        peer,
    )


@pytest.mark.parametrize(
    ("line", "found"),
    [
        ("verifier bug: REG INVARIANTS VIOLATION (1)", True),
        ("BPF program is too large. Processed 1000001 insn", True),
        ("WARNING: CPU: 0 PID: 1 at kernel/bpf/verifier.c:1 bpf_check", True),
        ("BUG: unable to handle page fault in bpf_prog_run", True),
        ("WARNING: CPU: 0 PID: 1 at mm/page_alloc.c:1", False),
        ("bpfilter: Loaded", False),
    ],
)
def test_bpf_verifier_bugs_are_detected_in_kernel_log(line: str, *, found: bool) -> None:
    assert bool(SPLAT.search(line)) is found


def test_only_cilium_and_calico_ship_compiled_programs() -> None:
    assert {profile.name for profile in PROFILES if profile.objects} == {"cilium", "calico"}
