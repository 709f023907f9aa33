"""`trialboot config` shows what is in force, and finds mistakes before the daemon does."""

import json

import pytest

from tests.fakes.folder import folder_host, write
from tests.unit.privileges import chown
from trialboot.cli.configuration import config_command
from trialboot.config import DROP_INS, PATH, Config
from trialboot.core.errors import ConfigError
from trialboot.core.formats.toml_settings import flatten_settings
from trialboot.verification.baseline_amendments import PATH as CONTRACT

DROP_IN = f"{DROP_INS}/50-site.toml"


def host_with(root, files):
    for path, text in files.items():
        write(root, path, text)
    return folder_host(root)


def test_config_show_prints_source_file_of_each_value(tmp_path, capsys):
    files = {PATH: 'mode = "armed"\nnode.name = "n"', DROP_IN: '[verify]\nunits = ["frr"]'}
    host = host_with(tmp_path, files)
    assert config_command(host, check=None, as_json=False) == 0
    rows = [line.split("  # ") for line in capsys.readouterr().out.splitlines()]
    shown = {row[0].rstrip(): row[1] for row in rows}
    assert len(shown) == len(dict(flatten_settings(Config())))
    assert {line: origin for line, origin in shown.items() if origin != "default"} == {
        'mode = "armed"': PATH,
        'verify.units = ["frr.service"]': DROP_IN,
        'node.name = "n"': PATH,
    }
    assert shown[f"verify.settle_seconds = {Config().verify.settle_seconds}"] == "default"
    assert config_command(host, check=None, as_json=True) == 0
    values = json.loads(capsys.readouterr().out)["values"]
    assert values["verify.units"] == {"value": ["frr.service"], "from": DROP_IN}
    assert values["prove.enabled"] == {"value": False, "from": "default"}


def test_showing_invalid_configuration_raises_config_error(tmp_path):
    with pytest.raises(ConfigError):
        config_command(host_with(tmp_path, {PATH: "x = 1"}), check=None, as_json=False)


def test_config_check_validates_file_at_any_path(tmp_path, capsys):
    host = host_with(tmp_path, {"/tmp/a b": 'Mode = "armed"\n[verify]\nsettle_seconds = "3"\n'})
    assert config_command(host, check="/tmp/a b", as_json=False) == 78
    said = capsys.readouterr()
    assert said.err.splitlines() == [
        "/tmp/a b:1: unknown key: Mode; write mode",
        '/tmp/a b:3: verify.settle_seconds must be a number of seconds, not "3"; write 3',
    ]
    assert said.out == ""
    assert config_command(host, check="/tmp/none", as_json=False) == 78
    assert capsys.readouterr().err == "/tmp/none:1: No such file or directory\n"
    assert config_command(host, check="", as_json=False) == 78  # a script's empty variable


@pytest.mark.parametrize(
    ("path", "text", "told"),
    [
        ("/tmp/new", 'pin = ["x"]\nadd = ["x"]', "2: «x» is none of: "),
        ("/tmp/contract.toml", 'pins = ["x"]', "1: unknown key: pins; write pin"),
    ],
)
def test_config_check_recognizes_and_validates_baseline_file(tmp_path, capsys, path, text, told):
    assert config_command(host_with(tmp_path, {path: text}), check=path, as_json=False) == 78
    assert capsys.readouterr().err.startswith(f"{path}:{told}")


def test_config_check_without_path_validates_all_config_files(tmp_path, capsys):
    files = {PATH: "", DROP_IN: "x = 1", CONTRACT: "y = 1"}
    host = host_with(tmp_path, files)
    assert config_command(host, check=True, as_json=True) == 78
    found = json.loads(capsys.readouterr().out)["files"]
    assert {path: [each["line"] for each in found[path]] for path in found} == {
        PATH: [], CONTRACT: [1], DROP_IN: [1],
    }  # fmt: skip


def test_config_check_reports_success_for_valid_configuration(tmp_path, capsys):
    assert config_command(folder_host(tmp_path), check=True, as_json=False) == 0
    assert capsys.readouterr().out == "no file: each key has its default\n"
    host = host_with(tmp_path, {PATH: "", DROP_IN: ""})
    assert config_command(host, check=True, as_json=False) == 0
    assert capsys.readouterr().out == f"no mistake in {PATH}, {DROP_IN}\n"


@pytest.mark.parametrize(
    ("owner", "mode", "code"),
    [
        ((0, 0), 0o600, 0),
        ((9, 0), 0o640, 0),
        ((9, 9), 0o644, 0),
        ((9, 9), 0o640, 78),
        ((0, 0), 0o044, 78),
    ],
)
def test_config_check_reports_file_unreadable_by_daemon(tmp_path, capsys, owner, mode, code):
    host = host_with(tmp_path, {PATH: ""})
    chown(host.path(PATH), *owner)
    host.path(PATH).chmod(mode)
    assert config_command(host, check=True, as_json=False) == code
    assert ("trialbootd may not read this file" in capsys.readouterr().err) is bool(code)


def test_config_check_reports_dangling_or_inaccessible_symlink(tmp_path, capsys):
    host = host_with(tmp_path, {"/root/mine.toml": "", DROP_IN: ""})
    host.path(PATH).symlink_to(tmp_path / "root/mine.toml")
    assert config_command(host, check=True, as_json=False) == 78
    assert f"{PATH}:1: the services cannot see " in capsys.readouterr().err
    host.path(PATH).unlink()
    host.path(PATH).symlink_to("nowhere")
    assert config_command(host, check=True, as_json=False) == 78
    assert capsys.readouterr().err == f"{PATH}:1: No such file or directory\n"


def test_config_check_fails_if_drop_in_path_is_not_a_directory(tmp_path):
    with pytest.raises(ConfigError, match="Not a directory"):
        config_command(host_with(tmp_path, {DROP_INS: ""}), check=True, as_json=False)


def test_config_check_reports_operator_script_with_windows_line_endings(tmp_path, capsys):
    check, notifier = "/etc/trialboot/checks.d/required.d/10-a", "/etc/trialboot/notify.d/10-b"
    host = host_with(tmp_path, {check: "#!/bin/sh\r\n", notifier: "#!/bin/sh\n"})
    for path in (check, notifier):
        host.path(path).chmod(0o755)
    assert config_command(host, check=True, as_json=False) == 78
    assert capsys.readouterr().err.startswith(f"{check}:1: it has Windows line endings: sed")
    host.path(check).write_text("#!/bin/sh\n")
    assert config_command(host, check=True, as_json=False) == 0
    assert capsys.readouterr().out == f"no mistake in {check}, {notifier}\n"
