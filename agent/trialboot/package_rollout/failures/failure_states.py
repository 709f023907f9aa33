"""The states of a package's failure on one node, and the table of all moves between them.

A failure is either a loss of the node itself, which a verdict finds, or one of applications, which
a poll finds. It lasts until the node has recovered, and may outlast that:

- A failure that lasts stops its suspects on all nodes.
- A `repaired` one stops the suspects that were put back.
- An `inconclusive` one stops nothing by itself. Those of two nodes stop what both suspect.

`package_failures.py` finds the events, and `PackageFailure.after` applies this table. One verdict
can bring two events, a loss and then a recovery: a node in `node_blames` has recovered as soon as
it has no loss of its own. So an outage elsewhere leaves an inconclusive failure inconclusive.
"""

from collections.abc import Mapping
from enum import Enum
from types import MappingProxyType
from typing import Final


class FailureState(Enum):
    """Where a failure stands. A node's record has the fields of `PackageFailure` for it."""

    NONE = "none"
    """There is no failure yet, or it is withdrawn."""
    NODE_SUSPECTS = "node_suspects"
    """The node has a loss whose cause may lie outside it."""
    NODE_BLAMES = "node_blames"
    """The node has a loss whose cause lies on it."""
    APPLICATIONS_HOLD = "applications_hold"
    """Applications fail, perhaps for a cause of their own."""
    APPLICATIONS_BLAME = "applications_blame"
    """Applications that worked here until the run have failed right after it."""
    INCONCLUSIVE = "inconclusive"
    """The node has recovered, and has put no suspect back."""
    REPAIRED = "repaired"
    """The node has recovered, and the operator has downgraded or removed suspects."""


class FailureEvent(Enum):
    """What happens to a failure. The value is its label in the diagram."""

    UNCLEAR_LOSS = "unclear loss"
    CLEAR_LOSS = "clear loss"
    APPLICATIONS_FAIL = "applications fail"
    APPLICATIONS_FAIL_CLEARLY = "applications fail clearly"
    RECOVERY_AFTER_PUT_BACK = "recovery after a downgrade"
    RECOVERY_AFTER_ACCEPT = "recovery after accept"
    EARLY_RECOVERY = "recovery within 15 minutes"
    LATE_RECOVERY = "later recovery"
    PUT_BACK = "downgrade"
    SHARED = "other nodes had it too"
    RETRY = "retry"


_S, _E = FailureState, FailureEvent
WITHDRAWING: Final = frozenset({_E.SHARED, _E.RETRY})
"""The events that withdraw a failure in any state."""
FAILURE_MOVES: Final[Mapping[FailureState, Mapping[FailureEvent, FailureState]]] = (
    MappingProxyType(
        {
            _S.NONE: {
                _E.UNCLEAR_LOSS: _S.NODE_SUSPECTS,
                _E.CLEAR_LOSS: _S.NODE_BLAMES,
                _E.APPLICATIONS_FAIL: _S.APPLICATIONS_HOLD,
                _E.APPLICATIONS_FAIL_CLEARLY: _S.APPLICATIONS_BLAME,
            },
            _S.NODE_SUSPECTS: {
                _E.UNCLEAR_LOSS: _S.NODE_SUSPECTS,
                _E.CLEAR_LOSS: _S.NODE_BLAMES,
                _E.RECOVERY_AFTER_PUT_BACK: _S.REPAIRED,
                _E.RECOVERY_AFTER_ACCEPT: _S.NONE,
                _E.EARLY_RECOVERY: _S.NONE,
                _E.LATE_RECOVERY: _S.INCONCLUSIVE,
            },
            _S.NODE_BLAMES: {
                _E.UNCLEAR_LOSS: _S.NODE_BLAMES,
                _E.CLEAR_LOSS: _S.NODE_BLAMES,
                _E.RECOVERY_AFTER_PUT_BACK: _S.REPAIRED,
                _E.RECOVERY_AFTER_ACCEPT: _S.NONE,
                _E.EARLY_RECOVERY: _S.INCONCLUSIVE,
                _E.LATE_RECOVERY: _S.INCONCLUSIVE,
            },
            _S.APPLICATIONS_HOLD: {
                _E.APPLICATIONS_FAIL: _S.APPLICATIONS_HOLD,
                _E.APPLICATIONS_FAIL_CLEARLY: _S.APPLICATIONS_BLAME,
                _E.RECOVERY_AFTER_PUT_BACK: _S.REPAIRED,
                _E.EARLY_RECOVERY: _S.NONE,
                _E.LATE_RECOVERY: _S.NONE,
            },
            _S.APPLICATIONS_BLAME: {
                _E.APPLICATIONS_FAIL: _S.APPLICATIONS_BLAME,
                _E.APPLICATIONS_FAIL_CLEARLY: _S.APPLICATIONS_BLAME,
                _E.RECOVERY_AFTER_PUT_BACK: _S.REPAIRED,
                _E.EARLY_RECOVERY: _S.NONE,
                _E.LATE_RECOVERY: _S.INCONCLUSIVE,
            },
            _S.INCONCLUSIVE: {
                _E.UNCLEAR_LOSS: _S.NODE_BLAMES,
                _E.CLEAR_LOSS: _S.NODE_BLAMES,
                _E.APPLICATIONS_FAIL: _S.APPLICATIONS_BLAME,
                _E.APPLICATIONS_FAIL_CLEARLY: _S.APPLICATIONS_BLAME,
                _E.PUT_BACK: _S.REPAIRED,
            },
            _S.REPAIRED: {},  # a new loss with the same suspects is a failure of its own
        }
    )
)
"""The next state for each state and event. With `WITHDRAWING`, these are all moves."""
BLAMING: Final = frozenset({_S.NODE_BLAMES, _S.APPLICATIONS_BLAME})
NODE_FAILS: Final = frozenset({_S.NODE_SUSPECTS, _S.NODE_BLAMES})
APPLICATIONS_FAIL: Final = frozenset({_S.APPLICATIONS_HOLD, _S.APPLICATIONS_BLAME})
LASTING: Final = NODE_FAILS | APPLICATIONS_FAIL


def find_next_failure_state(state: FailureState, event: FailureEvent) -> FailureState:
    """Return the state after an event. Raises `KeyError` for a move that the table lacks."""
    return _S.NONE if event in WITHDRAWING else FAILURE_MOVES[state][event]
