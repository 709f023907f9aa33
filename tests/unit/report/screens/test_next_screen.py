"""Tests single rows of `trialboot next`. Whole screens are in tests/unit/screens and scenarios."""

from dataclasses import replace

import pytest

from tests.unit.report.shown import following, status
from tests.unit.report.states import (
    GOOD,
    NEW,
    REFUSED,
    SENTENCE,
    UNTIL,
    awaiting_baseline,
    change,
    condemned,
    next_boot,
    state,
    trial,
)
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.protection.protection_level import Protection
from trialboot.core.status_enums import ChangeArea, ChangeRisk, Phase, ProtectionLevel
from trialboot.core.trial.state import Trial
from trialboot.core.update.next_boot_change import Change, ChangeKind, make_change

KERNEL = "kernel 6.1-good → 6.1-new"
KNOWN_GOOD = "the next boot is 6.1-good, the known-good"


def diff(*rows: Change, verbose: bool = False) -> list[str]:
    """Return the rows below the headline, on a host that pins nothing."""
    found = state(trial(Phase.TRIAL, pinned=False), next_boot=next_boot(*rows))
    return following(found, verbose=verbose)[1:]


def test_next_boot_is_unknown_before_the_first_snapshot() -> None:
    assert following(state(Trial(), next_boot=None)) == [
        "UNKNOWN: the next boot is not known",
        "reason trialbootd has not looked yet",
    ]


def test_failed_pre_check_on_unpinned_host_warns_of_booting_without_a_trial() -> None:
    lines = following(state(trial(Phase.STEADY, refused=REFUSED, pinned=False)))
    assert lines[:2] == [
        "NO TRIAL: the next boot is 6.1-new, without a trial",
        "pre-check ice is missing",
    ]
    assert lines[-1] == "To do: install what is missing before the next reboot"


def test_next_and_status_screens_show_earlier_failure_of_retried_change() -> None:
    found = state(trial(Phase.ARMED, candidate=NEW, forgiven=condemned()))
    row = "retry it has failed here before: eBPF a is missing"
    assert row in following(found)
    assert row in status(found)


def test_known_good_is_shown_as_next_boot_if_candidate_is_no_longer_wanted() -> None:
    calm = next_boot(changes=(), sentence="The next boot changes nothing.", wanted=GOOD)
    found = state(trial(Phase.TRIAL, running=NEW, candidate=NEW), next_boot=calm)
    assert following(found) == [f"ROLLS BACK: {KNOWN_GOOD}"]
    assert found["next"]["boots_another"] is True


@pytest.mark.parametrize(
    ("subject", "after", "boots"),
    [
        ("one-shot", "«Debian 12»", "Debian 12, once"),
        ("UEFI BootNext", "Windows", "Windows, once"),
        ("kexec", "a kernel is staged", "perhaps another kernel"),
    ],
)
def test_headline_says_overridden_if_one_shot_or_kexec_bypasses_default(
    subject: str, after: str, boots: str
) -> None:
    rows = (
        change(ChangeArea.LOADER, subject, "none", after, ChangeRisk.DANGER),
        change(ChangeArea.KERNEL, "release", "6.1-good", "6.1-new"),
    )
    found = state(trial(Phase.RECOVERED, condemned=condemned()), next_boot=next_boot(*rows))
    lines = following(found)
    assert lines[0] == f"OVERRIDDEN: the next boot is {boots}"
    assert lines[2:4] == ["These changes are held back:", KERNEL]
    assert f"next boot {boots}" in status(found)


def test_damaged_boot_loader_is_shown_while_failed_boot_set_is_running() -> None:
    row = change(ChangeArea.LOADER, "grubx64.efi", "whole", "cut short", ChangeRisk.DANGER)
    found = state(
        trial(Phase.RECOVERED, running=NEW, condemned=condemned()), next_boot=next_boot(row)
    )
    lines = following(found)
    assert lines[0] == f"DANGER: {KNOWN_GOOD}"
    assert "loader DANGER grubx64.efi: cut short" in lines
    assert "These changes are held back:" not in lines


def test_harmless_changes_are_shown_as_count_instead_of_list() -> None:
    rows = [
        change(ChangeArea.MODULES, "ice", "loaded", "missing", ChangeRisk.DANGER, "drives eth0"),
        change(ChangeArea.KERNEL, "release", "6.1-good", "6.1-new"),
        make_change(
            ChangeKind.MODULE_RENAMED, "crc32c_intel", "loaded", "is crc32 now", ChangeRisk.NOTICE
        ),
        make_change(ChangeKind.MODULE_RENAMED, "coretemp", "loaded", "is intel_coretemp now"),
        change(ChangeArea.FIRMWARE, "nic.bin", "0" * 12, "f" * 12, why="this host uses it"),
        change(ChangeArea.FIRMWARE, "x.bin", "absent", "new", ChangeRisk.NOTICE),
        replace(
            change(ChangeArea.FIRMWARE, "35000 more", "", "", ChangeRisk.NOTICE), unlisted=35000
        ),
    ]
    assert diff(*rows) == [
        KERNEL,
        "modules DANGER ice: missing (drives eth0)",
        "2 renamed (--verbose)",
        "firmware nic.bin: changed (this host uses it)",
        "35001 not used by this host (--verbose)",
    ]
    assert {"crc32c_intel: is crc32 now", "x.bin: new"} < {*diff(*rows, verbose=True)}


