"""Tests the login notice, the lines of may-reboot, and the keys that tools rely on.

Whole screens of each phase are in tests/unit/screens.
"""

import json
from dataclasses import replace
from pathlib import Path
from typing import Any, Final

import pytest

from tests.fakes.folder import write
from tests.unit.core.verify.samples import boot_set
from trialboot import __version__
from trialboot.core.errors import HostError
from trialboot.core.facts import BootId, EntryId, Unknown
from trialboot.core.nextboot.change import Change
from trialboot.core.packages.transaction import State, Transaction
from trialboot.core.protection import Protection
from trialboot.core.trial.node import DesiredState
from trialboot.core.trial.outlook import Outlook
from trialboot.core.trial.values import Choice, Condemned, Moment, Refused, Trial
from trialboot.core.verify.verdict import Check, CheckAnswer, Verdict
from trialboot.core.words import (
    WAITS_FOR_CONTRACT,
    Area,
    Level,
    Outcome,
    Phase,
    Risk,
    shown,
)
from trialboot.host.door import Host
from trialboot.report import screens, state_file
from trialboot.report import state as report
from trialboot.report.notice import notice_lines

AT: Final = "2026-01-01T00:00:00Z"
GOOD, NEW = (
    Choice(entry=EntryId(f"entry-{name}"), boot_set=boot_set(name)) for name in ("good", "new")
)
GOOD_SHOWN: Final = f"{GOOD.boot_set.release} ({shown(GOOD.boot_set.fingerprint)})"
SENTENCE: Final = "The next boot switches the kernel 6.1-good → 6.1-new."
PROVEN: Final = Verdict(
    outcome=Outcome.SOUND,
    reasons=("all 2 checks passed",),
    checks=(
        Check(name="roles", answer=CheckAnswer.PASS),
        Check(name="pods", answer=CheckAnswer.NO_VERDICT),
    ),
    notes=("new link eth1",),
)
WORSE: Final = Verdict(outcome=Outcome.WORSE, reasons=("eBPF a is missing", "route b is gone"))
WHOSE: Final = "cordoned by kubectl-cordon; «kubectl uncordon node-a» ends that"
WISH: Final = DesiredState(
    cordoned=True, reason="R", message="m", condition="False", boot="b", at=AT
)


def outlook(*rows: Change, **other: Any) -> Outlook:
    parts: dict[str, Any] = {
        "taken_at": AT,
        "boot": BootId("boot-1"),
        "running": GOOD,
        "wanted": replace(NEW, summary=SENTENCE),
        "next_entry": EntryId("trialboot-known-good"),
        "once_pending": False,
        "changes": rows or (change(Area.KERNEL, "release", "6.1-good", "6.1-new"),),
        "sentence": SENTENCE,
        "protection": Protection(level=Level.PANIC_ONLY, reasons=("no watchdog",), notes=("n",)),
    }
    return Outlook(**{**parts, **other})


def change(  # noqa: PLR0917  the columns of a row have one order
    area: Area, subject: str, before: str, after: str, risk: Risk = Risk.CAUTION, why: str = ""
) -> Change:
    return Change(area=area, subject=subject, before=before, after=after, risk=risk, why=why)


REFUSED: Final = Refused(
    fingerprint=NEW.boot_set.fingerprint,
    release="6.1-new",
    objections=("ice is missing", "vxlan is missing"),
    at=AT,
)


def trial(phase: Phase, **other: Any) -> Trial:
    parts: dict[str, Any] = {
        "phase": phase,
        "known_good": GOOD.boot_set,
        "pinned": True,
        "boot": BootId("boot-1"),
        "running": GOOD,
        "story": told("armed: a new kernel"),
    }
    return Trial(**{**parts, **other})


def told(*texts: str) -> tuple[Moment, ...]:
    return tuple(Moment(at=AT, boot=BootId("boot-1"), text=text) for text in texts)


def condemned(*reasons: str) -> tuple[Condemned, ...]:
    print_of = NEW.boot_set.fingerprint
    why = "verdict worse: eBPF a is missing"
    return (Condemned(fingerprint=print_of, release="6.1-new", why=why, at=AT, reasons=reasons),)


def view(made: Trial, **other: Any) -> report.View:
    parts: dict[str, Any] = {
        "at": AT,
        "mode": "armed",
        "trial": made,
        "outlook": outlook(),
        "desires_cordon": False,
        "delivered": None,
        "waiting": False,
        "trouble": (),
        "counters": {"blessed": 1},
    }
    return report.View(**{**parts, **other})


def state(made: Trial, **other: Any) -> dict[str, Any]:
    """Give the state as a reader of the file has it."""
    found: dict[str, Any] = json.loads(json.dumps(report.state_of(view(made, **other))))
    return found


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


def full_state() -> dict[str, Any]:
    made = trial(
        Phase.RECOVERED,
        candidate=NEW,
        condemned=condemned("r"),
        judged=PROVEN,
        refused=REFUSED,
    )
    run = Transaction(key="k", manager="apt", boot="b", opened_at=1.0, state=State.CLOSED)
    return state(made, transactions=(run,))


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

UNTIL = "until 12:05 UTC at least"
WAITING = trial(
    Phase.STEADY,
    refused=replace(
        REFUSED, objections=(), obstacles=(f"{WAITS_FOR_CONTRACT} {UNTIL}: w",), at=AT
    ),
)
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
