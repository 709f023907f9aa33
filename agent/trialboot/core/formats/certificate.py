"""Parses X.509 certificates in PEM text: subject and expiry (RFC 5280)."""

import binascii
import re
from collections.abc import Iterator
from dataclasses import dataclass
from datetime import datetime, timezone
from typing import Final

_PEM: Final = re.compile(rb"-----BEGIN CERTIFICATE-----(.*?)-----END CERTIFICATE-----", re.DOTALL)
_VERSION: Final = 0xA0
"""The tag of the only optional field before the subject."""
_LONG_FORM: Final = 0x80
"""From this value up, the first byte of a length gives the number of length bytes after it."""
_COMMON_NAME: Final = b"\x55\x04\x03"
_TIMES: Final = {0x17: "%y%m%d%H%M%SZ", 0x18: "%Y%m%d%H%M%SZ"}
"""UTCTime and GeneralizedTime."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Certificate:
    """The fields of a certificate that trialboot uses."""

    common_name: str
    """The subject's common name; empty if it has none."""
    until: float
    """The expiry, in Unix time."""


def parse_certificate(text: bytes) -> Certificate:
    """Parse the first certificate of a PEM text. Raises `ValueError` if there is none."""
    found = _PEM.search(text)
    if found is None:
        raise ValueError("there is no certificate")
    try:
        whole = next(_iter_der_values(binascii.a2b_base64(found[1])))[1]
        signed = next(_iter_der_values(whole))[1]
        fields = [part for part in _iter_der_values(signed) if part[0] != _VERSION]
        _, _, _, (_, validity), (_, subject), *_ = fields
        _, (kind, end) = _iter_der_values(validity)
        until = datetime.strptime(end.decode("ascii"), _TIMES[kind]).replace(tzinfo=timezone.utc)
        return Certificate(common_name=_parse_common_name(subject), until=until.timestamp())
    except (ValueError, IndexError, KeyError, StopIteration) as error:
        raise ValueError("the certificate is damaged") from error


def _parse_common_name(subject: bytes) -> str:
    for _, names in _iter_der_values(subject):
        for _, pair in _iter_der_values(names):
            (_, kind), (_, value) = _iter_der_values(pair)
            if kind == _COMMON_NAME:
                return value.decode()
    return ""


def _iter_der_values(data: bytes) -> Iterator[tuple[int, bytes]]:
    """Yield tag and content of each value in DER. Raises `ValueError` or `IndexError`."""
    at = 0
    while at < len(data):
        tag, length, at = data[at], data[at + 1], at + 2
        if length >= _LONG_FORM:
            more = length - _LONG_FORM
            length, at = int.from_bytes(data[at : at + more], "big"), at + more
        if at + length > len(data):
            raise ValueError("a value is cut short")
        yield tag, data[at : at + length]
        at += length
