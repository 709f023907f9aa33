"""Arguments of a kernel's command line."""

import pytest

from trialboot.core.formats.kernel_command_line import is_fips_enabled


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
