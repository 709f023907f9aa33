"""What `why` and `doctor` advise is run with the real apt and dnf, until the next kernel arrives.

The packages are empty, and depend on one another as those of Debian, Ubuntu and Fedora do.
"""

import os
import shlex
import tempfile
from collections.abc import Callable, Iterator
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Final

import pytest

from tests.fakes.folder import folder_host
from tests.system import roots, rpms, toys
from tests.system.packages import Installed
from tests.system.rpms import RpmHost
from tests.system.toys import Toy
from tests.unit.core.changed import (
    INITRD,
    NEW_KERNEL,
    differing,
)
from tests.unit.features.doctor.rules.hosts import WELL
from tests.vm import command
from trialboot.core.basic_host_facts import Package, Unknown
from trialboot.core.packages.package_changes import diff_packages, group_by_source
from trialboot.core.packages.transaction import Transaction
from trialboot.core.update.update_origin import BootSetOrigin, find_boot_set_origin
from trialboot.features.doctor.kernel_updates import parse_dpkg_status
from trialboot.features.doctor.rules.facts_and_rows import DoctorRow, Severity
from trialboot.features.doctor.rules.kernel_updates import check_host_receives_kernel_updates
from trialboot.package_rollout.repair.package_commands import (
    build_hold_command,
    build_undo_command,
)
from trialboot.package_rollout.repair.repair_progress import RepairProgress
from trialboot.package_rollout.repair.repair_step import (
    Downgrade,
    Reinstall,
    choose_repair_step,
    plan_reinstall,
)
from trialboot.package_rollout.suspect_packages import ChangedPackages
from trialboot.readers.packages import read_dpkg_database
from trialboot.readers.rpmdb import read_rpm_packages

FIRMWARE: Final = Toy("linux-firmware")


def advice_for(
    read: Callable[[], tuple[Package, ...] | Unknown], update: Callable[[], object], kernel: str
) -> BootSetOrigin:
    """Run an update, and return the advice after its failure; `kernel` is the new one, if any."""
    before = read()
    update()
    after = read()
    assert isinstance(before, tuple)
    assert isinstance(after, tuple)
    changes = diff_packages(before, after)
    run = Transaction(key="1", manager="m", boot="b", opened_at=1, time="1", changes=changes)
    found = find_boot_set_origin(
        (run,),
        differing(NEW_KERNEL, release=kernel)
        if kernel
        else differing(INITRD, release="the known-good's"),
    )
    assert found
    return found


def changes_by(
    read: Callable[[], tuple[Package, ...] | Unknown], update: Callable[[], object]
) -> ChangedPackages:
    """Run an update, and return its changes as the likely causes of a fault."""
    before = read()
    update()
    after = read()
    assert isinstance(before, tuple)
    assert isinstance(after, tuple)
    return ChangedPackages(likely=group_by_source(diff_packages(before, after)))


# --- apt ----------------------------------------------------------------------------------------


def debian_kernel(number: int) -> tuple[str, list[Toy]]:
    """Return a kernel's release and its packages, the one that an installer chooses first."""
    release = f"6.1.0-{number}-amd64"
    image = f"linux-image-{release}"
    return release, [Toy("linux-image-amd64", depends=f"{image} (= VERSION)"), Toy(image)]


def ubuntu_kernel(number: int) -> tuple[str, list[Toy]]:
    """Return the same for Ubuntu, where modules need a signed or an unsigned image."""
    release = f"6.8.0-{number}-generic"
    image, unsigned = f"linux-image-{release}", f"linux-image-unsigned-{release}"
    modules = f"linux-modules-{release}"
    return release, [
        Toy("linux-generic", depends="linux-image-generic (= VERSION)"),
        Toy("linux-image-generic", depends=f"{image}, linux-firmware"),
        Toy(image, depends=modules),
        Toy(unsigned, depends=modules),
        Toy(modules, depends=f"{image} | {unsigned}"),
    ]


