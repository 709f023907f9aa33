"""Spare links, static routes, what was set up by hand, and other losses that may be harmless."""

from dataclasses import replace

import pytest

from tests.unit.core.checks.cluster_views import left_over, pod, pulling, running, view
from tests.unit.core.checks.host_states import SERVER, kernel
from tests.unit.core.checks.nodes import ALL, BOOT, FLANNEL, KIND, Node, agent, cni, nic
from tests.unit.core.checks.samples import INET6, KERNEL, link, route, rule
from tests.unit.core.checks.stories import (
    PATIENCE,
    SOUND,
    WORSE,
    checks_of,
    learned_from,
    same,
    told,
)
from trialboot.core.baseline.baseline import (
    BaselineAmendments,
    baseline_lines_with_subjects,
    find_unmatched_patterns,
)
from trialboot.core.baseline.line_patterns import line_matches_any_pattern
from trialboot.core.baseline.network_items import NOT_LEARNED
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.check_table import CheckName
from trialboot.core.checks.cluster_checks import mark_pods_and_resources_as_awaited
from trialboot.core.checks.network.baseline_comparison import build_comparison_context
from trialboot.core.checks.optional_baseline_items import (
    collect_lost_baseline_items,
    list_essential_baseline_items,
)
from trialboot.core.checks.preexisting_faults import find_preexisting_faults
from trialboot.core.checks.verdict_from_samples import SampledChecks, judge_samples
from trialboot.core.record_codec import to_json_value
from trialboot.core.sample.devices_and_mounts import HostState
from trialboot.core.sample.network_facts import Address, Cni
from trialboot.core.status_enums import Outcome
from trialboot.core.timestamp import NEVER
from trialboot.core.verdict import (
    BrokenItemFinding,
    Check,
    Verdict,
    make_check,
    names_of_broken_items,
)

USB, ETH1 = nic("usb0", 3), nic("eth1", 2)
BMC = FLANNEL.plus(
    links=(USB,),
    addresses=(Address(link="usb0", address="169.254.3.1/24", scope=0),),
    routes=(
        route("169.254.3.0/24", device="usb0", protocol=KERNEL),
        *(
            route(to, device="usb0", protocol=KERNEL, family=INET6)
            for to in ("fe80::/64", "ff00::/8")
        ),
    ),
)
STORAGE = route("10.7.0.0/24", device="eth1", protocol=KERNEL)
TWO_CARDS = FLANNEL.plus(links=(ETH1,), routes=(STORAGE,))
PLAIN = replace(KIND, cni=Cni(configuration=None, agents=())).less("routes", "10.244.*")
DNS, UNREAD = "reach: cluster DNS over IPv4", Unknown("unread")


def compare(before: Node, after: Node, **more) -> tuple[Check, ...]:
    return checks_of(learned_from(before), after, same(before, after, **more), frozenset())


def failing(*subjects: str) -> Verdict:
    check = make_check(CheckName.PROOF, [BrokenItemFinding(one, one) for one in subjects])
    return Verdict(outcome=WORSE, reasons=(), checks=(check,))


@pytest.mark.parametrize(
    "after",
    [
        FLANNEL,
        FLANNEL.plus(links=(replace(USB, up=False, carrier=False),)),
        FLANNEL.plus(links=(USB,)),
    ],
)
def test_link_to_the_bmc_is_only_noted(after: Node) -> None:
    verdict = told(same(BMC, after))
    assert verdict.outcome is SOUND
    assert {note.rpartition("(")[2] for note in verdict.notes} == {
        "a spare link: it had no routable address)"
    }


@pytest.mark.parametrize(
    ("before", "name"),
    [
        (FLANNEL.with_card(ETH1), "eth1"),
        (TWO_CARDS, "eth1"),
        (FLANNEL.plus(links=(replace(ETH1, master="bond0"),)), "eth1"),
        (replace(FLANNEL, addresses=()), "lo"),
    ],
)
def test_link_in_use_is_not_spare(before: Node, name: str) -> None:
    assert f"link: {name}" in names_of_broken_items(compare(before, before.without_link(name)))


def test_spare_link_that_takes_the_name_of_a_lost_card_does_not_hide_that() -> None:
    after = TWO_CARDS.changed("links", "eth1", mac=USB.mac, permanent_mac=USB.mac, bus=USB.bus)
    assert names_of_broken_items(compare(TWO_CARDS.plus(links=(USB,)), after)) == {"link: usb0"}


def test_spare_link_may_take_the_name_of_another_spare_one() -> None:
    assert not names_of_broken_items(
        compare(BMC.plus(links=(ETH1,)), FLANNEL.plus(links=(replace(USB, name="eth1"),)))
    )
    nameless = FLANNEL.plus(links=(link("usb0"),))  # it has no address of hardware, like lo
    assert not names_of_broken_items(compare(nameless, FLANNEL))


