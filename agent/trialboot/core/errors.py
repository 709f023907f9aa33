"""Defines the errors that trialboot raises, and their exit codes.

The codes come from sysexits.h(3) where one fits: 69 unavailable, 74 I/O, 75 try again, 77 no
permission, 78 configuration.
"""


class TrialbootError(Exception):
    """An error that an operator can understand. The text says what to do next."""

    exit_code = 1


class HostError(TrialbootError):
    """A file, a command or a bus call has failed."""

    exit_code = 74


class RebootDelayedError(HostError):
    """The reboot is delayed, because it would interrupt another program's work."""


class RebootUnderWayError(HostError):
    """The reboot has begun. It stays in the decision, because somebody may still cancel it."""


class ConfigError(TrialbootError):
    """The configuration file has an error. The text names the key."""

    exit_code = 78


class StoreError(TrialbootError):
    """The record on disk cannot be read. It was moved aside, and is never deleted."""

    exit_code = 74


class LoaderError(TrialbootError):
    """We do not understand the boot loader's files. Nothing was changed."""

    exit_code = 74


class NotGivenBackError(LoaderError):
    """The boot loader could not be given back to the host: the known-good is still its default."""


class RemovalRefusedError(TrialbootError):
    """Without trialboot the host would boot what has failed. Package scripts know the code."""

    exit_code = 3


class BootStoreError(TrialbootError):
    """A boot set could not be kept intact, or has changed since."""

    STORED_AS = "VaultError"
    exit_code = 74


class BootStoreFullError(BootStoreError):
    """There is no space to keep a boot set. No part of it was left in the boot store.

    `place` is a folder on the file system that is full, and `lacks` is the number of bytes missing
    there. Both are empty if the boot store has reached its own size limit.
    """

    STORED_AS = "VaultRoomError"

    def __init__(self, why: str, place: str = "", lacks: int = 0) -> None:
        super().__init__(why)
        self.place = place
        self.lacks = lacks


class ClusterError(TrialbootError):
    """The API server refused, or the credential cannot be used. Trying again does not help."""

    exit_code = 69


class RefusedError(ClusterError):
    """The API server refuses a request by its rules, and will until somebody changes them.

    This covers 403 (no permission), 422 (an admission policy) and every other error that waiting
    does not fix. Retry rarely.
    """


class ClusterAwayError(ClusterError):
    """The API server gave no useful answer. The same request may succeed later."""

    exit_code = 75
