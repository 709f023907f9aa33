"""Takes parts out of the API server's JSON, whatever type they turn out to have."""

from typing import Any


def dict_or_empty(value: object) -> dict[str, Any]:
    """Return a part of an answer if it is a JSON object; otherwise an empty dict."""
    return value if isinstance(value, dict) else {}


def dicts_or_empty(value: object) -> list[dict[str, Any]]:
    """Return a part of an answer if it is a list of JSON objects; otherwise an empty list."""
    return [dict_or_empty(item) for item in value] if isinstance(value, list) else []
