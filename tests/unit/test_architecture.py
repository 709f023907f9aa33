"""The house keeps its floors, and its plan on paper is the one that was built."""

import ast
import io
import os
import pkgutil
import re
import subprocess
import sys
import tokenize
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator
from functools import cache
from importlib.util import find_spec
from pathlib import Path

import pytest

from tests.unit.recorded import compare_block
from trialboot.core.trial.state_machine.transitions import LEGAL
from trialboot.features.fleet.rules.turns.at_risk import RISK_RULES, AtRiskReason
from trialboot.package_rollout.failures.failure_states import FAILURE_MOVES
from trialboot.package_rollout.turn.turn_states import TURN_MOVES

ROOT = Path(__file__).parents[2]
AGENT = ROOT / "agent"
DAEMON = "trialboot.daemon.process"
MODULES = sorted((AGENT / "trialboot").rglob("*.py"))
# Third-party libraries: pyproject.toml says in which one module each of them is at home.
LIBRARIES = {"dbus", "systemd", "psutil", "pyroute2", "prometheus_client", "yaml", "tomli"}
LIBRARIES |= {"tomllib"}  # Python 3.10 lacks it
FORBIDDEN_NAMES = {"util", "utils", "common", "helper", "helpers", "manager", "misc"}
RERUN_OTHERS = {
    "tests/unit/core/checks/test_mutations.py",
    "tests/unit/verification/test_both_modes.py",
}
"""These run other tests' cases on each mutant or in each mode, so they import them."""
RUN_BY_OLDER_RELEASES = {"tests/bus/test_downgrade.py", "tests/unit/released/test_mixed_fleet.py"}
"""The scripts in these files import from the code of a release."""
FROM_IMPORT = re.compile(r"\bfrom ((?:trialboot|tests)\b[\w.]*) import (\([^)]*|[^;\n\"'#]*)")
PLAIN_IMPORT = re.compile(r"\bimport (?:[\w.]+, )*((?:trialboot|tests)\.[\w.]+)")


def imported(module: Path) -> Iterator[str]:
    for node in ast.walk(ast.parse(module.read_text(encoding="utf-8"))):
        if isinstance(node, ast.Import):
            yield from (name.name for name in node.names)
        if isinstance(node, ast.ImportFrom):
            assert node.level == 0, f"relative import in {module}"
            yield node.module or ""


def names_in_script(script: str) -> set[str]:
    """Return the full names that a script imports from this checkout, or uses of such a module."""
    names = set(PLAIN_IMPORT.findall(script))
    for module, listed in FROM_IMPORT.findall(script):
        for words in filter(None, map(str.split, listed.lstrip("(").split(","))):
            used = re.findall(rf"(?<![\w./]){re.escape(words[-1])}(\.\w+)", script)
            names |= {f"{module}.{words[0]}{attribute}" for attribute in ("", *used)}
    return names


@cache
def imports_of_tests() -> dict[str, tuple[set[str], set[str]]]:
    """Return, for each file in tests/, the names that it imports and those that its scripts do."""
    found = {}
    for path in sorted((ROOT / "tests").rglob("*.py")):
        own, scripts = found[str(path.relative_to(ROOT))] = set(), set()
        for node in ast.walk(ast.parse(path.read_bytes())):
            if isinstance(node, ast.Import):
                own.update(name.name for name in node.names)
            elif isinstance(node, ast.ImportFrom):
                own.update(f"{node.module}.{name.name}" for name in node.names)
            elif isinstance(node, ast.Constant) and "import " in str(node.value):
                scripts.update(names_in_script(str(node.value)))
    return found


def exists(name: str) -> bool:
    try:
        pkgutil.resolve_name(name)
    except (ImportError, AttributeError, ValueError):
        return False
    return True


def test_modules_import_only_trialboot_stdlib_and_approved_libraries() -> None:
    known = {"trialboot", *sys.stdlib_module_names, *LIBRARIES}
    found = ((module, name) for module in MODULES for name in imported(module))
    assert [(module, name) for module, name in found if name.partition(".")[0] not in known] == []


def test_no_module_has_generic_name_like_utils() -> None:
    assert [module for module in MODULES if module.stem in FORBIDDEN_NAMES] == []


def test_public_class_names_are_unique() -> None:
    found = Counter(
        node.name
        for module in MODULES
        for node in ast.parse(module.read_text(encoding="utf-8")).body
        if isinstance(node, ast.ClassDef) and not node.name.startswith("_")
    )
    assert [name for name, times in found.items() if times > 1] == []


def declared_records(module: Path) -> Iterator[set[str]]:
    """Yield, for each record that a module declares, the modules from which it takes the type."""
    tree = ast.parse(module.read_text(encoding="utf-8"))
    imports = (node for node in tree.body if isinstance(node, ast.ImportFrom))
    homes = {name.asname or name.name: node.module for node in imports for name in node.names}
    for call in ast.walk(tree):
        if isinstance(call, ast.Call) and re.fullmatch(
            r"(records\.)?Record(\[.*\])?", ast.unparse(call.func)
        ):
            names = (node.id for node in ast.walk(call.args[1]) if isinstance(node, ast.Name))
            yield {homes.get(name, "") for name in names}


