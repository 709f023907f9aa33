"""Words the steps of the repair of a node after a bad package, and what follows the repair."""

from collections.abc import Collection, Iterable, Sequence
from typing import Final

from trialboot.core.packages.node_versions import is_node_change
from trialboot.core.packages.package_changes import SourceChange
from trialboot.package_rollout.repair.package_commands import (
    build_hold_command,
    build_source_hold_command,
)
from trialboot.package_rollout.repair.repair_progress import RepairProgress
from trialboot.package_rollout.repair.repair_step import (
    AddSnapshot,
    AwaitVerdict,
    Downgrade,
    DowngradeByHand,
    FetchSnapshot,
    NoSuspectLeft,
    RebootAfterDowngrade,
    Reinstall,
    RepairStep,
    Skipped,
)
from trialboot.package_rollout.repair.snapshot_archive import REMOVE_SNAPSHOTS, UPDATE_LISTS
from trialboot.package_rollout.suspect_packages import ChangedPackages
from trialboot.report.advice.failing_work_advice import find_end_of_wait_for_recovery
from trialboot.report.advice.repair_advice import RepairAdvice
from trialboot.report.advice.status_with_advice import REBOOT_IN_TURN, WATCH, WHY
from trialboot.report.layout.screen_layout import SuggestedCommand
from trialboot.report.rows.common_screen_rows import (
    Row,
    format_month_day_time,
    labeled_rows,
    text_if_in_cluster,
    truncate_value_list,
)
from trialboot.report.state.monitoring_summary import is_verdict_worse
from trialboot.report.state.state_json_types import StateJson

_AGAIN: Final = f"Then run «{WHY}» again"
_REMOVE: Final = "remove the snapshot archive, which is no longer needed"


def describe_repair_step(
    state: StateJson,
    progress: RepairProgress,
    step: RepairStep,
    skipped: Skipped,
    *,
    has_snapshots: bool,
    reinstall: Reinstall | None,
    verbose: bool,
) -> RepairAdvice:
    """Return a step in words, with the suspects that were tried or are skipped."""
    todo, commands = _describe_step(state, step)
    down = {source.name for source in progress.downgraded}
    reasons = [f"{name}: {why}" for name, why in skipped]
    rows: list[Row] = [
        *_downgrade_rows(progress.downgraded),
        *labeled_rows("did not help", filter(None, [", ".join(sorted(progress.tried - down))])),
        *labeled_rows("skipped", truncate_value_list(reasons, 3, verbose=verbose)),
    ]
    if isinstance(step, NoSuspectLeft) and has_snapshots:
        todo, commands = f"{todo}. Also {_REMOVE}", [REMOVE_SNAPSHOTS]
    if isinstance(step, FetchSnapshot):
        rows.append(("snapshot", f"if it does not answer, remove it: «{REMOVE_SNAPSHOTS}»"))
    # After a downgrade, no other advice may lead the reader away from this repair.
    if progress.tried:
        offers = _offer_reinstall(reinstall, "Once you have found another cause")
        return RepairAdvice(todo, commands, rows, condition="", offers=offers)
    return RepairAdvice(todo, commands, rows)


def describe_wait_for_applications(
    state: StateJson, progress: RepairProgress, following: RepairStep
) -> RepairAdvice | None:
    """Return the advice while a downgrade has had no fair test by applications; otherwise None."""
    rows = [*_downgrade_rows(progress.downgraded)]
    if state["cluster"]["cordoned"]:
        todo = f"uncordon this node, because its applications are judged only in service. {_AGAIN}"
        return RepairAdvice(todo, [], rows, condition="")
    if not (until := find_end_of_wait_for_recovery(state)):
        return None
    todo = (
        f"wait until {format_month_day_time(until)} UTC at most for the applications to recover. "
        f"If their pods do not restart by themselves, delete those on this node. {_AGAIN}"
    )
    hurry = [following.command] if isinstance(following, Downgrade) else []
    offers = [SuggestedCommand(command, "If new pods fail too, go on with:") for command in hurry]
    return RepairAdvice(todo, [WATCH], rows, condition="", offers=offers)


def _downgrade_rows(downgraded: Sequence[SourceChange]) -> Iterable[Row]:
    return labeled_rows("downgraded", (f"{x.name} {x.before} → {x.after}" for x in downgraded))


def _offer_reinstall(reinstall: Reinstall | None, condition: str) -> list[SuggestedCommand]:
    if not reinstall:
        return []
    label = f"{condition}, undo the downgrade of {_name(reinstall.downgraded)}:"
    return [SuggestedCommand(reinstall.command, label)]


