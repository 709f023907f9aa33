"""Builds a DNS query for the name of an address, and checks the response (RFC 1035).

A cluster's DNS answers this query for the address of any Service, without an upstream server and
whatever the cluster's domain is.
"""

import struct
from ipaddress import ip_address
from typing import Final

_HEADER: Final = struct.Struct("!HHHHHH")  # id, flags, and the number of records in four sections
_RECURSION_DESIRED: Final = 0x0100
_IS_RESPONSE: Final = 0x8000
_CODE: Final = 0x000F
_PTR, _INTERNET = 12, 1
_CODES: Final = {1: "FORMERR", 2: "SERVFAIL", 3: "NXDOMAIN", 4: "NOTIMP", 5: "REFUSED"}


def build_ptr_query(address: str, number: int) -> bytes:
    """Return a query with the id `number` for the PTR record of an address."""
    labels = ip_address(address).reverse_pointer.encode().split(b".")
    name = b"".join(bytes([len(label)]) + label for label in (*labels, b""))
    header = _HEADER.pack(number, _RECURSION_DESIRED, 1, 0, 0, 0)
    return header + name + struct.pack("!HH", _PTR, _INTERNET)


def check_dns_response(packet: bytes, number: int) -> str | None:
    """Return why a response has no record; empty if it has one, None if it is not ours."""
    if len(packet) < _HEADER.size:
        return None
    answered, flags, _, records, _, _ = _HEADER.unpack_from(packet)
    if answered != number or not flags & _IS_RESPONSE:
        return None
    if code := flags & _CODE:
        return f"the response is {_CODES.get(code, f'error {code}')}"
    return "" if records else "the response is empty"
