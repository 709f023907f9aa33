"""Faults that are planted in a copy of the daemon, to show that the explorer finds them."""

from typing import Final, NamedTuple


class Fault(NamedTuple):
    """A replacement in one source file, an interleaving that it breaks, and what is seen then."""

    file: str
    right: str
    wrong: str
    found_by: str
    seen: str


FAULTS: Final = {
    "bless is confirmed behind a reboot": Fault(
        "daemon/operator_requests.py",
        "            raise HostError(why)\n",
        "            return\n",
        "bad-trial/pin-1-after/bless",
        "the blessing is lost",
    ),
    "hold is only in memory": Fault(
        "daemon/trial_runner.py",
        "self.persist_decision(replace(before, trial=decision.trial))",
        "self._queue.append(event)",
        "upgrade/pin-1-after/hold-and-kill",
        "the hold is lost",
    ),
    "changes during pin are ignored": Fault(
        "daemon/snapshot_scheduler.py",
        "if not has_changed or",
        "if pin.run or not has_changed or",
        "change-by-hand/pin-1-after/delete-initrd",
        "may-reboot says yes to an unseen change",
    ),
    "watches are set only once": Fault(
        "daemon/snapshot_scheduler.py",
        "watch.renew()",
        "pass",
        "upgrade/pin-1-after/restore-grub-folder",
        "may-reboot says yes to an unseen change",
    ),
    "the end of a verification overwrites a request": Fault(
        "daemon/verification_scheduler.py",
        "self.due.mark(pause)",
        "self.due.clear(); self.due.mark(pause)",
        "good-trial/verify-1-after/verify",
        "verify runs",
    ),
    "a package run is settled with the snapshot from before pin": Fault(
        "daemon/trial_runner.py",
        "self._schedule_next_snapshot(event.at)",
        "self._snapshots.reconcile_package_journal(self.next_boot, self._host.timestamp())",
        "change-by-hand/pin-1-after/package-run",
        "the package is not recorded with its run",
    ),
    "two writers share a draft": Fault(
        "host/files.py",
        "fcntl.flock(descriptor, fcntl.LOCK_EX)",
        "pass",
        "upgrade/snapshot-1-before/second-writer",
        "the second writer has failed",
    ),
    "a waiting request is only in memory": Fault(
        "daemon/operator_requests.py",
        "WAITING_REQUEST.save(self._host, waiting)",
        "pass",
        "good-trial/pin-2-after/roll-back-and-kill",
        "the reboot",
    ),
}
