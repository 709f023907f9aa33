"""The operator's file: every key has a default, and a wrong one is named."""

import os
import shutil
from dataclasses import fields, replace
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest
from hypothesis import given
from hypothesis import strategies as st

from tests.unit.core.trial.samples import STEADY
from tests.unit.screens.reader import as_nobody
from trialboot.config import (
    DROP_INS,
    PATH,
    BootConfig,
    Config,
    FleetConfig,
    MayRebootConfig,
    MinimumProtection,
    Mode,
    NodeConfig,
    ProveConfig,
    RehearsalConfig,
    UnsureAction,
    VerifyConfig,
    is_armed,
    parse_config,
    parse_config_files,
    read_config,
    read_config_files,
    read_config_ignoring_errors,
    read_mode,
)
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.errors import ConfigError
from trialboot.core.trial.state import Decision
from trialboot.core.trial.trial_settings import TrialSettings
from trialboot.daemon.current_config import CurrentConfig
from trialboot.host.host import Host
from trialboot.records import trial_records

DEFAULTS = Config(
    mode=Mode.OBSERVE,
    boot=BootConfig(least_protection=MinimumProtection.USERSPACE_ONLY),
    verify=VerifyConfig(
        minimum_settle_seconds=40.0,
        settle_seconds=20.0,
        deadline_seconds=600.0,
        interval_seconds=5.0,
        repeat_seconds=600.0,
        unsure=UnsureAction.AUTO,
        cordon_after_boot=True,
        cordon_at_rest=False,
        units=(),
        processes=(),
        check_seconds=30.0,
    ),
    prove=ProveConfig(enabled=False, targets=("gateway", "service"), seconds=5.0),
    rehearsal=RehearsalConfig(enabled=True),
    node=NodeConfig(enabled=True, kubeconfig="", name=""),
    fleet=FleetConfig(like="", late_seconds=0.0, lock="", group="default"),
)

WHOLE = """
mode = "armed"

[boot]
least_protection = "panic-only"
by_kexec = true
probation_days = 2
second_trial = false
second_trial_pause_seconds = 9

[verify]
minimum_settle_seconds = 1
settle_seconds = 2.5
deadline_seconds = 3
interval_seconds = 4
repeat_seconds = 5
unsure = "roll-back"
cordon_after_boot = false
cordon_at_rest = true
units = ["kubelet.service", "containerd.service"]
processes = ["cilium-agent"]
check_seconds = 6

[prove]
enabled = true
targets = ["tcp://10.0.0.1:4240 tcp://10.0.0.2:4240", "gateway"]
seconds = 7
pings = false

[rehearsal]
enabled = false

[node]
enabled = false
kubeconfig = "/etc/kubernetes/kubelet.conf"
name = "node-1"
leave_load_balancers = false

[fleet]
like = "gpu"
late_seconds = 604800
lock = "https://locks.example.com/base/"
group = "workers"

[may_reboot]
without_change = true
"""


def file_in(root: Path, text: str, **drop_ins: str) -> Host:
    """Make a host with a main file, and drop-ins by their names without suffix."""
    files = {PATH: text, **{f"{DROP_INS}/{name}.toml": each for name, each in drop_ins.items()}}
    for path, content in files.items():
        file = root / path.lstrip("/")
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(content, encoding="utf-8")
    return Host(root=root)


def refused(text: str) -> str:
    with pytest.raises(ConfigError) as error:
        parse_config(text)
    assert error.value.exit_code == 78
    return str(error.value)


def test_missing_file_yields_defaults(tmp_path: Path) -> None:
    assert read_config(Host(root=tmp_path)) == DEFAULTS


def test_empty_file_yields_defaults(tmp_path: Path) -> None:
    assert read_config(file_in(tmp_path, "")) == DEFAULTS


def test_empty_sections_yield_defaults() -> None:
    assert parse_config("[verify]\n[prove]\n[node]\n") == DEFAULTS


