"""The results of one package, in a folder that outlasts a run."""

import hashlib
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

from tests.vm.image import cache


class Attempt(NamedTuple):
    """One run of a job or a test."""

    seconds: int
    outcome: str
    name: str


@dataclass(frozen=True)
class Results:
    """A folder with a log for each job, and tables of all attempts."""

    folder: Path

    @classmethod
    def of(cls, package: Path) -> "Results":
        """Return the results of a package. Another package starts with none."""
        folder = cache() / f"release-{package_digest(package)}"
        folder.mkdir(parents=True, exist_ok=True)
        return cls(folder)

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
        return {one.name for one in self.test_attempts() if one.outcome == "failed"}

    def test_attempts(self) -> list[Attempt]:
        return list(_attempts(self.folder / "passed.tsv"))

    def job_attempts(self) -> list[Attempt]:
        return list(_attempts(self.folder / "jobs.tsv"))

    def passed_jobs(self) -> set[str]:
        return {one.name for one in self.job_attempts() if one.outcome == "passed"}

    def record_job(self, attempt: Attempt) -> None:
        with (self.folder / "jobs.tsv").open("a") as file:
            print(*attempt, sep="\t", file=file)


def package_digest(package: Path) -> str:
    """Return the first digits of a package's SHA-256."""
    return hashlib.sha256(package.read_bytes()).hexdigest()[:16]


def _lines(file: Path) -> list[str]:
    return file.read_text().splitlines() if file.exists() else []


def _attempts(file: Path) -> Iterator[Attempt]:
    for line in _lines(file):
        seconds, outcome, name = line.split("\t", 2)
        yield Attempt(int(seconds), outcome, name)
