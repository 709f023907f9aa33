"""Debian roots: made once and kept outside the repository, lent to each test as a copy of its own.

``python3 -m tests.system.roots`` makes those of all suites and says how it goes.
"""

import ctypes
import hashlib
import os
import shutil
import subprocess
import sys
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from functools import lru_cache, partial
from pathlib import Path
from typing import Final

import pytest

from tests.system.made_once import made_once
from tests.vm import command
from tests.vm.command import Progress
from tests.vm.errors import CommandFailed, InfrastructureError
from tests.vm.image import cache

EACH: Final = ("bookworm", "trixie", pytest.param("sid", marks=pytest.mark.long))
"""The suites as parameters of a test: what is to come is tried before a release."""
# What the package depends on, so that it is installed without a network, what it uses where it is
# there, and a bootable systemd.
BASE = (
    *("libbpf1", "libkmod2", "libzstd1"),
    *("systemd-sysv", "dbus", "iproute2", "procps", "python3", "python3-dbus", "python3-systemd"),
    *("python3-prometheus-client", "python3-psutil", "python3-pyroute2", "python3-yaml"),
    *("grub2-common", "iptables"),
)
_MORE: Final[Mapping[str, tuple[str, ...]]] = {
    "bookworm": (
        *("aptitude", "unattended-upgrades", "packagekit", "packagekit-tools"),
        *("lintian", "autopkgtest", "dnf", "rpm"),
    ),
    "trixie": ("lintian",),
    "sid": ("dnf5", "rpm"),
}
_RECIPE = (
    *("--variant=minbase", "--dpkgopt=force-unsafe-io", '--aptopt=Acquire::Languages "none"'),
    # From here on there is no network: apt shall know what is installed, and nothing else.
    '--customize-hook=rm -f "$1"/etc/apt/sources.list "$1"/etc/apt/sources.list.d/*',
)
# As Debian 11's installer does. mmdebstrap's own hook for this fails there.
_MERGE_USR = (
    '--setup-hook=for x in bin sbin lib lib64; do mkdir -p "$1/usr/$x"; ln -s usr/$x "$1/$x"; done'
)
_CLONE_NEWNS = 0x00020000
_UNUSED_SECONDS = 3 * 86400
# Settings of this machine's apt that decide whether it reaches its mirror at all.
_WAYS = (
    *("Acquire::http::Proxy", "Acquire::https::Proxy"),
    *("Acquire::Check-Valid-Until", "Acquire::Check-Date"),
)
# Releases whose mirror has the other releases beside them.
_BESIDE = ("bookworm", "trixie", "sid", "forky")
# Before a command that is to see nothing of this process's environment.
CLEAN: Final = (
    *("env", "--ignore-environment", "PATH=/usr/sbin:/usr/bin:/sbin:/bin", "LANG=C.UTF-8"),
    *("HOME=/root", "TERM=dumb", "DEBIAN_FRONTEND=noninteractive"),
)
# The shell stays: it is PID 1 in there, and PID 1 cannot be killed by what it runs.
_ENTER = """
set -e
cd "$0"
mount -t proc proc proc
mount -t sysfs -o ro sysfs sys
mount -t tmpfs -o mode=755 tmpfs run
mount -t devpts -o mode=620,ptmxmode=666 devpts dev/pts
mkdir -p run/lock
ip link set lo up
set +e
chroot "$0" "$@"
exit $?
"""


def root(suite: str, packages: Sequence[str] | None = None) -> Path:
    """Return a Debian root with these packages, made first where the cache has none.

    Without packages it is the one that all tests of a suite share. Never write to it: see
    :func:`copy`. Skips the test where this machine cannot make one.
    """
    require()
    chosen = (*BASE, *_MORE[suite]) if packages is None else tuple(packages)
    recipe = "\0".join((suite, *_RECIPE, *sorted(chosen)))
    key = hashlib.sha256(recipe.encode()).hexdigest()[:16]
    folder = made_once(f"root-{suite}-{key}", partial(_make, suite, chosen))
    folder.with_name(f"{folder.name}.used").touch()
    for stamp in cache().glob(f"root-{suite}-*.used"):  # others may be in use
        if time.time() - stamp.stat().st_mtime > _UNUSED_SECONDS:
            shutil.rmtree(stamp.with_suffix(""), ignore_errors=True)
            stamp.unlink(missing_ok=True)
    return folder


def compile_libraries(place: Path) -> None:
    """Give the Python libraries in a copy the byte code that they have on a real host.

    A new root has none, and a sandboxed worker cannot write it: it would compile at each start.
    """
    libraries = (name for name in BASE if name.startswith("python3-"))
    script = 'for name; do py3compile --package "$name"; done'
    chroot_run(place, ("sh", "-ec", script, "sh", *libraries), timeout=600)


def require() -> None:
    """Skip the test, saying why, where no root can be made or entered."""
    if os.geteuid() != 0:
        pytest.skip("Debian roots need root rights")
    for program in ("mmdebstrap", "unshare", "chroot", "ip", "systemd-nspawn", "nsenter"):
        if shutil.which(program) is None:
            pytest.skip(f"{program} is missing: packaging/set-up installs it")
    if why := _why_no_namespaces():
        pytest.skip(f"no namespaces of our own here: {why}")


