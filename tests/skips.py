"""A plugin of pytest that fails each test which is skipped for a reason that is not listed.

CI and the release suite load it, so that a missing tool or a shallow clone cannot switch tests off
unnoticed.
"""

import re

import pytest

LISTED = (
    # CI does not choose its kernel.
    "this kernel has no (netkit|dummy)",
    # It is older than 7.2. The story of the incident boots one that refuses the probe.
    "this kernel accepts the probe",
    # Debian's package would install a boot loader on the machine that runs the tests.
    "not installed: bootctl",
    # The release suite resumes.
    "has passed before: ",
)


@pytest.hookimpl(wrapper=True, tryfirst=True)
def pytest_runtest_makereport():
    return _fail_unless_listed((yield))


@pytest.hookimpl(wrapper=True)
def pytest_make_collect_report():
    return _fail_unless_listed((yield))


def _fail_unless_listed(report):
    if report.skipped and not hasattr(report, "wasxfail"):
        _, _, reason = report.longrepr
        if not any(re.search(pattern, reason) for pattern in LISTED):
            report.outcome, report.longrepr = "failed", f"not listed in tests/skips.py: {reason}"
    return report
