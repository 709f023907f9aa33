"""The results of one version: its jobs in a committed table, its tests and logs in the cache."""

from dataclasses import dataclass
from pathlib import Path
from typing import Final, NamedTuple

from tests.release_suite.digest import package_digest
from tests.vm import command
from tests.vm.image import cache

TABLE: Final = Path(__file__).with_name("results.tsv")


class Attempt(NamedTuple):
    """One run of a job."""

    digest: str
    job: str
    outcome: str
    seconds: int


@dataclass(frozen=True)
class Results:
    """What is known of a package. Other digests of its version are builds before a fix."""

    version: str
    digest: str
    table: Path
    folder: Path
    """The logs, and the results of single tests, of this digest on this machine."""

    @classmethod
    def of(cls, package: Path, table: Path) -> "Results":
        """Return the results of a package. Another version starts with none."""
        version = command.output("dpkg-deb", "--field", package, "Version").strip()
        digest = package_digest(package)
        folder = cache() / f"release-{digest}"
        folder.mkdir(parents=True, exist_ok=True)
        return cls(version, digest, table, folder)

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
        """Return all runs of jobs on this version, oldest first."""
        return [
            Attempt(digest, job, outcome, int(seconds))
            for version, digest, job, outcome, seconds in map(str.split, _lines(self.table))
            if version == self.version
        ]

    def passed_jobs(self) -> dict[str, str]:
        """Return each job whose last attempt has passed, with the digest that it ran on."""
        last = {one.job: one for one in self.attempts()}
        return {job: one.digest for job, one in last.items() if one.outcome == "passed"}

    def record_job(self, job: str, outcome: str, seconds: int) -> None:
        with self.table.open("a") as file:
            print(self.version, self.digest, job, outcome, seconds, sep="\t", file=file)


def _lines(file: Path) -> list[str]:
    return file.read_text().splitlines() if file.exists() else []
