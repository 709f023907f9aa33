"""Nodes in each state that an alert or the dashboard is about, with their metrics pages."""

import os
import shutil
import sys
from collections.abc import Mapping
from dataclasses import replace
from pathlib import Path
from typing import Any, Final

from prometheus_client.parser import text_string_to_metric_families

from tests.unit.core.checks.samples import boot_set
from tests.unit.core.trial.flat import flat_trial
from tests.unit.features.fleet.rules.samples import make_entry
from tests.unit.report.metrics_state import NEXT_BOOT, state
from tests.unit.report.states import AT
from trialboot.core import verdict as verdicts
from trialboot.core.basic_host_facts import BootId, BpfVerifierCost, EntryId, Unknown
from trialboot.core.packages.transaction import PackageRunState, Transaction
from trialboot.core.protection.protection_level import Protection
from trialboot.core.rollout.board import BoardUpdate, LastBoardAnswer, Permission
from trialboot.core.status_enums import (
    BoardAnswer,
    BoardReportKind,
    KnownGoodComparison,
    Outcome,
    Phase,
    ProtectionLevel,
)
from trialboot.core.timestamp import Timestamp
from trialboot.core.trial.execution.observe_mode import ObservedBoot, ObservedBoots, OutcomeIfArmed
from trialboot.core.trial.queries.pending_update import PendingUpdate, PendingUpdateReason
from trialboot.core.trial.state_types import (
    BootSetWithEntry,
    Failure,
    KnownGoodComparisonState,
    Probation,
    RefusedUpdate,
)
from trialboot.core.verdict import Check, Verdict
from trialboot.report.metrics import render_metrics_page

OLD, NEW = "6.1.0-40-amd64", "6.19.3-amd64"
Labels = tuple[tuple[str, str], ...]


def program_of(name: str) -> str | None:
    """Return the path of a program of Prometheus: packaging/set-up puts it beside our Python."""
    here = str(Path(sys.executable).parent)
    return shutil.which(name, path=f"{here}{os.pathsep}{os.environ.get('PATH', '')}")


def target(release: str) -> BootSetWithEntry:
    return BootSetWithEntry(
        entry=EntryId(release), boot_set=replace(boot_set(release), release=release)
    )


def verdict(outcome: Outcome) -> Verdict:
    return Verdict(
        outcome=outcome,
        reasons=("r",),
        checks=(Check(name="roles", answer=verdicts.CheckAnswer.PASS),),
        headroom=(BpfVerifierCost(program="cil_from_container", verified_instructions=9000),),
    )


SOUND, WORSE, UNSURE = (verdict(outcome) for outcome in Outcome)
FAILED: Final = Failure(fingerprint=target(NEW).boot_set.fingerprint, release=NEW, why="w", at=AT)


def node(
    phase: Phase = Phase.STEADY,
    judged: Verdict | None = SOUND,
    *,
    running: str = OLD,
    known_good: str = OLD,
    next_boot: Mapping[str, Any] | None = None,
    trial: Mapping[str, Any] | None = None,
    **view: Any,
) -> dict[str, Any]:
    """Give the state of an armed node; `next_boot`, `trial` and `view` change single fields."""
    fields: dict[str, Any] = {
        "phase": phase,
        "judged": judged,
        "known_good": target(known_good).boot_set,
        "pinned": True,
        "running": target(running),
        "candidate": None if phase is Phase.STEADY else target(NEW),
        "condemned": (FAILED,) if phase in {Phase.CONDEMNED, *ENDED} else (),
    }
    view = {"next_boot": replace(NEXT_BOOT, **(next_boot or {})), "boot_duration": 95.0, **view}
    return state(flat_trial(**{**fields, **(trial or {})}), **view)


ENDED: Final = frozenset({Phase.RECOVERED, Phase.STRANDED})


def compared(phase: Phase, result: KnownGoodComparison) -> dict[str, Any]:
    """Return the state of a node whose failed trial has this result of its comparison."""
    return node(
        phase,
        trial={
            "condemned": (replace(FAILED, comparison=KnownGoodComparisonState(result=result)),)
        },
    )


def in_doubt(phase: Phase, result: KnownGoodComparison | None = None) -> dict[str, Any]:
    """Return the state of a node whose failed trial will be repeated."""
    failed = replace(
        FAILED,
        in_doubt=True,
        comparison=KnownGoodComparisonState(result=result) if result else None,
    )
    wanted = {"wanted": target(NEW)}
    return node(phase, trial={"condemned": (failed,)}, next_boot=wanted, second_trial_at=AT)


def behind(reason: PendingUpdateReason) -> dict[str, Any]:
    """Return the state of a node that is 13 days behind when promtool's clock is 2:00."""
    since = Timestamp("1969-12-19T02:00:00Z")
    return node(behind=PendingUpdate(since=since, release=NEW, reason=reason, why="w"))


def returning(judged: Verdict, *, recalled: bool) -> dict[str, Any]:
    """Return the state of a node that asks for a reboot into its previous known-good."""
    failed = replace(FAILED, recalled=recalled)
    return node(judged=judged, running=NEW, trial={"condemned": (failed,), "wants_reboot": "w"})


def protected(level: ProtectionLevel) -> dict[str, Any]:
    return node(next_boot={"protection": Protection(level=level)})


def package_run(state_of_run: PackageRunState) -> dict[str, Any]:
    run = Transaction(key="1", manager="apt", boot="b", opened_at=1.0, state=state_of_run)
    return node(transactions=(run,))


