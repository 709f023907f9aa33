"""Which failures show that a node cannot do its work, and when that is certain."""

from dataclasses import replace

import pytest

from tests.unit.core.checks.cluster_views import (
    DNS,
    crashing,
    down,
    left_over,
    pod,
    pulling,
    refused,
    unready,
    view,
)
from tests.unit.core.checks.host_states import ROOT, SERVER, card, fstab, gpu, mirror, mounted
from tests.unit.core.checks.nodes import (
    CALICO,
    CILIUM,
    CILIUM_NEVER_STARTED,
    DEFAULT,
    FLANNEL,
    LXC,
    agent,
    sysctls,
    with_lxc,
)
from tests.unit.core.checks.samples import BIRD, link, on, route
from tests.unit.core.checks.stories import learned_from
from trialboot.core.baseline.baseline import (
    NO_AMENDMENTS,
    BaselineAmendments,
    learn_baseline,
    with_non_network_items,
)
from trialboot.core.basic_host_facts import ApiServerContact, Unknown
from trialboot.core.checks.compare_with_baseline import compare_with_baseline
from trialboot.core.checks.failed_work import (
    judge_if_work_fails,
    list_failed_network_work,
    list_failed_work,
    mark_broken_network_as_clear,
)
from trialboot.core.checks.network.agent_pods import has_cni_just_started
from trialboot.core.checks.network.gateway_and_api_server import (
    list_faults_local_to_node,
    list_subjects_awaiting_api_server,
    mark_ping_loss_as_clear_failure,
)
from trialboot.core.checks.pod_state import with_causes_of_back_offs
from trialboot.core.checks.verdict_from_samples import (
    SampledChecks,
    VerdictTimeLimits,
    extend_deadline_for_late_api_server,
    judge_samples,
)
from trialboot.core.sample.network_facts import INET6, NodeSample, Sysctl
from trialboot.core.status_enums import Outcome
from trialboot.core.verdict import (
    Check,
    CheckAnswer,
    Verdict,
    does_work_fail,
    has_boot_broken_node,
    has_own_loss,
    names_of_broken_items,
)

# --- which failures stop the work ---------------------------------------------------------------

WEB, DB = pod("web"), pod("db", "")
ROUTER = pod("router", in_host_network=True)
ROUTER = replace(ROUTER, containers=(replace(ROUTER.containers[0], name="kube-router"),))
NFS = mounted("/nfs", "nfs4", "server:/x")
HOST = replace(
    SERVER,
    mounts=(*SERVER.mounts, NFS, mounted("/boot")),
    boot_mounts=(*SERVER.boot_mounts, *fstab("/nfs"), *fstab("/boot")),
)
WELL = replace(FLANNEL, cluster=view(WEB, DB, ROUTER), host=HOST).with_cni(
    agents=(*FLANNEL.cni.agents, agent("kube-router", pod="uid-router"))
)
NO_ROUTER = WELL.with_cni(agents=FLANNEL.cni.agents)
NO_PROGRAM = down(WEB, "CrashLoopBackOff", 'exec: "web": executable file not found', "StartError")
DEFAULT6 = route("default", gateway="fe80::1", family=INET6)
ONLY_IPV6 = WELL.less("routes", "default *").plus(routes=(DEFAULT6,))
FORWARDS = WELL.plus(
    sysctls=sysctls(net__ipv4__conf__eth0__forwarding="1", net__ipv6__conf__all__forwarding="1")
)
DUAL_STACK = FORWARDS.plus(
    routes=(route("fd00:1::/64", gateway="fd00::6", family=INET6, protocol=BIRD),)
)


def with_pods(*pods, node=WELL):
    return replace(node, cluster=view(*pods, ROUTER))


def with_kubelet(name):
    return WELL.with_cni(agents=(*WELL.cni.agents, agent(name)))


def with_mounts(*mounts, **more):
    return replace(WELL, host=replace(HOST, mounts=mounts, **more))


def without_sandbox(one, **more):
    return replace(pulling(one), has_sandbox=False, **more)


