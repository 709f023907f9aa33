"""Tests single rows of `trialboot why`. Whole screens are in tests/unit/screens."""

from dataclasses import replace

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from tests.unit.core.changed import FIRMWARE, INITRD, arguments, differing
from tests.unit.report.shown import following, status, why
from tests.unit.report.states import NEW, PROVEN, WISH, condemned, state, told, trial
from trialboot.core.packages.package_changes import PackageChange
from trialboot.core.packages.transaction import Transaction
from trialboot.core.status_enums import Phase
from trialboot.core.trial.next_boot_summary import NextBoot
from trialboot.core.trial.state import Trial
from trialboot.core.update.next_boot_change import Change
from trialboot.records.node_object_records import DeliveredNodeState


def test_why_screen_reports_that_no_trial_has_run_yet() -> None:
    assert "No trial has run on this host yet." in why(state(Trial()))


@pytest.mark.parametrize(
    "cause", ["the kernel refused cilium-agent: EINVAL", "load test: a.o: program b is refused by"]
)
def test_program_refused_by_kernel_is_shown_as_main_cause(cause: str) -> None:
    failed = condemned("eBPF a is missing", "route b is gone", cause)
    found = state(trial(Phase.RECOVERED, condemned=failed, story=told("failed: worse")))
    assert why(found)[1:4] == [
        f"cause {cause}",
        "also eBPF a is missing",
        "… and 1 more (--verbose)",
    ]
    assert "route b is gone" in why(found, verbose=True)


def test_cause_is_shown_for_failure_recorded_by_older_trialboot() -> None:
    story = told("trial: 6.1-new has booted", "condemned: verdict worse: r")
    lines = why(state(trial(Phase.RECOVERED, condemned=condemned("r"), story=story)))
    assert (lines[1], lines[-1]) == ("cause r", "01-01 00:00Z failed r")


def test_manual_bless_is_not_shown_as_passed_trial() -> None:
    story = told("blessed: 6.1-good is the known-good by the operator's decision: fine")
    found = state(trial(Phase.STEADY, judged=PROVEN, story=story))
    assert why(found)[0] == "OK: 6.1-good was blessed by hand at 01-01 00:00 UTC"


def test_downtime_and_foreign_cordon_are_shown() -> None:
    made = trial(Phase.STEADY, story=told("blessed"))
    free = DeliveredNodeState(desired=WISH, cordoned=False, foreign=False)
    kept = replace(free, cordoned=True, foreign=True, whose="cordoned by ann")
    away = "downtime 2:30 minutes, from the reboot to the uncordon"
    assert away in why(state(made, away=150.0, delivered=free))
    assert "cluster cordoned by ann" in why(state(made, delivered=kept))


def test_long_timeline_shows_only_latest_events_unless_verbose() -> None:
    moments = told(*(f"moment {n}" for n in range(20)))
    found = state(trial(Phase.ARMED, candidate=NEW, story=moments))
    assert why(found)[-5::4] == ["01-01 00:00Z moment 15", "01-01 00:00Z moment 19"]
    assert "01-01 00:00Z moment 0" in why(found, verbose=True)


@settings(
    max_examples=60, suppress_health_check=[HealthCheck.too_slow, HealthCheck.data_too_large]
)
@given(st.from_type(Trial), st.from_type(NextBoot), st.sampled_from(["observe", "armed"]))
def test_every_screen_starts_with_uppercase_status_word_in_any_state(
    made: Trial, seen: NextBoot, mode: str
) -> None:
    found = state(made, next_boot=seen, mode=mode)
    for screen in (status, following, why):
        for verbose in (False, True):
            assert screen(found, verbose=verbose)[0].partition(":")[0].isupper()


def why_after(change: Change, *, in_doubt: bool) -> str:
    """Return the screen after a firmware update, and the failure of a boot with this change."""
    failed = replace(condemned("eth0 is down", "the kernel wrote: oh")[0], in_doubt=in_doubt)
    rows = (PackageChange(name="firmware-a", architecture="all", before="1", after="2"),)
    run = Transaction(key="k", manager="apt", boot="b", opened_at=1, time=failed.at, changes=rows)
    found = state(
        trial(Phase.RECOVERED, condemned=(failed,), story=told("failed: worse")),
        next_boot=None,
        transactions=(run,),
        failed_differences=differing(change, INITRD),
        second_trial_at=failed.at if in_doubt else "",
    )
    return "\n".join(why(found))


@pytest.mark.parametrize("in_doubt", [False, True])
def test_changed_file_is_named_with_its_run_and_one_way_to_undo_it(*, in_doubt: bool) -> None:
    said = why_after(FIRMWARE, in_doubt=in_doubt)
    assert "changed firmware e100/d102e_ucode.bin.zst\ncame with apt" in said
    assert "kernel log oh" in said
    assert said.count("apt-get install --allow-downgrades --no-remove firmware-a=1") == 1
    assert ("tries it once more" in said) is in_doubt


@pytest.mark.parametrize("in_doubt", [False, True])
def test_bad_argument_is_named_and_no_package_is_blamed(*, in_doubt: bool) -> None:
    said = why_after(arguments("ro quiet cgroup_disable=memory"), in_doubt=in_doubt)
    assert "changed argument cgroup_disable=memory (new)" in said
    assert said.count("remove 'cgroup_disable=memory'") == 1
    assert "came with" not in said
    assert "newer version" not in said
