"""The parts of install.yml that need neither Ansible nor a cluster."""

import os
from pathlib import Path
from typing import Any

import pytest
from ansible_collections.trialboot.nodes.plugins.plugin_utils.deb_file import install_deb
from ansible_collections.trialboot.nodes.plugins.plugin_utils.errors import StopError
from ansible_collections.trialboot.nodes.plugins.plugin_utils.kubectl_plugin import install_plugin
from ansible_collections.trialboot.nodes.plugins.plugin_utils.monitoring import choose_monitoring
from ansible_collections.trialboot.nodes.plugins.plugin_utils.recovery_report import (
    format_recovery,
)
from ansible_collections.trialboot.nodes.plugins.plugin_utils.safe_text import (
    make_harmless,
    make_harmless_throughout,
)
from ansible_collections.trialboot.nodes.plugins.plugin_utils.shell import Result, Shell

from tests.fakes.folder import write
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.status_enums import ProtectionLevel
from trialboot.features.doctor.rules.diagnosis import Diagnosis
from trialboot.features.doctor.rules.facts_and_rows import DoctorRow, Severity, lowers, warning
from trialboot.features.doctor.screen import diagnosis_to_json

# --- foreign text -------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("text", "shown"),
    [
        ("a\n\tb → «ü»", "a\n\tb → «ü»"),
        ("\x1b]0;title\x07\x9b2J", "\\x1b]0;title\\x07\\x9b2J"),
        ("5%\r100%\r\ndone", "5%\n100%\ndone"),
        ("\N{RIGHT-TO-LEFT OVERRIDE}\udcff", "\\u202e\\udcff"),
    ],
)
def test_text_keeps_its_lines_and_loses_its_power(text: str, shown: str) -> None:
    assert make_harmless(text) == make_harmless(shown) == shown


def test_result_is_harmless_at_each_depth() -> None:
    result = {"failed": True, "rows": [{"\x07": "\x1b", "count": 1}]}
    wanted = {"failed": True, "rows": [{"\\x07": "\\x1b", "count": 1}]}
    assert make_harmless_throughout(result) == wanted


# --- the closing report -------------------------------------------------------------------------

NO_WATCHDOG = lowers("there is none", "load its driver", subject="hardware watchdog")
REBOOTS = warning("it reboots without asking", "set it to «false»", subject="automatic reboots")


def node(*rows: DoctorRow, mode: str = "armed", level: Any = ProtectionLevel.FULL) -> Any:
    diagnosis = Diagnosis(level=level, reasons=(), notes=(), rows=rows, is_armed=mode == "armed")
    return {"mode": mode, "doctor": diagnosis_to_json(diagnosis)}


def test_report_says_what_does_not_recover_and_each_warning_once() -> None:
    nodes = {"a": node(NO_WATCHDOG, REBOOTS), "b": node(NO_WATCHDOG, REBOOTS), "c": node(REBOOTS)}
    assert format_recovery(nodes, ["A note."]).splitlines()[2:] == [
        "NODE  MODE   LOST NETWORK  EMERGENCY MODE  KERNEL PANIC  HANG",
        "a     armed  yes           yes             yes           NO",
        "b     armed  yes           yes             yes           NO",
        "c     armed  yes           yes             yes           yes",
        "",
        "warning for a, b: hang: the node stays down until you reset it (load its driver)",
        "warning for all nodes: automatic reboots: it reboots without asking",
        "    → set it to 'false'",
        "",
        "A note.",
    ]


@pytest.mark.parametrize(
    ("found", "answer"),
    [
        (node(mode="observe"), "once armed"),
        (node(DoctorRow(Severity.BLOCKS, "no one-shot", subject="one-shot")), "NO"),
        (node(level=Unknown("the menu cannot be read")), "unknown"),
        ({"mode": "armed", "doctor": {"level": "full", "rows": []}}, "unknown"),
    ],
    ids=["observing", "cannot roll back", "not known", "an older package"],
)
def test_report_says_yes_only_of_a_node_that_would_roll_back(found: Any, answer: str) -> None:
    row = format_recovery({"a": found}, []).splitlines()[3]
    assert " ".join(row.split()[2:]) == " ".join([answer] * 4)


def test_report_does_not_name_each_of_many_nodes() -> None:
    nodes = {f"n{number}": node(*[REBOOTS] * (number > 0)) for number in range(40)}
    assert "for n1, n2, n3, n4, n5 and 34 more: automatic" in format_recovery(nodes, [])


# --- the labels for a Prometheus ----------------------------------------------------------------

STACK = {"matchLabels": {"release": "stack"}}
EVERYWHERE = {"ruleNamespaceSelector": {}, "scrapeConfigNamespaceSelector": {}}


def term(key: str, operator: str, *values: str) -> dict[str, Any]:
    return {"matchExpressions": [{"key": key, "operator": operator, "values": values}]}


def prometheus(rules: Any, scrapes: Any, **more: Any) -> dict[str, Any]:
    spec = {"ruleSelector": rules, "scrapeConfigSelector": scrapes, **more}
    return {"metadata": {"namespace": "monitoring", "name": "main"}, "spec": spec}


