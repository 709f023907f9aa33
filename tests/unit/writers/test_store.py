"""What is remembered comes back the same, and what cannot be understood is never lost."""

import json
import resource
import shutil
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path
from typing import Any, Final

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from tests.fakes.folder import folder_host
from tests.unit.core.checks.samples import boot_set
from tests.unit.core.trial.flat import flat_trial
from tests.unit.loaders.host_folder import refused_below
from trialboot.core import daemon_paths
from trialboot.core.basic_host_facts import BootId, EntryId, Unknown
from trialboot.core.boot_set import Fingerprint
from trialboot.core.checks.accepted_losses import AcceptedLoss, LastLostItems, LostBaselineItems
from trialboot.core.errors import StoreError
from trialboot.core.rollout.board import (
    BoardMembership,
    BoardUpdate,
    LastTakenTurn,
    OneShotAwaitingTurn,
)
from trialboot.core.status_enums import Outcome, Phase
from trialboot.core.trial.actions import ForgetOnce, Keep, Reboot, UpdateNode
from trialboot.core.trial.desired_node_state import DesiredNodeState, NodeEvent
from trialboot.core.trial.events import Judgement
from trialboot.core.trial.execution.observe_mode import ObservedBoots
from trialboot.core.trial.queries.pending_update import PendingUpdate, PendingUpdateReason
from trialboot.core.trial.state import Decision, Trial
from trialboot.core.trial.state_machine.transitions import step
from trialboot.core.trial.trial_settings import TrialSettings
from trialboot.core.verdict import Verdict
from trialboot.host import records
from trialboot.host.host import Host
from trialboot.records import (
    accepted_loss_records,
    duration_and_counter_records,
    fleet_records,
    next_and_past_boot_records,
    node_object_records,
    trial_records,
)
from trialboot.records.node_object_records import DeliveredNodeState

AT: Final = "2026-01-01T00:00:00Z"
DECISION: Final = "var/lib/trialboot/decision.json"


def wish_of(*keys: str, reason: str = "TrialFailed") -> DesiredNodeState:
    return DesiredNodeState(
        cordoned=True,
        reason=reason,
        message="eBPF is missing",
        condition="False",
        boot="boot-1",
        at=AT,
        notices=tuple(notice(key) for key in keys),
    )


def notice(key: str, message: str = "told") -> NodeEvent:
    return NodeEvent(key=key, kind="Warning", reason="TrialFailed", message=message, at=AT)


def delivered(desired: DesiredNodeState, *keys: str) -> DeliveredNodeState:
    return DeliveredNodeState(desired=desired, cordoned=True, foreign=False, notices=keys)


FULL: Final = Decision(
    trial=flat_trial(phase=Phase.CONDEMNED, known_good=boot_set("old"), pinned=True),
    todo=(
        Keep(boot_set("old"), EntryId("a>b")),
        ForgetOnce(),
        UpdateNode(wish_of("k")),
        Reboot("worse", BootId("boot-1")),
    ),
)


def test_decision_desired_state_and_delivered_state_survive_save_and_load(host: Host) -> None:
    trial_records.save_decision(host, FULL)
    node_object_records.save_desired_state(host, wish_of("a", "b"))
    node_object_records.save_delivered_state(host, delivered(wish_of("a", "b"), "a", "b"))
    assert trial_records.load_or_recover_decision(host) == FULL
    assert node_object_records.load_desired_state(host) == wish_of("a", "b")
    assert node_object_records.load_delivered_state(host) == delivered(wish_of("a", "b"), "a", "b")


def test_empty_store_loads_defaults_without_writing(host: Host) -> None:
    assert trial_records.load_or_recover_decision(host) == Decision(trial=Trial())
    assert node_object_records.load_desired_state(host) is None
    assert node_object_records.load_delivered_state(host) is None
    assert node_object_records.is_desired_state_delivered(host)
    assert list(host.root.iterdir()) == []


