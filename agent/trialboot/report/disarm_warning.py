"""Tells whoever leaves trialboot that the host's own default has failed, and what to do."""

from dataclasses import replace
from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.errors import RemovalRefusedError
from trialboot.core.status_enums import NOT_LOOKED_AT
from trialboot.core.trial.handback_delay import find_handback_delay
from trialboot.core.trial.next_boot_summary import NextBoot
from trialboot.host.host import Host
from trialboot.records import trial_records
from trialboot.records.handback_records import is_handback_forced, read_handback_facts
from trialboot.records.next_and_past_boot_records import NEXT_BOOT
from trialboot.report.advice.status_with_advice import FORCE_HANDBACK

_FIX: Final = "install a fix or, if a kernel has failed, make a working one the host's default"


def read_why_own_default_is_bad(host: Host) -> str:
    """Return what has failed of the boot that our pin keeps out, by the last snapshot; or empty.

    It needs no daemon, and does not count whether the operator has forced the handback.
    """
    found = NEXT_BOOT.load(host)
    next_boot = found if isinstance(found, NextBoot) else None
    if next_boot and not next_boot.controlled:
        return ""
    delay = find_handback_delay(
        trial_records.read_trial(host),
        next_boot.wanted if next_boot else Unknown(NOT_LOOKED_AT),
        replace(read_handback_facts(host, next_boot), is_forced=False),
    )
    return delay.why if delay else ""


def describe_forced_handback(why: str) -> list[str]:
    """Return the warning before the boot loader is given back anyway; none without a `why`."""
    advice = f"Nothing will roll that boot back. Before you reboot, {_FIX}."
    return [f"WARNING: {why}", advice] if why else []


def describe_delayed_handback(why: str) -> list[str]:
    """Return what `disarm` says if the known-good stays the default."""
    return [
        "disarmed: trialboot lifts its cordon, and starts no trial and no reboot",
        f"the known-good stays the boot loader's default, because {why}",
        f"the boot loader is given back by itself once you {_FIX}",
        f"to get it back now, and boot what has failed: «{FORCE_HANDBACK}»",
    ]


def require_safe_removal(host: Host) -> list[str]:
    """Return the warning for a forced removal; usually none. Raises `RemovalRefusedError`."""
    why = read_why_own_default_is_bad(host)
    if why and not is_handback_forced(host):
        raise RemovalRefusedError(
            f"the removal is refused, because {why}. Only trialboot keeps that from booting. "
            f"First {_FIX}. To remove trialboot anyway, run '{FORCE_HANDBACK}', and then "
            "repeat this command"
        )
    return describe_forced_handback(why)
