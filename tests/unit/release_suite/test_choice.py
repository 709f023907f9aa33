"""Which jobs a release runs, in a small checkout with a real git."""

from dataclasses import replace
from pathlib import Path

import pytest

from tests.fakes.folder import write
from tests.release_suite.choice import ALWAYS, SUBJECTS, Policy, Subject, due_jobs, named_jobs
from tests.release_suite.jobs import JOBS
from tests.release_suite.results import Outcome, Results
from tests.unit.release_suite.toy_package import new_table
from tests.vm import command
from tests.vm.node import REPOSITORY

NAMES = ("story", "layout", "daemon", "network")
EACH, TURN = "each release runs it", "it is its turn in the rotation"


class Project:
    """A checkout whose first release has passed all jobs, in the order of `NAMES`."""

    def __init__(self, folder: Path) -> None:
        self.checkout = folder / "checkout"
        subjects = [Subject((f"{name}-code",), (name,)) for name in NAMES[1:]]
        self.policy = Policy(always=("story",), subjects=subjects, checkout=self.checkout)
        self.results = Results("1", "", "", new_table(folder), folder)
        command.output("git", "init", "--quiet", self.checkout)
        self.change("README")
        self.record(*NAMES)

    def change(self, path: str) -> None:
        """Commit a change, which gives the package another digest."""
        write(self.checkout, path, f"after {self.results.commit}")
        git = ("git", "-C", self.checkout, "-c", "user.name=a", "-c", "user.email=a@example.org")
        command.output(*git, "add", "--all")
        command.output(*git, "commit", "--quiet", "--message", path)
        commit = command.output(*git, "rev-parse", "HEAD").strip()
        self.results = replace(self.results, commit=commit, digest=f"of-{commit}")

    def begin(self, version: str) -> None:
        self.change("version")
        self.results = replace(self.results, version=version)

    def record(self, *jobs: str, outcome: Outcome = Outcome.PASSED) -> None:
        for job in jobs:
            self.results.record_job(job, outcome, 1)

    def due(self) -> dict[str, str]:
        return due_jobs(NAMES, self.results, self.policy)


@pytest.fixture
def project(tmp_path: Path) -> Project:
    made = Project(tmp_path)
    made.begin("2")
    return made


def test_each_release_runs_the_fixed_jobs_and_the_next_in_rotation(project: Project) -> None:
    for version, turn in enumerate(("layout", "daemon", "network", "layout"), start=3):
        assert project.due() == {"story": EACH, turn: TURN}
        project.record(turn)
        assert project.due() == {"story": EACH}
        project.record("story")
        assert project.due() == {}
        project.begin(str(version))


def test_changed_code_makes_its_job_due_besides_the_one_in_rotation(project: Project) -> None:
    project.change("layout-code/a.py")
    project.change("layout-code/b.py")
    changed = "layout-code/a.py has changed, and 1 more"
    assert project.due() == {"story": EACH, "layout": changed, "daemon": TURN}
    project.record("layout", "story")
    assert project.due() == {"daemon": TURN}


def test_fix_repeats_only_the_failed_job_and_those_that_test_its_code(project: Project) -> None:
    project.record(*NAMES)
    project.record("story", outcome=Outcome.FAILED)
    project.change("network-code/a.py")
    assert project.due() == {"story": "it has failed", "network": "network-code/a.py has changed"}


def test_job_that_has_passed_with_uncommitted_code_is_not_repeated(project: Project) -> None:
    project.change("network-code/a.py")
    write(project.checkout, "network-code/a.py", "edited")
    assert "network" in project.due()
    project.record("network")
    assert "network" not in project.due()


def test_waiver_holds_until_the_code_changes_again(project: Project) -> None:
    project.change("network-code/a.py")
    project.record("network", outcome=Outcome.WAIVED)
    project.begin("3")
    assert "network" not in project.due()
    project.change("network-code/b.py")
    assert project.due()["network"] == "network-code/b.py has changed"


def test_waived_job_still_gets_its_turn_in_the_rotation(project: Project) -> None:
    project.change("layout-code/a.py")
    project.record("layout", outcome=Outcome.WAIVED)
    assert project.due() == {"story": EACH, "layout": TURN}


def test_waiver_excuses_no_failed_job_and_no_fixed_one(project: Project) -> None:
    project.record("network", outcome=Outcome.FAILED)
    project.record("story", "network", outcome=Outcome.WAIVED)
    assert project.due() == {"story": EACH, "layout": TURN, "network": "it has failed"}


def test_job_is_due_if_it_has_never_run_or_its_commit_is_unknown(project: Project) -> None:
    replace(project.results, digest="old", commit="0" * 12).record_job("daemon", Outcome.PASSED, 1)
    due = due_jobs((*NAMES, "new"), project.results, project.policy)
    assert due["new"] == "it has never run"
    assert due["daemon"] == "it last ran on 000000000000, which this clone lacks"


def test_named_job_runs_unless_it_has_passed_on_this_very_package(project: Project) -> None:
    project.record("story")
    project.record("daemon", outcome=Outcome.FAILED)
    assert [*named_jobs(NAMES, project.results)] == ["layout", "daemon", "network"]


def test_each_real_job_is_chosen_by_something() -> None:
    chosen = {*ALWAYS, *(job for subject in SUBJECTS for job in subject.jobs)}
    assert chosen == {job.name for job in JOBS}


def test_each_path_of_the_table_and_of_the_jobs_exists() -> None:
    words = (word.removeprefix("--ignore=") for job in JOBS for word in job.command)
    tests = (word.partition("::")[0] for word in words if word.startswith("tests/"))
    paths = {*tests, *(path for subject in SUBJECTS for path in subject.paths)}
    assert [path for path in paths if not any(REPOSITORY.glob(path))] == []
