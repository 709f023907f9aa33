"""Converts `Unknown` and `OSError` to `LoaderError`, and `LoaderError` to `Unknown`."""

from collections.abc import Callable
from functools import partial, wraps
from typing import ParamSpec, TypeVar

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.errors import LoaderError
from trialboot.host.files import reraise_oserror_as

_T = TypeVar("_T")
_P = ParamSpec("_P")


def raise_if_unknown(value: _T | Unknown) -> _T:
    """Return a value that is known. Raises `LoaderError` with the reason if it is not."""
    if isinstance(value, Unknown):
        raise LoaderError(value.why)
    return value


naming = partial(reraise_oserror_as, LoaderError)
"""Converts an `OSError` to a `LoaderError` that names what was being read or written."""


def return_unknown_on_loader_error(read: Callable[_P, _T]) -> Callable[_P, _T | Unknown]:
    """Wrap `read` so that it returns `Unknown(why)` instead of raising `LoaderError`."""

    @wraps(read)
    def wrapper(*arguments: _P.args, **options: _P.kwargs) -> _T | Unknown:
        try:
            return read(*arguments, **options)
        except LoaderError as error:
            return Unknown(str(error))

    return wrapper
