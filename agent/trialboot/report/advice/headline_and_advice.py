"""Decides the first and the last line of a screen: how this node is, and what to do.

Both come from one `StatusWithAdvice`, so that the state word and the advice cannot disagree.
"""

from collections.abc import Callable, Iterator, Mapping
from typing import Final

from trialboot.core.checks.network.pings import is_any_loss_on_this_node
from trialboot.core.protection.protection_level import FIRST_REBOOT
from trialboot.core.status_enums import (
    BoardAnswer,
    BoardReportKind,
    Exposure,
    KnownGoodComparison,
    Outcome,
    Phase,
)
from trialboot.report.advice.accept_command_hint import build_accept_command
from trialboot.report.advice.blocked_drain_advice import advise_on_own_blocked_drain
from trialboot.report.advice.broken_node import advise_on_broken_node, with_known_remedy
from trialboot.report.advice.failure_advice import (
    advise_on_failed_update,
    describe_undo_unless_kernel,
)
from trialboot.report.advice.handback_advice import (
    advise_on_delayed_handback,
    advise_on_leaving_failed_boot,
)
from trialboot.report.advice.package_run_advice import (
    advise_on_hung_package_run,
    advise_on_lack_of_room,
)
from trialboot.report.advice.probation_advice import advise_on_probation
from trialboot.report.advice.status_with_advice import (
    ATTENTION,
    BLESS,
    CLUSTER_STATUS,
    FAILING,
    FLEET,
    HELD,
    NEEDS_YOU,
    NEXT,
    OBSERVING,
    OK,
    READY,
    REBOOT_IN_TURN,
    RECOVERED,
    RETRY,
    ROLLING_BACK,
    VERIFY,
    WAITING,
    WATCH,
    WHY,
    NothingToDo,
    StatusWithAdvice,
)
from trialboot.report.advice.trial_advice import (
    advise_on_trial_or_rollback,
    describe_as_failed_or_inconclusive,
    other_packages_hint,
)
from trialboot.report.rows.board_news import describe_failed_versions, find_failed_versions
from trialboot.report.rows.common_screen_rows import (
    AT_REST,
    REST_IS_TRIED,
    boot_set_display_name,
    format_month_day_time,
    label_after_drain,
    text_if_in_cluster,
)
from trialboot.report.state.monitoring_summary import (
    is_rolled_back,
    is_verdict_worse,
    list_known_losses_of_state,
)
from trialboot.report.state.next_boot import (
    describe_wait_for_baseline,
    failure_that_boots_next,
    is_delayed_by_foreign_one_shot,
    is_same_boot_set,
    is_snapshot_due,
    is_trial_being_prepared,
    is_waiting_for_fleet,
    list_rehearsal_warnings,
    needs_reboot_to_identify_boot_set,
)
from trialboot.report.state.observe_mode import (
    describe_observed_boot,
    find_running_update_never_sound,
)
from trialboot.report.state.state_json_types import (
    FleetJson,
    ObservedBootJson,
    StateJson,
    require_present,
)
from trialboot.report.state.verification_progress import VerifyProgress
from trialboot.report.state.why_boot_failed import (
    shared_fault_status_of_last_failure,
)

_MAY_BE_OUTSIDE: Final = "checks fail, but the cause may lie outside this node"
_RESTORE_OR_ACCEPT: Final = "restore what is lost, or accept the loss"


def choose_most_urgent_status(
    state: StateJson, progress: VerifyProgress | None = None
) -> StatusWithAdvice:
    """Return the most urgent thing that is true of this node."""
    is_at_rest = state["phase"] in AT_REST
    found = (
        _unless_too_early(state, next(_situations_at_rest(state)), progress)
        if is_at_rest
        else advise_on_trial_or_rollback(state, progress)
    )._replace(accept=build_accept_command(state))
    for hung in advise_on_hung_package_run(state):  # it also delays each repair and rollback
        return hung if is_at_rest else hung._replace(text=found.text)
    for row in state["half_installed"]:
        text = "packages are half installed" if is_at_rest else found.text
        todo = "finish the package run, and do not reboot before that"
        return StatusWithAdvice(NEEDS_YOU, text, todo, row["command"])
    if state["trouble"] and found.needs_no_action:
        word = ATTENTION if is_at_rest else found.word
        todo = "clear up the trouble, if it does not pass by itself"
        return found._replace(word=word, todo=todo, command="journalctl -u trialbootd")
    return found


