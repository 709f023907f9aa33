"""Refusals in log lines: what is quoted, which quotes are kept, and how long one goes on."""

import pytest

from trialboot.core.verify.refusals import (
    RefusalStreak,
    best_quotes,
    kind_of,
    quote_of,
    streaks_of,
)

FIELDS = 'level=error msg="it failed" ' + "key=value " * 200
LOAD = "program cil_to_host: load program: invalid argument"
LIBBPF = "prog 'calico_sendmsg_v46': BPF program load failed: Invalid argument"
MARK = r"ip6tables-restore v1.8.8 (nf_tables): unknown option \"--set-mark\""
IPSET = "ipset v7.11: Kernel and userspace incompatible: settype hash:ip"


@pytest.mark.parametrize(
    ("line", "quote"),
    [
        (f'{FIELDS}error="loading: {LOAD}" pod=web-1', LOAD),
        (f"libbpf: {LIBBPF}", LIBBPF),
        (f'{FIELDS}output="{MARK}\\n" table="mangle"', MARK),
        (f'error=exit status 1 stderr="{IPSET}\\n"', IPSET),
        ('iptables: unknown option "--set-mark" in "x"', 'unknown option "--set-mark" in "x"'),
        ('msg="cut off: Verifier error: R1', "Verifier error: R1"),
        (
            "probe: bpf_set_retval#187: R1 is not a scalar",
            "bpf_set_retval#187: R1 is not a scalar",
        ),
        (f"failed to probe {FIELDS}{LOAD}", LOAD),
        (f"{FIELDS}failed to probe {'x' * 400}", f"failed to probe {'x' * 284}"),
        (FIELDS, ""),
    ],
    ids=range(10),
)
def test_a_line_is_quoted_from_its_refusal_to_the_end_of_the_field(line: str, quote: str) -> None:
    assert quote_of(line) == quote


def test_the_kind_names_the_program_and_leaves_out_details() -> None:
    assert kind_of(f"{LOAD}: R3 at 0xffff") == "program cil_to_host: load program:"
    assert kind_of("failed to probe") == ""


def test_decisive_quotes_come_first_and_each_sentence_once() -> None:
    weak = [f"failed to probe {number}" for number in range(4)]
    quotes = ["", *weak, LOAD, LOAD, "load program:", f"Verifier error: {LOAD}"]
    assert best_quotes(quotes) == (LOAD, *weak[:2])
    assert best_quotes([LOAD, "load program:"]) == (LOAD,)


def test_a_streak_ends_at_the_first_long_pause() -> None:
    logged = [(ago, f"{LOAD} {ago}") for ago in (200, 5, 65, 100, 161)]
    assert streaks_of([*logged, (1, "failed to probe")]) == (
        RefusalStreak(kind=kind_of(LOAD), quote=f"{LOAD} 5", ago=5, lasted=95),
    )


def test_only_the_newest_kinds_of_a_flood_are_kept() -> None:
    streaks = streaks_of((ago, f"program p{ago}: load program: EINVAL") for ago in range(100))
    assert [streak.ago for streak in streaks] == list(range(16))
