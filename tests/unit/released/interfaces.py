"""Lists every interface that people and programs use, as lines that releases are compared by.

`python3 -m tests.unit.released.interfaces` prints today's as JSON. With `--release` it adds them
to those that are promised already: to be done once, at the commit of the release.
"""

import argparse
import json
import logging
import re
import sys
import types
from collections.abc import Callable, Iterable, Iterator
from contextlib import redirect_stderr, redirect_stdout
from dataclasses import fields, is_dataclass
from enum import Enum
from io import StringIO
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Final, Union, get_args, get_origin, get_type_hints

import yaml
from prometheus_client.parser import text_string_to_metric_families

from tests.fakes.folder import folder_host
from tests.unit.boot_hosts import protected
from tests.unit.cli.shell import Shell
from tests.unit.released import samples
from tests.unit.report.states import next_boot, state
from trialboot.cli import rehearse as rehearsal
from trialboot.cli.commands import GROUPS
from trialboot.cli.commands_without_daemon import OUTCOME_CODES
from trialboot.cli.parser import build_parser
from trialboot.cluster import update_node_object
from trialboot.config import Config
from trialboot.core.baseline.baseline import Baseline, BaselineAmendments
from trialboot.core.basic_host_facts import ApiServerContact, Unknown
from trialboot.core.checks.network.active_proof import ProofResult
from trialboot.core.checks.no_baseline_reason import NoBaselineReason
from trialboot.core.checks.operator_checks import OperatorCheckLevel
from trialboot.core.checks.operator_checks import judge_operator_check_exit as judge_result
from trialboot.core.errors import ClusterAwayError, ClusterError, HostError
from trialboot.core.packages.package_changes import Package
from trialboot.core.packages.transaction import Transaction
from trialboot.core.python_compat import TextEnum
from trialboot.core.record_codec import field_names_by_stored_key as stored_keys
from trialboot.core.record_codec import stored_class_name as stored_name
from trialboot.core.rollout.board import (
    BoardMembership,
    BoardSettings,
    Gate,
    LastBoardAnswer,
    OneShotAwaitingTurn,
)
from trialboot.core.sample.cluster_view import ClusterView
from trialboot.core.status_enums import Outcome
from trialboot.core.trial.desired_node_state import DesiredNodeState
from trialboot.core.trial.events import Judgement
from trialboot.core.trial.how_boots_ended import BootEnds
from trialboot.core.trial.next_boot_summary import NextBoot
from trialboot.core.trial.queries.boot_marker_evidence import PredictedBoot
from trialboot.core.trial.queries.downtime import Downtime
from trialboot.core.trial.state import Decision, Trial
from trialboot.core.trial.state_machine.drill import DrillOrder
from trialboot.core.update.host_snapshot import BootedSet, StartedLoaderPrograms
from trialboot.core.update.used_modules import UsedModule
from trialboot.core.verdict import Verdict
from trialboot.daemon import bus, journal_logging
from trialboot.features.doctor.screen import diagnosis_to_json as json_of
from trialboot.features.fleet.kubectl import arguments as plugin
from trialboot.features.fleet.rules.board.board_format import entry_key
from trialboot.features.fleet.rules.board.board_format import serialize_entry as entry_text
from trialboot.features.fleet.rules.overview import node_summary
from trialboot.features.fleet.rules.polls.poll_state import PollState
from trialboot.features.fleet.rules.soaks.soak_checks import SoakBaseline
from trialboot.features.fleet.rules.turns.turn_reservation import TurnReservation
from trialboot.features.history.history_file import HISTORY
from trialboot.features.history.rules.boots import PastBoot
from trialboot.features.load_test.rules.result import KeptObjectsManifest, LoadTestResults
from trialboot.features.notify.rules.notification import (
    NotifiedEvent,
    PendingDelivery,
    StateBehindNotifications,
)
from trialboot.features.notify.rules.notification import notification_to_json as document_of
from trialboot.features.rehearsal.rules.result import RehearsalResult
from trialboot.host import records
from trialboot.records.node_object_records import DeliveredNodeState, LastPodCheck
from trialboot.records.worker_trouble import Trouble
from trialboot.report.metrics import render_metrics_page as render