def test_volatile_decision_overrides_stored_decision_until_next_save(
    host: Host,
) -> None:
    first, held, last = (
        Decision(trial=flat_trial(phase=phase))
        for phase in (Phase.ARMED, Phase.TRIAL, Phase.STEADY)
    )
    trial_records.save_decision(host, first)
    draft = (host.root / DECISION).with_name(".decision.json.draft")
    draft.mkdir()
    trial_records.save_decision_until_reboot(host, held)
    draft.rmdir()
    assert (
        trial_records.load_or_recover_decision(host) == trial_records.read_decision(host) == held
    )
    trial_records.save_decision(host, last)
    assert trial_records.load_or_recover_decision(host) == last


def test_record_has_format_version_and_mode_0600(host: Host) -> None:
    trial_records.save_decision(host, FULL)
    file = host.root / DECISION
    assert json.loads(file.read_text())["format"] == 1
    assert file.stat().st_mode & 0o777 == 0o600


def test_replacing_record_leaves_no_temp_file(host: Host) -> None:
    trial_records.save_decision(host, Decision(trial=Trial()))
    trial_records.save_decision(host, FULL)
    folder = (host.root / DECISION).parent
    files = sorted(str(path.relative_to(folder)) for path in folder.rglob("*") if path.is_file())
    assert files == ["copies/decision.json", "decision.json"]


# --- what cannot be understood ------------------------------------------------------------------


def spoiled(change: Any) -> bytes:
    record = {"format": 1, "value": {"is": "Decision", "trial": {"is": "Trial"}, "todo": []}}
    change(record)
    return json.dumps(record).encode()


WHOLE: Final = spoiled(lambda _: None)
UNREADABLE: Final = {
    "empty": b"",
    "no JSON": b"phase = armed\n",
    "not UTF-8": b"\xff\xfe\x00",
    "truncated": WHOLE[:-9],
    "no object": b"[]",
    "no format": spoiled(lambda record: record.pop("format")),
    "another format": spoiled(lambda record: record.update(format=2)),
    "no value": spoiled(lambda record: record.pop("value")),
    "an unknown key": spoiled(lambda record: record["value"].update(mood="good")),
    "a key of another type": spoiled(lambda record: record["value"]["trial"].update(pinned=1)),
    "an unknown phase": spoiled(lambda record: record["value"]["trial"].update(phase="odd")),
    "an unknown action": spoiled(lambda record: record["value"]["todo"].append({"is": "Wipe"})),
    "bottomless": b"[" * 100_000,
}


def test_sample_record_loads_if_it_is_not_corrupted(host: Host) -> None:
    place(host.root, WHOLE)
    assert trial_records.load_or_recover_decision(host) == Decision(trial=Trial())


def place(root: Path, content: bytes) -> Path:
    file = root / DECISION
    file.parent.mkdir(parents=True)
    file.write_bytes(content)
    return file


@pytest.mark.parametrize("content", UNREADABLE.values(), ids=UNREADABLE)
def test_unreadable_decision_is_moved_aside_and_report_only_mode_is_enabled(
    host: Host, content: bytes
) -> None:
    file = place(host.root, content)
    found = trial_records.load_or_recover_decision(host)
    aside = file.with_name("decision.json.unreadable-20260101T120000Z")
    assert aside.read_bytes() == content
    assert trial_records.read_decision(host) == found, "no fresh start after a restart"
    why = found.trial.report_only
    assert f"/{DECISION}" in why
    assert f"it was set aside as /var/lib/trialboot/{aside.name}" in why
    assert found == Decision(trial=Trial(report_only=why))


def test_worse_verdict_causes_no_action_after_unreadable_decision(
    host: Host,
) -> None:
    place(host.root, b"garbage")
    trial = trial_records.load_or_recover_decision(host).trial
    verdict = Verdict(outcome=Outcome.WORSE, reasons=("gone",))
    event = Judgement(at=AT, boot=trial.boot, verdict=verdict)
    assert step(trial, event, TrialSettings(armed=True)).todo == ()


