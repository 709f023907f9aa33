"""The plan of an upgrade is compared with what apt, unattended-upgrades and dnf then install."""

import shutil
import tempfile
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from pathlib import Path
from typing import Final

import pytest

from tests.fakes.folder import folder_host, write
from tests.system import roots, rpms, toys
from tests.system.oldest_host import choose_root
from tests.system.packages import Installed
from tests.system.rpms import RpmHost
from tests.vm import command
from trialboot.core.basic_host_facts import Package, Unknown
from trialboot.core.daemon_paths import APT_CONFIG
from trialboot.core.errors import HostError
from trialboot.core.packages.package_changes import diff_packages, group_by_source
from trialboot.host.host import Host
from trialboot.host.packages import apt_simulation, dnf_simulation
from trialboot.host.run_programs import ProgramResult
from trialboot.readers.packages import read_dpkg_database
from trialboot.readers.plan_inputs import read_plan_inputs
from trialboot.readers.rpmdb import read_rpm_packages
from trialboot.readers.upgrade_plan import (
    read_automatic_reboot,
    read_upgrade_plan,
)
from trialboot.writers.upgrade_blacklist import write_upgrade_blacklist


def host_of(root: Installed) -> Host:
    def run(argv: Sequence[str], **_: object) -> str:
        code, said = root.try_run("sh", "-c", _QUIET, *argv)
        if code:
            raise HostError(said.splitlines()[-1])
        return said

    def run_check(argv: Sequence[str], **_: object) -> ProgramResult:
        code, said = root.try_run(*argv)
        return ProgramResult(code=code, output=said.encode(), seconds=0)

    return folder_host(root.place, run=run, run_check=run_check)


def plan(root: Installed, *, automatic: bool, apt_config: str = "") -> object:
    found = read_upgrade_plan(host_of(root), automatic=automatic, apt_config=apt_config)
    return found if isinstance(found, Unknown) else tuple(found)


_QUIET: Final = '"$0" "$@" 2>/tmp/said || { cat /tmp/said; exit 1; }'
"""Leaves out standard error, as the real host does."""


def changes_inputs(root: Installed, act: Callable[[], object]) -> bool:
    before = read_plan_inputs(host_of(root))
    act()
    return read_plan_inputs(host_of(root)) != before


def sources_changed_by(
    read: Callable[[], tuple[Package, ...] | Unknown], upgrade: Callable[[], object]
) -> tuple[tuple[str, str], ...]:
    before = read()
    upgrade()
    after = read()
    assert isinstance(before, tuple)
    assert isinstance(after, tuple)
    return tuple(sorted((x.name, x.after) for x in group_by_source(diff_packages(before, after))))


# --- apt ----------------------------------------------------------------------------------------

_OLD: Final = ("both", "rebuilt", "grows", "held", "banned", "plain", "replaces", "replaced")
_POCKETS: Final = {
    "release": [*((name, "1", "") for name in _OLD), ("c++", "1+b5", "Source: c++ (1)\n")],
    "security": [
        ("both", "2", ""),
        ("rebuilt", "1:2+b1", "Source: rebuilt-source (1:2)\n"),
        ("grows", "2", "Depends: library\n"),
        ("library", "7", "Source: library-source\n"),
        ("held", "2", ""),
        ("banned", "2", ""),
        ("c++", "1+b6", "Source: c++ (1)\n"),
    ],
    "updates": [
        ("both", "3", ""),
        ("plain", "2", ""),
        ("replaces", "2", "Conflicts: replaced\nProvides: replaced\nReplaces: replaced\n"),
    ],
}
_UNATTENDED: Final = """\
APT::Periodic::Unattended-Upgrade "1";
Unattended-Upgrade::Origins-Pattern { "a=release"; "a=security"; };
Unattended-Upgrade::Package-Blacklist { "banned"; };
Unattended-Upgrade::OnlyOnACPower "false";
Unattended-Upgrade::Skip-Updates-On-Metered-Connections "false";
"""


