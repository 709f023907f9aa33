"""A downgrade is told from an upgrade as dpkg and rpm do it."""

import pytest

from trialboot.core.packages.version_order import is_older_version


@pytest.mark.parametrize(
    ("old", "new"),
    [
        ("9", "10"),
        ("09", "10"),
        ("3.0-1", "1:2.0-1"),
        ("9:2.0-1", "10:1.0-1"),
        ("1.20+ds1-1", "1.20.1+ds1-1"),
        ("1.0-9", "1.0+dfsg-1"),
        ("1.0-9", "1.0.1-1"),
        ("2.0~rc1-1", "2.0-1"),
        ("252.22-1~deb12u1", "252.22-1"),
        ("2.36-9", "2.36-9+deb12u4"),
        ("2.36-9+deb12u9", "2.36-9+deb12u10"),
        ("1.1-3", "1.1-3+b1"),
        ("2024a-0+deb12u1", "2024b-0+deb12u1"),
        ("1.7-1build1", "1.7-1ubuntu0.1"),
        ("5.14.0-427.el9", "5.14.0-427.13.1.el9_4"),
        ("252-32.el9_4", "252-32.el9_4.7"),
    ],
)
def test_order_of_real_versions(old: str, new: str) -> None:
    assert is_older_version(old, new)
    assert not is_older_version(new, old)
    assert not is_older_version(new, new)
