"""Reads what decides whether apt or dnf installs the next kernel."""

import re
from typing import Final

from trialboot.core.basic_host_facts import Package, Unknown
from trialboot.core.errors import HostError
from trialboot.features.doctor.rules.facts_and_rows import AptKernels, DnfKernels
from trialboot.host.host import Host

_STATUS: Final = "/var/lib/dpkg/status"
_DNF_CONF: Final = "/etc/dnf/dnf.conf"
_KERNEL: Final = re.compile(
    r"^Package: ((?:linux-image|proxmox-kernel|pve-kernel)-\S+)\n((?:.+\n?)*)", re.MULTILINE
)
_FIELD: Final = re.compile(r"^(Status|Version|Architecture): (.*)", re.MULTILINE)
_MAIN: Final = re.compile(r"^\[main\]$(.*?)(?=^\[|\Z)", re.MULTILINE | re.DOTALL)
_EXCLUDE: Final = re.compile(r"^exclude(?:pkgs)?[ \t]*=(.*)", re.MULTILINE)


def read_kernel_packages(host: Host, *, is_rpm: bool) -> AptKernels | DnfKernels | Unknown | None:
    """Read the kernel packages of dpkg, or the excludes of dnf; None on a host with neither."""
    path = _DNF_CONF if is_rpm else _STATUS
    if not host.exists(path):
        return None
    try:
        text = host.read_text(path)
        running = "".join(host.read_text("/proc/version").split()[2:3])
    except HostError as error:
        return Unknown(str(error))
    return parse_dnf_conf(text, running) if is_rpm else parse_dpkg_status(text, running)


def parse_dpkg_status(text: str, running: str) -> AptKernels:
    """Return the kernel packages of dpkg's status file that are installed, or about to be."""
    installed, held = [], []
    for name, paragraph in _KERNEL.findall(text):
        fields = dict(_FIELD.findall(paragraph))
        status = fields.get("Status", "not-installed")
        if status.endswith(("not-installed", "config-files")):
            continue
        version, architecture = fields.get("Version", ""), fields.get("Architecture", "")
        installed.append(Package(name=name, architecture=architecture, version=version))
        if status.startswith("hold "):
            held.append(name)
    return AptKernels(running=running, installed=tuple(installed), held=tuple(held))


def parse_dnf_conf(text: str, running: str) -> DnfKernels:
    """Return the patterns that dnf.conf excludes from all repositories."""
    lists = " ".join(_EXCLUDE.findall("\n".join(_MAIN.findall(text))))
    return DnfKernels(running=running, excluded=tuple(lists.replace(",", " ").split()))
