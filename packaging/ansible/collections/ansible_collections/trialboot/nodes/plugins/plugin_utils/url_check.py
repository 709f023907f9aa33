"""Requests a node's URL from the operator's machine."""

from http import HTTPStatus
from http.client import HTTPException
from urllib.error import HTTPError

from ansible.module_utils.urls import open_url

from .errors import StopError
from .shell import poll


def does_url_answer(url: str, repeats: int, pause: float) -> bool:
    """Return whether one of some requests gets a status below 500. Raises `StopError`."""
    if not url.lower().startswith(("http://", "https://")):
        raise StopError("The variable 'url' has to begin with http:// or https://.")
    return any(_request(url) for _ in poll(repeats, pause))


def _request(url: str) -> bool:
    # The answer must be the node's own. Its certificate rarely names the node.
    try:
        open_url(url, use_proxy=False, follow_redirects="none", validate_certs=False, timeout=10)
    except HTTPError as error:
        return error.code < HTTPStatus.INTERNAL_SERVER_ERROR
    except (OSError, HTTPException):
        return False
    return True
