"""Defines the settings that the state machine reads."""

from dataclasses import dataclass


@dataclass(frozen=True, slots=True, kw_only=True)
class TrialSettings:
    """What the operator's configuration allows."""

    armed: bool = False
    """False in observe mode: nothing is pinned, cordoned or rebooted."""
    unsure_rolls_back: bool = False
    cordon_after_boot: bool = False
    """A node that a boot has broken cordons itself, although there is no update to roll back."""
    cordon_at_rest: bool = False
    """So does a node that breaks while it runs, however few nodes that leaves in service."""
    probation_seconds: float = 0.0
    """For how long after its blessing crashes can still fail a boot set."""
    second_trial: bool = False
    """A trial that ends inconclusively is repeated once, after `pause_seconds`."""
    pause_seconds: float = 0.0
