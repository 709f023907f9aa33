"""`trialboot report`: which trial it takes, and where the page goes."""

import pytest

from tests.unit.cli.shell import Shell
from tests.unit.core.trial.incident import BACK_BOOT, GOOD_BOOT, incident
from trialboot.features.history.history_file import HISTORY
from trialboot.host import records


@pytest.fixture
def node(shell: Shell) -> Shell:
    shell.write("/proc/sys/kernel/hostname", "node-7\n")
    records.save(shell.host, HISTORY, incident().history)
    return shell


@pytest.mark.parametrize(
    ("boot", "heading"),
    [
        ("", "<h1>The trial of 7.2.13+deb14-cloud-amd64 on node-7 failed"),
        (BACK_BOOT[:4], "<h1>The trial of 7.2.13+deb14-cloud-amd64 on node-7 failed"),
        (GOOD_BOOT, "<h1>The network of node-7 is as it should be"),
    ],
    ids=["the last failure", "a rollback", "another boot"],
)
def test_report_prints_html_page_for_selected_boot(node: Shell, boot: str, heading: str) -> None:
    assert node.run("report", "--boot", boot) == 0
    assert node.out.startswith("<!DOCTYPE html>")
    assert heading in node.out
    assert node.err == ""


def test_report_output_option_writes_page_to_file(node: Shell) -> None:
    node.host.path("/tmp").mkdir()
    assert node.run("report", "--output", "/tmp/trial.html") == 0
    assert node.host.read_text("/tmp/trial.html").startswith("<!DOCTYPE html>")
    assert (node.out, node.err) == ("", "written to /tmp/trial.html\n")


@pytest.mark.parametrize(
    ("histories", "option", "value", "why"),
    [
        (0, "--boot", "", "No boot is recorded yet"),
        (1, "--boot", "ffff", "no recorded boot begins with ffff"),
        (2, "--boot", GOOD_BOOT, "more than one recorded boot begins"),
        (1, "--output", "/no/folder/x.html", "/no/folder/x.html: No such file"),
    ],
)
def test_bad_boot_id_or_output_path_exits_74_with_reason(
    node: Shell, histories: int, option: str, value: str, why: str
) -> None:
    records.save(node.host, HISTORY, incident().history * histories)
    assert node.run("report", option, value) == 74
    assert node.err.startswith(f"trialboot: {why}")
