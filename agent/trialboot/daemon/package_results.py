"""Keeps the record of what package runs have done to this node. It needs no network."""

from collections.abc import Callable
from contextlib import suppress
from dataclasses import replace
from operator import attrgetter

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.errors import StoreError
from trialboot.core.packages.half_installed import list_half_installed_packages
from trialboot.core.packages.transaction import Journal
from trialboot.core.rollout.board import LastBoardAnswer
from trialboot.core.rollout.packages.package_failures import (
    has_turn_brought_loss,
    weaken_if_packages_explain,
    with_finding,
    with_package_runs,
    with_package_verdict,
)
from trialboot.core.rollout.packages.package_results import (
    PackageResults,
    UpgradeTurn,
    with_accepted_losses,
    with_retry,
)
from trialboot.core.trial.events import Judgement
from trialboot.core.trial.next_boot_summary import NextBoot
from trialboot.core.trial.state import Trial
from trialboot.daemon.event_loop import DueTime
from trialboot.daemon.history import add_changed_packages, add_restarted_services
from trialboot.daemon.package_runs import PackageRuns
from trialboot.features.history.history_file import HISTORY
from trialboot.host.host import Host
from trialboot.records.accepted_loss_records import load_accepted_losses
from trialboot.records.package_result_records import RESULTS, TURN, load_package_facts
from trialboot.records.workload_records import load_known_workloads


class PackageResultTracker:
    """Follows the journal of package runs, the verdicts, accepted losses and retries."""

    def __init__(
        self, host: Host, runs: PackageRuns, verify: DueTime, on_change: Callable[[], object]
    ) -> None:
        """`on_change` is called when something has changed that the Node's summary shows."""
        self._host, self._runs, self._verify, self._on_change = host, runs, verify, on_change
        self._journal: Journal | None = None
        stored = RESULTS.load(host)
        if isinstance(stored, Unknown):
            with suppress(StoreError):
                RESULTS.set_aside(host)
        fresh = PackageResults(are_old_losses_unknown=stored is None and host.exists(HISTORY))
        self._results = stored if isinstance(stored, PackageResults) else fresh
        self._stored = self._results

    @property
    def are_new_pods_untested(self) -> bool:
        """Whether no container has started since the last package run."""
        return self._results.are_new_pods_untested

    def follow_journal(self) -> None:
        """Store the versions that new package runs have installed in this boot."""
        if self._journal is not self._runs.journal:
            self._journal = journal = self._runs.journal
            host, work = self._host, load_known_workloads(self._host).usual
            self._store(
                with_package_runs(
                    self._results, journal, host.boot_id(), work=work, now=host.timestamp()
                )
            )

    def follow_poll(self, asked: LastBoardAnswer | None) -> None:
        """Store what a poll has seen of the applications, and what other nodes have answered."""
        if asked and asked.package_finding:
            self._store(with_finding(self._results, asked.package_finding))

    def follow_accepted_losses(self) -> None:
        """Mark failures as accepted, before a new baseline deletes the accepted losses."""
        subjects = [loss.subject for loss in load_accepted_losses(self._host)]
        self._store(with_accepted_losses(self._results, subjects))

    def follow_retry(self, trial: Trial) -> None:
        """Delete the failures and end the turn, if the operator has withdrawn them."""
        if trial.forgiven_at != self._results.last_retry:
            turn = TURN.load(self._host)
            self._store(
                with_retry(self._results, trial, turn if isinstance(turn, UpgradeTurn) else None)
            )

    def follow_verdict(
        self, trial: Trial, judgement: Judgement, next_boot: NextBoot | None = None
    ) -> Judgement:
        """Store what a verdict says of the packages, and return it with its suspects."""
        self.follow_journal()
        self.follow_accepted_losses()
        journal, turn = self._runs.journal, load_package_facts(self._host, trial).turn
        judgement = add_restarted_services(self._host, journal, judgement)
        is_half = next_boot is None or bool(list_half_installed_packages(next_boot.condition))
        self._store(
            with_package_verdict(
                self._results,
                turn,
                trial,
                judgement,
                journal,
                is_half_installed=is_half,
                last_start=load_known_workloads(self._host).last_start,
            )
        )
        if turn and self._results.sound_since:
            self._verify.mark(turn.sound_for)
        return replace(
            add_changed_packages(self._host, journal, judgement, trial, self._results.failures),
            verdict=weaken_if_packages_explain(self._results, judgement.verdict),
            had_turn=has_turn_brought_loss(self._results, turn, judgement.verdict),
        )

    def _store(self, results: PackageResults) -> None:
        self._results, before = results, self._stored
        if results != before:
            with suppress(StoreError):  # the node keeps its turn, and the next verdict tries again
                RESULTS.save(self._host, results)
                self._stored = results
            shown = attrgetter("failures", "unbooted", "are_new_pods_untested")
            if shown(results) != shown(before):
                self._on_change()
