"""What waits for a reboot with permission is reported as a one-shot, never as a failure."""

from dataclasses import replace

import pytest

from tests.unit.core.trial.flat import flat_replace
from tests.unit.snapshot.snapshots import ENTRY_OF_OLD, boot_kept, boot_known_good, look, upgrade
from tests.unit.workers.debian_host import NEW, NEXT_BOOT, debian
from trialboot.core.menus.grub import format_environment
from trialboot.core.menus.menu import INSTEAD_WORD, KNOWN_GOOD
from trialboot.core.rollout.armed_update import wanted_update_as_named_on_board
from trialboot.core.rollout.board import BoardMembership, OneShotAwaitingTurn
from trialboot.core.status_enums import Phase
from trialboot.core.trial.state_types import BootSetWithEntry
from trialboot.host import records
from trialboot.records import fleet_records
from trialboot.records.baseline_records import BASELINES
from trialboot.snapshot.update_awaiting_turn import needs_fleet_permission


@pytest.fixture
def host(tmp_path):
    return debian(tmp_path)


@pytest.fixture
def trial(host):
    """Arm a newer kernel, which waits, and boot the known-good."""
    _, trial = boot_kept(host)
    upgrade(host)
    found = look(host, trial)
    candidate = BootSetWithEntry(entry=found.wanted.entry, boot_set=found.wanted.boot_set)
    waiting = OneShotAwaitingTurn(
        entry=candidate.entry, fingerprint=candidate.boot_set.fingerprint
    )
    records.save(host.host, fleet_records.WAITING, waiting)
    return flat_replace(trial, phase=Phase.ARMED, candidate=candidate)


def learned(trial):
    """Let the trial know what runs in this boot."""
    running = BootSetWithEntry(entry=KNOWN_GOOD, boot_set=trial.known_good)
    return replace(trial, boot=NEXT_BOOT, running=running)


def test_waiting_candidate_is_reported_as_pending_one_shot(host, trial):
    next_boot = look(host, trial)
    assert (next_boot.once, next_boot.once_pending) == (trial.candidate, True)
    assert next_boot.running.entry == KNOWN_GOOD
    records.remove(host.host, fleet_records.WAITING)
    gone = look(host, trial)
    assert (gone.once, gone.once_pending) == (None, False)


def test_waiting_candidate_hides_foreign_one_shot_until_this_boot_is_identified(host, trial):
    host.write("/boot/grub/grubenv", format_environment({"next_entry": ENTRY_OF_OLD}))
    assert look(host, trial).once == trial.candidate
    assert look(host, learned(trial)).once.entry == ENTRY_OF_OLD
    assert look(host, learned(trial)).once_pending


def test_waiting_candidate_stays_pending_if_menu_is_unreadable(host, trial):
    (host.root / "boot/grub/grub.cfg").unlink()
    for known in (trial, learned(trial)):
        assert look(host, known).once_pending
    assert "grub.cfg" in look(host, learned(trial)).once.why


def test_grub_fallback_is_not_attributed_to_waiting_candidate(host, trial):
    boot_known_good(host, trial.known_good, f" {INSTEAD_WORD}=fallback")
    assert look(host, trial).instead == ""
    assert look(host, flat_replace(trial, phase=Phase.STEADY)).instead == "fallback"


# --- what others know it by ---------------------------------------------------------------------


def test_config_key_fleet_like_changes_group_of_node_but_not_its_candidate(host, trial):
    candidate = wanted_update_as_named_on_board(look(host, trial))
    assert candidate.parts == (f"kernel {NEW} #1 SMP",)
    host.write("/etc/trialboot/trialboot.toml", '[fleet]\nlike = "gpu"\n')
    labelled = wanted_update_as_named_on_board(look(host, trial))
    assert labelled.parts == candidate.parts
    assert labelled.node_group != candidate.node_group


def test_node_with_cni_but_no_baseline_belongs_to_no_group_in_fleet(host, trial):
    host.write("/etc/cni/net.d/05-cilium.conflist", '{"plugins": [{"type": "cilium-cni"}]}')
    candidate = wanted_update_as_named_on_board(look(host, trial))
    assert candidate.parts
    assert candidate.node_group == ""


@pytest.mark.parametrize(
    ("path", "text"),
    [("/etc/trialboot/trialboot.toml", "[fleet\n"), (BASELINES, "half a record")],
)
def test_no_candidate_is_reported_to_fleet_if_config_or_baseline_is_unreadable(
    host, trial, path, text
):
    assert wanted_update_as_named_on_board(look(host, trial))
    host.write(path, text)
    assert wanted_update_as_named_on_board(look(host, trial)) is None


def test_unchanged_host_reports_no_candidate_to_fleet(host):
    assert wanted_update_as_named_on_board(look(host)) is None


# --- does a reboot need leave? ------------------------------------------------------------------


@pytest.mark.parametrize(
    ("seen", "configuration", "asks"),
    [
        (False, "", False),
        (True, "", True),
        (True, "[node]\nenabled = false\n", False),
        (False, '[fleet]\nlock = "https://locks.example.com"\n', True),
        (True, "[fleet\n", True),
        (False, "[fleet\n", False),
    ],
)
def test_reboot_needs_permission_if_rollout_board_or_lock_is_used(host, seen, configuration, asks):
    records.save(host.host, fleet_records.MEMBERSHIP, BoardMembership(seen=seen))
    host.write("/etc/trialboot/trialboot.toml", configuration)
    assert needs_fleet_permission(host.host) is asks
