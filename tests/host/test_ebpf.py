"""Tiny programs, attached in each way that a CNI uses, are read back."""

import errno
import os
import socket
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from tests.host import bpf_loader
from tests.host.bpf_loader import XDP_SKB_MODE, Attach, ProgType, TcParent
from tests.host.conftest import Inside, own_sysfs, sh
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.sample.network_facts import AttachedBpfProgram, BpfObjects
from trialboot.host.host import Host
from trialboot.readers.ebpf import parse_cgroup_root, read_bpf_attachments
from trialboot.readers.ebpf_objects import read_bpf_objects

pytestmark = pytest.mark.host

_HOST = Host()
XDP_DRV_MODE = 1 << 2
_PAIR = """
ip link add eth0 type veth peer name eth1
ip link set eth0 up
ip link set eth1 up
"""


def _read(cgroup: Path | None = None) -> list[AttachedBpfProgram]:
    read = read_bpf_attachments(_HOST, cgroup=str(cgroup) if cgroup else None)
    assert not isinstance(read, Unknown), read.why
    # Of the machine that the tests run on: its root cgroup, and its sockmaps and netfilter links.
    ours = ("map:trialboot", "dev:", "netns:self", "cgroup:root" if cgroup else "dev:")
    return [one for one in read if one.place.startswith(ours)]


def _load(kind: ProgType, name: str, attach: int = 0) -> int:
    return bpf_loader.prog_load(kind, bpf_loader.TINY[kind], name, attach)


def _link(program: int, target: int, attach: Attach, flags: int = 0) -> None:
    """Attach by a link, which the child's end closes."""
    try:
        bpf_loader.link_create(program, target, attach, flags)
    except OSError as error:
        if error.errno not in {errno.EINVAL, errno.EOPNOTSUPP}:
            raise
        pytest.skip(f"this kernel has no {attach.name} links: {error.strerror}")


def _seen(
    inside: Inside, attach: Callable[[int], object], commands: str = ""
) -> list[AttachedBpfProgram]:
    """Attach something by a function that is given the index of eth0; return what is read then."""

    def read() -> list[AttachedBpfProgram]:
        sh(_PAIR + commands)
        attach(socket.if_nametoindex("eth0"))
        return _read()

    return inside(read)


def _on(place: str, hook: str, direction: str, program: str, via: str) -> AttachedBpfProgram:
    return AttachedBpfProgram(
        place=place, hook=hook, direction=direction, program=program, via=via
    )


def test_tc_filters_are_read_back(inside: Inside) -> None:
    def attach(index: int) -> None:
        bpf_loader.tc_clsact(index)
        into = _load(ProgType.SCHED_CLS, "cil_from_netdev")
        out = _load(ProgType.SCHED_CLS, "cil_to_netdev")
        bpf_loader.tc_attach(index, TcParent.INGRESS, into, "cil_from_netdev-eth0")
        bpf_loader.tc_attach(index, TcParent.EGRESS, out, "bpf_netdev_eth0.o:[to-netdev]")

    assert _seen(inside, attach) == [
        _on("dev:eth0", "skb", "egress", "bpf_netdev_eth0.o:[to-netdev]", "tc"),
        _on("dev:eth0", "skb", "ingress", "cil_from_netdev", "tc"),
    ]


def test_legacy_ingress_qdisc_yields_only_ingress_attachment(inside: Inside) -> None:
    def attach(index: int) -> None:
        program = _load(ProgType.SCHED_CLS, "handle_ingress")
        bpf_loader.tc_attach(index, TcParent.INGRESS, program, "handle_ingress")

    found = _seen(inside, attach, "tc qdisc add dev eth0 ingress")
    assert found == [_on("dev:eth0", "skb", "ingress", "handle_ingress", "tc")]


def test_classic_bpf_filters_are_ignored(inside: Inside) -> None:
    classic = """
    tc qdisc add dev eth0 clsact
    tc filter add dev eth0 ingress bpf bytecode '1,6 0 0 4294967295' flowid 1:1
    """
    assert _seen(inside, lambda _: None, classic) == []