def sample(node):
    return NodeSample(
        network=node.network, cni=node.cni, modules=(), cluster=node.cluster, host=node.host
    )


def compare(before, after, amendments=NO_AMENDMENTS, *, on_trial=True):
    baseline = learned_from(before)
    return compare_with_baseline(baseline, sample(after), amendments, on_trial=on_trial)[0]


def stopped_checks(checks):
    return {check.name for check in checks if list_failed_work(check)}


def beside(one, container):
    return replace(one, containers=(*one.containers, container))


WAITS = pulling(WEB).containers[0]
ALONE = WELL.without_link("flannel.1")
ON_VLAN = WELL.changed("routes", "default *", link="eth0.7").plus(
    links=(link("eth0.7", "vlan"),),
    sysctls=(Sysctl(name="net.ipv4.conf.eth0/7.forwarding", value="1"),),
)
IPV6_ON_LAN = FORWARDS.plus(
    routes=(
        route("fd00::/64", family=INET6),
        route("fd00:9::/64", gateway="fe80::1", family=INET6, protocol=9),
    )
)
IN_TABLE = (replace(DEFAULT, table=7),)
NO_DEFAULT = WELL.less("routes", "default *")
TO_PODS = CILIUM.plus(attachments=tuple(on(name, "egress", "cil_to_containe") for name in LXC))
BOOT, DATA = mounted("/boot"), mounted("/data")
STOPS = {
    "not Ready": (WELL, replace(WELL, cluster=replace(WELL.cluster, unready="no CNI")), "node"),
    "runtime refuses": (WELL, with_pods(refused(WEB), refused(DB)), "workloads"),
    "refuses the only pod": (WELL, with_pods(refused(replace(WEB, uid="new"))), "workloads"),
    "creates nothing": (
        WELL,
        with_pods(replace(down(WEB, "CreateContainerError"), has_sandbox=True)),
        "workloads",
    ),
    "beside a waiting one": (
        WELL,
        with_pods(beside(replace(down(WEB, "CreateContainerError"), has_sandbox=True), WAITS)),
        "workloads",
    ),
    "no sandbox": (WELL, with_pods(without_sandbox(WEB)), "workloads"),
    "deployed agent": (WELL, NO_ROUTER, "agents"),
    "agent of the host": (WELL, WELL.with_cni(agents=WELL.cni.agents[1:]), "agents"),
    "no kubelet": (with_kubelet("k3s-agent"), WELL, "agents"),
    "no default route": (WELL, WELL.less("routes", "default *"), "routes"),
    "only one for IPv6": (WELL.plus(routes=(DEFAULT6,)), ONLY_IPV6, "routes"),
    "none for IPv6 either": (ONLY_IPV6, WELL.less("routes", "default *"), "routes"),
    "a blackhole": (WELL, WELL.changed("routes", "default *", kind="blackhole"), "routes"),
    "one into the CNI": (
        CILIUM,
        CILIUM.changed("routes", "default *", link="cilium_host", table=2005),
        "routes",
    ),
    "no carrier": (WELL, WELL.changed("links", "eth0", carrier=False), "links"),
    "forwarding": (WELL, WELL.with_sysctl("net.ipv4.ip_forward", "0"), "sysctls"),
    "of the only node": (ALONE, ALONE.with_sysctl("net.ipv4.ip_forward", "0"), "sysctls"),
    "before any pod": (
        ALONE,
        ALONE.less("routes", "* dev cni0 *").with_sysctl("net.ipv4.ip_forward", "0"),
        "sysctls",
    ),
    "of a VLAN": (ON_VLAN, ON_VLAN.with_sysctl("*.eth0/7.forwarding", "0"), "sysctls"),
    "of Calico": (CALICO, CALICO.with_sysctl("net.ipv4.ip_forward", "0"), "sysctls"),
    "of Cilium": (CILIUM, CILIUM.with_sysctl("net.ipv4.ip_forward", "0"), "sysctls"),
    "of the uplink": (FORWARDS, FORWARDS.with_sysctl("*.eth0.forwarding", "0"), "sysctls"),
    "of IPv6": (DUAL_STACK, DUAL_STACK.with_sysctl("net.ipv6.*.forwarding", "0"), "sysctls"),
    "no program": (CILIUM, CILIUM_NEVER_STARTED, "roles"),
    "bare pods": (CILIUM, with_lxc(CILIUM, LXC, carried=1), "pods"),
    "local mount": (WELL, with_mounts(ROOT, NFS, BOOT), "mounts"),
    "read-only": (WELL, with_mounts(ROOT, NFS, BOOT, replace(DATA, is_read_only=True)), "mounts"),
    "root": (WELL, with_mounts(replace(ROOT, is_read_only=True), NFS, BOOT, DATA), "mounts"),
}
ONLY_DIFFERS = {
    "new gateway": (WELL, WELL.changed("routes", "default *", gateway="10.0.0.254")),
    "absent router": (WELL, WELL.changed("gateways", answers=False)),
    "absent IPv6 router": (WELL.plus(routes=(DEFAULT6,)), WELL),
    "new IPv6 gateway": (ONLY_IPV6, ONLY_IPV6.changed("routes", "default *", gateway="fe80::2")),
    "default of a table": (NO_DEFAULT.plus(routes=IN_TABLE), NO_DEFAULT),
    "IPv6 of the LAN": (IPV6_ON_LAN, IPV6_ON_LAN.with_sysctl("net.ipv6.*.forwarding", "0")),
    "one program of pods": (TO_PODS, CILIUM),
    "ended by a shutdown": (
        WELL,
        with_pods(without_sandbox(WEB, is_shut_down=True), without_sandbox(DB, has_volumes=True)),
    ),
    "absent registry": (
        WELL,
        with_pods(
            replace(
                pulling(WEB),
                has_sandbox=False,
                containers=(replace(WAITS, trouble="ErrImagePull"),),
            ),
            without_sandbox(DB, has_volumes=True),
        ),
    ),
    "read-only server": (WELL, with_mounts(ROOT, DATA, BOOT, replace(NFS, is_read_only=True))),
    "another uplink": (
        WELL,
        WELL.without_link("eth0").plus(
            links=(link("bond0", "bond"),), routes=(replace(DEFAULT, link="bond0"),)
        ),
    ),
    "removed tunnel": (WELL.with_card(link("vx-dc2", "vxlan")), WELL),
    "no overlay": (WELL, WELL.without_link("flannel.1")),
    "IPv6 of no pod": (FORWARDS, FORWARDS.with_sysctl("net.ipv6.*.forwarding", "0")),
    "still forwarding": (WELL, WELL.with_sysctl("net.ipv4.ip_forward", "2")),
    "no more dual stack": (DUAL_STACK, FORWARDS.with_sysctl("net.ipv6.*.forwarding", "0")),
    "agent becomes server": (with_kubelet("k3s-agent"), with_kubelet("k3s-server")),
    "no socket programs": (CILIUM, CILIUM.less("attachments", "* cil_sock4*")),
    "one bad image": (WELL, with_pods(NO_PROGRAM, DB)),
    "the only pod's image": (WELL, with_pods(replace(NO_PROGRAM, has_sandbox=True))),
    "one refused pod": (WELL, with_pods(refused(WEB), DB)),
    "crashes": (WELL, with_pods(crashing(WEB), crashing(DB))),
    "no process of CRI-O": (
        WELL,
        with_pods(beside(down(WEB, "CrashLoopBackOff", last_end="OOMKilled"), WAITS)),
    ),
    "slow pulls": (WELL, with_pods(pulling(WEB), pulling(DB))),
    "absent file server": (WELL, with_pods(without_sandbox(DB, has_volumes=True))),
    "agent's registry": (
        WELL,
        replace(
            NO_ROUTER,
            cluster=view(
                WEB,
                replace(
                    unready(ROUTER),
                    containers=(replace(ROUTER.containers[0], age=None, trouble="ErrImagePull"),),
                ),
            ),
        ),
    ),
    "remote mount": (WELL, with_mounts(ROOT, DATA, BOOT)),
    "/boot without fstab": (WELL, with_mounts(ROOT, NFS, DATA, boot_mounts=SERVER.boot_mounts)),
    "driver": (WELL, replace(WELL, host=replace(HOST, devices=(card(), card(port=1), gpu(""))))),
    "disk": (WELL, replace(WELL, host=replace(HOST, raids=(mirror("sda1"),)))),
}