# --- at rest -------------------------------------------------------------------------------------


def _unless_too_early(
    state: StateJson, found: StatusWithAdvice, progress: VerifyProgress | None
) -> StatusWithAdvice:
    """Replace good news while a verdict is due, or this node has or gets a failed version."""
    due, is_good = state["due_verdict"], found.word in {OK, OBSERVING, READY}
    checked = "this node is being checked"
    is_early = progress and progress.is_in_grace_period
    if due and due["failing"] and found.word != NEEDS_YOU and not is_early:
        todo = "upgrade or reboot no other node before the verdict"
        return StatusWithAdvice(FAILING, f"{checked}, and fails so far", todo, WATCH)
    concerns = (Exposure.UNBOOTED, *[Exposure.PLANNED] * (found.word != READY))
    for failure in find_failed_versions(state, *concerns)[:1] if is_good else ():
        step = "reboot" if failure["here"] == Exposure.UNBOOTED else "upgrade"
        todo = f"before you {step} this node, find out what has happened on {failure['node']}"
        return StatusWithAdvice(ATTENTION, describe_failed_versions(failure), todo, CLUSTER_STATUS)
    return StatusWithAdvice(WAITING, checked, command=WATCH) if due and is_good else found


def _situations_at_rest(state: StateJson) -> Iterator[StatusWithAdvice]:
    """Yield what is true of a node outside a trial, the most urgent first; never nothing."""
    yield from advise_on_own_blocked_drain(state)
    yield from advise_on_leaving_failed_boot(state)
    yield from _broken_node_situations(state)
    yield from advise_on_delayed_handback(state)
    if state["mode"] == "observe" and state["pinned"]:
        yield StatusWithAdvice(WAITING, "the boot loader is being given back to this host")
    if failed := failure_that_boots_next(state):
        text = f"the next boot loads {boot_set_display_name(state, failed)}, which has failed here"
        undo = describe_undo_unless_kernel(state, failed["release"])
        todo = f"before any reboot, {undo}install a fix, or arm this host"
        yield StatusWithAdvice(NEEDS_YOU, text, todo, "trialboot arm")
    yield from advise_on_probation(state)
    if state["refused"]:
        yield _refused_change_situation(state)
    if state["verdict"] and state["verdict"]["outcome"] == Outcome.UNSURE:
        text = "the checks cannot tell whether this boot is sound"
        yield StatusWithAdvice(
            ATTENTION, text, "clear up the reasons; it is checked again", VERIFY
        )
    if (fleet := state["fleet"]) and (why := fleet["reboot_waits"]):
        yield StatusWithAdvice(ATTENTION, why, "repair the broken nodes first", CLUSTER_STATUS)
    for wait in (x for x in (fleet["package_waits"] if fleet else ()) if x["stopped"]):
        text = f"the {wait['what']} waits, because {wait['package']} has failed on a node"
        todo = "wait for a newer version, or take another way out that packages.md names"
        yield StatusWithAdvice(ATTENTION, text, todo, CLUSTER_STATUS)
    by_phase = _BY_PHASE[Phase(state["phase"])](state)
    if by_phase.word == OK:
        yield from advise_on_lack_of_room(state)
        yield from _missed_upgrade_situations(state)
    yield _unless_loss_is_known(state, by_phase)


def _unless_loss_is_known(state: StateJson, found: StatusWithAdvice) -> StatusWithAdvice:
    """Replace the news that all is well while the node has a known loss."""
    if found.word not in {OK, OBSERVING} or not list_known_losses_of_state(state):
        return found
    text = "this node works, but has lost a route, rule, link or service"
    return StatusWithAdvice(ATTENTION, text, f"{_RESTORE_OR_ACCEPT}; it stops no update")


def _missed_upgrade_situations(state: StateJson) -> Iterator[StatusWithAdvice]:
    if state["skipped_upgrade"]:
        todo = "remove the cause, unless you intend it; the timer's next run asks again"
        yield StatusWithAdvice(ATTENTION, "the last automatic upgrade was skipped", todo)
    waiting = state["waiting_packages"]
    if waiting and any(x["cause"] == "failed" for x in waiting["packages"]):
        todo = "" if waiting["steps"] else "wait for a newer version"
        yield StatusWithAdvice(ATTENTION, "upgrades leave out packages that have failed", todo)


