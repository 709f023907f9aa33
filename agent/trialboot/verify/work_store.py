"""Remembers what this node runs in service, and which pods do not get ready under the cordon."""

from contextlib import suppress
from dataclasses import dataclass, replace
from typing import Final

from trialboot.core import places
from trialboot.core.boot_set import Fingerprint
from trialboot.core.errors import StoreError
from trialboot.core.facts import Unknown
from trialboot.core.trial.events import Judgement
from trialboot.core.trial.state import is_known_good
from trialboot.core.verify.cluster.cluster_checks import update_left_to_soak
from trialboot.core.verify.cluster.usual_work import UsualWork, learn_usual_work
from trialboot.core.verify.sample.cluster_view import ClusterView
from trialboot.core.words import Phase
from trialboot.host.door import Host
from trialboot.host.records import Record
from trialboot.writers.store import trial_records


@dataclass(frozen=True, slots=True, kw_only=True)
class KnownWork:
    """What the verifications have seen of this node's pods."""

    fingerprint: Fingerprint | None = None
    """The last boot set that was in service."""
    usual: UsualWork | None = None
    earlier: UsualWork | None = None
    """The work under the boot set before that one."""
    left_to_soak: tuple[str, ...] = ()

    def before(self, fingerprint: Fingerprint) -> UsualWork | None:
        """Return the work from before a boot set ran; None if it is not known."""
        return self.earlier if fingerprint == self.fingerprint else self.usual


_RECORD: Final = Record(f"{places.STATE}/work.json", KnownWork)


def load_known_work(host: Host) -> KnownWork:
    """Return the record; an empty one if it is missing or damaged, which excuses nothing."""
    known = _RECORD.load(host)
    return known if isinstance(known, KnownWork) else KnownWork()


def remember_work(host: Host, judgement: Judgement, view: ClusterView | Unknown | None) -> None:
    """Update the record from the last view of a verification."""
    if not isinstance(view, ClusterView) or view.unready or not view.is_of_this_boot:
        return
    trial = trial_records.read_trial(host)
    if trial.running is None or trial.boot != judgement.boot:
        return
    after = known = load_known_work(host)
    fingerprint = trial.running.boot_set.fingerprint
    given_up = {each.fingerprint for each in trial.condemned if each.recalled}
    if known.fingerprint in given_up:  # what failed there must not be excused under the next one
        after = replace(known, usual=known.earlier)
    if trial.phase in {Phase.TRIAL, Phase.CONDEMNED}:
        is_control = trial.phase is Phase.CONDEMNED and is_known_good(trial, trial.running)
        after = replace(after, left_to_soak=update_left_to_soak(view, is_control=is_control))
    elif not view.is_cordoned and fingerprint not in given_up:  # a drain begins with a cordon
        after = replace(
            known,
            fingerprint=fingerprint,
            usual=learn_usual_work(view, judgement.at, after.usual),
            earlier=after.before(fingerprint),
        )
    if after != known:
        with suppress(StoreError):  # a full disk is reported with the contract
            _RECORD.save(host, after)