@pytest.mark.parametrize(
    ("node", "destination", "gateway", "is_static"),
    [
        (PLAIN, "10.9.0.0/16", "10.0.0.7", True),
        (FLANNEL, "10.9.0.0/16", "10.0.0.7", True),
        (FLANNEL, "192.168.5.0/24", "10.0.0.7", True),
        (FLANNEL, "10.244.9.0/24", "10.0.0.7", False),
        (KIND, "10.9.0.0/16", "10.0.0.1", True),
        (replace(KIND, cni=cni("ptp")), "10.9.0.0/16", "10.0.0.7", False),
        (
            KIND.with_cni(configuration=None, agents=(agent("k3s-agent"),)),
            "10.9.0.0/16",
            "10.0.0.7",
            False,
        ),
        *(
            (
                KIND.plus(
                    routes=(route("10.1.0.0/26", device="", kind="blackhole", protocol=by),)
                ),
                "10.9.0.0/16",
                "10.0.0.7",
                by == 80,
            )
            for by in (80, BOOT)
        ),
    ],
)
def test_static_route_is_no_route_to_a_peer(node, destination, gateway, is_static) -> None:
    after = node.plus(routes=(route("10.8.0.0/16", gateway="10.0.0.7", protocol=BOOT),))
    before = after.plus(routes=(route(destination, gateway=gateway, protocol=BOOT),))
    lost = f"route: {destination} via {gateway} dev eth0 table 254"
    assert names_of_broken_items(compare(before, after)) == ({lost} if is_static else set())
    assert not names_of_broken_items(compare(before, before))
    assert (lost in dict(baseline_lines_with_subjects(learned_from(before)))) is is_static
    assert learned_from(before).routes == learned_from(node).routes, (
        "older releases would miss them"
    )


@pytest.mark.parametrize("name", ALL)
def test_no_route_of_a_cni_is_taken_for_static(name: str) -> None:
    stored = to_json_value(learned_from(ALL[name]))
    assert not any(stored[key] for key in ("static_routes", "virtual_functions", "services"))


@pytest.mark.parametrize("more", [(), NOT_LEARNED])
def test_ipv4_node_is_sound_without_ipv6(more: tuple[str, ...]) -> None:
    before = FLANNEL.plus(
        rules=tuple(rule(table, family=INET6, more=more) for table in (253, 254, 255)),
        routes=(route("::1/128", device="lo", protocol=KERNEL, family=INET6),),
    )
    assert told(same(before, FLANNEL)).outcome is SOUND
    assert names_of_broken_items(compare(before, before.less("rules", "* 255")))


@pytest.mark.parametrize("own", [{"mark": "0x1/0xf"}, {"more": ("suppress_prefixlength 0",)}])
def test_own_ipv6_rule_still_counts(own: dict) -> None:
    assert names_of_broken_items(
        compare(FLANNEL.plus(rules=(rule(254, family=INET6, **own),)), FLANNEL)
    )


@pytest.mark.parametrize(
    ("after", "is_bearable", "is_offered"),
    [
        (FLANNEL.changed("routes", "default *", gateway="10.0.0.254"), True, True),
        (FLANNEL.changed("routes", "default *", gateway="10.0.0.254"), False, False),
        (FLANNEL.less("routes", "default *"), True, False),
        (replace(FLANNEL, host=HostState(kernel=kernel(7, oops_count=1))), True, False),
    ],
)
def test_any_line_but_the_kernels_is_offered_while_the_node_works(
    after: Node, is_bearable: bool, is_offered: bool
) -> None:
    before = replace(FLANNEL, host=HostState(kernel=kernel(oops_count=0)))
    checks = compare(before, after)
    verdict = Verdict(outcome=Outcome.WORSE, reasons=(), checks=checks, is_bearable=is_bearable)
    case = build_comparison_context(learned_from(before), after.network)
    losses = collect_lost_baseline_items(verdict, case, NEVER)
    assert (bool(losses.subjects), losses.may_be_intended) == (True, is_offered)


PROXY, ETCD = pod("proxy"), pod("etcd", "static", in_host_network=True)
ENDED = replace(left_over(PROXY, "Error"), is_shut_down=True)