def test_unreadable_decision_is_moved_aside_even_on_full_disk(
    host: Host, monkeypatch: pytest.MonkeyPatch
) -> None:
    place(host.root, b"garbage")

    def full(*_: object, **__: object) -> None:
        raise OSError(28, "No space left on device")

    monkeypatch.setattr("trialboot.host.records.write_durably", full)
    assert "set aside" in trial_records.load_or_recover_decision(host).trial.report_only


def test_failure_to_move_decision_aside_is_reported_without_raising(
    host: Host,
) -> None:
    file = place(host.root, b"garbage")
    (file.parent / "decision.json.unreadable-20260101T120000Z/in-its-way").mkdir(parents=True)
    assert (
        "cannot be set aside: " in trial_records.load_or_recover_decision(host).trial.report_only
    )
    assert file.read_bytes() == b"garbage"


def test_reading_the_trial_does_not_move_unreadable_decision_aside(host: Host) -> None:
    assert trial_records.read_trial(host) == Trial()
    file = place(host.root, b"garbage")
    assert DECISION in trial_records.read_trial(host).report_only
    assert file.read_bytes() == b"garbage"
    file.write_bytes(WHOLE)
    assert trial_records.read_trial(host) == Trial()


def test_reason_for_report_only_mode_survives_next_save(host: Host) -> None:
    place(host.root, b"garbage")
    found = trial_records.load_or_recover_decision(host)
    trial_records.save_decision(host, found)
    assert trial_records.load_or_recover_decision(host) == found


def test_failure_to_move_record_aside_raises_error_with_file_name(host: Host) -> None:
    with pytest.raises(StoreError, match=r"/var/lib/trialboot/wish\.json cannot be set aside: No"):
        records.move_unreadable_file_aside(host, node_object_records.DESIRED)


def test_desired_state_is_unknown_only_if_file_and_copy_are_unreadable(host: Host) -> None:
    node_object_records.save_desired_state(host, wish_of("a"))
    file = host.root / node_object_records.DESIRED.lstrip("/")
    file.write_text("{", encoding="utf-8")
    assert node_object_records.load_desired_state(host) == wish_of("a"), "its copy can be read"
    (file.parent / "copies/wish.json").write_text("{", encoding="utf-8")
    found = node_object_records.load_desired_state(host)
    assert isinstance(found, Unknown)
    assert found.why.startswith("/var/lib/trialboot/wish.json: ")
    assert file.read_text(encoding="utf-8") == "{"


def test_directory_in_place_of_record_gives_unknown(host: Host) -> None:
    (host.root / "var/lib/trialboot/wish.json").mkdir(parents=True)
    assert isinstance(node_object_records.load_desired_state(host), Unknown)


# --- a decision that was lost, or that an older release could not read --------------------------


@pytest.mark.parametrize("damage", [None, "", "{", WHOLE[:40].decode()])
def test_damaged_decision_is_restored_from_copy(host: Host, damage: str | None) -> None:
    file = host.root / DECISION
    trial_records.save_decision(host, FULL)
    file.unlink() if damage is None else file.write_text(damage)
    assert trial_records.read_trial(host) != FULL.trial, "workers do nothing until it is whole"
    assert trial_records.load_or_recover_decision(host) == FULL
    assert trial_records.read_trial(host) == FULL.trial


def test_decision_is_loaded_from_copy_when_it_cannot_be_restored(host: Host) -> None:
    file = host.root / DECISION
    trial_records.save_decision(host, FULL)
    file.unlink()
    file.with_name(".decision.json.draft").mkdir()
    assert trial_records.load_or_recover_decision(host) == FULL
    assert not file.exists()


OLDER: Final = "/var/lib/trialboot/decision.json.unreadable-20251224T180000Z"


