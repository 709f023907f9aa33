"""From notes to transactions: one run is one, nothing is lost, and at most one is open."""

import json
from dataclasses import replace
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, initialize, invariant, precondition, rule

from trialboot.core.basic_host_facts import BootId, Package, Unknown
from trialboot.core.migrations.package_sources import add_missing_sources
from trialboot.core.moment import Moment
from trialboot.core.packages.hook_note import NOBODY, HookNote, PackageManagerProcess
from trialboot.core.packages.package_changes import PackageChange, group_by_source
from trialboot.core.packages.package_run_journal import (
    KEPT,
    MAX_TEXT,
    QUIET,
    ROWS,
    SILENT,
    apply_notes_to_package_journal,
    list_pids_to_check_for_exit,
    merge_database_diff_into_journal,
)
from trialboot.core.packages.transaction import (
    NO_REPORT,
    WHOLE,
    AptHistoryRecord,
    HalfInstalledPackage,
    Journal,
    PackageDatabaseState,
    PackageRunState,
    Transaction,
    count_changed_packages,
    describe_transaction,
    find_open_transaction,
)
from trialboot.core.record_codec import parse_record, to_json_value

BOOT = BootId("11111111-aaaa")
OLDER = BootId("00000000-bbbb")
ALIVE = frozenset({100, 200})

NOW = Moment(boot=BOOT, uptime=900.0, at="2026-11-25T13:00:00Z")
BEGUN = "2026-11-25T12:00:00Z"
PLAN = "linux-image-6.1 1 amd64 same < 2 amd64 same /var/cache/l.deb"
LEFT_OVER = "old 1 amd64 same < 1 amd64 same **CONFIGURE**"


def chain(pid: int, name: str) -> tuple[PackageManagerProcess, ...]:
    """Give the ancestors of a hook as apt has them: a shell, a fork, itself, and who called it."""
    return tuple(
        PackageManagerProcess(pid=each, name=called)
        for each, called in ((pid + 2, "sh"), (pid + 1, name), (pid, name), (7, "bash"))
    )


def note(event: str, at: float, pid: int = 100, name: str = "apt-get", **more: Any) -> HookNote:
    return HookNote(
        **{
            "event": event,
            "boot": BOOT,
            "whole": True,
            "at": at,
            "pid": pid + 3,
            "time": BEGUN,
            "chain": chain(pid, name),
            **more,
        }
    )


def taken(
    *notes: HookNote,
    journal: Journal = (),
    uptime: float = 0.0,
    alive: frozenset[int] = ALIVE,
    locked: bool = False,
) -> Journal:
    return apply_notes_to_package_journal(
        journal, notes, boot=BOOT, uptime=uptime, alive=alive, locked=locked
    )


def settled(
    journal: Journal,
    changes: tuple[PackageChange, ...] | Unknown = (),
    condition: PackageDatabaseState = WHOLE,
    alive: frozenset[int] = frozenset(),
    *,
    locked: bool = False,
) -> Journal:
    return merge_database_diff_into_journal(
        journal, condition, changes, now=NOW, alive=alive, locked=locked
    )


def change(name: str, before: str = "1", after: str = "2") -> PackageChange:
    return PackageChange(name=name, architecture="amd64", before=before, after=after)


def states(journal: Journal) -> list[str]:
    return [f"{each.state}/{each.cycles}" for each in journal]


RUN = (note("begin", 10, packages=(PLAN, LEFT_OVER, "")), note("end", 20, pid=100))


# --- stories of notes ---------------------------------------------------------------------------


def test_begin_note_opens_transaction_and_end_note_closes_it() -> None:
    first, end = RUN
    opened = taken(first)
    assert find_open_transaction(opened) == opened[0]
    assert opened[0] == Transaction(
        key="11111111-10.00-100-1",
        manager="apt",
        boot=BOOT,
        leader=PackageManagerProcess(pid=100, name="apt-get"),
        opened_at=10,
        time=BEGUN,
        planned=("linux-image-6.1",),
        frontend=True,
        heard=(10, 103),
    )
    (closed,) = taken(end, journal=opened)
    assert find_open_transaction((closed,)) is None
    assert (closed.state, closed.closed_at, closed.key) == (
        PackageRunState.CLOSED,
        20,
        opened[0].key,
    )


