"""Lays out `trialboot fleet`: whether it is this node's turn, and what other nodes report."""

from trialboot.core.shared_terms import Answer, Phase
from trialboot.features.fleet.board_reports import (
    format_change,
    render_board_error_rows,
    render_reports_table,
)
from trialboot.report.layout import Block, Command, Headline, Table, Tone
from trialboot.report.next_boot import is_waiting_for_fleet, why_known_good_boots_next
from trialboot.report.state_types import FleetJson, State, present


def render_fleet_screen(state: State, age: str, lock: str = "") -> list[Block]:
    """Return the screen. `age` is that of the answer in words, and `lock` a FleetLock server."""
    fleet = state["fleet"]
    if not fleet:
        return [_render_no_board_headline(state, lock)]
    if not _is_answer_current(state, fleet):
        text = "the board has not been read since this boot or this update"
        return [
            Headline(Tone.WARNING, "NOT KNOWN", text),
            "",
            Command("trialboot fleet", "As root:"),
        ]
    is_armed, change = state["phase"] == Phase.ARMED, format_change(fleet["changes"])
    rows = (
        ("change" if is_armed else "tried last", change),
        ("next boot", _describe_next_boot(state) if is_armed else ""),
        (
            "budget",
            "none: nothing limits how many nodes are at risk" * fleet["lacks_budget"],
        ),
        ("FleetLock", lock),
        ("asked", f"{age} ago"),
    )
    return [
        _render_fleet_headline(state, fleet),
        "",
        Table([row for row in rows if row[1]]),
        "",
        *(render_reports_table(fleet) if change and fleet["answer"] != Answer.AWAY else ()),
        "",
        Table(render_board_error_rows(fleet["mistakes"])),
        "",
        _render_suggested_command(state, fleet) if is_armed else "",
    ]


def _render_no_board_headline(state: State, lock: str) -> Headline:
    if lock:
        return Headline(Tone.STRONG, "FLEETLOCK", f"each reboot that tries an update asks {lock}")
    if state["mode"] == "observe":
        return Headline(Tone.STRONG, "NO BOARD", "this node tries no update in observe mode")
    return Headline(Tone.STRONG, "NO BOARD", "this node tries its updates without the others")


def _is_answer_current(state: State, fleet: FleetJson) -> bool:
    """Return whether there is an answer, and it is not about a candidate armed earlier."""
    if not fleet["answer"]:
        return False
    armed = state["candidate"] if state["phase"] == Phase.ARMED else None
    return not armed or fleet["fingerprint"] == armed["fingerprint"]


def _render_fleet_headline(state: State, fleet: FleetJson) -> Headline:
    answer, why = fleet["answer"], fleet["why"]
    for entry in fleet["entries"]:  # its reason has a row of its own
        why = why.replace(f": {entry['why']}", "") if entry["why"] else why
    if state["phase"] == Phase.ARMED and not is_waiting_for_fleet(state):
        overruled = "" if answer == Answer.GO else "by the operator's decision, although "
        return Headline(Tone.GOOD, "CLEARED", f"{overruled}{why}")
    if answer == Answer.AWAY:
        return Headline(Tone.BAD, "NO ANSWER", why)
    if state["phase"] == Phase.ARMED:
        if answer == Answer.GO:  # a recall comes first, and has turns of its own
            why = why_known_good_boots_next(state)
        has_failed = answer == Answer.FAILED
        return Headline(*((Tone.BAD, "BLOCKED") if has_failed else (Tone.WARNING, "WAITING")), why)
    if turn := fleet["return_waits"]:
        return Headline(Tone.WARNING, "WAITING", f"this node needs a reboot, but {turn}")
    if trouble := fleet["soak_trouble"]:
        return Headline(Tone.BAD, "UNHEALTHY", trouble)
    return Headline(Tone.STRONG, "IDLE", "no update waits for its turn here")


def _describe_next_boot(state: State) -> str:
    if is_waiting_for_fleet(state):
        good = present(state["known_good"])
        return f"the known-good {good['release']}, unless that answer changes"
    return f"the trial of {present(state['candidate'])['release']}"


def _render_suggested_command(state: State, fleet: FleetJson) -> Block:
    if is_waiting_for_fleet(state):
        return Command("trialboot go-alone REASON", "To try it here anyway:")
    if fleet["must_reserve"] and not fleet["reserved_at"]:
        return Command("trialboot may-reboot", "Reserve the turn before the reboot:")
    return ""
