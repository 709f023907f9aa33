"""The queue goes on after a failure, and records and reports each job."""

import sys
from dataclasses import replace

import pytest

from tests.release_suite import report
from tests.release_suite.jobs import Job
from tests.release_suite.queue import run_jobs
from tests.release_suite.results import Outcome, Results
from tests.unit.release_suite.toy_package import build, new_table


@pytest.fixture
def package(tmp_path, monkeypatch):
    monkeypatch.setenv("TRIALBOOT_CACHE", str(tmp_path / "cache"))
    new_table(tmp_path)
    return build(tmp_path, {"program": "one build"})


def results_of(package):
    return Results.of(package, package.with_name("results.tsv"))


def job(name, script="", *, alone=False):
    """Return a job that adds its name to a file beside the package, and then runs a script."""
    return Job(name, ("sh", "-c", f'echo {name} >> "$TRIALBOOT_DEB.ran"; {script}'), alone)


def run(jobs, package):
    """Run the queue on one core, and return the names of the jobs that have run."""
    run_jobs(jobs, package, results_of(package), cores=1)
    return package.with_suffix(".deb.ran").read_text().split()


def outcomes(package):
    return [(attempt.job, attempt.outcome) for attempt in results_of(package).attempts()]


def test_failed_job_stops_no_other(package):
    assert run([job("bad", "echo why; false"), job("good")], package) == ["bad", "good"]
    assert outcomes(package) == [("bad", "failed"), ("good", "passed")]
    assert results_of(package).log("bad").read_text() == "why\n"


def test_job_that_needs_the_whole_machine_comes_last(package):
    assert run([job("large", alone=True), job("small")], package) == ["small", "large"]


def test_job_fails_if_a_test_is_skipped_for_an_unlisted_reason(package, tmp_path, monkeypatch):
    monkeypatch.setenv("PYTHONPATH", "agent")
    test = tmp_path / "test_needs_a_tool.py"
    test.write_text("import pytest\ndef test_it(): pytest.skip('no such tool')\n")
    pytest_with_our_plugins = (sys.executable, "-m", "pytest", "-p", "tests.conftest")
    run_jobs(
        [Job("skips", (*pytest_with_our_plugins, str(test)))], package, results_of(package), 1
    )
    assert outcomes(package) == [("skips", "failed")]
    assert "not listed in tests/skips.py" in results_of(package).log("skips").read_text()


def test_pytest_that_a_test_starts_adds_nothing_to_the_results(package, tmp_path):
    (tmp_path / "test_inner.py").write_text("def test_inner(): pass\n")
    inner = [sys.executable, "-m", "pytest", str(tmp_path / "test_inner.py")]
    outer = tmp_path / "test_outer.py"
    outer.write_text(f"import subprocess\ndef test_outer(): subprocess.check_call({inner})\n")
    results = results_of(package)
    run_jobs([Job("nested", (sys.executable, "-m", "pytest", str(outer)))], package, results, 1)
    (passed,) = results.passed_file.read_text().splitlines()
    assert passed.endswith("::test_outer")


def test_summary_names_each_job_and_each_test_that_has_ever_failed(package):
    results = results_of(package)
    before_fix = replace(results, digest="old")
    replace(results, version="0").record_job("three", Outcome.PASSED, 600)
    before_fix.record_job("one", Outcome.FAILED, 60)
    before_fix.record_job("one", Outcome.PASSED, 120)
    results.record_job("two", Outcome.FAILED, 60)
    (results.folder / "passed.tsv").write_text("1\tfailed\ta\n1\tpassed\ta\n1\tfailed\tb\n")
    results.passed_file.write_text("a\n")
    assert report.summary(results).splitlines() == [
        "   2 min  passed   one, before a fix (earlier failures: 1)",
        "   1 min  failed   two",
        "needed another try: a",
        "failed: b",
        f"4 minutes in all attempts; the logs are in {results.folder}",
    ]


def test_due_jobs_are_listed_with_reason_and_last_duration(package):
    results = results_of(package)
    results.record_job("old", Outcome.PASSED, 600)
    assert report.describe_due_jobs({"old": "a", "new": "b"}, results).splitlines() == [
        "  10 min  due      old: a",
        "   ? min  due      new: b",
    ]
    assert report.describe_due_jobs({}, results) == "no job is due"
