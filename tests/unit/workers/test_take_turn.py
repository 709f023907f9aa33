"""What GRUB boots after a reboot: the candidate if it has permission, else the known-good."""

from dataclasses import replace

import pytest

from tests.unit.core.trial.flat import flat_replace
from tests.unit.loaders.host_folder import OLD, SIMPLE, PowerCutError, power_for, refused_below
from tests.unit.workers.fleet_host import GO, WAIT, armed_node
from tests.unit.workers.standing import stand
from trialboot.core import daemon_paths
from trialboot.core.basic_host_facts import BootId, EntryId
from trialboot.core.errors import HostError, LoaderError
from trialboot.core.menus.menu import KNOWN_GOOD
from trialboot.core.rollout.board import (
    BoardMembership,
    BoardUpdate,
    LastTakenTurn,
    OneShotAwaitingTurn,
)
from trialboot.core.status_enums import Phase
from trialboot.core.timestamp import NEVER
from trialboot.core.trial.actions import BootOnce
from trialboot.core.trial.queries.boot_marker_evidence import PredictedBoot
from trialboot.core.trial.state import Decision
from trialboot.core.trial.state_types import Hold
from trialboot.host import records
from trialboot.loaders.grub import Grub
from trialboot.loaders.one_shots.environment_block import EnvironmentBlock
from trialboot.records import fleet_records, trial_records
from trialboot.records.expected_boot_records import FORETOLD
from trialboot.snapshot.boot_marker_files import (
    MARKS,
    read_predicted_boot_entry,
    save_predicted_boot_entry,
)
from trialboot.snapshot.update_awaiting_turn import is_candidate_waiting
from trialboot.workers import take_turn

IDLE = "trialboot: this reboot boots the known-good 6.1.0-56-amd64, and 6.12.117-amd64 waits: "


@pytest.fixture
def node(tmp_path):
    made = armed_node(tmp_path)
    made.arm(seen=True)
    return made


def test_one_shot_is_set_and_candidate_stops_waiting_if_permission_is_granted(node, capsys):
    node.is_told(GO)
    take_turn.work(node.host)
    assert (node.boots(), node.waiting()) == (SIMPLE, None)
    said = capsys.readouterr().out
    assert said == "trialboot: this reboot tries 6.12.117-amd64: this node tries it first\n"
    assert not node.host.exists(fleet_records.PERMISSION), "it is for one reboot"


def test_denied_permission_boots_known_good_and_prints_reason(node, capsys):
    node.is_told(WAIT)
    take_turn.work(node.host)
    assert node.boots() == KNOWN_GOOD
    assert isinstance(node.waiting(), OneShotAwaitingTurn)
    assert capsys.readouterr().out == f"{IDLE}worker-1 tries it first\n"


def test_known_good_boots_if_permission_was_not_requested(node, capsys):
    take_turn.work(node.host)
    assert node.boots() == KNOWN_GOOD
    assert "the next boot is the known-good" in capsys.readouterr().out


def test_one_shot_set_before_joining_fleet_is_cleared_if_permission_is_denied(tmp_path, capsys):
    node = armed_node(tmp_path)
    trial = node.arm(seen=False)
    take_turn.work(node.host)
    assert (node.boots(), capsys.readouterr().out) == (SIMPLE, ""), "no fleet, no change"
    records.save(node.host, fleet_records.MEMBERSHIP, BoardMembership(seen=True))
    node.is_told(WAIT)
    take_turn.work(node.host)
    assert node.boots() == KNOWN_GOOD
    assert isinstance(node.waiting(), OneShotAwaitingTurn)
    assert is_candidate_waiting(node.host, trial)


def test_reboot_right_after_hold_boots_the_known_good(tmp_path, capsys):
    node = armed_node(tmp_path)
    trial = replace(node.arm(seen=False), hold=Hold(at=NEVER, why="freeze"))
    trial_records.save_decision(node.host, Decision(trial=trial))
    take_turn.work(node.host)
    assert node.boots() == KNOWN_GOOD
    assert "6.12.117-amd64 waits: the operator holds it" in capsys.readouterr().out
    assert is_candidate_waiting(node.host, trial), "it has not failed"