@pytest.mark.parametrize(
    ("before", "after", "lines"),
    [
        ("root=a ro", "root=a ro panic=10", ["cmdline + panic=10"]),
        ('ro "x=a b"', 'rw "x=a c"', ["cmdline - ro", '- "x=a b"', "+ rw", '+ "x=a c"']),
        ("a=1 a=2", "a=2 a=1", ["cmdline a=1 a=2 → a=2 a=1"]),
    ],
)
def test_command_line_change_is_shown_as_word_diff(
    before: str, after: str, lines: list[str]
) -> None:
    assert diff(change(ChangeArea.COMMAND_LINE, "command line", before, after)) == lines


@pytest.mark.parametrize(
    ("alias", "name"),
    [
        ("pci:v00008086d00001592sv00008086sd00000002bc02sc00i00", "PCI 8086:1592"),
        ("usb:v1D6Bp0002d0606dc09dsc00dp01ic09isc00ip00in00", "USB 1d6b:0002"),
        ("acpi:PNP0A08:PNP0A03:", "acpi:PNP0A08:PNP0A03:"),
    ],
)
def test_devices_are_shown_by_vendor_and_product_id_as_in_lspci(alias: str, name: str) -> None:
    row = change(ChangeArea.DRIVERS, alias, "ice", "no driver")
    assert diff(row) == [f"drivers {name}: ice → no driver"]


def test_long_change_list_is_truncated_unless_verbose() -> None:
    rows = [change(ChangeArea.FIRMWARE, f"file-{n:02}", "a", "b") for n in range(13)]
    assert diff(*rows)[4:] == ["file-04: a → b", "… and 8 more (--verbose)"]
    assert len(diff(*rows, verbose=True)) == 13


def test_unknown_parts_and_reboot_required_flag_are_listed() -> None:
    seen = next_boot(
        changes=Unknown("no menu"),
        sentence="It is not known.",
        running=Unknown("no entry"),
        wanted=Unknown("no menu"),
        not_seen=("drivers: no libkmod",),
        evidence=("/run/reboot-required is there: linux-base",),
    )
    assert following(state(trial(Phase.STEADY), next_boot=seen)) == [
        f"HELD BACK: {KNOWN_GOOD}",
        "reason what this host itself would boot is not known",
        "not known no entry",
        "no menu",
        "drivers: no libkmod",
        "others say /run/reboot-required is there: linux-base",
        "To do: repair what cannot be read",
    ]


def test_allow_command_is_not_suggested_if_there_is_an_obstacle() -> None:
    both = replace(REFUSED, obstacles=("no one-shot reaches it",))
    lines = following(state(trial(Phase.STEADY, refused=both)))
    assert lines[1:4] == [
        "reason this host cannot try 6.1-new",
        "not tried no one-shot reaches it",
        "ice is missing",
    ]
    assert not any("allow" in line for line in lines)


@pytest.mark.parametrize("made", [trial(Phase.STEADY), trial(Phase.ARMED, candidate=NEW)])
def test_damaged_known_good_shows_danger_headline(made: Trial) -> None:
    lines = following(state(made, next_boot=next_boot(damage=("/lib/modules/6.1-good is gone",))))
    assert lines[0].startswith("DANGER: ")
    assert lines[1] == "damage the known-good: /lib/modules/6.1-good is gone"


def test_lack_of_panic_argument_in_current_boot_is_not_shown_as_risk_of_trial() -> None:
    reasons = ("panic= is not on the running command line: a panic waits for somebody",)
    seen = next_boot(
        protection=Protection(level=ProtectionLevel.FULL, reasons=(), this_boot_only=reasons)
    )
    armed = trial(Phase.ARMED, candidate=NEW)
    assert "risk no watchdog" in following(state(armed))
    assert not any("panic" in line for line in following(state(armed, next_boot=seen)))


def test_candidate_with_same_release_as_known_good_is_labelled_changed() -> None:
    rebuilt = replace(NEW, boot_set=replace(NEW.boot_set, release=GOOD.boot_set.release))
    waiting = state(
        trial(Phase.ARMED, candidate=rebuilt),
        next_boot=next_boot(wanted=rebuilt, sentence=SENTENCE),
        no_permission="worker-1 tries it first.",
    )
    assert following(waiting)[1] == "reason the changed 6.1-good waits: worker-1 tries it first"


def test_screen_shows_how_long_change_will_wait_for_baseline() -> None:
    lines = following(awaiting_baseline())
    assert lines[1] == f"reason 6.1-new waits for a baseline {UNTIL}: w"
    assert not any("cannot try" in line for line in lines)
