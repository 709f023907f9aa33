"""Parses YAML as Kubernetes and k3s do, and describes its errors without quoting the text."""

import re
from collections.abc import Mapping
from itertools import takewhile
from typing import Any, Final, NamedTuple, cast

import yaml

_LOADER: Final = getattr(yaml, "CSafeLoader", yaml.SafeLoader)  # ten times as fast, if it is there
_MAX_DEPTH: Final = 64
"""PyYAML recurses for each level. Older releases do that in C, until the process crashes."""
_MAX_REPEATED: Final = 1 << 20
"""The characters that aliases may stand for. Ten lines of them can stand for billions."""
_CONVERSION_ERRORS: Final = (ValueError, TypeError, AttributeError, OverflowError, LookupError)
"""What PyYAML raises for a value that it cannot convert to the type of its tag."""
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

    def construct_number(self, node: yaml.ScalarNode) -> object:
        """Return a number. Go has none in base 60, and PyYAML needs minutes for a long one."""
        is_text = ":" in node.value
        return node.value if is_text else _LOADER.yaml_constructors[node.tag](self, node)


for _tag in (None, "tag:yaml.org,2002:timestamp"):
    _Loader.add_constructor(_tag, _Loader.construct_untagged)
for _tag in ("tag:yaml.org,2002:int", "tag:yaml.org,2002:float"):
    _Loader.add_constructor(_tag, _Loader.construct_number)


class _Extent(NamedTuple):
    """The characters and the levels of a node, with its aliases written out."""

    size: int = 1
    levels: int = 0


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
        excess = _why_too_large(text)
        pairs = None if excess else _load_first_document(text)
    except yaml.YAMLError as error:
        raise ValueError(f"is not YAML: {_describe_yaml_error(error, text)}") from error
    except _CONVERSION_ERRORS as error:
        raise ValueError("has an invalid number, or a value that does not fit its tag") from error
    if pairs is None:
        raise ValueError(excess or "is not a table of keys")
    return pairs


def _why_too_large(text: str) -> str:
    """Measure the first document by its events, which PyYAML yields without recursion."""
    anchors: dict[str | None, _Extent] = {}
    parents: list[tuple[str | None, _Extent]] = [(None, _Extent())]
    repeated = 0
    events = yaml.parse(text, _Loader)
    for event in takewhile(lambda each: not isinstance(each, yaml.DocumentEndEvent), events):
        anchor, extent = getattr(event, "anchor", None), _Extent()
        if isinstance(event, yaml.CollectionStartEvent):
            parents.append((anchor, _Extent(size=0)))
            anchors[anchor] = _Extent(levels=_MAX_DEPTH)  # for an alias within itself
        elif isinstance(event, yaml.CollectionEndEvent):
            anchor, extent = parents.pop()
            anchors[anchor] = extent
        elif isinstance(event, yaml.AliasEvent):
            extent = anchors.get(anchor, extent)
            repeated += extent.size
        else:
            extent = anchors[anchor] = _Extent(size=len(getattr(event, "value", "")) + 1)
        name, parent = parents[-1]
        levels = max(parent.levels, extent.levels + 1)
        parents[-1] = name, _Extent(parent.size + extent.size, levels)
        if len(parents) - 1 + extent.levels > _MAX_DEPTH:
            line = cast("yaml.Mark", event.start_mark).line + 1
            return f"is nested more than {_MAX_DEPTH} levels deep, in line {line}"
        if repeated > _MAX_REPEATED:
            return f"has aliases that stand for more than {_MAX_REPEATED >> 20} MiB"
    return ""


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
