"""Which of the kernel's errors explain a failed boot, and which are proof."""

from dataclasses import replace

import pytest

from tests.unit.core.changed import BAD_FILE, FIRMWARE, NEW_KERNEL
from tests.unit.core.checks.host_states import card, gpu
from tests.unit.core.checks.nodes import FLANNEL, agent, cni
from trialboot.core.baseline.baseline import Baseline, BaselineCni
from trialboot.core.baseline.cluster_items import ExtendedResource
from trialboot.core.baseline.host_items import DeviceDriver
from trialboot.core.baseline.network_items import NodeLink
from trialboot.core.basic_host_facts import BootId, Unknown
from trialboot.core.check_table import CheckName
from trialboot.core.checks.kernel_errors import (
    BootKernelErrors,
    add_log_errors_to_verdict,
    select_new_firmware_failures,
)
from trialboot.core.checks.usual_kernel_errors import MAX_ERRORS, limit_kernel_error_lines
from trialboot.core.checks.verdict_from_samples import (
    SampledChecks,
    VerdictTimeLimits,
    judge_samples,
)
from trialboot.core.failure_cause import extract_quoted_kernel_line, sort_cause_first
from trialboot.core.sample.devices_and_mounts import BusDevice, HostState
from trialboot.core.sample.network_facts import NodeSample
from trialboot.core.status_enums import Outcome
from trialboot.core.verdict import BrokenItemFinding, Verdict, make_check, names_of_broken_items

GPU = BusDevice(
    address="0000:3b:00.0", alias="pci:v000010DEd000020B0sv00000000sd00000000bc03sc02i00"
)
SEEN = NodeSample(
    network=FLANNEL.network, cni=FLANNEL.cni, modules=(), host=HostState(devices=(GPU,))
)
CONTRACT = Baseline(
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
    cni=BaselineCni(refusals=()),
    links=(NodeLink(name="eth0", kind="", bus="0000:00:03.0"), NodeLink(name="eth1", kind="")),
    devices=(DeviceDriver(model="gpu 10de:20b0", drivers=("nvidia",), count=1),),
    modules=("bridge", "xt_statistic"),
)


def worse(subject: str = "link: eth0", name: CheckName = CheckName.LINKS) -> Verdict:
    check = make_check(name, [BrokenItemFinding(subject, "a symptom")])
    return Verdict(
        outcome=Outcome.WORSE,
        reasons=check.reasons,
        checks=(check,),
        in_doubt=True,
        elsewhere=True,
    )


def explain(verdict: Verdict, *errors: str, usual: tuple[str, ...] | None = ()) -> Verdict:
    kernel = BootKernelErrors(errors=errors, usual=usual, changes=(FIRMWARE,))
    return add_log_errors_to_verdict(verdict, CONTRACT, SEEN, kernel, is_candidate=True)


def cause(verdict: Verdict) -> str:
    return verdict.reasons[0]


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
    assert (verdict.kernel_errors, verdict.rests_on_log) == ((line,), True)
    findings = [*verdict.reasons, *verdict.evidence]
    assert sort_cause_first(findings) == findings
    assert list(map(extract_quoted_kernel_line, verdict.reasons)) == [line, ""]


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
    kernel = BootKernelErrors(errors=(BAD_FILE,), usual=())
    assert add_log_errors_to_verdict(worse(), CONTRACT, SEEN, kernel, is_candidate=False).elsewhere


def test_changed_file_leads_and_quotes_are_bounded() -> None:
    verdict = explain(worse(), *(f"eth0: error e{n}" for n in range(99)), BAD_FILE)
    assert cause(verdict).endswith(BAD_FILE)
    assert sum(line.startswith("the kernel") for line in verdict.reasons + verdict.evidence) == 8


def test_flood_displaces_no_other_error() -> None:
    assert limit_kernel_error_lines([*(f"sector {n}" for n in range(999)), "", BAD_FILE])[8:] == (
        BAD_FILE,
    )
    assert len(limit_kernel_error_lines(f"x{n}" for n in range(999))) == MAX_ERRORS


def test_built_in_module_is_not_missed() -> None:
    kernel = BootKernelErrors(errors=Unknown("no journal"), built_in=("bridge",))
    verdict = add_log_errors_to_verdict(worse(), CONTRACT, SEEN, kernel, is_candidate=True)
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
    baseline = replace(CONTRACT, cni=BaselineCni(refusals=(("kube-proxy", quote),) * is_usual))
    verdict = add_log_errors_to_verdict(
        worse("x", check), baseline, seen, BootKernelErrors(), is_candidate=True
    )
    assert (quote in cause(verdict), verdict.in_doubt) == (leads, True)


