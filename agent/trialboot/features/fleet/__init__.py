"""The fleet: a rollout board or a FleetLock server decides which node tries an update next.

Its answer is only a record. `core/rollout/` and `workers/take_turn.py` act on it.
"""