def test_candidate_waits_even_if_that_cannot_be_recorded(tmp_path):
    node = armed_node(tmp_path)
    trial = node.arm(seen=False)
    records.save(node.host, fleet_records.MEMBERSHIP, BoardMembership(seen=True))
    node.host.path(f"{daemon_paths.STATE}/.waiting.json.draft").mkdir()
    take_turn.work(node.host)
    assert (node.boots(), node.waiting()) == (KNOWN_GOOD, None)
    assert is_candidate_waiting(node.host, trial)


def test_one_shot_not_set_by_trialboot_is_preserved(node, capsys):
    EnvironmentBlock(node.host).set(EntryId(OLD))
    for permission in (GO, WAIT):
        node.is_told(permission)
        take_turn.work(node.host)
        assert node.boots() == OLD
        assert isinstance(node.waiting(), OneShotAwaitingTurn)
        assert "as somebody has set it, and 6.12.117-amd64 waits" in capsys.readouterr().out


def test_candidate_with_files_changed_since_arming_is_not_booted(node, capsys):
    node.is_told(GO)
    node.node.write("/boot/initrd.img-6.12.117-amd64", "another one")
    take_turn.work(node.host)
    assert node.boots() == KNOWN_GOOD
    assert capsys.readouterr().out == f"{IDLE}its files have changed since it was armed\n"


@pytest.mark.parametrize(
    ("file", "words"),
    [
        ("vmlinuz", "whether its files are still the same is not known"),
        ("initrd.img", "its files have changed since it was armed"),
    ],
)
def test_candidate_with_missing_file_is_not_booted(node, capsys, file, words):
    node.is_told(GO)
    (node.node.root / f"boot/{file}-6.12.117-amd64").unlink()
    take_turn.work(node.host)
    assert node.boots() == KNOWN_GOOD
    assert words in capsys.readouterr().out


def test_candidate_is_not_booted_while_loader_actions_are_pending(node, capsys):
    node.is_told(GO)
    decision = trial_records.load_or_recover_decision(node.host)
    trial_records.save_decision(node.host, replace(decision, todo=(BootOnce(EntryId(SIMPLE)),)))
    take_turn.work(node.host)
    assert node.boots() == KNOWN_GOOD
    assert "the boot loader is not set as decided yet" in capsys.readouterr().out


def test_nothing_is_changed_or_printed_without_armed_candidate(node, capsys):
    node.is_told(GO)
    decision = trial_records.load_or_recover_decision(node.host)
    trial = flat_replace(decision.trial, phase=Phase.TRIAL)
    trial_records.save_decision(node.host, Decision(trial=trial))
    take_turn.work(node.host)
    assert (node.boots(), capsys.readouterr().out) == (KNOWN_GOOD, "")


@pytest.mark.parametrize("spoil", ["", "half a record"])
def test_corrupt_decision_record_leaves_boot_loader_unchanged(node, capsys, spoil):
    node.is_told(GO)
    record = node.host.path(f"{daemon_paths.STATE}/decision.json")
    record.write_text(spoil)
    take_turn.work(node.host)
    assert (node.boots(), capsys.readouterr().out) == (KNOWN_GOOD, "")


def test_unreadable_boot_menu_raises_loader_error(node):
    node.is_told(GO)
    node.host.path("/boot/grub/grub.cfg").unlink()
    with pytest.raises(LoaderError, match="what this reboot boots is not known"):
        take_turn.work(node.host)


@pytest.mark.parametrize("code", [28, 30])
def test_known_good_boots_if_boot_partition_is_full_or_read_only(node, code):
    node.is_told(GO)
    with (
        refused_below(node.node.root / "boot", code),
        pytest.raises(HostError, match=r"6\.12\.117-amd64 waits"),
    ):
        take_turn.work(node.host)
    assert node.boots() == KNOWN_GOOD
    assert isinstance(node.waiting(), OneShotAwaitingTurn)


def test_known_good_boots_if_record_of_waiting_candidate_cannot_be_deleted(node):
    """Else it would be tried again after it has failed."""
    node.is_told(GO)
    waiting = node.host.path(fleet_records.WAITING)
    waiting.unlink()
    waiting.mkdir()
    with pytest.raises(HostError, match=r"waits: .*waiting\.json cannot be deleted"):
        take_turn.work(node.host)
    assert node.boots() == KNOWN_GOOD