def downgrade(host: Host, present: Trial | None = None) -> None:
    """Have an older release set a newer one's decision aside on this host, as 0.1.0 did."""
    kernel = host.root / "proc/sys/kernel"
    kernel.mkdir(parents=True)
    (kernel / "random").mkdir()
    (kernel / "random/boot_id").write_text("boot-2\n")
    records.save(host, OLDER, FULL)
    why = f"{daemon_paths.STATE}/decision.json: unknown key: mood; it was set aside as {OLDER}"
    # It has seen a boot since, and written no copy.
    stands_in = Trial(report_only=why, boot=BootId("boot-2"))
    records.save(host, f"/{DECISION}", Decision(trial=present or stands_in))
    shutil.rmtree(host.root / "var/lib/trialboot/copies")


def test_decision_moved_aside_after_downgrade_is_restored_after_upgrade(host: Host) -> None:
    downgrade(host)
    found = trial_records.load_or_recover_decision(host).trial
    assert (found.phase, found.known_good, found.pinned) == (Phase.STEADY, boot_set("old"), True)
    assert found.report_only == ""
    assert trial_records.read_trial(host) == found, "the next start finds it too"
    assert (host.root / OLDER.lstrip("/")).exists(), "nothing that was set aside is deleted"


def test_pre_downgrade_decision_is_not_restored_if_a_newer_known_good_exists(host: Host) -> None:
    since = flat_trial(known_good=boot_set("new"), pinned=True)  # after «trialboot retry»
    downgrade(host, since)
    assert trial_records.load_or_recover_decision(host).trial == since


def test_pre_downgrade_decision_is_restored_only_from_its_recorded_path(host: Host) -> None:
    downgrade(host)
    (host.root / OLDER.lstrip("/")).rename((host.root / OLDER.lstrip("/")).with_suffix(".mine"))
    records.save(host, OLDER.replace("2025", "2019"), FULL)
    assert trial_records.load_or_recover_decision(host).trial.known_good is None


# --- a disk that refuses ------------------------------------------------------------------------


@contextmanager
def files_no_larger_than(most: int) -> Iterator[None]:
    """Have the kernel refuse longer files, as a full disk does: it holds for root too."""
    soft, hard = resource.getrlimit(resource.RLIMIT_FSIZE)
    resource.setrlimit(resource.RLIMIT_FSIZE, (most, hard))
    try:
        yield
    finally:
        resource.setrlimit(resource.RLIMIT_FSIZE, (soft, hard))


@pytest.mark.parametrize("room", [0, 1, 100])
def test_full_disk_leaves_old_record_intact(host: Host, room: int) -> None:
    before = Decision(trial=Trial(boot=BootId("boot-0")))
    trial_records.save_decision(host, before)
    with (
        pytest.raises(StoreError, match=r"decision\.json cannot be written: .*make room"),
        files_no_larger_than(room),
    ):
        trial_records.save_decision(host, FULL)
    assert trial_records.load_or_recover_decision(host) == before
    assert not list((host.root / DECISION).parent.glob(".*.draft"))


def test_error_from_failed_save_says_that_no_action_was_taken(host: Host) -> None:
    (host.root / "var").write_text("not a folder", encoding="utf-8")
    with pytest.raises(StoreError, match="nothing was decided or done: make room or repair"):
        trial_records.save_decision(host, FULL)


# --- the cluster --------------------------------------------------------------------------------


def keys(host: Host) -> list[str]:
    return [pending.key for pending in node_object_records.load_undelivered_notices(host)]


def test_events_carry_over_to_next_desired_state_until_delivered(host: Host) -> None:
    node_object_records.save_desired_state(host, wish_of("a"))
    node_object_records.save_desired_state(host, wish_of(reason="Quiet"))
    node_object_records.save_desired_state(host, wish_of("b"))
    assert keys(host) == ["a", "b"]
    node_object_records.save_delivered_state(host, delivered(wish_of("a", "b"), "a"))
    assert keys(host) == ["b"]
    node_object_records.save_desired_state(host, wish_of("c"))
    assert keys(host) == ["b", "c"]
    found = node_object_records.load_desired_state(host)
    assert isinstance(found, DesiredNodeState)
    assert [told.key for told in found.notices] == ["b", "c"]