STORIES: dict[str, tuple[tuple[HookNote, ...], list[str]]] = {
    "a run": (RUN, ["closed/1"]),
    "two runs of two processes": (
        (*RUN, note("begin", 21, 200), note("end", 22, 200)),
        ["closed/1", "closed/1"],
    ),
    "a run in 22 cycles is one transaction": (
        tuple(note(("begin", "end")[n % 2], 10 + n, name="unattended-upgr") for n in range(44)),
        ["closed/22"],
    ),
    "cycles lie apart at most as long as is quiet": (
        (*RUN, note("begin", 20 + QUIET), note("end", 90)),
        ["closed/2"],
    ),
    "later it is another transaction": (
        (*RUN, note("begin", 21 + QUIET), note("end", 90)),
        ["closed/1", "closed/1"],
    ),
    "the last cycle is still open": ((*RUN, note("begin", 30)), ["open/2"]),
    "an aborted step among many": (
        (*RUN, note("begin", 30), note("begin", 40), note("end", 41)),
        ["closed/3"],
    ),
    "an aborted beginning is superseded by the next": (
        (note("begin", 5), *RUN),
        ["superseded/1", "closed/1"],
    ),
    "another begins though the first lives": (
        (note("begin", 5, 200, "packagekitd"), *RUN),
        ["superseded/1", "closed/1"],
    ),
    "another begins for the first is dead": (
        (note("begin", 5, 300), *RUN),
        ["interrupted/1", "closed/1"],
    ),
    "dead, and nobody after it": ((note("begin", 5, 300),), ["interrupted/1"]),
    "an end that comes late still ends what was given up": (
        (note("begin", 5, 200, "packagekitd"), *RUN, note("end", 25, 200, "packagekitd")),
        ["closed/1", "closed/1"],
    ),
    "an end alone": ((RUN[1],), ["closed/1"]),
    "a second end soon after": ((*RUN, note("end", 25)), ["closed/1"]),
    "a second end much later": ((*RUN, note("end", 25 + QUIET)), ["closed/1", "closed/1"]),
    "a run that goes on after another began": (
        (*RUN, note("begin", 21, 200), note("begin", 22), note("end", 23)),
        ["closed/1", "superseded/1", "closed/1"],
    ),
    "another goes on, of which only an end was told, though the first lives": (
        (note("begin", 5, 200, "packagekitd"), note("end", 10), note("begin", 11)),
        ["superseded/1", "open/2"],
    ),
    "power loss in the middle": (
        (note("begin", 500, boot=OLDER), *RUN),
        ["interrupted/1", "closed/1"],
    ),
    "power loss, and nothing after it": ((note("begin", 500, boot=OLDER),), ["interrupted/1"]),
    "kernel hooks and triggers are in the middle": (
        (
            RUN[0],
            note("dpkg-end", 12, action="kernel:postinst.d/zzz-trialboot:6.1"),
            note("dpkg-end", 13, action="trigger"),
        ),
        ["open/1"],
    ),
    "aptitude's runs of dpkg take themselves for bare ones": (
        tuple(
            note(event, 10 + n, name="aptitude")
            for n, event in enumerate(
                ("begin", "dpkg-begin", "dpkg-end", "dpkg-begin", "dpkg-end", "end")
            )
        ),
        ["closed/1"],
    ),
    "aptitude is killed between two of them": (
        tuple(
            note(event, 10 + n, 300, "aptitude")
            for n, event in enumerate(("begin", "dpkg-begin", "dpkg-end"))
        ),
        ["interrupted/1"],
    ),
    "unattended-upgrades call each hook twice": (
        tuple(
            note(event, 10 + n, packages=(f"p{n // 4} 1 2",))
            for n, event in enumerate(("begin", "begin", "end", "end") * 3)
        ),
        ["closed/3"],
    ),
    "the same plan again, much later": (
        (replace(RUN[0], at=5), replace(RUN[0], at=6 + QUIET)),
        ["superseded/1", "open/1"],
    ),
    "a program that runs dpkg again and again": (
        tuple(
            note(event, 10 + n, name="nala")
            for n, event in enumerate(("dpkg-begin", "dpkg-end") * 3)
        ),
        ["closed/3"],
    ),
    "dpkg after a frontend's end": (
        (*RUN, note("dpkg-begin", 21), note("dpkg-end", 22)),
        ["closed/2"],
    ),
    "bare dpkg": (
        (note("dpkg-begin", 1, name="dpkg"), note("dpkg-end", 2, name="dpkg")),
        ["closed/1"],
    ),
    "an initrd that was built by hand is no transaction": (
        (note("dpkg-end", 12, action="kernel:post-update.d/zzz-trialboot:6.1"),),
        [],
    ),
    "a torn note only wakes": ((note("begin", 1, whole=False),), []),
    "an event of another time": ((note("pause", 1),), []),
    "hooks that could not tell who they are": (
        (replace(note("begin", 0, chain=()), pid=0), replace(note("end", 0, chain=()), pid=0)),
        ["closed/1"],
    ),
    "one that nobody leads is never called dead": ((note("begin", 1, chain=()),), ["open/1"]),
}


