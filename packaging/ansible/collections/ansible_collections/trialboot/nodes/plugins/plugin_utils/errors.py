"""The errors that stop a play. Their messages are sentences for the operator."""

from collections.abc import Collection


class StopError(Exception):
    """The play cannot go on with this node."""


class UnreachableError(StopError):
    """A command did not reach the node, or its result did not come back."""


class DrainFailedError(StopError):
    """kubectl has not evicted all pods."""


class OtherNodeStoppedError(StopError):
    """Nothing is wrong with this node, but the play has stopped at another one of its batch."""


class NodesHaveFailedError(StopError):
    """The play stops because of some Nodes, which need not include this one."""

    def __init__(self, why: str, names: Collection[str]) -> None:
        super().__init__(why)
        self.names = names


class RollbackWaitsError(NodesHaveFailedError):
    """Those Nodes wait for the reboot that rolls them back, and nobody else may come to do it."""
