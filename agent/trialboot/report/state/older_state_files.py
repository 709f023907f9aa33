"""Completes the state of an older release, so that no screen, metric or command has to know one.

Just after an upgrade the state file, and the daemon that answers, may still be of any release.
Each key that was added after 0.1.0 gets the value that its absence meant.
"""

from collections.abc import Callable, Iterator, Mapping
from typing import Any, Final

from trialboot.core.failure_cause import KERNEL_REPORTS, read_verifier_refusal_of_older_findings
from trialboot.core.status_enums import (
    IN_VAIN,
    NOT_LOOKED_AT,
    WAITS_FOR_BASELINE,
    Phase,
    RebootRefusal,
)
from trialboot.core.timestamp import NEVER
from trialboot.core.trial.timeline_tags import infer_tag_of_older_timeline_entry
from trialboot.report.state.state_json_types import StateJson

_NEWER_KEYS: Final[Mapping[str, Mapping[str, Any]]] = {
    "": {
        "awaits_verdict": False,  # up to 0.7.0, kured waits only for a trial's verdict
        "behind": None,
        "board_news": None,
        "boot_duration_seconds": None,
        "broken": "",
        "broken_by_upgrade": False,
        "was_sound": False,
        "new_pods_untested": False,
        "brought": None,
        "crashes": {"by_release": {}, "last": None},
        "delayed_handback": "",
        "differences": None,
        "drill": None,
        "drilled": None,
        "failed_before": "",
        "fleet": None,
        "half_installed": [],
        "hold": None,
        "hung_package_run": None,
        "kept_entry": None,
        "losses": None,
        "observed": {"counts": {}, "good": None, "entry": "", "last": None},
        "other_packages": None,
        "package_failures": [],
        "out_of_service_seconds": None,
        "previous": None,
        "probation": None,
        "rest_waits": False,
        "retried_with": "",
        "returns_after_reset": False,
        "second_trial": None,
        "skipped_upgrade": None,
        "verifying": False,
        "waiting_packages": None,
        "wants_reboot": "",
    },
    "board_news": {"rolling_back": []},
    "brought": {"advice": "", "earlier_runs": 0},
    "cluster": {
        "blocked_drain": None,
        "cordon_overruled": False,
        "lacks_room": False,
        "seen_at": NEVER,
        "whose_cordon": "",
    },
    "condemned": {
        "applies": False,
        "control": None,
        "depends_on": [],
        "ends_with": [],
        "in_doubt": False,
        "in_soak": False,
        "programs": [],
        "recalled": False,
        "suspects": [],
    },
    "fleet": {
        "control_plane": False,
        "mistakes": [],
        "must_reserve": False,
        "package_waits": [],
        "quorum_waits": "",
        "reboot_waits": "",
        "reserved_at": None,
        "return_waits": "",
        "soak_trouble": "",
        "failing_applications": [],
        "spacing": 0,
        "storage_unknown": "",
        "storage_unread": False,
        "tests_new_pods": False,
        "trouble_of_packages": False,
        "waits_until": None,
        "was_missed": False,
    },
    "fleet.entries": dict.fromkeys(("idle", "in_doubt", "shared", "silent", "soaking"), False),
    "may_reboot": {"holds": {}, "drain_waits": []},
    "next": {
        "arming_due": False,
        "boot_shortfall_bytes": None,
        "boots_another": None,
        "cni": "",
        "failed_firmware": "",
        "firmware_command": "",
        "held_back": "",
        "held_firmware": [],
        "outdated": "",
        "rehearsed": "",
    },
    "next.changes": {"kind": "not_recorded", "unlisted": 0},
    "next.protection": {"this_boot_only": []},
    "observed.last": {"differences": None},
    "observed.last.brought": {"earlier_runs": 0},
    "other_packages": {
        "are_suspects": False,
        "hold": "",
        "restarted": [],
        "settings": [],
        "undo": "",
        "why_no_undo": "",
    },
    "package_failures": {"awaited_until": None, "run": None},
    "verdict": {
        "elsewhere": False,
        "idle": [],
        "known_losses": [],
        "mere_loss": False,
        "only_cni": False,
        "work_fails": False,
    },
}
"""The values of missing keys, by the path of their object. A path leads through lists."""


