"""A pytest plugin that runs the collected tests against mutants of guards, in a sandbox.

A first pass records in which tests each mutant would behave differently. Then each mutant gets a
forked child, which runs only those tests until one fails.
"""

import gc
import importlib
import json
import os
import resource
import select
import signal
import sys
import time
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable
from contextlib import suppress
from functools import partial
from itertools import zip_longest
from types import ModuleType
from typing import Any

import pytest

from tests.mutation.mutants import Mutant, guard_mutants_of
from tests.mutation.sandbox import SCRATCH, confine

_RESULT = SCRATCH / "result.json"
_OWN_TURNS = 20
_MEMORY = 4 << 30
_FIRST_PASS_SECONDS = 3600
_TEST_SECONDS = 10
"""CPU time after which a test is left out of the first pass."""


class Runner:
    """Tries the mutants of modules that `wanted` accepts, and calls `report` for each."""

    def __init__(
        self,
        modules: Iterable[ModuleType],
        wanted: Callable[[str], bool],
        report: Callable[[str, str | None, int], None],
        limit: int | None = None,
    ) -> None:
        """`report` gets the mutant, the test that killed it, and the number of its tests.

        No mutant gets more than `limit` of them.
        """
        self._reached: set[str] = set()
        guards = [guard_mutants_of(module, self._reached.add) for module in modules]
        self.mutants = [mutant for one in guards for mutant in one.mutants]
        self.finished = False
        self._probes = [probe for one in guards for probe in one.probes]
        self._wanted, self._report, self._limit = wanted, report, limit
        self._on_failure: Callable[[pytest.Item, BaseException], None]
        self._items: dict[str, pytest.Item] = {}
        self._seconds: dict[str, float] = {}
        self._killers: dict[str, list[str]] = defaultdict(list)

    def pytest_collectreport(self, report: pytest.CollectReport) -> None:
        if report.failed:
            sys.exit(report.longreprtext)

    def pytest_runtest_makereport(self, item: pytest.Item, call: pytest.CallInfo) -> None:
        if call.excinfo and not call.excinfo.errisinstance(pytest.skip.Exception):
            self._on_failure(item, call.excinfo.value)

    def pytest_runtestloop(self, session: pytest.Session) -> bool:
        self._items = {item.nodeid: item for item in session.items}
        try:
            confine()
        except OSError as error:
            sys.exit(str(error))
        recorded = _in_child(self._record, _FIRST_PASS_SECONDS)
        if recorded is None:
            sys.exit("the tests crashed without any mutant")
        for test, why in recorded["failed"].items():
            print(f"left out, fails in the sandbox: {test}: {why}", file=sys.stderr)
        self._seconds = recorded["seconds"]
        print(f"{len(self._seconds)} tests, {sum(self._seconds.values()):.0f} s", file=sys.stderr)
        for name in recorded["imported"]:  # or each child would import them again
            importlib.import_module(name)
        gc.freeze()
        for mutant in self.mutants:
            if self._wanted(mutant.name):
                tests = recorded["tests"].get(mutant.name, [])
                self._report(mutant.name, self._find_killer(mutant, tests), len(tests))
        self.finished = True
        return True

    def _record(self) -> dict[str, Any]:
        failed: dict[str, str] = {}
        self._on_failure = lambda item, error: failed.update({item.nodeid: repr(error)[:200]})
        signal.signal(signal.SIGPROF, lambda *_: pytest.fail("it takes too long"))
        for install in self._probes:
            install()
        seconds, tests = {}, defaultdict(list)
        items = list(self._items.values())
        for item, following in zip_longest(items, items[1:]):
            self._reached.clear()
            signal.setitimer(signal.ITIMER_PROF, _TEST_SECONDS)
            start = time.process_time()
            item.ihook.pytest_runtest_protocol(item=item, nextitem=following)
            if item.nodeid not in failed:
                seconds[item.nodeid] = time.process_time() - start
                for name in self._reached:
                    tests[name].append(item.nodeid)
        signal.setitimer(signal.ITIMER_PROF, 0)
        imported = [name for name in sys.modules if name.startswith("trialboot.")]
        return {"failed": failed, "seconds": seconds, "tests": tests, "imported": imported}

    def _find_killer(self, mutant: Mutant, tests: list[str]) -> str | None:
        if not tests:
            return None
        tests = self._ordered(tests, mutant.place)[: self._limit]
        seconds = 20 + 30 * sum(self._seconds[test] for test in tests)
        killer = _in_child(partial(self._try, mutant, tests), seconds)
        if killer is None:
            return "a crash or the time limit"
        if killer:
            self._killers[mutant.place].append(killer)
        return killer or None

    def _ordered(self, tests: list[str], place: str) -> list[str]:
        """Order tests: killers in the same function, then the fastest of each file in turn.

        A file that is named after the function's module gets more turns.
        """
        killers, names = self._killers[place], place.split(".")[1:-1]
        taken: Counter[str] = Counter()
        turn = {}
        for test in sorted(tests, key=self._seconds.__getitem__):
            file = test.partition("::")[0]
            is_own = any(file.rpartition("/")[2].startswith(f"test_{name}") for name in names)
            taken[file] += 1 if is_own else _OWN_TURNS
            turn[test] = taken[file] * self._seconds[test]
        return sorted(tests, key=lambda test: (test not in killers, turn[test]))

    def _try(self, mutant: Mutant, tests: list[str]) -> str:
        self._on_failure = lambda item, _error: _leave_child(item.nodeid)
        items = [self._items[test] for test in tests]
        mutant.enter()
        for item, following in zip_longest(items, items[1:]):
            signal.setitimer(signal.ITIMER_PROF, 2 + 5 * self._seconds[item.nodeid])
            item.ihook.pytest_runtest_protocol(item=item, nextitem=following)
        return ""


def _in_child(function: Callable[[], object], seconds: float) -> Any:
    """Return what a function returns in a forked child; None if it crashes or takes too long."""
    _RESULT.unlink(missing_ok=True)
    child = os.fork()
    if child == 0:
        try:
            os.setsid()
            resource.setrlimit(resource.RLIMIT_AS, (_MEMORY, _MEMORY))
            for descriptor in (0, 1, 2):
                os.dup2(os.open(os.devnull, os.O_RDWR), descriptor)
            _leave_child(function())
        finally:
            os._exit(1)
    descriptor = os.pidfd_open(child)
    select.select([descriptor], [], [], seconds)
    os.close(descriptor)
    with suppress(ProcessLookupError):
        os.killpg(child, signal.SIGKILL)
    os.waitpid(child, 0)
    return json.loads(_RESULT.read_text()) if _RESULT.exists() else None


def _leave_child(result: object) -> None:
    _RESULT.write_text(json.dumps(result))
    os._exit(0)