@pytest.mark.parametrize(("notes", "ends"), STORIES.values(), ids=STORIES)
def test_hook_notes_are_grouped_into_transactions_idempotently(
    notes: tuple[HookNote, ...], ends: list[str]
) -> None:
    at_once = taken(*notes)
    assert states(at_once) == ends
    known = tuple(each for each in notes if each.pid)
    assert taken(*known, journal=at_once) == at_once, "the same notes are folded twice"


@pytest.mark.parametrize(
    ("notes", "why"),
    [
        ((note("begin", 5, 300),), "apt-get (process 300) is gone and never reported its end"),
        ((note("begin", 5, boot=OLDER),), "power loss or reset"),
        ((note("begin", 5), RUN[0]), "it was stopped before it began to change anything, and"),
        (
            (note("begin", 5), note("begin", 6, 200, "dpkg")),
            "dpkg began before it reported its end",
        ),
        ((RUN[1],), "its start was not reported"),
        (RUN, ""),
    ],
)
def test_abnormal_transaction_end_records_reason(notes: tuple[HookNote, ...], why: str) -> None:
    assert taken(*notes)[0].why.startswith(why)
    assert bool(taken(*notes)[0].why) is bool(why)


def test_planned_packages_of_repeated_begin_notes_are_merged() -> None:
    (one,) = taken(*RUN, note("begin", 21, packages=("b 1", PLAN, "b 2")))
    assert one.planned == ("linux-image-6.1", "b")


def test_leader_processes_of_open_runs_and_new_notes_are_checked_for_liveness() -> None:
    journal = taken(note("begin", 5))
    fresh = (note("begin", 7, 200), note("end", 9, 200), note("begin", 9, whole=False, pid=300))
    assert list_pids_to_check_for_exit(journal) == ((100, 5),)
    assert list_pids_to_check_for_exit(journal, fresh) == ((100, 5), (200, 9))
    assert list_pids_to_check_for_exit(taken(note("begin", 1, chain=()))) == ()
    assert list_pids_to_check_for_exit(taken(*RUN)) == ()


# --- what the package database tells ------------------------------------------------------------


def test_changes_in_package_database_are_attributed_to_last_package_run() -> None:
    (one,) = settled(taken(*RUN), (change("a"),))
    assert (one.state, one.changes, one.settled, one.why) == (
        PackageRunState.CLOSED,
        (change("a"),),
        True,
        "",
    )


def test_later_changes_by_same_package_run_are_merged_into_its_transaction() -> None:
    journal = settled(taken(*RUN), (change("a"), change("b")))
    journal = taken(note("begin", 30), note("end", 40), journal=journal)
    assert not journal[0].settled
    (one,) = settled(journal, (change("b", "2", "1"), change("c")))
    assert one.changes == (change("a"), change("c"))


def test_change_without_hook_note_gets_separate_transaction() -> None:
    journal = settled(settled(taken(*RUN)), (change("a"),))
    assert states(journal) == ["closed/1", "closed/1"]
    assert journal[1] == Transaction(
        key="11111111-900.00-0-1",
        manager=NO_REPORT,
        boot=BOOT,
        leader=NOBODY,
        opened_at=900,
        closed_at=900,
        time=NOW.at,
        state=PackageRunState.CLOSED,
        changes=(change("a"),),
        settled=True,
    )
    (alone,) = settled((), (change("a"),))
    assert alone == journal[1]