@pytest.mark.parametrize(("before", "after", "check"), STOPS.values(), ids=STOPS)
def test_failure_stops_the_work_for_a_cause_on_the_node(before, after, check):
    checks = compare(before, after)
    assert stopped_checks(checks) == {check}
    own = list_faults_local_to_node(checks, None, learned_from(before), sample(after))
    assert own >= set().union(*map(list_failed_work, checks))


@pytest.mark.parametrize(("before", "after"), ONLY_DIFFERS.values(), ids=ONLY_DIFFERS)
def test_difference_fails_a_trial_but_stops_no_work(before, after):
    checks = compare(before, after)
    assert names_of_broken_items(checks)
    assert not stopped_checks(checks)


@pytest.mark.parametrize(
    "case", ["absent router", "one bad image", "absent file server", "remote mount"]
)
def test_outage_that_other_nodes_share_lies_elsewhere(case):
    before, after = ONLY_DIFFERS[case]
    checks = compare(before, after)
    assert not list_faults_local_to_node(checks, None, learned_from(before), sample(after))
    assert not any(check.is_proof for check in checks)


def test_silent_gateway_is_the_nodes_own_fault_if_nothing_shows_that_the_uplink_works():
    after = replace(ONLY_DIFFERS["absent router"][1], cluster=Unknown("no answer"))
    own = list_faults_local_to_node(compare(WELL, after), None, learned_from(WELL), sample(after))
    assert own == {"gateway: IPv4 on eth0"}