SOURCE: Final = Path(__file__).parents[3]
EXPECTED: Final = Path(__file__).parent / "interfaces.json"
RECORDS: Final = (
    Decision, DesiredNodeState, DeliveredNodeState, Trouble, Baseline, Transaction, Package,
    NextBoot, Judgement, BootedSet, KeptObjectsManifest, LoadTestResults, ProofResult, PastBoot,
    StateBehindNotifications, PendingDelivery, DrillOrder, RehearsalResult, ApiServerContact,
    BoardMembership, OneShotAwaitingTurn, LastBoardAnswer, PollState, Downtime, PredictedBoot,
    StartedLoaderPrograms, NoBaselineReason, LastPodCheck, BootEnds, TurnReservation, SoakBaseline,
    UsedModule, ClusterView,
)  # fmt: skip
_FREE_LABELS: Final = ("version", "mode", "running", "known_good", "program", "release")
_JSON: Final = {str: "text", bool: "truth", int: "number", float: "number", type(None): "null"}


def collect() -> dict[str, list[str]]:
    """List each interface under its name; sorted, so that two lists can be compared."""
    found = {
        "command line": _command_line(build_parser(GROUPS)[0]),
        "exit codes": _exit_codes(),
        "state file": _filled(samples.states()),
        "doctor --json": _keys(json_of(samples.DIAGNOSIS)),
        "verify --json": _fields_of(Judgement),
        "contract --json": _fields_of(Baseline),
        "JSON of other commands": _commands_json(),
        "configuration": _settings(Config),
        "contract.toml": _settings(BaselineAmendments),
        "programs of the operator": _operators_programs(),
        "bus": _bus(),
        "metrics": _metrics(),
        "journal": _journal(),
        "cluster": (
            update_node_object.OWNERSHIP,
            update_node_object.CONDITION,
            update_node_object.REPORTER,
        ),
        "board of the fleet": _board(),
        "labels and annotations": _node_summary(),
        "kubectl plugin": _command_line(plugin._build_parser()),
        "alerts": _alerts(),
        "values of the chart": _chart_values(),
        "units": (path.name for path in (SOURCE / "systemd").iterdir()),
        "installed files": _installed(),
        "entry points": _entry_points(),
        "package hooks": _hook_words(),
        "known-good.sh": _menu_words(),
        "records": (row for kind in RECORDS for row in _schema(kind)),
    }
    return {name: sorted(set(rows)) for name, rows in found.items()}


# --- what people type ---------------------------------------------------------------------------


def _command_line(parser: argparse.ArgumentParser, command: str = "") -> Iterator[str]:
    for action in parser._actions:
        if isinstance(action, argparse._SubParsersAction):
            for name, inner in action.choices.items():
                yield name
                yield from _command_line(inner, f"{name} ")
            continue
        if not action.option_strings:
            yield from (f"{command}{word}" for word in action.choices or (action.dest.upper(),))
        for option in action.option_strings:
            yield f"{command}{option}"
            yield from (f"{command}{option} {target}" for target in action.choices or ())


def _exit_codes() -> Iterator[str]:
    """List what commands end with, each on a host of its own."""
    yield from (f"verify, {outcome}: {code}" for outcome, code in OUTCOME_CODES.items())
    yield f"the API server refuses: {ClusterError.exit_code}"
    yield f"the API server is away: {ClusterAwayError.exit_code}"
    calm, changing, unknown = (
        state(Trial(), next_boot=next_boot(changes=changes))
        for changes in ((), next_boot().changes, Unknown("why"))
    )
    refused = state(Trial(), against_reboot=("why",))
    yield _ends("next", "--exit-code", case="nothing changes", known=calm)
    yield _ends("next", "--exit-code", case="something changes", known=changing)
    yield _ends("next", "--exit-code", case="not known", known=unknown)
    yield _ends("next", case="something changes", known=changing)
    yield _ends("may-reboot", case="yes", daemon=calm)
    yield _ends("may-reboot", case="no", daemon=refused)
    yield _ends("may-reboot", case="no daemon", broken=HostError("away"))
    yield _ends("may-reboot", case="the change waits for the fleet", daemon=samples.armed("why"))
    yield _ends("retry", case="interrupted", broken=KeyboardInterrupt())
    yield _ends("status", case="no state file")
    yield _ends("status", case="known", known=calm)
    yield _ends("contract", case="nothing learned")
    yield _ends("arm", case="wrong configuration", configuration="x = 1")
    yield _ends("arm", case="the host cannot undo a trial")
    yield _ends("doctor", case="the host cannot undo a trial")
    yield _ends("doctor", "--exit-code", case="the host cannot undo a trial")
    yield _ends("doctor", "--exit-code", case="changes are tried", make=protected)
    strict = 'boot.least_protection = "full"'
    yield _ends(
        "doctor", "--exit-code", case="no change is tried", make=protected, configuration=strict
    )
    yield _ends("config", "--check", case="no mistake", configuration='mode = "armed"')
    yield _ends("config", "--check", case="a mistake", configuration="x = 1")
    for case, found in samples.REHEARSALS.items():
        yield f"rehearse, {case}: {rehearsal.rehearsal_exit_code(found)}"
    yield _ends("no-such-command", case="wrong usage")


