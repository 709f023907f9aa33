"""trialboot-standstill.service: reboots a trial that has ended in emergency or rescue mode.

Both targets start it, and so does trialboot-late-start.service if the system never finishes
starting. Without it, such a candidate would wait for a human forever, because trialbootd is part
of multi-user.target. Nothing is written here. After the reboot the known-good runs while the
record still shows a trial, so trialbootd counts the candidate as failed («never came up», «went
down»). This worker never reboots the known-good, so a candidate causes at most one such reboot.
"""

import sys
from typing import Final

from trialboot.config import is_armed
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.trial.execution.stuck_trial import StuckBootFacts, why_no_reboot_after_stall
from trialboot.core.trial.state import Decision, Trial
from trialboot.core.update.running_kernel import Kernel
from trialboot.host.host import Host
from trialboot.loaders.one_shots.kexec import KexecCarrier
from trialboot.readers import kernel, systemd_startup_state, uefi_boot_next
from trialboot.readers.uninterruptible_work import find_work_unsafe_to_interrupt
from trialboot.records import trial_records
from trialboot.snapshot import rollback_safety
from trialboot.workers import service
from trialboot.writers import reboot

GRACE: Final = 60.0
"""Seconds before the reboot, in which it can be stopped at the console."""
UNIT: Final = "trialboot-standstill.service"
_DAEMON: Final = "trialbootd.service"


def work(host: Host) -> None:
    """Announce the reboot, wait, and reboot; or print why there is no reboot."""
    why = _why_reboot_not_allowed(host)
    if why:
        service.print_to_journal_and_console(
            f"this boot is stuck, and trialboot does nothing: {why}"
        )
        return
    service.print_to_journal_and_console(
        f"this boot is a trial, and it is stuck: in {GRACE:.0f} s the machine reboots "
        f"into the known-good. To stay here: systemctl stop {UNIT}"
    )
    host.sleep(GRACE)
    why = _why_reboot_not_allowed(host)  # an operator may have solved the problem meanwhile
    if why:
        service.print_to_journal_and_console(f"no reboot: {why}")
        return
    service.print_to_journal_and_console("rebooting into the known-good")
    reboot.reboot_without_logind(host)


def _why_reboot_not_allowed(host: Host) -> str:
    decision = trial_records.read_decision(host)
    trial = decision.trial if isinstance(decision, Decision) else decision
    running = kernel.read_running_kernel_info(host)
    out_of_reach = None
    if isinstance(trial, Trial) and rollback_safety.find_unmounted_boot_partition(host):
        out_of_reach = rollback_safety.why_rollback_unsafe_without_menu(host, trial.known_good)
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
        at_work=_describe_running_critical_work(host),
        out_of_reach=out_of_reach,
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


def _is_foreign_kexec_boot(host: Host, running: Kernel | Unknown) -> bool | Unknown:
    """Return whether a kexec that is not ours started this boot."""
    if isinstance(running, Unknown):
        return running
    is_ours = KexecCarrier(host).was_kernel_started_by_our_kexec(running)
    return is_ours if isinstance(is_ours, Unknown) else running.by_kexec and not is_ours


if __name__ == "__main__":  # pragma: no cover
    sys.exit(service.run_worker_main("standstill", work))
