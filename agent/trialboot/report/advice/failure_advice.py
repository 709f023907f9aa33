"""Decides what the operator should do about a failed update, by the evidence of its failure.

One function chooses the whole advice, so that no screen promises the update a new trial and also
tells the reader to remove it.
"""

from typing import NamedTuple

from trialboot.core.update.part import PartKind, select_parts
from trialboot.report.advice.status_with_advice import RETRY, WHY, NothingToDo
from trialboot.report.state.state_json_types import FailureJson, StateJson
from trialboot.report.state.why_boot_failed import describe_retry_after_cni_upgrade


class FailureAdvice(NamedTuple):
    """What to do, and the command that goes with it."""

    todo: str | NothingToDo
    command: str = WHY
    removes_kernel: bool = False


def advise_on_failed_update(state: StateJson) -> FailureAdvice:
    """Return the advice on the last failure, which is final and counts against its update."""
    failed = state["condemned"][-1] if state["condemned"] else None
    brought, differences = state["brought"], state["differences"]
    by_hand = differences["undo"] if differences else ""
    cni = state["next"]["cni"] if state["next"] else ""
    retry = describe_retry_after_cni_upgrade(failed["depends_on"] if failed else (), cni)
    if failed and failed["caused_by_verifier"]:
        return _advise_on_refused_cni(failed, cni, by_hand, is_noticed=bool(retry))
    hint = retry and f"; {retry}"
    if by_hand or not brought:
        return FailureAdvice(f"{by_hand or 'install a newer version of what failed'}{hint}")
    if not brought["needs_action"]:
        return FailureAdvice(NothingToDo(f"the next kernel is tried when it is installed{hint}"))
    todo, undo = brought["advice"], brought["undo"]
    if f"«{undo}»" not in todo:
        return FailureAdvice(f"{todo or 'install a newer version of what failed'}{hint}")
    removes = brought["removes_kernel"]
    todo = todo.replace(f"«{undo}»", "this command")
    return FailureAdvice(todo if removes else f"{todo}{hint}", undo, removes_kernel=removes)


def describe_undo_unless_kernel(state: StateJson, release: str) -> str:
    """Return the first of several ways out; empty for another kernel than the one that works.

    Removing a kernel removes its metapackage too, which ends all kernel updates.
    """
    good = state["known_good"] or state["observed"]["good"]
    return "undo that update, " if good and good["release"] == release else ""


def advise_cni_upgrade(cni: str, release: str) -> str:
    """Return the advice for a kernel whose verifier refuses a CNI; `cni` may be empty."""
    return f"upgrade {cni or 'the CNI'} to a version that supports {release}"


def _advise_on_refused_cni(
    failed: FailureJson, cni: str, by_hand: str, *, is_noticed: bool
) -> FailureAdvice:
    """Advise the upgrade. Undoing an argument would only boot a new kernel's verifier again."""
    has_kernel = select_parts(failed["suspects"], PartKind.KERNEL) or not by_hand
    upgrade = advise_cni_upgrade(cni, failed["release"] if has_kernel else "this update")
    then = (
        "; the update then gets a new trial by itself" if is_noticed else f", then run «{RETRY}»"
    )
    return FailureAdvice(f"{upgrade}{then}{'' if has_kernel else f'. Or {by_hand}'}")
