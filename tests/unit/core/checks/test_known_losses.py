"""Which losses are mere, and what a known one excuses."""

from dataclasses import replace

import pytest

from tests.unit.core.checks.nodes import CILIUM, FLANNEL, Node, nic
from tests.unit.core.checks.samples import link, route, rule
from tests.unit.core.checks.stories import SOUND, WORSE, checks_of, learned_from, same
from trialboot.core.baseline.baseline import NO_AMENDMENTS, Baseline, BaselineAmendments
from trialboot.core.check_table import CheckName
from trialboot.core.checks.compare_with_baseline import compare_with_baseline
from trialboot.core.checks.failed_earlier_in_boot import broken_items_at_last_verdict
from trialboot.core.checks.known_losses import is_mere_loss, keep_known_losses, with_known_losses
from trialboot.core.checks.network.baseline_comparison import build_comparison_context
from trialboot.core.sample.network_facts import NodeSample
from trialboot.core.verdict import (
    BrokenItemFinding,
    Check,
    CheckAnswer,
    Verdict,
    is_sound_but_for_mere_loss,
    list_harmless_losses,
    list_known_losses,
    make_check,
    names_of_broken_items,
)

PINGS = make_check(CheckName.PROOF)
WITH_RULE = FLANNEL.plus(rules=(rule(200, source="192.0.2.0/24"),))
WITH_ROUTE = FLANNEL.plus(routes=(route("10.9.0.0/16"),))
WITH_VLAN = FLANNEL.with_card(link("vlan7", "vlan")).plus(
    routes=(route("10.7.0.0/24", device="vlan7"),)
)
NEW_GATEWAY = FLANNEL.changed("routes", "default *", gateway="10.0.0.254")
NO_TUNNEL = CILIUM.without_link("cilium_vxlan")
RULE = "rule: from 192.0.2.0/24 lookup 200"
MERE = {
    "a rule": (WITH_RULE, FLANNEL),
    "a route": (WITH_ROUTE, FLANNEL),
    "a VLAN with its route": (WITH_VLAN, FLANNEL),
    "the old gateway": (FLANNEL, NEW_GATEWAY),
    "a tunnel with its programs": (CILIUM, NO_TUNNEL),
    "a tunnel with its neighbours": (FLANNEL, FLANNEL.without_link("flannel.1")),
}


def judge(baseline: Baseline, node: Node, *more: Check, amendments=NO_AMENDMENTS) -> Verdict:
    story = same(node, node, amendments=amendments)
    checks = (*checks_of(baseline, node, story, frozenset()), *more)
    outcome = WORSE if names_of_broken_items(checks) else SOUND
    return Verdict(outcome=outcome, reasons=(), checks=checks, is_bearable=True)


def is_mere(before: Node, after: Node, *more: Check, pin=(), **changes) -> bool:
    baseline, amendments = learned_from(before), BaselineAmendments(pin=pin)
    verdict = replace(judge(baseline, after, *more, amendments=amendments), **changes)
    return is_mere_loss(verdict, build_comparison_context(baseline, after.network, amendments))


def knowing(before: Node, after: Node) -> Baseline:
    baseline = learned_from(before)
    lost = names_of_broken_items(judge(baseline, after).checks)
    return with_known_losses(baseline, lost, after.network)


@pytest.mark.parametrize("name", MERE)
def test_known_loss_fails_nothing_and_outlasts_new_baselines(name):
    before, after = MERE[name]
    assert is_mere(before, after, PINGS)
    baseline = knowing(before, after)
    lost = baseline.known_losses
    for _ in range(2):
        verdict = judge(baseline, after)
        assert (verdict.outcome, list_known_losses(verdict)) == (SOUND, lost)
        baseline = keep_known_losses(learned_from(after), baseline, verdict, after.network)


def test_loss_that_is_back_counts_again():
    baseline = knowing(WITH_RULE, FLANNEL)
    fresh, verdict = learned_from(WITH_RULE), judge(baseline, WITH_RULE)
    baseline = keep_known_losses(fresh, baseline, verdict, WITH_RULE.network)
    assert judge(baseline, FLANNEL).outcome is WORSE