def test_duplicate_event_is_stored_once_with_newer_message(
    host: Host,
) -> None:
    node_object_records.save_desired_state(host, wish_of("a", "b"))
    newer = replace(wish_of(), notices=(notice("a", "told anew"),))
    node_object_records.save_desired_state(host, newer)
    assert [(n.key, n.message) for n in node_object_records.load_undelivered_notices(host)] == [
        ("a", "told anew"),
        ("b", "told"),
    ]


def test_desired_state_counts_as_delivered_only_if_it_and_all_events_were_sent(host: Host) -> None:
    node_object_records.save_desired_state(host, wish_of("a"))
    assert not node_object_records.is_desired_state_delivered(host)
    node_object_records.save_delivered_state(host, delivered(wish_of(reason="BootProven"), "a"))
    assert not node_object_records.is_desired_state_delivered(host)
    node_object_records.save_delivered_state(host, delivered(wish_of("a"), "a"))
    assert node_object_records.is_desired_state_delivered(host)


def test_events_can_be_marked_as_sent_before_desired_state_is_delivered(host: Host) -> None:
    old = wish_of(reason="BootProven")
    node_object_records.save_delivered_state(host, delivered(old))
    node_object_records.save_desired_state(host, wish_of("a", "b"))
    node_object_records.save_delivered_notices(host, ("a",))
    assert keys(host) == ["b"]
    assert not node_object_records.is_desired_state_delivered(host)
    found = node_object_records.load_delivered_state(host)
    assert isinstance(found, DeliveredNodeState)
    assert found.desired == old


def test_unreadable_delivery_record_causes_redelivery(host: Host) -> None:
    node_object_records.save_desired_state(host, wish_of("a"))
    node_object_records.save_delivered_state(host, delivered(wish_of("a"), "a"))
    for name in ("delivered.json", "copies/delivered.json"):
        (host.root / "var/lib/trialboot" / name).write_text("?", encoding="utf-8")
    assert keys(host) == ["a"]
    assert not node_object_records.is_desired_state_delivered(host)


some_keys = st.lists(st.sampled_from("abcdef"), max_size=4)


@settings(
    max_examples=30,
    deadline=None,
    suppress_health_check=[HealthCheck.function_scoped_fixture],
)
@given(st.lists(st.one_of(st.tuples(st.just("wish"), some_keys), st.tuples(st.just("done")))))
def test_no_sequence_of_store_operations_loses_or_duplicates_events(
    tmp_path_factory: pytest.TempPathFactory, steps: list[tuple[Any, ...]]
) -> None:
    host = folder_host(tmp_path_factory.mktemp("order"))
    waiting: set[str] = set()
    taken: set[str] = set()
    for what in steps:
        if what[0] == "wish":
            node_object_records.save_desired_state(host, wish_of(*what[1]))
            waiting |= set(what[1]) - taken
        elif isinstance(found := node_object_records.load_desired_state(host), DesiredNodeState):
            taken |= {told.key for told in found.notices}
            waiting.clear()
            node_object_records.save_delivered_state(host, delivered(found, *sorted(taken)))
        assert sorted(keys(host)) == sorted(waiting)


def test_non_utf8_string_is_stored_losslessly(host: Host) -> None:
    odd = b"Debi\xe1n".decode("utf-8", "surrogateescape")
    records.save(host, next_and_past_boot_records.NEXT_BOOT, EntryId(odd))
    raw = (host.root / next_and_past_boot_records.NEXT_BOOT.lstrip("/")).read_text(
        encoding="utf-8"
    )
    assert json.loads(raw)["value"] == odd


# --- the fleet, and the one-shot that waits -----------------------------------------------------

CLAIM = LastTakenTurn(
    fingerprint=Fingerprint("f"),
    update=BoardUpdate(parts=("kernel 6.12.1 #1 SMP",), node_group="3f9c0b1d22ae"),
    at="2026-01-01T00:00:00Z",
)
WAITING = OneShotAwaitingTurn(entry=EntryId("new"), fingerprint=Fingerprint("f"))


