"""Text of others is fed into every source, and each exit is read: nothing in it does anything.

Sources are all texts of the state, of a trial and its history, of a diagnosis, of a notification
and of what goes to the cluster. Exits are screens, JSON, login text, metrics, the page for a
ticket, the journal, the programs of the operator, and the API server.
"""

import ast
import re
from pathlib import Path
from typing import Final

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from tests.fakes.folder import folder_host
from tests.unit.outputs import EXITS, states
from trialboot.core.text.safe_text import escape_to_single_line
from trialboot.report import state_file

AGENT: Final = Path(__file__).parents[2] / "agent/trialboot"
NASTY: Final = (
    *("\x1b[2J", "\x9b31m", "\r", "\n", "\nroot: ", "\x07", "\x7f"),
    *("\u202e", "\u2028", "\udce9"),
)
HOSTILE: Final = st.lists(st.sampled_from(NASTY) | st.text(max_size=3), min_size=1).map("".join)


@pytest.mark.parametrize("name", EXITS)
@settings(max_examples=15, deadline=None, suppress_health_check=[HealthCheck.too_slow])
@given(text=HOSTILE)
def test_untrusted_text_cannot_inject_control_characters_into_any_output(
    name: str, text: str
) -> None:
    shown = EXITS[name](text)
    assert re.sub("[\n\u200c\u200d]", "", shown).isprintable()
    assert shown.count("\n") == EXITS[name](escape_to_single_line(text)).count("\n")


def test_state_file_and_login_and_package_notices_contain_only_printable_text(
    tmp_path: Path,
) -> None:
    host = folder_host(tmp_path)
    for state in states("".join(NASTY)):
        state_file.write_state_and_login_message(host, state)
        state_file.write_package_run_notice(host, state)
        for path in (state_file.STATE_FILE, state_file.MESSAGE_OF_THE_DAY, state_file.NOTICE):
            assert host.path(path).read_text("utf-8").replace("\n", "").isprintable()


def test_no_module_writes_directly_to_stdout_or_stderr() -> None:
    """What writes to standard output or standard error by itself would pass the guard."""
    streams = {"stdout", "stderr", "__stdout__", "__stderr__"}
    found = {
        str(module.relative_to(AGENT))
        for module in AGENT.rglob("*.py")
        for node in ast.walk(ast.parse(module.read_text(encoding="utf-8")))
        if isinstance(node, ast.Attribute)
        and node.attr in {"write", "writelines"}
        and isinstance(node.value, ast.Attribute)
        and node.value.attr in streams
    }
    assert found == set()