@pytest.mark.parametrize("changes", [(), Unknown("no list")])
@pytest.mark.parametrize("journal", [(), settled(taken(*RUN))])
def test_package_journal_is_unchanged_if_database_shows_no_new_changes(
    journal: Journal, changes: tuple[PackageChange, ...] | Unknown
) -> None:
    assert settled(journal, changes) == journal


def test_simultaneous_transactions_get_distinct_keys() -> None:
    journal = settled(settled((), (change("a"),)), (change("b"),))
    assert [each.key for each in journal] == ["11111111-900.00-0-1", "11111111-900.00-0-2"]


def test_transaction_with_unknown_changes_stays_unknown_after_more_changes() -> None:
    (one,) = settled(taken(*RUN), Unknown("no list of before"))
    assert one.changes == Unknown("no list of before")
    (again,) = settled(taken(note("begin", 21), note("end", 22), journal=(one,)), (change("a"),))
    assert again.changes == Unknown("no list of before")
    alone = settled((one,), (change("a"),))
    assert [each.changes for each in alone] == [Unknown("no list of before"), (change("a"),)]


def test_change_already_merged_into_transaction_is_not_recorded_again() -> None:
    journal = settled(taken(note("begin", 5)), (change("a"), change("b")), locked=True)
    rest = (change("a", "2", "3"), change("b", "2", ""))
    once = settled(taken(note("end", 9), journal=journal), rest)
    assert once[0].changes == (change("a", "1", "3"), change("b", "1", ""))
    assert len(settled(once, (change("a", "2", "3"),))) == 1
    assert len(settled(once, (change("b", "1", ""),))) == 1
    assert len(settled(once, (change("c", "1", ""),))) == 2


def test_package_run_stays_open_only_while_its_leader_process_is_alive() -> None:
    (one,) = settled(taken(note("begin", 400)), (change("a"),), alive=ALIVE)
    assert (one.state, one.changes, one.settled) == (PackageRunState.OPEN, (change("a"),), False)
    (dead,) = settled((one,), (change("b"),))
    assert (dead.state, dead.changes) == (PackageRunState.INTERRUPTED, (change("a"), change("b")))


LONG_AGO = NOW.uptime - SILENT - 1
OVER: dict[str, tuple[HookNote, bool, str]] = {
    "its leader was killed, and its dpkg goes on": (note("begin", 899, 300), True, ""),
    "its leader was killed, and so was its dpkg": (
        note("begin", 899, 300),
        False,
        "apt-get (process 300) is gone and never reported its end",
    ),
    "nobody leads it, and a note was heard lately": (note("begin", 300, chain=()), False, ""),
    "nobody leads it, and it is silent": (
        note("begin", LONG_AGO, chain=()),
        False,
        "it never reported its end",
    ),
    "nobody leads it, and its dpkg is at work": (note("begin", LONG_AGO, chain=()), True, ""),
    "its leader stays, and it is silent": (
        note("begin", LONG_AGO, name="aptitude"),
        False,
        "it never reported its end",
    ),
    "its leader stays, and its dpkg is at work": (
        note("begin", LONG_AGO, name="aptitude"),
        True,
        "",
    ),
    "the power went, and another run is at work": (
        note("begin", LONG_AGO, boot=OLDER),
        True,
        "power loss or reset",
    ),
}


@pytest.mark.parametrize(("begin", "locked", "why"), OVER.values(), ids=OVER)
def test_dead_or_timed_out_run_is_interrupted_unless_dpkg_lock_is_held(
    begin: HookNote, *, locked: bool, why: str
) -> None:
    state = PackageRunState.INTERRUPTED if why else PackageRunState.OPEN
    (one,) = taken(begin, uptime=NOW.uptime, locked=locked)
    assert (one.state, one.why) == (state, why)
    (same,) = settled(taken(begin, locked=True), alive=ALIVE, locked=locked)
    assert (same.state, same.why) == (state, why)


@pytest.mark.parametrize(
    ("coming", "state"),
    [
        ((note("begin", 6, 200),), "open/1"),
        ((note("end", 6, 200), note("begin", 7, 200)), "open/2"),
    ],
    ids=["it begins", "it goes on, and its first beginning was not told"],
)
def test_lock_held_by_later_run_does_not_keep_dead_run_open(
    coming: tuple[HookNote, ...], state: str
) -> None:
    journal = taken(note("begin", 5, 300), *coming, locked=True)
    assert states(journal) == ["interrupted/1", state]


