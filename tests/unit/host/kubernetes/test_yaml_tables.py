"""YAML is measured before it is loaded, because older releases of PyYAML have no limits."""

import pytest

from trialboot.host.kubernetes.yaml_tables import parse_yaml_table


def chain(link: str, count: int) -> str:
    """Return anchors of which each is `link`, with * for an alias of the one before it."""
    rows = (f"a{n + 1}: &a{n + 1} {link.replace('*', f'*a{n}')}\n" for n in range(count))
    return f"a0: &a0 {{x: 1}}\n{''.join(rows)}"


DEEP, REPEATED = "is nested more than 64 levels deep, in line", "has aliases .* more than 1 MiB"
TOO_MUCH = {
    "block lists": ("a: 1\nb:\n" + "- " * 100_000 + "x", f"{DEEP} 3"),
    "one level too many": ("a: " + "[" * 64 + "]" * 64, f"{DEEP} 1"),
    "unclosed tables": ("a: " + "{b: " * 50_000, f"{DEEP} 1"),
    "levels by aliases": (chain("[*]", 200), f"{DEEP} 64"),
    "alias within itself": ("a: &a {<<: *a}", f"{DEEP} 1"),
    "merge keys": (chain("{<<: [*, *, *, *, *, *, *, *, *]}", 10), REPEATED),
    "lists of aliases": (chain("[*, *, *, *, *, *, *, *, *]", 10), REPEATED),
    "aliases of a long text": (f"a: &a {'x' * 100_000}\n? [{'*a, ' * 20}]\n: 1", REPEATED),
    "wrong tag": ("a: !!bool maybe", "has .* a value that does not fit its tag"),
}


@pytest.mark.parametrize("name", TOO_MUCH)
def test_refusal_names_the_cause(name: str) -> None:
    text, why = TOO_MUCH[name]
    with pytest.raises(ValueError, match=f"^{why}$"):
        parse_yaml_table(text)


def test_deepest_allowed_file_is_read() -> None:
    assert str(parse_yaml_table("a: " + "{b: " * 63 + "}" * 63)).count("b") == 63


def test_aliases_and_merge_keys_are_followed() -> None:
    found = parse_yaml_table("a: &a {x: &n 1, y: 2.5}\nb: {<<: *a, z: *n}")
    assert found["b"] == {"x": 1, "y": 2.5, "z": 1}


def test_later_documents_are_not_measured() -> None:
    assert parse_yaml_table("a: 1\n---\n" + "- " * 100 + "x") == {"a": 1}


def test_number_with_colons_is_text_as_in_go() -> None:
    assert parse_yaml_table("a: 1:30\nb: 1:30.5") == {"a": "1:30", "b": "1:30.5"}