def test_every_config_key_is_parsed() -> None:
    assert parse_config(WHOLE) == Config(
        mode=Mode.ARMED,
        boot=BootConfig(
            least_protection=MinimumProtection.PANIC_ONLY,
            by_kexec=True,
            probation_days=2.0,
            second_trial=False,
            second_trial_pause_seconds=9.0,
        ),
        verify=VerifyConfig(
            minimum_settle_seconds=1.0,
            settle_seconds=2.5,
            deadline_seconds=3.0,
            interval_seconds=4.0,
            repeat_seconds=5.0,
            unsure=UnsureAction.ROLL_BACK,
            cordon_after_boot=False,
            cordon_at_rest=True,
            units=("kubelet.service", "containerd.service"),
            processes=("cilium-agent",),
            check_seconds=6.0,
        ),
        prove=ProveConfig(
            enabled=True,
            targets=("tcp://10.0.0.1:4240 tcp://10.0.0.2:4240", "gateway"),
            seconds=7.0,
            pings=False,
        ),
        rehearsal=RehearsalConfig(enabled=False),
        may_reboot=MayRebootConfig(without_change=True),
        node=NodeConfig(
            enabled=False,
            kubeconfig="/etc/kubernetes/kubelet.conf",
            name="node-1",
            leave_load_balancers=False,
        ),
        fleet=FleetConfig(
            like="gpu",
            late_seconds=604800.0,
            lock="https://locks.example.com/base/",
            group="workers",
        ),
    )


def test_full_config_fixture_contains_every_key() -> None:
    for section in (
        Config,
        BootConfig,
        VerifyConfig,
        ProveConfig,
        RehearsalConfig,
        NodeConfig,
        FleetConfig,
    ):
        assert [f.name for f in fields(section) if f.name not in WHOLE] == []


@pytest.mark.parametrize("word", ['"none"', '"all"', "1"])
def test_minimum_protection_cannot_be_set_to_none_or_an_invalid_value(word: str) -> None:
    assert refused(f"[boot]\nleast_protection = {word}\n") == (
        f'{PATH}:2: boot.least_protection must be "full" or "panic-only" or "userspace-only", '
        f"not {word}"
    )


def test_each_minimum_protection_value_maps_to_level_of_same_name() -> None:
    assert [str(least.level) for least in MinimumProtection] == [
        str(least) for least in MinimumProtection
    ]


def test_integer_seconds_are_converted_to_float() -> None:
    seconds = parse_config("[verify]\ndeadline_seconds = 7\n").verify.deadline_seconds
    assert (seconds, type(seconds)) == (7.0, float)


@pytest.mark.parametrize(
    ("text", "told"),
    [
        ('moed = "armed"\n', "1: unknown key: moed; write mode"),
        (
            "[verify]\nsetle_seconds = 3\n",
            "2: unknown key: verify.setle_seconds; write settle_seconds",
        ),
        ("[node]\nNAME = 'a'\n", "2: unknown key: node.NAME; write name"),
        (
            "[node]\nmode = 'armed'\n",
            "2: unknown key: node.mode; it belongs above the first section",
        ),
        (
            "enabled = true\n",
            "1: unknown key: enabled; it belongs below [prove] or below [rehearsal]",
        ),
        ("[cluster]\n", "1: unknown key: cluster; known here: boot, fleet, may_reboot, mode"),
        ("[verify.more]\na = 1\n", "1: unknown key: verify.more; known here: "),
    ],
)
def test_unknown_key_error_includes_suggestion(text: str, told: str) -> None:
    assert refused(text).startswith(f"{PATH}:{told}")


def test_first_error_is_shown_and_rest_are_counted() -> None:
    told = refused("[verify]\nb = 1\na = 1\n")
    assert told.startswith(f"{PATH}:2: unknown key: verify.b; known here: ")
    assert told.endswith(" (1 more: «trialboot config --check»)")


