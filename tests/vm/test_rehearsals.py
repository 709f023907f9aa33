"""The next kernel is asked in a small virtual machine, natively: what it refuses is known then."""

from __future__ import annotations

from dataclasses import dataclass
from pathlib import Path

import pytest

from tests.bpf.objects import build
from tests.vm.image import Image
from tests.vm.rehearsal.machines import Kernel, fetch_tools, read_node, replay, unpack_kernel
from tests.vm.rehearsing import ROOT, RehearsingNode, kernel_of, make_node
from tests.vm.releases import OLD
from tests.vm.stories import BAD, GOOD
from trialboot.features.load_test import bpf_object_store
from trialboot.features.load_test.rules.result import Accepted, KeptObjectsManifest, RefusedProgram
from trialboot.features.rehearsal.rules.result import were_programs_and_initrd_accepted
from trialboot.features.rehearsal.rules.virtual_machine import (
    FOLDER,
    GuestResults,
    NetworkNeeds,
    NetworkTestStep,
    map_failed_steps_to_errors,
)
from trialboot.features.rehearsal.virtual_machines import EntryFiles, GuestRunner
from trialboot.host import records

pytestmark = pytest.mark.vm


@pytest.fixture
def kernels(image: Image, tmp_path_factory: pytest.TempPathFactory) -> tuple[Path, Path]:
    """The files of 6.12 and 7.2."""
    folder = tmp_path_factory.getbasetemp() / "kernels"
    folder.mkdir(exist_ok=True)
    return kernel_of(image, GOOD, folder), kernel_of(image, BAD, folder)


@pytest.fixture
def node(image: Image, tmp_path: Path, kernels: tuple[Path, Path]) -> RehearsingNode:
    """A node that runs 6.12 and wants 7.2, both with the initrd of 6.12."""
    return make_node(tmp_path / "node", *kernels, image.initrd(GOOD).read_bytes())


def test_rehearsal_detects_bpf_programs_refused_by_next_kernel(node: RehearsingNode) -> None:
    """Its verifier refuses one program, and says why; the running one takes it in the guest.

    So it does in the form in which Cilium up to 1.17 compiles its programs.
    """
    objects = ("cilium", "set_retval", "iproute2", "iproute2_set_retval")
    node.keep(**{name: build(name) for name in objects})
    found = node.rehearse()
    assert [Path(each.name).stem for each in found.refused] == [
        "set_retval",
        "iproute2_set_retval",
    ]
    for each in found.refused:
        assert (each.program, each.shipped) == ("cil_set_retval", False)
        assert "R1 is not a scalar" in each.why
    assert (found.taken, found.initrd, found.unknown, found.untried) == (2, "", "", "")
    assert not were_programs_and_initrd_accepted(found)


