"""Reads which eBPF programs are attached where.

It queries each place where programs can be attached, then reads the programs' names. Ids never
leave this file, because a reboot renumbers them. Layouts: linux/{bpf,rtnetlink,pkt_cls}.h.
"""

import errno
import os
import struct
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final, NamedTuple

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.errors import HostError
from trialboot.core.sample.network_facts import AttachedBpfProgram
from trialboot.host.host import Host
from trialboot.host.kernel import bpf
from trialboot.host.network import netlink, rtnetlink

GET_QDISC: Final = 38
GET_FILTER: Final = 46

_PARENTS: Final = {"ingress": 0xFFFFFFF2, "egress": 0xFFFFFFF3}
# The old ingress qdisc ignores which parent is asked for: for egress it would show ingress again.
_DIRECTIONS: Final = {"clsact": ("ingress", "egress"), "ingress": ("ingress",)}
_TCX: Final = {46: "ingress", 47: "egress"}
_NETKIT: Final = {54: "egress", 55: "ingress"}  # primary, peer: as seen from the host's end
_NETNS: Final = {17: "flow_dissector", 36: "sk_lookup"}
_SOCKMAP: Final = {4: "stream_parser", 5: "stream_verdict", 7: "msg_verdict", 38: "skb_verdict"}
_SOCKMAPS: Final = (15, 18)  # BPF_MAP_TYPE_SOCKMAP, SOCKHASH
_NETFILTER_LINK: Final = 10
_NETFILTER_HOOKS: Final = ("prerouting", "input", "forward", "output", "postrouting")
_FAMILIES: Final = {2: "ipv4", 10: "ipv6"}
_BPF_ID: Final = 11  # TCA_BPF_ID
_CGROUP: Final = {
    0: "inet_ingress", 1: "inet_egress", 2: "inet_sock_create", 3: "sock_ops", 6: "device",
    8: "inet4_bind", 9: "inet6_bind", 10: "inet4_connect", 11: "inet6_connect",
    12: "inet4_post_bind", 13: "inet6_post_bind", 14: "udp4_sendmsg", 15: "udp6_sendmsg",
    18: "sysctl", 19: "udp4_recvmsg", 20: "udp6_recvmsg", 21: "getsockopt", 22: "setsockopt",
    29: "inet4_getpeername", 30: "inet6_getpeername", 31: "inet4_getsockname",
    32: "inet6_getsockname", 34: "inet_sock_release", 43: "lsm_cgroup",
    49: "unix_connect", 50: "unix_sendmsg", 51: "unix_recvmsg", 52: "unix_getpeername",
    53: "unix_getsockname",
}  # fmt: skip


class _AttachPoint(NamedTuple):
    """A place to query, and the attach types that it accepts, by number."""

    name: str
    hook: str
    via: str
    kinds: dict[int, str]
    refusals: tuple[int, ...] = ()
    """Errors that mean that this one place accepts no such program."""


_ROOT_CGROUP: Final = _AttachPoint("cgroup:root", "cgroup", "cgroup", _CGROUP)
_OWN_NETNS: Final = _AttachPoint("netns:self", "netns", "netns", _NETNS)
# The pod's end of a netkit pair can only be queried through the host's end (EACCES); a single
# device has no pair (EOPNOTSUPP). netkit_dev_fetch() in drivers/net/netkit.c.
_NO_PRIMARY: Final = (errno.EACCES, errno.EOPNOTSUPP)
# A map with one kind of verdict accepts no other. sock_map_prog_lookup() in net/core/sock_map.c.
_NO_SUCH_VERDICT: Final = (errno.EBUSY, errno.EOPNOTSUPP)


class _AttachedProgramId(NamedTuple):
    """A program at a place, by its id."""

    place: str
    hook: str
    direction: str
    via: str
    program: int
    label: str = ""  # name of the tc filter


@dataclass(frozen=True, slots=True)
class _KernelAccess:
    """The functions that call the kernel, and the attach types that it does not know."""

    syscall: bpf.Syscall
    exchange: netlink.Netlink
    sleep: Callable[[float], None]
    unknown: set[int] = field(default_factory=set)


