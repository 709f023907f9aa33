"""The states of a node's turn for an upgrade, and the table of all moves between them.

`upgrade_turn.py` applies this table. A node with a turn has a place in the budget.
"""

from collections.abc import Mapping
from enum import Enum
from types import MappingProxyType
from typing import Final

from trialboot.core.python_compat import TextEnum


class TurnState(TextEnum):
    """Where a turn stands."""

    NONE = "none"
    """The node has no turn, or it has ended."""
    GRANTED = "granted"
    """The node has had its yes, and no package run has followed."""
    VERIFYING = "verifying"
    """It has upgraded, and has not been sound for long enough. A broken node stays here."""
    SOAKING = "soaking"
    """It has been, and is the first with some version, whose soak has not ended."""


class TurnEvent(Enum):
    """What happens to a turn. The value is its label in the diagram."""

    YES = "the board says yes"
    PACKAGE_RUN = "package run"
    SOUND = "sound for five minutes"
    SOUND_AS_FIRST = "sound for five minutes, as the first node"
    END_OF_SOAK = "the soak passes, fails or is an hour overdue"
    GIVEN_BACK = "given back"
    UNUSED = "unused for two hours"
    RETRY = "retry"


_S, _E = TurnState, TurnEvent
TURN_MOVES: Final[Mapping[TurnState, Mapping[TurnEvent, TurnState]]] = MappingProxyType(
    {
        _S.NONE: {_E.YES: _S.GRANTED},
        _S.GRANTED: {
            _E.PACKAGE_RUN: _S.VERIFYING,
            _E.GIVEN_BACK: _S.NONE,
            _E.UNUSED: _S.NONE,
            _E.RETRY: _S.NONE,
        },
        _S.VERIFYING: {_E.SOUND_AS_FIRST: _S.SOAKING, _E.SOUND: _S.NONE, _E.RETRY: _S.NONE},
        _S.SOAKING: {_E.YES: _S.GRANTED, _E.END_OF_SOAK: _S.NONE, _E.RETRY: _S.NONE},
    }
)
"""The next state for each state and event. Any other event leaves the state as it is."""
UPGRADED: Final = frozenset({_S.VERIFYING, _S.SOAKING})
"""The states in which a package run has used the turn."""
UNJUDGED: Final = frozenset({_S.GRANTED, _S.VERIFYING})
"""The states in which the turn needs a sound verdict."""


def find_next_turn_state(state: TurnState, event: TurnEvent) -> TurnState:
    """Return the state after an event."""
    return TURN_MOVES[state].get(event, state)