@lru_cache
def _why_no_namespaces() -> str:
    words = ("unshare", "--mount", "--pid", "--net", "--fork", "true")
    return subprocess.run(words, capture_output=True, text=True, check=False).stderr.strip()


def make_mounts_private() -> None:
    """Give this process mounts of its own: they go with it, however it ends."""
    if ctypes.CDLL(None, use_errno=True).unshare(_CLONE_NEWNS):
        pytest.skip(f"no mounts of our own here: {os.strerror(ctypes.get_errno())}")
    command.output("mount", "--make-rprivate", "/")


@contextmanager
def copy(original: Path, into: Path) -> Iterator[Path]:
    """Lend a private copy of a root, below a folder; what is changed goes with that folder.

    The original may be a copy too, as long as nobody writes to it any more. An overlay: it takes
    3 ms, where copying the files takes 2 s.
    """
    for name in ("changed", "work", "root"):
        (into / name).mkdir(parents=True)
    place = into / "root"
    # The kernel stacks two overlays and no more, but takes any number of layers in one.
    stack = original.with_name("layers")
    below = stack.read_text() if stack.exists() else str(original)
    place.with_name("layers").write_text(f"{into}/changed:{below}")
    # Without «volatile», each sync in the copy waits for the disk, and so does its unmount.
    options = f"lowerdir={below},upperdir={into}/changed,workdir={into}/work,volatile"
    command.output("mount", "-t", "overlay", "overlay", "-o", options, place)
    try:
        yield place
    finally:
        command.output("umount", "--lazy", place)


def chroot_run(place: Path, argv: Sequence[str], *, timeout: float = 120) -> str:
    """Run a command in a root and return what it said on both streams.

    It has mounts, processes and a network of its own, `/run` is empty, and all that it started
    ends with it.
    """
    code, said = said_by(chroot_words(place, argv), timeout)
    if code:
        raise CommandFailed(f"{' '.join(argv)} ended with {code}:\n{said}")
    return said


def chroot_words(place: Path, argv: Sequence[str]) -> list[str]:
    """Give the words that run a command in a root; whoever kills the first ends all of it."""
    return [
        *(*CLEAN, "unshare", "--mount", "--pid", "--net", "--ipc", "--fork", "--kill-child=KILL"),
        *("sh", "-c", _ENTER, str(place), *argv),
    ]


def said_by(words: Sequence[str], timeout: float) -> tuple[int, str]:
    """Run a command and give its exit code, and what it said on both streams.

    After so many seconds it is killed: its code is -9 then.
    """
    limited = ("timeout", "--signal=KILL", str(timeout), *words)
    done = subprocess.run(
        limited,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        errors="replace",
        timeout=timeout + 10,
        check=False,
    )
    return done.returncode, done.stdout


def _make(suite: str, packages: Sequence[str], folder: Path) -> None:
    log = cache() / f"root-{suite}.log"
    log.unlink(missing_ok=True)
    progress = Progress(log)
    progress.say(f"making a root of Debian {suite}; everything said goes to {log}")
    include = "--include=" + ",".join(packages)
    merge = (_MERGE_USR,) if suite == "bullseye" else ()
    words = (
        *_RECIPE,
        *merge,
        *_ways_to_mirror(),
        include,
        suite,
        str(folder),
        *mirror_lines(suite),
    )
    progress.run("mmdebstrap", *words)
    progress.say(f"the root of Debian {suite} is ready")


def _ways_to_mirror() -> list[str]:
    """Words for mmdebstrap: what the apt in the new root needs to reach the mirror."""
    found = []
    if shutil.which("apt-config"):
        lines = command.output("apt-config", "dump").splitlines()
        found = [line.rstrip(";") for line in lines if line.startswith(_WAYS)]
    # A mirror may lag behind, sid's more than others; what is built here only serves tests.
    found.append('Acquire::Check-Valid-Until "false"')
    return [f"--aptopt={line}" for line in found]


def mirror_lines(suite: str) -> list[str]:
    """Lines for apt: this machine's mirror with another suite, else mmdebstrap's default."""
    if shutil.which("apt-get") is None:
        return []
    form = "$(RELEASE) $(REPO_URI)"
    lines = command.output("apt-get", "indextargets", "--format", form).splitlines()
    known = dict(line.split(" ", 1) for line in lines if " " in line)
    return [f"deb {known[name]} {suite} main" for name in _BESIDE if name in known][:1]


def main() -> int:
    """Make the roots of the suites that are named, or of all."""
    try:
        for suite in sys.argv[1:] or _MORE:
            print(root(suite))
    except InfrastructureError as error:
        print(f"tests.system.roots: {error}", file=sys.stderr)
        return 1
    except pytest.skip.Exception as skipped:
        print(f"tests.system.roots: {skipped}")
    return 0


if __name__ == "__main__":
    sys.exit(main())
