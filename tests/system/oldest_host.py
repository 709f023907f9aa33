"""The host that comes closest to Ubuntu 22.04: Debian 11, with that Python and those libraries.

It has systemd 247, apt 2.2 and unattended-upgrades 2.8. With TRIALBOOT_OLDEST_HOST=1, the tests in
containers get it in place of Debian 12.
"""

import hashlib
import os
import re
import shutil
from pathlib import Path
from typing import Final

from tests.system import roots
from tests.system.kubeserver import create_conda_environment
from tests.system.made_once import made_once
from tests.vm import command
from tests.vm.node import REPOSITORY

_PACKAGES: Final = (
    *("libbpf0", "libkmod2", "libzstd1", "systemd-sysv", "dbus", "iproute2", "procps", "iptables"),
    *("grub2-common", "python3", "python3-dbus", "python3-systemd", "unattended-upgrades"),
)
_FROM_PYPI: Final = ("psutil", "pyroute2", "prometheus-client", "PyYAML", "tomli")
_PYTHON: Final = "usr/lib/python-conda"
_LIBRARIES: Final = "usr/lib/python3/dist-packages"

# Debian 11's compiled modules also load in Python 3.10, but its py3compile would refuse that.
# An empty package provides the versions that ours depends on.
_SWITCH_PYTHON: Final = f"""
ln -sf /{_PYTHON}/bin/python3.10 /usr/bin/python3
echo /{_LIBRARIES} >/{_PYTHON}/lib/python3.10/site-packages/debian.pth
for module in $(find /{_LIBRARIES} -name '*.cpython-39-*.so'); do
    ln -s "$module" "$(echo "$module" | sed s/cpython-39/cpython-310/)"
done
tar -xf /srv/dbus-python-*.tar.gz -C /{_LIBRARIES} --strip-components=1 --wildcards '*/dbus/*.py'
for program in py3compile py3clean; do echo '#!/bin/sh' >/usr/bin/$program; done
python3 -m compileall -q /{_PYTHON}/lib/python3.10 /{_LIBRARIES} >/dev/null || true
mkdir -p /srv/versions/DEBIAN
cat >/srv/versions/DEBIAN/control <<END
Package: versions-of-ubuntu
Version: 1
Architecture: all
Maintainer: nobody <nobody@example.org>
Description: provides what trialboot depends on
Multi-Arch: allowed
Provides: $1
END
dpkg-deb --build /srv/versions /srv/versions.deb
dpkg --install /srv/versions.deb
rm -r /srv/*
"""


def choose_root(suite: str) -> Path:
    """Return the root that all tests of a suite share, or the oldest host in its place."""
    if suite != "bookworm" or not os.environ.get("TRIALBOOT_OLDEST_HOST"):
        return roots.root(suite)
    recipe = Path(__file__).read_text() + _read_provided_versions()
    return made_once(f"oldest-host-{hashlib.sha256(recipe.encode()).hexdigest()[:16]}", _make)


def _read_lower_bounds(*names: str) -> list[str]:
    bounds = re.findall(r'"([\w-]+)>=([\d.]+)', (REPOSITORY / "pyproject.toml").read_text())
    return [f"{name}=={version}" for name, version in bounds if name in names]


def _read_provided_versions() -> str:
    depends = (REPOSITORY / "debian/control").read_text().partition("\nDepends:")[2]
    bounds = re.findall(r"(?m)([\w-]+) \(>= ([\d.]+)\),$", depends)
    return ", ".join(f"{name} (= {version})" for name, version in bounds)


def _make(folder: Path) -> None:
    command.output("cp", "--archive", roots.root("bullseye", _PACKAGES), folder)
    create_conda_environment(("python=3.10", "pip"), folder / _PYTHON, folder / "packages")
    shutil.rmtree(folder / "packages")
    pip = (folder / _PYTHON / "bin/python", "-m", "pip", "--quiet")
    # PyYAML 5.4.1 is built from source, which fails with current Cython and setuptools.
    command.output(*pip, "install", "cython<3", "setuptools<70", "wheel", timeout=600)
    for words, names in (
        (("install",), _FROM_PYPI),
        (("download", "--no-deps", "--dest", folder / "srv"), ("dbus-python",)),
    ):
        command.output(
            *pip, *words, "--no-build-isolation", *_read_lower_bounds(*names), timeout=600
        )
    script = ("sh", "-ec", _SWITCH_PYTHON, "sh", _read_provided_versions())
    roots.chroot_run(folder, script, timeout=600)
