"""Outages of tests/incidents.md that are stopped before or after the verdict, as data."""

from pathlib import Path

import pytest

from tests.unit.core.checks.cluster_views import view
from tests.unit.core.trial import samples
from tests.unit.core.trial.next_boots import describe_reboot_obstacles
from tests.unit.core.trial.probations import AT, GUARDED, NEW, OLD, POLICY
from tests.unit.core.update.module_trees import compared, tree
from tests.unit.features.fleet.rules.applications import FALL, Pods, apps, broken, seen
from tests.unit.features.fleet.rules.samples import at
from tests.unit.scenarios.whole_nodes import armed_node
from trialboot.core.status_enums import Phase
from trialboot.core.timestamp import add_seconds
from trialboot.core.trial.events import Booted
from trialboot.core.trial.how_boots_ended import BootEnd, BootEndKind
from trialboot.core.trial.state_machine.transitions import step
from trialboot.core.update.compare_boots import list_failed_pre_checks
from trialboot.core.update.modules_and_devices import Module
from trialboot.records import next_and_past_boot_records


@pytest.mark.parametrize(
    ("name", "folder"),
    [
        pytest.param("aufs", "ubuntu/aufs", id="kubernetes#14162"),
        pytest.param("i915", "drivers/gpu/drm/i915", id="home-ops#8500"),
    ],
)
def test_lost_module_is_refused(name: str, folder: str) -> None:
    used = Module(name=name, references=2, path=f"kernel/{folder}/{name}.ko")
    hint = "is a package such as linux-modules-extra missing?"
    assert list_failed_pre_checks(compared(tree(name), tree(), used)) == (
        f"{name} is missing from the next kernel (in use); {hint}",
    )


def test_cut_menu_forbids_the_reboot(tmp_path: Path) -> None:
    """AKS#412."""
    node, trial = armed_node(tmp_path)
    menu = (tmp_path / "boot/grub/grub.cfg").read_text()
    found = []
    for text in (menu, f"true; fi\n{menu[menu.rindex('insmod gzio') :]}"):
        node.write("/boot/grub/grub.cfg", text)
        after = node.decide(trial)
        next_boot = next_and_past_boot_records.NEXT_BOOT.load(node.host)
        found.append(
            describe_reboot_obstacles(
                after, next_boot, package_run="", unfinished=False, stale=False
            )
        )
    whole, (cut,) = found
    assert whole == ()
    assert cut.endswith("line 1: «fi» is a syntax error to GRUB there")


def test_candidate_that_never_comes_up_fails() -> None:
    """Intel's microcode#96 and lxc-ci#976: the one-shot is used up, and the known-good runs."""
    trial = step(samples.WAITING, samples.booted(samples.GOOD), POLICY).trial
    failed = [one.fingerprint for one in trial.condemned]
    assert (trial.phase, failed) == (Phase.CONDEMNED, [samples.NEW.boot_set.fingerprint])


@pytest.mark.parametrize(
    ("how", "hours", "count"),
    [
        pytest.param(BootEndKind.PANIC, 1, 2, id="AKS#1204"),
        pytest.param(BootEndKind.UNKNOWN, 8, 3, id="ansible-role-upgrade#11"),
        pytest.param(BootEndKind.UNKNOWN, 48, 3, id="microcode#15"),
    ],
)
def test_crashes_fail_the_probation(how: BootEndKind, hours: int, count: int) -> None:
    trial, ends = GUARDED, ()
    for number in range(1, count + 1):
        assert trial.known_good == NEW.boot_set
        now, boot = add_seconds(AT, number * hours * 3600), f"boot-{number}"
        ends += (
            BootEnd(boot=trial.boot, found_in=boot, at=now, release=NEW.boot_set.release, how=how),
        )
        event = Booted(at=now, boot=boot, running=NEW, once_pending=False, ends=ends)
        trial = step(trial, event, POLICY).trial
    assert (trial.phase, trial.known_good) == (Phase.CONDEMNED, OLD.boot_set)


@pytest.mark.parametrize(
    "hit",
    [
        pytest.param(apps("abc", restarted_at=at(47)), id="kubernetes#105762"),
        pytest.param(broken("abc"), id="bottlerocket#4261"),
        pytest.param(apps("abc", is_ready=False), id="bottlerocket#4308"),
    ],
)
def test_soak_holds_the_fleet_if_half_the_applications_are_hit(hit: Pods) -> None:
    found = seen(view(*hit, *apps("def"), gpus=2), past=apps("abcdef"))
    assert found.trouble == f"{FALL}a, b, c"
