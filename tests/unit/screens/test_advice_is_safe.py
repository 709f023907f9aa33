"""Carries out the advice that follows each recorded failure, and sees what the node boots then.

The node is set up in the README's order, so each update also brings trialboot's own panic=10.
"""

import io
import re
from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Final

import pytest

from tests.unit.core.checks.samples import baseline
from tests.unit.core.trial.incident import worse
from tests.unit.core.trial.updates import logged
from tests.unit.scenarios.node import ICE, NEW, OLD
from tests.unit.screens.life import Life
from tests.unit.screens.steady_nodes import set_up_as_in_the_readme
from tests.unit.screens.transcripts import run
from tests.unit.screens.verdicts import SOUND
from trialboot.core.baseline.baseline import BaselineCni
from trialboot.core.protection.doctor_setting import DoctorSetting
from trialboot.core.status_enums import Phase
from trialboot.core.trial.events import Retried
from trialboot.core.verdict import Verdict
from trialboot.features.bundle.bundle_file import unpack_bundle
from trialboot.features.bundle.replay import replay_bundle
from trialboot.host import records
from trialboot.records.baseline_records import BASELINES
from trialboot.writers import doctor_setting_files

BUNDLES: Final = Path(__file__).parents[1] / "features/bundle/recorded/worse"
KERNEL, FIRMWARE, ARGUMENT = "kernel", "firmware", "iommu=pt"
PANIC: Final = "Kernel panic - not syncing: Fatal exception in interrupt"


@dataclass(frozen=True)
class Failure:
    """How a trial ends, and which part really causes that."""

    verdict: Callable[[], Verdict] | None
    """None if the kernel panics before trialboot runs."""
    culprit: str = KERNEL
    is_named: bool = False
    """The evidence names the culprit, so no trial is needed to find it."""


def replayed(file: Path) -> Callable[[], Verdict]:
    return lambda: replay_bundle(unpack_bundle(file.read_bytes()))


FAILURES: Final[Mapping[str, Failure]] = {
    **{
        file.name: Failure(replayed(file), is_named="refused" in file.name)
        for file in sorted(BUNDLES.iterdir())
    },
    "a service is refused": Failure(worse, is_named=True),
    "panic": Failure(None),
    "bad firmware": Failure(
        lambda: logged(f"ice 0000:18:00.0: {ICE} is invalid"), FIRMWARE, is_named=True
    ),
}
UPDATES: Final = ("kernel", "no metapackage", "with firmware", "with an argument")


@dataclass
class Operator:
    """Does what a screen says."""

    node: Life
    has_upgraded_cni: bool = False

    def run_cni(self, version: str) -> None:
        images = (("cilium-agent", f"cilium:{version}"),)
        item = BaselineCni(agents=("cilium-agent",), images=images)
        records.save(self.node.host, BASELINES, (replace(baseline(), cni=item),))

    def upgrade_cni(self) -> None:
        self.run_cni("v1.20.2")
        self.has_upgraded_cni = True

    def remove_arguments(self, words: str) -> None:
        if "panic=10" in words:
            doctor_setting_files.remove_drop_in(self.node.host, DoctorSetting.PANIC)
        if ARGUMENT in words:
            self.node.grub.arguments = ""
        self.node.menu(self.node.grub.top)

    def follow(self, advice: str) -> None:
        """Carry out the first step of some advice. Advice that is not known here is an error."""
        node = self.node
        steps: Mapping[str, Callable[[re.Match[str]], object]] = {
            r"Nothing to do|To do: install a newer version|To do: drain this node": lambda _: None,
            r"To do: upgrade Cilium v1\.20\.1 ": lambda _: self.upgrade_cni(),
            r"To do: [^;]*?remove '([^']*)' where": lambda found: self.remove_arguments(found[1]),
            rf"(?s).*\nRun: dpkg --remove linux-image-{NEW}": lambda _: node.menu(OLD),
            r"(?s).*\nRun: trialboot retry": lambda _: node.happens(
                Retried(at=node.host.timestamp())
            ),
        }
        for form, step in steps.items():
            if found := re.match(form, advice):
                step(found)
                return
        pytest.fail(f"nobody knows how to follow this: {advice}")


def install(node: Life, update: str, culprit: str) -> None:
    if update == "with firmware" or culprit == FIRMWARE:
        node.install_firmware({ICE: "new ice"})
    if update == "with an argument":
        node.grub.arguments = f" {ARGUMENT}"
    node.upgrade(NEW, has_metapackage=update != "no metapackage")
    node.observe_changes()


def fail_trial(node: Life, failure: Failure) -> None:
    if failure.verdict:
        node.restart()
        node.judge(failure.verdict())
        node.restart()
    else:
        node.write("/var/lib/systemd/pstore/dmesg-ramoops-0", f"<0>[ 2.1] {PANIC}\n")
        node.restart(panics=True, crashed=True)
    node.judge(SOUND)


def read_advice(node: Life) -> str:
    """Return the advice that all three screens give, and assert that none contradicts itself."""
    screens = [run(node, x, io.StringIO()) for x in ("why", "why --verbose", "status", "next")]
    for screen in screens:
        is_expected = re.search(
            r"gets a (new )?trial|once more|tried again|\n  new trial ", screen
        )
        assert not (is_expected and "dpkg --remove" in screen), screen
    found = {re.findall(r"(?m)^(?:Nothing to do|To do).*(?:\nRun: .*)?", x)[0] for x in screens}
    (advice,) = found
    return str(advice)


def boots_culprit(node: Life, culprit: str) -> bool:
    """Return whether the next boot, some days later, loads the part that has failed."""
    node.clock += 2 * 86400
    node.observe_changes()
    if culprit == KERNEL:
        return node.release_of(node.next_load()) == NEW
    armed = node.decision.trial.candidate if node.decision.trial.phase is Phase.ARMED else None
    return bool(armed and armed.update and any(ICE in part for part in armed.update.parts))


@pytest.mark.parametrize(
    "update", [UPDATES[0], *(pytest.param(each, marks=pytest.mark.long) for each in UPDATES[1:])]
)
@pytest.mark.parametrize("name", FAILURES)
def test_following_the_advice_boots_no_failed_part_again(
    name: str, update: str, root: Path
) -> None:
    node, failure = set_up_as_in_the_readme(root), FAILURES[name]
    node.second_trial = True
    operator = Operator(node)
    operator.run_cni("v1.20.1")
    install(node, update, failure.culprit)
    fail_trial(node, failure)
    if node.state()["second_trial"]:
        assert "tries it once more" in read_advice(node)
        assert boots_culprit(node, failure.culprit)
        fail_trial(node, failure)
    advice = read_advice(node)
    assert "panic=10" not in advice
    operator.follow(advice)
    if operator.has_upgraded_cni:
        assert boots_culprit(node, KERNEL), "the promised trial"
        return
    assert not (failure.is_named and failure.culprit == KERNEL), f"not by the evidence: {advice}"
    # Two suspects can only be told apart by a trial of one, which the screen must announce.
    is_announced = node.state()["rest_waits"] or "the rest then gets a trial" in advice
    if failure.is_named or not is_announced:
        assert not boots_culprit(node, failure.culprit), advice
    assert "panic=10" in node.next_load().arguments or not node.next_load().once


def test_removing_panic_by_hand_does_not_end_a_kernels_failure(root: Path) -> None:
    node = set_up_as_in_the_readme(root)
    install(node, "kernel", KERNEL)
    fail_trial(node, FAILURES["panic"])
    Operator(node).remove_arguments("panic=10")
    assert not boots_culprit(node, KERNEL)
