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
    REFUSED,
    UNTIL,
    WAITING,
    condemned,
    full_state,
    outlook,
    state,
    trial,
)
from trialboot import __version__
from trialboot.core.errors import HostError
from trialboot.core.facts import Unknown
from trialboot.core.packages.transaction import Transaction
from trialboot.core.protection import Protection
from trialboot.core.trial.values import Trial
from trialboot.core.words import (
    Level,
    Phase,
)
from trialboot.host.door import Host
from trialboot.report import screens, state_file
from trialboot.report.notice import notice_lines

STAYS: Final = f"The next boot stays on the known-good {GOOD_SHOWN}"


# --- notices ------------------------------------------------------------------------------------


def test_nothing_is_held_back_where_no_known_good_is_pinned() -> None:
    found = state(trial(Phase.STEADY, refused=REFUSED, pinned=False))
    assert notice_lines(found)[1] == (
        "trialboot: A pre-check failed, and nothing holds it back here: ice is missing"
    )


def test_what_is_tried_once_more_says_everywhere_that_it_has_failed_here_before() -> None:
    made = trial(Phase.ARMED, candidate=NEW, forgiven=condemned())
    found = state(made)
    assert any("has failed here before" in line for line in notice_lines(found))
    assert state(replace(made, forgiven=()))["failed_before"] == ""


def test_a_known_good_that_is_not_in_the_vault_yet_is_not_said_to_be_pinned() -> None:
    assert state(trial(Phase.STEADY), being_kept=True)["pinned"] is False


def test_notice_names_the_obstacle() -> None:
    hindered = replace(REFUSED, objections=(), obstacles=("no one-shot reaches it",))
    found = state(trial(Phase.STEADY, refused=hindered))
    assert "trialboot: It is not tried: no one-shot reaches it" in notice_lines(found)


# --- may it be rebooted, and what everybody should know -----------------------------------------


def test_nothing_to_tell_is_no_notice() -> None:
    calm = outlook(changes=())
    assert notice_lines(state(trial(Phase.STEADY), outlook=calm)) == []
    assert notice_lines(state(trial(Phase.STEADY), outlook=None)) == []


def test_before_a_trial_it_is_told_what_would_not_be_undone() -> None:
    armed = state(trial(Phase.ARMED), outlook=outlook(protection=Protection(level=Level.FULL)))
    assert screens.reboot_lines(armed) == ["yes: nothing speaks against a reboot"]
    weak = state(trial(Phase.ARMED))
    assert screens.reboot_lines(weak)[1:] == ["Protection is panic-only: no watchdog."]
    two = Protection(level=Level.USERSPACE_ONLY, reasons=("no panic=", "no watchdog"))
    weaker = state(trial(Phase.ARMED), outlook=outlook(protection=two))
    assert screens.reboot_lines(weaker)[1:] == [
        "Protection is userspace-only: no panic= (and 1 more: trialboot doctor)."
    ]
    assert screens.reboot_lines(state(trial(Phase.STEADY)))[1:] == []
    assert screens.reboot_lines(state(trial(Phase.ARMED), outlook=None))[1:] == []
    unknown = outlook(changes=Unknown("no menu"), sentence="It is not known.")
    assert notice_lines(state(trial(Phase.STEADY), outlook=unknown))[0] == (
        "trialboot: It is not known."
    )


def test_a_notice_has_five_lines_at_most_and_the_worst_comes_first() -> None:
    seen = outlook(damage=("a is gone", "b is gone", "c is gone"))
    found = state(trial(Phase.RECOVERED, refused=REFUSED), outlook=seen)
    lines = notice_lines(found)
    assert len(lines) == 5
    assert (
        lines[0] == "trialboot: recovered: back on the known-good; what failed is not tried again"
    )
    assert "a is gone" in " ".join(lines)


# --- the file -----------------------------------------------------------------------------------


def test_the_format_is_one_and_the_version_is_ours() -> None:
    assert (full_state()["format"], full_state()["version"]) == (1, __version__)


def test_values_are_plain_words() -> None:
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
        "seen_at": "",
        "waiting": False,
    }


def test_a_transaction_whose_changes_are_not_known_has_no_number() -> None:
    run = Transaction(key="k", manager="apt", boot="b", opened_at=1.0, changes=Unknown("x"))
    assert state(Trial(), transactions=(run,))["transactions"][0]["changed"] is None


def test_what_is_not_known_is_null_with_its_reason_beside_it() -> None:
    seen = outlook(
        next_entry=Unknown("no menu"), wanted=Unknown("why"), protection=Unknown("no mounts")
    )
    found = state(Trial(), outlook=seen)["next"]
    assert (found["loads"], found["wanted"]) == (None, None)
    assert found["unknown"] == ["why", "no menu"]
    assert found["protection"] == {"level": "unknown", "reasons": ["no mounts"], "notes": []}


def test_a_written_state_is_read_back_by_everybody(tmp_path: Path) -> None:
    host = Host(root=tmp_path)
    state_file.write_state(host, full_state())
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
def test_a_state_that_cannot_be_read_says_what_to_do(
    tmp_path: Path, content: str | None, advice: str
) -> None:
    if content is not None:
        write(tmp_path, "/run/trialboot/state.json", content)
    with pytest.raises(HostError) as error:
        state_file.read_state(Host(root=tmp_path))
    assert str(error.value).startswith("/run/trialboot/state.json")
    assert str(error.value).endswith(advice)


# --- what waits for the fleet -------------------------------------------------------------------


def test_what_waits_for_the_fleet_is_not_what_boots() -> None:
    waiting = state(trial(Phase.ARMED, candidate=NEW), no_permission="worker-1 tries it first")
    assert waiting["meaning"] == "a change waits until the fleet lets this node try it"
    assert waiting["next"]["held_back"] == "worker-1 tries it first"
    assert waiting["next"]["boots_another"] is False
    free = state(trial(Phase.ARMED, candidate=NEW))
    assert (free["next"]["held_back"], free["next"]["boots_another"]) == ("", True)


# --- what waits for the contract -----------------------------------------------------------------

HELD = f"{STAYS}: 6.1-new waits for this node's contract {UNTIL}: w."


def test_login_says_until_when() -> None:
    found = state(WAITING)
    assert UNTIL in " ".join(" ".join(notice_lines(found)).replace("trialboot:", "").split())
    assert "cannot try" not in "\n".join(notice_lines(found))


def test_may_reboot_says_until_when_and_that_nothing_is_to_do() -> None:
    held_back = state(WAITING)["next"]["held_back"]
    assert screens.reboot_lines(state(WAITING, against_reboot=(held_back,))) == [
        "no: a reboot is safe, but tries no change",
        f"  {HELD}",
        "to do: nothing («trialboot next»)",
    ]