def _ends(*argv: str, case: str, **host: Any) -> str:
    code, _ = _run(*argv, **host)
    return f"{' '.join(argv)}, {case}: {code}"


def _run(
    *argv: str,
    known: dict[str, Any] | None = None,
    configuration: str = "",
    make: Callable[[Path], Path] = lambda folder: folder,
    **other: Any,
) -> tuple[int, str]:
    """Run a command on a host of its own, and return its exit code and what it has printed."""
    printed = StringIO()
    with TemporaryDirectory() as folder, redirect_stdout(printed), redirect_stderr(StringIO()):
        shell = Shell(make(Path(folder)), **other)
        if known:
            shell.knows(known)
        if configuration:
            shell.configure(configuration)
        try:
            code = shell.run(*argv)
        except SystemExit as end:  # argparse
            code = int(str(end.code))
    return code, printed.getvalue()


def _settings(kind: Any, prefix: str = "") -> Iterator[str]:
    hints = get_type_hints(kind)
    for field in fields(kind):
        hint = hints[field.name]
        if is_dataclass(hint):
            yield from _settings(hint, f"{prefix}{field.name}.")
        elif isinstance(hint, type) and issubclass(hint, TextEnum):
            yield from (f'{prefix}{field.name} = "{word}"' for word in hint)
        else:
            yield f"{prefix}{field.name}: {_JSON.get(hint, 'list of text')}"


# --- what programs read -------------------------------------------------------------------------


def _filled(values: Iterable[Any]) -> Iterator[str]:
    """List the keys that any of these values has, but for those that are empty in it."""
    rows = (row for value in values for row in _keys(value))
    yield from (row for row in rows if not row.endswith(": null"))


def never_filled(values: Iterable[Any]) -> list[str]:
    """Return the keys that are null in all of these values: nothing can be told of them."""
    rows = [row for value in values for row in _keys(value)]
    empty = {row.removesuffix(": null") for row in rows if row.endswith(": null")}
    filled = {re.match(r"[^:]*", row)[0] for row in rows if not row.endswith(": null")}  # type: ignore[index]  # it matches all
    return sorted(
        key for key in empty if not any(f"{one}.".startswith(f"{key}.") for one in filled)
    )


def _commands_json() -> Iterator[str]:
    """List the keys that commands print besides those that print one thing of the lists above."""
    busy = samples.busy()
    for command in ("next", "why", "fleet"):
        yield from (
            f"{command}: {key}" for key in json.loads(_run(command, "--json", known=busy)[1])
        )
    printed = {
        "may-reboot": _run("may-reboot", "--json", daemon=busy),
        "history": _run("history", "--json", make=_remembers),
        "config": _run("config", "--json"),
        "config --check": _run("config", "--check", "--json", configuration="x = 1"),
        "contract": _run("contract", "--json"),
    }
    for command, (_, text) in printed.items():
        yield from (f"{command}: {row}" for row in _filled([json.loads(text)]))
    yield from (f"rehearse: {row}" for row in _fields_of(RehearsalResult))


def _remembers(root: Path) -> Path:
    records.save(folder_host(root), HISTORY, samples.HISTORY)
    return root


def _operators_programs() -> Iterator[str]:
    """List what checks and notifiers are told, and what their exit codes mean."""
    for code in range(4):
        told = judge_result(
            "name", OperatorCheckLevel.REQUIRED, code=code, output=b"", seconds=0.0
        )
        yield f"checks.d, exit {code}: {told.answer}"
    yield from (f"notify.d, event: {event}" for event in NotifiedEvent)
    yield from (f"notify.d, document: {row}" for row in _keys(document_of(samples.NOTICE, "host")))


