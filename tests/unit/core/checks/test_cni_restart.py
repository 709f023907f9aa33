"""For which faults the restart of the CNI's agent is advised."""

import pytest

from trialboot.core.checks.cni_restart import lacks_only_work_of_cni
from trialboot.core.status_enums import Outcome
from trialboot.core.verdict import Check, CheckAnswer, Verdict


@pytest.mark.parametrize(
    ("lost", "fits"),
    [
        ({"roles": "role: a", "workloads": "workload: b"}, True),
        ({"routes": "remote routes: IPv4 protocol 3"}, True),
        ({"rules": "rule: from all lookup 2004", "proof": "reach: a"}, True),
        ({"rules": "rule: from all lookup 7"}, False),
        ({"proof": "reach: a"}, False),
        ({"roles": "role: a", "agents": "agent: cilium-agent"}, False),
        ({"roles": "role: a", "links": "link: eth0"}, False),
        ({"routes": "route: default via 10.0.0.1", "proof": "reach: a"}, False),
    ],
)
def test_restart_fits_only_if_nothing_but_the_cnis_work_is_missing(lost, fits):
    checks = tuple(Check(name=x, answer=CheckAnswer.FAIL, broken=(lost[x],)) for x in lost)
    verdict = Verdict(outcome=Outcome.WORSE, reasons=(), checks=checks)
    assert lacks_only_work_of_cni(verdict) is fits
