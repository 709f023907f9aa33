"""Decides the first and the last line of a screen: how this node is, and what to do.

Both come from one `Situation`, so that the state word and the advice cannot disagree.
"""

from collections.abc import Callable, Iterator, Mapping
from typing import Final

from trialboot.core.protection import FIRST_REBOOT
from trialboot.core.shared_terms import Answer, ComparisonResult, Outcome, Phase, ReportKind
from trialboot.report.advice import (
    ATTENTION,
    BLESS,
    FLEET,
    HELD,
    NEEDS_YOU,
    NEXT,
    OBSERVING,
    OK,
    READY,
    RECOVERED,
    RETRY,
    ROLL_BACK,
    ROLLING_BACK,
    VERIFY,
    WAITING,
    WATCH,
    WHY,
    NothingToDo,
    Situation,
)
from trialboot.report.blame import (
    shared_fault_status_of_last_failure,
)
from trialboot.report.broken_node import broken_node_situation
from trialboot.report.drain_situation import blocked_drain_situations
from trialboot.report.failure_advice import advise_on_failed_update
from trialboot.report.loss_advice import REBOOT_IN_TURN, build_accept_command
from trialboot.report.monitoring_summary import (
    has_excess_crashes_on_probation,
    is_rolled_back,
    is_verdict_worse,
)
from trialboot.report.next_boot import (
    describe_wait_for_baseline,
    failure_that_boots_next,
    is_delayed_by_foreign_one_shot,
    is_same_boot_set,
    is_snapshot_due,
    is_trial_being_prepared,
    is_waiting_for_fleet,
    list_rehearsal_cautions,
    needs_reboot_to_identify_boot_set,
)
from trialboot.report.observe_mode import bad_change_that_runs, describe_observed_boot
from trialboot.report.progress import VerifyProgress
from trialboot.report.rows import (
    AT_REST,
    REST_IS_TRIED,
    boot_set_display_name,
    format_month_day_time,
)
from trialboot.report.state_types import FleetJson, ObservedBootJson, State, present
from trialboot.report.trial_situation import (
    describe_as_failed_or_inconclusive,
    other_packages_hint,
    trial_or_rollback_situation,
)


def most_urgent_situation(state: State, progress: VerifyProgress | None = None) -> Situation:
    """Return the most urgent thing that is true of this node."""
    is_at_rest = state["phase"] in AT_REST
    found = (
        next(_situations_at_rest(state))
        if is_at_rest
        else trial_or_rollback_situation(state, progress)
    )._replace(accept=build_accept_command(state))
    for row in state["half_installed"]:
        text = "packages are half installed" if is_at_rest else found.text
        todo = "finish the package run, and do not reboot before that"
        return Situation(NEEDS_YOU, text, todo, row["command"])
    if state["trouble"] and found.needs_no_action:
        word = ATTENTION if is_at_rest else found.word
        todo = "clear up the trouble, if it does not pass by itself"
        return found._replace(word=word, todo=todo, command="journalctl -u trialbootd")
    return found


# --- at rest -------------------------------------------------------------------------------------


def _situations_at_rest(state: State) -> Iterator[Situation]:
    """Yield what is true of a node outside a trial, the most urgent first; never nothing."""
    yield from blocked_drain_situations(state)
    yield from _broken_node_situations(state)
    if state["mode"] == "observe" and state["pinned"]:
        yield Situation(WAITING, "the boot loader is being given back to this host")
    if failed := failure_that_boots_next(state):
        text = f"the next boot loads {boot_set_display_name(state, failed)}, which has failed here"
        todo = "before any reboot, undo that update, install a fix, or arm this host"
        yield Situation(NEEDS_YOU, text, todo, "trialboot arm")
    yield from _probation_situations(state)
    if state["refused"]:
        yield _refused_change_situation(state)
    if state["verdict"] and state["verdict"]["outcome"] == Outcome.UNSURE:
        text = "the checks cannot tell whether this boot is sound"
        yield Situation(ATTENTION, text, "clear up the reasons; it is checked again", VERIFY)
    if (fleet := state["fleet"]) and (why := fleet["reboot_waits"]):
        todo = "repair the broken nodes first: «kubectl trialboot status» says what is wrong there"
        yield Situation(ATTENTION, why, todo)
    yield _BY_PHASE[Phase(state["phase"])](state)


