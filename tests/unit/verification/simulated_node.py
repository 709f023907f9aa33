"""A node on a simulated clock, with the real verify worker and state machine.

What a sample shows, what the pings get and what systemd says is data.
"""

import socket
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any
from unittest import mock

from tests.fakes.folder import Clock, folder_host, write
from tests.unit.core.checks.cluster_views import pod, view
from tests.unit.core.checks.host_states import SERVER
from tests.unit.core.checks.nodes import FLANNEL, Node, agent, cni
from tests.unit.core.trial.samples import GOOD, HERE, NEW, STEADY, TRYING, booted
from trialboot.config import Config
from trialboot.core.basic_host_facts import ApiServerContact, BootId
from trialboot.core.checks.network.active_proof import ProofResult, TargetResult
from trialboot.core.checks.network.pings import Ping, PingGroup
from trialboot.core.sample.network_facts import NodeSample
from trialboot.core.trial.desired_node_state import DesiredNodeState
from trialboot.core.trial.events import Judgement
from trialboot.core.trial.execution.observe_mode import (
    ObservedBoots,
    observe_boot,
    observe_verdict,
)
from trialboot.core.trial.execution.reboot_cordon import AHEAD
from trialboot.core.trial.state import Decision, Trial
from trialboot.core.trial.state_machine.transitions import step
from trialboot.core.trial.state_types import BootSetWithEntry
from trialboot.core.verdict import Verdict
from trialboot.features.bundle.bundle_file import Bundle, read_bundle
from trialboot.features.bundle.kept_verdicts import FOLDER, list_kept_verdicts
from trialboot.records import (
    duration_and_counter_records,
    node_object_records,
    trial_records,
    verdict_records,
)
from trialboot.records.ping_records import PROOF
from trialboot.workers import verify

PROXY, APP = pod("proxy", in_host_network=True), pod("app", "")
K3S = replace(
    FLANNEL, cni=cni("flannel", agent("k3s-agent")), cluster=view(PROXY, APP), host=SERVER
)
PINGS = tuple(
    Ping(group=group, family="IPv4", names=(name,), answered=True)
    for group, name in (
        (PingGroup.NODES, "10.244.2.0"),
        (PingGroup.NODES, "10.244.3.0"),
        (PingGroup.API, "connects"),
        (PingGroup.DNS, "from any pod"),
        (PingGroup.EGRESS, "from cni0 to the gateway"),
    )
)


@dataclass(frozen=True)
class Moment:
    """All that a verification can see at one time."""

    node: Node = K3S
    pings: tuple[Ping, ...] = PINGS
    silent: tuple[PingGroup, ...] = ()
    reaches: tuple[TargetResult, ...] = ()
    ping_seconds: float = 0.0
    """How long a round of pings takes."""
    enforcers: tuple[str, ...] = ("kube-router",)
    restarts: int = 0
    """Of k3s-agent.service."""
    log: str = ""
    kernel_errors: str = ""


WELL = Moment()
_LINKS = tuple(
    replace(link, up=False, carrier=False) if link.name == "eth0" else link for link in K3S.links
)
DEAD_UPLINK = Moment(replace(K3S, links=_LINKS))


@contextmanager
def _without_real_links() -> Iterator[None]:
    """Keep the verification from asking a gateway over a link of the machine below."""
    with mock.patch.object(socket, "if_nametoindex", side_effect=OSError):
        yield


