"""Clusters at the stages of a rollout, as kubectl shows their Nodes and their board."""

from dataclasses import replace
from typing import Any, NamedTuple

from tests.unit.features.fleet.rules.samples import altered, at, says
from trialboot.core.kubernetes.drain_blockers import DrainBlocker
from trialboot.core.rollout.board_entries import (
    PACKAGES_FAILED,
    REBOOT,
    UPGRADE,
    Broken,
    Entry,
    PackagesFailed,
    Rebooting,
    Upgrading,
)
from trialboot.core.status_enums import BoardReportKind, Phase
from trialboot.features.fleet.rules.board.board_format import entry_key, serialize_entry
from trialboot.features.fleet.rules.entries.merge_reports import merge_reports_into_entry
from trialboot.features.fleet.rules.overview.node_summary import (
    RETRY_ANNOTATION,
    SUMMARY_ANNOTATION,
    NodeSummary,
    digest_version,
    format_summary_annotation,
)
from trialboot.package_rollout.stops.waiting_packages import WaitCause, WaitingPackage

OLD, NEW = "6.1.0-56-amd64", "6.12.9-amd64"
PART = f"kernel {NEW} #1 SMP"
NOW = at(60)
REFUSED = "verdict worse: cilium-agent: the kernel refused its programs"

STEADY = NodeSummary(known_good=OLD, token="1")  # noqa: S106  it is no secret
ARMED = replace(
    STEADY, phase=Phase.ARMED, release=NEW, parts=(PART,), node_group="ice", waits=True
)
ON_TRIAL = replace(ARMED, phase=Phase.TRIAL, waits=False)
BLESSED = replace(STEADY, known_good=NEW)
RECOVERED = replace(ON_TRIAL, phase=Phase.RECOVERED, failure=REFUSED)


class Sample(NamedTuple):
    """Node objects, and the data of the board; None if there is no board."""

    nodes: list[dict[str, Any]]
    board: dict[str, str] | None


BLOCKER = DrainBlocker(
    namespace="shop",
    pod="web-5d8f7c-x2x9k",
    budget="web",
    why="it needs 2 healthy pods and has 1 currently",
    is_ready=False,
    is_replaceable=True,
)


def node(
    name: str,
    summary: NodeSummary | None = None,
    reason: str = "BootProven",
    message: str = "",
    *,
    kernel: str = "",
    ready: bool = True,
    retry: bool = False,
    cordoned: bool = False,
    role: str = "",
) -> dict[str, Any]:
    """Return a Node object."""
    kernel = kernel or (summary.known_good if summary else OLD)
    ours = {"type": "BootProven", "reason": reason}
    ours["message"] = message or f"{kernel} has proven its network"
    conditions = [
        {"type": "Ready", "status": "True" if ready else "Unknown"},
        *[ours] * bool(reason),
    ]
    annotations = {SUMMARY_ANNOTATION: format_summary_annotation(summary)} if summary else {}
    annotations |= {RETRY_ANNOTATION: summary.token} if summary and retry else {}
    labels = {f"node-role.kubernetes.io/{role}": ""} if role else {}
    return {
        "metadata": {"name": name, "annotations": annotations, "labels": labels},
        "spec": {"unschedulable": cordoned or reason.startswith(("Trial", "Stranded"))},
        "status": {"conditions": conditions, "nodeInfo": {"kernelVersion": kernel}},
    }


def report(name: str, said: BoardReportKind, minute: int, part: str = PART, **more: Any) -> Entry:
    return altered(says(name, said, minute, part), **more)


def data(*entries: Entry, **settings: str) -> dict[str, str]:
    return {**settings, **{entry_key(entry.node): serialize_entry(entry) for entry in entries}}


def soaking(name: str, minute: int, why: str = "") -> Entry:
    return report(name, BoardReportKind.SOUND, minute, soaking=True, boot="b", why=why)


DEAD = "applications are not ready, or keep restarting: shop/web"
LONG_AGO = "2025-12-22T00:00:00Z"
WAITERS = [node("w2", ARMED), node("w3", ARMED)]
TRYING = node("w1", ON_TRIAL, "TrialRunning", f"first boot of {NEW}", kernel=NEW)
FAILURE = report("w1", BoardReportKind.WORSE, 50, why=REFUSED)
BY_0_2_0 = (
    '{"is":"worse","at":"2026-01-01T00:05:00Z","like":"505c6d608bf4",'
    '"parts":["kernel 6.12.9-amd64 #1 SMP"],"why":"no route"}'
)
BY_0_3_0 = (
    '{"is":"worse","at":"2026-01-01T00:05:00Z","like":"ice","parts":["kernel 6.1.0-57-amd64 #1"],'
    '"why":"no route","set":"d83b4604c187","earlier":[{"is":"sound","at":"2026-01-01T00:45:00Z",'
    '"like":"ice","parts":["kernel 6.1.0-58-amd64 #1"],"set":"7e957e4716dd"}]}'
)
SYSTEMD = "systemd@257.8-1"
PACKAGE_FAILURE = PackagesFailed(
    node="w1", at=at(40), update=PACKAGES_FAILED, why="forwarding is off", suspects=(SYSTEMD,)
)


