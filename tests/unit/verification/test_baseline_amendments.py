"""The operator's file is read strictly, and each error says what to write instead."""

from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from trialboot.core.baseline.baseline import BaselineAmendments
from trialboot.core.errors import ConfigError
from trialboot.core.formats.toml_file import parse_document
from trialboot.host.host import Host
from trialboot.verification.baseline_amendments import (
    PATH,
    parse_baseline_amendments,
    read_baseline_amendments,
)


def host_with(root: Path, raw: bytes) -> Host:
    file = root / PATH.lstrip("/")
    file.parent.mkdir(parents=True)
    file.write_bytes(raw)
    return Host(root=root)


def test_missing_file_gives_empty_amendments(tmp_path: Path) -> None:
    assert read_baseline_amendments(Host(root=tmp_path)) == BaselineAmendments()


def test_amendments_file_yields_its_pin_ignore_and_add_lists_unchanged(tmp_path: Path) -> None:
    raw = b'pin = ["role: *"]\nignore = ["link: usb*"]\nadd = ["link: wg0"]\n'
    assert read_baseline_amendments(host_with(tmp_path, raw)) == BaselineAmendments(
        pin=("role: *",), ignore=("link: usb*",), add=("link: wg0",)
    )


def test_unreadable_amendments_file_raises_error_with_file_name(tmp_path: Path) -> None:
    (tmp_path / PATH.lstrip("/")).mkdir(parents=True)
    with pytest.raises(ConfigError, match=r"contract\.toml"):
        read_baseline_amendments(Host(root=tmp_path))


@pytest.mark.parametrize(
    ("text", "words"),
    [
        ("pin = [", "Invalid value"),
        ('pins = ["x"]', "unknown key: pins; write pin"),
        ('pin = "role: *"', 'pin must be a list of names, not "role: *"; write ["role: *"]'),
        ("ignore = [1]", "ignore must be a list of names, not [1]"),
        ('add = ["pods: lxc*"]', "«pods: lxc*» is none of: role: PLACE"),
        ('add = ["route: 10.0.0.0/8"]', "«route: 10.0.0.0/8» is none of: "),
    ],
)
def test_invalid_amendment_is_reported_with_line_number(
    tmp_path: Path, text: str, words: str
) -> None:
    with pytest.raises(ConfigError) as told:
        read_baseline_amendments(host_with(tmp_path, f"\n{text}\n".encode()))
    assert str(told.value).startswith(f"{PATH}:2: {words}")


def test_error_in_multiline_list_points_to_line_of_invalid_item() -> None:
    document = parse_document(b'add = [\n  "link: wg0",\n  "link",\n]\n')
    (mistake,) = parse_baseline_amendments(document)[1]
    assert mistake.line == 3


def test_amendments_parse_despite_bom_crlf_upper_case_and_extra_spaces(tmp_path: Path) -> None:
    raw = b'\xef\xbb\xbfignore = [" Link:usb*"]\r\npin = ["*fd00::/8*", "Pod Bridges : x"]\r\n'
    assert read_baseline_amendments(host_with(tmp_path, raw)) == BaselineAmendments(
        ignore=("link: usb*",), pin=("*fd00::/8*", "pod bridges: x")
    )


@given(st.binary())
def test_parsing_arbitrary_bytes_never_raises_and_returns_errors_sorted(raw: bytes) -> None:
    amendments, mistakes = parse_baseline_amendments(parse_document(raw))
    assert isinstance(amendments, BaselineAmendments)
    assert mistakes == sorted(mistakes)
