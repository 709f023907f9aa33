"""What is learned, line by line; what the operator may say of it; which moment is no model."""

from dataclasses import replace
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from tests.unit.core.checks.nodes import (
    ALL,
    CALICO,
    CALICO_EBPF,
    CILIUM,
    FLANNEL,
    LXC,
    PARTS,
    agent,
    cni,
    on,
    pod_links,
)
from tests.unit.core.checks.samples import INET, INET6
from tests.unit.core.checks.stories import learned_from
from trialboot.core.baseline.baseline import (
    FORMAT,
    Baseline,
    BaselineAmendments,
    BaselineCni,
    apply_amendments,
    baseline_lines_with_subjects,
    identify_cni_if_agents_stable,
    identify_running_cni,
    iter_baseline_items,
    learn_baseline,
    parse_baseline_line,
    renew_baseline,
)
from trialboot.core.baseline.line_patterns import line_matches_any_pattern
from trialboot.core.baseline.network_items import (
    BaselineItem,
    BaselineSysctl,
    NodeBpfProgram,
    NodeLink,
    NodeRoute,
)
from trialboot.core.baseline.network_summary import summarize_network
from trialboot.core.baseline.sysctls import learn_baseline_sysctls, rename_sysctl_interface
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.sample.network_facts import Cni

# --- what is learned --------------------------------------------------------------------------

KERNEL_RULES = [
    "rule: from all lookup 253",
    "rule: from all lookup 254",
    "rule: from all lookup 255",
]
OWN_ROUTES = ["route: 10.0.0.0/24 dev eth0 table 254"]
LEARNED: dict[str, list[str]] = {
    "cilium": [
        "role: cgroup:root|cgroup|inet4_connect|cil_sock4_connect",
        "role: cgroup:root|cgroup|udp4_sendmsg|cil_sock4_sendmsg",
        "role: dev:cilium_host|skb|egress|cil_from_host",
        "role: dev:cilium_host|skb|ingress|cil_to_host",
        "role: dev:cilium_net|skb|ingress|cil_to_host",
        "role: dev:cilium_vxlan|skb|egress|cil_to_overlay",
        "role: dev:cilium_vxlan|skb|ingress|cil_from_overlay",
        "role: dev:eth0|skb|egress|cil_to_netdev",
        "role: dev:eth0|skb|ingress|cil_from_netdev",
        "role: dev:lxc_health|skb|ingress|cil_from_container",
        "pods: lxc*|skb|ingress|cil_from_container: on 3",
        "link: cilium_host",
        "link: cilium_net",
        "link: cilium_vxlan",
        "link: eth0",
        "link: lo",
        "link: lxc_health",
        "pod macs: lxc*: random",
        *OWN_ROUTES,
        "route: 10.244.1.5/32 dev cilium_host table 254",
        "route: default via 10.0.0.1 dev eth0 table 254",
        "route: to this node's own pods dev cilium_host table 254",
        "remote routes: IPv4 protocol 2: 3",
        *KERNEL_RULES,
        "rule: from all fwmark 0x200/0xf00 lookup 2004",
        "sysctl: net.ipv4.conf.all.rp_filter = 0",
        "sysctl: net.ipv4.conf.cilium_host.rp_filter = 0",
        "sysctl: net.ipv4.conf.default.rp_filter = 0",
        "sysctl: net.ipv4.conf.eth0.rp_filter = 2",
        "sysctl: net.ipv4.conf.lxc*.rp_filter = 0",
        "sysctl: net.ipv4.ip_forward = 1",
        "sysctl: net.ipv6.conf.all.forwarding = 1",
        "gateway: IPv4 on eth0: answers",
        "agent: cilium-agent",
    ],
    "flannel": [
        "link: cni0",
        "link: eth0",
        "link: flannel.1",
        "link: lo",
        "pod macs: veth*: random",
        "pod bridges: veth*: on 2",
        *OWN_ROUTES,
        "route: 10.244.1.0/24 dev cni0 table 254",
        "route: default via 10.0.0.1 dev eth0 table 254",
        "remote routes: IPv4 protocol 3: 2",
        *KERNEL_RULES,
        "neighbours: flannel.1: 2",
        "tunnels: flannel.1: 2",
        "sysctl: net.bridge.bridge-nf-call-iptables = 1",
        "sysctl: net.ipv4.conf.all.rp_filter = 2",
        "sysctl: net.ipv4.ip_forward = 1",
        "gateway: IPv4 on eth0: answers",
        "agent: flanneld",
        "agent: kube-proxy",
    ],
    "aws": [
        "pods: eni*|skb|egress|handle_ingress: on 1",
        "pods: eni*|skb|ingress|handle_egress: on 1",
        "link: eth0",
        "link: eth1",
        "link: lo",
        "pod macs: eni*: set",
        *OWN_ROUTES,
        "route: default via 10.0.0.1 dev eth1 table 2",
        "route: default via 10.0.0.1 dev eth0 table 254",
        "pod routes: eni* IPv4: on 3",
        *KERNEL_RULES,
        "rule: from all fwmark 0x80/0x80 lookup 254",
        "pod rules: eni* IPv4: on 3",
        "sysctl: net.ipv4.conf.eth0.rp_filter = 2",
        "sysctl: net.ipv4.ip_forward = 1",
        "gateway: IPv4 on eth0: answers",
        "agent: aws-k8s-agent",
        "agent: kube-proxy",
    ],
}