def test_timed_out_package_run_is_closed_when_its_end_note_arrives_late() -> None:
    silent = taken(note("begin", LONG_AGO), uptime=NOW.uptime)
    assert states(taken(note("end", NOW.uptime), journal=silent)) == ["closed/1"]


def history(**more: str) -> AptHistoryRecord:
    return AptHistoryRecord(**{"start": BEGUN, "end": "2026-11-25  12:01:00", **more})


INTERRUPTED = "dpkg was interrupted while updating its database"
POSTFIX = HalfInstalledPackage(name="postfix", architecture="amd64", state="half-configured")

CONDITIONS: dict[str, tuple[PackageDatabaseState, PackageRunState, str]] = {
    "whole": (PackageDatabaseState(history=history()), PackageRunState.CLOSED, ""),
    "a package half done": (
        PackageDatabaseState(half_done=(POSTFIX,), history=history()),
        PackageRunState.FAILED,
        "postfix is half-configured",
    ),
    "many packages half done": (
        PackageDatabaseState(half_done=(POSTFIX,) * 5),
        PackageRunState.FAILED,
        ", ".join(["postfix is half-configured"] * 3) + " and 2 more",
    ),
    "dpkg's records left in the middle": (
        PackageDatabaseState(updates=("0001",)),
        PackageRunState.FAILED,
        INTERRUPTED,
    ),
    "a package half done, and dpkg's records left in the middle": (
        PackageDatabaseState(half_done=(POSTFIX,), updates=("0001",), history=history(error="x")),
        PackageRunState.FAILED,
        f"postfix is half-configured; {INTERRUPTED}; apt says: x",
    ),
    "apt wrote down an error": (
        PackageDatabaseState(history=history(error="Sub-process dpkg exited unexpectedly")),
        PackageRunState.FAILED,
        "apt says: Sub-process dpkg exited unexpectedly",
    ),
    "apt wrote down a password": (
        PackageDatabaseState(history=history(error="cannot fetch http://me:word@a.test/")),
        PackageRunState.FAILED,
        "apt says: cannot fetch http://***@a.test/",
    ),
    "apt wrote down no end": (
        PackageDatabaseState(half_done=(POSTFIX,), history=history(end="")),
        PackageRunState.INTERRUPTED,
        "apt never logged its end",
    ),
    "an error of an earlier run": (
        PackageDatabaseState(history=history(start="2026-11-25T11:59:59Z", error="x")),
        PackageRunState.CLOSED,
        "",
    ),
    "a history that cannot be read": (
        PackageDatabaseState(history=Unknown("no")),
        PackageRunState.CLOSED,
        "",
    ),
    "a database that cannot be read": (
        PackageDatabaseState(half_done=Unknown("status: no"), updates=Unknown("updates: no")),
        PackageRunState.CLOSED,
        "whether it completed is not known: status: no; updates: no",
    ),
    "dnf says that it was not ended": (
        PackageDatabaseState(unfinished=("dnf: transaction 3 was not ended",)),
        PackageRunState.FAILED,
        "dnf: transaction 3 was not ended",
    ),
    "what dnf says is unknown, the rest broken": (
        PackageDatabaseState(unfinished=Unknown("history: no"), updates=("0001",)),
        PackageRunState.FAILED,
        INTERRUPTED,
    ),
    "one half unknown, the other broken": (
        PackageDatabaseState(half_done=Unknown("status: no"), updates=("0001",)),
        PackageRunState.FAILED,
        INTERRUPTED,
    ),
}


@pytest.mark.parametrize(("condition", "state", "why"), CONDITIONS.values(), ids=CONDITIONS)
def test_package_database_health_determines_final_transaction_state(
    condition: PackageDatabaseState, state: PackageRunState, why: str
) -> None:
    (one,) = settled(taken(*RUN), (), condition)
    assert (one.state, one.why) == (state, why)


def test_apt_history_is_ignored_for_direct_dpkg_run() -> None:
    run = (note("dpkg-begin", 1, name="dpkg"), note("dpkg-end", 2, name="dpkg"))
    (one,) = settled(taken(*run), (), PackageDatabaseState(history=history(error="apt's")))
    assert one.state is PackageRunState.CLOSED


