"""Words the steps of the repair of a node after a bad package, and what follows the repair."""

from collections.abc import Collection, Sequence
from typing import Final

from trialboot.core.packages.node_versions import is_node_change
from trialboot.core.packages.package_changes import SourceChange
from trialboot.core.packages.package_commands import build_hold_command, build_source_hold_command
from trialboot.core.packages.repair_progress import RepairProgress
from trialboot.core.packages.repair_step import (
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
from trialboot.core.packages.snapshot_archive import REMOVE_SNAPSHOTS, UPDATE_LISTS
from trialboot.core.packages.suspect_packages import ChangedPackages
from trialboot.report.advice.repair_advice import RepairAdvice
from trialboot.report.advice.status_with_advice import REBOOT_IN_TURN, WATCH, WHY
from trialboot.report.rows.common_screen_rows import (
    Row,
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
    is_of_application: bool,
    verbose: bool,
) -> RepairAdvice:
    """Return a step in words, with the suspects that were tried or are skipped."""
    todo, commands = _describe_step(state, step, is_of_application=is_of_application)
    down = {source.name for source in progress.downgraded}
    reasons = [f"{name}: {why}" for name, why in skipped]
    rows: list[Row] = [
        *labeled_rows(
            "downgraded", (f"{x.name} {x.before} → {x.after}" for x in progress.downgraded)
        ),
        *labeled_rows("did not help", filter(None, [", ".join(sorted(progress.tried - down))])),
        *labeled_rows("skipped", truncate_value_list(reasons, 3, verbose=verbose)),
    ]
    if isinstance(step, NoSuspectLeft) and has_snapshots:
        todo, commands = f"{todo}. Also {_REMOVE}", [REMOVE_SNAPSHOTS]
    if isinstance(step, FetchSnapshot):
        rows.append(("snapshot", f"if it does not answer, remove it: «{REMOVE_SNAPSHOTS}»"))
    # After a downgrade, no other advice may lead the reader away from this repair.
    if progress.tried and not is_of_application:
        return RepairAdvice(todo, commands, rows, condition="")
    return RepairAdvice(todo, commands, rows)


def _describe_step(
    state: StateJson, step: RepairStep, *, is_of_application: bool
) -> tuple[str, Sequence[str]]:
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
        case Reinstall(downgraded, command, following):
            return _describe_reinstall(
                downgraded, following, is_of_application=is_of_application
            ), [command] if command else []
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


def _describe_reinstall(
    downgraded: Sequence[SourceChange], following: SourceChange | None, *, is_of_application: bool
) -> str:
    then = f"{_AGAIN}, for the next suspect, {following.name}" if following else _AGAIN
    if is_of_application:
        return (
            "restart the application's pods on this node. If new pods fail too, install "
            f"{_name(downgraded)} again, so that it does not stay stopped. {then}"
        )
    return (
        f"the downgrade of {_name(downgraded)} has not helped, even with a reboot. Undo it, so "
        f"that no innocent version stays stopped. {then}"
    )


def describe_hold_in_advance(step: Downgrade) -> list[Row]:
    """Return the rows on the hold, for a node that will not remember its failure."""
    command = build_hold_command(ChangedPackages(likely=step.sources))
    return [("hold", f"if the downgrade helps, and until a fix is out: «{command}»")]


def describe_end_of_repair(
    state: StateJson, blamed: Sequence[SourceChange], held: Collection[str], *, has_snapshots: bool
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
    return RepairAdvice(todo, [command for _, command in steps if command], rows, condition="Also")


def _name(sources: Sequence[SourceChange]) -> str:
    return " and ".join(source.name for source in sources)
