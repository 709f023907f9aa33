"""Empty packages with the names and versions that the rpm distributions really have.

The versions are from Fedora Packages, the release notes of Amazon Linux, and published package
lists of RHEL and its rebuilds, as of December 2026. A package must never be friendlier than the
real one: where only an older release's version was found, that is used, and where none was, 0.
"""

import tempfile
from collections.abc import Mapping
from pathlib import Path
from typing import Final

from tests.vm import command

_COMMON = dict.fromkeys(("dbus", "findutils", "kmod-libs", "libzstd"), "0")
_OLD_PYTHON = {**_COMMON, "systemd": "252", "python3": "3.9", "python3.12": "3.12"}
_C_LIBRARIES = {"glibc": "2.34", "dbus-libs": "1.12.20", "glib2": "0", "systemd-libs": "252"}
_RHEL_10 = {
    **_COMMON,
    "systemd": "257",
    "python3": "3.12",
    "python3-dbus": "1.3.2",
    "python3-psutil": "5.9.8",
    "python3-pyyaml": "6.0.1",
    "python3-systemd": "235",
}
RELEASES: Final[Mapping[str, Mapping[str, str]]] = {
    "amazon-2023": {**_OLD_PYTHON, **_C_LIBRARIES},
    "rhel-9-epel": {
        **_OLD_PYTHON,
        **_C_LIBRARIES,
        "python3-dbus": "1.2.18",
        "python3-systemd": "234",
        "python3-pyroute2": "0.5.14",
    },
    "rhel-10": _RHEL_10,
    "rhel-10-epel": {
        **_RHEL_10,
        "python3-pyroute2": "0.7.12",
        "python3-prometheus_client": "0.21.1",
    },
    "fedora-43": {
        **_RHEL_10,
        "python3": "3.14",
        "python3-psutil": "7.0.0",
        "python3-pyyaml": "6.0.2",
        "python3-pyroute2": "0.7.12",
        "python3-prometheus_client": "0.23.0",
    },
}


def _sonames(library: str, *versions: str) -> list[str]:
    return [f"{library}({version})(64bit)" for version in ("", *versions)]


_GLIBC = ("2.2.5", "2.3", "2.3.2", "2.3.3", "2.3.4", *(f"2.{minor}" for minor in range(4, 35)))
_PROVIDES: Final = {
    "python3.12": ["/usr/bin/python3.12"],
    "glibc": ["rtld(GNU_HASH)", *_sonames("libc.so.6", *(f"GLIBC_{v}" for v in _GLIBC))],
    "dbus-libs": _sonames("libdbus-1.so.3", "LIBDBUS_1_3"),
    "glib2": _sonames("libglib-2.0.so.0"),
    "systemd-libs": _sonames("libsystemd.so.0", *(f"LIBSYSTEMD_{v}" for v in range(209, 253))),
}


def build(release: str, into: Path) -> None:
    """Build the packages of a release into a folder, and `system-release`, which is its core."""
    parts = [
        "Name: system-release\nVersion: 1\nRelease: 1\nSummary: a release\nLicense: none",
        "BuildArch: noarch\nProvides: /bin/sh, /usr/bin/sh, system-release(releasever) = 1",
        f"Requires: python3, systemd, {', '.join(_COMMON)}\n%description\nA release\n%files",
    ]
    for name, version in RELEASES[release].items():
        parts.append(f"%package -n {name}\nVersion: {version}\nSummary: an empty package")
        parts.extend(f"Provides: {provided}" for provided in _PROVIDES.get(name, ()))
        parts.append(f"%description -n {name}\nEmpty\n%files -n {name}")
    with tempfile.TemporaryDirectory() as top:
        spec = Path(top, "release.spec")
        spec.write_text("\n".join(parts) + "\n")
        defines = ("--define", f"_topdir {top}", "--define", f"_rpmdir {into}")
        command.output("rpmbuild", "-bb", "--quiet", *defines, spec)