@pytest.mark.parametrize("told", [{"user": "ann", "command": "mine"}, {}])
def test_user_and_command_from_apt_history_override_hook_note(told: dict[str, Any]) -> None:
    record = history(command="apt-get install x", user="ann (1000)")
    (one,) = settled(
        taken(note("begin", 1, **told), RUN[1]), (), PackageDatabaseState(history=record)
    )
    assert (one.command, one.user) == ("apt-get install x", "ann (1000)")
    (bare,) = settled(
        taken(note("begin", 1, **told), RUN[1]), (), PackageDatabaseState(history=history())
    )
    assert (bare.command, bare.user) == (told.get("command", ""), told.get("user", ""))


@pytest.mark.parametrize("first", [note("begin", 5, 300), note("begin", 5, boot=OLDER)])
def test_interrupted_run_stays_interrupted_despite_half_configured_package(
    first: HookNote,
) -> None:
    (one,) = settled(taken(first), (change("a"),), PackageDatabaseState(half_done=(POSTFIX,)))
    assert one.state is PackageRunState.INTERRUPTED
    assert one.changes == (change("a"),)


# --- what is held of them -----------------------------------------------------------------------


def many(number: int, first: str = "p") -> tuple[PackageChange, ...]:
    return tuple(change(f"{first}{n:05}") for n in range(number))


def rows(journal: Journal) -> int:
    return sum(
        len(each.planned) + (len(each.changes) if isinstance(each.changes, tuple) else 0)
        for each in journal
    )


def runs_of(sizes: list[int]) -> Journal:
    """Give a journal of runs, each with a plan and changes of this size, oldest first."""
    journal: Journal = ()
    for n, size in enumerate(sizes):
        plan = tuple(f"{each.name} 1 2" for each in many(size))
        at = 1000.0 * n
        run = (note("begin", at, n + 1, packages=plan), note("end", at + 1, n + 1))
        journal = settled(taken(*run, journal=journal), many(size, f"{n}-"))
    return journal


def test_older_transactions_drop_package_lists_but_keep_change_counts() -> None:
    journal = runs_of([300, 1, 0, 600, 300])
    assert [len(each.planned) for each in journal] == [0, 1, 0, 500, 300]
    assert [each.changed for each in journal] == [300, None, None, None, None]
    assert [count_changed_packages(each) for each in journal] == [300, 1, 0, 600, 300]
    assert describe_transaction(journal[0]) == "apt: 300 packages changed, closed"


def test_exceeding_row_limit_drops_plans_before_changes() -> None:
    journal = runs_of([1, 400, 400, 400])
    assert [len(each.planned) for each in journal] == [0, 0, 400, 400]
    assert [each.changed for each in journal] == [1, None, None, None]
    assert [count_changed_packages(each) for each in journal] == [1, 400, 400, 400]


def test_large_run_keeps_its_vital_packages_when_a_later_one_needs_room() -> None:
    journal = settled(taken(*RUN), (*many(ROWS), change("runc")))
    run = (note("begin", 500, 200), note("end", 501, 200))
    old, _ = settled(taken(*run, journal=journal), many(ROWS - 100, "q"))
    assert change("runc") in old.changes
    assert old.changed == ROWS + 1


@given(st.lists(st.integers(0, 3000), min_size=1, max_size=8))
@settings(deadline=None, max_examples=20)
def test_package_journal_is_capped_but_counts_of_changed_packages_stay_exact(
    sizes: list[int],
) -> None:
    journal = runs_of(sizes)
    assert rows(journal) <= ROWS
    assert [count_changed_packages(each) for each in journal] == sizes
    assert taken(journal=journal) == journal, "to bound it again changes nothing"


def test_a_full_journal_is_small_on_disk() -> None:
    journal: Journal = ()
    for n in range(KEPT + 5):
        plan = tuple(f"linux-image-and-a-long-name-{m} 1" for m in range(500))
        run = (note("begin", 99.0 * n, n + 1, packages=plan, command="x" * 60000),)
        journal = taken(*run, note("end", 99.0 * n + 1, n + 1), journal=journal)
        journal = settled(journal, many(500, f"{n}-a-name-of-some-length-"))
    assert [each.leader.pid for each in journal] == [*range(6, KEPT + 6)], "the newest"
    assert len(json.dumps(to_json_value(journal), indent=1)) < 2**20


