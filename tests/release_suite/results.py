"""The results of the suite: its jobs in a committed table, their tests and logs in the cache."""

from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path
from typing import Final, NamedTuple

from tests.release_suite.digest import package_digest
from tests.vm import command
from tests.vm.image import cache
from tests.vm.node import REPOSITORY
from trialboot.core.python_compat import TextEnum

TABLE: Final = Path(__file__).with_name("results.tsv")


class Outcome(TextEnum):
    """What became of a job."""

    PASSED = "passed"
    FAILED = "failed"
    WAIVED = "waived"
    """It did not run, because a maintainer found that no change so far can affect it."""


class Attempt(NamedTuple):
    """One line of the table."""

    version: str
    digest: str
    commit: str
    job: str
    outcome: Outcome
    seconds: int


def read_attempts(table: Path) -> list[Attempt]:
    """Return the lines of a table, oldest first."""
    rows = (line.split() for line in _lines(table)[1:])
    return [
        Attempt(version, digest, commit, job, Outcome(outcome), int(seconds))
        for version, digest, commit, job, outcome, seconds in rows
    ]


def last_runs(attempts: Iterable[Attempt]) -> dict[str, Attempt]:
    """Return the last real run of each job, oldest first."""
    runs: dict[str, Attempt] = {}
    for attempt in attempts:
        if attempt.outcome is not Outcome.WAIVED:
            runs.pop(attempt.job, None)
            runs[attempt.job] = attempt
    return runs


@dataclass(frozen=True)
class Results:
    """What is known of a package. Other digests of its version are builds before a fix."""

    version: str
    digest: str
    commit: str
    table: Path
    folder: Path
    """The logs, and the results of single tests, of this digest on this machine."""

    @classmethod
    def of(cls, package: Path, table: Path, checkout: Path = REPOSITORY) -> "Results":
        """Return the results of a package that was built from a checkout."""
        version = command.output("dpkg-deb", "--field", package, "Version").strip()
        digest = package_digest(package)
        git = ("git", "-c", f"safe.directory={checkout}", "-C", checkout)
        commit = command.output(*git, "rev-parse", "--short=12", "HEAD").strip()
        folder = cache() / f"release-{digest}"
        folder.mkdir(parents=True, exist_ok=True)
        return cls(version, digest, commit, table, folder)

    @property
    def passed_file(self) -> Path:
        """The file in which `resume` lists the tests that have passed."""
        return self.folder / "passed"

    def log(self, job: str) -> Path:
        return self.folder / f"{job}.log"

    def passed_tests(self) -> set[str]:
        return set(_lines(self.passed_file))

    def failed_tests(self) -> set[str]:
        """Return the tests that have ever failed, also those that passed later."""
        rows = (line.split("\t", 2) for line in _lines(self.folder / "passed.tsv"))
        return {test for _, outcome, test in rows if outcome == "failed"}

    def attempts(self) -> list[Attempt]:
        """Return the attempts of all versions, oldest first."""
        return read_attempts(self.table)

    def record_job(self, job: str, outcome: Outcome, seconds: int) -> None:
        attempt = Attempt(self.version, self.digest, self.commit, job, outcome, seconds)
        with self.table.open("a") as file:
            print(*attempt, sep="\t", file=file)


def _lines(file: Path) -> list[str]:
    return file.read_text().splitlines() if file.exists() else []