def _keys(value: Any, place: str = "") -> Iterator[str]:
    """List the keys of plain JSON values with what they hold."""
    if isinstance(value, dict) and not place.endswith((".checks", "counters", "by_release")):
        for key, item in value.items():
            yield from _keys(item, f"{place}.{key}" if place else key)
    elif isinstance(value, list):
        yield f"{place}: list"
        yield from _keys(value[0], f"{place}[]") if value else ()
    else:
        yield f"{place}: {_JSON.get(type(value), type(value).__name__)}"


def _fields_of(kind: Any, place: str = "") -> Iterator[str]:
    """List the keys that a value of this class has as JSON, with what they may hold."""
    kind = getattr(kind, "__supertype__", kind)
    if is_dataclass(kind):
        hints = get_type_hints(kind)
        for key, name in stored_keys(kind).items():
            yield from _fields_of(hints[name], f"{place}.{key}" if place else key)
    elif get_args(kind):
        place = place if get_origin(kind) in {Union, types.UnionType} else f"{place}[]"
        for one in get_args(kind):
            yield from () if one is Ellipsis else _fields_of(one, place)
    else:
        yield from (f"{place}: {word}" for word in _words(kind))


def _schema(kind: Any, seen: frozenset[Any] = frozenset()) -> Iterator[str]:
    """List what records hold of a class and of those in it, by the names that are on disk."""
    kind = getattr(kind, "__supertype__", getattr(kind, "STORED_FORM", kind))
    if not is_dataclass(kind):
        for one in get_args(kind):
            yield from _schema(one, seen)
        return
    if kind in seen:
        return
    hints = get_type_hints(kind)
    for name, hint in ((key, hints[name]) for key, name in stored_keys(kind).items()):
        yield from (f"{stored_name(kind)}.{name}: {word}" for word in _words(hint))
        yield from _schema(hint, seen | {kind})


def _words(hint: Any) -> Iterator[str]:
    hint = getattr(hint, "__supertype__", hint)
    if get_args(hint):
        form = "" if get_origin(hint) in {Union, types.UnionType} else "list of "
        inner = [one for one in get_args(hint) if one is not Ellipsis]
        yield from (f"{form}{word}" for one in inner for word in _words(one))
    elif isinstance(hint, type) and issubclass(hint, Enum):
        yield from (str(one.value) for one in hint)
    else:
        yield _JSON.get(hint) or stored_name(hint)


def _metrics() -> Iterator[str]:
    """List the metrics with their labels, and with the values of those that have a fixed set."""
    pages = (render(one, 0.0).decode() for one in (samples.measured(), samples.troubled()))
    for family in (one for page in pages for one in text_string_to_metric_families(page)):
        for sample in family.samples:
            labels = sorted(
                name if name in _FREE_LABELS else f'{name}="{value}"'
                for name, value in sample.labels.items()
            )
            yield f"{family.type} {sample.name}{{{','.join(labels)}}}"


class _Records(logging.Handler):
    """Keeps the fields of each log record that has a message id."""

    def __init__(self) -> None:
        super().__init__()
        self.rows: list[str] = []

    def emit(self, record: logging.LogRecord) -> None:
        told = vars(record)
        names = [name for name in told if name.startswith("TRIALBOOT_")]
        self.rows += [f"{told['MESSAGE_ID']} {name}".rstrip() for name in ("", *names)]


def _journal() -> list[str]:
    log, handler = logging.getLogger("trialboot"), _Records()
    level = log.level
    log.addHandler(handler)
    log.setLevel(logging.INFO)
    try:
        journal_logging.log_phase(Trial(), Trial())
        journal_logging.log_verdict(Verdict(outcome=Outcome.SOUND, reasons=("r",)))
        journal_logging.log_transaction(
            Transaction(key="k", manager="apt", boot="b", opened_at=1.0), ""
        )
        journal_logging.log_trouble("t")
    finally:
        log.removeHandler(handler)
        log.setLevel(level)
    return handler.rows


def _board() -> Iterator[str]:
    """List what operators write on the board, and what nodes of other versions read there."""
    for setting in fields(BoardSettings):
        yield setting.name
    yield from (f"gate: {word}" for word in Gate)
    for entry in samples.ENTRIES:
        yield f"{entry_key('NAME')}: is {json.loads(entry_text(entry))['is']}"
        yield from (f"{entry_key('NAME')}: {key}" for key in json.loads(entry_text(entry)))