def _broken_node_situations(state: State) -> Iterator[Situation]:
    if state["report_only"]:
        todo = "look at the record that was set aside, then start afresh"
        yield Situation(NEEDS_YOU, "trialboot only reports, and tries nothing", todo, RETRY)
    if state["next"] and state["next"]["damage"]:
        todo = "install the known-good's packages again, unless trialboot repairs it soon"
        yield Situation(NEEDS_YOU, "the known-good is damaged", todo)
    if bad := bad_change_that_runs(state):
        yield _bad_observed_change_situation(state, bad)
    if state["broken"]:
        yield broken_node_situation(state)
    if is_verdict_worse(state):
        yield from _worse_verdict_situations(state)


def _bad_observed_change_situation(state: State, bad: ObservedBootJson) -> Situation:
    good = bad["good"]["release"]
    back = "undo the update" if good == bad["release"] else f"boot {good} by hand"
    todo = f"drain this node and {back}: observe mode rolls nothing back"
    if present(state["verdict"])["elsewhere"]:
        todo = f"look for a cause outside this node. If there is none, drain it and {back}"
    return Situation(NEEDS_YOU, describe_observed_boot(bad), todo, WHY)


def _worse_verdict_situations(state: State) -> Iterator[Situation]:
    text = "this node is worse than on its last sound boot"
    if (drill := state["drill"]) and drill["cut_off"]:
        yield Situation(ROLLING_BACK, drill["text"], NothingToDo("it reboots by itself"))
    elif (
        state["phase"] == Phase.RECOVERED
        and shared_fault_status_of_last_failure(state) == ComparisonResult.ELSEWHERE
    ):
        text = "the known-good has the same fault, which may lie outside this node"
        todo = _look_elsewhere_advice(state)
        yield Situation(NEEDS_YOU, text, todo, WHY)
    elif present(state["verdict"])["elsewhere"]:
        text = "checks fail, but the cause may lie outside this node"
        yield Situation(NEEDS_YOU, text, _look_elsewhere_advice(state), VERIFY)
    elif state["phase"] == Phase.ARMED:
        todo = "repair it before the reboot: a trial cannot test what is already broken"
        yield Situation(NEEDS_YOU, text, todo, VERIFY)
    else:
        yield Situation(NEEDS_YOU, text, "repair it; there is no update to roll back", VERIFY)


def _look_elsewhere_advice(state: State) -> str:
    todo = f"look for the cause in the cluster{other_packages_hint(state)}"
    if present(state["verdict"])["checks"].get("proof") != "fail":
        return todo
    return (
        f"{todo}: are other nodes down? If a network policy or a firewall drops these packets on "
        "purpose, add their «reach:» line to «ignore» in /etc/trialboot/contract.toml"
    )


def _probation_situations(state: State) -> Iterator[Situation]:
    back = boot_set_display_name(state, state["known_good"])
    if state["wants_reboot"] and state["phase"] != Phase.ARMED:
        todo = f"drain this node and reboot into {back}, unless a reboot daemon does that"
        yield Situation(ATTENTION, state["wants_reboot"], todo, REBOOT_IN_TURN)
    if (fleet := state["fleet"]) and (why := fleet["soak_trouble"]):
        todo = "look at this node's pods, and at what the rollout does about it"
        yield Situation(ATTENTION, f"{back} is failing its soak: {why}", todo, FLEET)
    if has_excess_crashes_on_probation(state) and state["phase"] == Phase.STEADY:
        todo = f"roll back if the update caused it. If not, run «{RETRY}»"
        yield Situation(ATTENTION, f"{back} has crashed on probation", todo, ROLL_BACK)


