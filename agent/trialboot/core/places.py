"""Names the folders of the daemon, and the file in which it publishes its state."""

from typing import Final

STATE: Final = "/var/lib/trialboot"
RUN: Final = "/run/trialboot"
STATE_FILE: Final = f"{RUN}/state.json"
"""For people and tools; `report.state_file` writes it."""
