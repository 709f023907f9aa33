"""Real runs of apt and dpkg, and the notes that the hook leaves; what they mean: test_journal."""

import shutil

import pytest

from tests.system import toys
from tests.system.conftest import PACKAGE, on_each_suite
from tests.system.packages import SPOOL, Installed, apt, steps
from trialboot import __version__

RUN = ["begin", "end"]
FOREIGN = "/etc/apt/apt.conf.d/90toy"


# --- what goes well -----------------------------------------------------------------------------

RUNS = {
    "install toy-b=1.0 toy-a=1.0": "- < 1.0",
    "dist-upgrade": "1.0 < 2.0",
    "install --allow-downgrades toy-b=1.0 toy-a=1.0": "2.0 > 1.0",
    "remove toy-a": "1.0 > -",
    "install toy-b": "- < 2.0",
    "purge toy-a": "2.0 > -",
}


@on_each_suite
def test_each_apt_run_spools_begin_and_end_events_and_planned_packages(debian: Installed) -> None:
    for words, change in RUNS.items():
        debian.apt(*words.split())
        begin, end = debian.notes()
        assert (begin.event, end.event, begin.whole, end.whole) == (*RUN, True, True)
        assert steps(begin) == {"toy-a": change, "toy-b": change}


def test_apt_run_without_changes_spools_no_events(debian: Installed) -> None:
    debian.apt("install", "toy-a")
    debian.notes()
    debian.apt("install", "toy-a")
    debian.apt("install", "--simulate", "toy-b")
    debian.apt("install", "--download-only", "toy-b")
    assert debian.events() == []


@on_each_suite
@pytest.mark.parametrize("name", ["toy-firmware-usr", "toy-firmware-lib", "toy-module"])
def test_plain_dpkg_fires_file_trigger_for_firmware_and_modules(
    debian: Installed, name: str
) -> None:
    debian.run("dpkg", "-i", toys.file_name(name, "1.0"))
    # The one in the middle is the trigger's, for either spelling of /lib.
    assert debian.events() == ["dpkg-begin", "dpkg-end", "dpkg-end"]
    debian.run("dpkg", "--remove", name)
    assert debian.events() == ["dpkg-begin", "dpkg-end", "dpkg-end"]


def test_dpkg_with_root_option_spools_no_events(debian: Installed) -> None:
    debian.run("mkdir", "-p", "/target/var/lib/dpkg/info", "/target/var/lib/dpkg/updates")
    debian.write("/target/var/lib/dpkg/status", "")
    debian.run("dpkg", "--root=/target", "-i", toys.file_name("toy-firmware-usr", "1.0"))
    assert debian.exists("/target/usr/lib/firmware/toy/usr.bin")
    assert debian.events() == []


# --- what goes wrong ----------------------------------------------------------------------------


def test_apt_interrupted_by_ctrl_c_still_spools_begin_and_end_events(debian: Installed) -> None:
    with debian.at_terminal("apt-get -q -y install toy-sleeps; echo code=$?") as terminal:
        terminal.wait_for(toys.ASLEEP)
        terminal.type("\x03")
        debian.write(toys.WAKE, "")
        terminal.wait_for("code=")
    # Whatever the interrupt did to the run, the notes are whole.
    assert debian.events() == RUN


def test_end_event_is_spooled_even_if_another_post_invoke_hook_fails(debian: Installed) -> None:
    debian.write(FOREIGN, 'DPkg::Post-Invoke { "false"; };\n')
    assert debian.try_run(*apt("install", "toy-a"))[0] == 100
    assert debian.state("toy-a") == "installed 2.0"
    assert debian.events() == RUN


def test_full_spool_disk_does_not_fail_apt_or_leave_partial_event_file(debian: Installed) -> None:
    script = f"""
        mount -t tmpfs -o size=64k tmpfs /{SPOOL}
        head -c 65536 /dev/zero >/{SPOOL}/filler || true
        apt-get -q -y install toy-a
        dpkg -i {toys.file_name("toy-b", "2.0")}
        echo "notes:" /{SPOOL}/*.ev"""
    said = debian.run("sh", "-ec", script)
    assert said.endswith(f"notes: /{SPOOL}/*.ev\n")
    assert debian.state("toy-b") == "installed 2.0"


# --- our own package ----------------------------------------------------------------------------


def work_with_packages(debian: Installed) -> None:
    """Take apt and dpkg through a day's work; nothing of ours may be heard."""
    said = debian.apt("install", "toy-a=1.0", "toy-fails")
    said += debian.apt("install", "toy-a")
    said += debian.run("dpkg", "-i", toys.file_name("toy-b", "2.0"))
    said += debian.apt("purge", "toy-a", "toy-b", "toy-fails")
    assert "trialboot" not in said
    assert debian.state("toy-a") in {"absent", "not-installed"}


@on_each_suite
def test_apt_and_dpkg_work_after_removal_and_hooks_resume_on_reinstall(debian: Installed) -> None:
    debian.apt("remove", "trialboot")
    assert debian.state("trialboot") == f"config-files {__version__}"
    assert debian.exists("/etc/apt/apt.conf.d/02trialboot")
    assert debian.exists("/etc/dpkg/dpkg.cfg.d/trialboot")
    work_with_packages(debian)
    debian.apt("install", PACKAGE)
    debian.notes()
    debian.apt("install", "toy-a")
    assert debian.events() == RUN


@on_each_suite
def test_purge_leaves_no_trialboot_files(debian: Installed) -> None:
    debian.apt("install", "toy-load")
    assert list((debian.place / SPOOL).iterdir())
    debian.apt("purge", "trialboot")
    assert debian.traces() == []
    work_with_packages(debian)


def test_apt_and_dpkg_work_when_spool_was_deleted(debian: Installed) -> None:
    shutil.rmtree(debian.place / SPOOL)
    work_with_packages(debian)
    assert not debian.exists(SPOOL)
