"""Tests how dnf's answers become sources; tests/system compares them with real upgrades."""

import pytest

from trialboot.core.basic_host_facts import Unknown
from trialboot.package_rollout.plan.dnf_plan import (
    name_dnf5_sources,
    parse_dnf4_plan,
    parse_dnf5_table,
)

TABLE = """\
Problem: cannot install the best update candidate for package stuck-1-1.noarch
  - nothing provides missing needed by stuck-3-1.noarch from a

Package                   Arch   Version  Repository      Size
Removing:
 kernel-core              x86_64 0:6.1-1  a           60.0 MiB
Upgrading:
 openssl-libs             x86_64 1:3.5-2  a            7.0 MiB
   replacing openssl-libs x86_64 1:3.4-1  <unknown>    7.0 MiB
Installing:
 chrony                   x86_64 0:4-1    a            0.0   B
   replacing ntp          x86_64 0:4.2-1  a            0.0   B
Installing weak dependencies:
 kernel-core              x86_64 6.3-1    a           60.0 MiB
Skipping packages with broken dependencies:
 stuck                    noarch 3-1      a            0.0   B

Transaction Summary:
 Installing:         2 packages
 Upgrading:          1 package
 Replacing:          2 packages
 Removing:           1 package
 Skipping:           1 package

Operation aborted by the user.
"""
PACKAGES = """\
chrony x86_64 4-1 chrony-4-1.src.rpm
kernel-core x86_64 6.1-1 kernel-6.1-1.src.rpm
kernel-core x86_64 6.3-1 kernel-6.3-1.src.rpm
kernel-core x86_64 6.4-1 kernel-6.4-1.src.rpm
ntp x86_64 4.2-1 ntp-4.2-1.nosrc.rpm
openssl-libs x86_64 1:3.4-1 old-openssl-3.4-1.src.rpm
openssl-libs x86_64 1:3.5-2 openssl-3.5-2.src.rpm
stuck noarch 3-1 stuck-3-1.src.rpm
"""


def sources(packages: str) -> object:
    steps = parse_dnf5_table(TABLE)
    assert isinstance(steps, tuple)
    return name_dnf5_sources(steps, packages)


def test_table_of_dnf_5_gives_what_comes_and_what_goes_for_good() -> None:
    expected = {("chrony", "4-1"), ("kernel", "6.3-1"), ("ntp", ""), ("openssl", "3.5-2")}
    assert sources(PACKAGES) == expected


def test_package_that_dnf_5_no_longer_lists_makes_the_plan_unknown() -> None:
    found = sources(PACKAGES.replace("chrony x86_64", "chrony i686"))
    assert found == Unknown("dnf5 does not list chrony 4-1, which is in its plan")


@pytest.mark.parametrize(
    "text",
    [
        TABLE.replace("Upgrading:\n", "Updating:\n"),
        TABLE.replace("x86_64 1:3.5-2", "1:3.5-2 x86_64"),
        TABLE.replace("ing", "ed"),
    ],
)
def test_table_that_disagrees_with_its_summary_is_unknown(text: str) -> None:
    assert parse_dnf5_table(text) == Unknown("dnf5's table of packages is not understood")


def test_plan_of_dnf_5_is_empty_only_if_it_says_so() -> None:
    assert parse_dnf5_table("No match in selected advisories\n\nNothing to do.\n") == ()
    assert parse_dnf5_table("") == Unknown("dnf5 has no plan, and says: nothing")
    found = parse_dnf5_table("Failed:\n Problem: a\n  - b\n")
    assert found == Unknown("dnf5 has no plan, and says: Failed: Problem: a")


def test_plan_of_dnf_4_skips_other_lines_and_names_a_package_without_a_source() -> None:
    text = """\
Updating Subscription Management repositories.
install openssl-libs 1:3.5-2 openssl-3.5-2.src.rpm
install agent 2:7-1 None
remove openssl-libs 1:3.4-1 openssl-3.4-1.src.rpm
remove ntp 4.2-1 ntp-4.2-1.src.rpm
"""
    assert parse_dnf4_plan(text) == {("openssl", "3.5-2"), ("agent", "2:7-1"), ("ntp", "")}
