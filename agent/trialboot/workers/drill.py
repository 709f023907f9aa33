"""trialboot-drill.service: makes the boot of a drill fail, and never any other boot.

It runs before trialbootd. The failure is recorded durably first, so that it happens only once.
"""

import sys
from collections.abc import Callable
from dataclasses import replace
from typing import Final

from trialboot.config import is_armed
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.trial.execution.drill_boot import (
    DrillBootFacts,
    why_failure_must_not_be_injected,
)
from trialboot.core.trial.state import Decision, Trial
from trialboot.core.trial.state_machine.drill import DrillOrder
from trialboot.core.trial.state_types import DrillFault
from trialboot.host.host import Host
from trialboot.loaders import panic_and_watchdog_settings
from trialboot.readers import kernel, uefi_boot_next
from trialboot.records import trial_records
from trialboot.records.pending_drill import ORDER
from trialboot.snapshot.rollback_safety import read_menu_if_loader_writable, why_known_good_damaged
from trialboot.workers import service
from trialboot.writers import drill_faults

_PATIENCE: Final = 120.0
"""Seconds to wait for a watchdog or a network card."""
_JOURNAL_SECONDS: Final = 2.0
"""Seconds for journald to pass the announcement to the console; a panic would lose it."""
_FAIL: Final = {
    DrillFault.PANIC: drill_faults.trigger_kernel_panic,
    DrillFault.HANG: drill_faults.freeze_all_processes,
    DrillFault.NETWORK: drill_faults.unbind_network_cards,
}


def work(host: Host) -> None:
    """Make this boot fail, or print why it must not fail."""
    decision = trial_records.read_decision(host)
    trial = decision.trial if isinstance(decision, Decision) else decision
    order = ORDER.load(host)
    why = why_failure_must_not_be_injected(
        _read_drill_facts(host, trial, order)
    ) or why_known_good_damaged(host, trial)
    if why or not isinstance(trial, Trial) or not trial.drill or not isinstance(order, DrillOrder):
        service.print_to_journal_and_console(f"the drill makes nothing fail: {why}")
        return
    failure = trial.drill.failure
    if missing := _wait_for_required_hardware(host, failure):
        service.print_to_journal_and_console(f"the drill makes nothing fail: {missing}")
        return
    failed = replace(order, failed_at=host.timestamp(), failed=host.boot_id())
    ORDER.save(host, failed)
    service.print_to_journal_and_console(
        f"this is a drill: a {failure.display_name} on purpose; the machine has to come back "
        "by itself"
    )
    host.sleep(_JOURNAL_SECONDS)
    _FAIL[failure](host)


def _wait_for_required_hardware(host: Host, failure: DrillFault) -> str:
    """Wait for the hardware that a failure needs; return what has not appeared."""
    if failure is DrillFault.HANG and not _poll_until_present(host, _has_active_watchdog):
        return "systemd has started no watchdog in this boot"
    if failure is DrillFault.NETWORK and not _poll_until_present(
        host, drill_faults.has_network_card
    ):
        return "there is no NIC whose driver could be unbound"
    return ""


def _poll_until_present(host: Host, is_present: Callable[[Host], bool]) -> bool:
    """Poll for up to `_PATIENCE`, because a driver may be loaded after systemd has started."""
    until = host.monotonic() + _PATIENCE
    while not is_present(host):
        if host.monotonic() > until:
            return False
        host.sleep(1)
    return True


def _has_active_watchdog(host: Host) -> bool:
    """Return whether a watchdog counts down."""
    states = host.path("/sys/class/watchdog").glob("*/state")
    return any(state.read_text("ascii", "replace").strip() == "active" for state in states)


def _read_drill_facts(
    host: Host, trial: Trial | Unknown | None, order: DrillOrder | Unknown | None
) -> DrillBootFacts:
    running = kernel.read_running_kernel_info(host)
    return DrillBootFacts(
        armed=is_armed(host),
        trial=trial,
        order=order,
        kernel=running,
        reset=panic_and_watchdog_settings.read_reboot_on_failure_facts(
            host, running if isinstance(running, Unknown) else running.command_line
        ),
        menu=read_menu_if_loader_writable(host),
        boot_next=uefi_boot_next.describe_efi_boot_next(host),
    )


if __name__ == "__main__":  # pragma: no cover
    sys.exit(service.run_worker_main("drill", work))
