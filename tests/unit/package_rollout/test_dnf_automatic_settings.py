"""Tests what dnf-automatic's files mean; tests/system runs the program itself."""

import pytest

from trialboot.core.basic_host_facts import Unknown
from trialboot.package_rollout.plan.automatic_upgrades import (
    AutomaticReboot,
    DnfAutomaticSettings,
    parse_dnf_automatic,
)


def settings(*commands: str) -> DnfAutomaticSettings:
    found = parse_dnf_automatic({f"/{n}": f"[commands]\n{x}" for n, x in enumerate(commands)})
    assert isinstance(found, DnfAutomaticSettings)
    return found


def test_without_a_file_nothing_is_installed() -> None:
    found = settings()
    assert (found.applies_updates, found.upgrade_type, found.reboot) == (False, "default", None)


@pytest.mark.parametrize("value", ["yes", '"yes"', "'True'", "ON", "1"])
def test_each_spelling_of_true_applies_updates(value: str) -> None:
    assert settings(f"apply_updates = {value}").applies_updates


@pytest.mark.parametrize(
    "text",
    [
        "apply_updates = y",
        "apply_updates = yes # ok",
        "Apply_Updates=1",
        "[base]\napply_updates=1",
    ],
)
def test_what_dnf_ignores_applies_no_updates(text: str) -> None:
    assert not settings(text).applies_updates


def test_later_file_wins_only_with_a_value_that_dnf_accepts() -> None:
    first = "apply_updates = yes\nupgrade_type = security\nrandom_sleep = 0\n"
    found = settings(first, "apply_updates = nope\nupgrade_type = Default\n")
    assert (found.applies_updates, found.upgrade_type) == (True, "security")
    found = settings(first, "apply_updates = Off\nupgrade_type = default\n")
    assert (found.applies_updates, found.upgrade_type) == (False, "default")


@pytest.mark.parametrize("value", ["when-changed", '"when-needed"'])
def test_reboot_names_the_file_that_sets_it(value: str) -> None:
    found = settings("reboot = never", f"reboot = {value}", "reboot = Never").reboot
    assert found == AutomaticReboot(
        program="dnf-automatic", setting="reboot", off="never", file="/1"
    )


@pytest.mark.parametrize(
    ("command", "asks"),
    [
        ('"/usr/bin/trialboot may-reboot && systemctl reboot"', True),
        ("true\n trialboot  may-reboot && reboot", True),
        ("trialboot status && reboot", False),
        ("reboot\n#reboot_command = trialboot may-reboot && reboot", False),
    ],
)
def test_reboot_that_asks_trialboot_does_not_count(command: str, *, asks: bool) -> None:
    assert (settings(f"reboot = when-needed\nreboot_command = {command}").reboot is None) == asks


def test_file_that_dnf_refuses_is_named() -> None:
    found = parse_dnf_automatic({"/a": "[commands]\nreboot\n"})
    assert found == Unknown("/a: line 2 is neither a section nor a setting in one")


def test_overrides_are_the_keys_of_base_that_choose_packages() -> None:
    first = "exclude=a\n[main]\nexclude=b\n[base]\nproxy_password=secret\nbest=False\nexclude=c"
    found = settings(first, "[base]\nexclude = 'd e'").overrides
    assert found == ("best=False", "exclude=c", "exclude=d e")
