"""Replays recorded networks and logs through the sampling loop, with the default settings."""

import json
from collections.abc import Sequence
from dataclasses import replace
from datetime import datetime, timezone
from pathlib import Path

import pytest

from tests.unit.core.checks.nodes import Node, as_recorded
from tests.unit.core.checks.recorded import FOLDER
from tests.unit.core.checks.stories import learned_from as item
from tests.unit.readers.cni import nodes
from trialboot.config import Config
from trialboot.core.basic_host_facts import empty_if_unknown
from trialboot.core.sample.network_facts import NodeSample
from trialboot.core.status_enums import Outcome
from trialboot.core.verdict import Verdict
from trialboot.features.load_test.verdict import verify_with_load_test
from trialboot.host import records
from trialboot.host.host import Host
from trialboot.readers.cni.agents import read_agents
from trialboot.records.baseline_records import BASELINES

LOG = json.loads((FOLDER / "cilium-1.17-refused-log.json").read_text(encoding="utf-8"))
SENTENCE = (
    "program cil_from_container: load program: invalid argument: program of this type cannot use "
    "helper bpf_set_retval#187 (10 line(s) omitted)"
)
FIRST_REFUSAL = 54
"""Seconds from the kernel's start to the first refusal, as measured with Cilium."""


class Replay:
    """A boot whose agent stays up, and logs the same lines again and again."""

    def __init__(self, root: Path, agent: str, lines: Sequence[str], *, every: int) -> None:
        self.uptime = 10.0
        self._files = nodes.Node(root)
        self._agent, self._lines, self._every = agent, lines, every
        self._host = Host(
            root=root,
            run=lambda *_, **__: "",
            sleep=self._sleep,
            monotonic=lambda: self.uptime,
            now=lambda: self._time(self.uptime),
        )
        self._files.write("/proc/sys/kernel/random/boot_id", "b1\n")
        cgroup = nodes.slice_of(nodes.CILIUM, nodes.identity("a"))
        self._files.process(5, agent, cgroup, age=nodes.UPTIME - self.uptime)
        self._sleep(0)

    def judge(self, healthy: Node, starting: Node, refused: Node) -> Verdict:
        """Return the verdict on a network that is `starting` until the first refusal."""
        # Only a silent gateway would be asked, through this machine's own links.
        assert all(gateway.answers for gateway in empty_if_unknown(healthy.network.gateways))
        records.save(self._host, BASELINES, (item(healthy),))

        def look(host: Host) -> NodeSample:
            node = starting if self.uptime < FIRST_REFUSAL else refused
            others = [one for one in empty_if_unknown(node.cni.agents) if one.name != self._agent]
            agents = (*empty_if_unknown(read_agents(host)), *others)
            return NodeSample(
                network=node.network, cni=replace(node.cni, agents=agents), modules=()
            )

        return verify_with_load_test(self._host, Config(), lambda _: None, look)[0].verdict

    def _sleep(self, seconds: float) -> None:
        self.uptime += seconds
        self._files.write("/proc/uptime", f"{self.uptime} 1.0\n")
        log = "".join(
            f"{self._time(at).isoformat()} stderr F {line}\n"
            for at in range(FIRST_REFUSAL, int(self.uptime) + 1, self._every)
            for line in self._lines
        )
        pod = f"kube-system_{self._agent}-1_{nodes.CILIUM}"
        self._files.log(pod, self._agent, 0, log, at=nodes.BEGAN + self.uptime)

    @staticmethod
    def _time(uptime: float) -> datetime:
        return datetime.fromtimestamp(nodes.BEGAN + uptime, timezone.utc)


@pytest.mark.parametrize("endpoint", ["pod", "health_endpoint"])
def test_refused_cilium_program_gives_worse_verdict_after_settling_time(
    tmp_path: Path, endpoint: str
) -> None:
    healthy = as_recorded("cilium-1.17")
    boot = Replay(tmp_path, "cilium-agent", LOG[endpoint], every=2)
    starting, refused = (healthy.less("attachments", place) for place in ("*", "dev:lxc*"))
    verdict = boot.judge(healthy, starting, refused)
    assert (verdict.outcome, boot.uptime) == (Outcome.WORSE, 75)
    assert verdict.reasons[0] == f"the kernel refused cilium-agent: ⟦{SENTENCE}⟧"
    assert sum("bpf_set_retval" in reason for reason in verdict.reasons) == 1


def test_refused_kube_proxy_rules_give_worse_verdict_at_third_attempt(tmp_path: Path) -> None:
    node = as_recorded("bridge-kube-proxy-refused")
    lines = [line for agent in empty_if_unknown(node.cni.agents) for line in agent.refusals]
    boot = Replay(tmp_path, "kube-proxy", lines, every=30)
    verdict = boot.judge(node, node.less("links", "veth*").less("routes", "*cni0*"), node)
    assert (verdict.outcome, boot.uptime) == (Outcome.WORSE, 115)
    quote = "Extension statistic revision 0 not supported, missing kernel module?"
    assert verdict.reasons == (f"the kernel keeps refusing kube-proxy: ⟦{quote}⟧",)
