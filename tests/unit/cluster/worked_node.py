"""A node whose desired states a test decides, and whose node worker is real."""

from tests.fakes.apiserver import ApiServer
from tests.fakes.folder import write
from tests.unit.core.trial.samples import (
    AT,
    DEFAULTS,
    GOOD,
    HERE,
    LATER,
    STEADY,
    booted,
    judged,
)
from trialboot.core.trial.desired_node_state import merge_with_previous_desired_state
from trialboot.core.trial.execution.reboot_cordon import (
    desired_state_after_boot,
)
from trialboot.core.trial.state import Decision
from trialboot.core.trial.state_machine.transitions import step
from trialboot.host.host import Host
from trialboot.records import node_object_records, trial_records
from trialboot.workers import node


class Node:
    """Stores what the daemon would decide, and runs the node worker."""

    def __init__(self, host: Host, server: ApiServer) -> None:
        self._host, self._server = host, server
        self.trial, self.desired, self.policy = STEADY, None, DEFAULTS
        write(host.root, "/proc/sys/kernel/random/boot_id", f"{HERE}\n")
        write(host.root, "/proc/uptime", "300.00 0.00\n")

    def wants(self, desired) -> bool:
        self.desired = merge_with_previous_desired_state(self.desired, desired)
        trial_records.save_decision(self._host, Decision(trial=self.trial))
        node_object_records.save_desired_state(self._host, self.desired)
        return self.is_cordoned()

    def gets(self, verdict) -> bool:
        decision = step(self.trial, judged(verdict, self.trial.boot), self.policy)
        self.trial = decision.trial
        return self.wants(decision.todo[-1].desired)

    def reboots(self) -> bool:
        write(self._host.root, "/proc/sys/kernel/random/boot_id", f"{LATER}\n")
        self.trial = step(self.trial, booted(GOOD), self.policy).trial
        return self.wants(desired_state_after_boot(self.trial, self.desired, AT))

    def is_cordoned(self) -> bool:
        node.work(self._host)
        return bool(self._server.nodes["node-a"]["spec"].get("unschedulable"))

    @property
    def is_overruled(self) -> bool:
        delivered = node_object_records.load_delivered_state(self._host)
        return delivered.is_overruled_in_boot(self.trial.boot)

    @property
    def announcements(self) -> int:
        return sum(event["reason"] == "Cordoned" for event in self._server.events)
