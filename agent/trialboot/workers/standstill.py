"""trialboot-standstill.service: reboots a trial that the daemon cannot end.

Emergency and rescue mode start it, and so does trialboot-late-start.service if the system never
finishes starting, or the daemon keeps failing. Without it, such a candidate would wait for a human
forever. The record is not written here. After the reboot the known-good runs while the record
still shows a trial, so trialbootd counts the candidate as failed («never came up», «went down»).
This worker never reboots the known-good, so a candidate causes at most one such reboot.
"""

import sys
from contextlib import suppress
from typing import Final

from trialboot.config import is_armed
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.errors import HostError
from trialboot.core.trial.execution.failing_daemon import is_rollback_due
from trialboot.core.trial.execution.shutdown_inhibitors import PATIENCE, why_reboot_inhibited
from trialboot.core.trial.execution.stuck_trial import StuckBootFacts, why_no_reboot_after_stall
from trialboot.core.trial.state import Decision, Trial
from trialboot.core.trial.state_machine.hold_expiry import is_hold_expired
from trialboot.core.update.running_kernel import Kernel
from trialboot.host.host import Host
from trialboot.loaders.one_shots.kexec import KexecCarrier
from trialboot.readers import kernel, systemd_startup_state, uefi_boot_next
from trialboot.readers.package_hook_notes import is_package_database_locked
from trialboot.readers.uninterruptible_work import find_work_unsafe_to_interrupt
from trialboot.records import trial_records
from trialboot.snapshot import rollback_safety
from trialboot.snapshot.abandoned_trial import why_trial_is_abandoned
from trialboot.snapshot.boot_marker_files import mark_trial_abandoned
from trialboot.workers import service
from trialboot.writers import reboot

GRACE: Final = 60.0
"""Seconds before the reboot, in which it can be stopped at the console."""
UNIT: Final = "trialboot-standstill.service"
_DAEMON: Final = "trialbootd.service"
_TIMER: Final = "trialboot-late-start.timer"


def work(host: Host) -> None:
    """Announce the reboot, wait, and reboot; or print why there is no reboot."""
    abandoned = why_trial_is_abandoned(host)
    why = _why_reboot_not_allowed(host, is_abandoned=bool(abandoned))
    if why:
        service.print_to_journal_and_console(
            f"this boot is stuck, and trialboot does nothing: {why}"
        )
        return
    units = f"{_TIMER} {UNIT}" if abandoned else UNIT
    service.print_to_journal_and_console(
        f"this boot is a trial, and {abandoned or 'it is stuck'}: in {GRACE:.0f} s the machine "
        f"reboots into the known-good. To stay here: systemctl stop {units}"
    )
    host.sleep(GRACE)
    abandoned = why_trial_is_abandoned(host)  # an operator may have solved the problem meanwhile
    why = _why_reboot_not_allowed(host, is_abandoned=bool(abandoned))
    if why:
        service.print_to_journal_and_console(f"no reboot: {why}")
        return
    service.print_to_journal_and_console("rebooting into the known-good")
    if abandoned:
        service.save_if_possible(lambda: mark_trial_abandoned(host))
    if not _try_orderly_reboot(host):
        reboot.reboot_without_logind(host)


def _try_orderly_reboot(host: Host) -> bool:
    """Let the services of a system that has come up stop; return whether that has begun."""
    if systemd_startup_state.has_finished_booting(host) is not True:
        return False
    try:
        reboot.request_reboot_from_logind(host, past_locks=True)
    except HostError:  # a dead bus may be what ends the daemon
        return False
    return True


def _why_reboot_not_allowed(host: Host, *, is_abandoned: bool) -> str:
    decision = trial_records.read_decision(host)
    trial = decision.trial if isinstance(decision, Decision) else decision
    running = kernel.read_running_kernel_info(host)
    out_of_reach = None
    if isinstance(trial, Trial) and rollback_safety.find_unmounted_boot_partition(host):
        out_of_reach = rollback_safety.why_rollback_unsafe_without_menu(host, trial.known_good)
    hold = trial.hold if isinstance(trial, Trial) else None
    now = StuckBootFacts(
        armed=is_armed(host),
        trial=trial,
        kernel=running,
        by_kexec=_is_foreign_kexec_boot(host, running),
        menu=rollback_safety.read_menu_if_loader_writable(host),
        boot_next=uefi_boot_next.describe_efi_boot_next(host),
        judged_here=systemd_startup_state.is_unit_active(host, _DAEMON) is True,
        came_up=systemd_startup_state.has_finished_booting(host),
        password_asked=systemd_startup_state.is_password_prompt_pending(host),
        at_work=_describe_running_critical_work(host)
        or (_find_updater(host) if is_abandoned else ""),
        out_of_reach=out_of_reach,
        is_abandoned=is_abandoned,
        is_rollback_due=isinstance(decision, Decision)
        and is_rollback_due(decision, host.boot_id()),
        is_held=hold is not None and not is_hold_expired(hold, host.timestamp()),
    )
    return why_no_reboot_after_stall(now) or (
        rollback_safety.why_known_good_damaged(host, trial) if out_of_reach is None else ""
    )


def _describe_running_critical_work(host: Host) -> str | Unknown:
    """Return the work that a reset would interrupt; empty if there is none."""
    updating = systemd_startup_state.is_offline_update_boot(host)
    if isinstance(updating, Unknown):
        return updating
    return "an offline update" if updating else find_work_unsafe_to_interrupt(host)


def _find_updater(host: Host) -> str:
    """Return the update that the daemon's own rollback would wait for; empty if there is none."""
    if is_package_database_locked(host):
        return "a package manager"
    with suppress(HostError):  # without logind nobody holds one of its locks
        if why := why_reboot_inhibited(reboot.list_shutdown_inhibitors(host), "", PATIENCE):
            return f"an update ({why})"
    return ""


def _is_foreign_kexec_boot(host: Host, running: Kernel | Unknown) -> bool | Unknown:
    """Return whether a kexec that is not ours started this boot."""
    if isinstance(running, Unknown):
        return running
    is_ours = KexecCarrier(host).was_kernel_started_by_our_kexec(running)
    return is_ours if isinstance(is_ours, Unknown) else running.by_kexec and not is_ours


if __name__ == "__main__":  # pragma: no cover
    sys.exit(service.run_worker_main("standstill", work))