@pytest.mark.long
def test_truncated_initrd_is_reported_even_if_cni_programs_load(node: RehearsingNode) -> None:
    """One guest is enough where nothing is refused; the kernel says what its initrd lacks."""
    whole = (node.root / f"boot/initrd.img-{node.runs}").read_bytes()
    node.write(f"/boot/initrd.img-{node.wants}", whole[: len(whole) * 6 // 10])
    node.keep(cilium=build("cilium"))
    found = node.rehearse()
    assert (found.taken, found.refused, found.unknown) == (1, (), "")
    assert "truncated" in found.initrd


@pytest.mark.long
def test_good_initrd_finds_simulated_root_disk(
    image: Image, tmp_path: Path, kernels: tuple[Path, Path]
) -> None:
    """A node that runs 7.2 wants 6.12."""
    node = make_node(tmp_path / "node", *reversed(kernels), image.initrd(GOOD).read_bytes())
    node.lie_on_a_disk()
    found = node.rehearse()
    assert (found.finds_root, found.initrd, found.unknown) == (True, "", "")


@pytest.mark.long
def test_initrd_without_matching_modules_fails_to_find_root_disk(
    node: RehearsingNode,
) -> None:
    """7.2 has the initrd of 6.12, which finds the root on the same disk."""
    node.lie_on_a_disk()
    found = node.rehearse()
    assert not found.finds_root
    assert found.initrd == f"its root was not found: {ROOT.partition('=')[2]} does not exist"


def test_rehearsal_timeout_gives_unknown_result(node: RehearsingNode) -> None:
    node.keep(set_retval=build("set_retval"))
    found = node.rehearse(seconds=1)
    assert "did not finish" in found.unknown
    assert not found.refused
    assert not found.initrd


# --- on each kernel ------------------------------------------------------------------------------

FORMS = ("cilium", "iproute2", "iproute2_in_memory", "iproute2_set_retval", "iproute2_too_large")


def _ask(node: RehearsingNode) -> GuestResults:
    """Boot the kernel that the node runs in a small virtual machine, and load what is kept."""
    host = node.host
    manifest = records.load(host, bpf_object_store.MANIFEST, KeptObjectsManifest)
    assert isinstance(manifest, KeptObjectsManifest)
    host.path(FOLDER).mkdir(parents=True)
    machines = GuestRunner(
        host, lambda guest: node._run(guest, 300.0), manifest, lambda _: NetworkNeeds()
    )
    report = machines.boot_kernel_and_run_tests(
        EntryFiles(release=node.runs, kernel=f"/boot/vmlinuz-{node.runs}")
    )
    assert isinstance(report, GuestResults), report
    return report


@pytest.mark.long
@pytest.mark.parametrize("series", [OLD, GOOD, BAD])
def test_each_kernel_accepts_valid_bpf_objects_in_both_formats_cilium_uses(
    image: Image, tmp_path: Path, series: str
) -> None:
    kernel = kernel_of(image, series, tmp_path)
    node = make_node(tmp_path / "node", kernel, kernel, b"")
    node.keep(**{name: build(name) for name in FORMS})
    said = {Path(one.name).stem: one.result for one in _ask(node).test.objects}
    assert set(said) == set(FORMS)
    for name in FORMS[:3]:
        taken = said[name]
        assert isinstance(taken, Accepted), taken
        assert len(taken.programs) == 3
    large, number = said["iproute2_too_large"], said["iproute2_set_retval"]
    assert isinstance(large, RefusedProgram), large
    assert (large.program, large.error) == ("cil_too_large", "E2BIG")
    assert isinstance(number, RefusedProgram if series == BAD else Accepted), number


# --- what else its network needs -----------------------------------------------------------------


@dataclass(frozen=True)
class Network:
    """What a node that runs 6.12 needs, the kernel that it wants, and the tools for both."""

    needs: NetworkNeeds
    wanted: Kernel
    tools: dict[str, bytes]


@pytest.fixture(scope="module")
def network(image: Image, tmp_path_factory: pytest.TempPathFactory) -> Network:
    """Make a node with something of every common CNI, and have it read by the product."""
    folder = tmp_path_factory.mktemp("network")
    tools = fetch_tools(folder)
    kernels = tmp_path_factory.getbasetemp() / "kernels"
    kernels.mkdir(exist_ok=True)
    needs = read_node(unpack_kernel(image, GOOD, kernels), folder, tools)
    return Network(needs, unpack_kernel(image, BAD, kernels), tools)


def _needs_mark(step: NetworkTestStep) -> bool:
    """Tell whether a rule set has the target MARK; the new iptables has a match of its own."""
    return "-j MARK" in step.text or ("legacy" in step.name and "-m mark" in step.text)


@pytest.mark.long
def test_missing_xt_mark_module_fails_only_rules_that_need_it(
    network: Network, tmp_path: Path
) -> None:
    """Without it no Service is reached by IPv6. All else is made again: nothing cries wolf."""
    for path in network.wanted.modules.rglob("xt_mark.ko*"):
        path.unlink()
    report = replay(network.wanted, tmp_path, network.tools, network.needs)
    steps = network.needs.steps
    assert [step.name for step in report.steps] == [step.name for step in steps]
    lost = map_failed_steps_to_errors([*report.modules, *report.steps])
    assert set(lost) == {
        "module xt_mark",
        *(step.name for step in steps if _needs_mark(step)),
    }
    assert "MARK" in lost["rules of ip6tables-nft, table mangle"]
    kinds = {step.name.split(",")[0] for step in steps}
    assert kinds >= {
        *("link of type vxlan nolearning", "link of type netkit", "IPv4 rules by fwmark"),
        *("rules of ip6tables-nft", "rules of iptables-legacy", "nftables table inet host"),
        *("ipset of type hash:net", "IPVS by rr"),
        "packets of a pod to a Service over vxlan",
    }
