"""Lays out `trialboot fleet`: whether it is this node's turn, and what other nodes report."""

from trialboot.core.status_enums import BoardAnswer, Phase
from trialboot.features.fleet.format_board_reports import (
    format_change,
    render_board_error_rows,
    render_reports_table,
)
from trialboot.report.layout.screen_layout import (
    Block,
    Headline,
    SuggestedCommand,
    Table,
    TextColor,
)
from trialboot.report.state.next_boot import is_waiting_for_fleet, why_known_good_boots_next
from trialboot.report.state.state_json_types import FleetJson, StateJson, require_present


def render_fleet_screen(state: StateJson, age: str, lock: str = "") -> list[Block]:
    """Return the screen. `age` is that of the answer in words, and `lock` a FleetLock server."""
    fleet = state["fleet"]
    if not fleet:
        return [_render_no_board_headline(state, lock)]
    if not _is_answer_current(state, fleet):
        text = "the board has not been read since this boot or this update"
        return [
            Headline(TextColor.WARNING, "NOT KNOWN", text),
            "",
            SuggestedCommand("trialboot fleet", "As root:"),
        ]
    is_armed, change = state["phase"] == Phase.ARMED, format_change(fleet["changes"])
    rows = (
        ("update" if is_armed else "tried last", change),
        ("next boot", _describe_next_boot(state) if is_armed else ""),
        ("FleetLock", lock),
        ("asked", f"{age} ago"),
    )
    return [
        _render_fleet_headline(state, fleet),
        "",
        Table([row for row in rows if row[1]]),
        "",
        *(render_reports_table(fleet) if change and fleet["answer"] != BoardAnswer.AWAY else ()),
        "",
        Table(render_board_error_rows(fleet["mistakes"])),
        "",
        _render_suggested_command(state, fleet) if is_armed else "",
    ]


def _render_no_board_headline(state: StateJson, lock: str) -> Headline:
    if lock:
        text = f"each reboot that tries an update asks {lock}"
        return Headline(TextColor.STRONG, "FLEETLOCK", text)
    if state["mode"] == "observe":
        return Headline(TextColor.STRONG, "NO BOARD", "this node tries no update in observe mode")
    return Headline(TextColor.STRONG, "NO BOARD", "this node tries its updates without the others")


def _is_answer_current(state: StateJson, fleet: FleetJson) -> bool:
    """Return whether there is an answer, and it is not about an update armed earlier."""
    if not fleet["answer"]:
        return False
    armed = state["candidate"] if state["phase"] == Phase.ARMED else None
    return not armed or fleet["fingerprint"] == armed["fingerprint"]


def _render_fleet_headline(state: StateJson, fleet: FleetJson) -> Headline:
    answer, why = fleet["answer"], fleet["why"]
    for entry in fleet["entries"]:  # its reason has a row of its own
        why = why.replace(f": {entry['why']}", "") if entry["why"] else why
    if state["phase"] == Phase.ARMED and not is_waiting_for_fleet(state):
        overruled = "" if answer == BoardAnswer.GO else "by the operator's decision, although "
        return Headline(TextColor.GOOD, "CLEARED", f"{overruled}{why}")
    if answer == BoardAnswer.AWAY:
        return Headline(TextColor.BAD, "NO ANSWER", why)
    if state["phase"] == Phase.ARMED:
        if answer == BoardAnswer.GO:  # a recall comes first, and has turns of its own
            why = why_known_good_boots_next(state)
        has_failed = answer == BoardAnswer.FAILED
        return Headline(
            *((TextColor.BAD, "BLOCKED") if has_failed else (TextColor.WARNING, "WAITING")), why
        )
    if turn := fleet["return_waits"]:
        return Headline(TextColor.WARNING, "WAITING", f"this node needs a reboot, but {turn}")
    if trouble := fleet["soak_trouble"]:
        return Headline(TextColor.BAD, "UNHEALTHY", trouble)
    return Headline(TextColor.STRONG, "IDLE", "no update waits for its turn here")


def _describe_next_boot(state: StateJson) -> str:
    if is_waiting_for_fleet(state):
        good = require_present(state["known_good"])
        return f"the known-good {good['release']}, unless that answer changes"
    return f"the trial of {require_present(state['candidate'])['release']}"


def _render_suggested_command(state: StateJson, fleet: FleetJson) -> Block:
    if is_waiting_for_fleet(state):
        if fleet["answer"] == BoardAnswer.FAILED:  # it would break this node too
            return ""
        return SuggestedCommand("trialboot go-alone REASON", "To try it here, beyond the budget:")
    if fleet["must_reserve"] and not fleet["reserved_at"]:
        return SuggestedCommand("trialboot may-reboot", "Reserve the turn before the reboot:")
    return ""
