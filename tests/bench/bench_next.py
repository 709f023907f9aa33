"""CPU time of `trialboot next --now` on a large node, with plain and with packed modules.

In the figures: reading and comparing all facts of the folder, netlink of this machine's kernel,
and the text. Not in `next.cpu_ms` and `next_xz.cpu_ms`: the start of the interpreter with its
imports, and the system bus, for which the test answers (systemd is asked for its watchdog). The
rows of the whole command have both; without a system bus, the library's refusal.
"""

import io
import os
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, redirect_stdout, suppress
from pathlib import Path
from typing import Any, Final

from tests.bench import next_host
from tests.bench.cost import as_installed, cpu_ms, least, python_ms, row, unpack_packages
from tests.fakes.module_files import program
from tests.host.conftest import run_inside, sh
from tests.unit.workers.debian_host import NEW, OLD
from trialboot.cli import commands as cli
from trialboot.core import daemon_paths
from trialboot.core.menus.grub_script import parse_script
from trialboot.host.host import Host, utc_now
from trialboot.workers import snapshot

_ROUNDS: Final = 9
_COLD_ROUNDS: Final = 3
_NAMES: Final = {".ko": "next", ".ko.xz": "next_xz"}
_REMEMBERED: Final = (f"{daemon_paths.STATE}/content-cache.json", f"{daemon_paths.STATE}/ran.json")
_COMMAND: Final = """
import sys
from pathlib import Path
from trialboot.cli.commands import main
from trialboot.core.errors import HostError
from trialboot.host.host import Host, utc_now
def refuse(*_, **__): raise HostError("not on this host")
host = Host(root=Path(sys.argv[1]), run=refuse, call=refuse, now=utc_now)
sys.exit(main(["next", "--now"], host))
"""
# Whoever starts a process leaves an audit event, or, where a library in C did it, a waited child.
_COUNTING: Final = f"""
import resource, sys
started = []
starts = {{"subprocess.Popen", "os.fork", "os.forkpty", "os.posix_spawn", "os.system", "os.exec"}}
sys.addaudithook(lambda event, _: started.append(event) if event in starts else None)
try:
    {_COMMAND.strip().replace(chr(10), chr(10) + "    ")}
finally:
    faults = resource.getrusage(resource.RUSAGE_CHILDREN).ru_minflt
    sys.stderr.write(str(len(started) or int(faults > 0)))
"""
_NEEDRESTART: Final = "needrestart -b -k"
# Installed, it would hook itself into every run of apt and dpkg on this machine.
_PACKAGES: Final = (
    *("needrestart", "libintl-perl", "libmodule-find-perl", "libsort-naturally-perl"),
    *("libterm-readkey-perl", "libproc-processtable-perl", "libmodule-scandeps-perl"),
)


def figures() -> list[dict[str, Any]]:
    """Give both hosts, beside one modinfo over the same files and needrestart on their /boot."""
    rows: list[dict[str, Any]] = []
    for ending in _NAMES:
        with tempfile.TemporaryDirectory(prefix="trialboot-bench-") as name:
            rows += _figures_of(Path(name), ending)
    return rows


def _figures_of(root: Path, ending: str) -> list[dict[str, Any]]:
    module_files = next_host.make(root, ending)
    name = _NAMES[ending]
    host = Host(root=root, run=_refuse, call=next_host.bus, now=utc_now)
    needrestart = _least_needrestart(root)
    modinfo = least(_ROUNDS, lambda: cpu_ms([program("modinfo"), *module_files]))
    whole = least(_ROUNDS, lambda: python_ms(_COMMAND, str(root)))
    warm = least(_ROUNDS, lambda: _spent(lambda: _next(host)))
    # What a package run causes: the same, remembered.
    worker = least(_ROUNDS, lambda: _spent(lambda: snapshot.work(host)))
    with _forgotten(host):
        cold = least(_COLD_ROUNDS, lambda: _spent(lambda: _next(host)))
    by_needrestart = {"peer": _NEEDRESTART, "peer_figure": needrestart}
    by_modinfo = {"peer": "modinfo", "peer_figure": modinfo}
    rows = [
        row(f"{name}.cpu_ms", warm, **by_needrestart),
        row(f"{name}.cpu_ms, against modinfo", warm, **by_modinfo),
        row(f"{name}: the whole command", whole, **by_needrestart),
        row(f"{name}: nothing is remembered", cold, **by_modinfo),
        row(f"{name}: snapshot worker", worker, **by_needrestart),
    ]
    if ending == ".ko":
        counting = [sys.executable, "-c", _COUNTING, str(root)]
        done = subprocess.run(counting, env=as_installed(), capture_output=True, check=True)
        told = ("next.processes_spawned", int(done.stderr), "processes")
        rows.append(row(*told, budget=0, peer="modinfo", peer_figure=1))
    return rows


def _refuse(argv: list[str], **_: object) -> str:
    raise AssertionError(f"«{' '.join(argv)}» was started")


def _spent(work: Callable[[], object]) -> float:
    parse_script.cache_clear()  # each run of the program begins without it
    before = time.process_time()
    work()
    return 1000 * (time.process_time() - before)


def _next(host: Host) -> None:
    told = io.StringIO()
    with redirect_stdout(told):
        assert cli.main(["next", "--now"], host) == 0
    assert f"{OLD} → {NEW}" in told.getvalue(), told.getvalue()
    assert "damaged" not in told.getvalue(), told.getvalue()


@contextmanager
def _forgotten(host: Host) -> Iterator[None]:
    """Put away what is remembered: the command itself remembers nothing."""
    paths = [host.path(path) for path in _REMEMBERED]
    for place in paths:
        place.rename(place.with_suffix(".away"))
    yield
    for place in paths:
        place.with_suffix(".away").rename(place)


# --- needrestart ------------------------------------------------------------------------------


def _least_needrestart(root: Path) -> float | None:
    """Measure it with the folder's /boot in the place of this machine's. Needs root."""
    if os.geteuid() != 0:
        return None
    with tempfile.TemporaryDirectory(prefix="trialboot-bench-") as name:
        argv, environment = _needrestart(Path(name))
        if not argv:
            return None
        spent: float | None = run_inside(lambda: _measure_needrestart(root, argv, environment))
        return spent


def _measure_needrestart(root: Path, argv: list[str], environment: dict[str, str]) -> float | None:
    sh(f"mount --bind {root}/boot /boot")
    done = subprocess.run(argv, env=environment, capture_output=True, text=True, check=False)
    if f"NEEDRESTART-KEXP: {NEW}" not in done.stdout:
        return None
    return least(_ROUNDS, lambda: cpu_ms(argv, env=environment))


def _needrestart(folder: Path) -> tuple[list[str], dict[str, str]]:
    """Give the installed one, or that of this machine's apt, unpacked; empty without either."""
    installed = shutil.which("needrestart", path="/usr/sbin:/usr/bin")
    environment = {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL": "C.UTF-8"}
    if installed:
        return [installed, "-b", "-k"], environment
    with suppress(OSError, subprocess.CalledProcessError):
        unpack_packages(folder, _PACKAGES)
        libraries = [*folder.glob("usr/share/perl5"), *folder.glob("usr/lib/*/perl5/*")]
        environment["PERL5LIB"] = ":".join(str(path) for path in libraries)
        script = folder / "usr/sbin/needrestart"
        settings = folder / "etc/needrestart/needrestart.conf"
        return ["perl", str(script), "-c", str(settings), "-b", "-k"], environment
    return [], environment