def _node_summary() -> Iterator[str]:
    yield from (
        node_summary.PHASE_LABEL,
        node_summary.KNOWN_GOOD_LABEL,
        node_summary.WAITING_LABEL,
        node_summary.RETRY_ANNOTATION,
    )
    yield from (
        f"{node_summary.SUMMARY_ANNOTATION}: {row}" for row in _fields_of(node_summary.NodeSummary)
    )


def _alerts() -> Iterator[str]:
    for file in (SOURCE / "packaging/cluster/prometheus").glob("*.yml"):
        yield from re.findall(r"- alert: (\w+)", file.read_text())


def _chart_values() -> Iterator[str]:
    values = yaml.safe_load((SOURCE / "packaging/cluster/helm/trialboot/values.yaml").read_text())
    for name, value in values.items():
        yield from (f"{name}.{key}" for key in value) if isinstance(value, dict) else (name,)


def _bus() -> Iterator[str]:
    yield f"{bus.NAME} {bus.PATH} {bus.INTERFACE}"
    for name, member in vars(bus.DaemonBusMethods).items():
        if getattr(member, "_dbus_is_method", False):
            signature = f"({member._dbus_in_signature or ''}) → {member._dbus_out_signature or ''}"
            yield f"{member._dbus_interface}.{name}{signature}".rstrip(" →")
        if getattr(member, "_dbus_is_signal", False):
            yield f"signal {member._dbus_interface}.{name}({member._dbus_signature})"


# --- what starts the program --------------------------------------------------------------------


def _installed() -> Iterator[str]:
    for line in (SOURCE / "debian/trialboot.install").read_text().splitlines():
        file, folder = line.split()
        if not file.startswith("systemd/"):
            yield f"/{folder}/{Path(file).name}"


def _entry_points() -> Iterator[str]:
    scripts = re.search(
        r"^scripts = \{(.+)}$", (SOURCE / "pyproject.toml").read_text(), re.MULTILINE
    )
    assert scripts
    yield from (re.sub(r"\s", "", script) for script in scripts[1].split(","))
    yield "-m trialboot"
    for unit in (SOURCE / "systemd").glob("*.service"):
        yield from re.findall(r"-m trialboot\.[\w.]+", unit.read_text())


def _hook_words() -> Iterator[str]:
    """List what configuration files call and read: an edited one outlives an upgrade."""
    for name in ("dpkg/package-hook", "dnf/dnf5-hook"):
        script = (SOURCE / "packaging/node" / name).read_text()
        yield from re.findall(rf"^# +({Path(name).name} [a-z-]+)", script, re.MULTILINE)
    for line in (SOURCE / "debian/trialboot.install").read_text().splitlines():
        file, folder = line.split()
        if folder.startswith("etc/"):
            text = re.sub(r"^ *(#|//).*", "", (SOURCE / file).read_text(), flags=re.MULTILINE)
            yield from re.findall(r"/(?:usr/lib|run|boot)/trialboot/[\w.-]+(?: [a-z-]+\b)?", text)


def _menu_words() -> Iterator[str]:
    """List the variables by which the menu's script, which may be an edited one, is told."""
    script = (SOURCE / "packaging/node/grub/09_trialboot").read_text()
    yield from re.findall(r"\b([A-Z_]+)=''", script)


def main() -> None:
    """Print today's interfaces, or add them to those that are promised."""
    parser = argparse.ArgumentParser(description=main.__doc__)
    parser.add_argument("--release", action="store_true", help="write them to interfaces.json")
    is_release, found = parser.parse_args().release, collect()
    if not is_release:
        sys.stdout.write(_as_text(found))
        return
    if bare := never_filled(samples.states()):
        parser.error(f"samples.py has no state with a value for {', '.join(bare)}")
    expected = json.loads(EXPECTED.read_text())
    names = dict.fromkeys((*expected, *found))
    rows = {name: {*expected.get(name, ()), *found.get(name, ())} for name in names}
    EXPECTED.write_text(_as_text({name: sorted(each) for name, each in rows.items()}))


def _as_text(found: dict[str, list[str]]) -> str:
    return json.dumps(found, indent=1, ensure_ascii=False) + "\n"


if __name__ == "__main__":
    main()
