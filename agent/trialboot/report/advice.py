"""Describes a host's condition, and what the operator can do now, in one line each."""

from collections.abc import Callable, Iterator, Mapping
from typing import Any, Final

from trialboot.core.fleet.reservation import IN_VAIN
from trialboot.core.protection import FIRST_REBOOT
from trialboot.core.words import Answer, Control, Outcome, Phase, Said, read_as
from trialboot.report.blame import is_blamed, last_control
from trialboot.report.following import (
    is_same,
    tells_after_reboot,
    waits_for_contract,
    waits_for_fleet,
    waits_for_one_shot,
)

NOTHING: Final = "nothing"
SEE_STATUS: Final = "«trialboot status» says what went wrong"
FINE, LOOK, BAD, NOT_KNOWN = range(4)
"""Exit codes of `status --exit-code`, as used by monitoring plugins."""
_RETRY: Final = "«trialboot retry» tries the change again"
_FLEET: Final = " and lets the other nodes go on"
_BAD_PHASES: Final = frozenset({Phase.CONDEMNED, Phase.STRANDED})


def advice(state: Mapping[str, Any]) -> str:
    """Return what to do; it begins with `NOTHING` if this host needs no help."""
    for row in state.get("half_installed", ()):  # not in older states
        return f"«{row['command']}», and no reboot before that"
    if state["report_only"]:
        return "look at the record that was set aside, then «trialboot retry»"
    if state.get("wants_reboot") and state["phase"] != Phase.ARMED:  # not in older states
        return f"reboot when «trialboot may-reboot» agrees: {state['wants_reboot']}"
    return _BY_PHASE[Phase(state["phase"])](state)


def has_worse_network(state: Mapping[str, Any]) -> bool:
    """Return whether the verdict on this boot is worse."""
    return bool(state["verdict"]) and state["verdict"]["outcome"] == Outcome.WORSE


def _recovered(state: Mapping[str, Any]) -> str:
    control = last_control(state)
    if control == Control.ELSEWHERE:
        return f"look for the cause in the cluster{_or_packages(state)}; then {_RETRY}"
    if control == Control.OVER:
        return f"the fault is over: {_RETRY}"
    if control == Control.NODE:
        return f"once the cause is known, {_RETRY}{_FLEET if state.get('fleet') else ''}"
    if brought := state.get("brought"):  # not in older states
        undo = f"«{brought['undo']}» undoes the update that failed, or install a newer one"
        return f"{undo}; «trialboot retry» tries it once more"
    return "update or remove what failed; «trialboot retry» tries it once more"


def _or_packages(state: Mapping[str, Any]) -> str:
    others = state.get("other_packages")  # not in older states
    return ", or in the other packages" if others and others["count"] != 0 else ""


def _stranded(state: Mapping[str, Any]) -> str:
    if last_control(state) == Control.NODE:
        return (
            f"look for the cause on this node{_or_packages(state)}; a device may need a power "
            f"cycle. A sound verdict ends this; then {_RETRY}"
        )
    if has_worse_network(state):
        return "repair the network of this boot; a sound verdict then ends this"
    return "look at this node by hand; then «trialboot retry»"


def _armed(state: Mapping[str, Any]) -> str:
    if waits_for_fleet(state):
        return _for_fleet(state)
    for why in state["may_reboot"]["reasons"]:
        return f"no reboot yet: {why}"
    if has_worse_network(state):
        return "repair this node's network before the reboot, or the change may be blamed for it"
    fleet = state.get("fleet") or {}
    if fleet.get("must_reserve") and not fleet["reserved_at"]:
        return "«trialboot may-reboot && systemctl reboot»: that reserves this node's turn first"
    return "reboot when it suits you; a failed trial goes back by itself"


def _for_stalled_rollout(fleet: Mapping[str, Any]) -> str:
    """Return advice if waiting alone does not help; otherwise empty."""
    for entry in fleet["entries"]:
        if entry.get("silent"):  # not in older states
            return f"look at {entry['node']}: it has been silent since its soak began"
        if entry.get("soaking") and entry["why"]:
            return f"«trialboot fleet» says what the soak of {entry['node']} waits for"
    is_in_vain = fleet["why"] == IN_VAIN
    return "remove the cause, then «trialboot go-alone REASON» and reboot" if is_in_vain else ""


def _for_fleet(state: Mapping[str, Any]) -> str:
    fleet = state["fleet"] or {}
    entries = fleet.get("entries", ())
    failures = [e for e in entries if e["says"] in {Said.WORSE, Said.REFUSED}]
    shared = [e["node"] for e in entries if e.get("shared")]  # not in older states
    match fleet.get("answer"):
        case Answer.WAIT if advice := _for_stalled_rollout(fleet):
            return advice
        case Answer.FAILED if failures and all(e.get("shared") for e in failures):
            return f"repair {failures[0]['node']}, then run «trialboot retry» there"
        case Answer.WAIT if len(shared) > 1:
            return f"run «trialboot why» on {shared[0]}: its known-good has a fault too"
        case Answer.FAILED:
            return "update or remove what failed; «trialboot fleet» says where, and why"
        case Answer.AWAY:
            return "«trialboot doctor» says why the fleet is not reached"
        case _:
            return f"{NOTHING}: a later reboot tries it, in its turn («trialboot fleet»)"


