"""A verdict is told check by check, and a baseline by the lines that its amendments name."""

from tests.unit.core.checks.samples import baseline
from tests.unit.report.shown import lines_of
from trialboot.cli.verdict_screen import format_baseline_lines, render_verdict_screen
from trialboot.core.baseline.baseline import BaselineAmendments
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.status_enums import Outcome
from trialboot.core.verdict import Check, CheckAnswer, Verdict

ROLES = Check(
    name="roles", answer=CheckAnswer.FAIL, reasons=("cil_x is missing",), notes=("new y",)
)
RULES = Check(name="rules", answer=CheckAnswer.PASS)
PODS = Check(name="pods", answer=CheckAnswer.NO_VERDICT, reasons=("links: EPERM",))


def test_verbose_verdict_lists_each_check_with_reasons_and_notes() -> None:
    verdict = Verdict(
        outcome=Outcome.WORSE,
        reasons=("cil_x is missing",),
        checks=(ROLES, RULES, PODS),
        evidence=("module vxlan was loaded and is not",),
    )
    assert lines_of(render_verdict_screen(verdict, verbose=True)) == [
        "WORSE: 1 of 3 checks failed",
        "ebpf FAIL cil_x is missing",
        "note: new y",
        "pods open links: EPERM",
        "rules pass",
        "evidence module vxlan was loaded and is not",
    ]
    assert "note: new y" not in lines_of(render_verdict_screen(verdict))


def test_reason_that_belongs_to_no_check_is_shown_above_the_checks() -> None:
    verdict = Verdict(
        outcome=Outcome.UNSURE, reasons=("not the same long enough",), checks=(RULES,)
    )
    assert lines_of(render_verdict_screen(verdict))[1] == "reason not the same long enough"


def test_baseline_lines_are_marked_as_pinned_ignored_or_added() -> None:
    said = BaselineAmendments(
        pin=("role: cgroup:root|*",), ignore=("remote routes: *",), add=("link: wg0",)
    )
    assert format_baseline_lines(baseline(), said) == [
        "# learned 2026-01-01T00:00:00Z in boot boot-0, kernel 6.1-old",
        "# CNI: no configuration seen",
        "role: cgroup:root|cgroup|inet4_connect|cil_sock4_connect  (pinned)",
        "role: dev:eth0|skb|ingress|cil_from_netdev",
        "pods: lxc*|skb|ingress|cil_from_container: on 5",
        "link: eth0",
        "route: default via 10.0.0.1 dev eth0 table 254",
        "remote routes: IPv4 protocol 12: 1  (ignored)",
        "rule: from all fwmark 0x200/0xf00 lookup 2004",
        "sysctl: net.ipv4.ip_forward = 1",
        "link: wg0  (added)",
    ]


def test_reached_ping_targets_are_listed_in_baseline_and_can_be_ignored() -> None:
    reached = ("gateway", "ping api IPv4 connects", "ping dns IPv4 from any pod")
    amendments = BaselineAmendments(ignore=("reach: cluster DNS over IPv4",))
    assert format_baseline_lines(baseline(), amendments, reached)[-2:] == [
        "reach: API Service over IPv4: connects",
        "reach: cluster DNS over IPv4: from any pod  (ignored)",
    ]
    lost = format_baseline_lines(baseline(), amendments, Unknown("torn"))
    assert lost[-1] == "# What answered this node's pings cannot be read: torn."


def test_missing_or_unreadable_baseline_is_explained() -> None:
    assert format_baseline_lines(None, BaselineAmendments())[0].startswith(
        "Nothing was learned yet"
    )
    locked = Unknown("contracts.json: [Errno 13] Permission denied: 'contracts.json'")
    assert format_baseline_lines(locked, BaselineAmendments()) == [
        "Only root may read the baseline: run it with sudo."
    ]
    told = format_baseline_lines(Unknown("contracts.json: not JSON"), BaselineAmendments())
    assert told[0] == "The baseline cannot be read: contracts.json: not JSON."
    assert "--forget" in told[1]
