"""Reads a node in all three ways: `next --now`, the snapshot worker, and the package runs."""

import io
import json
from contextlib import redirect_stderr, redirect_stdout, suppress

from tests.unit.scenarios.node import Node
from trialboot.cli import commands as cli
from trialboot.core.basic_host_facts import BootId
from trialboot.core.errors import TrialbootError
from trialboot.daemon.package_runs import PackageRuns
from trialboot.workers import snapshot


def look(host: Node) -> int:
    """Look in all three ways; give the exit code of the first."""
    screen = io.TextIOWrapper(io.BytesIO(), encoding="utf-8")
    with redirect_stdout(screen), redirect_stderr(io.StringIO()):
        code = cli.main(["next", "--now", "--json"], host.host)
    screen.flush()
    if code == 0:
        screen.seek(0)
        assert json.load(screen)["format"] == 1
    with suppress(TrialbootError):
        snapshot.work(host.host)
    with suppress(TrialbootError):
        runs = PackageRuns(host.host, BootId("b"))
        runs.import_hook_notes()
        runs.delete_imported_notes()
    return code
