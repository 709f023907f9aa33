"""The built plugin: one reproducible file that needs only Python and kubectl."""

import json
import subprocess
import sys
from pathlib import Path

import pytest

from tests.unit.features.fleet.rules.clusters import SAMPLES

BUILD = Path(__file__).parents[5] / "packaging/build-kubectl-plugin"


def build(out: Path) -> Path:
    subprocess.run([sys.executable, BUILD, out], check=True)
    return out


@pytest.fixture(scope="module")
def plugin(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return build(tmp_path_factory.mktemp("plugin") / "kubectl-trialboot")


def run(plugin: Path, folder: Path, kubectl: str, *words: str) -> subprocess.CompletedProcess[str]:
    """Run the plugin without any library, with a shell script as the only kubectl."""
    if kubectl:
        (folder / "kubectl").write_text(f"#!/bin/sh\n{kubectl}\n")
        (folder / "kubectl").chmod(0o755)
    argv = [sys.executable, "-I", "-S", plugin, *words]
    environment = {"PATH": str(folder), "KUBECONFIG": "from the environment"}
    return subprocess.run(argv, env=environment, capture_output=True, text=True, check=False)


def test_plugin_build_is_reproducible(plugin: Path, tmp_path: Path) -> None:
    assert build(tmp_path / "again").read_bytes() == plugin.read_bytes()
    assert plugin.read_bytes().startswith(b"#!/usr/bin/env python3\n")


def test_options_and_environment_reach_each_call_of_kubectl(plugin: Path, tmp_path: Path) -> None:
    nodes = json.dumps({"items": SAMPLES["without_a_board"].nodes})
    kubectl = f"""echo "$KUBECONFIG: $1 $2" >&2; [ "$4" != nodes ] || printf %s '{nodes}'"""
    done = run(plugin, tmp_path, kubectl, "--context", "a b", "status", "--kubeconfig=k")
    assert done.stdout.startswith("ROLLING OUT: kernel 6.12.9-amd64: 1 trying, 2 cleared\n")
    assert done.stderr == "from the environment: --context=a b --kubeconfig=k\n" * 2
    done = run(plugin, tmp_path, kubectl, "status", "--server=https://s2:6443", "--user=u")
    assert done.stderr == "from the environment: --server=https://s2:6443 --user=u\n" * 2


@pytest.mark.parametrize(
    ("kubectl", "error"),
    [
        ("", "error: kubectl cannot be started: No such file or directory\n"),
        ("echo Forbidden >&2; exit 1", "Forbidden\nerror: 'kubectl get nodes' has failed\n"),
        ("echo no JSON", "error: 'kubectl get nodes' has failed\n"),
    ],
)
def test_failure_of_kubectl_is_reported(
    plugin: Path, tmp_path: Path, kubectl: str, error: str
) -> None:
    done = run(plugin, tmp_path, kubectl)
    assert (done.returncode, done.stdout, done.stderr) == (69, "", error)
