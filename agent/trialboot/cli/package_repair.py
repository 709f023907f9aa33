"""Finds the next step of the repair after a bad package, for `trialboot why`.

It reads the node's private records and asks apt, so neither the daemon nor `status` does this.
"""

from collections.abc import Iterable, Sequence
from dataclasses import replace

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.checks.network.pings import is_any_loss_on_this_node
from trialboot.core.errors import HostError
from trialboot.core.packages.package_changes import SourceChange
from trialboot.core.packages.run_order import find_start_of_period
from trialboot.core.packages.transaction import Journal
from trialboot.core.status_enums import Outcome, Phase
from trialboot.features.history.history_file import read_last_sound_boot_time_if_needed
from trialboot.host.host import Host
from trialboot.package_rollout.failures.failure_states import BLAMING, FailureState
from trialboot.package_rollout.failures.package_failure_suspects import (
    find_start_of_failures,
    list_lasting_failures,
)
from trialboot.package_rollout.failures.package_results import (
    PackageFailure,
    find_place_of_failure,
    get_source,
    split_version,
)
from trialboot.package_rollout.repair.package_commands import is_rpm
from trialboot.package_rollout.repair.repair_progress import (
    RepairProgress,
    find_repair_progress,
    find_start_of_repair,
    list_downgrades_before_last,
    list_downgrades_in_effect,
)
from trialboot.package_rollout.repair.repair_step import (
    AwaitVerdict,
    Downgrade,
    NoSuspectLeft,
    Reinstall,
    choose_repair_step,
    plan_reinstall,
)
from trialboot.package_rollout.repair.snapshot_archive import SOURCES_FILE
from trialboot.readers.apt_versions import InstalledApt, read_held_packages
from trialboot.records.package_records import JOURNAL
from trialboot.records.package_result_records import load_package_failures
from trialboot.records.trial_records import read_trial
from trialboot.report.advice.repair_advice import RepairAdvice
from trialboot.report.advice.repair_step_text import (
    describe_end_of_repair,
    describe_hold_in_advance,
    describe_repair_step,
    describe_wait_for_applications,
)
from trialboot.report.advice.status_with_advice import WHY
from trialboot.report.rows.changed_package_rows import has_cure_without_downgrade
from trialboot.report.state.monitoring_summary import is_verdict_worse
from trialboot.report.state.state_json_types import StateJson, require_present


def find_repair_advice(host: Host, state: StateJson, *, verbose: bool) -> RepairAdvice | None:
    """Return the next step of a repair, or what is left to do after one; None if nothing is."""
    is_busy = state["phase"] in {Phase.TRIAL, Phase.CONDEMNED} or state["half_installed"]
    if is_busy or not state["verdict"]:
        return None
    others = state["other_packages"] if is_verdict_worse(state) else None
    journal = JOURNAL.load(host) or ()
    if isinstance(journal, Unknown):
        todo = f"run «{WHY}» in a shell of root, which it needs to find the next step"
        is_reported = any(x["lasts"] and x["suspects"] for x in state["package_failures"])
        has_suspects = is_reported or (others and others["sources"])
        return RepairAdvice(todo, ["sudo -i"]) if has_suspects else None
    return _advise_by_records(host, state, journal, load_package_failures(host), verbose=verbose)


def _advise_by_records(
    host: Host,
    state: StateJson,
    journal: Journal,
    failures: Sequence[PackageFailure],
    *,
    verbose: bool,
) -> RepairAdvice | None:
    outcome, others = require_present(state["verdict"])["outcome"], state["other_packages"]
    lasting = list_lasting_failures(failures, outcome)
    ended = [each for each in failures if each.state is FailureState.REPAIRED]
    blamed = list_downgrades_in_effect(journal, _split(x for each in ended for x in each.suspects))
    is_repaired = outcome == Outcome.SOUND
    if lasting or (others and is_verdict_worse(state)):
        names = frozenset(source.name for source in blamed)
        bad = _list_known_causes(each for each in failures if each not in lasting)
        progress = replace(_read_progress(host, journal, lasting, blamed), bad=bad)
        # A loss that the node had before may keep the verdict worse.
        is_repaired = not (lasting or names.isdisjoint(progress.tried))
        has_suspects = lasting or not require_present(others)["are_suspects"]
        is_step_left = has_suspects and (progress.tried or progress.untried)
        if is_step_left and not is_repaired:
            return _advise_on_fault(host, state, progress, lasting, verbose=verbose)
    if not is_repaired:
        return None
    held = read_held_packages(host) if blamed else ()
    return describe_end_of_repair(
        state,
        blamed,
        held,
        has_snapshots=host.exists(SOURCES_FILE),
        reinstall=_plan_return_of_wrong_guesses(host, journal, ended),
    )


