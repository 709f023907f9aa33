"""Tests the login notice, the lines of may-reboot, and the keys that tools rely on.

Whole screens of each phase are in tests/unit/screens.
"""

from dataclasses import replace
from pathlib import Path
from typing import Final

import pytest

from tests.fakes.folder import write
from tests.unit.report.states import (
    GOOD_SHOWN,
    NEW,
    PROVEN,
    REFUSED,
    UNTIL,
    awaiting_baseline,
    condemned,
    full_state,
    next_boot,
    state,
    trial,
    unchanged,
)
from trialboot import __version__
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.errors import HostError
from trialboot.core.packages.transaction import Transaction
from trialboot.core.protection.protection_level import Protection
from trialboot.core.status_enums import Phase, ProtectionLevel
from trialboot.core.trial.queries.wait_reasons import WaitKind, WaitReason
from trialboot.core.trial.state import Trial
from trialboot.host.host import Host
from trialboot.report import state_file
from trialboot.report.login_notice import build_login_notice_lines
from trialboot.report.screens import screen_frame

SOUND: Final = trial(Phase.STEADY, judged=PROVEN)
STAYS: Final = f"The next boot stays on the known-good {GOOD_SHOWN}"


# --- notices ------------------------------------------------------------------------------------


def test_login_notice_warns_if_change_will_boot_despite_failed_pre_check() -> None:
    found = state(trial(Phase.STEADY, refused=REFUSED, pinned=False, judged=PROVEN))
    assert build_login_notice_lines(found)[1] == (
        "trialboot: A pre-check failed, and nothing holds it back here: ice is missing"
    )


def test_notice_mentions_earlier_failure_of_retried_candidate() -> None:
    made = trial(Phase.ARMED, candidate=NEW, forgiven=condemned())
    found = state(made)
    assert any("has failed here before" in line for line in build_login_notice_lines(found))
    assert state(replace(made, forgiven=()))["failed_before"] == ""


def test_known_good_not_yet_in_boot_store_is_reported_as_unpinned() -> None:
    assert state(trial(Phase.STEADY), being_kept=True)["pinned"] is False


def test_login_notice_shows_obstacle_to_trial() -> None:
    hindered = replace(REFUSED, objections=(), obstacles=("no one-shot reaches it",))
    found = state(trial(Phase.STEADY, refused=hindered))
    assert "trialboot: It is not tried: no one-shot reaches it" in build_login_notice_lines(found)


# --- may it be rebooted, and what everybody should know -----------------------------------------


def test_login_notice_is_empty_if_nothing_changes() -> None:
    calm = next_boot(changes=())
    assert build_login_notice_lines(state(SOUND, next_boot=calm)) == []
    assert build_login_notice_lines(state(SOUND, next_boot=None)) == []


def test_may_reboot_command_warns_of_reduced_protection_before_a_trial() -> None:
    armed = state(
        trial(Phase.ARMED), next_boot=next_boot(protection=Protection(level=ProtectionLevel.FULL))
    )
    assert screen_frame.format_may_reboot_answer(armed) == ["yes: nothing speaks against a reboot"]
    weak = state(trial(Phase.ARMED))
    assert screen_frame.format_may_reboot_answer(weak)[1:] == [
        "Protection is panic-only: no watchdog."
    ]
    two = Protection(level=ProtectionLevel.USERSPACE_ONLY, reasons=("no panic=", "no watchdog"))
    weaker = state(trial(Phase.ARMED), next_boot=next_boot(protection=two))
    assert screen_frame.format_may_reboot_answer(weaker)[1:] == [
        "Protection is userspace-only: no panic= (and 1 more: trialboot doctor)."
    ]
    steady = state(trial(Phase.STEADY), next_boot=unchanged())
    assert screen_frame.format_may_reboot_answer(steady)[1:] == []
    unseen = state(trial(Phase.ARMED), next_boot=None, against_reboot=())
    assert screen_frame.format_may_reboot_answer(unseen)[1:] == []
    unknown = next_boot(changes=Unknown("no menu"), sentence="It is not known.")
    assert build_login_notice_lines(state(SOUND, next_boot=unknown))[0] == (
        "trialboot: It is not known."
    )


def test_login_notice_has_at_most_five_lines_with_worst_first() -> None:
    seen = next_boot(damage=("a is gone", "b is gone", "c is gone"))
    found = state(trial(Phase.RECOVERED, refused=REFUSED, judged=PROVEN), next_boot=seen)
    lines = build_login_notice_lines(found)
    assert len(lines) == 5
    assert (
        lines[0] == "trialboot: recovered: back on the known-good; what failed is not tried again"
    )
    assert "a is gone" in " ".join(lines)


# --- the file -----------------------------------------------------------------------------------


def test_state_has_format_1_and_package_version() -> None:
    assert (full_state()["format"], full_state()["version"]) == (1, __version__)