@pytest.mark.parametrize("name", LEARNED)
def test_baseline_learned_from_healthy_node_has_expected_lines(name: str) -> None:
    assert [line for _, line in baseline_lines_with_subjects(learned_from(ALL[name]))] == LEARNED[
        name
    ]


@pytest.mark.parametrize("name", ALL)
def test_learned_baseline_is_independent_of_input_order(name: str) -> None:
    node = ALL[name].plus(links=pod_links(("azv0123456789a",)))
    turned: dict[str, Any] = {part: getattr(node, part)[::-1] for part in PARTS}
    assert learned_from(replace(node, **turned)) == learned_from(node)


def test_program_attached_twice_to_one_pod_is_counted_once() -> None:
    doubled = CILIUM.plus(attachments=(on(LXC[0], "ingress", "cil_from_contai", via="tcx"),))
    assert learned_from(doubled).pod_roles == learned_from(CILIUM).pod_roles


def test_renewed_baseline_keeps_promises_for_kinds_of_pods_that_are_absent_now() -> None:
    kept = renew_baseline(learned_from(CILIUM), learned_from(CALICO_EBPF))
    assert kept.pods == (("cali*", 2), ("lxc*", 3))
    assert {role.pods for role in kept.pod_roles} == {"cali*", "lxc*"}


def test_subject_of_baseline_line_omits_counts_and_values() -> None:
    named = dict(baseline_lines_with_subjects(learned_from(CILIUM)))
    assert named["pods: lxc*|skb|ingress|cil_from_container"].endswith(": on 3")
    assert named["sysctl: net.ipv4.ip_forward"].endswith(" = 1")
    assert named["agent: cilium-agent"] == "agent: cilium-agent"


def test_baseline_lists_differing_sysctl_values_or_mac_origins_on_one_line() -> None:
    mixed = learned_from(
        CALICO.with_sysctl("net.ipv4.conf.cali0a1b2c3d4e1.rp_filter", "0").mapped(
            "links", lambda x: replace(x, mac_origin="random") if x.name.endswith("e1") else x
        )
    )
    lines = [item.line for item in iter_baseline_items(mixed)]
    assert "sysctl: net.ipv4.conf.cali*.rp_filter = 0 or 1" in lines
    assert "pod macs: cali*: random, set" in lines


def test_unresponsive_gateway_is_recorded_as_silent_in_baseline() -> None:
    silent = CILIUM.changed("gateways", answers=False)
    lines = [item.line for item in iter_baseline_items(learned_from(silent))]
    assert [line for line in lines if "gateway:" in line] == ["gateway: IPv4 on eth0: silent"]


