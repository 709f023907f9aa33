"""Refusals in log lines: what is quoted, which quotes are kept, and how long one goes on."""

import pytest

from trialboot.core.sample.kernel_refusals import (
    RepeatedKernelRefusal,
    extract_refusal_quote,
    find_repeated_kernel_refusals,
    select_refusal_quotes,
    strip_refusal_details,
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
        (f"{FIELDS}failed to probe {'x' * 400}", f"failed to probe {'x' * 283}…"),
        (FIELDS, ""),
    ],
    ids=range(10),
)
def test_refusal_is_quoted_from_kernel_error_to_end_of_log_field(line: str, quote: str) -> None:
    assert extract_refusal_quote(line) == quote


def test_refusal_kind_includes_program_name_but_omits_error_details() -> None:
    assert strip_refusal_details(f"{LOAD}: R3 at 0xffff") == "program cil_to_host: load program:"
    assert strip_refusal_details("failed to probe") == ""


def test_quotes_are_deduplicated_with_decisive_quotes_first() -> None:
    weak = [f"failed to probe {number}" for number in range(4)]
    quotes = ["", *weak, LOAD, LOAD, "load program:", f"Verifier error: {LOAD}"]
    assert select_refusal_quotes(quotes) == (LOAD, *weak[:2])
    assert select_refusal_quotes([LOAD, "load program:"]) == (LOAD,)


def test_refusal_streak_ends_at_first_long_pause() -> None:
    logged = [(ago, f"{LOAD} {ago}") for ago in (200, 5, 65, 100, 161)]
    assert find_repeated_kernel_refusals([*logged, (1, "failed to probe")]) == (
        RepeatedKernelRefusal(
            kind=strip_refusal_details(LOAD), quote=f"{LOAD} 5", ago=5, lasted=95
        ),
    )


def test_only_16_newest_refusal_kinds_are_kept() -> None:
    streaks = find_repeated_kernel_refusals(
        (ago, f"program p{ago}: load program: EINVAL") for ago in range(100)
    )
    assert [streak.ago for streak in streaks] == list(range(16))
