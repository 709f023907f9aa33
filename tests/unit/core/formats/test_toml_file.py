"""TOML as people save it is parsed, and each mistake is told with its line."""

import sys

import pytest
from hypothesis import given
from hypothesis import strategies as st

from trialboot.core.errors import ConfigError
from trialboot.core.formats import toml_file

if sys.version_info >= (3, 11):
    import tomllib
else:
    import tomli as tomllib

MARK = b"\xef\xbb\xbf"
SPREAD = """# [no.section]
top = "[" # ]

[one]
text = \"\"\"
[not.a.section]
key = 1
\"\"\"\"
raw = '''
]'''
list = [
    "first", # ]
    'second',
]
deep.er = { in = 1 }

[[two.many]]
key = '['
nested = [
    ["[", []],
    1,
]
after = 1
"""


def wrong(text):
    raw = text if isinstance(text, bytes) else text.encode()
    return [(each.line, each.why) for each in toml_file.parse_document(raw).mistakes]


@pytest.mark.parametrize(
    "raw",
    [
        b'a = "x"\nb = 1\n',
        MARK + b'a = "x"\nb = 1\n',
        b'a = "x"\r\nb = 1\r\n',
        b'a = "x"\rb = 1\r',
        b'a = "x"\r\nb = 1\n',
        b'\ta\t=\t"x"\t\nb = 1',
        b'a = "x" # caf\xe9\nb = 1',
    ],
)
def test_parsing_is_unaffected_by_bom_or_line_endings_or_tabs(raw):
    document = toml_file.parse_document(raw)
    assert (document.table, document.mistakes) == ({"a": "x", "b": 1}, ())


@pytest.mark.parametrize(
    "raw", [b"# caf\xe9\r\nb = 1\r\n", MARK + b"a = 1\n", b"a = 1\n", b"", b"a\n\xff\n"]
)
def test_decode_and_encode_preserve_original_bytes(raw):
    assert toml_file.encode_with_original_bom_and_eol(toml_file.decode_toml_bytes(raw), raw) == raw


def test_line_number_is_found_for_each_key_and_list_item():
    document = toml_file.parse_document(SPREAD.encode())
    assert document.mistakes == ()
    lines = {
        ("top",): 2,
        ("one",): 4,
        ("one", "text"): 5,
        ("one", "raw"): 9,
        ("one", "list"): 11,
        ("one", "deep", "er", "in"): 15,
        ("two",): 17,
        ("two", "many", "key"): 18,
        ("two", "many", "after"): 23,
    }
    assert {key: document.find_line_number(key) for key in lines} == lines
    assert document.find_line_number(("one", "list"), "second") == 13
    assert document.find_line_number(("one", "list"), "seco") == 13
    assert document.find_line_number(("one", "list"), "third") == 11


@pytest.mark.parametrize("encoding", ["utf-16", "utf-16-le", "utf-16-be"])
def test_utf16_file_is_reported_as_error(encoding):
    told = [(1, "this file is in UTF-16, or damaged: save it as UTF-8")]
    assert wrong('mode = "armed"'.encode(encoding)) == told


def test_file_over_128_kib_is_rejected():
    row = b"a = b\n"
    assert wrong(row * 30_000) == [
        (1, "this file has more than 128 KiB: too large for a configuration")
    ]
    assert wrong(b"# comment\n" * 13_000) == []


def test_invalid_utf8_is_reported_in_values_but_not_in_comments():
    told = "a value is misread: this is not in UTF-8; save the file as UTF-8"
    assert wrong(b'a = 1 # \xe9\nb = "\xe9"\n') == [(2, told)]
    broken = "Invalid value: this is not in UTF-8; save the file as UTF-8"
    assert wrong(b"a = \xe9\n") == [(1, broken)]


