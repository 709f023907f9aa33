"""Stores what a verdict has found lost, and ends the acceptances that have done their work."""

from dataclasses import replace

from trialboot.core.baseline.baseline import Baseline, baseline_lines_with_subjects
from trialboot.core.basic_host_facts import empty_if_unknown
from trialboot.core.checks.accepted_losses import LastLostItems, has_accepted_loss_expired
from trialboot.core.checks.network.baseline_comparison import build_comparison_context
from trialboot.core.checks.network.pings import baseline_lines_for_pings, without_ping_groups
from trialboot.core.checks.optional_baseline_items import collect_lost_baseline_items
from trialboot.core.sample.network_facts import Network
from trialboot.core.status_enums import Outcome, Phase
from trialboot.core.trial.events import Judgement
from trialboot.host.host import Host
from trialboot.records import accepted_loss_records, trial_records
from trialboot.records.cluster_view_records import REACHED
from trialboot.verification.baseline_amendments import read_baseline_amendments


def read_baseline_lines(host: Host, baseline: Baseline) -> list[tuple[str, str]]:
    """Return subject and line of all that `trialboot contract` prints."""
    reached = empty_if_unknown(REACHED.load(host) or ())
    return [*baseline_lines_with_subjects(baseline), *baseline_lines_for_pings(reached)]


def store_losses(
    host: Host, judgement: Judgement, network: Network, baseline: Baseline | None
) -> None:
    """Store the losses of a verdict, for the screens and for `accept`. Raises `StoreError`."""
    before = accepted_loss_records.load_last_losses(host)
    after = replace(before, now=None)
    if baseline and judgement.verdict.outcome is Outcome.WORSE:
        case = build_comparison_context(baseline, network, read_baseline_amendments(host))
        now = collect_lost_baseline_items(judgement.verdict, case, judgement.at)
        is_trial = trial_records.read_trial(host).phase is Phase.TRIAL
        after = LastLostItems(now=now, trial=now if is_trial else before.trial)
    if after != before:
        accepted_loss_records.LOSSES.save(host, after)


def expire_accepted_losses(host: Host, learned: Baseline) -> None:
    """Delete the acceptances that a new baseline has made needless. Raises `StoreError`.

    The caller holds `lock_for_update`.
    """
    if not (accepted := accepted_loss_records.load_accepted_losses(host)):
        return
    baseline = read_baseline_lines(host, learned)
    awaits_trial = trial_records.read_trial(host).phase is Phase.ARMED
    ended = [
        one
        for one in accepted
        if has_accepted_loss_expired(one, baseline, learned.learned_at, awaits_trial=awaits_trial)
    ]
    if not ended:
        return
    reached = REACHED.load(host)
    if isinstance(reached, tuple):  # accepted pings are not sent, so their loss is never learned
        REACHED.save(host, without_ping_groups(reached, [one.subject for one in ended]))
    accepted_loss_records.ACCEPTED.save(host, tuple(one for one in accepted if one not in ended))
