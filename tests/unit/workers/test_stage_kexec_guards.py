"""The kexec worker on a host that has no one-shot for it."""

import pytest

from trialboot.workers import stage_kexec


def test_shutdown_without_a_one_shot_prints_nothing(node, capsys):
    stage_kexec.work(node.host, stage=pytest.fail, unstage=pytest.fail)
    assert capsys.readouterr().out == ""