@pytest.mark.parametrize(
    ("text", "told"),
    [
        ("a = 1\nmode: armed\n", (2, "Expected '=' after a key in a key/value pair: write ")),
        ("[a\nb = 1\n", (1, "Expected ']' at the end of a table declaration: write [a]")),
        ("```toml\na = 1\n", (1, "Invalid statement: write KEY = VALUE, and # before a comment")),
        ("a = 1\na = 2", (2, "Cannot overwrite a value: this is in the file twice")),
        (
            "[a]\nb = 1\n[a]\nb = 1\n",
            (3, "Cannot declare ('a',) twice: this is in the file twice"),
        ),
        ("a = [\n1,\n2\n3]\n", (4, "Unclosed array, in what begins in line 1")),
        ("\na = [\n1,\n", (2, "Invalid value")),
        (f"a = 1\nb = {'9' * 5000}\n", (2, "Exceeds the limit")),
        ("]\n", (1, "Invalid statement")),
    ],
)
def test_syntax_error_is_reported_with_line_and_correction(text, told):
    (found,) = wrong(text)
    assert found[0] == told[0]
    assert found[1].startswith(told[1])


def test_parsing_continues_after_syntax_error():
    text = "a: 1\nthis is prose\n[b\nc = 2\n[b]\nc = 3\n[d]\ne = 4\n"
    document = toml_file.parse_document(text.encode())
    assert document.table == {"a": 1, "b": {"c": 2}, "d": {"e": 4}}
    assert [each.line for each in document.mistakes] == [1, 2, 3, 5]
    assert document.find_line_number(("d", "e")) == 8


def test_parsing_stops_after_20_errors():
    document = toml_file.parse_document(b"x\n" * 1000)
    assert (len(document.mistakes), document.table) == (20, {})


def test_config_error_shows_first_error_and_count_of_others():
    toml_file.raise_first_config_error("/file", [])
    with pytest.raises(ConfigError, match=r"^/file:3: why$"):
        toml_file.raise_first_config_error("/file", [toml_file.ConfigMistake(3, "why")])
    with pytest.raises(
        ConfigError, match=r"^/file:3: why \(1 more: «trialboot config --check»\)$"
    ):
        toml_file.raise_first_config_error(
            "/file", [toml_file.ConfigMistake(3, "why"), toml_file.ConfigMistake(4, "too")]
        )


@given(st.binary() | st.text(alphabet="[]{}=\"'#\\\n a1.,").map(str.encode))
def test_arbitrary_input_is_parsed_as_by_tomllib_or_reported_as_error(raw):
    document = toml_file.parse_document(raw)
    if not document.mistakes:
        assert document.table == tomllib.loads(toml_file.decode_toml_bytes(raw))
        for key in document.table:
            assert 1 <= document.find_line_number((key,)) <= document.text.count("\n") + 1


@pytest.mark.parametrize(
    "statement",
    [
        "a." * 2000 + "a = 1",
        '"a" . ' * 33 + "a = 1",
        "[" + "a." * 60_000 + "a]",
        "a = " + "{a.a.a.a = " * 9 + "1" + "}" * 9,
        "a = " + "[" * 33 + "]" * 33,
    ],
    ids=["key", "quoted key", "header", "inline tables", "lists"],
)
def test_deep_nesting_is_one_mistake_with_its_line(statement):
    (mistake,) = toml_file.parse_document(f"ok = 1\n{statement}\n".encode()).mistakes
    assert mistake.line == 2
    assert mistake.why.startswith("this is nested more than 32 levels deep")


def test_dots_and_brackets_that_do_not_nest_are_no_mistake():
    rows = "".join(f"a.b{n} = [{{c.d = 1.5}}]\n" for n in range(40))
    text = f"{rows}x = [{'1.5, [2.5], ' * 40}]\ny = '{'.[' * 40}' # {'.{' * 40}\n{'z.' * 32}z = 1"
    assert toml_file.parse_document(text.encode()).mistakes == ()


def test_unclosed_string_of_escaped_quotes_is_one_mistake():
    (mistake,) = toml_file.parse_document(b'a = "' + b'\\"' * 60_000).mistakes
    assert mistake.line == 1


def test_search_for_mistakes_stops_sooner_in_a_large_file():
    small, large = (f"#{' ' * size}\n".encode() + b"?\n" * 30 for size in (10_000, 100_000))
    assert [len(toml_file.parse_document(each).mistakes) for each in (small, large)] == [20, 3]
