"""Processes that hold a network namespace of their own, as pods and as other machines."""

import subprocess
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager

from tests.host.conftest import sh
from trialboot.host.host import Host
from trialboot.host.network.netns import (
    own_network_namespace_inode,
    read_process_network_namespace,
)


@contextmanager
def machine(environment: dict[str, str] | None = None) -> Iterator[int]:
    """Have a process with a network namespace of its own; give its number."""
    with subprocess.Popen(
        ["/usr/bin/unshare", "--net", "sleep", "120"], env=environment
    ) as process:
        try:
            _wait_for(
                lambda: (
                    read_process_network_namespace(Host(), process.pid).inode
                    != own_network_namespace_inode(Host())
                )
            )
            yield process.pid
        finally:
            process.kill()


def _wait_for(condition: Callable[[], bool]) -> None:
    until = time.monotonic() + 10
    while not condition():
        assert time.monotonic() < until
        time.sleep(0.01)


def within(pid: int, commands: str) -> None:
    lines = filter(None, map(str.strip, commands.splitlines()))
    sh("".join(f"nsenter --target {pid} --net {line}\n" for line in lines))
