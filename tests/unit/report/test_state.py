"""What people read, line by line, and the keys that tools rely on.

Whole screens of each phase are in tests/unit/screens.
"""

import json
from dataclasses import replace
from pathlib import Path
from typing import Any, Final

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from tests.fakes.folder import write
from tests.unit.core.verify.samples import boot_set
from trialboot import __version__
from trialboot.core.errors import HostError
from trialboot.core.facts import BootId, EntryId, Unknown
from trialboot.core.fleet import board as fleet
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
    read_as,
    shown,
)
from trialboot.host.door import Host
from trialboot.report import screens, statefile, story
from trialboot.report import state as report
from trialboot.report.notice import notice_lines
from trialboot.writers.store import Delivered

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


DANGER, LOOK, KNOW = (
    "danger: what this host uses will not be there, or something else boots:",
    "look at: what this host uses will be another one:",
    "to know: nothing that this host is known to use:",
)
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


# --- status -------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("other", "line"),
    [
        (
            {"waiting": True},
            "cluster: the API server does not have the state of this boot yet",
        ),
        (
            {"waiting": True, "delivered": Delivered(desired=WISH, cordoned=True, foreign=False)},
            "cluster: is to uncordon this node; the API server has not accepted it yet",
        ),
        (
            {
                "delivered": Delivered(desired=WISH, cordoned=True, foreign=True, whose=WHOSE),
                "node_seen_at": "2026-12-22T12:05:10Z",
            },
            f"cluster: {WHOSE} (seen 12-22 12:05Z)",
        ),
        (
            {"delivered": Delivered(desired=WISH, cordoned=True, foreign=True)},
            "cluster: cordoned by somebody else; left alone",
        ),
        (
            {"delivered": Delivered(desired=WISH, cordoned=False, foreign=False)},
            "cluster: not cordoned",
        ),
    ],
)
def test_status_tells_how_the_cluster_stands(other: dict[str, Any], line: str) -> None:
    assert screens.status_lines(state(trial(Phase.STEADY), **other))[-1] == line


def test_a_sound_verdict_from_before_the_arming_earns_no_known_good() -> None:
    lines = screens.status_lines(state(trial(Phase.STEADY, known_good=None, pinned=False)))
    assert "known-good: none yet; what runs earns it with the next sound verdict" in lines


def test_a_boot_that_cannot_be_identified_earns_no_known_good() -> None:
    """An initrd that was rebuilt since this boot leaves it open what runs."""
    unknown = replace(trial(Phase.STEADY, known_good=None, pinned=False), running=None)
    assert (
        "known-good: none yet; the next boot can earn it, because what runs now is not known"
        in screens.status_lines(state(unknown))
    )


def test_a_worse_network_is_repaired_before_a_change_is_tried() -> None:
    judged = Verdict(outcome=Outcome.WORSE, reasons=("testcni.service is inactive",))
    found = state(trial(Phase.ARMED, judged=judged))
    assert screens.status_lines(found)[-1] == (
        "to do: repair this node's network before the reboot, or the change may be blamed for it"
    )


def test_a_disarmed_host_says_that_its_loader_is_still_being_given_back() -> None:
    why = "the boot loader is not set as decided yet"
    found = state(trial(Phase.ARMED), mode="observe", against_reboot=(why,))
    lines = screens.status_lines(found)
    assert lines[0] == "armed: the boot loader is being given back to this host"
    assert lines[-1] == f"to do: no reboot yet: {why}"


def test_status_does_not_send_to_itself() -> None:
    found = state(trial(Phase.STEADY), trouble=("vault: the disk is full",))
    assert screens.status_lines(found)[-1] == "trouble: vault: the disk is full"
    assert story.why_lines(found)[-1] == "to do: «trialboot status» says what went wrong"


def test_a_known_good_that_is_not_pinned_is_said_to_be_so() -> None:
    lines = screens.status_lines(state(trial(Phase.STEADY, pinned=False)))
    assert f"known-good: {GOOD_SHOWN}, not pinned" in lines


# --- next ---------------------------------------------------------------------------------------


def test_next_before_the_first_snapshot() -> None:
    assert screens.next_lines(state(Trial(), outlook=None)) == [
        "What the next boot changes is not known yet: trialbootd has not looked."
    ]


def test_nothing_is_held_back_where_no_known_good_is_pinned() -> None:
    found = state(trial(Phase.STEADY, refused=REFUSED, pinned=False))
    assert screens.next_lines(found)[:2] == [
        SENTENCE,
        "A pre-check failed, and nothing holds it back here:",
    ]
    assert notice_lines(found)[1] == (
        "trialboot: A pre-check failed, and nothing holds it back here: ice is missing"
    )


