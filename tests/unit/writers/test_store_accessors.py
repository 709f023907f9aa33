"""What the store's accessors return for a record that is present, missing or damaged."""

from tests.fakes.folder import write
from tests.unit.core.checks.samples import boot_set
from tests.unit.core.trial.flat import flat_trial
from tests.unit.loaders.disk import Disk
from trialboot.core import daemon_paths
from trialboot.core.trial.how_boots_ended import BootEnds
from trialboot.core.trial.queries.downtime import Downtime
from trialboot.core.trial.state import Decision, Trial
from trialboot.host import records
from trialboot.records import (
    duration_and_counter_records,
    next_and_past_boot_records,
    node_object_records,
    package_records,
    trial_records,
    verdict_records,
)
from trialboot.records.worker_trouble import clear_worker_trouble, worker_trouble_record


def test_corrupt_record_of_how_boots_ended_loads_as_none(host):
    next_and_past_boot_records.ENDS.save(host, BootEnds(boot="a"))
    assert next_and_past_boot_records.load_boot_ends(host) == BootEnds(boot="a")
    write(host.root, next_and_past_boot_records.ENDS, "half")
    assert next_and_past_boot_records.load_boot_ends(host) is None


def test_downtime_is_returned_only_for_matching_boot_id(host):
    assert duration_and_counter_records.load_downtime_seconds(host, "a") is None
    duration_and_counter_records.ABSENCE.save(
        host, Downtime(boot="a", since=host.timestamp(), seconds=90.0)
    )
    assert (
        duration_and_counter_records.load_downtime_seconds(host, "a"),
        duration_and_counter_records.load_downtime_seconds(host, "b"),
    ) == (
        90.0,
        None,
    )


def test_missing_decision_gives_empty_trial_and_corrupt_one_gives_report_only_mode(host):
    assert trial_records.read_trial(host) == Trial()
    write(host.root, f"{daemon_paths.STATE}/decision.json", "half")
    assert "decision.json" in trial_records.read_trial(host).report_only


def test_saving_package_list_as_baseline_is_durable_and_idempotent(host, monkeypatch):
    disk = Disk(monkeypatch)
    package_records.PACKAGES_SEEN.save(host, ())
    for _ in range(2):
        package_records.promote_package_list_to_baseline(host)
        assert (package_records.PACKAGES.load(host), package_records.PACKAGES_SEEN.load(host)) == (
            (),
            None,
        )
    assert disk.is_synced(host.path(daemon_paths.STATE))


def test_deleting_trouble_and_judgement_records_is_idempotent(host):
    files = [
        write(host.root, path)
        for path in (worker_trouble_record("pin"), verdict_records.JUDGEMENT)
    ]
    for _ in range(2):
        clear_worker_trouble(host, "pin")
        verdict_records.delete_stored_verdict(host)
    assert not any(file.exists() for file in files)


def test_events_are_not_marked_as_sent_if_no_desired_state_was_ever_delivered(host):
    node_object_records.save_delivered_notices(host, ("a",))
    assert node_object_records.load_delivered_state(host) is None


def test_report_only_decision_loads_unchanged_if_no_file_was_moved_aside(host):
    decision = Decision(trial=Trial(report_only="the disk was full"))
    trial_records.save_decision(host, decision)
    assert trial_records.load_or_recover_decision(host) == decision


def test_current_known_good_is_not_replaced_by_one_from_a_set_aside_decision(host):
    records.save(host, "/older", Decision(trial=flat_trial(known_good=boot_set("old"))))
    trial = flat_trial(known_good=boot_set("new"), report_only="it was set aside as /older")
    trial_records.save_decision(host, Decision(trial=trial))
    assert trial_records.load_or_recover_decision(host).trial == trial
