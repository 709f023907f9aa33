"""The errors that stop a play. Their messages are sentences for the operator."""


class StopError(Exception):
    """The play cannot go on with this node."""


class UnreachableError(StopError):
    """A command did not reach the node, or its result did not come back."""


class OtherNodeStoppedError(StopError):
    """Nothing is wrong with this node, but the play has stopped at another one of its batch."""