@pytest.mark.parametrize("seen", [True, False])
@pytest.mark.parametrize("permission", [GO, WAIT])
def test_power_cut_during_shutdown_never_loses_the_candidate(tmp_path, seen, permission):
    node = armed_node(tmp_path)
    trial = node.arm(seen=seen)
    fingerprint = node.candidate.boot_set.fingerprint
    claim = None
    if permission is GO:  # both are stored before the answer
        records.save(
            node.host,
            fleet_records.WAITING,
            OneShotAwaitingTurn(entry=EntryId(SIMPLE), fingerprint=fingerprint),
        )
        candidate = BoardUpdate(parts=("kernel",), node_group="")
        claim = LastTakenTurn(fingerprint=fingerprint, update=candidate, at="t")
    records.save(node.host, fleet_records.MEMBERSHIP, BoardMembership(seen=True, last_turn=claim))
    node.is_told(permission)
    for cut in range(40):
        if not _is_cut(node, cut):
            break
        assert node.boots() in {KNOWN_GOOD, SIMPLE}
        assert is_candidate_waiting(node.host, trial) or node.boots() == SIMPLE
        node.is_told(permission)
    assert node.boots() == (SIMPLE if permission is GO else KNOWN_GOOD)


def _is_cut(node, effects):
    try:
        with power_for(effects, node.node.root):
            take_turn.work(node.host)
    except PowerCutError:
        return True
    return False


# --- boots that somebody else needs, and what the next boot compares -----------------------------


@pytest.mark.parametrize("seen", [True, False])
def test_offline_update_postpones_trial_and_boots_known_good(tmp_path, capsys, seen):
    node = armed_node(tmp_path)
    trial = node.arm(seen=seen)
    node.is_told(GO)
    (node.node.root / "system-update").symlink_to("/var/lib/system-update")
    take_turn.work(node.host)
    assert node.boots() == KNOWN_GOOD
    assert is_candidate_waiting(node.host, trial)
    assert "6.12.117-amd64 waits: an offline update needs this boot" in capsys.readouterr().out
    (node.node.root / "system-update").unlink()
    node.is_told(GO)
    take_turn.work(node.host)
    assert (node.boots(), node.waiting()) == (SIMPLE, None), "the reboot after it tries it"


def test_autorelabel_postpones_trial_only_if_selinux_is_enabled(tmp_path, capsys):
    """Where it is off, the file is there for good: the candidate would wait for ever."""
    node = armed_node(tmp_path)
    node.arm(seen=False)
    node.node.write("/.autorelabel", "")
    take_turn.work(node.host)
    assert node.boots() == SIMPLE
    node.node.write("/sys/fs/selinux/enforce", "1")
    take_turn.work(node.host)
    assert node.boots() == KNOWN_GOOD
    assert "an SELinux relabelling needs this boot" in capsys.readouterr().out


def test_expected_boot_entry_is_recorded_at_shutdown(tmp_path):
    node = armed_node(tmp_path)
    good = node.arm(seen=False).known_good.fingerprint
    take_turn.work(node.host)
    foretold = read_predicted_boot_entry(node.host, BootId("next"))
    expected = PredictedBoot(
        boot=node.host.boot_id(), entry=EntryId(SIMPLE), once=True, behind=good
    )
    assert foretold == expected
    assert node.host.exists(MARKS), "the next boot leaves a mark"


@pytest.mark.parametrize("learns", [True, False])
def test_quick_reboot_after_fallback_keeps_evidence_that_candidate_was_started(tmp_path, learns):
    """Else one that has panicked would count as never started, and be tried again."""
    node = armed_node(tmp_path)
    trial = node.arm(seen=False)
    take_turn.work(node.host)
    Grub(node.host).clear_one_shot()  # as GRUB does when it starts the candidate
    node.node.write("/proc/sys/kernel/random/boot_id", "c\n")  # back on the known-good
    if learns:  # but not what it is
        trial_records.save_decision(
            node.host, Decision(trial=replace(trial, boot="c", running=None))
        )
    take_turn.work(node.host)
    assert read_predicted_boot_entry(node.host, BootId("next")).entry == SIMPLE


