"""Judges for doctor whether a host still gets its distribution's kernel updates.

A host with a self-built or a vendor's kernel is not judged: its updates come in other ways.
"""

import re
from fnmatch import fnmatchcase
from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.update.update_origin import is_metapackage
from trialboot.features.doctor.rules.facts_and_rows import (
    AptKernels,
    DnfKernels,
    DoctorFacts,
    DoctorRow,
    fine,
    unknown,
    warning,
)

_DEBIAN_OR_UBUNTU: Final = re.compile(
    # 6.1.0-56, 6.1.0-0.deb11.5, 6.12.48+deb13; not 6.9.0-060900, one of Ubuntu's mainline builds.
    r"\d+\.\d+\.(?:0-(?:\d{1,4}|0\.(?:deb|bpo)[\d.]+)|\d+\+(?:deb|bpo)[\d.+]*)-"
    r"(?P<flavor>(?:cloud-|rt-)?(?:amd64|arm64)|riscv64|generic(?:-64k)?|lowlatency"
    r"|aws|azure|gcp|gke|ibm|kvm|oracle|raspi)"
)
_IMAGE: Final = re.compile(
    r"linux-image-(?:unsigned-)?(?P<release>\d.*?)(?:-unsigned|-dbg|-dbgsym)?"
)
_HWE: Final = re.compile(r"~(\d\d\.\d\d)")
"""In the version of a kernel that Ubuntu has backported: the release that it is for."""
_RED_HAT: Final = re.compile(r".*\.(?:el|fc|amzn)\d+(?:_\d+)*\.(?:x86_64|aarch64)")
"""A release of Fedora, RHEL or Amazon Linux; not ….el9.elrepo.x86_64 or ….el9uek.x86_64."""
_NONE: Final = "none will come"


def check_host_receives_kernel_updates(host: DoctorFacts) -> DoctorRow | None:
    """Judge whether the package manager would install the next kernel."""
    kernels = host.kernels
    if isinstance(kernels, Unknown):
        return unknown(kernels.why)
    if isinstance(kernels, AptKernels):
        return _check_apt_installs_new_kernels(kernels)
    return _check_dnf_installs_new_kernels(kernels) if kernels else None


def _check_apt_installs_new_kernels(kernels: AptKernels) -> DoctorRow | None:
    metapackages = [each.name for each in kernels.installed if is_metapackage(each.name)]
    if following := [name for name in metapackages if name not in kernels.held]:
        return fine(f"they come with {', '.join(following)}")
    if metapackages:
        names = " ".join(metapackages)
        return warning(f"{_NONE}: apt holds {names}", f"apt-mark unhold {names}")
    running = _DEBIAN_OR_UBUNTU.fullmatch(kernels.running)
    images = {
        found["release"]: each.version
        for each in kernels.installed
        if (found := _IMAGE.fullmatch(each.name))
    }
    if not running or not images or not all(map(_DEBIAN_OR_UBUNTU.fullmatch, images)):
        return None
    name, version = f"linux-image-{running['flavor']}", images.get(kernels.running, "")
    if (hwe := _HWE.search(version)) and running["flavor"].startswith(("generic", "lowlatency")):
        name = f"{name}-hwe-{hwe[1]}"
    remedy = f"install {name} from backports" if "~bpo" in version else f"apt-get install {name}"
    return warning(f"{_NONE}: no kernel metapackage is installed", remedy)


def _check_dnf_installs_new_kernels(kernels: DnfKernels) -> DoctorRow | None:
    patterns = [pattern for pattern in kernels.excluded if fnmatchcase("kernel", pattern)]
    if not patterns or not _RED_HAT.fullmatch(kernels.running):
        return None
    return warning(f"{_NONE}: dnf excludes {patterns[0]}", "remove that from /etc/dnf/dnf.conf")
