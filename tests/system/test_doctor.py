"""What doctor reads from a real systemd, and what it sets there."""

import json

from tests.system.nspawn import Machine
from tests.system.packages import Installed

SOCKET = "trialboot-metrics.socket"
OVERRIDE = f"/etc/systemd/system/{SOCKET}.d/override.conf"


def row(machine: Machine, subject: str) -> dict[str, str]:
    rows = json.loads(machine.run(("trialboot", "doctor", "--json")))["rows"]
    return next(each for each in rows if each["subject"] == subject)


def test_doctor_detects_disabled_unit_and_dead_metrics_socket(machine: Machine) -> None:
    machine.wait_for(("systemctl", "is-active", "trialbootd.service"), "active")
    assert row(machine, "units")["state"] == "fine"
    machine.run(("systemctl", "disable", "trialboot-take.service"))
    machine.run(row(machine, "units")["remedy"].split())
    assert row(machine, "units")["state"] == "fine"

    assert row(machine, "metrics")["found"] == "served on 127.0.0.1:9477"
    # The usual mistake: a second address on the same port, without resetting the list.
    Installed(machine.place).write(OVERRIDE, "[Socket]\nListenStream=0.0.0.0:9477\n")
    machine.run(("sh", "-c", f"systemctl daemon-reload; systemctl restart {SOCKET} || :"))
    dead = row(machine, "metrics")
    assert dead["found"].startswith("nothing listens")
    assert "empty «ListenStream=»" in dead["remedy"]

    machine.run(("rm", OVERRIDE))
    machine.run(("trialboot", "doctor", "--set", "metrics"))
    assert row(machine, "metrics")["found"] in {"served on [::]:9477", "served on 0.0.0.0:9477"}
    machine.run(("trialboot", "doctor", "--unset", "metrics"))
    assert row(machine, "metrics")["found"] == "served on 127.0.0.1:9477"
