"""The state machine: what each event changes in a trial. It begins in `transitions.py`."""
