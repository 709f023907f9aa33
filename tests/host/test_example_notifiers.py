"""The ready-made notifiers, each with a receiver on a loopback of its own."""

import json
import os
import shutil
import socket
import subprocess
import threading
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

import pytest

from trialboot.features.notify.rules.notification import (
    Notification,
    NotifiedEvent,
    format_notification_line,
    notification_to_json,
)

pytestmark = [
    pytest.mark.host,
    pytest.mark.skipif(shutil.which("curl") is None, reason="needs the package curl"),
]

EXAMPLES = Path(__file__).parents[2] / "packaging/examples/notify.d"
FAILED = Notification(
    event=NotifiedEvent.TRIAL_FAILED,
    text='6.12 has failed: «no route» in "main" \\ & <none> @all',
    at="2026-01-01T00:00:00Z",
    boot="b",
    kernel="6.12",
    reasons=("no route", "no rule"),
)
RECOVERED = Notification(event=NotifiedEvent.RECOVERED, text="well again", at="now", boot="c")
LINE = format_notification_line(FAILED, "node7")


def notify(folder, name, configuration="", notification=FAILED, path=os.environ["PATH"]):
    """Run a copy of a notifier as the worker does, and give its exit code and what it said."""
    program = folder / name
    shutil.copy(EXAMPLES / name, program)
    if configuration:
        (folder / f"{name}.conf").write_text(configuration)
    done = subprocess.run(
        [program, str(notification.event), format_notification_line(notification, "node7")],
        input=json.dumps(notification_to_json(notification, "node7")),
        env={"PATH": path},
        capture_output=True,
        text=True,
        check=False,
        timeout=60,
    )
    return done.returncode, done.stdout + done.stderr


def receive(code=200):
    """Start a web server; give its address, and the list of what is sent there."""
    received = []

    class Receiver(BaseHTTPRequestHandler):
        def do_POST(self):
            body = self.rfile.read(int(self.headers["Content-Length"]))
            received.append((self.path, self.headers["Content-Type"], json.loads(body)))
            self.send_response(code)
            self.end_headers()

        def log_message(self, *_):
            pass

    server = HTTPServer(("127.0.0.1", 0), Receiver)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return f'url = "http://127.0.0.1:{server.server_port}/hook"\n', received


def test_webhook_payload_has_chat_text_and_alertmanager_fields(inside, tmp_path):
    def node():
        address, received = receive()
        told = [notify(tmp_path, "20-webhook", address, event) for event in (FAILED, RECOVERED)]
        return told, received

    told, received = inside(node)
    assert told == [(0, ""), (0, "")]
    (path, kind, body), (_, _, later) = received
    assert (path, kind) == ("/hook", "application/json")
    assert body["text"] == LINE.replace("& <none> @all", "&amp; &lt;none&gt; @\u200ball")
    (alert,) = body["alerts"]
    assert alert["labels"] == later["alerts"][0]["labels"]
    assert alert["labels"] == {"alertname": "Trialboot", "instance": "node7"}
    assert alert["annotations"] == {"summary": LINE, "description": "no route\nno rule"}
    assert (body["version"], body["status"], later["status"]) == ("4", "firing", "resolved")


def test_json_webhook_posts_notification_unchanged(inside, tmp_path):
    def node():
        address, received = receive()
        return notify(tmp_path, "30-webhook-json", address), received

    told, ((_, kind, body),) = inside(node)
    assert (told, kind) == ((0, ""), "application/json")
    assert body == notification_to_json(FAILED, "node7")


@pytest.mark.parametrize("name", ["20-webhook", "30-webhook-json"])
def test_webhook_fails_on_missing_config_http_error_or_refused_connection(inside, tmp_path, name):
    def node():
        address, _ = receive(500)
        away = 'url = "http://127.0.0.1:9/"\n'
        return [notify(tmp_path, name, text) for text in ("", address, away)]

    missing, refused, away = inside(node)
    assert missing == (1, f"{tmp_path}/{name}.conf is missing: it has the address\n")
    assert refused[0] == 22
    assert "500" in refused[1]
    assert away[0] == 7


# --- mail ----------------------------------------------------------------------------------------


def serve_mail():
    """Take one mail on port 25; give the lines that come."""
    server = socket.create_server(("127.0.0.1", 25))
    lines = []

    def talk():
        connection, _ = server.accept()
        with connection, connection.makefile("rw", newline="\r\n", encoding="utf-8") as client:
            client.write("220 here\r\n")
            client.flush()
            in_mail = False
            for line in client:
                lines.append(line.rstrip("\r\n"))
                if in_mail and lines[-1] != ".":
                    continue
                in_mail = lines[-1] == "DATA"
                client.write("354 go on\r\n" if in_mail else "250 well\r\n")
                client.flush()

    threading.Thread(target=talk, daemon=True).start()
    return lines


def test_mail_notifier_sends_via_local_smtp_server(inside, tmp_path):
    def node():
        lines = serve_mail()
        return notify(tmp_path, "10-mail", "ops@example.org\n"), lines

    told, lines = inside(node)
    assert told == (0, "")
    assert "RCPT TO:<ops@example.org>" in lines
    assert f"Subject: trialboot: trial-failed on {socket.gethostname()}" in lines
    assert lines[lines.index("") + 1] == LINE


def test_mail_notifier_falls_back_to_sendmail(inside, tmp_path):
    folder = tmp_path / "bin"
    folder.mkdir()
    sendmail = folder / "sendmail"
    sendmail.write_text(f'#!/bin/sh\necho "$@" >{tmp_path}/sent\ncat >>{tmp_path}/sent\nexit 3\n')
    sendmail.chmod(0o755)
    path = f"{folder}:/usr/bin:/bin"
    code, _ = inside(lambda: notify(tmp_path, "10-mail", path=path))
    assert code == 3
    words, _, recipient, *rest = (tmp_path / "sent").read_text().splitlines()
    assert (words, recipient) == ("-i -t", "To: root@localhost")
    assert LINE in rest


def test_mail_notifier_fails_without_smtp_server_or_sendmail(inside, tmp_path):
    if shutil.which("sendmail", path="/usr/bin:/bin"):
        pytest.skip("this machine has a sendmail")
    code, said = inside(lambda: notify(tmp_path, "10-mail", path="/usr/bin:/bin"))
    assert code == 1
    assert "no mail server listens on port 25 of this host, and there is no sendmail\n" in said
