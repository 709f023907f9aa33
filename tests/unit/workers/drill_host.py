"""A host in a folder that has started the boot of a drill."""

from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from tests.unit.core.trial.flat import flat_trial
from tests.unit.loaders.host_folder import OLD, Node, make_node
from tests.unit.workers.standstill_systemd import line_of
from trialboot.core.basic_host_facts import BootId, EntryId
from trialboot.core.formats.kernel_command_line import normalize_command_line
from trialboot.core.trial.actions import BootOnce, Keep, PinKnownGood
from trialboot.core.trial.state import Decision, Trial
from trialboot.core.trial.state_types import Drill, DrillFault
from trialboot.host.host import Host
from trialboot.loaders.grub import Grub
from trialboot.records import pending_drill as order
from trialboot.records import trial_records
from trialboot.workers import pin

AT = "2026-01-01T00:00:00Z"
GROUPS = ("init.scope", "kubepods.slice", "system.slice", "user.slice")


@dataclass
class Drilled:
    """A host that has booted by its own entry, after a drill was asked for."""

    node: Node
    trial: Trial
    watchdog: int = 60_000_000

    @property
    def host(self) -> Host:
        return replace(self.node.host, call=self._call)

    def _call(self, *_words: Any, **_options: Any) -> int:
        return self.watchdog

    def text(self, path: str) -> str:
        return (self.node.root / path).read_text()

    def failed_at(self) -> str | None:
        found = order.read_drill_order(self.host, self.trial)
        return found.failed_at if found else None


def make(root: Path, failure: DrillFault) -> Drilled:
    """Return a host whose running boot is to fail in this way."""
    node = make_node(root)
    good = replace(node.boot_set(), command_line=normalize_command_line(line_of(node, OLD)))
    once = EntryId(OLD)
    trial = flat_trial(
        known_good=good,
        pinned=True,
        drill=Drill(failure=failure, at=AT, boot=BootId("before"), entry=once),
    )
    todo = (Keep(good, once), PinKnownGood(good), BootOnce(once))
    trial_records.save_decision(node.host, Decision(trial=trial, todo=todo))
    pin.work(node.host)
    assert Grub(node.host).state().once == OLD
    Grub(node.host).clear_one_shot()  # as GRUB does
    trial_records.save_decision(node.host, Decision(trial=trial))
    order.save_drill_order(node.host, trial)
    for path, text in {
        "/etc/trialboot/trialboot.toml": 'mode = "armed"\n',
        "/proc/version": "Linux version 6.1.0-56-amd64 (x) (gcc) #1 SMP\n",
        "/proc/cmdline": f"{line_of(node, OLD)}\n",
        "/proc/stat": "btime 1\n",
        "/proc/sys/kernel/random/boot_id": "now\n",
        "/proc/sys/kernel/tainted": "0\n",
        "/proc/sysrq-trigger": "",
        "/proc/self/cgroup": "0::/system.slice/trialboot-drill.service\n",
        "/sys/class/watchdog/watchdog0/identity": "i6300ESB timer\n",
        "/sys/class/watchdog/watchdog0/state": "active\n",
        "/sys/fs/cgroup/init.scope/cgroup.events": "populated 1\nfrozen 1\n",
        **{f"/sys/fs/cgroup/{name}/cgroup.freeze": "0" for name in GROUPS},
    }.items():
        node.write(path, text)
    return Drilled(node, trial)