def _refused_change_situation(state: State) -> Situation:
    new = boot_set_display_name(state, state["refused"])
    if is_delayed_by_foreign_one_shot(state):
        return Situation(WAITING, f"{new} is tried after somebody's one-shot", NothingToDo(), NEXT)
    if describe_wait_for_baseline(state):
        return Situation(
            WAITING, f"{new} is tried once a baseline is learned", NothingToDo(), WATCH
        )
    if present(state["refused"])["obstacles"]:
        return Situation(
            ATTENTION,
            f"this host cannot try {new}",
            "remove what keeps it from being tried",
            NEXT,
        )
    text = f"{new} failed a pre-check"
    if not state["pinned"]:
        todo = "install what is missing before the next reboot"
        return Situation(NEEDS_YOU, f"{text}, and nothing holds it back", todo, NEXT)
    if is_same_boot_set(state["running"], state["refused"]):
        todo = "reboot into the known-good, or keep what runs now"
        return Situation(ATTENTION, f"{text}, and was booted by hand", todo, BLESS)
    todo = "install what is missing; «trialboot allow» tries the update without it"
    return Situation(ATTENTION, f"{text}, and is not tried", todo, NEXT)


def _steady_situation(state: State) -> Situation:
    if hold := state["hold"]:
        end = "the hold ends by itself" if hold["until"] else "«trialboot release» ends the hold"
        return Situation(HELD, "no update is tried", NothingToDo(end))
    if drill := state["drill"]:
        return Situation(WAITING, f"a drill is under way: {drill['text']}")
    if needs_reboot_to_identify_boot_set(state):
        return Situation(ATTENTION, "what runs now is not known", FIRST_REBOOT)
    if state["next"] and state["next"]["changes"] is None:
        todo = "repair what cannot be read"
        return Situation(ATTENTION, "what the next boot changes is not known", todo, NEXT)
    return _no_pending_change_situation(state)


def _no_pending_change_situation(state: State) -> Situation:
    running = boot_set_display_name(state, state["running"]) if state["running"] else "this boot"
    if not state["verdict"]:
        return Situation(WAITING, f"{running} is being checked", command=WATCH)
    if state["next"] and state["next"]["baseline_wait"]:
        text = f"{running} is sound; its baseline is not learned yet"
        return Situation(WAITING, text, NothingToDo("that follows within minutes"), WATCH)
    return _checked_boot_situation(state, running)


def _checked_boot_situation(state: State, running: str) -> Situation:
    if state["mode"] == "observe":
        text = f"{running} is sound; updates boot without a trial"
        return Situation(OBSERVING, text, "see whether to arm this host", "trialboot doctor")
    if not state["pinned"]:
        return Situation(
            WAITING, f"{running} is sound, but no known-good is kept yet", command=WATCH
        )
    if is_trial_being_prepared(state):
        return Situation(WAITING, "a trial is being prepared", command=WATCH)
    if state["next"] and is_snapshot_due(state["next"]):
        return Situation(WAITING, f"{running} is sound; the next boot is being read", "", WATCH)
    return Situation(OK, f"{running} is sound")


def _recovered_situation(state: State) -> Situation:
    back, control = (
        boot_set_display_name(state, state["known_good"]),
        shared_fault_status_of_last_failure(state),
    )
    text = f"{describe_as_failed_or_inconclusive(state)}; back on {back}"
    if hold := state["hold"]:
        end = "it ends by itself" if hold["until"] else "«trialboot release» ends it"
        return Situation(RECOVERED, text, f"no update is tried during the hold; {end}", WHY)
    if (second := state["second_trial"]) and second["at"]:
        when = f"after {format_month_day_time(second['at'])} UTC"
        return Situation(RECOVERED, text, NothingToDo(f"a reboot {when} tries it once more"), WHY)
    if control in {ComparisonResult.OVER, ComparisonResult.NODE, ComparisonResult.ELSEWHERE}:
        text = (
            f"{boot_set_display_name(state, state['condemned'][-1])} is neither kept nor to blame"
        )
        when = (
            "the fault is over, so"
            if control == ComparisonResult.OVER
            else "once the cause is known,"
        )
        fleet = "; other nodes wait for that" if state["fleet"] else ""
        return Situation(ATTENTION, text, f"{when} try the update again{fleet}", RETRY)
    advice = advise_on_failed_update(state)
    return Situation(RECOVERED, text, advice.todo, advice.command)


