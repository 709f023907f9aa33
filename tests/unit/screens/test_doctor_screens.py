"""Doctor's screen for several kinds of host, at 80 and 50 columns: see the folder `doctor`."""

from dataclasses import replace
from pathlib import Path
from typing import Any, Final

import pytest

from tests.unit.features.doctor.rules.hosts import (
    BARE,
    DOGS,
    GOOD,
    LOOPBACK,
    NETWORKD,
    SAFETY_FACTS,
    UPLINK,
    WELL,
    kernels,
)
from tests.unit.recorded import compare
from tests.unit.report.states import observed
from trialboot.core.basic_host_facts import CrashRecorders, Unknown
from trialboot.core.menus.menu import GRUB_BLS, SAVED
from trialboot.core.protection.doctor_setting import DEFAULT_SETTINGS, DoctorSetting
from trialboot.core.protection.protection_assessment import (
    assess_protection,
    grubenv_write_obstacles,
)
from trialboot.core.status_enums import ProtectionLevel
from trialboot.core.trial.execution.observe_mode import OutcomeIfArmed
from trialboot.features.doctor.rules.diagnosis import diagnose
from trialboot.features.doctor.rules.facts_and_rows import (
    ARM,
    BoardStatus,
    DiskSpace,
    DoctorFacts,
    Severity,
)
from trialboot.features.doctor.screen import render_doctor_screen
from trialboot.report.layout.screen_layout import TerminalStyle, render_blocks

ENDANGERED: Final = replace(
    NETWORKD, version=(249, 11), files=(replace(UPLINK, peer_gateways=UPLINK.gateways),)
)
DEBIAN: Final = "6.1.0-56-amd64"
DENIED: Final = Unknown("/boot/grub/grub.cfg: Permission denied")
FRESH: Final = replace(
    WELL,
    menu=BARE,
    kept=None,
    observed=(),
    running="ro",
    following="ro",
    missing=DEFAULT_SETTINGS,
    watchdogs=replace(DOGS, runtime=0.0, early=False, asked_early=False),
    lockups=(("softlockup_panic", 0),),
    keepers=CrashRecorders(),
    rehearses=False,
    is_node=True,
    board=BoardStatus(seen=False),
)
ARMED: Final = replace(
    WELL,
    is_armed=True,
    is_node=True,
    board=BoardStatus(seen=True),
    metrics=replace(LOOPBACK, addresses=("[::]:9477",)),
)


def host(base: DoctorFacts, against_once: tuple[str, ...] = (), **other: Any) -> DoctorFacts:
    """Return a host whose protection follows from its other facts."""
    made = replace(base, **other)
    facts = replace(
        SAFETY_FACTS,
        against_once=against_once,
        running=made.running,
        following=made.following,
        watchdogs=made.watchdogs.identities,
        watchdog_seconds=made.watchdogs.runtime,
        early_watchdog=made.watchdogs.early,
    )
    return replace(made, protection=assess_protection(facts))


HOSTS: Final = {
    "new_virtual_machine": host(FRESH, watchdogs=replace(FRESH.watchdogs, identities=())),
    "new_server": host(FRESH),
    "new_server_with_a_blacklisted_driver": host(
        FRESH,
        missing=(DoctorSetting.PANIC,),
        watchdogs=replace(FRESH.watchdogs, identities=(), blacklisted="iTCO_wdt"),
    ),
    "new_server_with_a_small_boot": host(FRESH, boot=DiskSpace(free=240 << 20, needed=114 << 20)),
    "new_fedora": host(
        FRESH,
        menu=replace(BARE, loader=GRUB_BLS, default_spec=SAVED),
        grub=None,
        rpm=True,
        kernels=None,
    ),
    "after_weeks_of_observing": host(
        FRESH,
        board=BoardStatus(seen=True),
        networkd=replace(NETWORKD, cleanup=("ManageForeignRoutes",), is_set_by_us=False),
        observed=(
            observed(OutcomeIfArmed.KEEP),
            observed(OutcomeIfArmed.ROLL_BACK, "0 of nvidia.com/gpu are allocatable, 8 before"),
        ),
    ),
    "armed": ARMED,
    "armed_today": replace(ARMED, kept=replace(GOOD, entry_has_booted=False), drill=None),
    "armed_with_mistakes": host(
        ARMED,
        kernels=kernels(DEBIAN, DEBIAN),
        board=BoardStatus(
            seen=True, mistakes=("soak: «an hour» is not a duration such as 1h30m",)
        ),
        metrics=replace(LOOPBACK, is_active=False, addresses=("127.0.0.1:9477", "0.0.0.0:9477")),
    ),
    "armed_with_a_setting_that_cuts_it_off": replace(ARMED, networkd=ENDANGERED),
    "armed_below_the_least_protection": host(ARMED, following="ro", least=ProtectionLevel.FULL),
    "boot_on_lvm": host(FRESH, grubenv_write_obstacles("ext4", "lvm")),
    "daemon_is_down": host(FRESH, daemon="no bus"),
    "configuration_has_a_mistake": host(FRESH, invalid="unknown key: mod", board=None),
    "reader_is_not_root": replace(
        FRESH, as_root=False, menu=DENIED, protection=DENIED, following=DENIED, board=None
    ),
}


def screen(examined: DoctorFacts, width: int, *, verbose: bool = False) -> list[str]:
    return render_blocks(
        render_doctor_screen(diagnose(examined), verbose=verbose), TerminalStyle(width)
    )


@pytest.mark.parametrize("name", HOSTS)
def test_doctor_screen_matches_recorded_text_and_fits_terminal(name: str) -> None:
    wide, narrow = screen(HOSTS[name], 80), screen(HOSTS[name], 50)
    text = "\n".join(["# 80 columns", *wide, "", "# 50 columns", *narrow, ""])
    compare(Path(__file__).with_name("doctor") / f"{name}.txt", text)
    assert len(wide) <= 24
    for lines, width in ((wide, 80), (narrow, 50)):  # a line to paste is never wrapped
        assert max(len(line) for line in lines if "modprobe" not in line) <= width


def test_danger_to_the_next_boot_is_shown_even_on_a_host_that_cannot_be_armed() -> None:
    lines = screen(replace(FRESH, uncontrolled="it is lilo", networkd=ENDANGERED), 999)
    assert "NOT READY TO ARM" in lines[0]
    assert sum("--unset networkd" in line for line in lines) == 1


def test_verbose_doctor_screen_matches_recorded_text() -> None:
    lines = screen(HOSTS["new_virtual_machine"], 80, verbose=True)
    compare(Path(__file__).with_name("doctor") / "verbose.txt", "\n".join([*lines, ""]))


@pytest.mark.parametrize("name", HOSTS)
def test_each_finding_is_printed_at_most_once_and_always_in_verbose_mode(name: str) -> None:
    short, full = ("\n".join(screen(HOSTS[name], 999, verbose=each)) for each in (False, True))
    for row in diagnose(HOSTS[name]).rows:
        assert full.count(f"  {row.subject}: ") == 1
        if row.severity is Severity.LOWERS:
            assert short.count(row.found) <= 1
            assert row.remedy in {"", ARM} or short.count(row.remedy) <= 1
