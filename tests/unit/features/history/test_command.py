"""`trialboot history`: golden lines, and what tools get."""

import json
from dataclasses import replace
from datetime import datetime, timezone
from typing import Final

from tests.unit.cli.shell import Shell
from tests.unit.core.trial.incident import BAD_BOOT, incident
from tests.unit.core.trial.samples import SOUND, WORSE
from tests.unit.features.history.rules import stories
from trialboot.cli.history import render_history_screen
from trialboot.core.basic_host_facts import BootId
from trialboot.features.history.history_file import HISTORY
from trialboot.features.history.rules.boots import BootResult, History, PastBoot
from trialboot.host import records
from trialboot.report.layout.screen_layout import TerminalStyle, render_blocks

NOW: Final = datetime(2026, 12, 22, 8, tzinfo=timezone.utc)


def lines(boots: History, width: int = 80) -> list[str]:
    return render_blocks(render_history_screen(boots, NOW), TerminalStyle(width))


def test_history_of_failed_trial_fits_in_80_columns() -> None:
    assert lines(incident().history) == [
        "HISTORY: 3 boots, 1 trial, 1 rolled back",
        "",
        "  STARTED UTC  BOOT  KERNEL                      TOOK  RESULT",
        "  12-21 04:00  230b  6.12.121+deb12-cloud-amd64  1:13  recovered",
        "  12-21 03:56  1a7d  7.2.13+deb14-cloud-amd64    1:51  failed (trial)",
        '               the kernel refused a program: level=fatal msg="failed to probe',
        "               bpf_set_retval: load program: EINVAL: 0: R1=ctx() R10=fp0 | 0: …",
        "  12-21 03:48  a342  6.12.121+deb12-cloud-amd64  1:44  sound",
        "",
        "  KERNEL                      BOOTS  MEDIAN TO VERDICT",
        "  6.12.121+deb12-cloud-amd64  2      1:28",
        "  7.2.13+deb14-cloud-amd64    1      1:51",
    ]


def test_drill_result_is_shown_only_for_sound_boot() -> None:
    past = incident().history[-1]
    drilled = replace(past, drill="this host survives a panic: back after 143 s")
    assert "this host survives a panic: back after 143 s" in lines((drilled,), 200)[4]
    bad = next(boot for boot in incident().history if boot.end is BootResult.CONDEMNED)
    assert "survives" not in lines((replace(bad, drill=drilled.drill),), 200)[4]


def test_history_shows_time_out_of_service() -> None:
    last = replace(incident().history[-1], away=462.0)
    assert lines((last,))[4].strip() == "back in service 7:42 minutes after the trial's reboot"


def test_a_wide_terminal_shows_more_of_the_reason() -> None:
    assert lines(incident().history, 120)[6].endswith('R1 is not a scalar"')


def test_history_shows_candidate_that_never_booted_and_earlier_worse_verdict() -> None:
    node = stories.played(*stories.NEVER_CAME_UP, WORSE, SOUND)
    assert lines(node.history, 200)[3:8] == [
        "  2026-01-01   boot-b  6.1-good  -     recovered",
        "               worse before: because worse",
        "  2026-01-01   -       6.1-new   -     failed (trial)",
        f"               {node.history[1].why.removeprefix('6.1-new ')}",
        "  2026-01-01   boot-a  6.1-good  1:40  sound",
    ]


def test_empty_history_prints_an_explanation() -> None:
    assert lines(()) == ["No boot is recorded yet: that happens with its first verdict."]


def test_unparsable_timestamp_is_shown_verbatim() -> None:
    past = PastBoot(boot=BootId("b"), at="yesterday", release="6.1", end=BootResult.ON_TRIAL)
    assert lines((past,))[3:] == ["  yesterday    b     6.1     -     on trial"]


def test_boot_ids_are_abbreviated_to_unique_prefixes() -> None:
    first = incident().history[0]
    twin = replace(first, boot=BootId("a3423c"))
    shown = [line.split()[2] for line in lines((first, twin))[3:5]]
    assert shown == ["a3423c", "a3423b"]


def test_history_json_has_boots_verdicts_and_boot_times(shell: Shell) -> None:
    records.save(shell.host, HISTORY, incident().history)
    assert shell.run("history", "--json") == 0
    found = json.loads(shell.out)
    assert found["format"] == 1
    trial = found["boots"][1]
    assert (trial["boot"], trial["end"], trial["trial"]) == (BAD_BOOT, "condemned", True)
    assert trial["boot_duration_seconds"] == 111.7
    assert trial["out_of_service_seconds"] is None
    (verdict,) = trial["verdicts"]
    assert (verdict["outcome"], len(verdict["reasons"]), len(verdict["evidence"])) == (
        "worse",
        15,
        3,
    )
    assert trial["story"][1]["text"].startswith("trial: 7.2.13")
    assert found["boot_times"][0] == {
        "release": "6.12.121+deb12-cloud-amd64",
        "boots": 2,
        "median_seconds": 88.6,
    }


def test_history_is_not_truncated_without_a_terminal(shell: Shell) -> None:
    records.save(shell.host, HISTORY, incident().history)
    assert shell.run("history") == 0
    (trial,) = (line for line in shell.out.splitlines() if " failed " in line)
    assert " 7.2.13+deb14-cloud-amd64 " in trial, "without a terminal, nothing is cut"
    assert "…" not in shell.out


def test_corrupt_history_exits_74_with_explanation(shell: Shell) -> None:
    shell.write(HISTORY, "{")
    assert shell.run("history") == 74
    assert "sets it aside at the next event" in shell.err
