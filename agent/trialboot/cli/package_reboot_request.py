"""Reads whether a package that is no part of a boot set, such as libc, asks for a reboot."""

from collections.abc import Iterator
from contextlib import suppress
from typing import Final

from trialboot.core.errors import HostError
from trialboot.host.host import Host
from trialboot.writers.reboot_required_file import is_reboot_requested_beyond_kernel

_DNF: Final = "/usr/bin/dnf"
_ADDED: Final = "/etc/dnf/plugins/needs-restarting.d"
"""Each line of a .conf file here names one more package whose update needs a reboot."""


def is_reboot_requested(host: Host) -> bool:
    """Return whether /run/reboot-required asks for such a reboot, or dnf would."""
    if is_reboot_requested_beyond_kernel(host):
        return True
    return host.exists(_DNF) and _would_dnf_request_reboot(host)


def _would_dnf_request_reboot(host: Host) -> bool:
    # The journal's classes are a tenth of the cost of kured's sentinel, which runs each minute.
    from trialboot.package_rollout.plan.dnf_needs_reboot import do_new_packages_need_reboot  # noqa: PLC0415
    from trialboot.records.package_records import JOURNAL  # noqa: PLC0415

    journal = JOURNAL.load(host)
    return isinstance(journal, tuple) and do_new_packages_need_reboot(
        journal, host.boot_id(), _read_added_packages(host)
    )


def _read_added_packages(host: Host) -> Iterator[str]:
    if host.exists(f"{_DNF}5"):
        yield from ("gnutls", "openssl-libs")  # what its own list has beyond that of dnf 4
    for file in host.path(_ADDED).glob("*.conf"):
        with suppress(HostError):
            yield from map(str.strip, host.read_text(f"{_ADDED}/{file.name}").splitlines())
