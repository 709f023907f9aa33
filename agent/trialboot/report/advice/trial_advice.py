"""Decides the situation of a node from the boot of a trial to the end of its rollback."""

from trialboot.core.status_enums import KnownGoodComparison, Phase
from trialboot.report.advice.broken_node import describe_whether_cordoned, with_known_remedy
from trialboot.report.advice.status_with_advice import (
    BLESS,
    FAILING,
    NEEDS_YOU,
    ON_TRIAL,
    RETRY,
    ROLL_BACK,
    ROLLING_BACK,
    WAITING,
    WATCH,
    WHY,
    NothingToDo,
    StatusWithAdvice,
)
from trialboot.report.rows.common_screen_rows import (
    boot_set_display_name,
    format_mm_ss,
    text_if_in_cluster,
)
from trialboot.report.state.monitoring_summary import is_verdict_worse
from trialboot.report.state.next_boot import (
    is_same_boot_set,
)
from trialboot.report.state.state_json_types import StateJson
from trialboot.report.state.verification_progress import VerifyProgress
from trialboot.report.state.why_boot_failed import (
    is_change_to_blame,
    shared_fault_status_of_last_failure,
)


def advise_on_trial_or_rollback(
    state: StateJson, progress: VerifyProgress | None
) -> StatusWithAdvice:
    """Return the situation of a node that is not at rest."""
    if state["mode"] == "observe":
        return StatusWithAdvice(WAITING, "the boot loader is being given back to this host")
    if state["phase"] == Phase.TRIAL:
        return (
            _unsure_trial_situation(state)
            if state["verdict"]
            else _running_trial_situation(state, progress)
        )
    return (
        _failed_trial_situation(state)
        if state["phase"] == Phase.CONDEMNED
        else _stranded_situation(state)
    )


def _running_trial_situation(
    state: StateJson, progress: VerifyProgress | None
) -> StatusWithAdvice:
    new = boot_set_display_name(state, state["candidate"])
    todo = NothingToDo("a trial that fails rolls back by itself")
    if not progress:
        return StatusWithAdvice(ON_TRIAL, f"{new} is being checked", todo, WATCH)
    when = f"within {format_mm_ss(progress.seconds_left)}" if progress.seconds_left else "soon"
    answers = {answer for answer, _ in progress.checks.values()}
    if answers == {"pass"}:
        return StatusWithAdvice(ON_TRIAL, f"{new} passes all checks so far", todo, WATCH)
    if "fail" in answers and not progress.is_in_grace_period:
        return StatusWithAdvice(
            FAILING, f"{new} rolls back {when}, unless it recovers", todo, WATCH
        )
    return StatusWithAdvice(ON_TRIAL, f"{new} gets its verdict {when}", todo, WATCH)


def _unsure_trial_situation(state: StateJson) -> StatusWithAdvice:
    return StatusWithAdvice(
        NEEDS_YOU,
        f"the trial of {boot_set_display_name(state, state['candidate'])} is undecided, and does "
        "not roll back",
        f"{_advise_on_undecided_checks(state)}. Or decide now: "
        f"keep it with «{BLESS}», or roll back, which reboots at once"
        f"{text_if_in_cluster(state, ' and drains nothing')}",
        ROLL_BACK,
        label="To roll back:",
    )


def _advise_on_undecided_checks(state: StateJson) -> str:
    stays = text_if_in_cluster(state, "stays cordoned and ")
    return f"clear up the reasons: the node {stays}is checked again"


def _failed_trial_situation(state: StateJson) -> StatusWithAdvice:
    back, ended = (
        boot_set_display_name(state, state["known_good"]),
        describe_as_failed_or_inconclusive(state),
    )
    if not state["known_good"]:
        return StatusWithAdvice(
            NEEDS_YOU, f"{ended}, and there is no known-good", "repair this boot"
        )
    if not is_same_boot_set(state["known_good"], state["running"]):
        todo = NothingToDo("this node reboots by itself")
        return StatusWithAdvice(ROLLING_BACK, f"{ended}; {back} boots next", todo, WHY)
    if not state["verdict"]:
        what = "the node is uncordoned" if _has_own_cordon(state) else "the rollback ends"
        todo = NothingToDo(f"{what} when its checks pass")
        return StatusWithAdvice(
            WAITING, f"{ended}; back on {back}, which is being checked", todo, WATCH
        )
    return StatusWithAdvice(
        NEEDS_YOU,
        f"back on {back}, but its checks are undecided",
        f"{_advise_on_undecided_checks(state)}. Or accept this boot",
        BLESS,
        label="To accept it:",
    )


def _has_own_cordon(state: StateJson) -> bool:
    """Return whether the node has a cordon that trialboot will remove."""
    return bool(state["cluster"]["cordoned"]) and not state["cluster"]["foreign_cordon"]


def describe_as_failed_or_inconclusive(state: StateJson) -> str:
    """Return how the last trial ended, without blaming a change that may be innocent."""
    new = boot_set_display_name(
        state, state["condemned"][-1] if state["condemned"] else state["candidate"]
    )
    return (
        f"{new} did not pass"
        if state["condemned"] and not is_change_to_blame(state["condemned"][-1])
        else f"{new} failed"
    )


def _stranded_situation(state: StateJson) -> StatusWithAdvice:
    stays = describe_whether_cordoned(state)
    ends = ". Passing checks uncordon the node" if _has_own_cordon(state) else ""
    if shared_fault_status_of_last_failure(state) == KnownGoodComparison.NODE:
        text = f"the known-good has the same fault{stays}"
        todo = (
            f"look for the cause on this node{other_packages_hint(state)}; a device may "
            f"need a power cycle{ends}"
        )
        return with_known_remedy(state, StatusWithAdvice(NEEDS_YOU, text, todo, WHY))
    if is_verdict_worse(state) and is_same_boot_set(state["known_good"], state["running"]):
        text, todo = f"the known-good fails too{stays}", f"repair this boot{ends}"
        return with_known_remedy(state, StatusWithAdvice(NEEDS_YOU, text, todo, WHY))
    good, running = state["known_good"], state["running"]
    if good and running and not is_same_boot_set(good, running):
        text = f"the known-good has not booted{stays}"
        name = boot_set_display_name(state, good)
        todo = f"reboot into {name}, unless it is damaged{ends}"
        return StatusWithAdvice(NEEDS_YOU, text, todo, WHY)
    text = f"no working fallback is left{stays}"
    return StatusWithAdvice(NEEDS_YOU, text, f"look at this node by hand, then «{RETRY}»", WHY)


def other_packages_hint(state: StateJson) -> str:
    """Return a clause that points to other changed packages; empty if none fits the fault."""
    others = state["other_packages"]
    may_fit = others and (others["unknown"] or any(x["likely"] for x in others["sources"]))
    return ", or in the other packages" if may_fit else ""
