"""Reads the notifications that are queued on a host."""

import json

from trialboot.features.notify.queue import FOLDER
from trialboot.host.host import Host


def waiting(host: Host) -> list[str]:
    """Give the events that are still to be told."""
    files = sorted(host.path(FOLDER).glob("*.json"))
    return [json.loads(file.read_text())["value"]["notification"]["event"] for file in files]
