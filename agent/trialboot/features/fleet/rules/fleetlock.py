"""Defines the requests and parses the answers of FleetLock, the protocol of Zincati.

A node asks for a slot before it reboots, and releases it when it is healthy again.
"""

import hmac
import json
import re
from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.formats.json_tables import dict_or_empty
from trialboot.core.rollout.board import Permission
from trialboot.core.status_enums import BoardAnswer
from trialboot.core.text.secret_masking import mask_secrets

FLEETLOCK_HEADERS: Final = {
    "fleet-lock-protocol": "true",  # a server refuses a request without it
    "Content-Type": "application/json",
    "User-Agent": "trialboot",
}

_MACHINE_ID: Final = re.compile(r"[0-9a-f]{32}")
_ZINCATI: Final = bytes.fromhex("de35106b6ec24688b63afddaa156679b")
"""Zincati's application id. With our own, a host that runs both would count as two holders."""
_OK: Final = 200
_MAX_WORDS: Final = 200


def derive_zincati_node_id(machine_id: str) -> str | Unknown:
    """Return the id by which Zincati names the host with this `/etc/machine-id`.

    It equals the output of `systemd-id128 machine-id --app-specific=`, so the machine id stays
    secret.
    """
    text = machine_id.strip()
    if not _MACHINE_ID.fullmatch(text):
        return Unknown("/etc/machine-id does not hold 32 hexadecimal digits")
    digest = bytearray(hmac.digest(bytes.fromhex(text), _ZINCATI, "sha256")[:16])
    digest[6] = digest[6] & 0x0F | 0x40  # the version of a UUID, and its variant (RFC 9562)
    digest[8] = digest[8] & 0x3F | 0x80
    return digest.hex()


def build_request_body(group: str, node: str) -> bytes:
    """Return the body of each request, which identifies the client."""
    return json.dumps({"client_params": {"id": node, "group": group}}).encode()


def parse_permission(status: int, raw: bytes) -> Permission:
    """Parse the answer to a pre-reboot request. Only 200 grants permission."""
    if status == _OK:
        return Permission(answer=BoardAnswer.GO, why="the FleetLock server gave this node a slot")
    if words := _parse_refusal(raw):
        why = f"the FleetLock server gives no slot: {words}"
        return Permission(answer=BoardAnswer.WAIT, why=why)
    why = f"no FleetLock server: {_describe_unexpected_status(status)}"
    return Permission(answer=BoardAnswer.AWAY, why=why)


def why_slot_not_released(status: int, raw: bytes) -> str:
    """Return why a server did not release a slot; empty if it did, or this node had none."""
    return "" if status == _OK else _parse_refusal(raw) or _describe_unexpected_status(status)


def _describe_unexpected_status(status: int) -> str:
    """Describe an answer that has no message. A redirect is not followed."""
    is_elsewhere = 300 <= status < 400  # noqa: PLR2004  the class 3xx of HTTP
    return f"it answers {status}{', go elsewhere' if is_elsewhere else ''}"


def _parse_refusal(raw: bytes) -> str:
    """Return the server's message as one line; empty if this is not a FleetLock answer."""
    try:
        answer = dict_or_empty(json.loads(raw))
    except (ValueError, RecursionError):
        return ""
    found = next((answer[key] for key in ("value", "kind") if answer.get(key)), "")
    if not isinstance(found, str):
        return ""
    words = "".join(letter if letter.isprintable() else " " for letter in found).strip()
    words = mask_secrets(words)
    return words if len(words) <= _MAX_WORDS else f"{words[: _MAX_WORDS - 1]}…"