@pytest.mark.parametrize(
    ("other", "first"), [(CheckName.AGENTS, "runc"), (CheckName.MOUNTS, "a symptom")]
)
def test_runtimes_refusal_leads_unless_the_host_explains_it(other: CheckName, first: str) -> None:
    refused = replace(
        make_check(CheckName.WORKLOADS, [BrokenItemFinding("pod", "runc")]), clear=("pod",)
    )
    checks = (*worse("x", other).checks, refused)
    verdict = judge_samples(
        [SampledChecks(at=at, checks=checks) for at in (40, 600)], VerdictTimeLimits()
    )
    assert verdict
    assert cause(verdict) == first


# --- compared with the known-good ---------------------------------------------------------------

NIC = "mlx5_core 0000:00:03.0:"
EVENT = "ACCESS_REG(0x805) op_mod(0x1) failed, status bad parameter(0x3)"


@pytest.mark.parametrize(
    ("before", "now", "is_new"),
    [
        (f"cmd_check:756:(pid 1): {EVENT}", f"cmd_out_err:808:(pid 2): {EVENT}, err(-22)", False),
        ("Cannot read the sensor", "failed to read sensor 3: -5", False),
        ("failed to init port", "failed to init queues", True),
        ("cannot parse a/one.bin", "cannot parse a/two.bin", True),
        ("firmware: failed to load a.bin (-2)", "firmware: failed to load a.bin (-22)", True),
    ],
)
def test_reworded_error_is_not_new(before: str, now: str, *, is_new: bool) -> None:
    verdict = explain(worse(), f"{NIC} {now}", usual=(f"{NIC} {before}",))
    assert (verdict != explain(worse()), verdict.in_doubt) == (is_new, not is_new)


def test_error_that_replaces_a_usual_one_in_a_new_kernel_is_only_quoted() -> None:
    old, new = f"{NIC} {EVENT}", f"{NIC} no such counter"
    for errors, leading in (((new,), ()), ((old, new), (new,))):
        kernel = BootKernelErrors(errors=errors, usual=(old,), changes=(NEW_KERNEL,))
        verdict = add_log_errors_to_verdict(worse(), CONTRACT, SEEN, kernel, is_candidate=True)
        assert verdict.kernel_errors == leading


def test_noise_hides_neither_failed_firmware_nor_another_driver() -> None:
    noise = [f"FS-Cache: cookie c{n}" for n in range(MAX_ERRORS)]
    firmware, disk = "qat: failed to load firmware", "nvme: timeout"
    verdict = explain(worse(), *limit_kernel_error_lines([*noise, firmware]), disk)
    assert list(map(extract_quoted_kernel_line, verdict.evidence[2:5])) == [
        firmware,
        noise[0],
        disk,
    ]


def test_known_good_names_the_errors_of_the_trial_that_it_logs_too() -> None:
    kernel = BootKernelErrors(
        errors=("eth0: stall 2",), of_failed_trial=(BAD_FILE, "eth0: stall 1")
    )
    verdict = add_log_errors_to_verdict(SOUND, CONTRACT, SEEN, kernel, is_candidate=False)
    assert verdict == replace(SOUND, shared_errors=("eth0: stall 1",))


def test_failure_that_is_conclusive_by_itself_does_not_rest_on_the_log() -> None:
    assert not explain(replace(worse(), in_doubt=False, elsewhere=False), BAD_FILE).rests_on_log


# --- devices that keep their driver -------------------------------------------------------------