def test_trial_waits_for_daemonset_that_its_controller_delays() -> None:
    before, after = (replace(FLANNEL, cluster=view(one, ETCD)) for one in (PROXY, ENDED))
    late, back = compare(before, after), compare(before, before)
    samples = [SampledChecks(at=at, checks=late if at < 900 else back) for at in range(0, 931, 30)]
    *waits, last = (judge_samples(samples[: n + 1], PATIENCE) for n in range(len(samples)))
    assert (any(waits), last.outcome) == (False, SOUND)
    assert told(same(before, after, on_trial=False)).outcome is SOUND
    checks = mark_pods_and_resources_as_awaited(compare(before, after))
    (check,) = (one for one in checks if one.answer != "pass")
    assert (check.answer, check.is_busy, check.waits, check.reasons) == (
        "no_verdict",
        True,
        False,
        ("daemonset ns/proxy waits for its controller, after the shutdown",),
    )


@pytest.mark.parametrize(
    "pods",
    [
        (ETCD, ENDED, left_over(PROXY, "Error")),
        (PROXY, replace(left_over(ETCD, "Error"), is_shut_down=True)),
    ],
)
def test_shutdown_excuses_neither_a_new_pod_nor_a_static_one(pods) -> None:
    before = replace(FLANNEL, cluster=view(PROXY, ETCD))
    assert names_of_broken_items(compare(before, replace(FLANNEL, cluster=view(*pods))))


def test_pings_wait_neither_for_a_young_pod_nor_for_a_pull() -> None:
    for late in (running(PROXY, 5), pulling(PROXY)):
        checks = compare(*(replace(FLANNEL, cluster=view(one)) for one in (PROXY, late)))
        assert any(check.waits for check in mark_pods_and_resources_as_awaited(checks))


@pytest.mark.parametrize(
    ("after", "broken", "is_offered"),
    [
        (FLANNEL, ("link: eth1", "neighbours: eth1"), True),
        (FLANNEL, ("mount: /data", "resource: a/gpu", DNS), True),
        (FLANNEL, ("link: eth1", "agent: flanneld"), False),
        (FLANNEL, ("mount: /",), False),
        (FLANNEL, ("mount: /pinned",), False),
        (FLANNEL.changed("links", "eth0", carrier=False), ("link: eth0",), False),
    ],
)
def test_only_what_a_node_can_spare_is_offered(after, broken, is_offered) -> None:
    pinned = BaselineAmendments(pin=("mount: /pinned",))
    case = build_comparison_context(learned_from(TWO_CARDS), after.network, pinned)
    names = {"mount": "mounts", "resource": "resources"}
    checks = tuple(
        replace(check, name=names.get(one.partition(":")[0], check.name))
        for one in broken
        for check in failing(one).checks
    )
    verdict = replace(failing(*broken), checks=checks)
    assert collect_lost_baseline_items(verdict, case, "").may_be_intended is is_offered


@pytest.mark.parametrize("name", ["aws", "cilium", "flannel"])
def test_each_printed_line_matches_itself_and_no_other(name: str) -> None:
    node = replace(ALL[name], host=SERVER, cluster=view(PROXY, gpus=8))
    lines = baseline_lines_with_subjects(learned_from(node))
    for subject, line in lines:
        for printed in (line, f"{line}  (pinned)"):
            matched = [each for each, _ in lines if line_matches_any_pattern(each, (printed,))]
            assert matched == [subject]


def test_pinned_ping_is_no_old_fault() -> None:
    pinned = BaselineAmendments(pin=(f"{DNS}: from any pod",))
    case = build_comparison_context(learned_from(FLANNEL), FLANNEL.network, pinned)
    assert find_preexisting_faults(failing(DNS), case) is None


def test_line_of_a_renamed_link_is_ignored_by_its_new_name() -> None:
    after = FLANNEL.plus(links=(replace(ETH1, name="ens2"),))
    (lost,) = names_of_broken_items(compare(TWO_CARDS, after))
    assert not names_of_broken_items(
        compare(TWO_CARDS, after, amendments=BaselineAmendments(ignore=(lost,)))
    )


def test_patterns_that_match_nothing_are_found() -> None:
    node = FLANNEL.plus(rules=(rule(9, more=("ipproto 6",)),))
    written = BaselineAmendments(
        ignore=(
            "link: eth*",
            "agent: flanneld",
            "rule: from all lookup 9",
            DNS,
            "eth0",
            "application: a",
        ),
        pin=("link: new", "link: eth7", "application: a"),
        add=("link: new",),
    )
    unmatched = find_unmatched_patterns(learned_from(node), written, [DNS])
    assert unmatched == [("ignore", "eth0"), ("pin", "link: eth7"), ("pin", "application: a")]


def test_uplink_root_and_kernel_are_vital() -> None:
    vital = list_essential_baseline_items(
        learned_from(replace(FLANNEL.plus(links=(ETH1,)), host=SERVER))
    )
    assert vital >= {"link: eth0", "mount: /", "kernel: no oops"}
    assert vital.isdisjoint({"link: eth1", "link: flannel.1", "mount: /data"})