def test_state_values_are_plain_json_types() -> None:
    found = full_state()
    assert found["phase"] == "recovered"
    assert found["verdict"]["checks"] == {"roles": "pass", "pods": "no_verdict"}
    assert (found["verdict"]["idle"], found["verdict"]["undecided"]) == (["pods"], {})
    assert found["next"]["changes"][0]["area"] == "kernel"
    assert found["transactions"][0]["text"] == "apt: 0 packages changed, closed"
    assert found["cluster"] == {
        "cordon_wished": False,
        "cordoned": None,
        "foreign_cordon": None,
        "whose_cordon": "",
        "lacks_room": False,
        "cordon_overruled": False,
        "blocked_drain": None,
        "seen_at": "",
        "waiting": False,
    }


def test_transaction_with_unknown_changes_has_null_count() -> None:
    run = Transaction(key="k", manager="apt", boot="b", opened_at=1.0, changes=Unknown("x"))
    assert state(Trial(), transactions=(run,))["transactions"][0]["changed"] is None


def test_unknown_value_is_null_and_its_reason_is_listed() -> None:
    seen = next_boot(
        next_entry=Unknown("no menu"), wanted=Unknown("why"), protection=Unknown("no mounts")
    )
    found = state(Trial(), next_boot=seen)["next"]
    assert (found["loads"], found["wanted"]) == (None, None)
    assert found["unknown"] == ["why", "no menu"]
    assert found["protection"] == {
        "level": "unknown",
        "reasons": ["no mounts"],
        "this_boot_only": [],
        "notes": [],
    }


def test_state_file_round_trips_and_is_world_readable(tmp_path: Path) -> None:
    host = Host(root=tmp_path)
    state_file.write_state_and_login_message(host, full_state())
    assert state_file.read_state(host) == full_state()
    assert (tmp_path / "run/trialboot/state.json").stat().st_mode & 0o777 == 0o644


@pytest.mark.parametrize(
    ("content", "advice"),
    [
        (None, "trialbootd writes it soon after its start («systemctl status trialbootd»)"),
        ("", "state.json is not JSON: «systemctl restart trialbootd» renews it"),
        ("{", "state.json is not JSON: «systemctl restart trialbootd» renews it"),
        ("[]", "state.json is of another version: «systemctl restart trialbootd» renews it"),
        ("{}", "state.json is of another version: «systemctl restart trialbootd» renews it"),
        (
            '{"format": 2}',
            "state.json is of another version: «systemctl restart trialbootd» renews it",
        ),
    ],
)
def test_missing_or_invalid_state_file_raises_error_with_hint(
    tmp_path: Path, content: str | None, advice: str
) -> None:
    if content is not None:
        write(tmp_path, "/run/trialboot/state.json", content)
    with pytest.raises(HostError) as error:
        state_file.read_state(Host(root=tmp_path))
    assert str(error.value).startswith("/run/trialboot/state.json")
    assert str(error.value).endswith(advice)


# --- what waits for the fleet -------------------------------------------------------------------


def test_candidate_waiting_for_fleet_is_reported_as_held_back() -> None:
    waiting = state(trial(Phase.ARMED, candidate=NEW), no_permission="worker-1 tries it first")
    assert waiting["meaning"] == "an update waits for this node's turn"
    assert waiting["next"]["held_back"] == "worker-1 tries it first"
    assert waiting["next"]["boots_another"] is False
    free = state(trial(Phase.ARMED, candidate=NEW))
    assert (free["next"]["held_back"], free["next"]["boots_another"]) == ("", True)


# --- what waits for the contract -----------------------------------------------------------------

HELD = f"{STAYS}: 6.1-new waits for a baseline {UNTIL}: w."


def test_login_notice_shows_how_long_change_will_wait_for_baseline() -> None:
    found = awaiting_baseline()
    assert UNTIL in " ".join(
        " ".join(build_login_notice_lines(found)).replace("trialboot:", "").split()
    )
    assert "cannot try" not in "\n".join(build_login_notice_lines(found))


def test_may_reboot_command_shows_how_long_change_will_wait_for_baseline() -> None:
    held_back = WaitReason(WaitKind.OBSTACLE, release="6.1-new")
    assert screen_frame.format_may_reboot_answer(
        awaiting_baseline(against_reboot=(held_back,))
    ) == [
        "no: a reboot would try no update",
        f"  {HELD}",
        "to do: nothing («trialboot status --watch»)",
    ]


def test_unarmed_change_is_held_back_only_once_the_daemon_has_decided_on_it() -> None:
    decided = state(trial(Phase.STEADY))["next"]
    assert (decided["held_back"], decided["boots_another"]) == ("it is not armed yet", False)
    early = state(trial(Phase.STEADY), package_run="apt")["next"]
    assert (early["held_back"], early["boots_another"]) == ("", True)