class AptHost(Installed):
    """A root that follows one distribution's kernels, and runs the first of them."""

    def __init__(self, place: Path, kernel: Callable[[int], tuple[str, list[Toy]]]) -> None:
        super().__init__(place)
        self.kernel = kernel
        self.write("/etc/apt/sources.list.d/a.list", "deb [trusted=yes] file:/srv/a ./\n")
        self.write("/etc/apt/apt.conf.d/99yes", 'APT::Get::Assume-Yes "true";\n')
        self.running, packages = kernel(1)
        self.publish(1, FIRMWARE, *packages)
        self.apt("install", packages[0].name, FIRMWARE.name)

    def publish(self, number: int, *packages: Toy) -> None:
        folder = self.place / "srv/a"
        for package in packages:
            toys.pack(package, str(number), folder)
        toys.write_index(folder)
        self.run("sh", "-c", "rm -rf /var/lib/apt/lists/*; apt-get -q update")

    def advice(self, *words: str, kernel: str = "") -> BootSetOrigin:
        host = folder_host(self.place)
        return advice_for(
            lambda: read_dpkg_database(host).packages, lambda: self.apt(*words), kernel
        )

    def follow(self, *commands: str) -> None:
        for each in filter(None, commands):
            self.run(*shlex.split(each))

    def gets_kernel(self, number: int) -> bool:
        release, packages = self.kernel(number)
        self.publish(number, *packages)
        self.apt("dist-upgrade")
        return self.state(f"linux-image-{release}").startswith("installed ")

    def doctor(self) -> DoctorRow:
        kernels = parse_dpkg_status(self.read("/var/lib/dpkg/status"), self.running)
        row = check_host_receives_kernel_updates(replace(WELL, kernels=kernels))
        assert row
        return row


