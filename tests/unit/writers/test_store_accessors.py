"""What the store's accessors return for a record that is present, missing or damaged."""

from tests.fakes.folder import write
from tests.unit.core.verify.samples import boot_set
from tests.unit.loaders.disk import Disk
from trialboot.core.trial.boot_end import Ends
from trialboot.core.trial.downtime import Absence
from trialboot.core.trial.values import Decision, Trial
from trialboot.writers import store


def test_corrupt_boot_ends_record_loads_as_none(host):
    store.ENDS.save(host, Ends(boot="a"))
    assert store.load_boot_ends(host) == Ends(boot="a")
    write(host.root, store.ENDS, "half")
    assert store.load_boot_ends(host) is None


def test_downtime_is_returned_only_for_matching_boot_id(host):
    assert store.load_downtime_seconds(host, "a") is None
    store.ABSENCE.save(host, Absence(boot="a", since=host.timestamp(), seconds=90.0))
    assert (store.load_downtime_seconds(host, "a"), store.load_downtime_seconds(host, "b")) == (
        90.0,
        None,
    )


def test_trial_is_empty_if_decision_is_missing_and_report_only_if_corrupt(host):
    assert store.read_trial(host) == Trial()
    write(host.root, f"{store.STATE}/decision.json", "half")
    assert "decision.json" in store.read_trial(host).report_only


def test_package_baseline_commit_is_durable_and_idempotent(host, monkeypatch):
    disk = Disk(monkeypatch)
    store.PACKAGES_SEEN.save(host, ())
    for _ in range(2):
        store.commit_package_baseline(host)
        assert (store.PACKAGES.load(host), store.PACKAGES_SEEN.load(host)) == ((), None)
    assert disk.is_synced(host.path(store.STATE))


def test_deleting_trouble_and_judgement_records_is_idempotent(host):
    files = [
        write(host.root, path) for path in (store.worker_trouble_record("pin"), store.JUDGEMENT)
    ]
    for _ in range(2):
        store.clear_worker_trouble(host, "pin")
        store.delete_judgement(host)
    assert not any(file.exists() for file in files)


def test_notices_are_not_recorded_before_a_first_delivery(host):
    store.save_delivered_notices(host, ("a",))
    assert store.load_delivered_state(host) is None


def test_report_only_decision_loads_unchanged_if_no_file_was_moved_aside(host):
    decision = Decision(trial=Trial(report_only="the disk was full"))
    store.save_decision(host, decision)
    assert store.load_or_recover_decision(host) == decision


def test_decision_moved_aside_earlier_does_not_replace_current_known_good(host):
    store.save(host, "/older", Decision(trial=Trial(known_good=boot_set("old"))))
    trial = Trial(known_good=boot_set("new"), report_only="it was set aside as /older")
    store.save_decision(host, Decision(trial=trial))
    assert store.load_or_recover_decision(host).trial == trial