def test_how_ebpf_program_is_attached_is_stored_separately_from_its_role() -> None:
    ways = dict(learned_from(CILIUM).ways)
    assert ways["dev:eth0|skb|ingress|cil_from_netdev"] == "tc"
    assert ways["pod:lxc*|skb|ingress|cil_from_container"] == "tc"
    assert [str(p.role) for p in learned_from(CILIUM).pod_roles] == [
        "pod:lxc*|skb|ingress|cil_from_container"
    ]


def test_unreadable_network_parts_yield_no_baseline_lines() -> None:
    blind = summarize_network(
        replace(CILIUM, rules=Unknown("EPERM"), links=Unknown("EPERM")).network
    )
    kinds = {item.line.partition(":")[0] for item in iter_baseline_items(blind)}
    assert kinds == {"role", "pods", "route", "remote routes", "sysctl", "gateway"}


UNLEARNED = {
    "links": "links: EPERM",
    "routes": "routes: EPERM",
    "rules": "rules: EPERM",
    "addresses": "routes: addresses: EPERM",
    "attachments": "eBPF attachments: EPERM",
    "neighbours": "neighbours: EPERM",
    "sysctls": "sysctls: EPERM",
}


@pytest.mark.parametrize("part", UNLEARNED)
def test_no_baseline_is_learned_if_any_network_part_is_unreadable(part: str) -> None:
    blind: Any = replace(CILIUM, **{part: Unknown("EPERM")})  # type: ignore[arg-type]
    made = learn_baseline(blind.network, at="", boot="", kernel="")
    # Pods are told by the links: it is the first part that is missed.
    assert made == Unknown(UNLEARNED[part])


def test_baseline_learned_without_cni_has_no_agents() -> None:
    made = learn_baseline(CILIUM.network, at="", boot="", kernel="")
    assert isinstance(made, Baseline)
    assert (made.format, made.cni, made.modules) == (FORMAT, BaselineCni(), ())


# --- which CNI --------------------------------------------------------------------------------

EXPECTED: list[tuple[Cni, BaselineCni | Unknown]] = [
    (
        cni(
            "calico",
            agent("calico-node", "c:1", age=300.0, pod="u2"),
            agent("calico-node", "c:1", pod="u1"),
            agent("kube-proxy"),
        ),
        BaselineCni(
            refusals=(),
            plugins=("calico", "portmap"),
            digest="d1",
            agents=("calico-node", "kube-proxy"),
            images=(("calico-node", "c:1"),),
            pods=(("calico-node", "u1"), ("calico-node", "u2")),
        ),
    ),
    (
        Cni(configuration=None, agents=(agent("kube-proxy"), agent("kube-proxy"))),
        BaselineCni(refusals=(), agents=("kube-proxy",)),
    ),
    (
        Cni(configuration=Unknown("EPERM"), agents=()),
        BaselineCni(
            refusals=(),
        ),
    ),
    (Cni(configuration=None, agents=Unknown("EPERM")), Unknown("CNI agents: EPERM")),
    (
        cni("calico", agent("calico-node", age=299.9), agent("kube-proxy")),
        Unknown("calico-node has run for less than 5 minutes"),
    ),
    (
        cni("calico", agent("kube-proxy", age=1.0), agent("b", age=2.0), agent("b", age=3.0)),
        Unknown("b, kube-proxy have run for less than 5 minutes"),
    ),
]


@pytest.mark.parametrize(("there", "expected"), EXPECTED)
def test_cni_is_learned_only_after_agents_ran_five_minutes(
    there: Cni, expected: BaselineCni | Unknown
) -> None:
    assert identify_cni_if_agents_stable(there) == expected


def test_cni_is_identified_while_agent_is_still_starting() -> None:
    young = cni("calico", agent("calico-node", "c:1", age=1.0))
    assert identify_running_cni(young).images == (("calico-node", "c:1"),)
    blind = replace(young, agents=Unknown("EPERM"))
    assert identify_running_cni(blind) == BaselineCni(
        refusals=(), plugins=("calico", "portmap"), digest="d1"
    )


# --- what the operator may say ----------------------------------------------------------------


def route(destination: str, **more: Any) -> NodeRoute:
    made = NodeRoute(
        family=INET, destination=destination, table=254, link="eth0", gateway="", kind="unicast"
    )
    return replace(made, **more)