@pytest.mark.parametrize(
    ("before", "after"),
    [
        (WITH_RULE.with_card(nic("eth1", 2)), FLANNEL),
        (FLANNEL, FLANNEL.less("routes", "default *")),
        (CILIUM, CILIUM.less("attachments", "dev:cilium_vxlan *")),
        (FLANNEL, FLANNEL),
    ],
    ids=["a card too", "the way out", "programs of a link that is there", "nothing"],
)
def test_other_losses_are_not_mere(before, after):
    assert not is_mere(before, after, PINGS)


def test_loss_is_not_mere_if_it_is_pinned_or_the_node_is_not_seen_to_work():
    no_api = make_check(CheckName.NODE, undecided=["no answer"])
    no_dns = make_check(CheckName.PROOF, [BrokenItemFinding("reach: cluster DNS", "silent")])
    assert is_mere(WITH_RULE, FLANNEL)
    assert not is_mere(WITH_RULE, FLANNEL, pin=("rule: *",))
    assert not is_mere(WITH_RULE, FLANNEL, no_api)
    assert not is_mere(WITH_RULE, FLANNEL, no_dns)
    assert not is_mere(WITH_RULE, FLANNEL, is_bearable=False)
    assert not is_mere(WITH_RULE, FLANNEL, kernel_errors=("fib_rules: cannot register",))


def test_loss_of_the_cni_is_mere_only_if_the_pings_have_passed():
    assert not is_mere(CILIUM, NO_TUNNEL, replace(PINGS, answer=CheckAnswer.NO_VERDICT))


def test_known_loss_hides_no_other_of_the_same_check():
    before = WITH_RULE.plus(rules=(rule(201, source="198.51.100.0/24"),))
    baseline = with_known_losses(learned_from(before), [RULE], before.network)
    (check,) = (x for x in judge(baseline, FLANNEL).checks if x.answer is CheckAnswer.FAIL)
    assert check.reasons == ("rule from 198.51.100.0/24 lookup 201 is gone",)
    assert check.notes == (
        "rule from 192.0.2.0/24 lookup 200 is gone (the known-good lacks it too)",
    )


def test_known_loss_counts_once_it_is_pinned():
    pin = BaselineAmendments(pin=(RULE,))
    assert judge(knowing(WITH_RULE, FLANNEL), FLANNEL, amendments=pin).outcome is WORSE


def test_old_uplink_counts_again_when_no_route_leads_out():
    before = WITH_VLAN.changed("routes", "default *", link="vlan7")
    verdict = judge(knowing(before, FLANNEL), FLANNEL.less("routes", "default *"))
    failed = {x.name for x in verdict.checks if x.stops_work}
    assert failed == {CheckName.LINKS, CheckName.ROUTES}


def test_program_counts_again_once_its_link_is_back():
    bare = CILIUM.less("attachments", "dev:cilium_vxlan *")
    assert judge(knowing(CILIUM, NO_TUNNEL), bare).outcome is WORSE


def test_known_loss_follows_a_renamed_card():
    renamed = FLANNEL.changed("links", "eth0", name="ens1")
    renamed = renamed.changed("routes", "* dev eth0 *", link="ens1")
    baseline = knowing(WITH_ROUTE, FLANNEL)
    verdict = judge(baseline, renamed)
    baseline = keep_known_losses(learned_from(renamed), baseline, verdict, renamed.network)
    assert verdict.outcome is SOUND
    assert list_known_losses(judge(baseline, renamed)) == (
        "route: 10.9.0.0/16 dev ens1 table 254",
    )


def test_known_route_of_a_lost_link_leaves_nothing_undecided():
    earlier = broken_items_at_last_verdict(judge(learned_from(WITH_VLAN), FLANNEL))
    seen = NodeSample(network=FLANNEL.network, cni=FLANNEL.cni, modules=())
    baseline = knowing(WITH_VLAN, FLANNEL)
    assert earlier
    assert not compare_with_baseline(baseline, seen, NO_AMENDMENTS, earlier, on_trial=True)[1]


def test_harmless_losses_are_the_mere_and_the_known_ones():
    worse = judge(learned_from(WITH_RULE), FLANNEL)
    known = judge(knowing(WITH_RULE, FLANNEL), FLANNEL)
    verdicts = (None, worse, replace(worse, is_mere_loss=True), known)
    assert [*map(list_harmless_losses, verdicts)] == [(), (), (RULE,), (RULE,)]
    assert [*map(is_sound_but_for_mere_loss, verdicts)] == [False, False, True, True]