def test_booting_another_entry_than_predicted_is_counted_as_a_miss(tmp_path):
    node = armed_node(tmp_path)
    trial = node.arm(seen=False)
    Grub(node.host).clear_one_shot()
    before = PredictedBoot(boot=BootId("before"), entry=KNOWN_GOOD, once=False)
    save_predicted_boot_entry(node.host, before)
    steady = flat_replace(trial, phase=Phase.STEADY, candidate=None, running=node.candidate)
    trial_records.save_decision(node.host, Decision(trial=steady))
    take_turn.work(node.host)
    expected = PredictedBoot(boot=node.host.boot_id(), entry=KNOWN_GOOD, once=False, missed=1)
    assert read_predicted_boot_entry(node.host, BootId("next")) == expected


def test_shutdown_resets_changed_default_to_known_good(tmp_path, capsys):
    node = armed_node(tmp_path)
    node.arm(seen=False)
    Grub(node.host).clear_one_shot()
    values = EnvironmentBlock(node.host).read_variables()
    EnvironmentBlock(node.host).write({**values, "saved_entry": SIMPLE})
    assert node.boots() == SIMPLE
    take_turn.work(node.host)
    assert node.boots() == KNOWN_GOOD
    assert "it is the known-good again" in capsys.readouterr().out


def test_unpinned_host_stores_no_boot_prediction(tmp_path):
    node = armed_node(tmp_path)
    trial = node.arm(seen=False)
    trial_records.save_decision(node.host, Decision(trial=flat_replace(trial, pinned=False)))
    take_turn.work(node.host)
    assert not node.host.exists(FORETOLD)


# --- another default than the known-good ---------------------------------------------------------


@pytest.fixture
def misled(tmp_path):
    """A host on trial whose default somebody has changed."""
    made = stand(tmp_path)
    Grub(made.host).make_default(EntryId(SIMPLE))
    return made


def keep(misled, trial):
    loader = Grub(misled.host)
    assert (
        take_turn.ensure_known_good_is_default(misled.host, loader, loader.state(), trial)
        == loader.state()
    )


def default(misled):
    return Grub(misled.host).state().saved


def test_changed_default_is_reset_to_known_good_and_reported_once(misled, capsys):
    for _ in range(2):
        keep(misled, trial_records.read_trial(misled.host))
        assert default(misled) == KNOWN_GOOD
    said = capsys.readouterr().out
    assert said == "trialboot: the boot loader had another default: it is the known-good again\n"


def test_restoring_default_entry_preserves_the_one_shot(misled):
    Grub(misled.host).boot_once(EntryId(SIMPLE))
    keep(misled, trial_records.read_trial(misled.host))
    menu = Grub(misled.host).state()
    assert (menu.saved, menu.once) == (KNOWN_GOOD, SIMPLE)


def test_default_is_not_rewritten_if_unpinned_or_in_observe_mode(misled):
    trial = trial_records.read_trial(misled.host)
    keep(misled, flat_replace(trial, pinned=False))
    keep(misled, flat_replace(trial, known_good=None))
    misled.write("/etc/trialboot/trialboot.toml", 'mode = "observe"\n')
    keep(misled, trial)
    assert default(misled) == SIMPLE


@pytest.mark.parametrize("text", ["", 'mode = "obsrve"\n'], ids=["no mode", "misspelt"])
def test_default_is_not_rewritten_while_the_mode_is_unknown(misled, capsys, text):
    misled.write("/etc/trialboot/trialboot.toml", text)
    keep(misled, trial_records.read_trial(misled.host))
    assert (default(misled), capsys.readouterr().out) == (SIMPLE, "")


def test_failure_to_restore_default_is_reported(misled, capsys):
    trial = trial_records.read_trial(misled.host)
    (misled.root / f"boot/trialboot/{trial.known_good.fingerprint}/vmlinuz").unlink()
    keep(misled, trial)
    assert "may not be the known-good: " in capsys.readouterr().out
    assert default(misled) == SIMPLE


class Fading(Grub):
    """A boot loader whose menu cannot be read once its default is written."""

    def make_default(self, entry):
        super().make_default(entry)
        self.host.path("/boot/grub/grub.cfg").unlink()


def test_unreadable_menu_after_restoring_default_is_logged_without_raising(misled, capsys):
    loader, trial = Fading(misled.host), trial_records.read_trial(misled.host)
    menu = loader.state()
    assert take_turn.ensure_known_good_is_default(misled.host, loader, menu, trial) == menu
    assert "may not be the known-good: " in capsys.readouterr().out
