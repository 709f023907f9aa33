"""Asks a FleetLock server for a slot before a reboot, and releases it later.

A request is sent once and no redirect is followed. An answer may be lost after the server has
granted the slot, so a node that asked always releases it.
"""

import http.client
import ssl
from contextlib import closing
from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.errors import ClusterAwayError, HostError
from trialboot.core.rollout.board import Permission
from trialboot.core.settings.address_settings import FleetLockServer, parse_lock_server
from trialboot.core.status_enums import BoardAnswer
from trialboot.core.text.secret_masking import mask_secrets
from trialboot.features.fleet.rules.fleetlock import (
    FLEETLOCK_HEADERS,
    build_request_body,
    derive_zincati_node_id,
    parse_permission,
    why_slot_not_released,
)
from trialboot.host.host import Host

_TIMEOUT: Final = 5.0
"""The timeout of each wait on the socket: connect, TLS and answer. It also delays the reboot."""
_LONGEST_ANSWER: Final = 4096
"""The maximum size of an answer. A longer one is not a FleetLock answer."""


def read_fleetlock_node_id(host: Host) -> str | Unknown:
    """Return the id by which Zincati, too, names this host."""
    try:
        return derive_zincati_node_id(host.read_text("/etc/machine-id"))
    except HostError as error:
        return Unknown(str(error))


def request_slot_for_this_host(host: Host, url: str, group: str) -> Permission:
    """Ask for a slot in the name of this host."""
    node = read_fleetlock_node_id(host)
    if isinstance(node, Unknown):
        return Permission(answer=BoardAnswer.AWAY, why=node.why)
    return request_pre_reboot_slot(url, group, node)


def request_pre_reboot_slot(url: str, group: str, node: str) -> Permission:
    """Ask for a slot. `url` is `fleet.lock`, and `node` is from `read_fleetlock_node_id`."""
    try:
        return parse_permission(*_send_post_request(url, "/v1/pre-reboot", group, node))
    except (OSError, http.client.HTTPException) as error:
        return Permission(answer=BoardAnswer.AWAY, why=_describe_error(url, error))


def release_slot(url: str, group: str, node: str) -> None:
    """Release the slot, if this node has one. Raises `ClusterAwayError`: try again later."""
    try:
        why = why_slot_not_released(*_send_post_request(url, "/v1/steady-state", group, node))
    except (OSError, http.client.HTTPException) as error:
        raise ClusterAwayError(_describe_error(url, error)) from error
    if why:
        raise ClusterAwayError(f"the FleetLock server did not take the slot back: {why}")


def _send_post_request(url: str, path: str, group: str, node: str) -> tuple[int, bytes]:
    """Return the status and the beginning of the answer."""
    server = parse_lock_server(url)
    with closing(_create_connection(server)) as connection:
        connection.request(
            "POST", server.path + path, build_request_body(group, node), FLEETLOCK_HEADERS
        )
        response = connection.getresponse()
        return response.status, response.read(_LONGEST_ANSWER)


def _create_connection(server: FleetLockServer) -> http.client.HTTPConnection:
    """Return a connection that the first request opens. TLS trusts the system's authorities."""
    if not server.is_secure:
        return http.client.HTTPConnection(server.address, server.port, timeout=_TIMEOUT)
    context = ssl.create_default_context()
    # Python 3.13 would refuse authorities without a key identifier; older versions accept them.
    context.verify_flags &= ~ssl.VERIFY_X509_STRICT
    return http.client.HTTPSConnection(
        server.address, server.port, timeout=_TIMEOUT, context=context
    )


def _describe_error(url: str, error: Exception) -> str:
    url = mask_secrets(url)
    if isinstance(error, ssl.SSLCertVerificationError):
        return f"{url} has a certificate that this host does not trust: {error.verify_message}"
    return f"{url} did not answer: {mask_secrets(str(error)) or type(error).__name__}"
