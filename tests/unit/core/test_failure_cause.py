"""Tests which finding of a bad boot is named as its cause."""

import pytest

from trialboot.core.failure_cause import (
    describe_resource_shortfall,
    is_finding_specific_to_node_pool,
    is_refused_probe,
    strip_count_of_other_findings,
    summarize_cause,
)


@pytest.mark.parametrize(
    ("findings", "summary"),
    [
        ((), ""),
        (("eth0 is down",), "eth0 is down"),
        (("eth0 is down", "a route is gone"), "eth0 is down (and 1 more)"),
        (
            ("cni.service failed", "the kernel refused it: R1 | processed 2 insns (limit 9)"),
            "the kernel refused a program: R1 (and 1 more)",
        ),
    ],
)
def test_kernel_refusal_is_the_cause_or_else_the_first_finding(
    findings: tuple[str, ...], summary: str
) -> None:
    assert summarize_cause(findings) == summary


def test_resource_shortfall_is_read_back_as_about_a_pool():
    assert is_finding_specific_to_node_pool(describe_resource_shortfall("nvidia.com/gpu", 0, 8))
    assert not is_finding_specific_to_node_pool("link eth0 is gone")


PROBE = "load test: 7.2 refuses «a probe» (EINVAL), 6.12 accepted it"


def test_refused_probe_is_evidence_and_never_the_cause():
    assert is_refused_probe(PROBE)
    assert (
        strip_count_of_other_findings(summarize_cause(["link a is gone", PROBE]))
        == "link a is gone"
    )