@pytest.mark.parametrize(
    ("server", "namespace", "labels"),
    [
        (prometheus(STACK, STACK, **EVERYWHERE), "trialboot-system", {"release": "stack"}),
        (prometheus({}, {}), "monitoring", {}),
        (prometheus({}, {}, ruleNamespaceSelector={}), "monitoring", {}),
        (
            prometheus({}, {}, **dict.fromkeys(EVERYWHERE, term("team", "Exists"))),
            "monitoring",
            {},
        ),
        (
            prometheus(term("release", "In", "other", "stack"), STACK),
            "monitoring",
            {"release": "stack"},
        ),
        (
            prometheus(term("role", "Exists"), term("release", "NotIn", "old")),
            "monitoring",
            {"role": "trialboot"},
        ),
    ],
)
def test_objects_go_where_prometheus_looks(server: Any, namespace: str, labels: Any) -> None:
    found = choose_monitoring([prometheus(None, None), server], {"monitoring": {"team": "ops"}})
    assert found.values == {"prometheus": "operator", "namespace": namespace, "labels": labels}


@pytest.mark.parametrize(
    "servers",
    [
        [],
        [prometheus(STACK, None)],
        [prometheus(STACK, term("release", "DoesNotExist"))],
        [prometheus({}, {}, **dict.fromkeys(EVERYWHERE, term("team", "Exists")))],
    ],
)
def test_note_says_that_nothing_would_select_the_alerts(servers: Any) -> None:
    found = choose_monitoring(servers, {"monitoring": {}})
    assert found.values["prometheus"] == "configmap"
    assert "For alerts, give" in found.note


# --- the plugin ---------------------------------------------------------------------------------

OWN = ".local/bin/kubectl-trialboot"


def write_plugin(folder: Path, name: str, version: str) -> Path:
    file = write(folder, name, f"print('trialboot {version}')\n")
    file.chmod(0o755)
    return file


@pytest.fixture
def home(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """A home folder that also has the files of a release."""
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setenv("PATH", f"{tmp_path}/system:{tmp_path}/.local/bin")
    write_plugin(tmp_path, "kubectl-trialboot", "0.12.0").chmod(0o644)
    return tmp_path


def test_plugin_is_installed_once(home: Path) -> None:
    assert install_plugin(home, is_dry=True).is_changed
    assert not (home / OWN).exists()
    assert install_plugin(home, is_dry=False).is_changed
    assert os.access(home / OWN, os.X_OK)
    assert install_plugin(home, is_dry=False) == ((), False)


def test_each_run_says_that_the_folder_is_not_in_the_path(
    home: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("PATH", "/nowhere")
    for _ in range(2):
        assert "Add that folder to your PATH" in install_plugin(home, is_dry=False).notes[0]


@pytest.mark.parametrize(("present", "then"), [("0.9.0", "0.12.0"), ("0.13.0", "0.13.0")])
def test_only_an_older_plugin_is_replaced(home: Path, present: str, then: str) -> None:
    file = write_plugin(home, OWN, present)
    install_plugin(home, is_dry=False)
    assert then in file.read_text()


def test_plugin_in_another_folder_is_only_reported(home: Path) -> None:
    file = write_plugin(home, "system/kubectl-trialboot", "0.9.0")
    assert f"{file} is older" in install_plugin(home, is_dry=False).notes[0]
    assert ("0.9.0" in file.read_text(), (home / OWN).exists()) == (True, False)


def test_plugin_that_cannot_be_installed_fails_nothing(home: Path) -> None:
    assert "no kubectl-trialboot beside" in install_plugin(home / "docs", is_dry=False).notes[0]
    write(home, ".local", "a file")
    assert "could not be installed" in install_plugin(home, is_dry=False).notes[0]


# --- the package --------------------------------------------------------------------------------


def run_apt(*answers: str, present: str = "") -> list[str]:
    """Install on a node whose apt-get says these errors in turn, and return its commands."""
    errors, commands = iter(answers), []

    def run(script: str) -> Result:
        if script.startswith("dpkg-"):
            return Result(0, "1.0" if script.startswith("dpkg-deb") else present, "")
        commands.append("update" if " update " in script else "install")
        error = next(errors)
        return Result(100 if error else 0, error, "")

    install_deb(Shell(run, print, patience=1, pause=0), "file.deb")
    return commands


def test_apt_runs_only_if_the_package_is_not_fully_installed() -> None:
    assert run_apt(present="installed 1.0") == []
    assert run_apt("", present="half-configured 1.0") == ["install"]


def test_old_lists_are_fetched_again() -> None:
    gone = "E: Failed to fetch http://archive/pool/python3-psutil_5.9.0_amd64.deb  404  Not Found"
    locked = "E: Could not get lock /var/lib/apt/lists/lock. It is held by process 7 (apt-get)"
    assert run_apt(gone, locked, "", "") == ["install", "update", "update", "install"]


def test_other_error_of_apt_is_shown_at_once() -> None:
    with pytest.raises(StopError, match=r"install trialboot 1\.0\.\nE: Packages were downgraded"):
        run_apt("E: Packages were downgraded and -y was used without --allow-downgrades.")