@pytest.mark.parametrize(
    ("text", "told"),
    [
        ('mode = "on"', 'mode must be "observe" or "armed", not "on"'),
        ('mode = "ARMED"', 'mode must be "observe" or "armed", not "ARMED"; write "armed"'),
        ("mode = true", 'mode must be "observe" or "armed", not true'),
        ("mode = []", 'mode must be "observe" or "armed", not []'),
        ("verify = 3", "verify is a section: write [verify]"),
        ('node = "n"', "node is a section: write [node]"),
        (
            'verify.unsure = "rollback"',
            'verify.unsure must be "auto" or "stay" or "roll-back", not',
        ),
        ('verify.settle_seconds = "3"', "verify.settle_seconds must be a number of seconds"),
        ("verify.settle_seconds = -1", "verify.settle_seconds must be a number of seconds"),
        ("verify.settle_seconds = true", "verify.settle_seconds must be a number of seconds"),
        ("verify.settle_seconds = nan", "verify.settle_seconds must be a number of seconds"),
        ("verify.interval_seconds = inf", "verify.interval_seconds must be a number of seconds"),
        ("verify.deadline_seconds = 1e300", "verify.deadline_seconds must be a number of"),
        ('verify.units = "a"', "verify.units must be a list of names"),
        ("verify.units = [1]", "verify.units must be a list of names"),
        ("verify.processes = {}", "verify.processes must be a list of names"),
        ("verify.deadline_seconds = 901", "verify.deadline_seconds must be from 0 to 900"),
        (
            "verify.minimum_settle_seconds = 901",
            "verify.minimum_settle_seconds must be from 0 to 900",
        ),
        ("verify.settle_seconds = 901", "verify.settle_seconds must be from 0 to 900"),
        ("verify.interval_seconds = 901", "verify.interval_seconds must be from 1 to 900"),
        ("verify.interval_seconds = 0.9", "verify.interval_seconds must be from 1 to 900"),
        ("verify.check_seconds = 0", "verify.check_seconds must be 1 or more"),
        ("prove.enabled = 1", "prove.enabled must be true or false, not 1"),
        ("prove.seconds = 0.5", "prove.seconds must be from 1 to 30"),
        ("prove.seconds = 31", "prove.seconds must be from 1 to 30"),
        ('prove.targets = "gateway"', "prove.targets must be a list of names"),
        ('prove.targets = ["gate"]', "prove.targets: 'gate' is not «gateway», «service», «tcp://"),
        ('prove.targets = ["service", ""]', "prove.targets: it is empty"),
        (
            'prove.targets = ["tcp://10.0.0.1"]',
            "prove.targets: 'tcp://10.0.0.1': tcp takes a port",
        ),
        ('prove.targets = ["ping://300.1.1.1"]', "prove.targets: '300.1.1.1' does not appear"),
        (f"prove.targets = {['gateway'] * 17}", "prove.targets: 16 addresses are the maximum"),
        ("node.enabled = 1", "node.enabled must be true or false, not 1"),
        ("node.name = 1", "node.name must be text in quotes, not 1"),
        ("node.kubeconfig = false", "node.kubeconfig must be text in quotes, not false"),
        ("fleet.like = 1", "fleet.like must be text in quotes, not 1"),
        ('fleet.late_seconds = "7d"', "fleet.late_seconds must be a number of seconds"),
        (
            'fleet.lock = "locks.example.com"',
            "fleet.lock: 'locks.example.com' is not https://NAME or http://NAME",
        ),
        ('fleet.group = ""', "fleet.group must be letters, digits, points and hyphens"),
        ('fleet.group = "a b"', "fleet.group must be letters, digits, points and hyphens"),
    ],
)
def test_invalid_value_error_names_key_and_allowed_values(text: str, told: str) -> None:
    assert refused(text).startswith(f"{PATH}:1: {told}")


def test_error_for_invalid_target_of_active_proof_points_to_its_line() -> None:
    told = refused('[prove]\ntargets = [\n  "gateway",\n  "gate",\n]\n')
    assert told.startswith(f"{PATH}:4: prove.targets: 'gate' is not «gateway»")


def test_toml_syntax_error_has_line_number() -> None:
    assert refused('mode = "armed"\nunits = [\n') == f"{PATH}:2: Invalid value"


def test_byte_order_mark_is_accepted() -> None:
    assert parse_config_files({PATH: b'\xef\xbb\xbfmode = "armed"\r\n'}).config == Config(
        mode=Mode.ARMED
    )


@pytest.mark.parametrize("key", ["units", "processes"])
def test_blank_unit_and_process_names_are_dropped(key: str) -> None:
    assert getattr(parse_config(f'verify.{key} = ["", " "]').verify, key) == ()


def test_unit_name_without_suffix_gets_service_suffix() -> None:
    units = parse_config('verify.units = [" frr", "wg-quick@wg0.1 ", "a.timer"]').verify.units
    assert units == ("frr.service", "wg-quick@wg0.1.service", "a.timer")