def test_only_the_lines_that_stop_the_work_are_named():
    pinned = BaselineAmendments(pin=("role: *", "mount: *"))
    for before, after, named in (
        (WELL, replace(WELL, routes=()), "route: default"),
        (
            CILIUM.plus(attachments=(on("eth0", "egress", "shaper"),)),
            replace(CILIUM, attachments=()),
            "|cil_",
        ),
    ):
        work = set().union(*map(list_failed_work, compare(before, after, pinned)))
        assert {named in subject for subject in work} == {True}
    wanted = with_mounts(
        ROOT, NFS, BOOT, replace(DATA, is_read_only=True), boot_mounts=fstab("/data", "ro")
    )
    checks = compare(WELL, wanted, pinned)
    assert (names_of_broken_items(checks), stopped_checks(checks)) == ({"mount: /data"}, set())


def test_runtime_that_starts_nothing_also_fails_a_running_node():
    checks = compare(*STOPS["runtime refuses"][:2], on_trial=False)
    assert stopped_checks(checks) == {"workloads"}
    assert not names_of_broken_items(compare(*ONLY_DIFFERS["one refused pod"], on_trial=False))


ONE_PEER = WELL.less("routes", "10.244.3.0/24 *")
NO_PEER = WELL.less("routes", "* dev flannel.1 *")


@pytest.mark.parametrize(
    ("after", "dns_nodes", "is_dns_here", "fails"),
    [
        (NO_PEER, ("b",), False, True),
        (NO_PEER, ("a", "b"), True, True),
        (NO_PEER, ("a", "a"), True, False),
        (NO_PEER, ("",), False, False),
        (ONE_PEER.changed("routes", "* dev flannel.1 *", protocol=BIRD), ("b",), False, False),
    ],
)
def test_route_to_the_only_peer_is_owed_while_that_is_up(after, dns_nodes, is_dns_here, fails):
    dns = replace(DNS, backends=tuple(replace(DNS.backends[0], node=x) for x in dns_nodes))
    cluster = replace(view(WEB, replace(DB, is_dns=is_dns_here), ROUTER), dns_service=dns)
    checks = compare(ONE_PEER, replace(after, cluster=cluster), on_trial=False)
    assert (bool(names_of_broken_items(checks)), stopped_checks(checks)) == (fails, set())