def test_several_programs_of_one_tcx_hook_are_read_back(inside: Inside) -> None:
    def attach(index: int) -> None:
        for name in ("first", "second"):
            _link(_load(ProgType.SCHED_CLS, name), index, Attach.TCX_INGRESS)
        _link(_load(ProgType.SCHED_CLS, "out"), index, Attach.TCX_EGRESS)

    assert _seen(inside, attach) == [
        _on("dev:eth0", "skb", "egress", "out", "tcx"),
        _on("dev:eth0", "skb", "ingress", "first", "tcx"),
        _on("dev:eth0", "skb", "ingress", "second", "tcx"),
    ]


def test_tcx_hook_with_maximum_number_of_programs_is_read_back(inside: Inside) -> None:
    def attach(index: int) -> None:
        for number in range(63):  # BPF_MPROG_MAX - 1: one more is refused
            _link(_load(ProgType.SCHED_CLS, f"number_{number}"), index, Attach.TCX_INGRESS)

    assert len(_seen(inside, attach)) == 63


@pytest.mark.parametrize(
    ("name", "mode"), [("eth0", XDP_SKB_MODE), ("lo", XDP_SKB_MODE), ("eth0", XDP_DRV_MODE)]
)
def test_xdp_is_read_back_in_generic_and_driver_mode(inside: Inside, name: str, mode: int) -> None:
    def attach(_: int) -> None:
        program = _load(ProgType.XDP, "cil_xdp_entry", Attach.XDP)
        _link(program, socket.if_nametoindex(name), Attach.XDP, mode)

    assert _seen(inside, attach) == [_on(f"dev:{name}", "xdp", "", "cil_xdp_entry", "xdp")]


@contextmanager
def _own_cgroup() -> Iterator[Path]:
    root = parse_cgroup_root(_HOST.read_text("/proc/self/mountinfo"))
    if root is None:
        pytest.skip("no cgroup2 tree is mounted")
    own = Path(root) / f"trialboot-test-{os.getpid()}"
    try:
        own.mkdir()
    except OSError as error:
        pytest.skip(f"no cgroup may be made: {error.strerror}")
    try:
        yield own
    finally:
        own.rmdir()


def test_cgroup_programs_attached_directly_or_by_link_are_read_back(inside: Inside) -> None:
    def read() -> list[AttachedBpfProgram]:
        with _own_cgroup() as cgroup:
            target = os.open(cgroup, os.O_RDONLY)
            old = _load(ProgType.CGROUP_SOCK_ADDR, "cil_sock4", Attach.CGROUP_INET4_CONNECT)
            new = _load(ProgType.CGROUP_SOCK_ADDR, "cil_sock6", Attach.CGROUP_UDP6_SENDMSG)
            bpf_loader.prog_attach(target, old, Attach.CGROUP_INET4_CONNECT)
            _link(new, target, Attach.CGROUP_UDP6_SENDMSG)
            return _read(cgroup)

    assert inside(read) == [
        _on("cgroup:root", "cgroup", "inet4_connect", "cil_sock4", "cgroup"),
        _on("cgroup:root", "cgroup", "udp6_sendmsg", "cil_sock6", "cgroup"),
    ]


def test_attachments_are_readable_from_real_cgroup_root(inside: Inside) -> None:
    def read() -> tuple[AttachedBpfProgram, ...] | Unknown:
        return read_bpf_attachments(_HOST)

    assert isinstance(inside(read), tuple)


@pytest.mark.parametrize(
    ("kind", "attach", "name"),
    [
        (ProgType.FLOW_DISSECTOR, Attach.FLOW_DISSECTOR, "flow_dissector"),
        (ProgType.SK_LOOKUP, Attach.SK_LOOKUP, "sk_lookup"),
    ],
)
def test_network_namespace_programs_are_read_back(
    inside: Inside, kind: ProgType, attach: Attach, name: str
) -> None:
    def read() -> list[AttachedBpfProgram]:
        target = os.open("/proc/self/ns/net", os.O_RDONLY)
        _link(_load(kind, "mine", attach), target, attach)
        return _read()

    assert inside(read) == [_on("netns:self", "netns", name, "mine", "netns")]