def test_records_are_declared_in_one_folder_unless_type_belongs_to_feature() -> None:
    found = [
        (module.relative_to(AGENT / "trialboot").parts, homes)
        for module in MODULES
        if "Record" in module.read_text(encoding="utf-8")
        for homes in declared_records(module)
    ]
    elsewhere = [
        "/".join(path)
        for path, homes in found
        if path[0] != "records"
        and not any(home.startswith(f"trialboot.features.{path[1]}.") for home in homes)
    ]
    assert len(found) > 50
    assert elsewhere == []


def test_tests_import_from_support_modules_not_from_other_tests() -> None:
    wrong = [
        f"{path}: {name}"
        for path, (own, scripts) in imports_of_tests().items()
        for name in sorted(own | scripts)
        if re.match(r"tests\b.*\.test_", name) and path not in RERUN_OTHERS
    ]
    assert wrong == []


def test_scripts_in_tests_import_only_names_that_exist() -> None:
    """Many run only in machines and containers, where a moved name would fail hours later."""
    names = [
        (path, name)
        for path, (_, scripts) in imports_of_tests().items()
        for name in sorted(scripts)
        if path not in RUN_BY_OLDER_RELEASES
    ]
    assert any(path.startswith("tests/vm/") for path, _ in names)
    assert [(path, name) for path, name in names if not exists(name)] == []


@pytest.mark.parametrize(
    ("script", "names"),
    [
        ("import sys, OURS.a.b; print(1)", {"a.b"}),
        ("from OURS.a import b, c\nb.d(x.c.e)", {"a.b", "a.c", "a.b.d"}),
        ("from OURS import (\n    a as b,\n)\nb.c()", {"a", "a.c"}),
    ],
)
def test_imports_from_trialboot_are_found_in_embedded_scripts(
    script: str, names: set[str]
) -> None:
    found = names_in_script(script.replace("OURS", "trialboot"))
    assert found == {f"trialboot.{name}" for name in names}


@cache
def modules_of(entry: str) -> str:
    program = f"import sys, {entry}; print(*sys.modules)"
    environment = {**os.environ, "PYTHONPATH": str(AGENT)}
    done = subprocess.run(
        [sys.executable, "-c", program], env=environment, capture_output=True, check=True
    )
    return done.stdout.decode()


@pytest.mark.parametrize("module", ["core.baseline", "core.sample", "core.update.host_snapshot"])
def test_daemon_does_not_load_what_only_workers_read(module: str) -> None:
    """Their classes would take the daemon over its limit of memory."""
    assert find_spec(f"trialboot.{module}")
    assert f"trialboot.{module}" not in modules_of(DAEMON).split()


def test_daemon_imports_nothing_after_its_start() -> None:
    """Its package may have been upgraded by then."""
    loaded = modules_of(DAEMON).split()
    files = (Path(find_spec(name).origin) for name in loaded if name.startswith("trialboot"))
    alternatives = {"tomli", "tomllib"}
    assert {name for file in files for name in imported(file)} <= {*loaded, *alternatives}


def test_daemon_does_not_import_worker_modules_or_heavy_libraries() -> None:
    for_workers = (
        "loaders",
        "menus",
        "checks.compare_with_baseline",
        "prometheus_client",
        "yaml",
        "ssl",
        "upgrade_plan",
        "psutil",
    )
    unused = ("asyncio", "pyroute2", " http ", " gi ")
    assert [name for name in (*for_workers, *unused) if name in modules_of(DAEMON)] == []


def draw_states(first: str, moves: Iterable[tuple[str, str, str]]) -> str:
    arrows = "".join(f"    {one} --> {other}: {label}\n" for one, other, label in moves)
    return f"```mermaid\nstateDiagram-v2\n    [*] --> {first}\n{arrows}```\n"


def test_documented_phase_diagram_matches_transition_table() -> None:
    moves = ((one, other, label) for (one, other), label in LEGAL.items())
    compare_block(ROOT / "docs/dev/architecture.md", "phases", draw_states("steady", moves))


@pytest.mark.parametrize(("name", "table"), [("failure", FAILURE_MOVES), ("turn", TURN_MOVES)])
def test_documented_diagram_of_a_package_state_matches_its_table(name, table) -> None:
    labels = defaultdict(list)
    for state, row in table.items():
        for event, after in row.items():
            if after is not state:
                labels[state.value, after.value].append(event.value)
    moves = ((*pair, ", or ".join(events)) for pair, events in labels.items())
    compare_block(ROOT / "docs/dev/architecture.md", name, draw_states("none", moves))