def _describe_step(state: StateJson, step: RepairStep) -> tuple[str, Sequence[str]]:
    match step:
        case Downgrade() | DowngradeByHand():
            return _describe_downgrade(step)
        case AddSnapshot() | FetchSnapshot():
            return _describe_snapshot_step(step)
        case AwaitVerdict():
            return f"wait for the verdict on the last package run. {_AGAIN}", [WATCH]
        case RebootAfterDowngrade(downgraded):
            drain = "drain this node and " if state["cluster"]["cordoned"] is False else ""
            why = f"the downgrade of {_name(downgraded)} has not helped yet, and may need a reboot"
            return f"{drain}reboot: {why}. {_AGAIN}", [REBOOT_IN_TURN]
        case NoSuspectLeft():
            return (
                "no suspect is left that has a safe downgrade. Look for another cause, install "
                "fixed packages, or undo a change by hand as packages.md says"
            ), []


def _describe_downgrade(step: Downgrade | DowngradeByHand) -> tuple[str, Sequence[str]]:
    if isinstance(step, DowngradeByHand):
        return (
            f"downgrade {step.source.name} to {step.source.before} as its own manual says: no "
            f"package has installed it. This node notices that within ten minutes. {_AGAIN}"
        ), []
    first, *others = (f"{x.name} to {x.before}" for x in step.sources)
    tied = f", and with it {', '.join(others)}" if others else ""
    return f"downgrade {first}{tied}. {_AGAIN}", [step.command]


def _describe_snapshot_step(step: AddSnapshot | FetchSnapshot) -> tuple[str, Sequence[str]]:
    version = f"{step.source.name} {step.source.before}"
    if isinstance(step, FetchSnapshot):
        return (
            f"let apt read the snapshot archive, which may have {version}. {_AGAIN}. If this node "
            "cannot reach it, copy that version's .deb files into /var/cache/apt/archives"
        ), [UPDATE_LISTS]
    return (
        f"apt cannot get {version}, so add {step.snapshot.distribution}'s snapshot archive of "
        f"{step.snapshot.at[:10]}. {_AGAIN}: it prints the downgrade, and after the repair the "
        "command that removes the archive"
    ), step.commands


def describe_hold_in_advance(step: Downgrade) -> list[Row]:
    """Return the rows on the hold, for a node that will not remember its failure."""
    command = build_hold_command(ChangedPackages(likely=step.sources))
    return [("hold", f"if the downgrade helps, and until a fix is out: «{command}»")]


def describe_end_of_repair(
    state: StateJson,
    blamed: Sequence[SourceChange],
    held: Collection[str],
    *,
    has_snapshots: bool,
    reinstall: Reinstall | None,
) -> RepairAdvice | None:
    """Return what is left to do on a node that works again; None if nothing is."""
    packages = [each for each in blamed if not is_node_change(each)]
    versions = ", ".join(f"{x.name} {x.before}" for x in packages)
    rows: list[Row] = [("downgraded", f"{x.name} {x.before} → {x.after}") for x in blamed]
    steps = [
        (f"install {x.name} {x.before} on no other node: trialboot cannot prevent that", "")
        for x in filter(is_node_change, blamed)
    ]
    if any(row.name not in held for source in packages for row in source.packages):
        where = text_if_in_cluster(
            state, " on all nodes, after the same downgrade on those that have it,"
        )
        todo = (
            f"keep {versions} from coming back: hold it{where} until a newer version is out. "
            "If only apt's automatic upgrades install packages, and take turns, no hold is needed"
        )
        steps.append((todo, build_source_hold_command(packages)))
    elif packages:
        where = text_if_in_cluster(state, " on all nodes")
        rows.append(("held", f"once a fix is out, let it in with «apt-mark unhold»{where}"))
    if has_snapshots:
        steps.append((_REMOVE, REMOVE_SNAPSHOTS))
    if not (rows or steps):
        return None
    if is_verdict_worse(state):
        steps.insert(0, ("look for another cause of what still fails", ""))
    todo = ". Also ".join(text for text, _ in steps)
    commands = [command for _, command in steps if command]
    offers = _offer_reinstall(reinstall, "If only the last downgrade has helped")
    return RepairAdvice(todo, commands, rows, condition="Also", offers=offers)


def _name(sources: Sequence[SourceChange]) -> str:
    return " and ".join(source.name for source in sources)
