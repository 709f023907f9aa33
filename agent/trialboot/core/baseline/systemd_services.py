"""Names the services that ran on the last sound boot and have failed now. They fail no boot."""

from dataclasses import replace
from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.check_table import CheckName
from trialboot.core.sample.network_facts import SystemdServices
from trialboot.core.verdict import Check, make_check, truncate_reasons

_PASSING: Final = ("trialboot", "run-", "user@", "user-runtime-dir@", "sshd@", "ssh@")
"""The prefixes of our own units, and of those that come and go with commands and logins."""


def learn_services(now: SystemdServices | Unknown, before: tuple[str, ...]) -> tuple[str, ...]:
    """Return the services that run, and those that did and have been failed since."""
    if isinstance(now, Unknown):
        return before
    running = {name for name in now.active if not name.startswith(_PASSING)}
    return tuple(sorted(running | set(before).intersection(now.failed)))


def check_services(before: tuple[str, ...], now: SystemdServices | Unknown) -> Check:
    """Return a check that never fails, and names the services that have."""
    if isinstance(now, Unknown):
        return make_check(CheckName.SERVICES, idle=now.why)
    words = [
        f"{name} has failed, it ran before; only «verify.units» can fail a trial"
        for name in before
        if name in now.failed
    ]
    return replace(make_check(CheckName.SERVICES), untried=truncate_reasons(words, "the services"))