@pytest.mark.parametrize("cluster", [Unknown("away"), replace(WELL.cluster, dns_service=None)])
def test_only_peer_may_have_left_if_no_dns_pod_is_known(cluster):
    checks = compare(ONE_PEER, replace(NO_PEER, cluster=cluster), on_trial=False)
    assert not names_of_broken_items(checks)


BY_NAME = with_pods(pod("kube-router"), WEB).with_agent(pod="")


@pytest.mark.parametrize("before", [WELL, BY_NAME], ids=["by its pod", "by its name"])
def test_agent_of_a_deleted_daemonset_is_excused_unless_it_is_pinned(before):
    after = replace(NO_ROUTER, cluster=view(WEB, DB))
    checks = compare(before, after)
    assert not names_of_broken_items(checks)
    note = "kube-router does not run, it did before (it has no pod on this node any more)"
    assert any(note in check.notes for check in checks)
    pinned = BaselineAmendments(pin=("agent: *",))
    assert names_of_broken_items(compare(before, after, pinned)) == {"agent: kube-router"}


@pytest.mark.parametrize(
    "after",
    [
        replace(NO_ROUTER, cluster=Unknown("no answer")),
        replace(NO_ROUTER, cluster=replace(view(), is_of_this_boot=False)),
        replace(WELL, cluster=view(WEB)).with_agent("kube-router", age=0.0, restarts=5),
    ],
    ids=["no API server", "no report", "its container is here"],
)
def test_agent_is_not_taken_for_deleted_without_evidence(after):
    assert "agent: kube-router" in names_of_broken_items(compare(WELL, after))


BACKS_OFF = down(WEB, "CrashLoopBackOff", last_end="Error")
NOT_STARTED = replace(BACKS_OFF, containers=(replace(BACKS_OFF.containers[0], has_started=False),))


@pytest.mark.parametrize(
    ("before", "now", "is_explained"),
    [
        (down(WEB, "ErrImagePull"), NOT_STARTED, True),
        (down(WEB, "CreateContainerError"), NOT_STARTED, True),
        (down(WEB, "CreateContainerConfigError", 'secret "a" not found'), NOT_STARTED, True),
        (down(WEB, "ErrImagePull"), BACKS_OFF, False),
        (down(WEB, "ErrImagePull"), pulling(WEB), False),
        (down(DB, "ErrImagePull"), NOT_STARTED, False),
        (pulling(WEB), NOT_STARTED, False),
    ],
)
def test_back_off_before_any_start_keeps_its_cause(before, now, is_explained):
    (found,) = with_causes_of_back_offs(view(now), view(before)).pods
    assert found.containers == (before if is_explained else now).containers
    assert with_causes_of_back_offs(view(now), None) == view(now)
    assert with_causes_of_back_offs(None, view(before)) is None


@pytest.mark.parametrize(
    ("subject", "absent", "stops"),
    [
        ("reach: own pods over IPv4", (), True),
        ("reach: API Service over IPv4", (), True),
        ("reach: pod egress over IPv6", (), True),
        ("reach: other nodes over IPv4", (), True),
        ("reach: other nodes over IPv4", ("reach: other nodes over IPv4",), False),
        ("reach: cluster DNS over IPv4", (), False),
        ("reach: full MTU over IPv4", (), False),
        ("targets from inside pods", (), False),
    ],
)
def test_pings_stop_the_work_only_if_their_other_end_is_known_to_be_up(subject, absent, stops):
    lost = Check(name="proof", answer=CheckAnswer.FAIL, broken=(subject,))
    others = compare(*ONLY_DIFFERS["no overlay"])
    (marked,) = mark_ping_loss_as_clear_failure([lost], others, absent)
    own = list_faults_local_to_node([marked], None, learned_from(WELL), sample(WELL))
    assert bool(list_failed_work(marked)) is stops
    assert bool(own) is (stops or subject.startswith("targets"))