def test_oversized_transaction_is_truncated_keeping_boot_packages() -> None:
    last = change("zfs-dkms")
    (one,) = settled(taken(*RUN), (*many(2999), last))
    assert isinstance(one.changes, tuple)
    assert len(one.changes) == ROWS - len(one.planned)
    assert one.changes == tuple(sorted(one.changes))
    assert last in one.changes
    assert count_changed_packages(one) == 3000


def test_truncated_change_list_is_not_recorded_twice() -> None:
    once = settled(taken(*RUN), many(3000))
    assert settled(once, many(3000)) == once
    assert len(settled(once, many(2999))) == 1, "it was in there"
    for other in (many(3000, "q"), many(1), (change("z"),)):
        assert len(settled(once, other)) == 2


def test_changes_after_truncation_are_added_to_count() -> None:
    journal = settled(taken(*RUN), many(3000))
    journal = taken(note("begin", 30), note("end", 40), journal=journal)
    (one,) = settled(journal, many(5, "a"))
    assert count_changed_packages(one) == 3005
    (lost,) = settled(taken(note("begin", 50), note("end", 60), journal=(one,)), Unknown("x"))
    assert (lost.changed, count_changed_packages(lost)) == (None, None)
    (still,) = settled(taken(note("begin", 70), note("end", 80), journal=(lost,)), many(1))
    assert still.changes == Unknown("x")


def test_trimming_old_transaction_does_not_turn_unknown_changes_into_empty_list() -> None:
    journal = settled(taken(*RUN), Unknown("no list"))
    run = (note("begin", 500, 200), note("end", 501, 200))
    old, _ = settled(taken(*run, journal=journal), many(ROWS))
    assert (old.planned, old.changes, count_changed_packages(old)) == (
        (),
        Unknown("no list"),
        None,
    )
    huge = tuple(f"p{n}" for n in range(ROWS + 1))
    (kept,) = taken(journal=(replace(old, planned=huge),))
    assert kept.planned == ()


def test_long_command_and_user_are_truncated() -> None:
    (one,) = taken(note("begin", 1, command="c" * 5000, user="u" * 5000))
    assert (len(one.command), len(one.user)) == (MAX_TEXT, MAX_TEXT)


# --- whatever comes -----------------------------------------------------------------------------