def _armed_situation(state: State) -> Situation:
    new, fleet = boot_set_display_name(state, state["candidate"]), state["fleet"]
    if is_waiting_for_fleet(state):
        armed = state["candidate"] and state["candidate"]["fingerprint"]
        is_current = fleet and fleet["fingerprint"] in {None, armed}
        return _waiting_for_fleet_situation(fleet if is_current else None, new)
    for why in state["may_reboot"]["reasons"]:
        return Situation(WAITING, f"{new} is to be tried", f"no reboot yet: {why}", WATCH)
    must_reserve = fleet and fleet["must_reserve"] and not fleet["reserved_at"]
    # Another server may be down.
    must_reserve = must_reserve or (fleet and fleet["control_plane"])
    drain = "" if state["cluster"]["cordoned"] is None else "drain this node and "
    word, text = READY, f"the next reboot tries {new}"
    if is_rolled_back(state):
        word = RECOVERED
        text = f"{describe_as_failed_or_inconclusive(state)}; {REST_IS_TRIED}"
    check = ""
    if list_rehearsal_cautions(state):
        cni = present(state["next"])["cni"] or "this node's network"
        check = f"check that {cni} can do without what the rehearsal saw refused. Then "
    return Situation(
        word,
        text,
        f"{check}{drain}reboot when it suits you; a failed trial rolls back",
        REBOOT_IN_TURN if must_reserve else "systemctl reboot",
    )


def _waiting_for_fleet_situation(fleet: FleetJson | None, new: str) -> Situation:
    entries = fleet["entries"] if fleet else []
    text = f"{new} waits, and the rollout has stopped"
    failures = [
        e for e in entries if e["says"] in {ReportKind.WORSE, ReportKind.REFUSED} or e["shared"]
    ]
    match fleet and fleet["answer"]:
        case Answer.WAIT if fleet and (todo := _stalled_rollout_advice(fleet)):
            return Situation(ATTENTION, text, todo, FLEET)
        case Answer.FAILED if failures and all(e["shared"] for e in failures):
            todo = f"repair {failures[0]['node']}, then run «{RETRY}» there"
            return Situation(ATTENTION, text, todo, FLEET)
        case Answer.FAILED:
            todo = "wait for a newer update, or remove this one"
            return Situation(ATTENTION, f"{new} failed on another node", todo, FLEET)
        case Answer.AWAY:
            text = f"{new} waits, because the rollout board is not reached"
            return Situation(ATTENTION, text, "find out why", "trialboot doctor")
        case _:
            is_inconclusive = any(entry["in_doubt"] for entry in entries)
            what = "a second trial on another node" if is_inconclusive else "this node's turn"
            later = NothingToDo(f"a later reboot tries it{' if that passes' * is_inconclusive}")
            return Situation(WAITING, f"{new} waits for {what}", later, FLEET)


def _stalled_rollout_advice(fleet: FleetJson) -> str:
    """Return advice if waiting alone does not help; otherwise empty."""
    for entry in fleet["entries"]:
        if entry["silent"]:
            return f"look at {entry['node']}: it has not reported since its soak began"
        if entry["soaking"] and entry["why"]:
            return f"see what the soak of {entry['node']} waits for"
    if fleet["has_given_up"]:
        return "remove the cause, then «trialboot go-alone REASON» and reboot"
    return ""


_BY_PHASE: Final[Mapping[Phase, Callable[[State], Situation]]] = {
    Phase.STEADY: _steady_situation,
    Phase.ARMED: _armed_situation,
    Phase.RECOVERED: _recovered_situation,
}