def _broken_node_situations(state: StateJson) -> Iterator[StatusWithAdvice]:
    if state["report_only"]:
        todo = (
            "if you have downgraded trialboot, install the newer release again. Otherwise start "
            "afresh; an update that has failed may then boot again"
        )
        text = "trialboot only reports, and tries nothing"
        yield StatusWithAdvice(NEEDS_YOU, text, todo, RETRY, label="To start afresh:")
    if state["next"] and state["next"]["damage"]:
        todo = "install the known-good's packages again, unless trialboot repairs it soon"
        yield StatusWithAdvice(NEEDS_YOU, "the known-good is damaged", todo)
    if bad := find_running_update_never_sound(state):
        yield _bad_observed_change_situation(state, bad)
    if state["broken"]:
        yield advise_on_broken_node(state)
    if is_verdict_worse(state):
        yield from _worse_verdict_situations(state)


def _bad_observed_change_situation(state: StateJson, bad: ObservedBootJson) -> StatusWithAdvice:
    good = bad["good"]["release"]
    back = "undo the update" if good == bad["release"] else f"boot {good} by hand"
    todo = f"drain this node and {back}: observe mode rolls nothing back"
    if require_present(state["verdict"])["elsewhere"]:
        todo = f"look for a cause outside this node. If there is none, drain it and {back}"
    return StatusWithAdvice(NEEDS_YOU, describe_observed_boot(bad), todo, WHY)


def _worse_verdict_situations(state: StateJson) -> Iterator[StatusWithAdvice]:
    text = "this node is worse than on its last sound boot"
    if (drill := state["drill"]) and drill["cut_off"]:
        yield StatusWithAdvice(ROLLING_BACK, drill["text"], NothingToDo("it reboots by itself"))
    elif (
        state["phase"] == Phase.RECOVERED
        and shared_fault_status_of_last_failure(state) == KnownGoodComparison.ELSEWHERE
    ):
        text = "the known-good has the same fault, which may lie outside this node"
        todo = _look_elsewhere_advice(state)
        yield StatusWithAdvice(NEEDS_YOU, text, todo, WHY)
    elif _shares_mere_loss_with_failed_trial(state):
        text = "the known-good has the same loss, and all work goes on"
        yield StatusWithAdvice(ATTENTION, text, _RESTORE_OR_ACCEPT, WHY)
    elif require_present(state["verdict"])["elsewhere"]:
        is_filtered = is_any_loss_on_this_node(require_present(state["verdict"])["reasons"])
        text = "this node drops traffic that it used to pass" if is_filtered else _MAY_BE_OUTSIDE
        yield StatusWithAdvice(NEEDS_YOU, text, _look_elsewhere_advice(state), VERIFY)
    else:
        todo = "repair it; there is no update to roll back"
        if state["phase"] == Phase.ARMED:
            todo = "repair it before the reboot: a trial cannot test what is already broken"
        yield with_known_remedy(state, StatusWithAdvice(NEEDS_YOU, text, todo, VERIFY))


def _shares_mere_loss_with_failed_trial(state: StateJson) -> bool:
    is_shared = shared_fault_status_of_last_failure(state) == KnownGoodComparison.NODE
    is_mere = require_present(state["verdict"])["mere_loss"]
    return state["phase"] == Phase.RECOVERED and is_shared and is_mere


def _look_elsewhere_advice(state: StateJson) -> str:
    if is_any_loss_on_this_node(require_present(state["verdict"])["reasons"]):
        return (
            "repair this node's firewall or forwarding. If a firewall or a network policy drops "
            "these packets on purpose, accept the loss"
        )
    todo = f"look for the cause in the cluster{other_packages_hint(state)}"
    if require_present(state["verdict"])["checks"].get("proof") != "fail":
        return todo
    return (
        f"{todo}: are other nodes down? If a network policy or a firewall drops these packets on "
        "purpose, add their «reach:» line to «ignore» in /etc/trialboot/contract.toml"
    )


