"""The queue goes on after a failure, resumes, and keeps the results of each version apart."""

import sys

import pytest

from tests.release_suite import report
from tests.release_suite.jobs import Job
from tests.release_suite.queue import due_jobs, run_jobs
from tests.release_suite.results import Results
from tests.unit.release_suite.toy_package import build


@pytest.fixture
def package(tmp_path, monkeypatch):
    monkeypatch.setenv("TRIALBOOT_CACHE", str(tmp_path / "cache"))
    return build(tmp_path, {"program": "one build"})


def results_of(package):
    return Results.of(package, package.with_name("results.tsv"))


def job(name, script="", *, alone=False):
    """Return a job that adds its name to a file beside the package, and then runs a script."""
    return Job(name, ("sh", "-c", f'echo {name} >> "$TRIALBOOT_DEB.ran"; {script}'), alone)


def run(jobs, package, *chosen):
    """Run the queue on one core, and return the names of the jobs that have run."""
    ran = package.with_suffix(".deb.ran")
    ran.write_text("")
    results = results_of(package)
    run_jobs(due_jobs(jobs, chosen, results), package, results, cores=1)
    return ran.read_text().split()


def test_failed_job_stops_no_other_and_only_it_is_run_again(package):
    jobs = [job("bad", "echo why; false"), job("good")]
    assert run(jobs, package) == ["bad", "good"]
    assert run(jobs, package) == ["bad"]
    results = results_of(package)
    assert results.passed_jobs() == {"good": results.digest}
    assert results.log("bad").read_text() == "why\nwhy\n"


def test_another_version_starts_from_the_beginning(package, tmp_path):
    run([job("good")], package)
    assert run([job("good")], build(tmp_path, {}, version="2")) == ["good"]


def test_another_machine_resumes_from_the_table(package, tmp_path, monkeypatch):
    run([job("first")], package)
    monkeypatch.setenv("TRIALBOOT_CACHE", str(tmp_path / "empty"))
    assert run([job("first"), job("second")], package) == ["second"]


def test_after_a_fix_only_chosen_and_failed_jobs_run_again(package, tmp_path):
    jobs = [job("affected"), job("other"), job("bad", "false")]
    run(jobs, package)
    fixed = build(tmp_path, {"program": "fixed"})
    assert run(jobs, fixed, "affected") == ["affected"]
    assert run(jobs, fixed, "affected") == []
    assert run(jobs, fixed) == ["bad"]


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
    assert not results_of(package).passed_jobs()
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
    results.table.write_text("1\told\tone\tfailed\t60\n1\told\tone\tpassed\t120\n")
    results.record_job("two", "failed", 60)
    (results.folder / "passed.tsv").write_text("1\tfailed\ta\n1\tpassed\ta\n1\tfailed\tb\n")
    results.passed_file.write_text("a\n")
    assert report.summary([job("one"), job("two"), job("three")], results).splitlines() == [
        "   2 min  passed   one, before a fix (earlier failures: 1)",
        "   1 min  failed   two",
        "          not run  three",
        "needed another try: a",
        "failed: b",
        f"4 minutes in all attempts; the logs are in {results.folder}",
    ]
