"""The units load, stay within their budget of exposure, and start what exists."""

import configparser
import importlib.util
import re
import shlex
import shutil
import subprocess
from pathlib import Path
from typing import Any

import pytest

from tests.fakes.folder import folder_host
from tests.unit.core.trial import samples as trials
from tests.unit.report.states import AT, next_boot
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.rollout.board import BoardMembership
from trialboot.core.trial.execution.failing_daemon import DOWN_AFTER, RESTARTING_AFTER
from trialboot.core.trial.state import Decision, Trial
from trialboot.host import records
from trialboot.records.fleet_records import MEMBERSHIP
from trialboot.report.state_file import write_state_and_login_message
from trialboot.report.to_json import state_json as report
from trialboot.workers.late_start import LONGEST_START
from trialboot.workers.standstill import GRACE

SYSTEMD = Path(__file__).parents[3] / "systemd"
SERVICES = sorted(path.name for path in SYSTEMD.glob("*.service"))
UNITS = sorted(
    path for kind in ("service", "socket", "timer") for path in SYSTEMD.glob(f"*.{kind}")
)
DROP_IN = "trialboot-.service.d/00-base.conf"

# systemd-analyze security, in tenths, 0 is best. It counts 0.3 for PrivateTmp and PrivateDevices,
# which no unit may have that has to work on a full disk.
EXPOSURE = {
    "trialbootd.service": 11,
    "trialboot-boot-check.service": 11,
    "trialboot-late-start.service": 10,
    "trialboot-kexec.service": 18,  # kexec_file_load(2), and writes below /boot/grub
    "trialboot-metrics.service": 5,
    "trialboot-render.service": 11,
    "trialboot-guest.service": 11,
    "trialboot-rehearse.service": 24,  # as snapshot, and reads the rules of the packet filter
    "trialboot-standstill.service": 9,
    "trialboot-mark.service": 10,
    "trialboot-drill.service": 16,  # stops the machine: sysrq, and the control groups
    "trialboot-fleet.service": 21,  # as node
    "trialboot-node.service": 21,
    "trialboot-ask.service": 21,  # as node
    "trialboot-view-cluster.service": 21,  # as node
    "trialboot-notify.service": 20,
    "trialboot-operator-checks.service": 22,
    "trialboot-plan.service": 15,
    "trialboot-pin.service": 22,
    "trialboot-take.service": 19,  # as pin
    "trialboot-protect.service": 22,  # as pin
    "trialboot-prove.service": 16,
    "trialboot-reach@.service": 22,  # sends packets of all kinds
    "trialboot-knock.service": 23,  # loads a program, and sees packets
    "trialboot-snapshot.service": 19,
    "trialboot-before-reboot.service": 26,  # as keep-objects
    "trialboot-keep-objects.service": 26,  # loads programs, and opens the agent's root folder
    "trialboot-load-test.service": 21,  # loads programs
    "trialboot-uncover.service": 36,  # unmounts for the host, so it has no mount namespace
    "trialboot-verify.service": 23,  # walking all eBPF programs takes CAP_SYS_ADMIN
}
UNCOVER = "trialboot-uncover.service"
SCRIPTS = {"trialboot-mark.service": "leave-mark", UNCOVER: "uncover"}
ANALYZE = shutil.which("systemd-analyze")
needs_systemd = pytest.mark.skipif(ANALYZE is None, reason="systemd-analyze is not here")


def _options(name: str) -> dict[str, list[str]]:
    """Return the options of a service, with those of the drop-in if that matches its name."""
    return _section(name) | (_section(DROP_IN) if name.startswith("trialboot-") else {})


def _section(name: str) -> dict[str, list[str]]:
    """Read a [Service] section; an option may stand there several times."""
    found: dict[str, list[str]] = {}
    for line in (SYSTEMD / name).read_text().partition("[Service]")[2].splitlines():
        key, equals, value = line.partition("=")
        if equals and not line.startswith("#"):
            found.setdefault(key, []).append(value)
    return found


