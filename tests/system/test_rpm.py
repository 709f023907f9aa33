"""Real runs of dnf4, dnf5 and rpm with our package in place, and what is left of them."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.fakes.folder import folder_host
from tests.system import roots, rpms
from tests.system.conftest import Lend, templates
from tests.system.packages import SPOOL, STARTED_BY_BOOT, STARTED_BY_OTHERS, units
from tests.system.rpms import FAIL, KILL, TRIGGERED, RpmHost, file_name
from trialboot.core.basic_host_facts import Package
from trialboot.core.packages.half_installed import list_half_installed_packages
from trialboot.core.packages.hook_note import find_package_manager_process
from trialboot.core.packages.transaction import PackageDatabaseState
from trialboot.host.host import Host
from trialboot.readers.rpmdb import read_rpm_packages, read_unfinished_transactions

pytestmark = pytest.mark.parametrize("host", list(rpms.DNF), indirect=True)

RUN = ["begin", "end"]


@pytest.fixture(scope="session")
def without(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Lend]:
    """Give a suite's root with the toys and our package at hand, nothing of ours installed."""

    def prepare(place: Path, suite: str) -> None:
        rpms.lay(place, suite, rpms.our_package())
        RpmHost(place, suite).dnf("install", "toy-system-1.0")

    yield from templates(tmp_path_factory.mktemp("without"), roots.root, prepare)


@pytest.fixture(scope="session")
def with_ours(without: Lend, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Lend]:
    """Give a suite's root in which dnf has installed our package."""

    def prepare(place: Path, suite: str) -> None:
        host = RpmHost(place, suite)
        host.dnf("install", "trialboot")
        host.notes()

    yield from templates(tmp_path_factory.mktemp("with"), without, prepare)


@pytest.fixture
def host(request: pytest.FixtureRequest, with_ours: Lend, tmp_path: Path) -> Iterator[RpmHost]:
    with roots.copy(with_ours(request.param), tmp_path / "host") as place:
        yield RpmHost(place, request.param)


@pytest.fixture
def bare(request: pytest.FixtureRequest, without: Lend, tmp_path: Path) -> Iterator[RpmHost]:
    """The same root without our package."""
    suite = request.node.callspec.params["host"]
    with roots.copy(without(suite), tmp_path / "bare") as place:
        yield RpmHost(place, suite)


def plan(host: RpmHost) -> set[str]:
    """Take the notes of one transaction of dnf, and give its plan. Triggers may tell too."""
    notes = host.notes()
    assert all(note.whole for note in notes)
    assert [notes[0].event, notes[-1].event] == RUN
    assert {note.event for note in notes[1:-1]} <= {"dpkg-begin", "dpkg-end"}
    return set(notes[0].packages)


def installed(host: RpmHost) -> set[Package]:
    """Ask rpm itself what is installed."""
    form = "%{NAME} %|EPOCH?{%{EPOCH}:}|%{VERSION}-%{RELEASE} %{ARCH}\\n"
    lines = host.rpm("-qa", "--qf", form).splitlines()
    words = (line.split(" ") for line in lines)
    return {Package(name=name, version=version, architecture=a) for name, version, a in words}


# --- our own package ----------------------------------------------------------------------------


def test_install_passes_rpm_verify_and_enables_units_despite_distro_preset(host: RpmHost) -> None:
    assert host.rpm("--verify", "trialboot") == ""
    assert host.run("trialboot", "--version").startswith("trialboot 0.")
    assert units(host) == {"enabled": STARTED_BY_BOOT, "static": STARTED_BY_OTHERS}
    assert (host.place / SPOOL).stat().st_mode & 0o777 == 0o700


def test_removal_leaves_only_state_files(host: RpmHost) -> None:
    host.dnf("remove", "trialboot")
    state = ("var/lib/trialboot", "var/lib/systemd")
    assert [path for path in host.traces() if not path.startswith(state)] == []
    host.notes()
    host.dnf("install", "linux-firmware")
    assert host.notes() == []


def test_reinstall_keeps_package_intact_and_daemon_enabled(host: RpmHost) -> None:
    host.dnf("reinstall", "trialboot")
    assert host.notes()[0].event == "begin"
    assert host.rpm("--verify", "trialboot") == ""
    assert host.run("trialboot", "--version").startswith("trialboot 0.")
    assert "enabled" in host.run("systemctl", "is-enabled", "trialbootd.service")


def test_install_honors_operator_systemd_preset(bare: RpmHost, host: RpmHost) -> None:
    bare.write("/etc/systemd/system-preset/50-own.preset", "disable trialboot-metrics.socket\n")
    bare.dnf("install", "trialboot")
    assert units(bare)["enabled"] == units(host)["enabled"] - {"trialboot-metrics.socket"}


# --- dnf ----------------------------------------------------------------------------------------


