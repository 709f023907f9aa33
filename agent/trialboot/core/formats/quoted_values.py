"""Strips the quotes from a value in a boot entry or in os-release(5)."""


def strip_quotes(value: str) -> str:
    """Return a value without the quotes around it."""
    is_quoted = len(value) > 1 and value[0] == value[-1] and value[0] in "\"'"
    return value[1:-1] if is_quoted else value
