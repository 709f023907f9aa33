"""Which of its settings k3s obeys, as its own parser has it."""

import pytest

from trialboot.core.formats.kubelet_options import (
    KubeletOptions,
    find_config_file,
    parse_plain_kubelet_options,
    parse_rancher_options,
    starts_node,
)


@pytest.mark.parametrize(
    ("line", "files", "folder"),
    [
        ("k3s server", [], "/env"),
        ("k3s server", [{"data-dir": None, 1: 2}], "/env"),
        ("k3s -d /binaries server", [], "/env"),
        ("k3s server", [{"data-dir": "/a"}], "/a"),
        ("k3s server", [{"data-dir": "/a"}, {"data-dir": "/b"}], "/b"),
        ("k3s server --data-dir /c", [{"data-dir": "/a"}], "/c"),
        ("k3s agent --data-dir=/c --debug", [], "/c"),
        ("k3s agent --data-dir /b -d /c", [], "/c"),
    ],
)
def test_command_line_wins_over_files_and_files_over_the_environment(line, files, folder) -> None:
    options = parse_rancher_options("k3s", line.split(), {"K3S_DATA_DIR": "/env"}, files)
    assert options == KubeletOptions(data_dir=folder)


@pytest.mark.parametrize(
    ("line", "later", "folder"),
    [
        ("", {}, "/a"),
        ("", {"kubelet-arg+": ["max-pods=9"]}, "/a"),
        ("", {"kubelet-arg+": "--root-dir=/b"}, "/b"),
        ("", {"kubelet-arg": ["max-pods=9"]}, ""),
        ("--kubelet-arg max-pods=9", {}, "/a"),
        ("--kubelet-arg root-dir=/c", {}, "/c"),
        ("--kubelet-arg=--root-dir=/c", {}, "/c"),
    ],
)
def test_later_file_replaces_the_kubelets_arguments_unless_it_adds(line, later, folder) -> None:
    files = [{"kubelet-arg": ["v=2", "root-dir=/a"]}, later]
    options = parse_rancher_options("rke2", f"rke2 agent {line}".split(), {}, files)
    assert options == KubeletOptions(root_dir=folder)


@pytest.mark.parametrize(
    ("line", "environment", "path"),
    [
        ("server", {}, "/etc/rancher/k3s/config.yaml"),
        ("server -c /a --config=/b", {}, "/a"),
        ("server --config /a", {"K3S_CONFIG_FILE": "/b"}, "/b"),
    ],
)
def test_environment_names_the_file_before_the_command_line(line, environment, path) -> None:
    assert find_config_file("k3s", line.split(), environment) == path


def test_plain_kubelet_takes_the_last_of_each_option() -> None:
    words = ["kubelet", "--root-dir=/a", "--kubeconfig", "/k", "--root-dir", "/b"]
    assert parse_plain_kubelet_options(words) == KubeletOptions(root_dir="/b", kubeconfig="/k")


def test_backup_is_no_node() -> None:
    assert (starts_node(["k3s", "agent"]), starts_node(["k3s", "etcd-snapshot"])) == (True, False)
