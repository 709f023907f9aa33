"""Chooses a release's jobs: a fixed few, those whose code has changed, and one in rotation."""

import subprocess
from collections.abc import Collection, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Final, NamedTuple

from tests.release_suite.booted import HOSTS
from tests.release_suite.results import Attempt, Outcome, Results, last_runs
from tests.vm.node import REPOSITORY


class Subject(NamedTuple):
    """Paths of the checkout as git matches them, and the jobs that test them."""

    paths: tuple[str, ...]
    jobs: tuple[str, ...]


def _subject(code: str, other_files: str, jobs: str) -> Subject:
    in_package = (f"agent/trialboot/{path}" for path in code.split())
    return Subject((*in_package, *other_files.split()), tuple(jobs.split()))


ALWAYS: Final = (
    *("whole-node", "last-release", "grub-bios", "systemd-boot", "cut-failed", "histories"),
    # Each of these has found a fault in the product.
    *("grubenv", "immutable-grubenv", "missing-firmware", "full-disk"),
    *("large-node", "cluster-soaks", "cluster-upgrades", "cluster-play", "released-states"),
    *("oldest-host", "plain-way", "cluster-two-plays", "cluster-batch", "cluster-incoming"),
    # These have what CI has no time for.
    *("containers", "rules"),
)
_LAYOUTS: Final = " ".join(row.name for row in HOSTS)
SUBJECTS: Final = (
    _subject(
        "loaders core/menus writers/boot_store workers/pin.py workers/take_turn.py",
        "packaging/node/grub packaging/node/kernel-install",
        f"{_LAYOUTS} signed-grub signature lost-one-shot kernel initrd",
    ),
    _subject("workers/stage_kexec.py host/boot/kexec_load.py", "packaging/node/kexec", "kexec"),
    _subject(
        "snapshot/firmware_to_try.py readers/initrd_firmware.py",
        "packaging/node/boot packaging/node/initramfs",
        "e100 modules",
    ),
    _subject(
        "workers/standstill.py workers/late_start.py writers/reboot.py",
        "packaging/node/watchdog",
        "watchdog emergency dead-volume",
    ),
    _subject(
        "core/trial/state_machine snapshot/how_boots_ended.py",
        "",
        "rules probation cut-candidate-starts cut-on-trial cut-known-good-starts"
        " cut-known-good-is-verified",
    ),
    _subject(
        "cluster workers/node.py core/trial/checks_of_this_boot.py"
        " core/trial/state_machine/verdict_outside_trial.py",
        "",
        "cluster-plain-boots",
    ),
    _subject("daemon core/trial/execution", "", "interleavings"),
    _subject(
        "verification core/checks core/baseline core/sample"
        " records/earlier_verification_records.py records/pod_probe_records.py"
        " records/ping_records.py records/cluster_view_records.py",
        "",
        "rules cluster cluster-plain-boots churn silent-network lost-disks",
    ),
    _subject("features/load_test host/kernel/bpf.py", "", "ebpf rehearsals"),
    _subject("features/rehearsal", "", "rehearsals"),
    _subject(
        "features/fleet core/rollout package_rollout cluster",
        "",
        "cluster-rollouts cluster-innocent cluster-quiet-nights volume rules",
    ),
    _subject("host", "packaging/test-oldest", "oldest-python"),
    _subject(
        "",
        "debian/trialboot.* packaging/node/dpkg packaging/node/dnf packaging/rpm systemd",
        "containers dnf debian-13",
    ),
)


@dataclass(frozen=True)
class Policy:
    """Which jobs each release runs, and which ones a change of the checkout makes due."""

    always: Collection[str] = ALWAYS
    subjects: Sequence[Subject] = SUBJECTS
    checkout: Path = REPOSITORY


def due_jobs(jobs: Sequence[str], results: Results, policy: Policy) -> dict[str, str]:
    """Return the jobs that the release still needs, each with the reason."""
    attempts = results.attempts()
    reasons = {job: _why_outdated(job, attempts, results, policy) for job in jobs}
    regular = {
        _job_in_rotation(jobs, results, policy): "it is its turn in the rotation",
        **dict.fromkeys(policy.always, "each release runs it"),
    }
    done = {job for job, run in last_runs(attempts).items() if run.version == results.version}
    reasons |= {job: why for job, why in regular.items() if job in reasons and job not in done}
    return {job: why for job, why in reasons.items() if why}


def named_jobs(jobs: Sequence[str], results: Results) -> dict[str, str]:
    """Return those of the jobs that have not passed on this very package, each with the reason."""
    runs = last_runs(results.attempts()).values()
    passed = {x.job for x in runs if (x.outcome, x.digest) == (Outcome.PASSED, results.digest)}
    return {job: "it was named" for job in jobs if job not in passed}


def _why_outdated(job: str, attempts: Sequence[Attempt], results: Results, policy: Policy) -> str:
    """Return why a job's last result says nothing of this package; empty if it still holds."""
    run = last_runs(attempts).get(job)
    if run is None:
        return "it has never run"
    if run.outcome is Outcome.FAILED:
        return "it has failed"
    last = [each for each in attempts if each.job == job][-1]  # a waiver counts here
    paths = [path for subject in policy.subjects if job in subject.jobs for path in subject.paths]
    if not paths or last.digest == results.digest:
        return ""
    return _describe_change(policy.checkout, last.commit, paths)


def _job_in_rotation(jobs: Sequence[str], results: Results, policy: Policy) -> str:
    """Return the job that has not run for the longest time, of those that nothing makes due.

    Only the runs of earlier releases count, so that the choice stays while this one runs.
    """
    earlier = [
        each
        for each in results.attempts()
        if each.version != results.version or each.outcome is Outcome.WAIVED
    ]
    others = (job for job in last_runs(earlier) if job in jobs and job not in policy.always)
    return next((job for job in others if not _why_outdated(job, earlier, results, policy)), "")


def _describe_change(checkout: Path, commit: str, paths: Sequence[str]) -> str:
    """Return which of these paths differ from a commit; empty if none does."""
    git = ("git", "-c", f"safe.directory={checkout}", "-C", str(checkout))
    diff = (*git, "diff", "--name-only", commit, "--", *paths)
    done = subprocess.run(diff, capture_output=True, text=True, check=False)
    if done.returncode:
        return f"it last ran on {commit}, which this clone lacks"
    first, *others = done.stdout.splitlines() or [""]
    return first and f"{first} has changed" + (f", and {len(others)} more" if others else "")
