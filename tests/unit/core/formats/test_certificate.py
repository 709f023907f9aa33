"""Whose certificate it is, and until when, as openssl made it."""

import base64
import subprocess
import time

import pytest

from tests.fakes import pki
from tests.fakes.pki import PKI
from trialboot.core.formats.certificate import parse_certificate

DAY = 86400


@pytest.fixture(scope="module")
def keys(tmp_path_factory: pytest.TempPathFactory) -> PKI:
    return pki.authority(tmp_path_factory.mktemp("pki"), "an authority")


@pytest.mark.parametrize("days", [1, 365 * 40])
def test_common_name_and_expiry_are_parsed(keys: PKI, days: int) -> None:
    """From 2050 on, the time has another form."""
    keys.issue_node("node-a", days=days)
    found = parse_certificate(b"".join(part.read_bytes() for part in keys.client))
    assert found.common_name == "system:node:node-a"
    assert abs(found.until - time.time() - days * DAY) < 600


def test_subject_without_common_name_gives_empty_name(keys: PKI) -> None:
    keys.issue("group", "/O=system:nodes")
    assert parse_certificate(keys.pair("group")[0].read_bytes()).common_name == ""


def test_parsed_expiry_matches_openssl_enddate(keys: PKI) -> None:
    told = subprocess.run(
        ["openssl", "x509", "-in", keys.ca, "-noout", "-enddate"],
        check=True,
        capture_output=True,
        text=True,
    ).stdout
    until = parse_certificate(keys.ca.read_bytes()).until
    assert time.strftime("notAfter=%b %e %H:%M:%S %Y GMT\n", time.gmtime(until)) == told


def test_truncated_certificate_raises_value_error(keys: PKI) -> None:
    with pytest.raises(ValueError, match="no certificate"):
        parse_certificate(b"-----BEGIN CERTIFICATE-----\nMIIB")
    whole = base64.b64decode("".join(keys.ca.read_text().splitlines()[1:-1]))
    for end in range(len(whole) // 2):
        text = base64.b64encode(whole[:end])
        with pytest.raises(ValueError, match="damaged"):
            parse_certificate(b"-----BEGIN CERTIFICATE-----" + text + b"-----END CERTIFICATE-----")