def test_dnf_install_spools_begin_and_end_events_and_planned_packages(host: RpmHost) -> None:
    host.dnf("install", "toy-app-1.0")
    assert plan(host) == {
        *("toy-app install 0:1.0-1.noarch", "linux-firmware install 2:1.0-1.noarch"),
        "kernel-core install 0:4.0-1.noarch",
    }


def test_dnf_plan_lists_replaced_and_removed_packages(host: RpmHost) -> None:
    host.dnf("install", "linux-firmware-1.0", "toy-plain-1.0")
    host.notes()
    host.dnf("upgrade", "linux-firmware")
    assert plan(host) == {
        *("linux-firmware upgrade 2:4.0-1.noarch", "linux-firmware replaced 2:1.0-1.noarch")
    }
    host.dnf("remove", "toy-plain")
    assert plan(host) == {"toy-plain remove 0:1.0-1.noarch"}


def test_dnf_plan_lists_kernel_removed_by_installonly_limit(host: RpmHost) -> None:
    for version in rpms.VERSIONS[:3]:
        host.dnf("install", f"kernel-core-{version}")
    host.notes()
    host.dnf("upgrade", "kernel-core")
    assert plan(host) == {
        *("kernel-core install 0:4.0-1.noarch", "kernel-core remove 0:1.0-1.noarch")
    }
    assert not host.exists("/boot/vmlinuz-1.0-toy")


def test_dnf_run_without_changes_spools_no_events(host: RpmHost) -> None:
    host.dnf("install", "toy-plain")
    host.notes()
    host.dnf("install", "toy-plain")
    host.dnf("install", "--downloadonly", "toy-app")
    host.dnf("list", "--installed")
    assert host.try_dnf("install", "toy-nowhere")[0] == 1
    assert host.notes() == []


def test_dnf_with_installroot_spools_no_events(host: RpmHost) -> None:
    host.dnf(
        "--installroot=/srv/image", "--setopt=reposdir=/etc/yum.repos.d", "install", "toy-app"
    )
    assert host.exists("/srv/image/usr/lib/firmware/toy/nic.bin")
    assert host.notes() == []


def test_dnf_succeeds_without_recreating_deleted_spool_directory(host: RpmHost) -> None:
    (host.place / SPOOL).rmdir()
    host.dnf("install", "toy-app")
    assert not host.exists(f"/{SPOOL}")


def test_dnf_prints_notice_only_when_boot_packages_change(host: RpmHost) -> None:
    told = {}
    for name in ("toy-plain", "toy-app"):
        words = " ".join(host.words("install", name))
        with host.at_terminal(f"mkdir -p /run/trialboot; {words}") as terminal:
            assert terminal.wait() == 0
            told[name] = "\ntrialboot: this run touched what boots" in terminal.said
    assert told == {"toy-plain": False, "toy-app": True}


def test_all_events_of_one_transaction_have_same_leader_process(host: RpmHost) -> None:
    host.dnf("install", "toy-app")
    leaders = {find_package_manager_process(note) for note in host.notes()}
    assert [leader.name for leader in leaders] == [rpms.DNF[host.suite]]
    host.rpm("--erase", "toy-app", "kernel-core")
    leaders = {find_package_manager_process(note) for note in host.notes()}
    assert [leader.name for leader in leaders] == ["rpm"]


def test_failed_dnf_transaction_still_spools_end_event(host: RpmHost, bare: RpmHost) -> None:
    codes = {}
    for each in (host, bare):
        each.write(FAIL, "")
        codes[each.place.parent.name], _ = each.try_dnf("install", "toy-fails", "toy-plain")
    assert codes["host"] == codes["bare"]
    assert plan(host) == {
        *("toy-fails install 0:4.0-1.noarch", "toy-plain install 0:4.0-1.noarch")
    }


def test_killed_dnf_is_reported_unfinished_until_next_transaction(
    host: RpmHost, bare: RpmHost
) -> None:
    for each in (host, bare):
        each.write(KILL, "")
        assert each.try_dnf("install", "toy-kills")[0] == 137
    assert [note.event for note in host.notes()] == ["begin"]
    look = folder_host(host.place)
    told = read_unfinished_transactions(look)
    assert isinstance(told, tuple)
    assert len(told) == 1
    assert "toy-kills" in told[0]
    assert told[0].endswith("has not ended")
    assert set(_packages(look)) == installed(host)
    host.dnf("install", "toy-plain")
    assert read_unfinished_transactions(look) == ()
    assert [note.event for note in host.notes()] == RUN
    # What the screens advise ends it, too.
    (bare.place / KILL[1:]).unlink()
    (advice,) = list_half_installed_packages(PackageDatabaseState(unfinished=told))
    bare.dnf(*advice.command.replace("PACKAGE", "toy-kills").split()[1:])
    assert read_unfinished_transactions(folder_host(bare.place)) == ()