def publish_pocket(
    root: Installed, pocket: str, packages: Sequence[tuple[str, str, str]] = ()
) -> None:
    folder = root.place / "srv" / pocket
    for name, version, fields in packages or _POCKETS[pocket]:
        control = f"Package: {name}\nVersion: {version}\nArchitecture: all\n{fields}"
        write(folder, f"{name}/DEBIAN/control", f"{control}Maintainer: n <n@x>\nDescription: t\n")
        command.output("dpkg-deb", "-Zgzip", "--build", folder / name)
    toys.write_index(folder)
    release = folder / "Release"
    release.write_text(release.read_text().replace("Suite: stable", f"Suite: {pocket}"))
    root.write(
        f"/etc/apt/sources.list.d/{pocket}.list", f"deb [trusted=yes] file:/srv/{pocket} ./"
    )
    root.apt("update")


@pytest.fixture(params=["bookworm", "trixie"])
def bare_apt_root(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[Installed]:
    suite = request.param
    made = (
        choose_root(suite) if suite == "bookworm" else roots.root(suite, ["unattended-upgrades"])
    )
    with roots.copy(made, tmp_path / "host") as place:
        root = Installed(place)
        shutil.copy(apt_simulation.__file__, write(place, apt_simulation.__file__, ""))
        root.write("/etc/apt/apt.conf.d/99test", _UNATTENDED)
        yield root


@pytest.fixture
def apt_root(bare_apt_root: Installed) -> Installed:
    root = bare_apt_root
    publish_pocket(root, "release")
    root.apt("install", *_OLD, "c++=1+b5")
    root.run("apt-mark", "hold", "held")
    publish_pocket(root, "security")
    publish_pocket(root, "updates")
    return root


def write_blacklist(root: Installed, *names: str) -> str:
    """Return the path of a copy of the run's list: each command in the root gets an empty /run."""
    (root.place / APT_CONFIG[1:]).parent.mkdir(parents=True, exist_ok=True)
    write_upgrade_blacklist(host_of(root), names)
    root.write("/srv/apt.conf", root.read(APT_CONFIG))
    return "/srv/apt.conf"


def test_plans_name_what_unattended_upgrades_and_then_apt_install(apt_root: Installed) -> None:
    root = apt_root

    def read() -> tuple[Package, ...] | Unknown:
        return read_dpkg_database(folder_host(root.place)).packages

    for off in ("Enable", "Unattended-Upgrade"):
        root.write("/etc/apt/apt.conf.d/99zz", f'APT::Periodic::{off} "0";\n')
        assert plan(root, automatic=True) == ()
    root.write("/etc/apt/apt.conf.d/99zz", "")

    # The run's blacklist joins the operator's, and keeps back what needs a package on it.
    config = write_blacklist(root, "library", "c++", "bo", "b+.h")
    first = (("both", "2"), ("rebuilt-source", "1:2"))
    assert plan(root, automatic=True, apt_config=config) == (
        *first,
        ("rebuilt-source", "1:2+b1"),
    )
    with_list = ("env", f"APT_CONFIG={config}", "unattended-upgrade")
    assert sources_changed_by(read, lambda: root.run(*with_list)) == first

    expected = (("c++", "1+b6"), ("grows", "2"), ("library-source", "7"))
    assert plan(root, automatic=True) == (("c++", "1"), *expected)
    assert sources_changed_by(read, lambda: root.run("unattended-upgrade")) == expected
    assert plan(root, automatic=True) == ()

    rest = (("banned", "2"), ("both", "3"), ("plain", "2"), ("replaced", ""), ("replaces", "2"))
    assert plan(root, automatic=False) == rest
    assert sources_changed_by(read, lambda: root.apt("dist-upgrade")) == rest
    assert plan(root, automatic=False) == ()


_BEFORE_REMOVALS: Final = (
    ("agent", "1", "Depends: filter, helper, shared\n"),
    ("filter", "1", "Source: filter-source\nDepends: filter-library\n"),
    ("forgotten", "1", "Depends: shared\n"),
    *((name, "1", "") for name in ("filter-library", "helper", "shared", "linux-image-0.1-toy")),
)


def test_removals_of_unused_packages_are_planned_and_can_be_left_out(
    bare_apt_root: Installed,
) -> None:
    root, setting = bare_apt_root, "Unattended-Upgrade::Remove-{}-Dependencies {};".format

    def compare(*left_out: str, expected: Sequence[tuple[str, str]]) -> None:
        config = write_blacklist(root, *left_out)
        assert plan(root, automatic=True, apt_config=config) == expected
        changed = sources_changed_by(
            lambda: read_dpkg_database(folder_host(root.place)).packages,
            lambda: root.run("env", f"APT_CONFIG={config}", "unattended-upgrade"),
        )
        assert tuple(x for x in changed if not x[0].startswith("linux-")) == expected

    publish_pocket(root, "release", _BEFORE_REMOVALS)
    root.apt("install", "agent", "forgotten", "linux-image-0.1-toy")
    root.run("apt-mark", "auto", "forgotten", "linux-image-0.1-toy")
    publish_pocket(root, "security", [("agent", "2", "")])
    agent, helper = ("agent", "2"), ("helper", "")
    filters = (("filter-library", ""), ("filter-source", ""))
    found = read_upgrade_plan(host_of(root), automatic=True)
    assert isinstance(found, dict)
    assert (tuple(found), found["filter-source", ""]) == ((agent, *filters, helper), {"filter"})
    root.write("/etc/apt/apt.conf.d/99zz", setting("New-Unused", "false"))
    assert plan(root, automatic=True) == (agent,)
    root.write("/etc/apt/apt.conf.d/99zz", "")
    compare("filter", expected=(agent, helper))

    root.write("/etc/apt/apt.conf.d/99zz", setting("Unused", "true"))
    compare("filter", expected=(("forgotten", ""), ("shared", "")))
    compare(expected=filters)


_WITH_MIRROR: Final = """
python3 -m http.server --bind 127.0.0.1 --directory /srv 8080 &
until python3 -c 'import socket; socket.create_connection(("127.0.0.1", 8080))'; do :; done
"$0" "$@"
"""


def test_inputs_change_only_if_apt_may_plan_otherwise(apt_root: Installed) -> None:
    root = apt_root

    def update() -> None:
        root.run("sh", "-ec", _WITH_MIRROR, "apt-get", "--error-on=any", "update")

    def download() -> None:
        root.run("sh", "-ec", _WITH_MIRROR, "apt-get", "-y", "--download-only", "dist-upgrade")
        root.run("unattended-upgrade", "--download-only")

    def publish_less() -> None:
        (root.place / "srv/updates/plain.deb").unlink()
        toys.write_index(root.place / "srv/updates")
        update()

    root.write("/etc/apt/sources.list", "")  # unattended-upgrade creates it if it is missing
    root.write("/etc/apt/apt.conf.d/99zz", 'Acquire::http::Proxy "DIRECT";')
    source = "deb [trusted=yes] http://127.0.0.1:8080/updates ./"
    assert changes_inputs(root, lambda: root.write("/etc/apt/sources.list.d/updates.list", source))
    assert changes_inputs(root, update)
    assert read_plan_inputs(host_of(root)).is_complete
    assert not changes_inputs(root, update)
    assert not changes_inputs(root, lambda: plan(root, automatic=True))
    assert not changes_inputs(root, download)
    assert changes_inputs(root, publish_less)
    assert changes_inputs(root, lambda: root.run("apt-mark", "unhold", "held"))
    assert changes_inputs(root, lambda: root.run("apt-mark", "auto", "held"))
    assert changes_inputs(root, lambda: root.run("dpkg", "--remove", "plain"))


def test_automatic_reboot_is_found_in_each_spelling_of_apt(tmp_path: Path) -> None:
    with roots.copy(roots.root("bookworm"), tmp_path / "host") as place:
        root = Installed(place)
        root.write("/etc/apt/apt.conf.d/99test", _UNATTENDED)
        assert read_automatic_reboot(host_of(root)) is None
        for value in ("true", "Yes", "1", "on", "with", "enable", "false", "0", "2", "maybe"):
            root.write(
                "/etc/apt/apt.conf.d/99zz",
                f'unattended-upgrade {{ automatic-reboot "{value}"; }};',
            )
            is_off = value in {"false", "0", "2", "maybe"}
            assert (read_automatic_reboot(host_of(root)) is None) == is_off, value


# --- dnf ----------------------------------------------------------------------------------------

_SPEC: Final = """\
Name: {name}
Epoch: {epoch}
Version: {version}
Release: 1.fc42
Summary: a toy
License: none
BuildArch: noarch
%description
%package libs
Summary: a toy
{tags}
%description libs
%files libs
"""
_LIBRARY: Final = "library-with-a-name-that-is-too-long-for-the-eighty-columns-of-a-terminal"
_OLD_RPMS: Final = ("open-ssl", "grows", "held", "banned", "stuck", "skips", "replaced")
_NEW_RPMS: Final = (
    ("open-ssl", 3, ""),
    ("open-ssl", 4, ""),
    ("grows", 2, f"Requires: {_LIBRARY}-libs"),
    (_LIBRARY, 7, ""),
    ("held", 2, ""),
    ("banned", 2, ""),
    ("stuck", 2, ""),
    ("stuck", 3, "Requires: missing"),
    ("skips", 2, ""),
    ("skips", 3, ""),
    ("replaces", 2, "Obsoletes: replaced-libs"),
)
_ADVISORY: Final = """\
<updates><update type="security" status="stable" from="n@x" version="1"><id>TOY-1</id>
<title>t</title><pkglist><collection><package name="open-ssl-libs" epoch="2" version="3"
release="1.fc42" arch="noarch"><filename>f.rpm</filename></package></collection></pkglist>
</update></updates>
"""
_AUTOMATIC_SETTINGS: Final = """\
[commands]
apply_updates = "yes"
upgrade_type = {}
network_online_timeout = 0
[emitters]
emit_via = stdio
[main]
exclude = grows*
[base]
mdpolicy = a key of yum
best = False
exclude = nothing
  banned*
"""
_LOCKS_PLUGIN: Final = """\
import dnf
class Locks(dnf.Plugin):
    name = "locks"
    def sack(self):
        print("Plugins talk too.")
        if self.cli.demands.resolving:
            locked = ["held-libs-2-1.fc42.noarch", "skips-libs-3-1.fc42.noarch"]
            self.base.sack.add_excludes(self.base.sack.query().filter(nevra=locked))
"""
"""Acts as dnf 4's plugin for version locks does, which the root lacks."""
_AUTOMATIC: Final = {
    "bookworm": ("python3", "-c", "from dnf.automatic.main import main; exit(main([]))"),
    "sid": ("dnf5", "automatic"),
}


def publish_rpms(root: RpmHost, packages: Sequence[tuple[str, int, str]]) -> None:
    folder = root.place / "srv/a"
    with tempfile.TemporaryDirectory() as top:
        defines = ("--define", f"_topdir {top}", "--define", f"_rpmdir {folder}")
        specs = []
        for name, version, tags in packages:
            spec = _SPEC.format(
                name=name, epoch=2 * (name == "open-ssl"), version=version, tags=tags
            )
            specs.append(write(Path(top), f"{name}-{version}.spec", spec))
        command.output("rpmbuild", "-bb", "--quiet", "--nocheck", *defines, *specs)
    command.output("createrepo_c", "--quiet", folder)


@pytest.fixture(params=list(rpms.DNF))
def dnf_root(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[RpmHost]:
    with roots.copy(roots.root(request.param), tmp_path / "host") as place:
        root = RpmHost(place, request.param)
        shutil.copy(dnf_simulation.__file__, write(place, dnf_simulation.__file__, ""))
        root.write("/etc/rpm/macros", "%_dbpath /usr/lib/sysimage/rpm\n")
        root.write("/etc/dnf/dnf.conf", "[main]\nbest=1\nassumeyes=1\nskip_if_unavailable=1\n")
        root.write("/etc/dnf/libdnf5-plugins/local.conf", "[main]\nname=local\nenabled=0\n")
        root.write("/etc/dnf/vars/releasever", "1\n")
        root.write("/etc/yum.repos.d/a.repo", "[a]\nname=a\nbaseurl=file:///srv/a\ngpgcheck=0\n")
        # No update needs «dropped» any more. Unlike unattended-upgrades, dnf keeps it.
        old = [(name, 1, "Requires: dropped-libs" * (name == "grows")) for name in _OLD_RPMS]
        publish_rpms(root, [*old, ("dropped", 1, "")])
        root.dnf("install", *(f"{name}-libs" for name in _OLD_RPMS))
        (place / "var/lib/dpkg/status").unlink()
        if root.suite == "sid":
            root.dnf("versionlock", "add", "held-libs")
        publish_rpms(root, _NEW_RPMS)
        if root.suite == "sid":
            root.dnf("--refresh", "versionlock", "exclude", "skips-libs-3-1.fc42")
        else:
            root.write("/usr/lib/python3/dist-packages/dnf-plugins/locks.py", _LOCKS_PLUGIN)
        yield root


def test_plans_name_what_dnf_automatic_and_then_dnf_install(dnf_root: RpmHost) -> None:
    root, automatic = dnf_root, _AUTOMATIC[dnf_root.suite]

    def compare(upgrade: Sequence[str], **versions: str) -> None:
        expected = tuple(sorted((name, x and f"{x}-1.fc42") for name, x in versions.items()))
        inputs = read_plan_inputs(host_of(root))
        assert plan(root, automatic=upgrade is automatic) == expected
        assert read_plan_inputs(host_of(root)) == inputs
        read = partial(read_rpm_packages, host_of(root))
        assert sources_changed_by(read, lambda: root.run(*upgrade)) == expected
        assert read_plan_inputs(host_of(root)) != inputs

    assert plan(root, automatic=True) == ()
    root.write("/etc/dnf/automatic.conf", _AUTOMATIC_SETTINGS.format("security"))
    assert plan(root, automatic=True) == ()
    advisory = write(root.place, "/srv/updateinfo.xml", _ADVISORY)
    command.output("modifyrepo_c", advisory, root.place / "srv/a/repodata")
    # dnf 4.14 takes the advisory's version now and the newest in the next step; dnf 5 the newest.
    compare(automatic, **{"open-ssl": "4" if root.suite == "sid" else "3"})

    root.write("/etc/dnf/automatic.conf", _AUTOMATIC_SETTINGS.format("default"))
    more = {_LIBRARY: "7"} | ({} if root.suite == "sid" else {"open-ssl": "4"})
    compare(automatic, grows="2", stuck="2", skips="2", replaced="", replaces="2", **more)
    assert plan(root, automatic=True) == ()

    # Only dnf-automatic is content with an older version.
    assert "stuck-libs" in getattr(plan(root, automatic=False), "why", "")
    root.write("/etc/dnf/dnf.conf", "[main]\nbest=0\nskip_if_unavailable=1\n")
    compare(root.words("upgrade"), banned="2")

    if root.suite == "sid":  # dnf 4 has no such type
        (root.place / "srv/a/noarch/open-ssl-libs-4-1.fc42.noarch.rpm").unlink()
        publish_rpms(root, _NEW_RPMS[:1])
        root.write("/etc/dnf/automatic.conf", _AUTOMATIC_SETTINGS.format("distro-sync"))
        compare(automatic, **{"open-ssl": "3"})

    shutil.rmtree(root.place / "srv/a")
    assert isinstance(plan(root, automatic=True), Unknown)
