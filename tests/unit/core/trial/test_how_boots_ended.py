"""How a boot ended, from the evidence after it."""

from typing import Any

import pytest

from trialboot.core.basic_host_facts import BootId
from trialboot.core.formats.panic_log import MAX_LINES, crashed_kernel_release, extract_panic_lines
from trialboot.core.timestamp import NEVER
from trialboot.core.trial.how_boots_ended import (
    BootEndEvidence,
    BootEndKind,
    BootEnds,
    CrashLog,
    KernelCrashCount,
    TracesOfEndedBoot,
    is_unrecorded_boot,
    record_boot_ends,
)

CUT = TracesOfEndedBoot(boot=BootId("cut"), release="7.0", shut_down=False)
DOWN = TracesOfEndedBoot(boot=BootId("down"), release="7.0", shut_down=True)
DUMP = CrashLog(identity="d", release="7.0", lines=("Kernel panic",))
EMPTY = BootEnds(boot=BootId("first"))
LOG = """\
<6>[    1.0] eth0: link is up
<1>[  300.1] BUG: unable to handle page fault for address: ffff888012345678
<4>[  300.1] CPU: 0 UID: 0 PID: 7 Comm: kworker/0:1 Tainted: G     O  7.0.1-amd64 #1 Debian 7.0.1-1
<4>[  300.1] RIP: 0010:ceph_write+0x1/0x20 [ceph]
<0>[  300.2][    T7] Kernel panic - not syncing: Fatal exception
<0>[  300.2] ---[ end Kernel panic - not syncing: Fatal exception ]---
"""


def found(before: BootEnds | None = EMPTY, **evidence: Any) -> BootEnds:
    return record_boot_ends(before, BootEndEvidence(**evidence), BootId("now"), NEVER)


def hows(ends: BootEnds) -> list[str]:
    return [f"{end.boot} {end.how}" for end in ends.ends]


def test_abrupt_end_without_evidence_is_not_counted_as_crash() -> None:
    ends = found(boots=(DOWN, CUT))
    assert (hows(ends), ends.crashes) == (["down orderly", "cut unknown"], ())


def test_multiple_dumps_of_one_panic_are_counted_once() -> None:
    evidence = {
        "boots": (CUT, DOWN),
        "dumps": (DUMP, CrashLog(identity="e", release="", lines=())),
    }
    ends = found(**evidence)
    assert hows(ends) == ["cut panic", "down orderly"]
    assert (ends.ends[0].lines, ends.crashes) == (
        DUMP.lines,
        (KernelCrashCount(release="7.0", count=1),),
    )
    assert found(ends, **evidence) == ends


def test_crash_dump_present_at_first_scan_is_not_counted_as_new_panic() -> None:
    assert hows(found(None, boots=(CUT,), dumps=(DUMP,))) == ["cut unknown"]


def test_panic_dump_matching_no_known_boot_is_recorded_separately() -> None:
    ends = found(boots=(CUT,), dumps=(CrashLog(identity="e", release="7.1", lines=()),))
    assert (hows(ends), ends.ends[1].release) == (["cut unknown", " panic"], "7.1")


def test_watchdog_reset_flag_is_ignored_after_orderly_shutdown() -> None:
    assert hows(found(boots=(CUT,), by_watchdog=True)) == ["cut watchdog"]
    assert hows(found(boots=(DOWN,), by_watchdog=True)) == ["down orderly"]


def test_drill_panic_is_not_counted_as_crash() -> None:
    assert found(boots=(CUT,), dumps=(DUMP,), after_drill=True).crashes == ()


def test_panic_log_yields_kernel_release_and_excerpt_with_masked_addresses() -> None:
    assert (crashed_kernel_release(LOG), crashed_kernel_release("Kernel panic")) == (
        "7.0.1-amd64",
        "",
    )
    first, _, place, last = extract_panic_lines(LOG)
    assert first == "BUG: unable to handle page fault for address: ffff…"
    assert place == "RIP: 0010:ceph_write+0x1/0x20 [ceph]"
    assert last == "Kernel panic - not syncing: Fatal exception"


def test_panic_line_is_kept_when_excerpt_hits_line_limit() -> None:
    lines = extract_panic_lines("".join(f"BUG: number {n}\n" for n in range(20)) + LOG)
    assert (len(lines), lines[-1]) == (MAX_LINES, "Kernel panic - not syncing: Fatal exception")


def test_boot_is_unrecorded_if_nothing_names_it() -> None:
    record = record_boot_ends(
        EMPTY, BootEndEvidence(boots=(DOWN,), dumps=(DUMP,)), BootId("last"), NEVER
    )
    boots = map(BootId, ("down", "last", "up", "other", ""))
    assert [boot for boot in boots if is_unrecorded_boot(boot, record, ["up"])] == ["other", ""]


def test_watchdog_is_blamed_for_the_last_of_several_ends() -> None:
    boots = (
        TracesOfEndedBoot(boot="a", release="6.1", shut_down=True),
        TracesOfEndedBoot(boot="b", release="6.2", shut_down=False),
    )
    record = record_boot_ends(None, BootEndEvidence(boots=boots, by_watchdog=True), "c", NEVER)
    assert [(end.boot, end.how) for end in record.ends] == [
        ("a", BootEndKind.ORDERLY),
        ("b", BootEndKind.WATCHDOG),
    ]
    assert record_boot_ends(record, BootEndEvidence(by_watchdog=True), "c", NEVER) == record


@pytest.mark.parametrize(("release", "blamed"), [("6.1", "a"), ("", "b"), ("7.0", "")])
def test_split_log_is_one_panic_of_the_kernel_that_any_part_names(release, blamed) -> None:
    boots = (
        TracesOfEndedBoot(boot="a", release="6.1", shut_down=False),
        TracesOfEndedBoot(boot="b", release="6.2", shut_down=False),
    )
    dumps = (
        CrashLog(identity="1", release=release, lines=("BUG", "Call Trace")),
        CrashLog(identity="2", release="", lines=("rest",)),
    )
    record = record_boot_ends(
        BootEnds(boot="b"), BootEndEvidence(boots=boots, dumps=dumps), "c", NEVER
    )
    assert [(end.boot, end.cause) for end in record.ends if end.is_crash] == [(blamed, "BUG")]