class SimulatedNode:
    """A node that runs its known-good. The clock shows its uptime."""

    def __init__(self, root: Path, *, armed: bool = True) -> None:
        self.clock, self.now = Clock(), WELL
        self.policy = replace(Config().policy, armed=armed)
        self.trial = STEADY if armed else Trial(boot=HERE, running=GOOD)
        self.observed = ObservedBoots(good=GOOD.boot_set)
        self.host = folder_host(
            root,
            sleep=self.clock.sleep,
            monotonic=self.clock.monotonic,
            call=self._call,
            run=lambda words, **_: self.now.kernel_errors if "--dmesg" in words else self.now.log,
        )
        write(root, "/run/systemd/system/none")
        write(root, "/proc/version", "Linux version 6.1.0 (a@b) (gcc) #1 SMP\n")
        write(root, "/proc/cmdline", "ro\n")
        write(root, "/proc/stat", "btime 1\n")
        write(root, "/proc/sys/kernel/tainted", "0\n")

    def _call(self, _name: str, path: str, _interface: str, member: str, *words: Any) -> Any:
        if member == "StartUnit":
            self.clock.sleep(self.now.ping_seconds)
            pings = tuple(
                replace(x, answered=x.group not in self.now.silent) for x in self.now.pings
            )
            PROOF.save(
                self.host, ProofResult(pods=("veth*",), pings=pings, reaches=self.now.reaches)
            )
        restarts = self.now.restarts if path == "k3s-agent.service" else 0
        return {"Job": (0, "/"), "NRestarts": restarts}.get(words[-1], words[0])

    def boot(
        self,
        running: BootSetWithEntry = NEW,
        *,
        api: ApiServerContact | None = None,
        at: float = 20,
    ) -> None:
        """Boot; the first verification begins `at` seconds after the kernel."""
        event = booted(running, BootId(f"{self.trial.boot}0"))
        self.clock.seconds = at
        if self.policy.armed and running == NEW:
            self.trial = replace(TRYING, boot=event.boot)
        else:
            self.trial = step(self.trial, event, self.policy).trial
        self.observed = observe_boot(self.observed, self.trial, event, NEW, self.policy)
        if api:
            reason = AHEAD if self.policy.armed else "BootProven"
            wish = DesiredNodeState(
                cordoned=False, reason=reason, message="", condition="", boot="", at="", notices=()
            )
            delivered = node_object_records.DeliveredNodeState(
                desired=wish, cordoned=False, foreign=False
            )
            node_object_records.save_delivered_state(self.host, delivered)
            node_object_records.API_SERVER.save(self.host, api)

    def verify(self, shows: Moment | Callable[[float], Moment] = WELL) -> Verdict:
        """Run the verify worker once, and pass its verdict to the state machine."""

        def look(_: object) -> NodeSample:
            self.now = shows(self.clock.seconds) if callable(shows) else shows
            node = self.now.node
            return NodeSample(
                network=node.network,
                cni=node.cni,
                modules=node.modules,
                cluster=node.cluster,
                host=node.host,
                enforcers=self.now.enforcers,
            )

        write(self.host.root, "/proc/uptime", f"{self.clock.seconds:.2f} 1.00\n")
        write(self.host.root, "/proc/sys/kernel/random/boot_id", self.trial.boot)
        trial_records.save_decision(self.host, Decision(trial=self.trial))
        duration_and_counter_records.OBSERVED.save(self.host, self.observed)
        with _without_real_links(), mock.patch("os.fsync"):
            verify.work(self.host, look)
        judgement = verdict_records.JUDGEMENT.load(self.host)
        assert isinstance(judgement, Judgement)
        self.observed = observe_verdict(self.observed, self.trial, judgement, self.policy)
        self.trial = step(self.trial, judgement, self.policy).trial
        # The worker adds the sizes of the real kernel's programs. Each check keeps its own notes.
        return replace(judgement.verdict, headroom=(), notes=())

    def last_bundle(self) -> Bundle:
        """Return the last verdict that the worker has kept."""
        return read_bundle(self.host, f"{FOLDER}/{list_kept_verdicts(self.host)[-1].name}")


def learned(
    root: Path, shows: Moment = WELL, *, armed: bool = True, interval: int = 60
) -> SimulatedNode:
    """Return a node that has learned its baseline, and takes a sample each `interval` seconds."""
    write(root, "/etc/trialboot/trialboot.toml", f"[verify]\ninterval_seconds = {interval}\n")
    node = SimulatedNode(root, armed=armed)
    assert node.verify(shows).outcome == "sound"
    return node
