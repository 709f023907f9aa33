"""What goes to disk comes back the same, or is refused with the place of the culprit."""

import json
from dataclasses import dataclass
from typing import Any

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from tests.unit.core.checks.samples import NETWORK, baseline, boot_set
from trialboot.core.baseline.baseline import Baseline
from trialboot.core.basic_host_facts import BootId, EntryId, Unknown
from trialboot.core.checks.verdict_from_samples import VerdictTimeLimits
from trialboot.core.kubernetes.remembered_pods import Application
from trialboot.core.record_codec import parse_record, to_json_value
from trialboot.core.sample.network_facts import Network, Unit
from trialboot.core.status_enums import Outcome, Phase
from trialboot.core.trial.actions import BootOnce, ForgetOnce, Reboot, Unpin
from trialboot.core.trial.events import Judgement
from trialboot.core.trial.next_boot_summary import NextBoot
from trialboot.core.trial.state import Decision, Trial
from trialboot.core.trial.state_types import BootSetWithEntry
from trialboot.core.verdict import Check, CheckAnswer


def through_json(value: object) -> Any:
    return json.loads(json.dumps(to_json_value(value)))


def refused(kind: type, value: object) -> str:
    with pytest.raises(ValueError, match=r".") as error:
        parse_record(kind, value)
    return str(error.value)


@settings(suppress_health_check=[HealthCheck.too_slow, HealthCheck.data_too_large])
@given(st.from_type(Decision))
def test_arbitrary_decision_round_trips_through_json(decision: Decision) -> None:
    assert parse_record(Decision, through_json(decision)) == decision


@settings(suppress_health_check=[HealthCheck.too_slow, HealthCheck.data_too_large])
@pytest.mark.parametrize("kind", [Baseline, Judgement, NextBoot, Network])
@given(st.data())
def test_baseline_judgement_next_boot_and_network_round_trip_through_json(
    kind: type, data: st.DataObject
) -> None:
    value: object = data.draw(st.from_type(kind))
    assert parse_record(kind, through_json(value)) == value


def test_learned_baseline_round_trips_through_json() -> None:
    assert parse_record(Baseline, through_json(baseline())) == baseline()
    assert parse_record(Network, through_json(NETWORK)) == NETWORK


def test_unknown_keys_are_ignored_in_baseline_but_rejected_in_its_network_links() -> None:
    record = through_json(baseline())
    record["queues"] = [{"is": "Queue", "link": "eth0"}]
    record["cni"]["mode"] = "native"
    assert parse_record(Baseline, record) == baseline()
    record["links"][0]["queues"] = 4
    assert refused(Baseline, record) == "record.links[0]: unknown key: queues"


def test_serialized_decision_has_documented_format() -> None:
    decision = Decision(trial=Trial(), todo=(BootOnce(EntryId("a>b")), Reboot("why", BootId("1"))))
    record = to_json_value(decision)
    assert record["is"] == "Decision"
    assert record["trial"]["phase"] == "steady"
    assert record["trial"]["known_good"] is None
    assert record["todo"] == [
        {"is": "BootOnce", "entry": "a>b"},
        {"is": "Reboot", "why": "why", "leaving": "1"},
    ]


def test_a_frozenset_is_written_as_a_list() -> None:
    assert to_json_value(frozenset({Phase.ARMED})) == ["armed"]


def test_native_json_values_are_serialized_unchanged() -> None:
    assert to_json_value((1, None, {"a": [True]})) == [1, None, {"a": [True]}]


def test_missing_optional_key_gets_default() -> None:
    assert parse_record(Decision, {"trial": {}}) == Decision(trial=Trial())


def test_integer_is_accepted_for_float_field() -> None:
    patience = parse_record(VerdictTimeLimits, {"settle": 5})
    assert patience == VerdictTimeLimits(settle=5.0)
    assert type(patience.settle) is float


def test_boolean_is_rejected_for_int_field() -> None:
    unit = {"name": "kubelet.service", "state": "active", "restarts": True}
    assert refused(Unit, unit) == "record.restarts: int expected, found bool"


@dataclass(frozen=True)
class Pair:
    both: tuple[str, int]


def test_fixed_tuple_is_checked_for_length_and_item_types() -> None:
    assert parse_record(Pair, {"both": ["a", 1]}) == Pair(both=("a", 1))
    assert refused(Pair, {"both": ["a"]}) == "record.both: 2 items expected, found 1"
    assert refused(Pair, {"both": ["a", "b"]}) == "record.both[1]: int expected, found str"
    assert refused(Pair, {"both": "ab"}) == "record.both: list expected, found str"


@dataclass(frozen=True)
class Series:
    pairs: tuple[tuple[str, str], ...] = ()
    numbers: tuple[float, ...] = ()


def test_parse_error_includes_index_of_invalid_list_item() -> None:
    right = Series(pairs=(("a", "b"), ("c", "d")), numbers=(0.5, 1.0))
    assert parse_record(Series, {"pairs": [["a", "b"], ["c", "d"]], "numbers": [0.5, 1]}) == right
    assert refused(Series, {"numbers": [0.5, 1, True, 2]}).startswith("record.numbers[2]: ")
    assert refused(Series, {"pairs": [["a", "b"], ["c", 1]]}).startswith("record.pairs[1][1]: ")


