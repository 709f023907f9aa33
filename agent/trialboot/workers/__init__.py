"""One module for each oneshot unit. Each does one task and leaves the result in a file."""
