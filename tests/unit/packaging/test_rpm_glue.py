"""The few lines that tie trialboot to dnf and rpm never fail."""

import ast
import json
import re
import subprocess
import sys
import time
from pathlib import Path

import pytest

from tests.fakes.folder import folder_host
from tests.fakes.spooled import take_notes
from tests.unit.packaging.scripts import DASH, ROOT, run, write_program
from trialboot.core.packages.hook_note import HookNote

OURS = "/usr/lib/trialboot"
QUESTION = '{"op":"get","domain":"trans_packages","args":{"output":["action","full_nevra"]}}\n'
REFUSAL = (
    '{"op":"reply","requested_op":"get","domain":"trans_packages","status":"ERROR",'
    '"message":"Domain \\"trans_packages\\" used outside the hooks"}\n'
)
# Planned packages, and whether they touch what boots.
NAMES = [("kernel-core", True), ("microcode_ctl", True), ("kubelet", False)]


class Place:
    """Copies of the glue whose fixed places lie below a test's own folder."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.spool = folder / "var/lib/trialboot/spool"
        self.spool.mkdir(parents=True)
        self.state = folder / "run/trialboot"
        self.state.mkdir(parents=True)
        self.notice = write_program(folder / "package-notice", "echo look; echo noise >&2")
        self.hook = self.copy("packaging/node/dpkg/package-hook", "package-hook")

    def copy(self, source: str, name: str) -> Path:
        text = (ROOT / source).read_text(encoding="utf-8")
        for fixed in (f"{OURS}/package-", "/var/lib/trialboot", "/run/trialboot"):
            there = (
                f"{self.folder}/package-" if fixed.startswith(OURS) else f"{self.folder}{fixed}"
            )
            text = text.replace(fixed, there)
        assert str(self.folder) in text
        path = self.folder / name
        path.write_text(text, encoding="utf-8")
        path.chmod(0o755)
        return path

    @property
    def flag(self) -> bool:
        return (self.state / "plan-touches-boot").exists()

    def notes(self) -> tuple[HookNote, ...]:
        return take_notes(folder_host(self.folder))


@pytest.fixture
def place(tmp_path: Path) -> Place:
    return Place(tmp_path)


# --- dnf5 ----------------------------------------------------------------------------------------


def test_dnf5_actions_file_works_with_oldest_version_of_actions_plugin() -> None:
    lines = (ROOT / "packaging/node/dnf/trialboot.actions").read_text().splitlines()
    actions = [line.split(":", 4) for line in lines if not line.startswith("#")]
    assert [[callback, command] for callback, *_, command in actions] == [
        ["pre_transaction", f"{OURS}/dnf5-hook leave ${{pkg.action}}"],
        ["pre_transaction", f"{OURS}/dnf5-hook begin"],
        ["post_transaction", f"{OURS}/dnf5-hook end"],
    ]
    assert actions[0][1:4] == ["trialboot", "out", "enabled=host-only"]
    for _, names, direction, options, _ in actions[1:]:
        assert (names, direction) == ("", "")
        assert {option.partition("=")[0] for option in options.split()} == {"enabled", "mode"}


def _dnf5(place: Place, event: str, reply: str = "") -> tuple[str, str]:
    """Run the hook as dnf5 does; whatever happens it must end with 0."""
    hook = place.copy("packaging/node/dnf/dnf5-hook", "dnf5-hook")
    code, said, complaint = run(DASH, hook, event, given=reply)
    assert code == 0
    return said, complaint


def _reply(*names: str, action: str = "I") -> str:
    """Answer as dnf5 5.4.6 does."""
    packages = ", ".join(
        f'{{ "action": "{action}", "full_nevra": "{name}-0:1.0-1.x86_64" }}' for name in names
    )
    return (
        '{ "op": "reply", "requested_op": "get", "domain": "trans_packages", '
        f'"return": {{ "trans_packages": [ {packages} ] }}, "status": "OK" }}\n'
    )


@pytest.mark.parametrize("separators", [None, (",", ":")], ids=["", "without blanks"])
def test_dnf5_hook_queries_transaction_once_and_records_plan(
    place: Place, separators: tuple[str, str] | None
) -> None:
    reply = json.loads(_reply("a", "lib-b++"))
    told = json.dumps(reply, separators=separators)
    assert _dnf5(place, "begin", f"{told}\n") == (QUESTION, "")
    (note,) = place.notes()
    assert (note.event, note.whole, note.action) == ("begin", True, "dnf5")
    assert note.packages == ("a install 0:1.0-1.x86_64", "lib-b++ install 0:1.0-1.x86_64")


@pytest.mark.parametrize(
    ("letter", "steps"),
    [
        *(("I", ("a install 0:1.0-1.x86_64",)), ("U", ("a upgrade 0:1.0-1.x86_64",))),
        *(("D", ("a downgrade 0:1.0-1.x86_64",)), ("R", ("a reinstall 0:1.0-1.x86_64",))),
        *(("E", ("a remove 0:1.0-1.x86_64",)), ("O", ("a replaced 0:1.0-1.x86_64",))),
        *(("Z", ("a Z 0:1.0-1.x86_64",)), ("C", ())),
    ],
)
def test_dnf5_action_letters_map_to_dnf4_action_names(
    place: Place, letter: str, steps: tuple[str, ...]
) -> None:
    _dnf5(place, "begin", _reply("a", action=letter))
    (note,) = place.notes()
    assert note.packages == steps


@pytest.mark.parametrize(
    "reply",
    [
        *("", "{", "not json at all\n", "\n", "a\n\nb\n", _reply(), _reply("bad name")),
        REFUSAL,
        _reply("a").replace("-0:1.0-1", ""),
        _reply("a").replace('"I"', "7"),
    ],
)
def test_spool_file_has_empty_plan_if_dnf5_reply_is_invalid(place: Place, reply: str) -> None:
    assert _dnf5(place, "begin", reply) == (QUESTION, "")
    (note,) = place.notes()
    assert (note.event, note.whole, note.packages) == ("begin", True, ())


def test_long_dnf5_reply_is_stored_completely_and_quickly(place: Place) -> None:
    started = time.monotonic()
    _dnf5(place, "begin", _reply(*(f"package-{number}" for number in range(3000))))
    assert time.monotonic() - started < 5
    (spooled,) = place.spool.iterdir()
    assert spooled.read_text().count("\npkg=package-") == 3000


def test_dnf5_hook_exits_without_waiting_for_stdin_eof(place: Place) -> None:
    hook = place.copy("packaging/node/dnf/dnf5-hook", "dnf5-hook")
    with subprocess.Popen(
        [DASH, str(hook), "begin"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True
    ) as process:
        assert process.stdin
        assert process.stdout
        assert process.stdout.readline() == QUESTION
        process.stdin.write(_reply("a"))
        process.stdin.flush()
        assert process.wait(timeout=20) == 0
    assert len(place.notes()) == 1


def test_dnf5_end_hook_sends_no_query_and_prints_notice_to_stderr(place: Place) -> None:
    assert _dnf5(place, "end") == ("", "\nlook\nnoise\n")
    (note,) = place.notes()
    assert (note.event, note.whole, note.packages) == ("end", True, ())


@pytest.mark.parametrize("notice", ["exit 0", "echo half; exit 1", "kill -9 $$", "exec false"])
def test_dnf5_hook_prints_nothing_for_empty_or_failed_notice(place: Place, notice: str) -> None:
    write_program(place.notice, notice)
    assert _dnf5(place, "end") == ("", "")


@pytest.mark.parametrize("event", ["begin", "end"])
@pytest.mark.parametrize("absent", ["hook", "notice", "spool", "state"])
def test_dnf5_hook_tolerates_missing_scripts_and_folders(
    place: Place, event: str, absent: str
) -> None:
    path: Path = getattr(place, absent)
    path.rename(path.with_name("moved"))
    out, _ = _dnf5(place, event, _reply("kernel-core"))
    assert out == ("" if event == "end" or absent == "hook" else QUESTION)
    assert not path.exists()


@pytest.mark.parametrize("event", ["", "x", "--help"])
def test_dnf5_hook_ignores_unknown_argument(place: Place, event: str) -> None:
    assert _dnf5(place, event) == ("", "")
    assert place.notes() == ()


@pytest.mark.parametrize(
    ("action", "code", "answer"), [("E", 3, "stop=no\n"), ("E", 1, ""), ("E", 0, ""), ("O", 3, "")]
)
def test_dnf5_is_stopped_only_by_a_refused_removal(
    tmp_path: Path, action: str, code: int, answer: str
) -> None:
    check = write_program(tmp_path / "check", f"echo no >&2; exit {code}")
    text = (ROOT / "packaging/node/dnf/dnf5-hook").read_text(encoding="utf-8")
    for fixed in ("package-hook", "python/bin/python3"):
        text = text.replace(f"{OURS}/{fixed}", str(check))
    assert run(DASH, "-c", text, "hook", "leave", action) == (0, answer, "")


# --- dnf4 ----------------------------------------------------------------------------------------

# What dnf gives its plugins, as far as ours looks.
_DNF = """
class Plugin:
    def __init__(self, base, cli):
        self.base = base