# --- drop-ins -----------------------------------------------------------------------------------


def test_later_drop_in_overrides_individual_keys_and_replaces_lists(tmp_path: Path) -> None:
    host = file_in(
        tmp_path,
        'mode = "observe"\n[verify]\nunits = ["a.service", "b.service"]\nsettle_seconds = 1\n',
        **{
            "50-site": 'mode = "armed"\nverify.units = ["c.service"]\n',
            "9-last": "[verify]\ndeadline_seconds = 9\n",
            "10-first": '[verify]\ndeadline_seconds = 10\nunits = ["d.service"]\n',
        },
    )
    verify = VerifyConfig(settle_seconds=1.0, deadline_seconds=9.0, units=("c.service",))
    assert read_config(host) == Config(mode=Mode.ARMED, verify=verify)
    assert parse_config_files(read_config_files(host)).origins == {
        "mode": f"{DROP_INS}/50-site.toml",
        "verify.units": f"{DROP_INS}/50-site.toml",
        "verify.settle_seconds": PATH,
        "verify.deadline_seconds": f"{DROP_INS}/9-last.toml",
    }


def test_drop_in_works_without_main_file_and_can_be_masked(tmp_path: Path) -> None:
    host = file_in(tmp_path, "", arm='mode = "armed"')
    host.path(PATH).unlink()
    assert is_armed(host) is True
    drop_in = host.path(f"{DROP_INS}/arm.toml")
    drop_in.unlink()
    drop_in.symlink_to("/dev/null")
    assert is_armed(host) == Unknown(f"{PATH} has no mode")


def test_hidden_and_non_toml_files_in_drop_in_folder_are_ignored(tmp_path: Path) -> None:
    host = file_in(tmp_path, 'mode = "observe"', **{".x": "broken", "x.toml.bak": ""})
    host.path(f"{DROP_INS}/x.toml.bak.toml").rename(host.path(f"{DROP_INS}/x.toml.bak"))
    assert list(read_config_files(host)) == [PATH]
    assert is_armed(host) is False


def test_unreadable_or_invalid_drop_in_is_named_in_error(tmp_path: Path) -> None:
    host = file_in(tmp_path, 'mode = "armed"', **{"5": "x = 1"})
    with pytest.raises(
        ConfigError, match=r"^/etc/trialboot/trialboot\.d/5\.toml:1: unknown key: x"
    ):
        read_config(host)
    assert isinstance(is_armed(host), Unknown)
    host.path(f"{DROP_INS}/5.toml").unlink()
    host.path(f"{DROP_INS}/5.toml").symlink_to("nowhere")
    with pytest.raises(ConfigError, match=r"^/etc/trialboot/trialboot\.d/5\.toml: No such file"):
        read_config(host)
    assert isinstance(read_mode(host), Unknown)


@pytest.mark.parametrize(
    ("main", "drop_in", "mode"),
    [
        ('mode = "observe"\n[verifying]', "", Mode.OBSERVE),
        ('mode = "armed"\n[verifying]', 'mode = "observe"\nx = ', Mode.OBSERVE),
        # Each of these may have meant to arm this host.
        ('mode = "observe"', "mode = ", None),
        ('mode = "observe"', 'moed = "armed"', None),
        ('mode = "observe"', 'mode = "on"', None),
    ],
)
def test_observe_mode_still_applies_if_config_has_unrelated_errors(
    tmp_path: Path, main: str, drop_in: str, mode: Mode | None
) -> None:
    host = file_in(tmp_path, main, site=drop_in)
    assert read_mode(host) is mode or (mode is None and isinstance(read_mode(host), Unknown))
    if mode is Mode.OBSERVE:
        assert CurrentConfig(host, publisher=None).config.mode is Mode.OBSERVE
    else:
        with pytest.raises(ConfigError):
            CurrentConfig(host, publisher=None)