def _list_known_causes(failures: Iterable[PackageFailure]) -> frozenset[tuple[str, str]]:
    """Return the versions that a repair has blamed, or that were a failure's only suspect."""
    known = (x for x in failures if x.state is FailureState.REPAIRED or len(x.suspects) == 1)
    return frozenset(_split(version for each in known for version in each.suspects))


def _plan_return_of_wrong_guesses(
    host: Host, journal: Journal, repaired: Sequence[PackageFailure]
) -> Reinstall | None:
    """Return what frees the suspects that were downgraded before the one that has helped."""
    versions = _split(version for each in repaired[-1:] for version in each.suspects)
    earlier = list_downgrades_before_last(journal, versions - _list_known_causes(repaired[:-1]))
    try:
        return plan_reinstall(earlier, _find_apt(host, earlier))
    except HostError:  # the hold does not depend on it
        return None


def _find_apt(host: Host, sources: Iterable[SourceChange]) -> InstalledApt | None:
    return None if is_rpm([row for x in sources for row in x.packages]) else InstalledApt(host)


def _read_progress(
    host: Host, journal: Journal, lasting: Sequence[PackageFailure], blamed: Sequence[SourceChange]
) -> RepairProgress:
    """Return the progress with the reported suspects, or else all since the node was sound."""
    trial = read_trial(host)
    last_sound = read_last_sound_boot_time_if_needed(host, trial)
    if not lasting:
        start = find_start_of_period(journal, last_sound) if last_sound else None
        return find_repair_progress(journal, start, trial.boot, trial.judged)
    before = [(journal[: find_place_of_failure(journal, x)], x.suspects) for x in lasting]
    start = find_start_of_failures(journal, lasting, last_sound)
    start = min(len(runs) for runs, _ in before) if start is None else start
    repair = min(find_start_of_repair(runs, _split(suspects), blamed) for runs, suspects in before)
    found = find_repair_progress(journal, start, trial.boot, trial.judged, repair_start=repair)
    names = frozenset(get_source(version) for each in lasting for version in each.suspects)
    return replace(found, suspects=names)


def _advise_on_fault(
    host: Host,
    state: StateJson,
    progress: RepairProgress,
    lasting: Sequence[PackageFailure],
    *,
    verbose: bool,
) -> RepairAdvice:
    if not (verbose or progress.tried) and _is_downgrade_far_fetched(state, progress, lasting):
        return RepairAdvice(f"«{WHY} --verbose» says which package to downgrade first")
    apt = _find_apt(host, (*progress.changed.sources, *progress.downgraded))
    is_of_application = bool(lasting) and all(each.is_of_applications for each in lasting)
    try:
        step, skipped = choose_repair_step(
            progress,
            apt,
            is_verdict_due=state["due_verdict"] is not None,
            needs_reboot=not is_of_application,
        )
        is_over = isinstance(step, NoSuspectLeft)
        reinstall = plan_reinstall(progress.in_vain, apt) if is_over else None
    except HostError as error:
        return RepairAdvice(f"repair apt, which cannot say whether a downgrade is safe: {error}")
    is_tested = is_of_application and progress.downgraded and not isinstance(step, AwaitVerdict)
    if is_tested and (wait := describe_wait_for_applications(state, progress, step)):
        return wait
    advice = describe_repair_step(
        state,
        progress,
        step,
        skipped,
        has_snapshots=host.exists(SOURCES_FILE),
        reinstall=reinstall,
        verbose=verbose,
    )
    if isinstance(step, Downgrade) and not lasting:
        return advice._replace(rows=[*advice.rows, *describe_hold_in_advance(step)])
    return advice


def _is_downgrade_far_fetched(
    state: StateJson, progress: RepairProgress, lasting: Sequence[PackageFailure]
) -> bool:
    """Return whether the fault has another cure, or nothing ties an outage to a package."""
    others, verdict = state["other_packages"], state["verdict"]
    if others and has_cure_without_downgrade(others):
        return True
    is_tied = (
        progress.changed.likely or state["broken"] or any(x.state in BLAMING for x in lasting)
    )
    is_outage = (
        verdict and verdict["elsewhere"] and not is_any_loss_on_this_node(verdict["reasons"])
    )
    return bool(is_outage and not is_tied)


def _split(versions: Iterable[str]) -> set[tuple[str, str]]:
    return set(map(split_version, versions))
