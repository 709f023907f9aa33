"""The images of the cluster's pods, each one layer made of files of this machine.

``python3 -m tests.system.cluster.images`` makes them, and all else that a cluster takes from the
cache.
"""

import hashlib
import io
import re
import shutil
import tarfile
import tempfile
from collections.abc import Iterator, Mapping
from functools import partial
from pathlib import Path
from typing import Final

import pytest

from tests.system import ansible, helm, kubeserver, roots
from tests.system.cluster import nodes
from tests.system.made_once import made_once
from tests.vm import command

_PAUSE: Final = """\
#include <signal.h>
#include <unistd.h>
static void end(int number) { _exit(0); }
int main(void) { signal(SIGTERM, end); for (;;) pause(); }
"""
_RESTORE: Final = b"""\
#!/usr/bin/busybox sh
if [ -e /faults/iptables-restore ] && [ "$1" != --version ]; then
    busybox cat /faults/iptables-restore >&2
    exit 4
fi
exec /usr/sbin/xtables-nft-multi iptables-restore "$@"
"""
"""iptables-restore, which ends with a played fault's message while there is one."""
AGENT_ERROR: Final = "cannot set up the datapath: protocol not available"
_AGENT: Final = """\
#!/usr/bin/busybox sh
echo "starting version {version}"
if [ -e /faults/agent-{version} ]; then
    echo "Error: {error}" >&2
    exit 1
fi
trap exit TERM
busybox sleep inf &
wait
"""
"""A stand-in for a CNI's agent, which exits while a played fault names its version."""
_IPTABLES: Final = "/usr/sbin/xtables-nft-multi"
_IPTABLES_NAMES: Final = (
    "iptables",
    "iptables-save",
    "ip6tables",
    "ip6tables-save",
    "ip6tables-restore",
)


def layers() -> dict[str, Path]:
    """Return each image's layer by the image's name; iptables comes from the nodes' Debian."""
    root = nodes.debian()
    made_of = (Path(__file__).read_text(), root.name, kubeserver.folder().name)
    key = hashlib.sha256("\0".join(made_of).encode()).hexdigest()[:16]
    folder = made_once(f"pod-images-{key}", partial(_make, root))
    return {layer.stem: layer for layer in folder.glob("*.tar")}


def _make(root: Path, folder: Path) -> None:
    folder.mkdir()
    programs = kubeserver.programs()
    with tempfile.TemporaryDirectory() as temporary:
        scratch = Path(temporary)
        (scratch / "pause.c").write_text(_PAUSE)
        command.output("gcc", "-static", "-s", "-o", scratch / "pause", scratch / "pause.c")
        _pack(folder / "pause.tar", {"/pause": (scratch / "pause").read_bytes()})
        with roots.copy(root, scratch / "debian") as debian:
            for program in ("coredns", "kube-proxy"):
                shutil.copy(programs / program, debian / "usr/bin")
            # Debian's build cannot discover targets in Kubernetes.
            kubeserver.fetch(("prometheus",), ("prometheus",), scratch)
            shutil.copy(scratch / "prometheus", debian / "usr/bin")
            busybox = dict(_with_libraries(debian, "/usr/bin/busybox"))
            page = {"/www/index.html": b"It works.\n", "/usr/bin/timeout": "busybox"}
            _pack(folder / "busybox.tar", busybox | page)
            for name in ("coredns", "prometheus"):
                _pack(folder / f"{name}.tar", dict(_with_libraries(debian, f"/usr/bin/{name}")))
            _pack(folder / "kube-proxy.tar", busybox | _kube_proxy(debian))
            for version in (1, 2):
                agent = {
                    "/kube-router": _AGENT.format(version=version, error=AGENT_ERROR).encode()
                }
                _pack(folder / f"kube-router:{version}.tar", busybox | agent)


def _kube_proxy(debian: Path) -> dict[str, bytes | str]:
    extensions = (f"/{path.relative_to(debian)}" for path in debian.glob("usr/lib/*/xtables/*"))
    files: dict[str, bytes | str] = {
        **dict(_with_libraries(debian, "/usr/bin/kube-proxy", _IPTABLES, *extensions)),
        **{f"/usr/sbin/{name}": _IPTABLES for name in _IPTABLES_NAMES},
        "/usr/sbin/iptables-restore": _RESTORE,
    }
    return files


def _with_libraries(debian: Path, *programs: str) -> Iterator[tuple[str, bytes]]:
    """Yield path and content of programs of a root, and of the libraries that they load."""
    said = roots.chroot_run(debian, ("sh", "-c", 'ldd "$@" || :', "sh", *programs))
    paths = sorted({*programs, *re.findall(r"(/\S+) \(0x", said)})
    real = roots.chroot_run(debian, ("realpath", *paths)).split()
    for path, file in zip(paths, real, strict=True):
        yield path, (debian / file[1:]).read_bytes()


def _pack(layer: Path, files: Mapping[str, bytes | str]) -> None:
    """Write a layer; a string in place of content is the target of a symbolic link."""
    with tarfile.open(layer, "w") as archive:
        for path, content in files.items():
            entry = tarfile.TarInfo(path[1:])
            entry.mode = 0o755
            if isinstance(content, str):
                entry.type, entry.linkname = tarfile.SYMTYPE, content
                archive.addfile(entry)
            else:
                entry.size = len(content)
                archive.addfile(entry, io.BytesIO(content))


if __name__ == "__main__":
    try:
        print(*layers().values(), helm.program(3), helm.program(4), ansible.tools(), sep="\n")
    except pytest.skip.Exception as skipped:
        print(f"tests.system.cluster.images: {skipped}")