@pytest.mark.parametrize(
    ("kind", "attach", "verdict"),
    [
        (ProgType.SK_MSG, Attach.SK_MSG_VERDICT, "msg_verdict"),
        (ProgType.SK_SKB, Attach.SK_SKB_STREAM_VERDICT, "stream_verdict"),
    ],
)
def test_programs_of_a_sockmap_are_read_back(
    inside: Inside, kind: ProgType, attach: Attach, verdict: str
) -> None:
    def read() -> list[AttachedBpfProgram]:
        target = bpf_loader.map_create(bpf_loader.SOCKMAP, "trialboot_00123")
        bpf_loader.prog_attach(target, _load(kind, "redirect"), attach, flags=0)
        return _read()

    expected = _on("map:trialboot", "sockmap", verdict, "redirect", "sockmap")
    assert inside(read) == [expected]


def test_netfilter_programs_are_read_back(inside: Inside) -> None:
    def read() -> list[AttachedBpfProgram]:
        try:
            program = _load(ProgType.NETFILTER, "my_filter", Attach.NETFILTER)
            bpf_loader.netfilter_link(program, socket.AF_INET6, 3, 100)
        except OSError as error:
            if error.errno not in {errno.EINVAL, errno.EOPNOTSUPP, errno.EAFNOSUPPORT}:
                raise
            pytest.skip(f"this kernel has no netfilter programs: {error.strerror}")
        return [one for one in _read() if one.program == "my_filter"]

    assert inside(read) == [
        _on("netns:self", "netfilter", "ipv6/output", "my_filter", "netfilter")
    ]


def test_both_netkit_programs_are_read_back_on_primary_device(inside: Inside) -> None:
    def read() -> list[AttachedBpfProgram]:
        try:
            sh("ip link add nk0 type netkit")
        except AssertionError as error:
            pytest.skip(f"this kernel has no netkit: {str(error).splitlines()[0]}")
        index = socket.if_nametoindex("nk0")
        _link(_load(ProgType.SCHED_CLS, "primary"), index, Attach.NETKIT_PRIMARY)
        _link(_load(ProgType.SCHED_CLS, "peer"), index, Attach.NETKIT_PEER)
        return _read()

    assert inside(read) == [
        _on("dev:nk0", "skb", "egress", "primary", "netkit"),
        _on("dev:nk0", "skb", "ingress", "peer", "netkit"),
    ]


def test_bpf_programs_maps_links_and_bpffs_paths_are_listed(inside: Inside) -> None:
    def read() -> BpfObjects | Unknown:
        own_sysfs()
        sh(_PAIR + "mkdir -p /sys/fs/bpf/cilium/endpoints/123")
        program = _load(ProgType.SCHED_CLS, "trialboot_test")
        bpf_loader.obj_pin(program, Path("/sys/fs/bpf/cilium/endpoints/123/prog"))
        _map = bpf_loader.map_create(bpf_loader.SOCKMAP, "trialboot_00123")
        _link(program, socket.if_nametoindex("eth0"), Attach.TCX_INGRESS)
        return read_bpf_objects(_HOST)

    objects = inside(read)
    assert isinstance(objects, BpfObjects), objects
    assert objects.programs >= 1
    assert 1 <= len(objects.largest) <= 10
    assert dict(objects.maps)["trialboot"] == 1
    assert dict(objects.links)["tcx"] >= 1
    assert "/sys/fs/bpf/cilium/endpoints/*/prog" in objects.pins


def test_host_without_attachments_gives_empty_result_not_unknown(inside: Inside) -> None:
    assert inside(_read) == []


def test_attachments_are_unknown_without_capabilities(inside: Inside) -> None:
    def read() -> tuple[AttachedBpfProgram, ...] | Unknown:
        _read()  # imports pyroute2 while its files can still be read
        os.setresuid(65534, 65534, 65534)
        return read_bpf_attachments(_HOST)

    found = inside(read)
    assert isinstance(found, Unknown)
    assert found.why.endswith("needs CAP_NET_ADMIN and CAP_SYS_ADMIN")


def test_reading_attachments_leaks_no_file_descriptors(inside: Inside) -> None:
    def read() -> tuple[int, int]:
        sh(_PAIR)
        _link(_load(ProgType.SCHED_CLS, "mine"), socket.if_nametoindex("eth0"), Attach.TCX_EGRESS)
        before = len(list(Path("/proc/self/fd").iterdir()))
        assert len(_read()) == 1
        return before, len(list(Path("/proc/self/fd").iterdir()))

    before, after = inside(read)
    assert before == after
