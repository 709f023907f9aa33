"""The states of a node's turn for an upgrade, and the table of all moves between them.

No record has the state. The fleet worker stores the turn, the daemon stores what has happened in
it, and `STATE_BY_PROGRESS` joins the two. A node with a turn has a place in the budget.
"""

from collections.abc import Mapping
from enum import Enum
from types import MappingProxyType
from typing import Final, NamedTuple


class TurnState(Enum):
    """Where a turn stands."""

    NONE = "none"
    """The node has no turn, or it has ended."""
    GRANTED = "granted"
    """The node has had its yes, and no package run has followed."""
    VERIFYING = "verifying"
    """It has upgraded, and has not been sound for long enough. A broken node stays here."""
    SOAKING = "soaking"
    """It has been, and is the first with some version, whose soak has not ended."""
    UNUSED = "unused"
    """It counts as passed, but no run is dated after it. The clock was wrong."""


class TurnProgress(NamedTuple):
    """What has happened in a turn."""

    has_run: bool
    has_passed: bool
    """The node has been sound for long enough, or `retry` has ended the turn."""
    has_soak: bool


_S = TurnState
STATE_BY_PROGRESS: Final[Mapping[TurnProgress, TurnState]] = MappingProxyType(
    {
        TurnProgress(has_run=False, has_passed=False, has_soak=False): _S.GRANTED,
        TurnProgress(has_run=False, has_passed=False, has_soak=True): _S.GRANTED,
        TurnProgress(has_run=True, has_passed=False, has_soak=False): _S.VERIFYING,
        TurnProgress(has_run=True, has_passed=False, has_soak=True): _S.VERIFYING,
        TurnProgress(has_run=True, has_passed=True, has_soak=False): _S.NONE,
        TurnProgress(has_run=True, has_passed=True, has_soak=True): _S.SOAKING,
        TurnProgress(has_run=False, has_passed=True, has_soak=False): _S.NONE,
        TurnProgress(has_run=False, has_passed=True, has_soak=True): _S.UNUSED,
    }
)
TURN_MOVES: Final[Mapping[tuple[TurnState, TurnState], str]] = MappingProxyType(
    {
        # package_turns.decide_upgrade
        (_S.NONE, _S.GRANTED): "the board says yes",
        (_S.SOAKING, _S.GRANTED): "yes to another upgrade",
        (_S.UNUSED, _S.GRANTED): "yes to another upgrade",
        # package_failures.with_package_runs
        (_S.GRANTED, _S.VERIFYING): "package run",
        (_S.UNUSED, _S.SOAKING): "package run",
        # package_failures.with_package_verdict, and package_results.with_retry
        (_S.VERIFYING, _S.SOAKING): "sound for five minutes, as the first node",
        (_S.VERIFYING, _S.NONE): "sound for five minutes, or retry",
        (_S.GRANTED, _S.UNUSED): "retry, dated before the turn",
        # package_soak.follow_packages
        (_S.SOAKING, _S.NONE): "the soak passes, fails or is an hour overdue, or retry",
        # package_results.find_open_turn
        (_S.GRANTED, _S.NONE): "given back, unused for two hours, or retry",
        (_S.UNUSED, _S.NONE): "given back, unused for two hours, or retry",
    }
)
"""Every move, with its label in the diagram. The simulated worlds fail on any other."""
UPGRADED: Final = frozenset({_S.VERIFYING, _S.SOAKING})
"""The states in which a package run has used the turn."""
UNJUDGED: Final = frozenset({_S.GRANTED, _S.VERIFYING})
"""The states in which the turn needs a sound verdict."""