def test_documented_diagram_of_nodes_at_risk_matches_its_table() -> None:
    def draw_reason(reason: AtRiskReason | None) -> str:
        return f'{reason.name}(["{reason}"])' if reason else 'NONE(["not at risk"])'

    arrows = "".join(
        f'    {kind.__name__} -- "({number}) {rule.label}" --> {draw_reason(rule.reason)}\n'
        for number, rule in enumerate(RISK_RULES, 1)
        for kind in rule.kinds
    )
    drawn = f"```mermaid\nflowchart LR\n{arrows}```\n"
    compare_block(ROOT / "docs/dev/architecture.md", "at-risk", drawn)


@pytest.mark.parametrize(
    "module", ["core.rollout.board", "core.verdict", "core.packages.transaction"]
)
def test_status_does_not_load_the_rules(module: str) -> None:
    """Their classes would double its time."""
    assert find_spec(f"trialboot.{module}")
    assert f"trialboot.{module}" not in modules_of("trialboot.cli.status").split()


ROLLOUT = [
    path
    for folder in (
        "core/rollout",
        "features/fleet/rules",
        "package_rollout/failures",
        "package_rollout/turn",
    )
    for path in sorted((AGENT / "trialboot" / folder).rglob("*.py"))
]


def list_constants(module: Path) -> Iterator[tuple[str, str]]:
    for node in ast.parse(module.read_text(encoding="utf-8")).body:
        if isinstance(node, ast.AnnAssign) and ast.unparse(node.target).isupper():
            yield ast.unparse(node.target), ast.unparse(node.value)


def test_no_constant_of_the_rollout_shares_its_name_with_another_value() -> None:
    values = defaultdict(set)
    for module in MODULES:
        for name, value in list_constants(module):
            if module in ROLLOUT or not name.startswith("_"):
                values[name.lstrip("_")].add(value)
    names = {name.lstrip("_") for module in ROLLOUT for name, _ in list_constants(module)}
    assert sorted(name for name in names if len(values[name]) > 1) == []


def test_rollout_has_the_old_words_only_as_stored_keys() -> None:
    old = {
        "said",
        "like",
        "unwell",
        "doubts",
        "volunteers",
        "serves",
        "claim",
        "claims",
    }
    found = {
        (module.name, token.string)
        for module in ROLLOUT
        for token in tokenize.generate_tokens(io.StringIO(module.read_text("utf-8")).readline)
        if token.type == tokenize.NAME and old.intersection(token.string.lower().split("_"))
    }
    assert found == set()


def count_parts(node: ast.AST) -> int:
    """Return how many tests a condition has, with those of the conditions in its branches."""
    match node:
        case ast.BoolOp():
            return sum(map(count_parts, node.values))
        case ast.UnaryOp(op=ast.Not()):
            return count_parts(node.operand)
        case ast.IfExp():
            nested = (x for x in (node.body, node.orelse) if isinstance(x, ast.IfExp | ast.BoolOp))
            return count_parts(node.test) + sum(map(count_parts, nested))
        case _:
            return 1


def test_no_condition_of_the_rollout_has_more_than_three_parts() -> None:
    found = {
        f"{module.name}:{node.lineno}"
        for module in ROLLOUT
        for node in ast.walk(ast.parse(module.read_text(encoding="utf-8")))
        if count_parts(node) > 3
    }
    assert found == set()


def test_architecture_gives_the_true_size_of_the_trusted_code() -> None:
    text = (ROOT / "docs/dev/architecture.md").read_text(encoding="utf-8")
    (told,) = re.findall(r"all that they import, they have about ([\d,]+) lines", text)
    settings = (ROOT / "pyproject.toml").read_text(encoding="utf-8")
    listed = settings.partition('name = "Trusted code')[2].partition("source_modules")[2]
    entries = re.findall(r"trialboot\.(?:daemon|workers)\.\w+", listed.partition("]")[0])
    loaded = (x for x in modules_of(", ".join(entries)).split() if x.startswith("trialboot"))
    lines = sum(Path(find_spec(name).origin).read_bytes().count(b"\n") for name in loaded)
    assert int(told.replace(",", "")) == pytest.approx(lines, rel=0.05)


def test_only_migrations_name_a_release() -> None:
    release = re.compile(r"(?<![\d.])0\.[1-9]\d?\.0(?!\.?\d)")
    places = {x.relative_to(AGENT) for x in MODULES if release.search(x.read_text("utf-8"))}
    assert {str(x) for x in places if "migrations" not in str(x)} <= {"trialboot/__init__.py"}


@pytest.mark.parametrize(
    ("entry", "module"),
    [
        ("cli.status", "hashlib"),
        ("cli.status", "trialboot.core.packages.package_changes"),
        ("workers.verify", "trialboot.core.rollout.board_entries"),
        ("workers.verify", "trialboot.features.load_test.libbpf"),
        ("workers.prove", "trialboot.core.baseline.baseline"),
        ("workers.view_cluster", "trialboot.core.sample.network_facts"),
        ("cluster.read_node_and_pods", "trialboot.core.baseline.baseline"),
    ],
)
def test_frequent_programs_do_not_load_what_they_rarely_need(entry: str, module: str) -> None:
    assert find_spec(module)
    assert module not in modules_of(f"trialboot.{entry}").split()
