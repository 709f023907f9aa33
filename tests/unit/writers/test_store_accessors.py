"""What the store's accessors return for a record that is present, missing or damaged."""

from tests.fakes.folder import write
from tests.unit.loaders.disk import Disk
from trialboot.core.trial.boot_end import Ends
from trialboot.core.trial.downtime import Absence
from trialboot.core.trial.values import Trial
from trialboot.writers import store


def test_damaged_record_of_boot_ends_counts_as_none(host):
    store.ENDS.save(host, Ends(boot="a"))
    assert store.load_ends(host) == Ends(boot="a")
    write(host.root, store.ENDS, "half")
    assert store.load_ends(host) is None


def test_downtime_is_returned_only_for_the_boot_in_which_it_ended(host):
    assert store.load_away(host, "a") is None
    store.ABSENCE.save(host, Absence(boot="a", since=host.moment(), seconds=90.0))
    assert (store.load_away(host, "a"), store.load_away(host, "b")) == (90.0, None)


def test_trial_without_a_readable_record_has_no_known_good(host):
    assert store.read_trial(host) == Trial()
    write(host.root, f"{store.STATE}/decision.json", "half")
    assert "decision.json" in store.read_trial(host).report_only


def test_seen_packages_are_accepted_durably_and_once(host, monkeypatch):
    disk = Disk(monkeypatch)
    store.PACKAGES_SEEN.save(host, ())
    for _ in range(2):
        store.accept_packages(host)
        assert (store.PACKAGES.load(host), store.PACKAGES_SEEN.load(host)) == ((), None)
    assert disk.is_synced(host.path(store.STATE))


def test_trouble_and_judgement_are_deleted(host):
    files = [write(host.root, path) for path in (store.trouble_of("pin"), store.JUDGEMENT)]
    for _ in range(2):
        store.forget_trouble(host, "pin")
        store.forget_judgement(host)
    assert not any(file.exists() for file in files)
