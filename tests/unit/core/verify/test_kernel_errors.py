"""Which of the kernel's errors explain a failed boot, and which are proof."""

from dataclasses import replace

import pytest

from tests.unit.core.changed import BAD_FILE, FIRMWARE
from tests.unit.core.verify.nodes import FLANNEL, agent, cni
from trialboot.core.cause import sort_cause_first
from trialboot.core.facts import BootId, Unknown
from trialboot.core.verify.check_name import CheckName
from trialboot.core.verify.judging import Sample, VerdictTimeLimits, judge_samples
from trialboot.core.verify.kernel_errors import (
    MAX_ERRORS,
    KernelEvidence,
    explain_verdict,
    limit_errors,
)
from trialboot.core.verify.learned.contract import CniPromise, Contract
from trialboot.core.verify.learned.host_promises import DeviceDriver
from trialboot.core.verify.learned.promises import NodeLink
from trialboot.core.verify.sample.facts import Observation
from trialboot.core.verify.sample.host_facts import BusDevice, HostState
from trialboot.core.verify.verdict import Finding, Verdict, make_check
from trialboot.core.words import Outcome

GPU = BusDevice(
    address="0000:3b:00.0", alias="pci:v000010DEd000020B0sv00000000sd00000000bc03sc02i00"
)
SEEN = Observation(
    network=FLANNEL.network, cni=FLANNEL.cni, modules=(), host=HostState(devices=(GPU,))
)
CONTRACT = Contract(
    format=2,
    roles=(),
    pods=(),
    pod_roles=(),
    routes=(),
    remote_routes=(),
    rules=(),
    learned_at="",
    boot=BootId("b"),
    kernel="6.1",
    cni=CniPromise(refusals=()),
    links=(NodeLink(name="eth0", kind="", bus="0000:00:03.0"), NodeLink(name="eth1", kind="")),
    devices=(DeviceDriver(model="gpu 10de:20b0", drivers=("nvidia",), count=1),),
    modules=("bridge", "xt_statistic"),
)


def worse(subject: str = "link: eth0", name: CheckName = CheckName.LINKS) -> Verdict:
    check = make_check(name, [Finding(subject, "a symptom")])
    return Verdict(
        outcome=Outcome.WORSE,
        reasons=check.reasons,
        checks=(check,),
        in_doubt=True,
        elsewhere=True,
    )


def explain(verdict: Verdict, *errors: str, usual: tuple[str, ...] | None = ()) -> Verdict:
    kernel = KernelEvidence(errors=errors, usual=usual, changes=(FIRMWARE,))
    return explain_verdict(verdict, CONTRACT, SEEN, kernel, is_candidate=True)


def cause(verdict: Verdict) -> str:
    return sort_cause_first((*verdict.reasons, *verdict.evidence))[0]


@pytest.mark.parametrize(
    ("subject", "line"),
    [
        ("link: eth0", "e100: probe of 0000:00:03.0 failed with error -5"),
        ("link: eth0", "[bnx2x_nic_load:2727(eth0)]HW init failed, aborting"),
        ("device: gpu 10de:20b0", "nvidia: probe of 0000:3b:00.0 failed with error -1"),
        ("route: x", "Direct firmware load for e100/d102e_ucode.bin failed with error -2"),
        ("route: x", "Module xt_statistic is blacklisted"),
    ],
)
def test_new_error_that_names_a_loss_or_a_change_leads_and_is_proof(
    subject: str, line: str
) -> None:
    verdict = explain(worse(subject), "ACPI Error: AE_NOT_FOUND", line)
    assert cause(verdict) == f"the kernel reports: {line}"
    assert (verdict.in_doubt, verdict.elsewhere) == (False, False)


@pytest.mark.parametrize(
    "line",
    [
        "igb 0000:00:04.0 eth1: Reset adapter",
        "veth0: no buffer",
        "nvidia: probe of 0000:3b:00.0 failed with error -1",
        "bnx2x 0000:00:03.0 eth0: NIC Link is Down",
        "pci 0000:00:01.0: bridge window: failed to assign",
    ],
)
def test_other_error_is_only_quoted(line: str) -> None:
    verdict = explain(worse(), line)
    assert (cause(verdict), verdict.in_doubt) == ("a symptom", True)
    assert verdict.evidence[-1] == f"the kernel wrote: {line}"


def test_error_of_the_last_good_boot_is_left_out_whatever_its_numbers() -> None:
    assert explain(worse(), "eth0: error 0x1f", usual=("eth0: error 0x2a",)) == explain(worse())


def test_there_is_no_proof_without_a_good_boot_a_failed_check_and_a_candidate() -> None:
    assert explain(worse(), BAD_FILE, usual=None).in_doubt
    assert cause(explain(replace(worse(), outcome=Outcome.UNSURE), BAD_FILE)) == "a symptom"
    kernel = KernelEvidence(errors=(BAD_FILE,), usual=())
    assert explain_verdict(worse(), CONTRACT, SEEN, kernel, is_candidate=False).elsewhere


def test_changed_file_leads_and_quotes_are_bounded() -> None:
    verdict = explain(worse(), *(f"eth0: error e{n}" for n in range(99)), BAD_FILE)
    assert cause(verdict).endswith(BAD_FILE)
    assert sum(line.startswith("the kernel") for line in verdict.evidence) == 8


def test_flood_displaces_no_other_error() -> None:
    assert limit_errors([*(f"sector {n}" for n in range(999)), "", BAD_FILE])[8:] == (BAD_FILE,)
    assert len(limit_errors(f"x{n}" for n in range(999))) == MAX_ERRORS


def test_built_in_module_is_not_missed() -> None:
    kernel = KernelEvidence(errors=Unknown("no journal"), built_in=("bridge",))
    verdict = explain_verdict(worse(), CONTRACT, SEEN, kernel, is_candidate=True)
    assert verdict.evidence == ("module xt_statistic was loaded and is not",)


@pytest.mark.parametrize(
    ("check", "is_usual", "leads"),
    [
        (CheckName.PROOF, False, True),
        (CheckName.PROOF, True, False),
        (CheckName.LINKS, False, False),
    ],
)
def test_lapsed_refusal_explains_lost_packets(
    check: CheckName, *, is_usual: bool, leads: bool
) -> None:
    quote = "Extension statistic revision 0 not supported"
    seen = replace(SEEN, cni=cni("flannel", replace(agent("kube-proxy"), refusals=(quote,))))
    contract = replace(CONTRACT, cni=CniPromise(refusals=(("kube-proxy", quote),) * is_usual))
    verdict = explain_verdict(
        worse("x", check), contract, seen, KernelEvidence(), is_candidate=True
    )
    assert (quote in cause(verdict), verdict.in_doubt) == (leads, True)


@pytest.mark.parametrize(
    ("other", "first"), [(CheckName.AGENTS, "runc"), (CheckName.MOUNTS, "a symptom")]
)
def test_runtimes_refusal_leads_unless_the_host_explains_it(other: CheckName, first: str) -> None:
    refused = replace(make_check(CheckName.WORKLOADS, [Finding("pod", "runc")]), clear=("pod",))
    checks = (*worse("x", other).checks, refused)
    verdict = judge_samples(
        [Sample(at=at, checks=checks) for at in (40, 600)], VerdictTimeLimits()
    )
    assert verdict
    assert cause(verdict) == first
