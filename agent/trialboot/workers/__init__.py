"""One module for each oneshot unit. Each does one task and leaves the result in a file."""

import gc

# Imports make most of a worker's objects, and no garbage. With Python's default of 700, looking
# through them again and again takes a tenth of a worker's start.
gc.set_threshold(50_000)