@pytest.mark.parametrize(
    ("pods", "is_clear"),
    [
        ((ROUTER,), True),
        ((ROUTER, unready(WEB), without_sandbox(DB)), True),
        ((pulling(WEB),), True),
        ((crashing(WEB),), True),
        ((ROUTER, replace(unready(ROUTER), is_shut_down=True)), True),
        ((unready(ROUTER), WEB), False),
        ((left_over(WEB, "Error"), down(DB, "ContainerCreating")), False),
        ((ROUTER, without_sandbox(WEB), without_sandbox(DB, has_volumes=True)), False),
    ],
)
def test_lost_pings_are_clear_only_once_the_pod_network_has_started(pods, is_clear):
    lost = Check(name="proof", answer=CheckAnswer.FAIL, broken=("reach: API Service over IPv4",))
    (marked,) = mark_ping_loss_as_clear_failure([lost], [], (), view(*pods))
    assert bool(marked.clear) is is_clear
    assert (marked.stops_work, marked.is_proof) == (lost.broken, True)


def test_dns_service_stops_the_work_if_its_pods_answer():
    dns = ("reach: cluster DNS over IPv4",)
    lost = Check(name="proof", answer=CheckAnswer.FAIL, broken=dns, stops_work=dns)
    marked = mark_ping_loss_as_clear_failure([lost], [], ())
    assert list_faults_local_to_node(marked, None, learned_from(WELL), sample(WELL)) == {*dns}


UP, AWAY = (ApiServerContact(address="api", answered=x) for x in (True, False))


@pytest.mark.parametrize(
    ("case", "counts"),
    [
        ("deployed agent", False),
        ("forwarding", False),
        ("no program", False),
        ("no default route", True),
        ("no carrier", True),
        ("local mount", True),
    ],
)
def test_only_the_host_itself_stops_the_work_without_the_api_server(case, counts):
    before, after, _ = STOPS[case]
    baseline, seen = learned_from(before), sample(after)
    work = set().union(*map(list_failed_work, compare(before, after)))
    for server, cluster in ((AWAY, None), (UP, Unknown("no answer"))):
        excused = list_subjects_awaiting_api_server(
            server, baseline, replace(seen, cluster=cluster)
        )
        assert bool(work - excused) is counts
    for server in (UP, None):
        assert list_subjects_awaiting_api_server(server, baseline, seen) == set()


def test_agents_await_the_api_server_without_a_baseline_too():
    assert "agent: kube-router" in list_subjects_awaiting_api_server(AWAY, None, sample(WELL))


# --- when that is certain -----------------------------------------------------------------------

LIMITS = VerdictTimeLimits()
DISK = Check(name="raids", answer=CheckAnswer.FAIL, broken=("raid: md0",), clear=("raid: md0",))
LOCKUP = Check(name="kernel", answer=CheckAnswer.FAIL, broken=("kernel: a",), conclusive=True)
AGENT = Check(name="agents", answer=CheckAnswer.FAIL, broken=("a",), stops_work=("a",))
READ_ONLY = replace(AGENT, name="mounts", clear=("a",))


def judge(checks, *, until=600, passed=(), earlier=None, awaiting=()):
    samples = [
        SampledChecks(at=at, checks=earlier if earlier and at < until else checks)
        for at in range(until - 140, until + 1, 20)
    ]
    verdict = Verdict(outcome=Outcome.WORSE, reasons=("worse",), checks=checks)
    found = judge_if_work_fails(verdict, samples, LIMITS, awaiting_server=awaiting, passed=passed)
    return found and (does_work_fail(found), has_boot_broken_node(found))


BROKEN, FAILED_LATER, WORKS = (True, True), (True, False), (False, False)