PARSED: list[tuple[str, BaselineItem]] = [
    (
        "role: dev:eth0|skb|ingress|cil_x",
        NodeBpfProgram(place="dev:eth0", hook="skb", direction="ingress", program="cil_x"),
    ),
    (
        "role: dev:eth0|xdp||x",
        NodeBpfProgram(place="dev:eth0", hook="xdp", direction="", program="x"),
    ),
    ("link: eth0", NodeLink(name="eth0", kind="")),
    ("route: 10.1.0.0/16 dev eth0", route("10.1.0.0/16")),
    (
        "route: default via 10.0.0.1 dev eth0 table 7",
        route("default", gateway="10.0.0.1", table=7),
    ),
    ("route: fd00::/64 dev eth0", route("fd00::/64", family=INET6)),
    ("route: default dev eth0 via fe80::1", route("default", gateway="fe80::1", family=INET6)),
    ("sysctl: net.ipv4.ip_forward = 1", BaselineSysctl(name="net.ipv4.ip_forward", values=("1",))),
]


@pytest.mark.parametrize(("line", "item"), PARSED)
def test_valid_baseline_line_added_by_operator_is_parsed(line: str, item: BaselineItem) -> None:
    assert parse_baseline_line(line) == item


REFUSED = [
    "",
    "eth0",
    "link:",
    "link: ",
    "link: a b",
    "role: x",
    "role: a|b|c",
    "role: a|b|c|d|e",
    "route: ",
    "route: 10.1.0.0/16",
    "route: 10.1.0.0/16 via 10.0.0.1",
    "route: 10.1.0.0/16 dev",
    "route: 10.1.0.0/16 dev eth0 table",
    "route: 10.1.0.0/16 dev eth0 table main",
    "route: 10.1.0.0/16 dev eth0 metric 3",
    "route: 10.1.0.0/16 dev eth0 dev eth1",
    "sysctl: net.ipv4.ip_forward",
    "sysctl: net.ipv4.ip_forward 1",
    "sysctl: net.ipv4.ip_forward is 1",
    "sysctl: net.ipv4.ip_forward =",
    "sysctl: net.ipv4.ip_local_port_range = 1 2",
    "rule: from all lookup 7",
    "pods: lxc*|skb|ingress|x",
    "agent: x",
]
FORMS = (
    "role: PLACE|HOOK|DIRECTION|PROGRAM, link: NAME, "
    "route: DESTINATION [via GATEWAY] dev LINK [table N], sysctl: NAME = VALUE"
)


@pytest.mark.parametrize("line", REFUSED)
def test_invalid_line_is_rejected_with_list_of_valid_forms(line: str) -> None:
    with pytest.raises(ValueError, match=r".") as error:
        parse_baseline_line(line)
    assert str(error.value) == f"«{line}» is none of: {FORMS}"


WORD = st.text("abz019.:/*?[!|]", min_size=1, max_size=8)
NAMES = st.text("abz019_", min_size=1, max_size=8)
ADDABLE = st.one_of(
    st.builds(NodeBpfProgram, place=NAMES, hook=NAMES, direction=NAMES, program=NAMES),
    st.builds(NodeLink, name=NAMES, kind=st.just("")),
    st.builds(
        NodeRoute,
        family=st.just(INET),
        destination=NAMES,
        table=st.integers(0, 1 << 32),
        link=NAMES,
        gateway=st.one_of(st.just(""), NAMES),
        kind=st.just("unicast"),
    ),
    st.builds(BaselineSysctl, name=NAMES, values=st.tuples(NAMES)),
)


@given(ADDABLE)
def test_printed_baseline_line_parses_to_same_item(item: BaselineItem) -> None:
    assert parse_baseline_line(item.line) == item


@given(st.text())
def test_arbitrary_line_parses_or_raises_only_value_error(line: str) -> None:
    try:
        item = parse_baseline_line(line)
    except ValueError as error:
        assert line in str(error)  # noqa: PT017  either is right
    else:
        assert item.subject


