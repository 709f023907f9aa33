"""Converts a failed read to `Unknown`, and `Unknown` to an error inside such a read."""

from collections.abc import Callable
from typing import TypeVar

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.errors import HostError, LoaderError

_T = TypeVar("_T")


def try_read(read: Callable[[], _T]) -> _T | Unknown:
    """Return the result of a read, or Unknown if it fails."""
    try:
        return read()
    except OSError as error:
        return Unknown(f"{error.filename}: {error.strerror}")
    except (HostError, LoaderError) as error:
        return Unknown(str(error))


def value_or_raise_host_error(value: _T | Unknown) -> _T:
    """Return a value. Raises `HostError` with the reason if it is unknown, for `try_read`."""
    if isinstance(value, Unknown):
        raise HostError(value.why)
    return value