@pytest.mark.parametrize(
    ("checks", "more", "result"),
    [
        ((AGENT,), {}, BROKEN),
        ((AGENT, DISK), {"passed": ("raids",)}, BROKEN),
        ((AGENT,), {"passed": ("agents",)}, FAILED_LATER),
        ((AGENT,), {"awaiting": ("a",)}, WORKS),
        ((replace(AGENT, stops_work=()), DISK), {}, WORKS),
        ((replace(LOCKUP, is_proof=True),), {}, WORKS),
        ((READ_ONLY,), {"until": 180}, BROKEN),
    ],
)
def test_only_failed_work_that_came_with_the_boot_breaks_the_node(checks, more, result):
    assert judge(checks, **more) == result


@pytest.mark.parametrize(
    "other", [DISK, LOCKUP, replace(READ_ONLY, broken=("a", "b"), clear=("b",))]
)
def test_early_verdict_for_another_fault_gives_the_cni_its_time(other):
    for passed in ((), ("agents",)):
        assert judge((AGENT, other), until=180, passed=passed) is None


ROUTES = Check(name="routes", answer=CheckAnswer.FAIL, broken=("route: a",))
PINGS = replace(ROUTES, name="proof", broken=("api", "dns"), stops_work=("api",))


def test_only_the_failed_work_of_the_network_is_marked_as_clear():
    checks = mark_broken_network_as_clear((ROUTES, PINGS, replace(AGENT, name="mounts")))
    assert [x.clear for x in checks] == [(), ("api",), ()]
    assert list_failed_network_work(checks) == {"api"}


OTHER_CNI = pod("other-cni", in_host_network=True)
DELAYED = Check(name="workloads", answer=CheckAnswer.NO_VERDICT, is_busy=True)


@pytest.mark.parametrize(
    ("checks", "seen", "has_started"),
    [
        ((ROUTES, DISK, replace(DELAYED, waits=True)), view(ROUTER, WEB), True),
        ((), view(pulling(OTHER_CNI), WEB), True),
        ((), view(crashing(OTHER_CNI), replace(pulling(OTHER_CNI), workload="")), True),
        ((), view(OTHER_CNI), True),
        ((), view(pulling(OTHER_CNI)), False),
        ((), view(unready(ROUTER), WEB), False),
        ((AGENT,), view(WEB), False),
        ((DELAYED,), view(WEB), False),
        ((), replace(view(), is_of_this_boot=False), False),
        ((), Unknown("no answer"), False),
    ],
)
def test_only_what_may_still_bring_up_the_pod_network_gives_lost_pings_time(
    checks, seen, has_started
):
    (marked,) = mark_ping_loss_as_clear_failure([PINGS], (ROUTES, *checks), (), seen)
    assert bool(marked.clear) is has_started


YOUNG = Check(name="agents", answer=CheckAnswer.NO_VERDICT, may_recover=True)


@pytest.mark.parametrize(
    ("check", "router", "expected"),
    [
        (YOUNG, ROUTER, True),
        (YOUNG, unready(ROUTER), False),
        (replace(YOUNG, answer=CheckAnswer.FAIL), ROUTER, False),
        (replace(YOUNG, may_recover=False), ROUTER, False),
        (replace(YOUNG, name="workloads"), ROUTER, False),
        (Check(name="agents", answer=CheckAnswer.PASS), ROUTER, False),
    ],
)
def test_cni_has_just_started_if_its_agents_are_only_young(check, router, expected):
    assert has_cni_just_started([check], view(router, WEB)) is expected


NOT_READY = replace(ROUTES, name="node", broken=("node: Ready",))
NO_DRIVER = replace(DISK, name="devices")
LOST_PINGS = replace(PINGS, clear=("api",))


@pytest.mark.parametrize(
    "ordered",
    [
        (LOST_PINGS, ROUTES),
        (NOT_READY, ROUTES),
        (NOT_READY, DISK),
        (replace(READ_ONLY, name="workloads"), AGENT, DISK),
        (NO_DRIVER, LOST_PINGS, DISK),
        (AGENT, LOST_PINGS, ROUTES),
        (ROUTES, replace(ROUTES, name="workloads")),
    ],
)
def test_failed_work_and_its_causes_come_before_mere_differences(ordered):
    checks = tuple(replace(x, reasons=(x.name,)) for x in reversed(ordered))
    verdict = judge_samples([SampledChecks(at=at, checks=checks) for at in (470, 600)], LIMITS)
    assert verdict.reasons == tuple(x.name for x in ordered)


