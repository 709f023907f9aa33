"""Nodes on which all is up and nothing answers: whose fault is it?

The gateway is the node's own matter. An API server may be down itself, and with it whatever the
CNI's agents wait for.
"""

from dataclasses import replace

import pytest

from tests.unit.core.checks.node_changes import (
    ITS_LINK,
    NO_CILIUM,
    PASSING,
    REMOTE_FLANNEL,
    renamed,
)
from tests.unit.core.checks.nodes import (
    CILIUM,
    CILIUM_NEVER_STARTED,
    FLANNEL,
    KUBE_ROUTER,
    VETH,
    Node,
    link,
    nic,
    route,
    rule,
    with_lxc,
)
from tests.unit.core.checks.samples import NETWORK, baseline, observation
from tests.unit.core.checks.stories import Story, expected, same, told, unsure, worse
from trialboot.core.baseline.host_items import HostMount
from trialboot.core.basic_host_facts import ApiServerContact, Unknown
from trialboot.core.checks.network.active_proof import ProofResult, judge_each_traffic_kind
from trialboot.core.checks.network.gateway_and_api_server import (
    check_api_server,
    excuse_control_plane_outage,
    mark_if_cause_may_be_external,
    mark_ping_loss_as_clear_failure,
)
from trialboot.core.checks.network.pings import FAMILIES, Ping, PingGroup, update_ping_baseline
from trialboot.core.sample.network_facts import Gateway, Unit, UnitState
from trialboot.core.status_enums import Outcome
from trialboot.core.verdict import Check, CheckAnswer, Verdict

SILENT = ApiServerContact(address="https://10.0.0.9:6443", answered=False)
ANSWERED = replace(SILENT, answered=True)
OWN = replace(SILENT, is_own=True)
NO_ANSWER = "the API server https://10.0.0.9:6443 has not answered in this boot"


def test_damaged_api_server_record_gives_no_verdict() -> None:
    check = check_api_server(Unknown("not JSON"))
    assert (check.answer, check.reasons) == (
        CheckAnswer.NO_VERDICT,
        ("it is not known whether the API server has answered in this boot: not JSON",),
    )


WAITS = f"{NO_ANSWER}; what is missing may wait for it"
CUT_OFF = f"{NO_ANSWER}, it did just before the reboot"
DOWN = Unit(name="kubelet.service", state=UnitState.FAILED, restarts=0)
NO_GATEWAY = "gateway 10.0.0.1 does not answer on eth0, it did before"


def silent(node: Node, link: str = "eth0") -> Node:
    """Show a node whose gateway gives no answer."""
    return replace(node, gateways=(Gateway(link=link, address="10.0.0.1", answers=False),))


def unasked(node: Node) -> Node:
    """Show a node of which nobody has sent anything to the gateway."""
    return replace(node, gateways=())


# flanneld runs and asks etcd for its subnet: it has made nothing yet, and there are no pods.
WAITING = replace(FLANNEL.without_link("flannel.1", "cni0").less("links", "veth*"), tunnels=())
NOT_MADE = (*REMOTE_FLANNEL, "no entry of the forwarding table of flannel.1 is left, 2 before")
NO_PODS = (
    f"link cni0 (bridge) is gone or has no carrier {PASSING}",
    f"route 10.244.1.0/24 dev cni0 table 254 is gone {ITS_LINK}",
)
REFUSED = "BPF program is too large"
TWO_ROUTERS = CILIUM.plus(gateways=(Gateway(link="eth0", address="10.0.0.2", answers=True),))
BOTH_FAMILIES = CILIUM.plus(gateways=(Gateway(link="eth0", address="fe80::9", answers=True),))
OF_THE_NODE = {
    "bond": "bond0", "team": "team0", "vlan": "eth0.7", "macvlan": "macvlan0", "ipvlan": "ipvl0"
}  # fmt: skip
"""Kinds of devices that lead to the node's own networks, and a name for each."""
BRIDGED = CILIUM.plus(links=(link("br0", "bridge"), replace(nic("eth1", 2), master="br0")))


def quiet(node: Node, *addresses: str) -> Node:
    """Show a node on which these gateways do not answer."""
    return node.mapped("gateways", lambda g: replace(g, answers=g.address not in addresses))


