"""One module for each oneshot unit. Each does one task and leaves the result in a file."""

from trialboot.host.garbage_collector import collect_rarely

collect_rarely()  # here, because this runs before any worker's imports
