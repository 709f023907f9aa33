"""What the marks of boots and the last shutdown say of a one-shot, a default and a menu."""

from dataclasses import replace

import pytest

from tests.unit.core.checks.samples import boot_set
from trialboot.core.basic_host_facts import BootId, EntryId, Unknown
from trialboot.core.menus.menu import (
    KEXEC,
    KNOWN_GOOD,
    SYSTEMD_BOOT,
    Menu,
    MenuEntry,
    OneShotCarrier,
)
from trialboot.core.trial.queries.boot_marker_evidence import (
    BootMarker,
    PredictedBoot,
    count_missed_default_boots,
    find_evidence_of_other_boot_menu,
    find_maintenance_that_used_a_boot,
    has_candidate_booted,
    parse_boot_marker,
    why_default_unconfirmed_at_shutdown,
    why_one_shot_skipped,
)

NEW = boot_set("new")
OWN_LINE = "BOOT_IMAGE=/trialboot/0123/vmlinuz ro trialboot.boot=0123"
RAN = BootMarker(
    boot=BootId("a"),
    at="2026-01-01T00:00:00Z",
    release=NEW.release,
    command_line="BOOT_IMAGE=/new ro",
)
KNOWN = replace(RAN, release="6.1-old", command_line=OWN_LINE)


def test_boot_mark_is_parsed_and_truncated_mark_is_unknown() -> None:
    text = (
        f"version=Linux version {NEW.release} (a@b) #1 SMP\nline=BOOT_IMAGE=/new ro\n"
        "selected=Trialboot-Known-Good.conf\nneed=an offline update\nend\n"
    )
    expected = replace(RAN, selected=KNOWN_GOOD, needed_by="an offline update")
    assert parse_boot_marker(text, RAN.boot, RAN.at) == expected
    assert parse_boot_marker(text[:-1], RAN.boot, RAN.at) == Unknown("the mark was cut short")


def test_candidate_counts_as_booted_only_with_matching_mark() -> None:
    assert has_candidate_booted((KNOWN, RAN), NEW)
    assert not has_candidate_booted((KNOWN,), NEW)
    assert not has_candidate_booted(
        (replace(RAN, command_line="BOOT_IMAGE=/new ro nomodeset"),), NEW
    )
    assert not has_candidate_booted((replace(RAN, release="6.1-other"),), NEW)


def test_boot_of_known_good_is_not_mistaken_for_candidate_with_same_kernel() -> None:
    """A candidate may differ in its initrd alone."""
    own = replace(RAN, command_line=f"{OWN_LINE}")
    assert not has_candidate_booted((own,), NEW)
    inherited = replace(RAN, command_line="BOOT_IMAGE=/new ro trialboot.boot=0123")
    assert has_candidate_booted((inherited,), NEW)


def test_first_job_that_took_over_a_boot_is_found_in_boot_marks() -> None:
    update = replace(RAN, needed_by="an offline update")
    assert find_maintenance_that_used_a_boot(
        (RAN, update, replace(RAN, needed_by="an SELinux relabelling"))
    ) == ("an offline update")
    assert find_maintenance_that_used_a_boot((RAN,)) == ""


def test_reason_for_skipped_one_shot_is_taken_only_from_mark_of_the_known_good() -> None:
    picked = replace(KNOWN, command_line=f"{OWN_LINE} trialboot.instead=picked")
    assert why_one_shot_skipped((RAN, picked)) == "picked"
    inherited = replace(RAN, command_line="BOOT_IMAGE=/new trialboot.instead=picked")
    assert why_one_shot_skipped((inherited, KNOWN)) == ""


# --- foretold against happened ------------------------------------------------------------------

OWN = MenuEntry(
    id=KNOWN_GOOD,
    title="known-good",
    place=(0,),
    kernel="/trialboot/0123/vmlinuz",
    arguments="ro trialboot.boot=0123",
)
FIRST = MenuEntry(id=EntryId("first"), title="first", place=(1,), kernel="/new", arguments="ro")
MENU = Menu(entries=(OWN, FIRST), default_spec="saved", saved=KNOWN_GOOD, known_good="0123")
DEFAULT = PredictedBoot(boot=BootId("a"), entry=KNOWN_GOOD, once=False)
ONCE = PredictedBoot(boot=BootId("a"), entry=EntryId("first"), once=True)
STILL = replace(MENU, once="first")