def test_fleet_membership_round_trips(host: Host) -> None:
    assert fleet_records.load_fleet_membership(host) == BoardMembership()
    membership = BoardMembership(seen=True, polled_at="t", last_turn=CLAIM)
    records.save(host, fleet_records.MEMBERSHIP, membership)
    assert fleet_records.load_fleet_membership(host) == membership


def test_unreadable_membership_is_read_from_copy_or_node_is_assumed_a_fleet_member(
    host: Host,
) -> None:
    records.save(host, fleet_records.MEMBERSHIP, BoardMembership(last_turn=CLAIM))
    place = host.path(fleet_records.MEMBERSHIP)
    place.unlink()
    assert fleet_records.load_fleet_membership(host) == BoardMembership(last_turn=CLAIM), (
        "its copy is there"
    )
    place.write_text("half")
    assert fleet_records.load_fleet_membership(host) == BoardMembership(last_turn=CLAIM), (
        "its copy can be read"
    )
    host.path(f"{daemon_paths.STATE}/copies/fleet.json").write_text("half")
    assert fleet_records.load_fleet_membership(host) == BoardMembership(seen=True)


def test_remove_ignores_missing_record_and_raises_on_read_only_disk(host: Host) -> None:
    with refused_below(host.root, 30):
        records.remove(host, fleet_records.WAITING)
    records.save(host, fleet_records.WAITING, WAITING)
    with refused_below(host.root, 30), pytest.raises(StoreError, match="Read-only file system"):
        records.remove(host, fleet_records.WAITING)
    assert records.load(host, fleet_records.WAITING, OneShotAwaitingTurn) == WAITING
    for _ in range(2):
        records.remove(host, fleet_records.WAITING)
        assert records.load(host, fleet_records.WAITING, OneShotAwaitingTurn) is None


def test_damaged_records_of_losses_accept_and_show_nothing(tmp_path: Path) -> None:
    host = folder_host(tmp_path)
    host.path(daemon_paths.STATE).mkdir(parents=True)
    for record in (accepted_loss_records.ACCEPTED, accepted_loss_records.LOSSES):
        host.path(record).write_text("{")
    assert (
        accepted_loss_records.load_accepted_losses(host),
        accepted_loss_records.load_last_losses(host),
    ) == (
        (),
        LastLostItems(),
    )


def test_damaged_record_of_waiting_update_reads_as_none(host: Host) -> None:
    host.path(daemon_paths.STATE).mkdir(parents=True, exist_ok=True)
    host.path(duration_and_counter_records.BEHIND).write_text("{")
    assert duration_and_counter_records.load_pending_update(host) is None


def test_record_of_waiting_update_is_read_back(host: Host) -> None:
    behind = PendingUpdate(
        since=AT, release="7.2.0", reason=PendingUpdateReason.REBOOT, why="waits"
    )
    duration_and_counter_records.BEHIND.save(host, behind)
    assert duration_and_counter_records.load_pending_update(host) == behind


def test_records_of_losses_are_read_back(host: Host) -> None:
    accepted = (AcceptedLoss(subject="link: eth1", at=AT),)
    last = LastLostItems(trial=LostBaselineItems(at=AT, subjects=("link: eth2",)))
    accepted_loss_records.ACCEPTED.save(host, accepted)
    accepted_loss_records.LOSSES.save(host, last)
    assert accepted_loss_records.load_accepted_losses(host) == accepted
    assert accepted_loss_records.load_last_losses(host) == last


def test_observed_boots_are_read_back_unless_their_record_is_damaged(host: Host) -> None:
    observed = ObservedBoots(entry="Linux 6.1", unproven=BootId("boot-1"))
    duration_and_counter_records.OBSERVED.save(host, observed)
    assert duration_and_counter_records.load_observed_boots(host) == observed
    host.path(duration_and_counter_records.OBSERVED).write_text("{")
    assert duration_and_counter_records.load_observed_boots(host) == ObservedBoots()