def _refused_change_situation(state: StateJson) -> StatusWithAdvice:
    new = boot_set_display_name(state, state["refused"])
    if is_delayed_by_foreign_one_shot(state):
        return StatusWithAdvice(
            WAITING, f"{new} is tried after somebody's one-shot", NothingToDo(), NEXT
        )
    if describe_wait_for_baseline(state):
        return StatusWithAdvice(
            WAITING, f"{new} is tried once a baseline is learned", NothingToDo(), WATCH
        )
    if require_present(state["refused"])["obstacles"]:
        return StatusWithAdvice(
            ATTENTION,
            f"this host cannot try {new}",
            "remove what keeps it from being tried",
            NEXT,
        )
    text = f"{new} failed a pre-check"
    if not state["pinned"]:
        todo = "install what is missing before the next reboot"
        return StatusWithAdvice(NEEDS_YOU, f"{text}, and nothing holds it back", todo, NEXT)
    if is_same_boot_set(state["running"], state["refused"]):
        drain = text_if_in_cluster(state, "drain this node and ")
        todo = f"{drain}reboot into the known-good, or keep what runs now"
        text = f"{text}, and was booted by hand"
        return StatusWithAdvice(ATTENTION, text, todo, BLESS, label="To keep it:")
    todo = "install what is missing; «trialboot allow» tries the update without it"
    return StatusWithAdvice(ATTENTION, f"{text}, and is not tried", todo, NEXT)


def _steady_situation(state: StateJson) -> StatusWithAdvice:
    if hold := state["hold"]:
        end = "the hold ends by itself" if hold["until"] else "«trialboot release» ends the hold"
        return StatusWithAdvice(HELD, "no update is tried", NothingToDo(end))
    if drill := state["drill"]:
        return StatusWithAdvice(WAITING, f"a drill is under way: {drill['text']}")
    if needs_reboot_to_identify_boot_set(state):
        drain = text_if_in_cluster(state, "drain this node and ")
        return StatusWithAdvice(ATTENTION, "what runs now is not known", f"{drain}{FIRST_REBOOT}")
    if state["next"] and state["next"]["changes"] is None:
        todo = "repair what cannot be read"
        return StatusWithAdvice(ATTENTION, "what the next boot changes is not known", todo, NEXT)
    return _no_pending_change_situation(state)


def _no_pending_change_situation(state: StateJson) -> StatusWithAdvice:
    running = boot_set_display_name(state, state["running"]) if state["running"] else "this boot"
    if not state["verdict"]:
        return StatusWithAdvice(WAITING, f"{running} is being checked", command=WATCH)
    if state["next"] and state["next"]["baseline_wait"]:
        text = f"{running} is sound; its baseline is not learned yet"
        return StatusWithAdvice(WAITING, text, NothingToDo("that follows within minutes"), WATCH)
    return _checked_boot_situation(state, running)


def _checked_boot_situation(state: StateJson, running: str) -> StatusWithAdvice:
    if state["mode"] == "observe":
        text = f"{running} is sound; updates boot without a trial"
        return StatusWithAdvice(
            OBSERVING, text, "see whether to arm this host", "trialboot doctor"
        )
    if not state["pinned"]:
        return StatusWithAdvice(
            WAITING, f"{running} is sound, but no known-good is kept yet", command=WATCH
        )
    if is_trial_being_prepared(state):
        return StatusWithAdvice(WAITING, "a trial is being prepared", command=WATCH)
    if state["next"] and is_snapshot_due(state["next"]):
        return StatusWithAdvice(
            WAITING, f"{running} is sound; the next boot is being read", "", WATCH
        )
    return StatusWithAdvice(OK, f"{running} is sound")


def _recovered_situation(state: StateJson) -> StatusWithAdvice:
    back, control = (
        boot_set_display_name(state, state["known_good"]),
        shared_fault_status_of_last_failure(state),
    )
    text = f"{describe_as_failed_or_inconclusive(state)}; back on {back}"
    if hold := state["hold"]:
        end = "it ends by itself" if hold["until"] else "«trialboot release» ends it"
        return StatusWithAdvice(RECOVERED, text, f"no update is tried during the hold; {end}", WHY)
    if (second := state["second_trial"]) and second["at"]:
        when = f"after {format_month_day_time(second['at'])} UTC"
        return StatusWithAdvice(
            RECOVERED, text, NothingToDo(f"a reboot {when} tries it once more"), WHY
        )
    if control in {
        KnownGoodComparison.OVER,
        KnownGoodComparison.NODE,
        KnownGoodComparison.ELSEWHERE,
    }:
        text = (
            f"{boot_set_display_name(state, state['condemned'][-1])} is neither kept nor to blame"
        )
        when = (
            "the fault is over, so"
            if control == KnownGoodComparison.OVER
            else "once the cause is known,"
        )
        fleet = "; other nodes wait for that" if state["fleet"] else ""
        return StatusWithAdvice(ATTENTION, text, f"{when} try the update again{fleet}", RETRY)
    advice = advise_on_failed_update(state)
    return StatusWithAdvice(RECOVERED, text, advice.todo, advice.command)


