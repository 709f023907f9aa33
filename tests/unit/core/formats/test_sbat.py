"""Which generation of a boot loader is revoked."""

import pytest

from tests.fakes.boot_programs import sbat, sbat_level
from trialboot.core.formats.sbat import (
    parse_program_version,
    parse_sbat_generations,
    parse_sbat_level_set_by_shim,
    select_newer_sbat_level,
    why_revoked,
)

GRUB = sbat("grub,4,2.06", "grub.debian,4,2.06-3~deb11u6", "grub.peimage,2,2.06-3").decode()
OLD, NEW = (
    "sbat,1,2024010900\nshim,4\ngrub,3\ngrub.debian,4\n",
    "sbat,1,2025021800\nshim,4\ngrub,5\n",
)


def test_sbat_generations_and_package_version_are_parsed() -> None:
    assert parse_sbat_generations(GRUB) == (("grub", 4), ("grub.debian", 4), ("grub.peimage", 2))
    assert parse_program_version(GRUB) == "2.06-3~deb11u6"


def test_upstream_version_is_used_without_distribution_entry() -> None:
    assert parse_program_version(sbat("grub,4,2.06").decode()) == "2.06"


@pytest.mark.parametrize(
    "text", ["", "sbat,1,x,sbat,1,u\n", "grub\n", "grub,x\n,1\n", "\0grub,4", "\x1b,4"]
)
def test_empty_or_malformed_sbat_gives_no_generations_or_version(text: str) -> None:
    assert (parse_sbat_generations(text), parse_program_version(text)) == ((), "")


def test_version_with_control_characters_is_discarded() -> None:
    assert parse_program_version("grub,4,x,grub,2\x1b[2J,u\n") == ""


def test_sbat_level_revokes_only_older_generations() -> None:
    generations = parse_sbat_generations(GRUB)
    assert why_revoked(OLD, generations) == ""
    assert why_revoked(NEW, generations) == "grub 4, not 5"
    assert why_revoked("", generations) == ""


def test_sbat_level_that_shim_applies_automatically_is_parsed() -> None:
    assert parse_sbat_level_set_by_shim(sbat_level(NEW)) == NEW


@pytest.mark.parametrize("section", [b"", b"\1" + sbat_level(NEW)[1:], sbat_level("no level")])
def test_malformed_level_section_gives_empty_level(section: bytes) -> None:
    assert parse_sbat_level_set_by_shim(section) == ""


def test_newer_of_two_sbat_levels_is_chosen() -> None:
    assert (
        select_newer_sbat_level(OLD, NEW)
        == select_newer_sbat_level(NEW, OLD)
        == select_newer_sbat_level("", NEW)
        == NEW
    )
    assert select_newer_sbat_level(OLD, "") == OLD