@pytest.fixture(params=[debian_kernel, ubuntu_kernel], ids=["debian", "ubuntu"])
def apt_host(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[AptHost]:
    with roots.copy(roots.root("bookworm"), tmp_path / "host") as place:
        yield AptHost(place, request.param)


def test_following_apt_undo_advice_does_not_block_kernel_updates(apt_host: AptHost) -> None:
    host = apt_host
    release, packages = host.kernel(2)
    host.publish(2, *packages)
    found = host.advice("dist-upgrade", kernel=release)
    assert found.advice.startswith("nothing")
    host.follow(found.undo, found.hold)

    host.publish(2, FIRMWARE)
    found = host.advice("dist-upgrade")
    host.follow(found.undo, found.hold)

    release, packages = host.kernel(99)
    host.publish(99, *(each for each in packages if release in each.name), Toy("zfs-dkms"))
    host.follow(host.advice("install", f"linux-image-{release}", kernel=release).undo)
    host.follow(host.advice("install", "zfs-dkms").undo)
    left = host.run("dpkg-query", "--show", "--showformat", "${db:Status-Status} ${Package}\n")
    installed = [line for line in left.splitlines() if line.startswith("installed ")]
    assert [line for line in installed if release in line or "zfs-dkms" in line] == []

    assert host.doctor().severity is Severity.FINE
    assert host.gets_kernel(3)
    assert host.state(FIRMWARE.name) == "installed 1"


def test_apt_commands_put_ordinary_packages_back_and_hold_them(tmp_path: Path) -> None:
    with roots.copy(roots.root("bookworm"), tmp_path / "host") as place:
        host, folder = AptHost(place, debian_kernel), folder_host(place)

        def read() -> tuple[Package, ...] | Unknown:
            return read_dpkg_database(folder).packages

        runtime = (Toy("runc", depends="libseccomp2-toy (= VERSION)"), Toy("libseccomp2-toy"))
        host.publish(1, *runtime)
        host.apt("install", "runc")
        before = read()
        host.publish(2, *runtime)
        changed = changes_by(read, lambda: host.apt("dist-upgrade"))
        host.follow(build_undo_command(changed), build_hold_command(changed))
        host.apt("dist-upgrade")
        assert read() == before

        # An update that brings a new package gets no command: it may have replaced files.
        host.follow(build_hold_command(changed).replace("hold", "unhold"))
        host.publish(3, Toy("runc", depends="libseccomp3-toy"), Toy("libseccomp3-toy"))
        changed = changes_by(read, lambda: host.apt("dist-upgrade"))
        assert changed.rows
        assert not build_undo_command(changed)


@pytest.mark.parametrize("harm", ["apt-get remove {kernel}", "apt-mark hold {metapackage}"])
def test_doctor_remedy_restores_kernel_updates_after_apt_remove_or_hold(
    apt_host: AptHost, harm: str
) -> None:
    host = apt_host
    assert host.gets_kernel(2)
    release = host.kernel(2)[0]
    metapackage = f"linux-image-{release.rpartition('-')[2]}"
    host.follow(harm.format(kernel=f"linux-image-{release}", metapackage=metapackage))
    assert not host.gets_kernel(3)
    assert host.doctor().is_warning
    host.follow(host.doctor().remedy)
    assert host.doctor().severity is Severity.FINE
    assert host.gets_kernel(4)


# --- dnf ----------------------------------------------------------------------------------------

_SPEC: Final = """\
Name: kernel
Version: 6.NUMBER
Release: 1.fc42
Summary: a toy
License: none
Provides: installonlypkg(kernel)
Requires: kernel-core = %{version}-%{release}, kernel-modules = %{version}-%{release}
%description
%files

%package core
Summary: a toy
Provides: installonlypkg(kernel)
Requires: linux-firmware
%description core
%files core

%package modules
Summary: a toy
Provides: installonlypkg(kernel-module)
Requires: kernel-core = %{version}-%{release}
%description modules
%files modules

%package -n linux-firmware
Summary: a toy
Epoch: 2
BuildArch: noarch
%description -n linux-firmware
%files -n linux-firmware

%package -n kmod-zfs
Summary: a toy
%description -n kmod-zfs
%files -n kmod-zfs
"""


def publish_rpms(host: RpmHost, *numbers: int) -> None:
    folder = host.place / "srv/a"
    for number in numbers:
        with tempfile.TemporaryDirectory() as top:
            spec = Path(top, "kernel.spec")
            spec.write_text(_SPEC.replace("NUMBER", str(number)))
            defines = ("--define", f"_topdir {top}", "--define", f"_rpmdir {folder}")
            command.output("rpmbuild", "-bb", "--quiet", *defines, spec)
    command.output("createrepo_c", "--quiet", folder)
    host.dnf("clean", "all")


def versions(host: RpmHost, name: str) -> list[str]:
    return sorted(host.rpm("-qa", "--qf", "%{VERSION}\\n", name).split())


@pytest.fixture(params=list(rpms.DNF))
def dnf_host(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[RpmHost]:
    with roots.copy(roots.root(request.param), tmp_path / "host") as place:
        host = RpmHost(place, request.param)
        host.write("/etc/rpm/macros", "%_dbpath /usr/lib/sysimage/rpm\n")
        host.write("/etc/dnf/dnf.conf", "[main]\ninstallonly_limit=3\nbest=True\nplugins=0\n")
        host.write("/etc/yum.repos.d/a.repo", "[a]\nname=a\nbaseurl=file:///srv/a\ngpgcheck=0\n")
        yield host


def test_following_dnf_undo_advice_does_not_block_kernel_updates(dnf_host: RpmHost) -> None:
    host = dnf_host

    def undo(*words: str, kernel: str = "") -> None:
        folder = folder_host(host.place)
        found = advice_for(lambda: read_rpm_packages(folder), lambda: host.dnf(*words), kernel)
        program, *arguments = shlex.split(found.undo)
        assert (program, found.hold) == ("dnf", "")
        host.dnf(*arguments)

    publish_rpms(host, 1, 2, 3, 4)
    host.dnf("install", "kernel-6.1", "kernel-6.2", "kernel-6.3", "linux-firmware-6.3")
    undo("upgrade", "kernel", kernel=f"6.4-1.fc42.{os.uname().machine}")
    for name in ("kernel", "kernel-core", "kernel-modules"):
        assert versions(host, name) == ["6.2", "6.3"]
    undo("upgrade", "linux-firmware")
    assert versions(host, "linux-firmware") == ["6.3"]
    changed = changes_by(
        lambda: read_rpm_packages(folder_host(host.place)),
        lambda: host.dnf("upgrade", "linux-firmware"),
    )
    assert [(x.name, x.after) for x in changed.sources] == [("kernel", "6.4-1.fc42")]
    host.dnf(*shlex.split(build_undo_command(changed))[1:])
    assert versions(host, "linux-firmware") == ["6.3"]
    # The repair of one suspect: its downgrade, and the way back if that was in vain.
    host.dnf("upgrade", "linux-firmware")
    progress = RepairProgress(changed=changed)
    for version in ("6.3", "6.4"):
        step = plan_reinstall(progress.downgraded, None) or choose_repair_step(progress, None)[0]
        assert isinstance(step, Downgrade | Reinstall)
        done = changes_by(
            lambda: read_rpm_packages(folder_host(host.place)),
            partial(host.dnf, *shlex.split(step.command)[1:]),
        )
        assert versions(host, "linux-firmware") == [version]
        progress = replace(progress, downgraded=done.sources)
    undo("install", "kmod-zfs")
    assert versions(host, "kmod-zfs") == []

    publish_rpms(host, 5)
    host.dnf("upgrade")
    assert versions(host, "kernel-core") == ["6.2", "6.3", "6.5"]