TZDATA = "tzdata@2027a-1"
TWO_SUSPECTS = replace(PACKAGE_FAILURE, suspects=(SYSTEMD, TZDATA))


def waiting(version: str, cause: str = "failed", what: str = "upgrade") -> WaitingPackage:
    return WaitingPackage(what=what, version=version, since=at(50), cause=WaitCause(cause))


LEAVES_OUT = replace(STEADY, waiting=(waiting(SYSTEMD), waiting("dbus@1.16-2", "kept_back")))
NOT_BOOTED = replace(
    STEADY, unbooted=digest_version(SYSTEMD), waiting=(waiting(SYSTEMD, what="reboot"),)
)


def upgrading(name: str) -> Entry:
    return Upgrading(node=name, at=at(30), update=UPGRADE, suspects=(SYSTEMD,))


SAMPLES = {
    "not_armed": Sample([node("w1", reason=""), node("w2", reason="Observing")], None),
    "steady": Sample(
        [node("w1", BLESSED), node("w2", BLESSED)],
        data(
            report(
                "w1",
                BoardReportKind.SOUND,
                10,
                earlier=(report("w1", BoardReportKind.SOUND, 0, f"kernel {OLD}"),),
            ),
            report("w2", BoardReportKind.SOUND, 20),
        ),
    ),
    "nobody_has_rebooted": Sample(
        [
            node("cp1", ARMED, role="control-plane"),
            node("w1", ARMED),
            node(
                "w2",
                replace(ARMED, phase=Phase.STEADY, held="the operator holds it (freeze)"),
            ),
        ],
        data(report("w1", BoardReportKind.NEXT, 40, is_offer=True)),
    ),
    "without_a_board": Sample([TRYING, *WAITERS], None),
    "first_trial": Sample([TRYING, *WAITERS], data(report("w1", BoardReportKind.TRYING, 58))),
    "soak": Sample([node("w1", BLESSED), *WAITERS], data(soaking("w1", 42))),
    "silent": Sample([node("w1", BLESSED, ready=False), *WAITERS], data(soaking("w1", 10))),
    "stalled": Sample(
        [node("w1", BLESSED), *WAITERS],
        data(
            replace(
                soaking("w1", 10, "0 of nvidia.com/gpu are allocatable, 1 before"), relapsed=True
            ),
        ),
    ),
    "bad_soak": Sample([node("w1", BLESSED), *WAITERS], data(soaking("w1", 29, DEAD))),
    "blocked_drain": Sample(
        [
            node(
                "w1",
                replace(
                    RECOVERED,
                    failure=DEAD,
                    returns=f"{NEW} has failed its soak",
                    in_doubt=True,
                    blockers=(BLOCKER,),
                ),
                kernel=NEW,
                cordoned=True,
            ),
            *WAITERS,
        ],
        data(
            replace(FAILURE, why=DEAD, inconclusive_count=1, retries=True, is_unhealthy=True),
        ),
    ),
    "budget_of_zero": Sample(WAITERS, data(budget="0", servers_wait="1d")),
    "gone": Sample(WAITERS, data(report("w1", BoardReportKind.TRYING, 5))),
    "in_doubt": Sample(
        [
            node("w1", replace(RECOVERED, failure="no peer answers", in_doubt=True)),
            node("w2", replace(ARMED, behind_since="2025-12-20T00:00:00Z", behind_reason="fleet")),
        ],
        data(replace(FAILURE, why="no peer answers", inconclusive_count=1, retries=True)),
    ),
    "unmatched": Sample(WAITERS, data(first="w2, canary-*", recall="6.12.90")),
    "failed": Sample([node("w1", RECOVERED), *WAITERS], data(FAILURE)),
    "failed_with_an_open_gate": Sample(
        [node("w1", RECOVERED), *WAITERS], data(FAILURE, gate="open")
    ),
    "stranded": Sample(
        [
            node("w1", replace(RECOVERED, phase=Phase.STRANDED), "Stranded", "no route"),
            *WAITERS,
        ],
        data(FAILURE),
    ),
    "worse": Sample([node("w1", STEADY, "NetworkWorse", "no change to blame: no route")], {}),
    "paused": Sample([node("w1", BLESSED), *WAITERS], data(soaking("w1", 42), gate="closed")),
    "mistakes": Sample(WAITERS, {"Gate": "closed", "soak": "1 hour", "node.w9": "{"}),
    "recalled": Sample(
        [
            node("w1", replace(RECOVERED, failure="recalled", returns="recalled"), kernel=NEW),
            node("w2", ARMED),
            node("w3", BLESSED),
            node("w4", replace(RECOVERED, failure="recalled")),
        ],
        data(
            report("w1", BoardReportKind.SOUND, 5),
            report("w3", BoardReportKind.SOUND, 10),
            recall=NEW,
        ),
    ),
    "without_summaries": Sample(
        [node("w1", reason="Recovered"), node("w2", ARMED), node("w3", kernel="6.1.0-58-amd64")],
        {"node.w1": BY_0_2_0, "node.w3": BY_0_3_0},
    ),
    "large": Sample(
        [
            *(node(f"w{n}", BLESSED) for n in range(1, 21)),
            *(node(f"x{n:03}", ARMED) for n in range(180)),
        ],
        data(*(report(f"w{n}", BoardReportKind.SOUND, n) for n in range(1, 17))),
    ),
    "budget_in_use": Sample(
        [TRYING, *WAITERS, node("w4", BLESSED), node("w5", BLESSED, ready=False)],
        data(
            report("w1", BoardReportKind.TRYING, 58),
            *(report(n, BoardReportKind.SOUND, 5) for n in ("w4", "w5")),
        ),
    ),
    "upgrading": Sample(
        [node("w1", STEADY), node("w2", replace(STEADY, untested=True))],
        data(upgrading("w1")),
    ),
    "checking": Sample(
        [node("w1", STEADY), node("w2", replace(STEADY, checking=True)), node("w3", STEADY)],
        data(Rebooting(node="w1", at=at(58), update=REBOOT)),
    ),
    "checks_fail_so_far": Sample(
        [
            node("w1", replace(STEADY, checking=True, failing="no pod on another node answers")),
            node("w2", replace(ARMED, checking=True)),
        ],
        data(),
    ),
    "upgrade_not_back": Sample(
        [node("w1", STEADY, ready=False), node("w2", STEADY, "NetworkWorse", "no GPU")],
        data(upgrading("w1"), upgrading("w2")),
    ),
    "package_stopped": Sample(
        [
            node("w1", STEADY),
            node("w2", NOT_BOOTED),
            node("w3", LEAVES_OUT),
        ],
        data(PACKAGE_FAILURE),
    ),
    "package_that_no_node_wants": Sample(
        [node("w1", STEADY), node("w2", STEADY)], data(PACKAGE_FAILURE)
    ),
    "package_stopped_beside_storage": Sample(
        [
            node("w1", STEADY),
            node("w2", replace(LEAVES_OUT, rest_waits="volume pvc-1 needs this node's replica")),
            node("w3", LEAVES_OUT),
        ],
        data(PACKAGE_FAILURE),
    ),
    "package_among_several": Sample(
        [node("w1", STEADY), node("w2", replace(STEADY, planned=digest_version(SYSTEMD)))],
        data(replace(TWO_SUSPECTS, is_unhealthy=True)),
    ),
    "package_breaks_first_node": Sample(
        [node("w1", STEADY, "NetworkWorse", cordoned=True), node("w2", STEADY)],
        data(
            merge_reports_into_entry(
                upgrading("w1"),
                Broken(node="w1", at=at(40), update=REBOOT, why=PACKAGE_FAILURE.why),
                replace(TWO_SUSPECTS, is_unhealthy=True),
            ),
        ),
    ),
    "package_loss_of_working_node": Sample(
        [node("w1", STEADY), node("w2", LEAVES_OUT)],
        data(replace(PACKAGE_FAILURE, is_unhealthy=True, is_in_service=True)),
    ),
    "package_fails_beside_a_stop": Sample(
        [node("w1", STEADY), node("w2", STEADY), node("w3", LEAVES_OUT)],
        data(
            PACKAGE_FAILURE,
            replace(PACKAGE_FAILURE, node="w2", suspects=("runc@1.3.2-1",), is_unhealthy=True),
        ),
    ),
    "package_breaks_application": Sample(
        [node("w1", STEADY), node("w2", STEADY)],
        data(
            replace(
                PACKAGE_FAILURE,
                why="applications are not ready: shop/web",
                is_unhealthy=True,
                is_in_service=True,
                applications=True,
            ),
        ),
    ),
    "package_with_newer_version": Sample(
        [
            node("w1", STEADY),
            node("w2", replace(STEADY, waiting=(waiting(TZDATA),), newer="systemd@257.9-1")),
        ],
        data(TWO_SUSPECTS),
    ),
    "package_freed": Sample(
        [node("w1", STEADY), node("w2", replace(STEADY, waiting=(waiting(SYSTEMD, "freed"),)))],
        data(),
    ),
    "package_failed_twice": Sample(
        [
            *(node(name, STEADY) for name in ("w1", "w2")),
            node("w3", replace(STEADY, planned=digest_version(SYSTEMD))),
        ],
        data(
            *(replace(PACKAGE_FAILURE, node=x, inconclusive_count=1) for x in ("w1", "w2")),
        ),
    ),
    "package_inconclusive": Sample(
        [node("w1", STEADY), node("w2", replace(STEADY, unbooted=digest_version(SYSTEMD)))],
        data(
            replace(PACKAGE_FAILURE, inconclusive_count=1, suspects=(SYSTEMD, "tzdata@2027a-1")),
        ),
    ),
    "budget_too_small": Sample(
        [node("w1", BLESSED), *(node(f"w{n}", replace(ARMED, since=LONG_AGO)) for n in (2, 3, 4))],
        data(report("w1", BoardReportKind.SOUND, 0, at=LONG_AGO)),
    ),
}
