"""Sends packets from a pod to a Service on another node, in the virtual machine of a rehearsal.

Pod and nodes are network namespaces of the guest. The kernel accepts the connection and buffers
the data until it is read, so one thread can be both client and server.
"""

import os
import socket
import sys
from typing import Final

from trialboot.core.errors import HostError
from trialboot.features.rehearsal.rules.pod_to_service_test import (
    SERVER_PORT,
    SERVICE,
    SERVICE_PORT,
    PodPathConfig,
    build_node_network_setup_commands,
    build_pod_network_setup_commands,
    build_service_nat_commands,
)
from trialboot.host.c_library import create_file_in_memory
from trialboot.host.host import Host
from trialboot.host.network.netns import NewNamespace

_SECONDS: Final = 10.0
_MAX_OUTPUT_BYTES: Final = 4096
_DATA: Final = b"packet " * 4000
"""More than fits into one packet, and less than a socket holds."""


def main() -> None:
    """Set up the network path that the arguments describe, and send data both ways."""
    try:
        way = PodPathConfig(*sys.argv[1:])
        pod, other = _set_up_network(Host(), way)
        _test_service_connection(way, pod, other)
    except (OSError, HostError) as error:
        sys.exit(str(error))


def _set_up_network(host: Host, way: PodPathConfig) -> tuple[NewNamespace, NewNamespace]:
    """Create the namespaces and their links; return the pod and the other node."""
    pod, node, other = NewNamespace(), NewNamespace(), NewNamespace()
    with node.enter():
        wires = [
            f"link add wire type veth peer name wire netns {other.path}",
            f"link add pod type veth peer name eth0 netns {pod.path}",
        ]
        _run_iproute2_batch(host, [*wires, *build_node_network_setup_commands(way, 0)])
        host.path("/proc/sys/net/ipv4/ip_forward").write_text("1", encoding="ascii")
        for command in build_service_nat_commands(way):
            _run_command_or_raise(host, command)
    with other.enter():
        _run_iproute2_batch(host, build_node_network_setup_commands(way, 1))
    with pod.enter():
        _run_iproute2_batch(host, build_pod_network_setup_commands())
    return pod, other


def _run_iproute2_batch(host: Host, lines: list[str]) -> None:
    """Run `ip` commands as one batch, from an anonymous file in memory."""
    text = create_file_in_memory("commands")
    try:
        os.write(text, "\n".join([*lines, ""]).encode())
        _run_command_or_raise(host, ("ip", "-batch", f"/proc/{os.getpid()}/fd/{text}"))
    finally:
        os.close(text)


def _run_command_or_raise(host: Host, command: tuple[str, ...]) -> None:
    """Run a command. Raises `HostError` with its whole output: the reason is seldom last."""
    ran = host.run_check(command, seconds=_SECONDS, most_bytes=_MAX_OUTPUT_BYTES, environment={})
    if ran.code != 0:
        raise HostError(f"{command[0]}: {ran.output.decode(errors='replace').strip()}")


def _test_service_connection(way: PodPathConfig, pod: NewNamespace, other: NewNamespace) -> None:
    """Connect to the Service, and compare what arrives. Raises `OSError` and `HostError`."""
    node, server = way.node_addresses
    with other.enter():
        listening = socket.create_server((server, SERVER_PORT))
    listening.settimeout(_SECONDS)
    with pod.enter():
        client = socket.create_connection((SERVICE, SERVICE_PORT), _SECONDS)
    accepted, (origin, _port) = listening.accept()
    accepted.settimeout(_SECONDS)
    if origin != node:
        raise HostError(f"the server is asked by {origin}, and not by the pod's node")
    _send_and_verify_test_data(client, accepted)
    _send_and_verify_test_data(accepted, client)


def _send_and_verify_test_data(sender: socket.socket, receiver: socket.socket) -> None:
    sender.sendall(_DATA)
    arrived = b""
    while len(arrived) < len(_DATA):
        piece = receiver.recv(len(_DATA))
        if not piece:
            break
        arrived += piece
    if arrived != _DATA:
        raise HostError("the data received differs from the data sent")


if __name__ == "__main__":
    main()
