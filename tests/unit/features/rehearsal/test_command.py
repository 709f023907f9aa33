"""A rehearsal that is asked for by hand is one of the latest change."""

import json
from dataclasses import replace
from typing import Any

import pytest

from tests.fakes.folder import write
from tests.unit.cli.package_run import PACKAGE_RUN, seen
from tests.unit.cli.shell import Shell
from tests.unit.report.shown import lines_of
from trialboot.cli.rehearse import rehearsal_exit_code, render_rehearsal_screen
from trialboot.core.boot_set import Fingerprint
from trialboot.core.errors import HostError
from trialboot.core.status_enums import NOT_LOOKED_AT
from trialboot.features.rehearsal.rules.result import RehearsalResult


@pytest.mark.parametrize(("why", "waits"), [(NOT_LOOKED_AT, 60), (PACKAGE_RUN, 0)])
def test_rehearse_fails_if_snapshot_is_outdated(shell: Shell, why: str, waits: int) -> None:
    write(shell.root, "usr/bin/qemu-system-x86_64", "")
    shell.knows(seen(outdated=why))
    assert shell.run("rehearse") == HostError.exit_code
    assert f"nothing was rehearsed: {why}" in shell.err
    assert round(shell.clock.seconds) == waits


def test_json_output_is_valid_when_there_is_nothing_to_rehearse(shell: Shell) -> None:
    def systemd(*words: Any, **_: Any) -> Any:
        return {"Job": (0,), "Result": "success"}.get(words[-1])

    write(shell.root, "usr/bin/qemu-system-x86_64", "")
    shell.knows(seen())
    assert shell.main(replace(shell.host, call=systemd), "rehearse", "--json") == 0
    assert json.loads(shell.out) == {"format": 1, "release": None}


def test_refusal_is_shown_even_if_rehearsal_was_inconclusive() -> None:
    found = RehearsalResult(
        fingerprint=Fingerprint("f"),
        release="6.2",
        programs="",
        at="t",
        initrd="junk",
        unknown="busy",
    )
    assert rehearsal_exit_code(found) == 1
    assert lines_of(render_rehearsal_screen(found)) == [
        "REFUSED: 6.2",
        "result Not rehearsed: busy.",
        "refused in a rehearsal its kernel could not use its initrd: junk",
    ]


def test_progress_is_shown_while_rehearsal_unit_runs(shell: Shell) -> None:
    def systemd(*words: Any, **_: Any) -> Any:
        return {"Job": (int(shell.clock.seconds < 3),), "Result": "success"}.get(words[-1])

    write(shell.root, "usr/bin/qemu-system-x86_64", "")
    shell.knows(seen())
    assert shell.main(replace(shell.host, call=systemd), "rehearse") == 0
    assert shell.err.startswith("0:00  rehearsing in a small virtual machine")
