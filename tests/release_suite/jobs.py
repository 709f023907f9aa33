"""The jobs of the release suite, in the order in which they start."""

import sys
from dataclasses import dataclass
from typing import Final

from tests.release_suite import booted


@dataclass(frozen=True)
class Job:
    """One command, usually a run of pytest."""

    name: str
    command: tuple[str, ...]
    alone: bool = False
    """It needs both cores; other jobs need one."""


_PYTEST: Final = (sys.executable, "-m", "pytest", "-v", "-ra")
_GUESTS: Final = ("env", "TRIALBOOT_GUESTS=bookworm trixie")
_LONGEST: Final = ("whole-node", "volume", "arm64", "e100", "debian-13", "dnf", "last-release")
"""They start first, so that no core is idle at the end."""


def _machine_job(name: str, *tests: str) -> Job:
    options = ("--capture=tee-sys", "-m", "vm")
    return Job(name, ("tests/vm/with-priority", *_GUESTS, *_PYTEST, *options, *tests))


def _booted_jobs() -> list[Job]:
    rows = booted.ROWS
    # The base host comes before all, because other jobs would wait for its disks.
    order = {name: place for place, name in enumerate((rows[0].name, *_LONGEST))}
    ordered = sorted(rows, key=lambda row: order.get(row.name, len(order)))
    return [_machine_job(row.name, *row.tests) for row in ordered]


_LONG_SYSTEM: Final = (*_PYTEST, "--capture=tee-sys", "-m", "system and long")
_DEEPER: Final = ("env", "TRIALBOOT_EXPLORE_DEPTH=5")
_OLDEST: Final = ("env", "TRIALBOOT_WITHOUT_OLDEST=1", "packaging/test-oldest")


def _cluster_files(*names: str) -> tuple[str, ...]:
    return tuple(f"tests/system/cluster/test_{name}.py" for name in names)


# The cluster's tests take hours, and another machine can resume only between jobs.
_SOAKS: Final = _cluster_files("soak", "fleet")
_ROLLOUTS: Final = _cluster_files("fleet", "rollout", "second_trial", "cni_upgrade")
_CHURN: Final = _cluster_files("churn")
_UPGRADES: Final = _cluster_files("runtime_upgrades", "left_out_packages", "real_upgrades")
_PLAY: Final = _cluster_files("upgrade_play")
_TWO_PLAYS: Final = _cluster_files("two_plays")
_BATCH: Final = _cluster_files("upgrade_play_with_workers")
_INCOMING: Final = _cluster_files("incoming_traffic")
_PLAIN_BOOTS: Final = _cluster_files("healthy_changes", "broken_boots")
_INNOCENT: Final = _cluster_files("innocent_updates")
_QUIET_NIGHTS: Final = _cluster_files("quiet_nights")
_IN_OTHER_JOBS: Final = tuple(
    f"--ignore={file}"
    for files in (
        _SOAKS,
        _ROLLOUTS,
        _CHURN,
        _UPGRADES,
        _PLAY,
        _TWO_PLAYS,
        _BATCH,
        _INCOMING,
        _PLAIN_BOOTS,
        _INNOCENT,
        _QUIET_NIGHTS,
    )
    for file in files
)
_REHEARSALS: Final = "tests/vm/test_rehearsals.py"
_LARGE_NODE: Final = "tests/system/test_large_node.py"
_NOT_IN_CONTAINERS: Final = ("--ignore=tests/system/cluster", f"--ignore={_LARGE_NODE}")
# systemd 247 lacks the call for an ordinary rollback and networkd's settings, which 249 has.
_ON_OLDEST_HOST: Final = (
    *("readme", "reboot_asks", "shutdown_locks", "upgrade_timer", "upgrade_plan"),
    *("refused_upgrades", "warnings"),
)

JOBS: Final = (
    Job("cluster", (*_LONG_SYSTEM, *_IN_OTHER_JOBS, "tests/system/cluster")),
    Job("cluster-rollouts", (*_LONG_SYSTEM, "-k", "not test_recall", *_ROLLOUTS)),
    Job("cluster-innocent", (*_LONG_SYSTEM, *_INNOCENT)),
    Job("cluster-quiet-nights", (*_LONG_SYSTEM, *_QUIET_NIGHTS)),
    Job("cluster-soaks", (*_LONG_SYSTEM, "-k", "test_soak.py or test_recall", *_SOAKS)),
    Job("cluster-upgrades", (*_LONG_SYSTEM, *_UPGRADES)),
    Job("cluster-play", (*_LONG_SYSTEM, *_PLAY)),
    Job("cluster-two-plays", (*_LONG_SYSTEM, *_TWO_PLAYS)),
    Job("cluster-batch", (*_LONG_SYSTEM, *_BATCH)),
    Job("cluster-incoming", (*_LONG_SYSTEM, *_INCOMING)),
    Job("cluster-plain-boots", (*_LONG_SYSTEM, *_PLAIN_BOOTS)),
    # Each kind of churn, at the first of its two moments.
    Job("churn", (*_LONG_SYSTEM, "-k", "not 35-", *_CHURN)),
    *_booted_jobs(),
    _machine_job("signed-grub", "tests/vm/test_carriers_under_uefi.py"),
    Job("rehearsals", ("env", "TRIALBOOT_GUESTS=bookworm", *_PYTEST, "-m", "vm", _REHEARSALS)),
    Job("rules", (*_DEEPER, *_PYTEST, "-m", "deep", "--ignore=tests/interleavings")),
    Job("interleavings", (*_PYTEST, "-m", "long", "tests/interleavings")),
    Job("released-states", (*_PYTEST, "-m", "long", "tests/bus/test_upgrade_stops_nothing.py")),
    # The shell drops the options that the queue adds for pytest.
    Job("histories", ("sh", "-c", '"$0" -m tests.histories', sys.executable)),
    Job("oldest-python", (*_OLDEST, "tests/unit", "tests/bus", "tests/host")),
    Job(
        "oldest-host",
        (
            *("env", "TRIALBOOT_OLDEST_HOST=1", *_PYTEST, "-m", "system"),
            *("-k", "not trixie and not sid and not dnf"),
            *(f"tests/system/test_{name}.py" for name in _ON_OLDEST_HOST),
        ),
    ),
    Job("large-node", (*_LONG_SYSTEM, _LARGE_NODE)),
    Job(
        "containers",
        (*_LONG_SYSTEM, "--numprocesses=3", *_NOT_IN_CONTAINERS, "tests/system"),
        alone=True,
    ),
)