def _analyze(*words: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run(
        [str(ANALYZE), *words], capture_output=True, text=True, check=False, timeout=60
    )


# Where Python is to be spared the hosts that have nothing to do.
GUARDED = re.compile(r"^/bin/sh -c '.+ \|\| exec (.*)'$")


def test_every_service_has_a_maximum_score_for_systemd_analyze_security() -> None:
    assert list(EXPOSURE.keys() - set(SERVICES)) == []
    assert list(set(SERVICES) - EXPOSURE.keys()) == []


@needs_systemd
def test_units_pass_systemd_analyze_verify() -> None:
    done = _analyze("verify", "--man=no", *map(str, UNITS))
    assert (done.returncode, done.stderr) == (0, "")


def test_worker_units_do_not_repeat_options_of_shared_drop_in() -> None:
    workers = [name for name in SERVICES if name.startswith("trialboot-")]
    assert [name for name in workers if _section(name).keys() & _section(DROP_IN).keys()] == []


@pytest.mark.parametrize("name", SERVICES)
def test_every_service_has_the_shared_settings(name: str) -> None:
    assert _section(DROP_IN).items() <= _options(name).items()


@needs_systemd
@pytest.mark.parametrize("name", SERVICES)
def test_systemd_analyze_security_scores_service_within_its_maximum(name: str) -> None:
    limit = f"--threshold={EXPOSURE[name]}"
    done = _analyze("security", "--offline=yes", "--no-pager", limit, str(SYSTEMD / name))
    assert done.returncode == 0, done.stdout


@pytest.mark.parametrize("name", SCRIPTS)
def test_early_boot_units_run_shell_scripts_not_python(name: str) -> None:
    """The start of the system waits for them: Python alone would take a hundred times as long."""
    assert _options(name)["ExecStart"] == [f"/bin/sh /usr/lib/trialboot/{SCRIPTS[name]}"]


def test_unit_that_unmounts_kept_trees_runs_in_host_namespace_before_sysinit() -> None:
    private = ("Private", "Protect", "Read", "Bind", "Temporary", "Inaccessible", "Proc")
    assert [key for key in _options(UNCOVER) if key.startswith(private)] == []
    assert "\nBefore=sysinit.target " in (SYSTEMD / UNCOVER).read_text()
    assert f"\nWants={UNCOVER}\nAfter={UNCOVER}\n" in (SYSTEMD / "trialbootd.service").read_text()


@pytest.mark.parametrize("name", [name for name in SERVICES if name not in SCRIPTS])
def test_unit_runs_existing_python_module_in_isolated_mode(name: str) -> None:
    options = _options(name)
    # What acts at a stop has to have been started.
    (command,) = options.get("ExecStop") or options["ExecStart"]
    *python, module = GUARDED.sub(r"\1", command).split()
    assert python == ["/usr/bin/python3", "-I", "-m"]
    assert importlib.util.find_spec(module) is not None


@pytest.mark.parametrize(
    ("trial", "starts"),
    [
        (None, []),
        (trials.FRESH, []),
        (trials.STEADY, ["take"]),
        (trials.WAITING, ["ask", "take"]),
    ],
)
@pytest.mark.parametrize("place", ["/var/lib/trialboot", "/run/trialboot/unstored"])
def test_shutdown_units_start_python_only_if_trial_state_requires_it(
    tmp_path: Path, place: str, trial: Trial | None, starts: list[str]
) -> None:
    if trial:
        records.save(folder_host(tmp_path), f"{place}/decision.json", Decision(trial=trial))
    assert [name for name in ("ask", "take") if _starts_python(tmp_path, name)] == starts


@pytest.mark.parametrize("is_member", [True, False])
@pytest.mark.parametrize("trial", [trials.STEADY, trials.RECOVERED, trials.LEAVING])
def test_member_of_a_board_reports_each_reboot_but_a_rollback(
    tmp_path: Path, trial: Trial, *, is_member: bool
) -> None:
    host = folder_host(tmp_path)
    records.save(host, "/var/lib/trialboot/decision.json", Decision(trial=trial))
    records.save(host, MEMBERSHIP, BoardMembership(seen=is_member))
    assert _starts_python(tmp_path, "ask") is (is_member and trial is not trials.LEAVING)


@pytest.mark.parametrize(
    ("view", "starts"),
    [
        pytest.param({"next_boot": next_boot(changes=())}, False, id="no change"),
        pytest.param({"next_boot": next_boot()}, True, id="a change"),
        pytest.param({"next_boot": next_boot(), "trial": trials.LEAVING}, False, id="a rollback"),
        pytest.param(
            {"next_boot": next_boot(changes=()), "package_run": "apt"}, True, id="outdated"
        ),
        pytest.param({"next_boot": next_boot(changes=Unknown("no menu"))}, True, id="not known"),
        pytest.param({"next_boot": None}, True, id="no snapshot yet"),
        pytest.param(None, True, id="no daemon"),
    ],
)
def test_before_reboot_worker_is_skipped_only_for_no_change_or_a_rollback(
    tmp_path: Path, view: dict[str, Any] | None, *, starts: bool
) -> None:
    if view:
        state = report.build_state_json(
            report.StateFileInputs(at=AT, mode="observe", **{"trial": Trial(), **view})
        )
        write_state_and_login_message(folder_host(tmp_path), state)
    assert _starts_python(tmp_path, "before-reboot") is starts


def _starts_python(root: Path, name: str) -> bool:
    """Return whether the stop of a unit would start Python on the host in this folder."""
    (command,) = _options(f"trialboot-{name}.service")["ExecStop"]
    here = command.replace(" /var", f" {root}/var").replace(" /run", f" {root}/run")
    words = shlex.split(here.replace("/usr/bin/python3", "echo").replace("$$", "$"))
    return bool(subprocess.run(words, capture_output=True, text=True, check=True).stdout)


@pytest.mark.parametrize("name", SERVICES)
def test_unit_disables_private_users_and_logs_under_unit_name(name: str) -> None:
    """Many hosts allow none: user.max_user_namespaces is 0."""
    options = _options(name)
    assert (options.get("PrivateUsers"), options["SyslogIdentifier"]) == (None, ["%N"])


@pytest.mark.parametrize("name", SERVICES)
def test_runtime_directory_is_preserved_when_unit_stops(name: str) -> None:
    options = _options(name)
    if "RuntimeDirectory" in options:
        assert options["RuntimeDirectoryPreserve"] == ["yes"]
        assert options["RuntimeDirectoryMode"] == ["0755"]
    assert ("StateDirectory" in options) == (options.get("StateDirectoryMode") == ["0700"])


@pytest.mark.parametrize("name", SERVICES)
def test_only_units_started_at_boot_have_install_section(name: str) -> None:
    workers = (
        *("ask", "before-reboot", "boot-check", "drill", "kexec", "load-test", "mark"),
        *("standstill", "take", "uncover"),
    )
    starts = {"trialbootd.service", *(f"trialboot-{worker}.service" for worker in workers)}
    assert ("\n[Install]\n" in (SYSTEMD / name).read_text()) == (name in starts)


@pytest.mark.parametrize("name", ["trialboot-snapshot.service", "trialboot-pin.service"])
def test_snapshot_and_pin_units_do_not_hide_kernel_modules(name: str) -> None:
    assert "ProtectKernelModules" not in _options(name)


def test_pin_unit_sandbox_keeps_boot_store_and_package_files_on_same_mount() -> None:
    options = _options("trialboot-pin.service")
    assert "ProtectSystem" not in options
    assert options["ReadWritePaths"] == ["-/sys/firmware/efi/efivars -/etc/apt/apt.conf.d"]


@pytest.mark.parametrize("name", sorted({*SERVICES} - {"trialboot-metrics.service"}))
def test_unit_uses_no_options_that_require_free_disk_space(name: str) -> None:
    """systemd makes folders below /tmp and /var/tmp for these, and fails (226/NAMESPACE).

    The metrics alone may be missing there: DynamicUser implies PrivateTmp.
    """
    assert {"PrivateTmp", "PrivateDevices", "DynamicUser"}.isdisjoint(
        key for key, values in _options(name).items() if values != ["no"]
    )


@pytest.mark.parametrize("name", SERVICES)
def test_protectproc_stays_set_to_invisible_in_every_service(name: str) -> None:
    """With «default» it gets the host's /proc: mounted with hidepid= and gid= that hides dpkg."""
    assert _options(name).get("ProtectProc", ["invisible"]) == ["invisible"]


def test_unit_that_reboots_stuck_trial_has_service_type_oneshot() -> None:
    """Where root has no password its shell starts the default target at once, if systemd can."""
    assert _options("trialboot-standstill.service")["Type"] == ["oneshot"]


@pytest.mark.parametrize("name", ["trialboot-late-start.service", "trialboot-standstill.service"])
def test_units_that_rescue_a_stuck_boot_do_not_depend_on_base_system(name: str) -> None:
    unit = configparser.ConfigParser(strict=False, interpolation=None)
    unit.read(SYSTEMD / name)
    assert unit["Unit"]["DefaultDependencies"] == "no"
    makes = {"PrivateTmp", "PrivateDevices", "StateDirectory"}
    assert makes.isdisjoint(_options(name))
    assert not {"Requires", "Wants", "RequiresMountsFor"} & set(unit["Unit"])


@pytest.mark.parametrize("name", ["trialboot-snapshot.service", "trialboot-pin.service"])
def test_snapshot_and_pin_units_are_ordered_after_boot_mount_without_requiring_it(
    name: str,
) -> None:
    unit = configparser.ConfigParser(strict=False, interpolation=None)
    unit.read(SYSTEMD / name)
    assert "boot.mount" in unit["Unit"]["After"].split()
    assert not {"Requires", "RequiresMountsFor"} & set(unit["Unit"])


def test_timer_for_slow_boot_fires_before_and_after_each_limit() -> None:
    timer = (SYSTEMD / "trialboot-late-start.timer").read_text()
    minutes = re.findall(r"^OnBootSec=(\d+)min$", timer, re.MULTILINE)
    assert [int(minute) * 60 > LONGEST_START for minute in minutes] == [False, True, True, True]
    assert DOWN_AFTER < int(minutes[1]) * 60 < RESTARTING_AFTER < int(minutes[2]) * 60
    assert int(minutes[-1]) * 60 + GRACE < 3600
    assert re.findall(r"^(?:OnBoot|Accuracy)Sec=(\d+)s$", timer, re.MULTILINE) == [
        "40",
        "80",
        "160",
        "1",
    ]


def test_unit_running_custom_checks_kills_leftover_processes() -> None:
    options = _options("trialboot-operator-checks.service")
    assert options["KillMode"] == ["control-group"]
    assert options["KillSignal"] == ["SIGKILL"]
    assert "StateDirectory" not in options


def test_daemon_and_metrics_units_have_no_capabilities_or_network() -> None:
    for name in ("trialbootd.service", "trialboot-metrics.service"):
        options = _options(name)
        assert options["CapabilityBoundingSet"] == [""]
        assert options["RestrictAddressFamilies"] == ["AF_UNIX"]
        assert options["PrivateNetwork"] == ["yes"]