STORIES: dict[str, Story] = {
    # --- the gateway
    "all is up, and no packet arrives": worse(CILIUM, silent(CILIUM), NO_GATEWAY),
    "no packet arrives, and so the API server is silent": worse(
        CILIUM, silent(CILIUM), NO_GATEWAY, api=SILENT
    ),
    "nobody has asked the gateway": same(CILIUM, unasked(CILIUM)),
    "the gateway never answered": same(silent(CILIUM), silent(CILIUM)),
    "what the kernel knows of the gateway cannot be read": unsure(
        CILIUM, replace(CILIUM, gateways=Unknown("EPERM")), "gateways: EPERM"
    ),
    "one of two gateways is silent": same(TWO_ROUTERS, quiet(TWO_ROUTERS, "10.0.0.1")),
    "both gateways are silent": worse(
        TWO_ROUTERS,
        quiet(TWO_ROUTERS, "10.0.0.1", "10.0.0.2"),
        "gateway 10.0.0.1 and 10.0.0.2 does not answer on eth0, it did before",
    ),
    "only the gateway of IPv6 is silent": worse(
        BOTH_FAMILIES,
        quiet(BOTH_FAMILIES, "fe80::9"),
        "gateway fe80::9 does not answer on eth0, it did before",
    ),
    "nobody had asked the gateway, and what the kernel knows of it cannot be read": same(
        unasked(CILIUM), replace(CILIUM, gateways=Unknown("EPERM"))
    ),
    # --- the API server
    "only the API server is silent": unsure(CILIUM, CILIUM, NO_ANSWER, api=SILENT),
    "cut off from an API server that answered just before the reboot": worse(
        CILIUM, CILIUM, CUT_OFF, api=SILENT, answered_before=True, elsewhere=True
    ),
    "the API server answers as it did before the reboot": same(
        CILIUM, CILIUM, api=ANSWERED, answered_before=True
    ),
    "cut off, which explains what the CNI has not made": worse(
        CILIUM,
        CILIUM_NEVER_STARTED,
        CUT_OFF,
        *NO_CILIUM,
        api=SILENT,
        answered_before=True,
        elsewhere=True,
    ),
    "cut off, and the gateway is silent too": worse(
        CILIUM, silent(CILIUM), NO_GATEWAY, CUT_OFF, api=SILENT, answered_before=True
    ),
    "a dead card is the first reason, and does not wait for the deadline": worse(
        CILIUM,
        CILIUM_NEVER_STARTED.changed("links", "eth0", carrier=False),
        "link eth0 (device) is gone or has no carrier",
        *(reason for reason in NO_CILIUM if reason.startswith("link")),
        CUT_OFF,
        *(reason for reason in NO_CILIUM if not reason.startswith("link")),
        at=130,
        api=SILENT,
        answered_before=True,
    ),
    "a card that takes a minute and a half is no fault": same(
        CILIUM, *[CILIUM.changed("links", "eth0", carrier=False)] * 5, CILIUM, at=570
    ),
    "the API server answers": same(CILIUM, CILIUM, api=ANSWERED),
    "flannel waits for its subnet": unsure(
        FLANNEL, WAITING, WAITS, *NOT_MADE, notes=NO_PODS, api=SILENT
    ),
    "flannel has no subnet although the API server answers": worse(
        FLANNEL, WAITING, *NOT_MADE, notes=NO_PODS, api=ANSWERED
    ),
    "flannel waits for an API server on this node": worse(
        FLANNEL, WAITING, *NOT_MADE, notes=NO_PODS, api=OWN, elsewhere=True
    ),
    "Cilium waits for the API server": unsure(
        CILIUM, CILIUM_NEVER_STARTED, WAITS, *NO_CILIUM, api=SILENT
    ),
    "Cilium waits for the API server, and the network device has another name": unsure(
        CILIUM,
        renamed(CILIUM_NEVER_STARTED, "eth0", "enp1s0"),
        WAITS,
        *(reason.replace("eth0", "enp1s0") for reason in NO_CILIUM),
        notes=("link eth0 is now enp1s0",),
        api=SILENT,
    ),
    "Cilium was refused, and the API server is silent": worse(
        CILIUM,
        CILIUM_NEVER_STARTED.with_agent(refusals=(REFUSED,)),
        f"the kernel refused cilium-agent: ⟦{REFUSED}⟧",
        *NO_CILIUM,
        at=60,
        notes=(f"cilium-agent once said: ⟦{REFUSED}⟧",),
        api=SILENT,
    ),
    "flannel was refused, kube-proxy was not, and the API server is silent": worse(
        FLANNEL,
        WAITING.with_agent("flanneld", refusals=(REFUSED,)),
        *NOT_MADE,
        notes=(*NO_PODS, f"flanneld once said: ⟦{REFUSED}⟧"),
        api=SILENT,
    ),
    "nothing at all of Cilium is on a drained node while the API server is silent": unsure(
        with_lxc(CILIUM, ()),
        CILIUM_NEVER_STARTED.with_agent(age=0.0),
        WAITS,
        "cilium-agent does not run, it did before",
        *NO_CILIUM,
        api=SILENT,
    ),
    "kube-router waits for the API server": unsure(
        KUBE_ROUTER,
        KUBE_ROUTER.without_link("kube-bridge", "tun-1000006", "kube-dummy-if", *VETH)
        .less("routes", "* proto 17")
        .less("rules", "*lookup 77"),
        WAITS,
        "link kube-dummy-if (dummy) is gone or has no carrier",
        "no IPv4 route of protocol 17 is left, 2 before",
        "rule from 10.244.1.0/24 lookup 77 is gone",
        notes=(
            f"link kube-bridge (bridge) is gone or has no carrier {PASSING}",
            f"link tun-1000006 (ipip) is gone or has no carrier {PASSING}",
            f"route 10.244.1.0/24 dev kube-bridge table 254 is gone {ITS_LINK}",
        ),
        api=SILENT,
    ),
    "a card is lost, and so the API server is silent": worse(
        CILIUM.with_card(nic("eth1", 2)),
        CILIUM,
        "link eth1 (device) is gone or has no carrier",
        api=SILENT,
    ),
    **{
        f"the kernel has no {kind}, and so the API server is silent": worse(
            CILIUM.plus(links=(link(name, kind),)),
            CILIUM,
            f"link {name} ({kind}) is gone or has no carrier",
            api=SILENT,
        )
        for kind, name in OF_THE_NODE.items()
    },
    "the node's bridge has no carrier, and so the API server is silent": worse(
        BRIDGED,
        BRIDGED.mapped("links", lambda x: replace(x, carrier=x.name != "br0")),
        "link br0 (bridge) is gone or has no carrier",
        api=SILENT,
    ),
    "the route to the API server is lost": worse(
        CILIUM.plus(routes=(route("10.1.0.0/16", gateway="10.0.0.9"),)),
        CILIUM,
        "route 10.1.0.0/16 via 10.0.0.9 dev eth0 table 254 is gone",
        api=SILENT,
    ),
    "the rule is lost by which the node reaches the API server": worse(
        CILIUM.plus(rules=(rule(100, source="10.0.0.0/24"),)),
        CILIUM,
        "rule from 10.0.0.0/24 lookup 100 is gone",
        api=SILENT,
    ),
    "a service of the operator does not run while the API server is silent": worse(
        CILIUM, replace(CILIUM, units=(DOWN,)), "kubelet.service is failed", api=SILENT
    ),
}


