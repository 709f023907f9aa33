"""Formats the fleet's reports on a candidate as lines of text for people."""

from collections.abc import Iterator, Mapping
from types import MappingProxyType
from typing import Any, Final

from trialboot.core.regex import regex
from trialboot.core.words import Answer, Phase, Said
from trialboot.report.following import next_boot, waits_for_fleet
from trialboot.report.screens import MAX_LINES, to_the_minute

_WORDS: Final[Mapping[str, str]] = MappingProxyType(
    {
        Said.WORSE: "failed",
        Said.REFUSED: "refused",
        Said.TRYING: "trying",
        Said.NEXT: "next",
        Said.SOUND: "proven",
    }
)
_MANY: Final = regex(r"(\w+) x(\d+) [0-9a-f]+")
"""Matches the summary that `core.fleet.identity` writes if an entry has too many parts."""
_WITH_DIGEST: Final = ("kernel ", "firmware ", "initrd ", "modules ")
"""Parts whose text after the name only distinguishes builds."""


def fleet_lines(state: Mapping[str, Any], age: str) -> list[str]:
    """Return what the candidate changes, what nodes report on it, and what a reboot does now.

    `age` is the age of the fleet's answer, in words.
    """
    fleet = state.get("fleet")  # an older version's state file has none
    if not fleet:
        if state["mode"] == "observe":
            return ["This node has no rollout board: it tries no change in observe mode."]
        return ["This node has no rollout board: it tries its changes without the others."]
    waits = bool(state["next"]) and waits_for_fleet(state)
    if not _is_about_candidate(state, fleet):
        return [next_boot(state) if waits else "The fleet has not been asked in this boot."]
    parts = ", ".join(map(shown_part, fleet["changes"]))
    mistakes = [f"Mistake on the board: {text}" for text in fleet.get("mistakes", ())]
    if state["phase"] != Phase.ARMED:
        last = [f"Tried here last: {parts}", *_entry_lines(fleet)] if parts else []
        waits_to_return = fleet.get("return_waits")
        turn = [f"This node's reboot waits: {waits_to_return}."] if waits_to_return else []
        return ["No change waits here.", *last, *turn, *mistakes, f"Asked {age} ago."]
    lines = [parts, *_entry_lines(fleet)] if parts else []
    whose = ":" if fleet["answer"] == Answer.GO else ", by the operator's decision, although"
    reboot = next_boot(state) if waits else f"A reboot tries it{whose} {fleet['why']}."
    for entry in fleet["entries"][:MAX_LINES]:  # its reason is already on its own line
        reboot = reboot.replace(f": {entry['why']}", "") if entry["why"] else reboot
    alone = ["«trialboot go-alone REASON» tries it here anyway."] if waits else []
    if not waits and fleet.get("must_reserve") and not fleet["reserved_at"]:
        alone = ["Run «trialboot may-reboot» before the reboot: it reserves this node's turn."]
    return [*lines, reboot, *alone, *mistakes, f"Asked {age} ago; each reboot asks again."]


def _is_about_candidate(state: Mapping[str, Any], fleet: Mapping[str, Any]) -> bool:
    """Return whether there is an answer, and it is not about a candidate armed earlier."""
    if not fleet["answer"]:
        return False
    is_armed = state["phase"] == Phase.ARMED
    return not is_armed or fleet["fingerprint"] == state["candidate"]["fingerprint"]


def shown_part(part: str) -> str:
    """Return a part of a candidate in readable form."""
    if many := _MANY.fullmatch(part):
        return f"{many[2]} changes of kind {many[1]}"
    return " ".join(part.split(" ")[:2]) if part.startswith(_WITH_DIGEST) else part


def _entry_lines(fleet: Mapping[str, Any]) -> Iterator[str]:
    """Yield a line for each node's entry, the worst first, and a count of those not listed."""
    listed = fleet["entries"][:MAX_LINES]
    if not listed and fleet["answer"] != Answer.AWAY:
        yield "  no other node has reported on it"
    width = max((len(entry["node"]) for entry in listed), default=0)
    for entry in listed:
        word, node = _word_of(entry), entry["node"]
        text = (
            f"  {word:<7}  {node:<{width}}  {to_the_minute(entry['at'])}  {_remark(entry, fleet)}"
        )
        yield text.rstrip()
    rest = dict(fleet["counts"])
    for entry in listed:
        rest[entry["says"]] -= 1
    if more := [f"{count} {_WORDS[said]}" for said, count in rest.items() if count]:
        yield f"  … and more: {', '.join(more)}"


def _word_of(entry: Mapping[str, Any]) -> str:
    """Return what an entry says, in one word. Older states lack these keys."""
    special = {"shared": "in vain", "silent": "silent", "soaking": "soaking"}
    return next((word for key, word in special.items() if entry.get(key)), _WORDS[entry["says"]])


def _remark(entry: Mapping[str, Any], fleet: Mapping[str, Any]) -> str:
    """Return an entry's reason, and how its candidate or kind of node differs from ours."""
    kinds = {entry["like"], fleet["like"]}
    common = [part for part in fleet["changes"] if part in entry["changes"]]
    is_partial = bool(common) and len(common) < len(fleet["changes"])
    remarks = (
        entry["why"],
        f"only {', '.join(map(shown_part, common))}" if is_partial else "",
        "another kind of node" if len(kinds) > 1 and "" not in kinds else "",
    )
    return "; ".join(filter(None, remarks))