def _needs_action(brought: Any, _state: Any) -> bool:
    return not brought["advice"].startswith("nothing: ")


def _removes_kernel(brought: Any, _state: Any) -> bool:
    return bool(brought["undo"].startswith("dpkg --remove "))


def _is_caused_by_verifier(failed: Any, _state: Any) -> bool:
    has_other_cause = any(why.startswith(KERNEL_REPORTS) for why in failed["reasons"])
    return read_verifier_refusal_of_older_findings(failed["reasons"]) and not has_other_cause


def _names_only_kernel(differences: Any, _state: Any) -> bool:
    return all(name.startswith("kernel ") for name in differences["names"])


def _find_baseline_wait(_next: Any, state: Any) -> str:
    obstacles = state["refused"]["obstacles"] if state["refused"] else ()
    return next((why for why in obstacles if why.startswith(WAITS_FOR_BASELINE)), "")


def _find_undecided_checks(verdict: Any, _state: Any) -> dict[str, list[str]]:
    return {name: [] for name, said in verdict["checks"].items() if said == "no_verdict"}


def _classify_refusal(answer: Any, state: Any) -> RebootRefusal:
    reasons, fleet = {*answer["reasons"]}, state["fleet"]
    if not reasons:
        return RebootRefusal.NONE
    reasons.discard(state["next"] and state["next"]["held_back"])
    if not reasons:
        return RebootRefusal.HELD_BACK
    turns = {fleet[key] for key in ("return_waits", "quorum_waits", "reboot_waits") if fleet}
    return RebootRefusal.TURN if reasons <= turns else RebootRefusal.OTHER


_ORIGIN: Final = {"needs_action": _needs_action, "removes_kernel": _removes_kernel}
_DERIVED_KEYS: Final[Mapping[str, Mapping[str, Callable[[Any, Any], object]]]] = {
    "": {"due_verdict": lambda state, _: None if state["verdict"] else {"failing": []}},
    "brought": _ORIGIN,
    "condemned": {"caused_by_verifier": _is_caused_by_verifier},
    "differences": {"only_kernel": _names_only_kernel},
    "fleet": {"has_given_up": lambda fleet, _: fleet["why"] == IN_VAIN},
    "may_reboot": {"refusal": lambda answer, state: str(_classify_refusal(answer, state))},
    "next": {
        "awaits_package_run": lambda boot, _: boot["outdated"] not in {"", NOT_LOOKED_AT},
        "baseline_wait": _find_baseline_wait,
        "changes_unknown": lambda boot, _: boot["sentence"] if boot["changes"] is None else "",
        "trial": lambda boot, state: state["phase"] == Phase.ARMED and not boot["held_back"],
    },
    "observed.last.brought": _ORIGIN,
    "observed.last.differences": {"only_kernel": _names_only_kernel},
    "other_packages": {
        "source_count": lambda others, _: others["count"] or 0,
        "sources": lambda others, _: [
            {**row, "likely": False, "packages": []} for row in others["changes"]
        ],
    },
    "story": {"tag": lambda moment, _: str(infer_tag_of_older_timeline_entry(moment["text"]))},
    "verdict": {"undecided": _find_undecided_checks},
}
"""The missing keys that follow from others: each function gets the object and the whole state."""


def add_missing_state_keys(stored: Any) -> StateJson:
    """Add the missing keys to a state that was parsed from JSON, and return it."""
    for path, values in _NEWER_KEYS.items():
        for found in _find_objects(stored, path):
            found.update({key: value for key, value in values.items() if key not in found})
    for path, rules in _DERIVED_KEYS.items():
        for found in _find_objects(stored, path):
            found.update(
                {key: rule(found, stored) for key, rule in rules.items() if key not in found}
            )
    state: StateJson = stored
    return state


def _find_objects(value: Any, path: str) -> Iterator[dict[str, Any]]:
    if isinstance(value, list):
        for item in value:
            yield from _find_objects(item, path)
    elif isinstance(value, dict) and path:
        key, _, rest = path.partition(".")
        yield from _find_objects(value.get(key), rest)
    elif isinstance(value, dict):
        yield value