@pytest.mark.parametrize(
    ("foretold", "menu", "line", "seen"),
    [
        (DEFAULT, MENU, OWN_LINE, ""),
        (ONCE, MENU, "BOOT_IMAGE=/new ro", ""),
        (ONCE, MENU, OWN_LINE, ""),
        (ONCE, STILL, OWN_LINE, "«first» was to boot once, and still is"),
        (ONCE, replace(STILL, carrier=OneShotCarrier(KEXEC, "/boot/grub")), OWN_LINE, ""),
        (
            DEFAULT,
            MENU,
            "BOOT_IMAGE=(hd1,gpt2)/other ro",
            "the known-good was to boot, and no entry of the menu boots /other",
        ),
        # Somebody has picked an entry, or edited its line at the console.
        (DEFAULT, MENU, "BOOT_IMAGE=/new ro", ""),
        (DEFAULT, MENU, "BOOT_IMAGE=/new ro single", ""),
        (
            replace(DEFAULT, missed=1),
            MENU,
            "BOOT_IMAGE=/new ro",
            "the known-good was to boot, and «first» did, 2 times in a row",
        ),
        (replace(DEFAULT, entry=EntryId("first")), MENU, "BOOT_IMAGE=/other ro", ""),
    ],
)
def test_unexplained_boot_is_reported_as_loader_using_another_menu(
    foretold: PredictedBoot, menu: Menu, line: str, seen: str
) -> None:
    why = find_evidence_of_other_boot_menu(foretold, menu, line)
    assert seen in why
    assert bool(why) is bool(seen)


def test_unknown_cmdline_is_accepted_if_systemd_boot_reports_booted_entry() -> None:
    menu = replace(MENU, loader=SYSTEMD_BOOT, booted="first")
    assert find_evidence_of_other_boot_menu(DEFAULT, menu, "initrd=x ro single") == ""
    assert "no entry of the menu" in find_evidence_of_other_boot_menu(
        DEFAULT, replace(menu, booted=""), "quiet"
    )


GOOD = boot_set("good")
SEEN = replace(ONCE, behind=GOOD.fingerprint)
HERE, ANOTHER = BootId("b"), BootId("c")


@pytest.mark.parametrize(
    ("foretold", "marked", "why"),
    [
        (SEEN, {HERE}, ""),
        (None, {HERE}, "the last shutdown has not seen"),
        (ONCE, {HERE}, "the last shutdown has not seen"),
        (replace(SEEN, behind=NEW.fingerprint), {HERE}, "the last shutdown has not seen"),
        (SEEN, {HERE, ANOTHER}, "this may not be the first boot"),
        (SEEN, {ANOTHER}, "this may not be the first boot"),
        (SEEN, set(), "this may not be the first boot"),
    ],
)
def test_loader_state_seen_at_shutdown_is_trusted_only_in_next_boot(
    foretold: PredictedBoot | None, marked: set[BootId], why: str
) -> None:
    found = why_default_unconfirmed_at_shutdown(foretold, GOOD, HERE, marked)
    assert found.startswith(why)
    assert bool(found) is bool(why)


@pytest.mark.parametrize(
    ("foretold", "ran", "missed"),
    [
        (None, KNOWN_GOOD, 0),
        (DEFAULT, None, 0),
        (DEFAULT, KNOWN_GOOD, 0),
        (DEFAULT, EntryId("first"), 1),
        (replace(DEFAULT, missed=2), EntryId("first"), 3),
        (ONCE, KNOWN_GOOD, 0),
    ],
)
def test_consecutive_boots_of_non_default_entry_are_counted(
    foretold: PredictedBoot | None, ran: EntryId | None, missed: int
) -> None:
    assert count_missed_default_boots(foretold, ran) == missed
