"""The daemon's messages to systemd (sd_notify(3))."""

import os
import socket

import pytest

from trialboot.daemon import journal_logging


def test_message_is_sent_as_one_line(monkeypatch: pytest.MonkeyPatch) -> None:
    """A second line in a status would be a second assignment."""
    name = f"trialboot-test-{os.getpid()}"
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as supervisor:
        supervisor.bind(f"\0{name}")
        monkeypatch.setenv("NOTIFY_SOCKET", f"@{name}")
        journal_logging.notify_systemd("STATUS=«held»\nREADY=1")
        (line,) = supervisor.recv(4096, socket.MSG_DONTWAIT).decode().splitlines()
    assert line.startswith("STATUS=«held»")


def test_send_failure_is_silently_ignored(
    monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setenv("NOTIFY_SOCKET", f"@trialboot-test-{os.getpid()}-nobody")
    journal_logging.notify_systemd("WATCHDOG=1")
    assert not caplog.records