@pytest.mark.parametrize(
    "words",
    [
        *("install toy-app", "install toy-nowhere", "remove toy-system", "remove toy-plain"),
        *("upgrade", "downgrade toy-system", "reinstall toy-system", "check", "makecache"),
    ],
)
def test_dnf_exit_code_is_same_with_and_without_trialboot(
    host: RpmHost, bare: RpmHost, words: str
) -> None:
    ours, theirs = (each.try_dnf(*words.split())[0] for each in (host, bare))
    assert ours == theirs


@pytest.mark.parametrize("trouble", ["exit 1", "kill -9 $$", 'rm -f "$0"', "echo }; echo x >&2"])
def test_failing_hook_does_not_affect_dnf(host: RpmHost, trouble: str) -> None:
    for program in ("package-hook", "package-notice"):
        host.write(f"/usr/lib/trialboot/{program}", f"#!/bin/sh\n{trouble}\n", 0o755)
    host.dnf("install", "toy-app")
    assert host.try_dnf("install", "toy-nowhere")[0] == 1
    host.run("rm", "-r", "/usr/lib/trialboot")
    host.dnf("remove", "toy-app")


# --- rpm, kernel-install, and the database ------------------------------------------------------


@pytest.mark.parametrize("name", ["kernel-core", "linux-firmware", "kmod-toy"])
def test_plain_rpm_spools_events_via_file_triggers(host: RpmHost, name: str) -> None:
    host.rpm("--install", file_name(name, "1.0"))
    assert host.events() == ["dpkg-end"]
    host.rpm("--upgrade", file_name(name, "2.0"))
    first, *rest = host.events()
    assert (first, set(rest)) == ("dpkg-begin", {"dpkg-end"})
    host.rpm("--erase", name)
    assert set(host.actions()) == {"rpm-trigger"}


def test_installing_firmware_rpm_does_not_modify_kept_firmware(host: RpmHost) -> None:
    kept = "/usr/lib/trialboot/kept/0123/firmware"
    host.write(f"{kept}/toy/nic.bin", "kept\n")
    script = f"""
        set -e
        mkdir -p /usr/lib/firmware
        mount --bind /usr /usr
        echo trialboot.firmware={kept} >/run/cmdline
        mount --bind /run/cmdline /proc/cmdline
        rootmnt=/. sh /usr/lib/trialboot/initramfs/scripts/trialboot
        grep -qx kept /usr/lib/firmware/toy/nic.bin
        sh /usr/lib/trialboot/uncover
        rpm --nosignature --install {file_name("linux-firmware", "1.0")}
    """
    host.run("sh", "-c", script)
    assert host.read("/usr/lib/firmware/toy/nic.bin") == "1.0\n"
    assert host.read(f"{kept}/toy/nic.bin") == "kept\n"


def test_plain_rpm_spools_no_events_for_non_boot_packages(host: RpmHost) -> None:
    host.rpm("--upgrade", file_name("toy-plain", "1.0"))
    host.rpm("--erase", "toy-plain")
    assert host.notes() == []


def test_file_triggers_of_other_packages_still_run(host: RpmHost) -> None:
    host.dnf("install", "toy-triggers-1.0")
    host.rpm("--install", file_name("linux-firmware", "1.0"))
    assert (host.place / TRIGGERED[1:]).read_text() == "1.0\n"
    assert host.events()[-1] == "dpkg-end"


def test_failing_or_missing_hook_does_not_fail_rpm_transaction(host: RpmHost) -> None:
    host.write("/usr/lib/trialboot/package-hook", "#!/bin/sh\nexit 1\n", 0o755)
    host.rpm("--install", file_name("linux-firmware", "1.0"))
    host.run("rm", "/usr/lib/trialboot/package-hook")
    host.rpm("--upgrade", file_name("linux-firmware", "2.0"))
    assert host.notes() == []


@pytest.mark.parametrize("verb", ["add", "remove"])
def test_kernel_install_command_runs_trialboot_plugin(host: RpmHost, verb: str) -> None:
    host.rpm("--install", file_name("kernel-core", "1.0"))
    host.notes()
    image = ["/boot/vmlinuz-1.0-toy"] if verb == "add" else []
    host.run("kernel-install", verb, "1.0-toy", *image)
    assert host.actions() == [f"kernel:kernel-install/{verb}:1.0-toy"]


def test_rpmdb_reader_matches_rpm_query(host: RpmHost) -> None:
    host.dnf("install", "toy-app", "toy-plain-1.0", "kmod-toy")
    before = sorted(path.name for path in (host.place / rpms.DATABASE[host.suite][1:]).iterdir())
    found = _packages(folder_host(host.place))
    assert set(found) == installed(host)
    assert len(found) == len(set(found))
    assert Package(name="linux-firmware", version="2:4.0-1", architecture="noarch") in found
    after = sorted(path.name for path in (host.place / rpms.DATABASE[host.suite][1:]).iterdir())
    assert before == after


def _packages(host: Host) -> tuple[Package, ...]:
    found = read_rpm_packages(host)
    assert isinstance(found, tuple), found
    return found
