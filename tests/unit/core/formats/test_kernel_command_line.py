"""Arguments of a kernel's command line."""

import pytest

from trialboot.core.formats.kernel_command_line import (
    OUR_PANIC,
    is_fips_enabled,
    normalize_command_line,
)


@pytest.mark.parametrize(
    ("line", "expected"),
    [
        ("ro fips=1 quiet", True),
        ("fips", True),
        ("fips=0 fips=1", True),
        ("fips=1 fips=0", False),
        ("ro rd.fips.skipkernel nofips=1", False),
        ("", False),
    ],
)
def test_last_fips_argument_wins(line: str, *, expected: bool) -> None:
    assert is_fips_enabled(line) is expected


@pytest.mark.parametrize(
    ("line", "identity"),
    [
        (f"ro {OUR_PANIC} quiet", "ro quiet"),
        (f"{OUR_PANIC} ro", "ro"),
        (f"panic=0 {OUR_PANIC}", "panic=0"),
        ("ro panic=10", "ro panic=10"),
        (f"ro {OUR_PANIC}0", "ro panic=100"),
    ],
)
def test_only_our_own_panic_argument_is_no_part_of_the_identity(line: str, identity: str) -> None:
    assert normalize_command_line(line) == identity