"""
_RUN = """
import sys
sys.path.insert(0, {folder!r})
import collections, signal, trialboot
signal.signal(signal.SIGPIPE, signal.SIG_DFL)  # as dnf does
Item = collections.namedtuple("Item", "action_name name epoch version release arch")
class Base: pass
base = Base()
base.conf = Base()
base.conf.installroot = {root!r}
base.transaction = [Item(*words) for words in {items!r}]
plugin = trialboot.Trialboot(base, None)
print("begun")
plugin.pre_transaction()
if {ends!r}:
    plugin.transaction()
sys.exit(7)
"""
_Item = tuple[str, str, "int | None", str, str, str]
PLAN: list[_Item] = [
    ("Upgrade", "toy-a", 2, "2.0", "1", "noarch"),
    ("Upgraded", "toy-a", 0, "1.0", "1", "noarch"),
    ("Removed", "toy-b", None, "1.0", "1", "x86_64"),
    ("Reason Change", "toy-c", 0, "1.0", "1", "x86_64"),
]


def _dnf4(place: Place, items: list[_Item], *, root: str = "/", ends: bool = True) -> str:
    """Run the plugin in a dnf of its own that ends with 7; give what stood on the terminal."""
    place.copy("packaging/node/dnf/trialboot.py", "trialboot.py")
    (place.folder / "dnf.py").write_text(_DNF)
    program = place.folder / "run.py"
    program.write_text(_RUN.format(folder=str(place.folder), root=root, items=items, ends=ends))
    code, said, complaint = run(sys.executable, "-I", "-S", program)
    assert (code, said) == (7, "begun\n")
    return complaint


def test_dnf4_plugin_parses_as_python_3_7_and_imports_only_stdlib_and_dnf() -> None:
    text = (ROOT / "packaging/node/dnf/trialboot.py").read_text()
    tree = ast.parse(text, feature_version=(3, 7))
    named = {
        name.name for node in ast.walk(tree) if isinstance(node, ast.Import) for name in node.names
    }
    taken = {node.module for node in ast.walk(tree) if isinstance(node, ast.ImportFrom)}
    assert named | taken == {
        *("atexit", "os", "subprocess", "tempfile", "dnf", "contextlib", "pathlib")
    }


def test_dnf4_plugin_spools_begin_event_with_plan_and_then_end_event(place: Place) -> None:
    assert _dnf4(place, PLAN) == "look\nnoise\n"
    begin, end = place.notes()
    assert (begin.event, begin.whole) == ("begin", True)
    assert begin.packages == (
        "toy-a upgrade 2:2.0-1.noarch",
        "toy-a replaced 0:1.0-1.noarch",
        "toy-b remove 0:1.0-1.x86_64",
    )
    assert (end.event, end.whole, end.packages) == ("end", True, ())


def test_failed_dnf4_transaction_still_spools_end_event(place: Place) -> None:
    assert _dnf4(place, PLAN, ends=False) == "look\nnoise\n"
    assert [note.event for note in place.notes()] == ["begin", "end"]


@pytest.mark.parametrize(
    ("items", "root"),
    [([], "/"), (PLAN[-1:], "/"), (PLAN, "/mnt/image")],
    ids=["nothing planned", "a changed reason alone", "another root than this host's"],
)
def test_dnf4_transaction_without_host_changes_writes_no_spool_file(
    place: Place, items: list[_Item], root: str
) -> None:
    assert _dnf4(place, items, root=root) == ""
    assert place.notes() == ()


@pytest.mark.parametrize("absent", ["hook", "notice", "spool", "state"])
def test_dnf4_plugin_tolerates_missing_scripts_and_folders(place: Place, absent: str) -> None:
    path: Path = getattr(place, absent)
    path.rename(path.with_name("moved"))
    _dnf4(place, [("Install", "kernel-core", 0, "1", "1", "x86_64")])
    assert not path.exists()


@pytest.mark.parametrize("trouble", ["exit 1", "kill -9 $$", "exec <&-; echo noise; echo x >&2"])
def test_dnf4_plugin_tolerates_failing_hook(place: Place, trouble: str) -> None:
    write_program(place.hook, trouble)
    long = [("Install", f"package-{n}", 0, "1", "1", "x86_64") for n in range(5000)]
    assert _dnf4(place, [*PLAN, *long]) == "look\nnoise\n"


def test_dnf4_plugin_tolerates_malformed_transaction_items(place: Place) -> None:
    strange: list[_Item] = [(None, None, None, None, None, None)]  # type: ignore[list-item]
    _dnf4(place, strange)
    assert all(note.whole for note in place.notes())


@pytest.mark.parametrize(("name", "boots"), NAMES)
def test_flag_file_is_created_only_if_plan_has_boot_related_package(
    place: Place, name: str, boots: bool
) -> None:
    _dnf4(place, [("Install", "kubelet", 0, "1", "1", "x"), ("Install", name, 0, "1", "1", "x")])
    assert place.flag is boots
    (place.state / "plan-touches-boot").unlink(missing_ok=True)
    _dnf5(place, "begin", _reply("kubelet", name))
    assert place.flag is boots


# --- rpm -----------------------------------------------------------------------------------------


def test_rpm_file_triggers_cover_both_lib_and_usr_lib_and_never_fail() -> None:
    spec = (ROOT / "packaging/rpm/trialboot.spec").read_text()
    triggers = re.findall(
        r"^%transfiletrigger(\w+) -- (.+)\n((?:(?!^%).*\n)*)", spec, re.MULTILINE
    )
    assert [kind for kind, _, _ in triggers] == ["un", "in", "postun"]
    for kind, paths, script in triggers:
        assert set(paths.split()) == {
            *("/usr/lib/firmware", "/usr/lib/modules", "/lib/firmware", "/lib/modules", "/boot")
        }
        event = "dpkg-begin" if kind == "un" else "dpkg-end"
        assert f"package-hook {event} </dev/null >/dev/null 2>&1 || :\n" in script
        assert "DPKG_HOOK_ACTION=rpm-trigger" in script
        assert re.search(r"^exit 0$", script, re.MULTILINE)


def test_every_rpm_scriptlet_ends_with_exit_0() -> None:
    spec = (ROOT / "packaging/rpm/trialboot.spec").read_text()
    scriptlets = re.split(r"\n%(?!{)", spec[spec.index("\n%post\n") :])
    bodies = [part.partition("\n")[2] for part in scriptlets if part.strip()]
    assert len(bodies) == 11
    for body in bodies:
        commands = [line for line in body.splitlines() if line and not line.startswith("#")]
        assert commands[-1] == "exit 0"


@pytest.mark.parametrize("state", ["enabled", "disabled"])
def test_upgrade_enables_new_units_only_if_daemon_is_enabled(tmp_path: Path, state: str) -> None:
    text = (ROOT / "packaging/rpm/trialboot.spec").read_text(encoding="utf-8")
    script = text.partition("\n%triggerpostun -- trialboot < 0.4.0\n")[2].partition("\n\n")[0]
    said = tmp_path / "said"
    is_enabled = "true" if state == "enabled" else "false"
    write_program(
        tmp_path / "systemctl",
        f'case "$*" in *is-enabled*) {is_enabled} ;; *) echo "$*" >>{said} ;; esac',
    )
    assert run(DASH, "-c", script, PATH=f"{tmp_path}:/usr/bin:/bin") == (0, "", "")
    assert said.exists() is (state == "enabled")
    assert state == "disabled" or "--preset-mode=enable-only preset" in said.read_text()