def _on_trial(state: Mapping[str, Any]) -> str:
    if not state["verdict"]:
        return f"{NOTHING} yet; the verdict is pending"
    return (
        "clear up the reasons, or the node stays cordoned; it is judged again. Or decide: "
        "«trialboot bless REASON» or «trialboot roll-back REASON»"
    )


def _condemned(state: Mapping[str, Any]) -> str:
    if is_same(state["known_good"], state["running"]):
        if state["verdict"]:
            return (
                "clear up the reasons, or the node stays cordoned; it is judged again. Or decide: "
                "«trialboot bless REASON»"
            )
        return f"{NOTHING} yet; the known-good is being verified"
    return f"{NOTHING}: this host reboots into the known-good by itself"


def _tasks_at_rest(state: Mapping[str, Any]) -> Iterator[str]:
    """Yield what needs the operator's attention outside a trial, the worst first."""
    following = state["next"] or {}
    if following.get("damage"):
        yield "install the known-good's packages again, unless trialboot repairs it soon"
    if has_worse_network(state):
        yield "repair this node's network; there is no change to go back from"
    if state["refused"]:
        yield _for_refused(state)
    if state.get("hold"):  # an older version's state file has none
        yield f"{NOTHING}; «trialboot release» ends the hold"
    if tells_after_reboot(state):
        yield FIRST_REBOOT
    elif following and following["changes"] is None:
        yield "repair what «trialboot next» cannot read"
    if state["trouble"]:
        yield SEE_STATUS


def _steady(state: Mapping[str, Any]) -> str:
    if _has_crashed(state) and not has_worse_network(state):
        return (
            "«trialboot roll-back REASON» if the change caused the crash, else «trialboot retry»"
        )
    return next(_tasks_at_rest(state), NOTHING)


def _has_crashed(state: Mapping[str, Any]) -> bool:
    return bool((state.get("probation") or {}).get("holds_fleet"))  # not in older states


def _for_refused(state: Mapping[str, Any]) -> str:
    if waits_for_one_shot(state):
        return f"{NOTHING}; the change is tried after somebody's one-shot"
    if waits_for_contract(state):
        return f"{NOTHING}; the change is tried once there is a contract"
    if state["refused"]["obstacles"]:
        return "«trialboot next» says what keeps this host from trying the change"
    if state["pinned"] and is_same(state["running"], state["refused"]):
        return "«trialboot bless REASON» keeps what runs now; else nothing"
    if state["pinned"]:
        return "install what is missing; «trialboot allow» tries the change without it"
    return "install what is missing before the next reboot"


_BY_PHASE: Final[Mapping[Phase, Callable[[Mapping[str, Any]], str]]] = {
    Phase.STEADY: _steady,
    Phase.ARMED: _armed,
    Phase.TRIAL: _on_trial,
    Phase.CONDEMNED: _condemned,
    Phase.RECOVERED: _recovered,
    Phase.STRANDED: _stranded,
}


# --- the host's condition -----------------------------------------------------------------------


def level_of(state: Mapping[str, Any]) -> int:
    """Return `BAD` if the network or the rollback is broken, `LOOK` for lesser problems."""
    outlook = state["next"] or {}
    if state["phase"] in _BAD_PHASES or has_worse_network(state) or outlook.get("damage"):
        return BAD
    waits = (state["phase"] == Phase.RECOVERED, state["refused"], state["report_only"])
    needs_look = any((*waits, state["trouble"], state.get("half_installed")))
    needs_look = needs_look or _has_crashed(state) or bool(state.get("wants_reboot"))
    is_unsure = bool(state["verdict"]) and state["verdict"]["outcome"] == Outcome.UNSURE
    return LOOK if needs_look or is_unsure else FINE


def headline(state: Mapping[str, Any]) -> str:
    """Return the phase and its meaning; outside a trial, a worse network is mentioned first."""
    phase = f"{read_as(state['phase'])}: {state['meaning']}"
    is_at_rest = state["phase"] in {Phase.STEADY, Phase.ARMED, Phase.RECOVERED}
    is_worse = is_at_rest and has_worse_network(state)
    return f"network worse than before; {phase}" if is_worse else phase


def short_line(state: Mapping[str, Any]) -> str:
    """Return the phase, the running release, its verdict and other notable facts in one line."""
    running, verdict = state["running"], state["verdict"]
    release = running["release"] if running else "what runs is not known"
    judged = verdict["outcome"] if verdict else "no verdict yet"
    return "; ".join((f"{read_as(state['phase'])}: {release}, {judged}", *_other_facts(state)))


def _other_facts(state: Mapping[str, Any]) -> Iterator[str]:
    if state["mode"] == "observe":
        yield "only observed"
    if state["phase"] == Phase.ARMED:
        what = "waits" if waits_for_fleet(state) else "is tried at the next boot"
        yield f"{state['candidate']['release']} {what}"
    if state["condemned"]:
        failed = state["condemned"][-1]
        yield f"{failed['release']} {'has failed' if is_blamed(failed) else 'is not proven'}"
    if state["refused"]:
        yield f"{state['refused']['release']} is refused"
    if state.get("hold"):  # an older version's state file has none
        yield "changes are held"
    if state.get("half_installed"):
        yield "packages are half installed"
    if state["trouble"]:
        yield "trouble"
