"""The answers of apt's programs, in the forms of apt 2.6."""

import pytest

from tests.unit.core.packages.changed_packages import row
from trialboot.package_rollout.repair.apt_answers import (
    PackageIndex,
    SimulatedInstall,
    list_replaced_packages,
    parse_indexes,
    parse_listed_versions,
    parse_simulated_install,
)

INDEXES = """\
http://m.invalid/u jammy/main amd64 Packages|http://m.invalid/u|jammy|main|Ubuntu|Ubuntu
file:/srv/a ./ Packages|file:/srv/a|./|$(COMPONENT)|$(ORIGIN)|$(LABEL)
a line of another form
"""
MADISON = """\
      runc |      1:2-1 | http://m.invalid/u jammy/main amd64 Packages
 runc:i386 |          1 | file:/srv/a ./ Packages
      runc |          0 | http://other.invalid jammy/main amd64 Packages
      runc |      1:2-1 | http://m.invalid/u jammy/main Sources
"""


def test_versions_are_listed_with_their_indexes():
    found = parse_listed_versions(MADISON, parse_indexes(INDEXES))
    assert [(x.version, x.index.origin) for x in found] == [
        ("1:2-1", "Ubuntu"),
        ("1", ""),
        ("0", ""),
    ]
    assert found[1].index == PackageIndex(site="file:/srv/a", suite="./")


def test_plan_names_what_is_installed_and_removed():
    said = "Remv b:i386 [1]\nInst a [2] (1 Ubuntu:22.04/jammy [all])\nConf a (1)\n"
    found = parse_simulated_install(said, has_failed=False)
    assert found == SimulatedInstall(installed=frozenset("a"), removed=frozenset("b"))


def test_complaint_names_both_sides_of_each_dependency():
    said = (
        "The following packages have unmet dependencies:\n"
        " a : Depends: b:any (= 1) but 2 is to be installed\n"
        "     PreDepends: c but it is not installable\n"
        "     Recommends: d but it is not installable\n"
        "E: Unable to correct problems\n"
    )
    found = parse_simulated_install(said, has_failed=True)
    assert (found.unmet, found.error) == ({*"abc"}, "Unable to correct problems")
    assert parse_simulated_install("", has_failed=True).error


@pytest.mark.parametrize(
    ("replaces", "is_replaced"),
    [
        ("x, b", True),
        ("b:any (<< 2~)", True),
        ("b (<< 1)", False),
        ("b (<= 1)", True),
        ("b (<= 0.9)", False),
        ("bb, new", False),
    ],
)
def test_package_is_replaced_if_its_previous_version_is(replaces, is_replaced):
    found = list_replaced_packages(replaces, [row("b"), row("new", "")])
    assert found == ({"b"} if is_replaced else set())
