"""A rehearsal that is asked for by hand is one of the latest change."""

import json
from dataclasses import replace
from typing import Any

import pytest

from tests.fakes.folder import write
from tests.unit.cli.shell import Shell
from tests.unit.cli.test_looking import PACKAGE_RUN, seen
from trialboot.cli.rehearsal import code_of, lines_of
from trialboot.core.bootset import Fingerprint
from trialboot.core.errors import HostError
from trialboot.core.nextboot.rehearsal import Rehearsal
from trialboot.core.trial.may_reboot import NOT_LOOKED_AT


@pytest.mark.parametrize(("why", "waits"), [(NOT_LOOKED_AT, 60), (PACKAGE_RUN, 0)])
def test_what_was_not_looked_at_is_not_rehearsed(shell: Shell, why: str, waits: int) -> None:
    write(shell.root, "usr/bin/qemu-system-x86_64", "")
    shell.knows(seen(outdated=why))
    assert shell.run("rehearse") == HostError.exit_code
    assert f"nothing was rehearsed: {why}" in shell.err
    assert round(shell.clock.seconds) == waits


def test_with_nothing_to_rehearse_json_is_still_json(shell: Shell) -> None:
    def systemd(*words: Any, **_: Any) -> Any:
        return {"Job": (0,), "Result": "success"}.get(words[-1])

    write(shell.root, "usr/bin/qemu-system-x86_64", "")
    shell.knows(seen())
    assert shell.main(replace(shell.host, call=systemd), "rehearse", "--json") == 0
    assert json.loads(shell.out) == {"format": 1, "release": None}


def test_without_an_answer_it_is_told_what_is_refused_all_the_same() -> None:
    found = Rehearsal(
        fingerprint=Fingerprint("f"),
        release="6.2",
        programs="",
        at="t",
        initrd="junk",
        unknown="busy",
    )
    first, why = lines_of(found)
    assert (code_of(found), first) == (1, "Not rehearsed: busy.")
    assert why == "  - in a rehearsal its kernel could not use its initrd: junk"