SOUND = Verdict(outcome=Outcome.SOUND, reasons=("well",), checks=(make_check(CheckName.DEVICES),))
BOUND = replace(SEEN, host=HostState(devices=(card(), gpu())))
WITH_GPU = replace(
    CONTRACT,
    devices=(
        DeviceDriver(model="gpu 10de:20b5", drivers=("nvidia",), count=1),
        DeviceDriver(model="network 8086:1572", drivers=("i40e",), count=1),
    ),
    resources=(ExtendedResource(name="nvidia.com/gpu", amount=1),),
)
WEDGED = "i915 0000:af:00.0: Failed to initialize GPU, declaring it wedged!"
OTHER_WEDGED = WEDGED.replace("af", "b0")
NOT_FOUND = "nvidia 0000:af:00.0: Direct firmware load for gsp.bin failed with error -2"
NO_HUC = "i915 0000:af:00.0: HuC firmware i915/huc.bin: fetch failed -ENOENT"
DEVICE_LOGS = {
    "a GPU is given up": ((), (WEDGED,), "gpu"),
    "a GPU lacks firmware": ((NOT_FOUND,), (NO_HUC,), "gpu"),
    "it gets worse": ((NO_HUC,), (NO_HUC, WEDGED), "gpu"),
    "a second GPU dies": ((OTHER_WEDGED,), (OTHER_WEDGED, WEDGED), "gpu"),
    "safe mode": ((), ("ice 0000:3b:00.0: DDP not found. Entering Safe Mode",), "network"),
    "it was dead before": ((WEDGED,), (WEDGED,), ""),
    "the same, at another address": ((OTHER_WEDGED,), (WEDGED,), ""),
    "the same, in other words": ((NO_HUC,), ("xe 0000:af:00.0: cannot load firmware",), ""),
    "nothing to compare with": (None, (WEDGED,), ""),
    "a driver tries another name first": ((), (NOT_FOUND,), ""),
    "a NIC works without it": ((), ("r8169 0000:3b:00.0: Unable to load firmware a.fw (-2)",), ""),
    "a device outside the baseline": ((), (OTHER_WEDGED,), ""),
}


@pytest.mark.parametrize(("usual", "errors", "kind"), DEVICE_LOGS.values(), ids=DEVICE_LOGS)
def test_newly_failed_firmware_fails_only_a_trial(
    usual: tuple[str, ...] | None, errors: tuple[str, ...], kind: str
) -> None:
    kernel = BootKernelErrors(errors=errors, usual=usual)
    verdict = add_log_errors_to_verdict(SOUND, WITH_GPU, BOUND, kernel, is_candidate=True)
    assert [one.split()[1] for one in names_of_broken_items(verdict.checks)] == kind.split()
    assert (verdict.outcome, verdict.kernel_errors, verdict.rests_on_log) == (
        ("worse", errors[-1:], True) if kind else ("sound", (), False)
    )
    assert add_log_errors_to_verdict(SOUND, WITH_GPU, BOUND, kernel, is_candidate=False) == SOUND


@pytest.mark.parametrize("lost", ["resource: nvidia.com/gpu", "route: x"])
def test_error_of_a_gpu_explains_its_lost_resource(lost: str) -> None:
    kernel = BootKernelErrors(errors=(NOT_FOUND,), usual=())
    verdict = add_log_errors_to_verdict(worse(lost), WITH_GPU, BOUND, kernel, is_candidate=True)
    assert (NOT_FOUND in cause(verdict)) == ("gpu" in lost)


@pytest.mark.parametrize("is_candidate", [True, False])
def test_error_of_the_kernel_goes_before_the_verifier_as_the_cause(*, is_candidate: bool) -> None:
    refused = replace(worse(), refused_by_verifier=True)
    kernel = BootKernelErrors(errors=("e1000 0000:00:03.0: probe failed",), usual=())
    found = add_log_errors_to_verdict(refused, CONTRACT, SEEN, kernel, is_candidate=is_candidate)
    assert found.refused_by_verifier is bool(found.kernel_errors) is is_candidate


def test_lapsed_refusal_of_a_program_is_the_verifiers() -> None:
    refusing = replace(agent("cilium-agent"), refusals=("program a: load program: EINVAL",))
    seen = replace(SEEN, cni=cni("cilium", refusing))
    lost = worse("x", CheckName.PROOF)
    verdict = add_log_errors_to_verdict(
        lost, CONTRACT, seen, BootKernelErrors(), is_candidate=True
    )
    assert verdict.refused_by_verifier


@pytest.mark.parametrize(
    ("usual", "new"), [((), (BAD_FILE,)), ((BAD_FILE,), ()), (None, ())], ids=["new", "old", "?"]
)
def test_only_a_drivers_new_report_is_a_firmware_failure(
    usual: tuple[str, ...] | None, new: tuple[str, ...]
) -> None:
    lookup = "ice 0000:3b:00.0: Direct firmware load for intel/ice.pkg failed with error -2"
    kernel = BootKernelErrors(errors=(lookup, "eth1: Link is Down", BAD_FILE), usual=usual)
    assert select_new_firmware_failures(kernel) == new
