"""Tests which finding of a bad boot is named as its cause."""

import pytest

from trialboot.core.cause import summarize_cause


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
