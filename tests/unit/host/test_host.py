"""The one access to the machine: files below a root, and nothing else that was not handed in."""

import os
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

import pytest

from trialboot.core.errors import HostError
from trialboot.host.host import Host, MissingHostAccessError, utc_now


def test_absolute_paths_resolve_under_host_root(tmp_path: Path) -> None:
    host = Host(root=tmp_path)
    assert host.path("/etc/x") == tmp_path / "etc/x"
    assert host.path("//etc/x") == tmp_path / "etc/x"
    assert Host().path("/etc/x") == Path("/etc/x")


def test_read_text_replaces_invalid_utf8(tmp_path: Path) -> None:
    (tmp_path / "a").write_bytes(b"caf\xc3\xa9 \xff")
    assert Host(root=tmp_path).read_text("/a") == "café \ufffd"


def test_read_error_shows_path_without_the_fake_root(tmp_path: Path) -> None:
    with pytest.raises(HostError, match=r"^/proc/none: No such file or directory$") as error:
        Host(root=tmp_path).read_text("/proc/none")
    assert error.value.exit_code == 74


def test_exists_is_false_for_dangling_symlink(tmp_path: Path) -> None:
    (tmp_path / "link").symlink_to("nowhere")
    assert not Host(root=tmp_path).exists("/link")


def test_utc_now_has_zero_utc_offset() -> None:
    assert utc_now().utcoffset() is not None
    assert not utc_now().utcoffset()


# --- the bus ------------------------------------------------------------------------------------


def test_importing_the_module_does_not_import_dbus() -> None:
    program = "import sys, trialboot.host.host; sys.exit('dbus' in sys.modules)"
    environment = {**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)}
    done = subprocess.run([sys.executable, "-c", program], check=False, env=environment)
    assert done.returncode == 0


def test_exists_is_false_for_overlong_name_and_symlink_loop(tmp_path: Path) -> None:
    host = Host(root=tmp_path)
    assert not host.exists(f"/boot/vmlinuz-{'6' * 300}")
    (tmp_path / "loop").symlink_to("loop")
    assert not host.exists("/loop")


# --- a folder is no machine ---------------------------------------------------------------------


@pytest.mark.parametrize(
    "ask",
    [
        lambda host: host.run(["true"]),
        lambda host: host.run_check(["true"], seconds=1, most_bytes=1, environment={}),
        lambda host: host.call("org.example", "/", "org.example", "Get"),
        lambda host: host.now(),
        lambda host: host.sleep(0),
        lambda host: host.monotonic(),
    ],
    ids=["run", "run_check", "call", "now", "sleep", "monotonic"],
)
def test_host_with_fake_root_raises_if_dependency_was_not_injected(
    tmp_path: Path, ask: Callable[[Host], object]
) -> None:
    with pytest.raises(MissingHostAccessError):
        ask(Host(root=tmp_path))


def test_host_with_fake_root_uses_injected_runner_and_clock(tmp_path: Path) -> None:
    host = Host(root=tmp_path, run=lambda argv: argv[0], now=utc_now)
    assert host.run(["true"]) == "true"
    assert host.timestamp().endswith("Z")


@pytest.mark.parametrize("test", ["exists", "is_dir", "is_file", "is_symlink"])
def test_path_that_cannot_be_examined_is_not_taken_for_absent(tmp_path: Path, test: str) -> None:
    folder = Host(tmp_path).path("/")
    for absent in ("missing", "missing/below", "null\0byte"):
        assert not getattr(folder / absent, test)()
    with pytest.raises(OSError, match="too long"):
        getattr(folder / ("x" * 300), test)()


def test_paths_distinguish_files_folders_and_links(tmp_path: Path) -> None:
    (tmp_path / "file").touch()
    (tmp_path / "folder").mkdir()
    (tmp_path / "link").symlink_to("file")
    paths = sorted(Host(tmp_path).root.iterdir())
    assert [(one.is_file(), one.is_dir(), one.is_symlink()) for one in paths] == [
        (True, False, False),
        (False, True, False),
        (True, False, True),
    ]