@pytest.mark.parametrize(
    ("pinned", "told"),
    [
        (False, "Observe mode: nothing is pinned and no boot is a trial (trialboot arm)."),
        (True, "Observe mode, but the boot loader is not given back yet (trialboot status)."),
    ],
)
def test_next_in_observe_mode_says_whether_anything_is_pinned(*, pinned: bool, told: str) -> None:
    found = state(trial(Phase.STEADY, pinned=pinned), mode="observe")
    assert told in screens.next_lines(found)


def test_what_is_tried_once_more_says_everywhere_that_it_has_failed_here_before() -> None:
    made = trial(Phase.ARMED, candidate=NEW, forgiven=condemned())
    told = "It has failed here before: verdict worse: eBPF a is missing."
    found = state(made)
    assert f"  {told}" in screens.status_lines(found)
    assert told in screens.next_lines(found)
    assert any("has failed here before" in line for line in notice_lines(found))
    assert state(replace(made, forgiven=()))["failed_before"] == ""


def test_a_known_good_that_is_not_in_the_vault_yet_is_not_said_to_be_pinned() -> None:
    assert state(trial(Phase.STEADY), being_kept=True)["pinned"] is False


def test_a_trial_that_the_host_does_not_want_any_more_is_left_by_the_next_boot() -> None:
    calm = outlook(changes=(), sentence="The next boot changes nothing.", wanted=GOOD)
    found = state(trial(Phase.TRIAL, running=NEW, candidate=NEW), outlook=calm)
    assert screens.next_lines(found) == [
        f"The next boot goes back to the known-good {GOOD_SHOWN}."
    ]
    assert found["next"]["boots_another"] is True


@pytest.mark.parametrize(
    ("subject", "after", "words"),
    [
        ("one-shot", "«Debian 12»", "loads «Debian 12» once: somebody has set a one-shot."),
        ("UEFI BootNext", "Windows", "is that of Windows: UEFI starts it once, not this loader."),
        ("kexec", "a kernel is staged", "may be that of a kernel that is staged for kexec."),
    ],
)
def test_what_boots_before_the_known_good_is_told_instead(
    subject: str, after: str, words: str
) -> None:
    rows = (
        change(Area.LOADER, subject, "none", after, Risk.DANGER),
        change(Area.KERNEL, "release", "6.1-good", "6.1-new"),
    )
    sentence = f"{SENTENCE.rstrip('.')}; but {after} boots once before that."
    seen = outlook(*rows, sentence=sentence)
    found = state(trial(Phase.RECOVERED, condemned=condemned()), outlook=seen)
    assert screens.next_lines(found) == [
        f"The next boot {words}",
        "Held back is a boot set that switches the kernel 6.1-good → 6.1-new.",
        "What happened, and what to do: «trialboot why»",
        LOOK,
        "  kernel: release: 6.1-good → 6.1-new",
    ]
    assert f"next boot: {words}" in screens.status_lines(found)


def test_a_broken_loader_is_told_although_what_is_held_back_runs_already() -> None:
    row = change(Area.LOADER, "grubx64.efi", "whole", "cut short", Risk.DANGER)
    seen = outlook(row, sentence="The next boot changes nothing; but grubx64.efi is cut short.")
    found = state(trial(Phase.RECOVERED, running=NEW, condemned=condemned()), outlook=seen)
    assert screens.next_lines(found)[1] == (
        "What runs now is a boot set that changes nothing; but grubx64.efi is cut short."
    )


def test_next_lists_the_changes_by_risk_with_what_makes_them_dangerous() -> None:
    rows = [
        change(Area.MODULES, "ice", "loaded", "missing", Risk.DANGER, "drives eth0"),
        change(Area.COMMAND_LINE, "command line", "ro", "rw"),
        change(Area.FIRMWARE, "x.bin", "absent", "new", Risk.NOTICE),
    ]
    assert screens.next_lines(state(trial(Phase.STEADY), outlook=outlook(*rows)))[1:] == [
        DANGER,
        "  modules: ice: loaded → missing (drives eth0)",
        LOOK,
        "  command line: command line: ro → rw",
        KNOW,
        "  firmware: x.bin: absent → new",
    ]