@pytest.mark.parametrize("wrong", ["[verify]\nunit = []", "moed = 'observe'"])
def test_config_error_does_not_stop_daemon_on_pinned_host(tmp_path: Path, wrong: str) -> None:
    host = file_in(tmp_path, f"{wrong}\n[node]\nenabled = false", site="mode = 'armed'")
    if "moed" in wrong:
        host.path(f"{DROP_INS}/site.toml").unlink()
    trial = STEADY
    trial_records.save_decision(host, Decision(trial=trial))
    current = CurrentConfig(host, publisher=None)
    assert current.mode(trial, None) is Mode.ARMED
    assert current.config.node.enabled is False


def test_lenient_read_keeps_valid_keys_of_invalid_config(
    tmp_path: Path,
) -> None:
    wrong = "settle_seconds = 5\ndeadline_seconds = 901\nrepeat_seconds = '7'\n[node\nname = 'a'"
    host = file_in(tmp_path, f"mode = 'armed'\n[verify]\n{wrong}", b="[fleet]\nlike = 'b'")
    host.path(f"{DROP_INS}/a.toml").symlink_to("nowhere")
    assert read_config_ignoring_errors(host) == Config(
        mode=Mode.ARMED,
        verify=VerifyConfig(settle_seconds=5.0),
        node=NodeConfig(name="a"),
        fleet=FleetConfig(like="b"),
    )
    shutil.rmtree(host.path(DROP_INS))
    host.path(DROP_INS).write_text("")
    assert read_config_ignoring_errors(host) == Config()


def test_file_in_place_of_drop_in_folder_raises_config_error(tmp_path: Path) -> None:
    host = file_in(tmp_path, "")
    host.path(DROP_INS).write_text("")
    with pytest.raises(ConfigError, match=r"^/etc/trialboot/trialboot\.d: Not a directory"):
        read_config(host)


# --- the whole ----------------------------------------------------------------------------------


def test_unreadable_file_raises_config_error(tmp_path: Path) -> None:
    (tmp_path / PATH.lstrip("/")).mkdir(parents=True)
    with pytest.raises(ConfigError, match=r"trialboot\.toml: Is a directory"):
        read_config(Host(root=tmp_path))


@pytest.mark.skipif(os.getuid() != 0, reason="only root can become somebody else")
def test_symlink_into_root_only_folder_raises_config_error_for_non_root() -> None:
    with TemporaryDirectory() as name:  # those of pytest are closed to others
        root = Path(name)
        root.chmod(0o755)
        (root / "closed").mkdir(mode=0o700)
        (root / "etc/trialboot").mkdir(parents=True)
        (root / PATH.lstrip("/")).symlink_to(root / "closed/trialboot.toml")
        with as_nobody(), pytest.raises(ConfigError, match=r"trialboot\.toml: Permission denied"):
            read_config(Host(root=root))


@given(st.text())
def test_arbitrary_text_parses_or_raises_config_error_with_path(text: str) -> None:
    try:
        parse_config(text)
    except ConfigError as error:
        assert str(error).startswith(PATH)  # noqa: PT017  most texts are refused, some are not


@pytest.mark.parametrize(
    ("text", "policy"),
    [
        ("", TrialSettings(armed=False, unsure_rolls_back=False, cordon_at_rest=False)),
        ('mode = "observe"', TrialSettings(armed=False, unsure_rolls_back=False)),
        ('mode = "armed"', TrialSettings(armed=True, unsure_rolls_back=False)),
        (
            'mode = "armed"\nverify.unsure = "roll-back"',
            TrialSettings(armed=True, unsure_rolls_back=True),
        ),
        (
            'mode = "armed"\nverify.unsure = "stay"',
            TrialSettings(armed=True, unsure_rolls_back=False),
        ),
        ('mode = "armed"\nverify.cordon_at_rest = false', TrialSettings(armed=True)),
        (
            'mode = "armed"\nverify.cordon_at_rest = true',
            TrialSettings(armed=True, cordon_at_rest=True),
        ),
    ],
)
def test_policy_is_derived_from_config_settings(text: str, policy: TrialSettings) -> None:
    policy = replace(policy, probation_seconds=7 * 86400.0, pause_seconds=3600.0)
    policy = replace(policy, cordon_after_boot="cordon_at_rest = false" not in text)
    assert parse_config(f"{text}\nboot.second_trial = false").policy == policy
    policy = replace(policy, second_trial=True, unsure_rolls_back="stay" not in text)
    assert parse_config(text).policy == policy
