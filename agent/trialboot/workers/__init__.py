"""One module for each oneshot unit. It does one piece of work and leaves the result in a file."""

from trialboot.host.collector import collect_rarely

collect_rarely()  # here, because a worker's imports come before its own first line