@pytest.mark.parametrize(
    ("alias", "told"),
    [
        ("pci:v00008086d00001592sv00008086sd00000002bc02sc00i00", "PCI 8086:1592"),
        ("usb:v1D6Bp0002d0606dc09dsc00dp01ic09isc00ip00in00", "USB 1d6b:0002"),
        ("acpi:PNP0A08:PNP0A03:", "acpi:PNP0A08:PNP0A03:"),
    ],
)
def test_next_names_devices_as_lspci_does(alias: str, told: str) -> None:
    seen = outlook(change(Area.DRIVERS, alias, "ice", "no driver"))
    lines = screens.next_lines(state(trial(Phase.STEADY), outlook=seen))
    assert lines[-1] == f"  drivers: {told}: ice → no driver"


def test_next_shows_ten_of_many_and_says_where_the_others_are() -> None:
    rows = [change(Area.FIRMWARE, f"file-{n:02}", "a", "b") for n in range(13)]
    lines = screens.next_lines(state(trial(Phase.STEADY), outlook=outlook(*rows)))
    assert lines[1:4] == [LOOK, "  firmware: file-00: a → b", "  firmware: file-01: a → b"]
    assert lines[-1] == "  … and 3 more: trialboot next --json"
    assert len(lines) == 13


def test_next_says_what_is_not_known_and_what_others_say() -> None:
    seen = outlook(
        changes=Unknown("no menu"),
        sentence="It is not known.",
        running=Unknown("no entry"),
        wanted=Unknown("no menu"),
        not_seen=("drivers: no libkmod",),
        evidence=("/run/reboot-required is there: linux-base",),
    )
    assert screens.next_lines(state(trial(Phase.STEADY), outlook=seen)) == [
        f"{STAYS}: what this host itself would boot is not known.",
        "not known:",
        "  no entry",
        "  no menu",
        "  drivers: no libkmod",
        "others say:",
        "  /run/reboot-required is there: linux-base",
    ]


def test_next_of_what_this_host_cannot_try_offers_no_permission() -> None:
    hindered = replace(REFUSED, objections=(), obstacles=("no one-shot reaches it",))
    found = state(trial(Phase.STEADY, refused=hindered))
    assert screens.next_lines(found)[:4] == [
        f"The next boot stays on the known-good {GOOD_SHOWN}: this host cannot try 6.1-new.",
        "Held back is a boot set that switches the kernel 6.1-good → 6.1-new.",
        "It is not tried, because this host cannot try it:",
        "  no one-shot reaches it",
    ]
    assert "trialboot: It is not tried: no one-shot reaches it" in notice_lines(found)
    both = state(trial(Phase.STEADY, refused=replace(hindered, objections=("ice is missing",))))
    assert screens.next_lines(both)[4:6] == [
        "It is not tried, because a pre-check failed:",
        "  ice is missing",
    ]
    assert not any("allow" in line for line in screens.next_lines(both))


def test_next_says_loudly_that_the_known_good_is_damaged() -> None:
    seen = outlook(damage=("/lib/modules/6.1-good is gone",))
    steady = screens.next_lines(state(trial(Phase.STEADY), outlook=seen))
    assert steady[0] == (
        f"The next boot is to load the known-good {GOOD_SHOWN}, but /lib/modules/6.1-good is gone."
    )
    armed = screens.next_lines(state(trial(Phase.ARMED, candidate=NEW), outlook=seen))
    assert "The known-good is not whole: /lib/modules/6.1-good is gone." in armed


def test_a_verdict_that_is_being_renewed_is_told_as_such() -> None:
    judged = trial(Phase.STEADY, judged=PROVEN)
    assert "verdict: sound" in screens.status_lines(state(judged))
    renewed = "verdict: sound; a new one is pending"
    assert renewed in screens.status_lines(state(judged, verifying=True))
    first = screens.status_lines(state(trial(Phase.STEADY), verifying=True))
    assert "verdict: none on this boot yet" in first


# --- may it be rebooted, and what everybody should know -----------------------------------------


def test_nothing_to_tell_is_no_notice() -> None:
    calm = outlook(changes=())
    assert notice_lines(state(trial(Phase.STEADY), outlook=calm)) == []
    assert notice_lines(state(trial(Phase.STEADY), outlook=None)) == []


def test_before_a_trial_it_is_told_what_would_not_be_undone() -> None:
    armed = state(trial(Phase.ARMED), outlook=outlook(protection=Protection(level=Level.FULL)))
    assert screens.reboot_lines(armed) == ["yes: nothing speaks against a reboot"]
    assert not any("Protection" in line for line in screens.next_lines(armed))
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


# --- why ----------------------------------------------------------------------------------------


def test_why_without_a_trial() -> None:
    assert story.why_lines(state(Trial())) == ["No trial has run on this host yet."]


