"""The state of an older release gets each missing key, with the value that its absence meant."""

import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any, get_args, get_origin, get_type_hints, is_typeddict

import pytest

from tests.unit.report.states import full_state
from trialboot.cli.kured_wait import why_kured_must_not_start
from trialboot.core.status_enums import IN_VAIN, NOT_LOOKED_AT
from trialboot.core.update.next_boot_change import ChangeKind
from trialboot.report.state.older_state_files import add_missing_state_keys
from trialboot.report.state.state_json_types import StateJson

RECORDS = Path(__file__).parents[2] / "released/records"
RELEASED = sorted(RECORDS.glob("*/*/run/trialboot/state.json"))
KEYS_OF_FIRST_RELEASE = {
    "": "format version at mode phase meaning boot report_only trouble pinned known_good running"
    " candidate condemned refused verdict next may_reboot transactions story cluster counters",
    "condemned": "fingerprint release why at reasons",
    "verdict": "outcome reasons notes evidence headroom checks",
    "next": "at sentence loads once wanted unknown changes protection evidence damage not_seen",
    "changes": "area subject before after risk why",
    "protection": "level reasons notes",
    "may_reboot": "answer reasons",
    "story": "at boot text",
    "cluster": "cordon_wished cordoned foreign_cordon waiting",
}


def missing_keys(kind: Any, value: Any) -> Iterator[str]:
    if is_typeddict(kind) and value is not None:
        for key, inner in get_type_hints(kind).items():
            yield from missing_keys(inner, value[key]) if key in value else [f"{kind}: {key}"]
    else:
        for inner in get_args(kind):
            for item in (value or ()) if get_origin(kind) is list else [value]:
                yield from missing_keys(inner, item)


def as_of_first_release(value: Any, name: str = "") -> Any:
    if isinstance(value, list):
        return [as_of_first_release(item, name) for item in value]
    if value is None or name not in KEYS_OF_FIRST_RELEASE:
        return value
    keys = KEYS_OF_FIRST_RELEASE[name].split()
    return {key: as_of_first_release(value[key], key) for key in keys}


def released(name: str) -> dict[str, Any]:
    return json.loads((RECORDS / name / "run/trialboot/state.json").read_bytes())


@pytest.mark.parametrize("path", RELEASED, ids=lambda path: "/".join(path.parts[-5:-3]))
def test_released_state_gets_every_declared_key(path: Path) -> None:
    stored = json.loads(path.read_bytes())
    assert list(missing_keys(StateJson, add_missing_state_keys(stored))) == []


def test_state_of_first_release_gets_every_declared_key() -> None:
    stored = as_of_first_release(full_state())
    assert list(missing_keys(StateJson, stored)) != []
    state = add_missing_state_keys(stored)
    assert list(missing_keys(StateJson, state)) == []
    assert {change["kind"] for change in state["next"]["changes"]} == {ChangeKind.NOT_RECORDED}


def test_state_of_this_release_stays_as_it_is() -> None:
    assert json.dumps(add_missing_state_keys(full_state())) == json.dumps(full_state())


def test_kured_does_not_wait_for_verdict_of_older_daemon_outside_trial() -> None:
    state = add_missing_state_keys({**released("0.7.0/probation"), "verdict": None})
    assert (state["mode"], why_kured_must_not_start(state, state["boot"])) == ("armed", "")


@pytest.mark.parametrize(
    ("outdated", "awaits"), [("", False), (NOT_LOOKED_AT, False), ("apt is running", True)]
)
def test_wait_for_package_run_is_read_from_older_text(outdated: str, awaits: bool) -> None:
    stored = released("0.6.0/armed")
    stored["next"]["outdated"] = outdated
    assert add_missing_state_keys(stored)["next"]["awaits_package_run"] is awaits


@pytest.mark.parametrize("why", [IN_VAIN, "n1 tries it"])
def test_node_that_has_given_up_is_read_from_older_text(why: str) -> None:
    stored = released("0.5.0/armed")
    stored["fleet"]["why"] = why
    assert add_missing_state_keys(stored)["fleet"]["has_given_up"] is (why == IN_VAIN)


@pytest.mark.parametrize("undo", ["dpkg --remove linux-image-7", "apt-get install a=1"])
def test_removal_of_kernel_is_read_from_older_command(undo: str) -> None:
    stored = {**released("0.7.0/rolled-back"), "brought": {"undo": undo}}
    assert add_missing_state_keys(stored)["brought"]["removes_kernel"] is undo.startswith("dpkg")


@pytest.mark.parametrize(
    ("reasons", "refusal"),
    [
        ([], ""),
        (["held"], "held_back"),
        (["held", "a server is down"], "turn"),
        (["b goes first"], "turn"),
        (["held", "a package run is under way (apt)"], "other"),
    ],
)
def test_refusal_is_derived_from_the_sentences(reasons: list[str], refusal: str) -> None:
    stored = released("0.5.0/armed")
    stored["may_reboot"] = {"answer": not reasons, "reasons": reasons}
    stored["next"]["held_back"] = "held"
    stored["fleet"] |= {"quorum_waits": "a server is down", "return_waits": "b goes first"}
    assert add_missing_state_keys(stored)["may_reboot"]["refusal"] == refusal


def test_only_missing_facts_are_derived() -> None:
    stored = released("0.7.0/armed")
    stored["may_reboot"] = {"answer": False, "reasons": ["held"], "refusal": "other"}
    stored["next"]["held_back"] = "held"
    stored["story"] = [{"text": "condemned: worse"}, {"text": "trial: a quote", "tag": ""}]
    state = add_missing_state_keys(stored)
    assert state["may_reboot"]["refusal"] == "other"
    assert [moment["tag"] for moment in state["story"]] == ["failed", ""]


@pytest.mark.parametrize("others", [[], ["the kernel reports: ice: bad file"]])
def test_cause_and_kind_of_change_are_read_from_older_texts(others: list[str]) -> None:
    stored = released("0.7.0/rolled-back")
    stored["condemned"][-1]["reasons"] = [*others, "the kernel refused a: load program: EINVAL"]
    stored["differences"] = {"names": ["kernel 6.1 → 6.12", *others], "undo": ""}
    state: Any = add_missing_state_keys(stored)
    assert state["condemned"][-1]["caused_by_verifier"] is (not others)
    assert state["differences"]["only_kernel"] is (not others)
