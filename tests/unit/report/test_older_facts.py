"""The commands also understand a daemon of 0.7.0, which still runs during an upgrade."""

import pytest

from trialboot.report.older_facts import with_facts_from_older_sentences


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
def test_refusal_is_derived_from_the_sentences(reasons, refusal):
    state = {
        "may_reboot": {"answer": not reasons, "reasons": reasons},
        "next": {"held_back": "held"},
        "fleet": {"quorum_waits": "a server is down", "return_waits": "b goes first"},
    }
    assert with_facts_from_older_sentences(state)["may_reboot"]["refusal"] == refusal


def test_only_missing_facts_are_derived():
    answer = {"answer": False, "reasons": ["held"], "refusal": "other"}
    story = [{"text": "condemned: worse"}, {"text": "trial: a quote", "tag": ""}]
    state = {"may_reboot": answer, "next": {"held_back": "held"}, "story": story}
    completed = with_facts_from_older_sentences(state)
    assert completed["may_reboot"]["refusal"] == "other"
    assert [moment["tag"] for moment in completed["story"]] == ["failed", ""]