def _armed_situation(state: StateJson) -> StatusWithAdvice:
    new, fleet = boot_set_display_name(state, state["candidate"]), state["fleet"]
    if is_waiting_for_fleet(state):
        armed = state["candidate"] and state["candidate"]["fingerprint"]
        is_current = fleet and fleet["fingerprint"] in {None, armed}
        return _waiting_for_fleet_situation(fleet if is_current else None, new)
    for why in state["may_reboot"]["reasons"]:
        return StatusWithAdvice(WAITING, f"{new} is to be tried", f"no reboot yet: {why}", WATCH)
    drain = text_if_in_cluster(state, "drain this node and ")
    word, text = READY, f"the next reboot tries {new}"
    if is_rolled_back(state):
        word = RECOVERED
        text = f"{describe_as_failed_or_inconclusive(state)}; {REST_IS_TRIED}"
    check = ""
    if list_rehearsal_warnings(state):
        cni = require_present(state["next"])["cni"] or "this node's network"
        check = f"check that {cni} can do without what the rehearsal saw refused. Then "
    return StatusWithAdvice(
        word,
        text,
        f"{check}{drain}reboot when it suits you; a failed trial rolls back",
        REBOOT_IN_TURN,
        label=label_after_drain(state),
    )


def _waiting_for_fleet_situation(fleet: FleetJson | None, new: str) -> StatusWithAdvice:
    entries = fleet["entries"] if fleet else []
    text = f"{new} waits, and the rollout has stopped"
    failures = [
        e
        for e in entries
        if e["says"] in {BoardReportKind.WORSE, BoardReportKind.REFUSED} or e["shared"]
    ]
    match fleet and fleet["answer"]:
        case BoardAnswer.WAIT if fleet and (todo := _stalled_rollout_advice(fleet)):
            return StatusWithAdvice(ATTENTION, text, todo, FLEET)
        case BoardAnswer.FAILED if failures and all(e["shared"] for e in failures):
            todo = f"repair {failures[0]['node']}, then run «{RETRY}» there"
            return StatusWithAdvice(ATTENTION, text, todo, FLEET)
        case BoardAnswer.FAILED:
            todo = "wait for a newer update, and do not remove or hold kernel packages"
            return StatusWithAdvice(ATTENTION, f"{new} failed on another node", todo, FLEET)
        case BoardAnswer.AWAY:
            text = f"{new} waits, because the rollout board is not reached"
            return StatusWithAdvice(ATTENTION, text, "find out why", "trialboot doctor")
        case _:
            is_inconclusive = any(entry["in_doubt"] for entry in entries)
            what = "a second trial on another node" if is_inconclusive else "this node's turn"
            later = NothingToDo(f"a later reboot tries it{' if that passes' * is_inconclusive}")
            return StatusWithAdvice(WAITING, f"{new} waits for {what}", later, FLEET)


def _stalled_rollout_advice(fleet: FleetJson) -> str:
    """Return advice if waiting alone does not help; otherwise empty."""
    for entry in fleet["entries"]:
        if entry["silent"]:
            return f"look at {entry['node']}: it has not reported since its soak began"
        if entry["soaking"] and entry["why"]:
            return f"see what the soak of {entry['node']} waits for"
    if fleet["has_given_up"]:
        return "remove the cause, then run «trialboot go-alone REASON», drain and reboot"
    return ""


_BY_PHASE: Final[Mapping[Phase, Callable[[StateJson], StatusWithAdvice]]] = {
    Phase.STEADY: _steady_situation,
    Phase.ARMED: _armed_situation,
    Phase.RECOVERED: _recovered_situation,
}