def read_bpf_attachments(
    host: Host,
    *,
    syscall: bpf.Syscall = bpf.bpf,
    exchange: netlink.Netlink = netlink.send_and_receive,
    cgroup: str | None = None,  # a folder of cgroup2 to read instead of its root
) -> tuple[AttachedBpfProgram, ...] | Unknown:
    """Read every program attached to links, root cgroup, network namespace, netfilter, sockmaps.

    Sockmaps and netfilter links are those of the whole host: bpf(2) does not show to which network
    namespace they belong.
    """
    kernel = _KernelAccess(syscall, exchange, host.sleep)
    try:
        root = cgroup or parse_cgroup_root(host.read_text("/proc/self/mountinfo"))
        attached = (
            *_find_programs_on_interfaces(kernel),
            # Nothing can be attached to a tree that is not mounted.
            *(_query_programs_at_path(kernel, host.path(root), _ROOT_CGROUP) if root else ()),
            *_query_programs_at_path(kernel, host.path("/proc/self/ns/net"), _OWN_NETNS),
            *_find_programs_in_netfilter(kernel),
            *_find_programs_in_sockmaps(kernel),
        )
        return tuple(sorted(set(_resolve_program_names(syscall, attached))))
    except HostError as error:
        return Unknown(str(error))
    except OSError as error:
        why = ": ".join(str(part) for part in (error.filename, error.strerror) if part)
        is_refused = isinstance(error, PermissionError)
        return Unknown(f"{why}; needs CAP_NET_ADMIN and CAP_SYS_ADMIN" if is_refused else why)


def parse_tc_bpf_filter(body: bytes) -> tuple[int, str] | None:
    """Return program id and filter name in one RTM_NEWTFILTER message; None if it has no eBPF."""
    message = netlink.parse_attributes(body, 20)
    if netlink.decode_c_string(message.get(1, b"")) != "bpf":
        return None
    options = netlink.parse_attributes(message.get(2, b""))
    if _BPF_ID not in options:  # the row of a priority has no options, classic BPF has no id
        return None
    return netlink.unpack_leading_integers("=I", options[_BPF_ID])[0], netlink.decode_c_string(
        options.get(7, b"")
    )


def parse_cgroup_root(mountinfo: str) -> str | None:
    """Return where the root of the cgroup2 tree is mounted (proc_pid_mountinfo(5)), or None.

    There is only one such tree. CNIs mount it again for themselves (/run/cilium/cgroupv2,
    /run/calico/cgroup), with the same root and programs, so one mount is enough.
    Raises `HostError` if only a part of the tree is visible, as in a container.
    """
    lines = (line.partition(" - ") for line in mountinfo.splitlines())
    mounts = [place.split() for place, _, kind in lines if kind.startswith("cgroup2 ")]
    for mount in mounts:
        if mount[3] == "/":
            return mount[4]
    if mounts:
        raise HostError(f"the root of the cgroup tree is not seen here: {mounts[0][4]} is no root")
    return None


def parse_netfilter_link(info: bytes) -> tuple[int, str] | None:
    """Return program id and hook of a netfilter link (struct bpf_link_info); None for others."""
    kind, program, family, hook = struct.unpack_from("=I4xI4xII", info)
    if kind != _NETFILTER_LINK:
        return None
    name = _NETFILTER_HOOKS[hook] if hook < len(_NETFILTER_HOOKS) else hook
    return program, f"{_FAMILIES.get(family, family)}/{name}"


def _find_programs_on_interfaces(kernel: _KernelAccess) -> Iterator[_AttachedProgramId]:
    places = {}
    for link in rtnetlink.read_links(kernel.exchange, kernel.sleep):
        place = places[link.number] = f"dev:{link.name}"
        yield from (_AttachedProgramId(place, "xdp", "", "xdp", id_) for id_ in link.xdp)
        yield from _query_attach_point(
            kernel, link.number, _AttachPoint(place, "skb", "tcx", _TCX)
        )
        if link.kind == "netkit":
            netkit = _AttachPoint(place, "skb", "netkit", _NETKIT, _NO_PRIMARY)
            yield from _query_attach_point(kernel, link.number, netkit)
    for qdisc in netlink.request_dump(kernel.exchange, GET_QDISC, bytes(20), kernel.sleep):
        (number,) = netlink.unpack_leading_integers("=4xi", qdisc)
        kind = netlink.decode_c_string(netlink.parse_attributes(qdisc, 20).get(1, b""))
        for direction in _DIRECTIONS.get(kind, ()) if number in places else ():
            for program, label in _read_tc_bpf_filters(kernel, number, _PARENTS[direction]):
                yield _AttachedProgramId(places[number], "skb", direction, "tc", program, label)