class Hosts(RuleBasedStateMachine):
    """A host on which managers begin, end, die and are cut off, and a daemon that looks."""

    def __init__(self) -> None:
        super().__init__()
        self.journal: Journal = ()
        self.spool: list[HookNote] = []
        self.folded: list[HookNote] = []
        self.runs: dict[int, str] = {}
        self.told = 0
        self.boot, self.boots, self.clock, self.next_pid = BOOT, 0, 0.0, 1000
        self.locked = False

    def take(self, journal: Journal, notes: list[HookNote]) -> Journal:
        alive = frozenset(self.runs)
        return apply_notes_to_package_journal(
            journal,
            notes,
            boot=self.boot,
            uptime=self.clock,
            alive=alive,
            locked=self.locked,
        )

    @rule(locked=st.booleans())
    def dpkg_locks_or_lets_go(self, locked: bool) -> None:
        self.locked = locked

    @initialize(pids=st.lists(st.integers(2, 9), min_size=1, max_size=3, unique=True))
    def managers_run(self, pids: list[int]) -> None:
        self.runs = {pid: ("apt-get", "dpkg", "own")[pid % 3] for pid in pids}

    @rule(seconds=st.sampled_from([0.5, 5.0, 500.0]))
    def time_passes(self, seconds: float) -> None:
        self.clock += seconds

    @precondition(lambda self: self.runs)
    @rule(data=st.data(), event=st.sampled_from(["begin", "end", "dpkg-begin", "dpkg-end"]))
    def a_hook_tells(self, data: st.DataObject, event: str) -> None:
        pid = data.draw(st.sampled_from(sorted(self.runs)))
        self.clock += 0.25
        self.next_pid += 1
        more = {
            "boot": self.boot,
            "whole": data.draw(st.sampled_from([True, True, True, False])),
            "packages": data.draw(st.sampled_from([(), ("a 1 2",), ("b 1 2",)])),
        }
        left = note(event, self.clock, pid, self.runs[pid], **more)
        self.spool.append(replace(left, pid=self.next_pid))

    @precondition(lambda self: self.runs)
    @rule(data=st.data())
    def a_manager_dies(self, data: st.DataObject) -> None:
        del self.runs[data.draw(st.sampled_from(sorted(self.runs)))]

    @rule(pid=st.integers(2, 9))
    def a_manager_starts(self, pid: int) -> None:
        self.runs.setdefault(pid, ("apt-get", "dpkg", "own")[pid % 3])

    @rule()
    def the_power_goes(self) -> None:
        self.boots += 1
        self.boot = BootId(f"{self.boots:08}-cccc")
        self.runs, self.clock = {}, 0.0

    @rule(crash=st.booleans())
    def the_daemon_takes_notes(self, crash: bool) -> None:
        before = {each.key for each in self.journal}
        once = self.take(self.journal, self.spool)
        assert self.take(once, self.spool) == once
        assert before <= {each.key for each in once}, "nothing is lost"
        heard = {(each.boot, each.heard) for each in once}
        for left in self.spool:
            if left.whole:
                assert any(
                    boot == left.boot and last >= (left.at, left.pid) for boot, last in heard
                )
        self.journal = once
        if not crash:
            self.folded, self.spool = [*self.folded, *self.spool], []

    @rule(names=st.sets(st.sampled_from("abc")), broken=st.booleans())
    def the_daemon_looks(self, names: set[str], broken: bool) -> None:
        self.told += 1
        versions = (str(self.told), str(self.told + 1))
        changes = tuple(change(name, *versions) for name in sorted(names))
        condition = PackageDatabaseState(updates=("0001",) if broken else ())
        now = Moment(boot=self.boot, uptime=self.clock, at=NOW.at)
        alive = frozenset(self.runs)
        known: dict[str, Any] = {"now": now, "alive": alive, "locked": self.locked}
        once = merge_database_diff_into_journal(self.journal, condition, changes, **known)
        if find_open_transaction(once) is None:
            assert merge_database_diff_into_journal(once, condition, changes, **known) == once
        assert len(self.journal) <= len(once) <= len(self.journal) + 1
        self.journal = once

    @invariant()
    def at_most_one_is_open(self) -> None:
        assert sum(each.state is PackageRunState.OPEN for each in self.journal) <= 1

    @invariant()
    def keys_are_unique(self) -> None:
        assert len({each.key for each in self.journal}) == len(self.journal)

    @invariant()
    def what_was_folded_changes_nothing_when_it_comes_again(self) -> None:
        now = self.take(self.journal, [])
        assert self.take(self.journal, self.folded) == now

    @invariant()
    def the_record_on_disk_is_the_same(self) -> None:
        assert parse_record(Journal, to_json_value(self.journal)) == self.journal


TestHosts = Hosts.TestCase
TestHosts.settings = settings(max_examples=30, stateful_step_count=40, deadline=None)


def past_run(time: str = BEGUN, **values: Any) -> Transaction:
    return Transaction(key=time, manager="apt", boot=BOOT, opened_at=0, time=time, **values)


@pytest.mark.parametrize(
    ("recorded", "installed", "named"),
    [
        ({}, {"source": "glibc"}, ("glibc", "2+b1")),
        ({}, {"source": "glibc", "source_version": "2"}, ("glibc", "2")),
        ({}, {"source_version": "2"}, ("libc6", "2")),
        ({}, {"source": "glibc", "source_version": "3", "version": "3+b1"}, ("glibc", "2+b1")),
        ({}, {}, None),
        ({}, {"source": "glibc", "architecture": "i386"}, None),
        ({"source": "eglibc"}, {"source": "glibc"}, None),
        ({"source_after": "2"}, {"source": "glibc"}, None),
    ],
)
def test_sources_that_0_8_0_did_not_record_come_from_the_package_list(recorded, installed, named):
    row = PackageChange(name="libc6", architecture="amd64", before="1", after="2+b1", **recorded)
    package = replace(Package(name="libc6", architecture="amd64", version="2+b1"), **installed)
    journal = (past_run(changes=Unknown("unread")), past_run(changes=(row,)))
    completed = add_missing_sources(journal, [package])
    found = completed and group_by_source(completed[1].changes)[0]
    assert (found and (found.name, found.after)) == named
    assert add_missing_sources(completed or journal, [package]) is None