def test_a_trial_that_cannot_be_armed_yet_is_not_called_the_next_boot() -> None:
    stuck = state(
        trial(Phase.ARMED), unfinished=True, against_reboot=("the boot loader is not set",)
    )
    assert screens.status_lines(stuck)[0] == (
        "armed: a trial is being armed; the boot loader is not set yet"
    )
    assert story.why_lines(stuck)[-1] == "to do: no reboot yet: the boot loader is not set"


def test_why_says_how_long_the_node_was_away_and_who_keeps_it_cordoned() -> None:
    made = trial(Phase.STEADY, story=told("blessed"))
    free = Delivered(desired=WISH, cordoned=False, foreign=False)
    kept = replace(free, cordoned=True, foreign=True, whose=WHOSE)
    away = "  out of service for 2:30 minutes, from the order to reboot to the uncordon"
    assert story.why_lines(state(made, away=150.0, delivered=free))[-2] == away
    assert story.why_lines(state(made, delivered=kept))[-2] == f"  the node is {WHOSE}"


def test_why_of_a_long_story_tells_its_end() -> None:
    made = trial(Phase.ARMED, story=told(*(f"moment {n}" for n in range(20))))
    assert story.why_lines(state(made))[-2] == "01-01 00:00Z  moment 19"


@settings(
    max_examples=60, suppress_health_check=[HealthCheck.too_slow, HealthCheck.data_too_large]
)
@given(st.from_type(Trial))
def test_why_never_takes_more_than_ten_lines(made: Trial) -> None:
    assert 1 <= len(story.why_lines(state(made, outlook=None))) <= 10


@settings(
    max_examples=60, suppress_health_check=[HealthCheck.too_slow, HealthCheck.data_too_large]
)
@given(st.from_type(Trial), st.from_type(Outlook), st.sampled_from(["observe", "armed"]))
def test_whatever_is_known_can_be_told(made: Trial, seen: Outlook, mode: str) -> None:
    found = state(made, outlook=seen, mode=mode)
    assert f"{read_as(made.phase)}: " in screens.status_lines(found)[0]
    first = screens.next_lines(found)[0]
    assert first == seen.sentence or made.pinned or made.report_only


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
    statefile.write_state(host, full_state())
    assert statefile.read_state(host) == full_state()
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
        statefile.read_state(Host(root=tmp_path))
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


def test_a_change_of_the_same_kernel_is_told_from_the_known_good() -> None:
    rebuilt = replace(NEW, boot_set=replace(NEW.boot_set, release=GOOD.boot_set.release))
    waiting = state(
        trial(Phase.ARMED, candidate=rebuilt),
        outlook=outlook(wanted=rebuilt),
        no_permission="worker-1 tries it first.",
    )
    assert screens.next_lines(waiting)[0] == (
        f"{STAYS}, and the changed boot set waits: worker-1 tries it first."
    )


@pytest.mark.parametrize(
    ("answer", "words"),
    [
        (fleet.Answer.WAIT, "nothing: a later reboot tries it"),
        (fleet.Answer.FAILED, "update or remove what failed"),
        (fleet.Answer.AWAY, "«trialboot doctor» says why"),
    ],
)
def test_who_waits_for_the_fleet_is_told_what_to_do(answer: fleet.Answer, words: str) -> None:
    permission = fleet.Permission(answer=answer, why="w")
    asked = fleet.Asked(at=AT, permission=permission, fingerprint=NEW.boot_set.fingerprint)
    waiting = state(trial(Phase.ARMED, candidate=NEW), no_permission="w", asked=asked)
    assert screens.status_lines(waiting)[-1].startswith(f"to do: {words}")


# --- what waits for the contract -----------------------------------------------------------------

UNTIL = "until 12:05 UTC at least"
WAITING = trial(
    Phase.STEADY,
    refused=replace(
        REFUSED, objections=(), obstacles=(f"{WAITS_FOR_CONTRACT} {UNTIL}: w",), at=AT
    ),
)
HELD = f"{STAYS}: 6.1-new waits for this node's contract {UNTIL}: w."


def test_next_and_login_say_until_when() -> None:
    found = state(WAITING)
    assert screens.next_lines(found)[0] == HELD
    assert UNTIL in " ".join(" ".join(notice_lines(found)).replace("trialboot:", "").split())
    assert "cannot try" not in "\n".join([*screens.next_lines(found), *notice_lines(found)])


def test_may_reboot_says_until_when_and_that_nothing_is_to_do() -> None:
    held_back = state(WAITING)["next"]["held_back"]
    assert screens.reboot_lines(state(WAITING, against_reboot=(held_back,))) == [
        "no: a reboot is safe, but tries no change",
        f"  {HELD}",
        "to do: nothing; the change is tried once there is a contract",
    ]