def _read_tc_bpf_filters(
    kernel: _KernelAccess, number: int, parent: int
) -> Iterator[tuple[int, str]]:
    body = struct.pack("=BxHiIII", 0, 0, number, 0, parent, 0)
    try:
        bodies = netlink.request_dump(kernel.exchange, GET_FILTER, body, kernel.sleep)
    except OSError as error:
        if error.errno not in (*bpf.NO_SUCH_PLACE, errno.EINVAL):  # EINVAL: the qdisc went away
            raise
        return
    yield from filter(None, map(parse_tc_bpf_filter, bodies))


def _find_programs_in_netfilter(kernel: _KernelAccess) -> Iterator[_AttachedProgramId]:
    for id_ in bpf.iter_object_ids(kernel.syscall, bpf.LINKS):
        info = bpf.read_object_info_by_id(kernel.syscall, bpf.LINKS, id_)
        link = parse_netfilter_link(info) if info else None
        if link:
            program, hook = link
            yield _AttachedProgramId("netns:self", "netfilter", hook, "netfilter", program)


def _find_programs_in_sockmaps(kernel: _KernelAccess) -> Iterator[_AttachedProgramId]:
    for id_ in bpf.iter_object_ids(kernel.syscall, bpf.MAPS):
        info = bpf.read_object_info_by_id(kernel.syscall, bpf.MAPS, id_)
        if info and struct.unpack_from("=I", info)[0] in _SOCKMAPS:
            name = f"map:{bpf.read_map_name_without_numeric_suffix(info)}"
            place = _AttachPoint(name, "sockmap", "sockmap", _SOCKMAP, _NO_SUCH_VERDICT)
            yield from _query_programs_and_close_fd(
                kernel, bpf.open_bpf_object_by_id(kernel.syscall, bpf.MAPS, id_), place
            )


def _query_programs_at_path(
    kernel: _KernelAccess, path: Path, place: _AttachPoint
) -> list[_AttachedProgramId]:
    return _query_programs_and_close_fd(kernel, os.open(path, os.O_RDONLY | os.O_CLOEXEC), place)


def _query_programs_and_close_fd(
    kernel: _KernelAccess, descriptor: int | None, place: _AttachPoint
) -> list[_AttachedProgramId]:
    if descriptor is None:  # it went away meanwhile
        return []
    try:
        return list(_query_attach_point(kernel, descriptor, place))
    finally:
        os.close(descriptor)


def _query_attach_point(
    kernel: _KernelAccess, target: int, place: _AttachPoint
) -> Iterator[_AttachedProgramId]:
    for kind, direction in place.kinds.items():
        if kind in kernel.unknown:
            continue
        try:
            programs = bpf.query_attached_programs(kernel.syscall, target, kind)
        except OSError as error:
            if error.errno == errno.EINVAL:  # this kernel is older than the type: no place has it
                kernel.unknown.add(kind)
            elif error.errno not in place.refusals:
                raise
            continue
        for id_ in programs:
            yield _AttachedProgramId(place.name, place.hook, direction, place.via, id_)


def _resolve_program_names(
    syscall: bpf.Syscall, attached: tuple[_AttachedProgramId, ...]
) -> Iterator[AttachedBpfProgram]:
    programs = {each.program for each in attached}
    infos = {id_: bpf.read_object_info_by_id(syscall, bpf.PROGRAMS, id_) for id_ in programs}
    names = {id_: bpf.program_name(info) for id_, info in infos.items() if info}
    for place, hook, direction, via, id_, label in attached:
        if id_ in names:
            program = label if "[" in label else names[id_] or label
            yield AttachedBpfProgram(
                place=place, hook=hook, direction=direction, program=program, via=via
            )
