"""Parses YAML as Kubernetes and k3s do, and describes its errors without quoting the text."""

import re
from collections.abc import Mapping
from typing import Any, Final

import yaml

_LOADER: Final = getattr(yaml, "CSafeLoader", yaml.SafeLoader)  # ten times as fast, if it is there
_CONVERSION_ERRORS: Final = (ValueError, TypeError, AttributeError, OverflowError, RecursionError)
"""What PyYAML raises for numbers and nesting that it cannot convert."""
_WRONG_BLANKS: Final = {"\t": "a tab", "\N{NO-BREAK SPACE}": "a no-break space"}
_QUOTED: Final = re.compile(r"'[^' ]{2,}'")
"""Matches the words of the file that PyYAML repeats in a message, such as the name of a tag."""


class _Loader(_LOADER):  # type: ignore[misc,valid-type]  # which one is known only when it runs
    """Keeps as text what Go's library does not refuse: a date, «=», or a tag that it ignores."""

    def construct_untagged(self, node: yaml.Node) -> object:
        """Return the value of a node, whatever its tag."""
        if isinstance(node, yaml.MappingNode):
            return self.construct_mapping(node)
        is_list = isinstance(node, yaml.SequenceNode)
        return self.construct_sequence(node) if is_list else node.value


for _tag in (None, "tag:yaml.org,2002:timestamp"):
    _Loader.add_constructor(_tag, _Loader.construct_untagged)


def parse_yaml_table(text: str) -> Mapping[Any, Any]:
    """Return the keys of a file. Raises `ValueError` with the end of a sentence about the file."""
    pairs = parse_yaml_pairs(text)
    if not pairs:
        raise ValueError("is empty")
    return dict(pairs)


def parse_yaml_pairs(text: str) -> list[tuple[Any, Any]]:
    """Return the keys and values of the first document, also of a key that is there twice.

    The programs of Kubernetes read no further either. Raises `ValueError` like `parse_yaml_table`.
    """
    try:
        pairs = _load_first_document(text)
    except yaml.YAMLError as error:
        raise ValueError(f"is not YAML: {_describe_yaml_error(error, text)}") from error
    except _CONVERSION_ERRORS as error:
        raise ValueError("has an invalid number, or is nested too deeply") from error
    if pairs is None:
        raise ValueError("is not a table of keys")
    return pairs


def _load_first_document(text: str) -> list[tuple[Any, Any]] | None:
    loader = _Loader(text)
    node = loader.get_node() if loader.check_node() else None
    if not isinstance(node, yaml.MappingNode):
        return [] if node is None or loader.construct_document(node) is None else None
    loader.flatten_mapping(node)
    return [(str(key), value) for key, value in loader.construct_pairs(node, deep=True)]


def _describe_yaml_error(error: yaml.YAMLError, text: str) -> str:
    """Return the line and the cause of a syntax error, without quoting the file's secrets."""
    if not isinstance(error, yaml.MarkedYAMLError) or error.problem_mark is None:
        return str(error).partition("\n")[0]
    last = error.problem_mark.line + 1
    # A wrong blank is often noticed only in a later line.
    for number, line in reversed(list(enumerate(text.split("\n")[:last], 1))[-2:]):
        for blank, name in _WRONG_BLANKS.items():
            if blank in line:
                return f"line {number} has {name}; write plain spaces"
    problem = _QUOTED.sub("…", error.problem or error.context or "syntax error")
    return f"line {last}, column {error.problem_mark.column + 1}: {problem}"