def test_lost_setting_or_mount_that_stops_the_work_leads_its_check():
    both = FORWARDS.with_sysctl("net.ipv4.ip_forward", "0")
    both = replace(both, host=replace(HOST, mounts=SERVER.mounts))
    before = FORWARDS.plus(sysctls=sysctls(net__ipv4__conf__aux__forwarding="1"))
    after = both.plus(sysctls=sysctls(net__ipv4__conf__aux__forwarding="0"))
    pinned = BaselineAmendments(pin=("mount: /nfs",))
    failed = [x for x in compare(before, after, pinned) if x.answer is CheckAnswer.FAIL]
    assert [(len(x.broken), x.broken[:1]) for x in failed] == [(2, x.stops_work) for x in failed]
    assert [x.name for x in failed] == ["sysctls", "mounts"]


def test_visible_work_extends_that_time():
    pull = Check(name="workloads", answer=CheckAnswer.FAIL, broken=("w",), is_busy=True)
    assert judge((AGENT, pull)) is None


def test_fault_that_comes_and_goes_breaks_nothing():
    well = replace(AGENT, answer=CheckAnswer.PASS, broken=())
    assert judge((AGENT, DISK), earlier=(well, DISK)) == WORKS


@pytest.mark.parametrize(
    ("name", "outcome", "elsewhere", "is_own"),
    [
        ("devices", Outcome.WORSE, False, True),
        ("resources", Outcome.WORSE, True, True),
        ("workloads", Outcome.WORSE, True, False),
        ("resources", Outcome.UNSURE, False, False),
    ],
)
def test_own_loss_need_not_stop_the_work(name, outcome, elsewhere, is_own):
    checks = (replace(DISK, name=name), Check(name="resources", answer=CheckAnswer.PASS))
    verdict = Verdict(
        outcome=outcome, reasons=(), checks=checks, elsewhere=elsewhere, is_bearable=not elsewhere
    )
    assert (has_own_loss(verdict), does_work_fail(verdict)) == (is_own, False)
    assert not does_work_fail(Verdict(outcome=Outcome.UNSURE, reasons=()))


@pytest.mark.parametrize(
    ("deadline", "late", "extended"),
    [(600, 0, 600), (600, 500, 1100), (900, 500, 1200), (1300, 5, 1300)],
)
def test_late_api_server_extends_the_deadline_up_to_the_workers_limit(deadline, late, extended):
    assert (
        extend_deadline_for_late_api_server(replace(LIMITS, deadline=deadline), late).deadline
        == extended
    )


def test_every_loss_counts_after_a_package_run():
    before, after = ONLY_DIFFERS["driver"]
    for follows in (False, True):
        checks, _ = compare_with_baseline(
            learned_from(before),
            sample(after),
            NO_AMENDMENTS,
            on_trial=False,
            follows_package_run=follows,
        )
        assert bool(names_of_broken_items(checks)) is follows


@pytest.mark.parametrize("passed", [(), ("devices",), ("workloads",), ("policy",)])
def test_loss_is_only_noted_by_a_check_that_has_passed_in_this_boot(passed):
    agent = pod("agent")
    well = NodeSample(
        network=FLANNEL.network,
        cni=FLANNEL.cni,
        modules=(),
        cluster=view(agent),
        host=SERVER,
        enforcers=("kube-router",),
    )
    baseline = learn_baseline(FLANNEL.network, at="", boot="b", kernel="6")
    baseline = with_non_network_items(baseline, well, None)
    host = replace(SERVER, devices=(card(""), card("", port=1), gpu()))
    seen = replace(well, cluster=view(crashing(agent)), host=host, enforcers=())
    checks, _ = compare_with_baseline(baseline, seen, NO_AMENDMENTS, on_trial=True, passed=passed)
    failed = {check.name for check in checks if check.answer is CheckAnswer.FAIL}
    assert failed == {"devices", "workloads", "policy"} - {*passed}