@given(WORD, st.lists(WORD).map(tuple))
def test_pattern_matching_never_raises_and_every_line_matches_itself(
    line: str, patterns: tuple[str, ...]
) -> None:
    assert line_matches_any_pattern(line, (*patterns, line))
    assert line_matches_any_pattern(line, ("*",))
    assert not line_matches_any_pattern(line, ())
    assert line_matches_any_pattern(line, patterns) in {True, False}


AMENDED: list[tuple[BaselineAmendments, set[str], set[str]]] = [
    (BaselineAmendments(), set(), set()),
    (BaselineAmendments(pin=("*",)), set(), set()),
    (
        BaselineAmendments(ignore=("link: *",)),
        {"link: cni0", "link: eth0", "link: flannel.1", "link: lo"},
        set(),
    ),
    (BaselineAmendments(ignore=("agent: kube-proxy",)), {"agent: kube-proxy"}, set()),
    (BaselineAmendments(ignore=("nothing: like this",)), set(), set()),
    (BaselineAmendments(add=("link: eth0",)), set(), set()),
    (
        BaselineAmendments(add=("link: eth5", "sysctl: net.ipv4.ip_forward = 0")),
        {"sysctl: net.ipv4.ip_forward = 1"},
        {"link: eth5", "sysctl: net.ipv4.ip_forward = 0"},
    ),
    (
        BaselineAmendments(add=("role: dev:eth0|skb|ingress|x", "route: 10.9.0.0/16 dev eth0")),
        set(),
        {"role: dev:eth0|skb|ingress|x", "route: 10.9.0.0/16 dev eth0 table 254"},
    ),
    (
        BaselineAmendments(ignore=("sysctl: *forward",), add=("sysctl: net.ipv4.ip_forward = 0",)),
        {"sysctl: net.ipv4.ip_forward = 1"},
        {"sysctl: net.ipv4.ip_forward = 0"},
    ),
]


@pytest.mark.parametrize(("amendments", "gone", "new"), AMENDED)
def test_amendments_add_and_remove_expected_baseline_lines(
    amendments: BaselineAmendments, gone: set[str], new: set[str]
) -> None:
    before = {line for _, line in baseline_lines_with_subjects(learned_from(FLANNEL))}
    after = {
        line
        for _, line in baseline_lines_with_subjects(
            apply_amendments(learned_from(FLANNEL), amendments)
        )
    }
    assert (before - after, after - before) == (gone, new)


def test_invalid_added_line_is_quoted_in_error() -> None:
    with pytest.raises(ValueError, match=r"^«mtu: 9000» is none of: role: "):
        apply_amendments(
            learned_from(FLANNEL), BaselineAmendments(add=("link: eth0", "mtu: 9000"))
        )


# --- sysctls by their interface ---------------------------------------------------------------

RENAMED = [
    ("net.ipv4.conf.eth0.rp_filter", "net.ipv4.conf.ens3.rp_filter"),
    ("net.ipv6.conf.eth0.forwarding", "net.ipv6.conf.ens3.forwarding"),
    ("net.ipv4.conf.eth1.rp_filter", "net.ipv4.conf.eth1.rp_filter"),
    ("net.ipv4.conf.lan/0.rp_filter", "net.ipv4.conf.lan/1.rp_filter"),
    ("net.ipv4.neigh.eth0.app_solicit", "net.ipv4.neigh.eth0.app_solicit"),
    ("net.ipv4.conf.eth0.a.b", "net.ipv4.conf.eth0.a.b"),
    ("net.ipv4.conf.eth0", "net.ipv4.conf.eth0"),
    ("net.ipv4.ip_forward", "net.ipv4.ip_forward"),
    ("", ""),
]


@pytest.mark.parametrize(("name", "after"), RENAMED)
def test_sysctl_name_follows_interface_rename(name: str, after: str) -> None:
    assert rename_sysctl_interface(name, {"eth0": "ens3", "lan.0": "lan.1", "": "wrong"}) == after


@given(st.text(), st.text())
def test_interface_rename_accepts_arbitrary_sysctl_names(name: str, other: str) -> None:
    assert rename_sysctl_interface(rename_sysctl_interface(name, {}), {}) == name
    assert isinstance(rename_sysctl_interface(name, {name: other}), str)
    assert learn_baseline_sysctls((), lambda _: None, frozenset()) == ()
