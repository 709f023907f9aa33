"""A socket that this process may not have is never taken for somebody's silence."""

import os
import socket

import pytest

from trialboot.core.checks.network.active_proof import DefaultGateway
from trialboot.core.errors import HostError
from trialboot.core.settings.probe_targets import ProbeAddress, ProbeMethod
from trialboot.host import child_process
from trialboot.host.host import Host
from trialboot.host.network.sockets import open_socket
from trialboot.readers.reachability import probe_addresses


def test_unsupported_address_family_is_named_in_error() -> None:
    refused = socket.AF_ECONET  # no kernel has it any more: it answers as a sandbox does
    with pytest.raises(HostError, match=r"no socket of AF_ECONET: .*not supported"):
        open_socket(refused)


@pytest.mark.skipif(os.getuid() != 0, reason="only root can give up its rights")
def test_unprivileged_ping_raises_error_instead_of_reporting_no_reply() -> None:
    def ask_as_nobody() -> bytes:
        os.setuid(65534)
        probe_addresses(
            Host(),
            [ProbeAddress(means=ProbeMethod.PING, address="127.0.0.1")],
            DefaultGateway(index=0, gateway=""),
            1.0,
        )
        return b"it was called silent"

    with pytest.raises(HostError, match=r"no socket of AF_INET: .*not permitted"):
        child_process.call_in_child_process(ask_as_nobody, seconds=10, memory=1 << 32)
