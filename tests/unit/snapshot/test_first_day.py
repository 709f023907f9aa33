"""A host that was updated since its boot: its present files are its first fallback."""

import time
from pathlib import Path

import pytest

from tests.unit.scenarios.node import ICE, Node, furnish, node
from tests.unit.workers.debian_host import NEW, OLD
from trialboot.cli import commands
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.status_enums import Outcome, Phase
from trialboot.core.trial.actions import BootOnce, Keep, PinKnownGood
from trialboot.core.trial.events import Judgement, SnapshotTaken
from trialboot.core.trial.next_boot_summary import make_booted_event
from trialboot.core.trial.state import Trial, with_boot_loader_given_back
from trialboot.core.trial.state_machine.transitions import step
from trialboot.core.trial.state_types import BootSetWithEntry
from trialboot.core.trial.trial_settings import TrialSettings
from trialboot.core.verdict import Verdict
from trialboot.writers.boot_store import boot_sets
from trialboot.writers.boot_store.boot_sets import BootSetSources

ARMED = TrialSettings(armed=True)


def updated_before_installation(root: Path) -> Node:
    host = furnish(Node(root), OLD)
    host.menu(OLD)
    host.boots(OLD, started=time.time() - 3600)
    return host


def updated_while_observed(root: Path) -> Node:
    host = node(root)
    host.install_firmware({ICE: "ice 1.3.36.0"})
    return host


def assert_first_reboot_is_a_trial(host: Node, trial: Trial) -> None:
    """Decide as the daemon does, and keep the known-good from the files that are there now."""
    next_boot = host.look()
    assert f"{OLD} runs, but has never booted with its present files" in next_boot.provisional
    trial = step(trial, make_booted_event(next_boot), ARMED).trial
    verdict = Verdict(outcome=Outcome.SOUND, reasons=())
    pinned = step(trial, Judgement(at=next_boot.taken_at, boot=trial.boot, verdict=verdict), ARMED)
    keep = pinned.todo[0]
    assert isinstance(keep, Keep)
    assert keep.boot_set.release == OLD
    sources = BootSetSources(
        kernel=host.image.format(OLD),
        initrds=(host.initrd.format(OLD),),
        firmware="/lib/firmware",
        modules=f"/lib/modules/{OLD}",
    )
    boot_sets.keep_boot_set(host.host, keep.boot_set, sources)
    host.remember(pinned.trial)
    next_boot = host.look()
    assert next_boot.provisional in next_boot.not_seen
    assert isinstance(next_boot.wanted, BootSetWithEntry)
    assert next_boot.wanted.boot_set.release == NEW
    wanted = BootSetWithEntry(entry=next_boot.wanted.entry, boot_set=next_boot.wanted.boot_set)
    armed = step(pinned.trial, SnapshotTaken(at=next_boot.taken_at, wanted=wanted), ARMED)
    assert armed.trial.phase is Phase.ARMED
    assert (armed.todo[0], armed.todo[-1]) == (PinKnownGood(keep.boot_set), BootOnce(wanted.entry))


def test_new_kernel_is_tried_even_if_host_was_updated_before_trialboot_install(
    tmp_path: Path,
) -> None:
    host = updated_before_installation(tmp_path).install_next()
    host.arm()
    assert_first_reboot_is_a_trial(host, Trial())


def test_new_kernel_is_tried_even_if_host_was_updated_in_observe_mode(tmp_path: Path) -> None:
    host = updated_while_observed(tmp_path).install_next()
    observed = host.look()
    assert not observed.provisional, "an observed host reports all that has changed since its boot"
    host.arm()
    assert_first_reboot_is_a_trial(
        host, step(Trial(), make_booted_event(observed), TrialSettings()).trial
    )


def test_kernel_installed_between_arming_and_reboot_is_tried(tmp_path: Path) -> None:
    host = updated_before_installation(tmp_path)
    host.arm()
    before = host.look()
    host.install_next()
    assert_first_reboot_is_a_trial(host, step(Trial(), make_booted_event(before), ARMED).trial)


def rebuild_kernel(host: Node) -> None:
    host.install_kernel(OLD, build="#2 SMP")


def change_arguments(host: Node) -> None:
    menu = host.host.read_text("/boot/grub/grub.cfg")
    host.write("/boot/grub/grub.cfg", menu.replace(" quiet", " quiet crashkernel=512M"))


@pytest.mark.parametrize("change", [lambda _: None, rebuild_kernel, change_arguments])
@pytest.mark.parametrize("begin", [updated_before_installation, updated_while_observed])
def test_present_files_are_the_fallback_although_no_update_waits(
    tmp_path: Path, begin, change
) -> None:
    host = begin(tmp_path)
    change(host)
    host.arm()
    found = host.look()
    assert found.provisional
    assert found.running.boot_set == found.wanted.boot_set


def test_running_kernel_that_was_removed_is_no_fallback(tmp_path: Path) -> None:
    host = updated_before_installation(tmp_path).install_next()
    host.write(host.image.format(OLD), host.host.path(host.image.format(NEW)).read_bytes())
    assert isinstance(host.look().running, Unknown)


def test_known_good_from_before_a_disarm_is_not_replaced_by_a_provisional_one(
    tmp_path: Path,
) -> None:
    host = node(tmp_path)
    trial = host.prove()
    host.remember(with_boot_loader_given_back(trial))
    host.install_firmware({ICE: "ice 1.3.36.0"})
    assert host.look().running == trial.running


def test_pinned_known_good_is_never_replaced_by_a_provisional_one(tmp_path: Path) -> None:
    host = node(tmp_path)
    trial = host.prove()
    host.remove(f"/lib/firmware/{ICE}")
    host.install_firmware({ICE: "ice 1.3.36.0"})
    next_boot = host.install_next().look()
    assert (next_boot.running, next_boot.provisional) == (trial.running, "")


def test_arm_says_that_the_known_good_is_provisional(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    host = updated_before_installation(tmp_path).install_next()
    host.write("/sys/dev/block/8:2/partition", "2\n")
    host.write("/etc/grub.d/09_trialboot", "#!/bin/sh\n").chmod(0o755)
    assert commands.main(["arm"], host.host) == 0
    said = " ".join(capsys.readouterr().err.split())
    assert f"known-good: the first one is provisional: {OLD} runs, but has never booted" in said
    assert "reboot once" not in said
