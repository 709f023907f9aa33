"""How a script begins tells why it does not start."""

import subprocess

import pytest

from trialboot.core.formats.shebang import why_not_executable

MARK = b"\xef\xbb\xbf"
WINDOWS = "has Windows line endings"


@pytest.mark.parametrize(
    ("head", "why"),
    [
        (b"#!/bin/sh\necho a\r\n", ""),
        (b"\x7fELF\x02\r\n\r", ""),
        (b"", ""),
        (b"#!/bin/sh\r\necho a\r\n", f"it {WINDOWS}: sed -i "),
        (b"#!/usr/bin/env python3\r\n", f"it {WINDOWS}: "),
        (b"#!/bin/sh\recho a\r", f"it {WINDOWS}: "),
        (MARK + b"#!/bin/sh\n", "it begins with a byte-order mark: "),
        (MARK + b"#!/bin/sh\r\n", f"it begins with a byte-order mark and {WINDOWS}: "),
        ("#!/bin/sh\n".encode("utf-16"), "it is in UTF-16: save it as UTF-8"),
    ],
)
def test_script_with_crlf_or_bom_or_utf16_is_reported_as_not_executable(head, why):
    assert why_not_executable(head).startswith(why)
    assert bool(why_not_executable(head)) == bool(why)


def test_suggested_command_removes_bom_and_crlf(tmp_path):
    script = tmp_path / "10-a"
    script.write_bytes(MARK + b"#!/bin/sh\r\necho fine\r\n")
    advice = why_not_executable(script.read_bytes()).partition(": ")[2].removesuffix(" repairs it")
    subprocess.run(["/bin/sh", "-c", f"{advice} {script}"], check=True)
    assert script.read_bytes() == b"#!/bin/sh\necho fine\n"
