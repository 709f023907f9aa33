"""One module for each oneshot unit. Each does one task and leaves the result in a file."""

from trialboot.host.garbage_collector import reduce_garbage_collection

reduce_garbage_collection()  # here, because this runs before any worker's imports