def waits_for_fleet(answer: BoardAnswer, *, trying_since: str = "") -> dict[str, Any]:
    """Give an armed node that has this answer; another one may have been trying it at noon."""
    candidate = BoardUpdate(parts=(f"kernel {NEW}",), node_group="")
    tries = make_entry(
        node="worker-1", kind=BoardReportKind.TRYING, at=trying_since, update=candidate
    )
    asked = LastBoardAnswer(
        at=NOON,
        permission=Permission(answer=answer, why="w"),
        fingerprint=FAILED.fingerprint,
        update=candidate,
        entries=(tries,) if trying_since else (),
    )
    return node(Phase.ARMED, asked=asked, is_member=True, no_permission="w")


NOON: Final = "2026-01-01T12:00:00Z"
REFUSED: Final = RefusedUpdate(
    fingerprint=FAILED.fingerprint, release=NEW, objections=("o",), at=AT
)
HEALTHY: Final = node()
UNTRIED: Final = node(
    judged=replace(
        SOUND,
        checks=(
            *SOUND.checks,
            Check(name="load", answer=verdicts.CheckAnswer.NO_VERDICT, reasons=("3 of 4",)),
        ),
    )
)
"""Its load test could not open most objects."""
ARMED: Final = node(Phase.ARMED)
ON_TRIAL: Final = node(Phase.TRIAL, None, running=NEW)
JUST_STARTED: Final = state(
    flat_trial(known_good=target(OLD).boot_set, pinned=True), trouble=("node: away",), waiting=True
)
"""What the daemon publishes before its first snapshot: it does not even know what runs."""
OBSERVED: Final = ObservedBoot(
    boot=BootId("b"),
    at=AT,
    target=target(NEW),
    good=target(OLD).boot_set,
    result=OutcomeIfArmed.ROLL_BACK,
)
STATES: Final[Mapping[str, dict[str, Any]]] = {
    "recovered": node(Phase.RECOVERED),
    "crashed": node(
        running=NEW,
        known_good=NEW,
        trial={
            "probation": Probation(blessed=target(NEW), since=FAILED.at, crashes=1, abrupt_ends=1)
        },
    ),
    "unproven": compared(Phase.RECOVERED, KnownGoodComparison.OVER),
    "stranded": node(Phase.STRANDED, WORSE),
    "trial": ON_TRIAL,
    "condemned": node(Phase.CONDEMNED, WORSE, running=NEW),
    "unsure-trial": node(Phase.TRIAL, UNSURE, running=NEW),
    "worse": node(judged=WORSE),
    "differs": node(judged=replace(WORSE, is_bearable=True)),
    "failing-applications": node(
        asked=LastBoardAnswer(
            at=NOON,
            permission=Permission(answer=BoardAnswer.GO, why=""),
            soak_trouble="shop/web is not ready",
            failing_applications=("shop/web", "shop/db"),
        )
    ),
    "application-fails": node(
        asked=LastBoardAnswer(
            at=NOON,
            permission=Permission(answer=BoardAnswer.GO, why=""),
            failing_applications=("shop/web",),
        )
    ),
    "cordon-left": {**HEALTHY, "cluster": {**HEALTHY["cluster"], "cordoned": True}},
    "damaged": node(
        next_boot={"damage": ("vmlinuz is gone",)}, trouble=("known-good: not whole",)
    ),
    "small-boot": node(next_boot={"boot_shortfall": 5000}),
    "unkept": node(trial={"pinned": False}),
    "unknown": node(next_boot={"wanted": Unknown("no menu")}),
    "refused": node(trial={"refused": REFUSED}),
    "failed-run": package_run(PackageRunState.FAILED),
    "trouble": node(trouble=("snapshot: no memory",)),
    "unprotected": protected(ProtectionLevel.NONE),
    "stopped": waits_for_fleet(BoardAnswer.FAILED),
    "silent": waits_for_fleet(BoardAnswer.WAIT, trying_since="2026-01-01T10:59:00Z"),
    "large-cluster": node(
        asked=LastBoardAnswer(
            at=NOON,
            permission=Permission(answer=BoardAnswer.GO, why="w"),
            spacing=600,
        )
    ),
    "held": node(
        asked=LastBoardAnswer(
            at=NOON, permission=Permission(answer=BoardAnswer.GO, why=""), reboot_waits="w"
        )
    ),
    "behind": behind(PendingUpdateReason.HOLD),
    "in-doubt": in_doubt(Phase.RECOVERED),
    "observing": node(mode="observe", observed=ObservedBoots(boots=(OBSERVED,))),
    "untried": UNTRIED,
    "upgraded": node(running=NEW, known_good=NEW),
}
"""Nodes that need somebody, by what is wrong with them; and a few that only look different."""


def page(shown: Mapping[str, Any], now: float, *, daemon_runs: bool = True, **facts: bool) -> str:
    """Render the metrics page; `trialbootd.service` takes one line off it when the daemon ends."""
    lines = render_metrics_page(shown, now, **facts).decode().splitlines(keepends=True)
    return "".join(
        line for line in lines if daemon_runs or not line.startswith("trialboot_may_reboot ")
    )


def samples(text: str) -> dict[tuple[str, Labels], float]:
    """Give each sample of a page by its name and labels."""
    return {
        (sample.name, tuple(sorted(sample.labels.items()))): sample.value
        for family in text_string_to_metric_families(text)
        for sample in family.samples
    }