@pytest.mark.parametrize("story", STORIES.values(), ids=STORIES)
def test_unreachable_gateway_or_api_server_gets_expected_verdict(story: Story) -> None:
    assert told(story) == expected(story)


def test_api_outage_explains_the_loss_of_all_pings() -> None:
    pings = tuple(
        Ping(group=group, family=family, names=(name,), answered=False)
        for group in PingGroup
        for family in FAMILIES
        for name in ("one", "another")
    )
    before = update_ping_baseline([replace(ping, answered=True) for ping in pings], ())
    broken = tuple(judge_each_traffic_kind(ProofResult(pods=(), pings=pings), before))
    assert len(broken) == len(PingGroup) * len(FAMILIES)
    check = Check(name="proof", answer=CheckAnswer.FAIL, broken=broken)
    worse = Verdict(outcome=Outcome.WORSE, reasons=("silence",), checks=(check,))
    nothing = baseline(replace(NETWORK, links=(), routes=(), rules=(), attachments=(), sysctls=()))
    assert (
        excuse_control_plane_outage(worse, SILENT, nothing, observation()).outcome
        is Outcome.UNSURE
    )


OWN_PODS = "reach: own pods over IPv4"
DNS = "reach: cluster DNS over IPv4"
LOST = Check(name="proof", answer=CheckAnswer.FAIL, broken=(OWN_PODS,))
PASSES = Check(name="links", answer=CheckAnswer.PASS)
FAILS = Check(name="links", answer=CheckAnswer.FAIL)


@pytest.mark.parametrize(
    ("slow", "others", "clear"),
    [
        (LOST, (PASSES, replace(FAILS, waits=True)), (OWN_PODS,)),
        (LOST, (PASSES, FAILS), ()),
        (replace(LOST, answer=CheckAnswer.NO_VERDICT), (PASSES,), ()),
        (replace(LOST, name="operator"), (PASSES,), ()),
    ],
)
def test_packet_loss_is_clear_failure_only_if_no_other_check_fails(
    slow: Check, others: tuple[Check, ...], clear: tuple[str, ...]
) -> None:
    stops_work = slow.broken if slow is LOST else ()
    assert mark_ping_loss_as_clear_failure((slow,), others) == (
        replace(slow, clear=clear, is_proof=bool(clear), stops_work=stops_work),
    )


@pytest.mark.parametrize(
    ("subject", "elsewhere"),
    [(DNS, True), (OWN_PODS, False), ("mount: /nfs", True), ("mount: /data", False)],
)
def test_dns_and_remote_mount_failures_are_marked_as_external(
    subject: str, elsewhere: bool
) -> None:
    mounts = (
        HostMount(place="/data", file_system="xfs"),
        HostMount(place="/nfs", file_system="nfs4", is_remote=True),
    )
    verdict = Verdict(
        outcome=Outcome.WORSE, reasons=(), checks=(replace(LOST, broken=(subject,)),)
    )
    marked = mark_if_cause_may_be_external(
        verdict, None, replace(baseline(), mounts=mounts), observation()
    )
    assert marked == replace(verdict, elsewhere=elsewhere)