CHOICE = through_json(BootSetWithEntry(entry=EntryId("a"), boot_set=boot_set()))
BROKEN: dict[str, tuple[object, str]] = {
    "an unknown key": (
        {"trial": {}, "zeal": 1, "haste": 2},
        "record: unknown key: haste, zeal",
    ),
    "an unknown key below": (
        {"trial": {"fase": "armed"}},
        "record.trial: unknown key: fase",
    ),
    "a missing key": ({}, "record: missing key: trial"),
    "a list for an object": ([], "record: object expected, found list"),
    "nothing": (None, "record: object expected, found NoneType"),
    "an object for a list": (
        {"trial": {}, "todo": {}},
        "record.todo: list expected, found dict",
    ),
    "a number for a word": (
        {"trial": {"boot": 7}},
        "record.trial.boot: str expected, found int",
    ),
    "a number for a switch": (
        {"trial": {"pinned": 1}},
        "record.trial.pinned: bool expected, found int",
    ),
    "an action that we do not know": (
        {"trial": {}, "todo": [{"is": "Unpin"}, {"is": "Explode"}]},
        "record.todo[1]: fits none of ",
    ),
    "an action without a name": ({"trial": {}, "todo": [{}]}, "record.todo[0]: fits none of "),
    "a switch for a candidate": (
        {"trial": {"candidate": True}},
        "record.trial.candidate: fits none of ",
    ),
    "half a candidate": (
        {"trial": {"candidate": {"is": "Choice", "entry": "a"}}},
        "record.trial.candidate: missing key: boot_set",
    ),
    "a wrong word deep below": (
        {"trial": {"candidate": {**CHOICE, "entry": 5}}},
        "record.trial.candidate.entry: str expected, found int",
    ),
    "a phase that we do not know": ({"trial": {"phase": "happy"}}, "record.trial.phase: "),
    "a phase that is no word": ({"trial": {"phase": ["armed"]}}, "record.trial.phase: "),
}


@pytest.mark.parametrize(("value", "told"), BROKEN.values(), ids=BROKEN)
def test_parse_error_includes_problem_and_path_of_field(value: object, told: str) -> None:
    assert refused(Decision, value).startswith(told)


def test_object_with_wrong_type_tag_is_rejected() -> None:
    assert "Unpin" in refused(ForgetOnce, to_json_value(Unpin()))


def test_parse_error_includes_given_file_name() -> None:
    with pytest.raises(ValueError, match=r"^trial\.json: missing key: trial$"):
        parse_record(Decision, {}, "trial.json")


def test_unknown_is_read_back_as_unknown_and_never_as_empty() -> None:
    blind = Network(
        links=Unknown("EPERM"), addresses=(), routes=(), rules=(), attachments=Unknown("")
    )
    back = parse_record(Network, through_json(blind))
    assert back.links == Unknown("EPERM")
    assert back.attachments == Unknown("")
    assert back.addresses == ()


@given(st.from_type(Decision), st.floats(0, 1, exclude_max=True))
@settings(suppress_health_check=[HealthCheck.too_slow, HealthCheck.data_too_large])
def test_truncated_file_raises_value_error(decision: Decision, part: float) -> None:
    text = json.dumps(to_json_value(decision))
    with pytest.raises(ValueError, match=r"."):
        parse_record(Decision, json.loads(text[: int(len(text) * part)]))


JSON = st.recursive(
    st.none() | st.booleans() | st.integers() | st.floats() | st.text(max_size=4),
    lambda inner: (
        st.lists(inner, max_size=3)
        | st.dictionaries(
            st.sampled_from(["is", "trial", "todo", "phase", "candidate", "entry"]), inner
        )
    ),
    max_leaves=8,
)


@given(JSON)
def test_arbitrary_json_parses_or_raises_only_value_error(value: object) -> None:
    try:
        decision = parse_record(Decision, value)
    except ValueError as error:
        assert str(error)  # noqa: PT017  any JSON may also be right
    else:
        assert parse_record(Decision, through_json(decision)) == decision


@pytest.mark.parametrize("outcome", Outcome)
def test_enum_member_round_trips_through_json(outcome: Outcome) -> None:
    assert parse_record(Outcome, through_json(outcome)) is outcome


def test_union_type_accepts_each_alternative_including_list() -> None:
    kind: Any = tuple[str, ...] | Unknown
    assert parse_record(kind, ["a"]) == ("a",)
    assert parse_record(kind, to_json_value(Unknown("why"))) == Unknown("why")
    assert parse_record(int | None, None) is None
    assert parse_record(int | None, 5) == 5


def test_float_overflow_raises_value_error() -> None:
    with pytest.raises(ValueError, match="record: a number is too large"):
        parse_record(float, 10**400)


def test_renamed_field_is_serialized_under_its_released_key() -> None:
    check = Check(name="load", answer=CheckAnswer.FAIL, conclusive=True)
    record = through_json(check)
    assert (record["proof"], parse_record(Check, record)) == (True, check)
    assert refused(Check, {**record, "conclusive": True}) == "record: unknown key: conclusive"
    assert refused(Check, {**record, "proof": 1}) == "record.proof: bool expected, found int"


def test_set_is_read_from_a_list() -> None:
    assert parse_record(frozenset[str], to_json_value(frozenset("ab"))) == {"a", "b"}


def test_whole_number_is_read_as_an_optional_float() -> None:
    assert parse_record(tuple[float | None, ...], [3, None]) == (3.0, None)


def test_application_that_is_known_to_crash_is_not_stored_as_unknown() -> None:
    """A package run would otherwise be blamed for crashes that are older."""
    crashing = Application(
        name="a/b", revisions=(), works=True, has_volumes=False, is_steady=False
    )
    assert parse_record(Application, to_json_value(crashing)) == crashing
