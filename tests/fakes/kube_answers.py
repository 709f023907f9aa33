"""Requests to the fake API server, and the answers in the words of the real one."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any, Final
from urllib.parse import urlencode

Body = dict[str, Any]

_REASONS: Final = {
    400: "BadRequest",
    401: "Unauthorized",
    403: "Forbidden",
    404: "NotFound",
    409: "Conflict",
    410: "Expired",
    422: "Invalid",
    429: "TooManyRequests",
    500: "InternalError",
    503: "ServiceUnavailable",
}


@dataclass(frozen=True, slots=True, kw_only=True)
class Asked:
    method: str
    path: str
    query: Mapping[str, str] = field(default_factory=dict)
    content_type: str = ""
    body: Body | None = None
    accept: str = ""

    @property
    def target(self) -> str:
        """The path with the query, as it came."""
        return f"{self.path}?{urlencode(self.query)}"


@dataclass(frozen=True, slots=True)
class Success:
    status: int
    body: Body | str
    headers: Mapping[str, str] = field(default_factory=dict)


class Refused(Exception):  # noqa: N818  an answer, not a failure
    """An answer other than success, as it goes over the wire."""

    def __init__(
        self, status: int, body: Body | str, headers: Mapping[str, str] | None = None
    ) -> None:
        super().__init__(status, body)
        self.status = status
        self.body = body
        self.headers = dict(headers or {})


def failure(code: int, message: str, *, reason: str = "", **details: Any) -> Refused:
    """A Status object with the reason that belongs to the code."""
    body: Body = {"kind": "Status", "apiVersion": "v1", "metadata": {}, "status": "Failure"}
    body |= {"message": message, "reason": reason or _REASONS[code], "code": code}
    return Refused(code, {**body, "details": details} if details else body)


def unknown(what: str) -> Refused:
    """The fake's own answer: better no answer than an invented one."""
    return Refused(501, f"the fake API server does not know: {what}\n")


def too_many_requests() -> Refused:
    """What an overloaded server says (priority and fairness)."""
    text = "Too many requests, please try again later.\n"
    return Refused(429, text, {"Content-Type": "text/plain; charset=utf-8", "Retry-After": "1"})


def timed_out() -> Refused:
    """What a server says whose etcd stands still: JSON that is declared as text."""
    why = "Timeout: request did not complete within the allotted timeout"
    refused = failure(504, why, reason="Timeout")
    return Refused(504, refused.body, {"Content-Type": "text/plain; charset=utf-8"})


def not_found(name: str, kind: str) -> Refused:
    return failure(404, f'{kind} "{name}" not found', name=name, kind=kind)


def stale(name: str, kind: str) -> Refused:
    """The answer to a write that names another version than the present one."""
    why = f'Operation cannot be fulfilled on {kind} "{name}": the object has been modified; '
    again = "please apply your changes to the latest version and try again"
    return failure(409, why + again, name=name, kind=kind)
