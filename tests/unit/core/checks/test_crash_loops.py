"""When an agent that keeps exiting ends a trial, and which of its lines is quoted."""

from dataclasses import replace

import pytest

from tests.unit.core.checks.cluster_views import pod, view
from tests.unit.core.checks.nodes import FLANNEL, agent, cni
from trialboot.core.baseline.baseline import BaselineCni
from trialboot.core.basic_host_facts import ApiServerContact, Unknown
from trialboot.core.checks.network.crash_loops import (
    StartingAgent,
    mark_crash_loops,
    track_starting_agents,
    with_termination_messages,
)
from trialboot.core.checks.network.running_agents import check_cni_agents
from trialboot.core.sample.cluster_view import ClusterView, PodContainer
from trialboot.core.sample.exit_errors_in_logs import find_exit_error
from trialboot.core.sample.network_facts import NodeSample
from trialboot.core.verdict import CheckAnswer

ITEM = BaselineCni(agents=("flanneld",))
UP, DOWN = view(), Unknown("no answer")
WAITS, INCONCLUSIVE, CONCLUSIVE = (False, False), (True, False), (True, True)


def sample(restarts: int, api: ClusterView | Unknown | None = UP, age: float = 0) -> NodeSample:
    now = cni("flannel", agent("flanneld", age=age, restarts=restarts))
    return NodeSample(network=FLANNEL.network, cni=now, modules=(), cluster=api)


RUNS = {
    "it keeps exiting": ({30: sample(0), 150: sample(3)}, CONCLUSIVE),
    "not for long": ({30: sample(0), 149: sample(9)}, WAITS),
    "not often": ({30: sample(0), 150: sample(2)}, WAITS),
    "this run may last": ({30: sample(0), 150: sample(4, age=1)}, WAITS),
    "it was up in between": ({30: sample(3), 160: sample(3, age=120), 170: sample(3)}, WAITS),
    "the API server is down": ({30: sample(0), 150: sample(4, DOWN)}, WAITS),
    "one run since an outage": ({30: sample(3, DOWN), 150: sample(4)}, WAITS),
    "two runs since an outage": ({30: sample(3, DOWN), 150: sample(5)}, CONCLUSIVE),
    "the API server is not asked": ({30: sample(0, None), 150: sample(3, None)}, INCONCLUSIVE),
}


@pytest.mark.parametrize(("samples", "result"), RUNS.values(), ids=RUNS)
def test_only_a_lasting_loop_outside_an_outage_ends_a_trial(
    samples: dict[int, NodeSample], result: tuple[bool, bool]
) -> None:
    starting: tuple[StartingAgent, ...] = ()
    for at, seen in samples.items():
        starting = track_starting_agents(starting, seen, None, at)
        (check,) = mark_crash_loops([check_cni_agents(ITEM, seen.cni)], starting, seen, at)
    assert (check.conclusive, check.is_proof) == result


@pytest.mark.parametrize(("proxies", "excused"), [(0, 3), (1, 0)])
def test_late_kube_proxy_is_an_outage(proxies: int, excused: int) -> None:
    agents = (agent("flanneld", age=0, restarts=3), *[agent("kube-proxy")] * proxies)
    seen = replace(sample(3), cni=cni("flannel", *agents))
    (flannel,) = track_starting_agents((), seen, None, 30, ("flanneld", "kube-proxy"))
    assert flannel.restarts_in_outage == excused


def test_server_that_has_never_answered_is_an_outage() -> None:
    silent = ApiServerContact(address="https://api.invalid", answered=False)
    assert track_starting_agents((), sample(3, None), silent, 30)[0].restarts_in_outage == 3


@pytest.mark.parametrize(
    ("refusal", "cause"),
    [
        ("failed to probe", "flanneld keeps exiting: ⟦no VXLAN⟧"),
        ("Verifier error", "the kernel refused flanneld: ⟦Verifier error⟧"),
    ],
)
def test_own_error_leads_unless_a_refusal_is_decisive(refusal: str, cause: str) -> None:
    down = agent("flanneld", age=0, restarts=3, error="no VXLAN", refusals=(refusal,))
    assert check_cni_agents(ITEM, cni("flannel", down)).reasons[0] == cause


def test_agent_that_was_never_restarted_is_not_said_to_keep_exiting() -> None:
    down = agent("flanneld", age=0, restarts=0, error="no VXLAN")
    check = check_cni_agents(ITEM, cni("flannel", down))
    assert check.reasons == ("flanneld does not run, it did before",)


def test_error_of_an_earlier_run_does_not_fail_an_agent_that_stays_up() -> None:
    up = agent("flanneld", age=600, restarts=3, error="no VXLAN")
    assert check_cni_agents(ITEM, cni("flannel", up)).answer is CheckAnswer.PASS


@pytest.mark.parametrize(("uid", "error"), [("uid-a", "no VXLAN"), ("uid-b", "")])
def test_termination_message_of_its_own_pod_replaces_a_missing_log(uid: str, error: str) -> None:
    ended = PodContainer(name="kube-flannel", last_end="Error", message="no VXLAN")
    before = cni("flannel", agent("flanneld", pod=uid))
    after = with_termination_messages(before, view(replace(pod("a"), containers=(ended,))))
    assert after == cni("flannel", agent("flanneld", pod=uid, error=error))
    assert with_termination_messages(before, DOWN) == before


@pytest.mark.parametrize(
    "log",
    [
        "level=error msg=noise\nthe end\n",
        "level=fatal msg=the end\nexit status 1",
        "level=error msg=the end\nlevel=info msg=Stopping",
        "E0101 12:00:00.1   1 main.go:1] the end\nI0101 12:00:00.2   1 main.go:2] Stopping",
        "12:00 [ERROR][9] the end\n12:00 [WARNING][9] Terminating",
        '{"level":"FATAL","msg":"the end"}\n{"level":"error","msg":"noise"}',
        '{"time":"12:00","level":"error","message":"the end"}\n{"level":"info","msg":"Stopping"}',
        '{"ts":1.5,"caller":"a.go:1","msg":"the end"}\n{"ts":2.5,"msg":"Stopping","v":0}',
    ],
)
def test_line_that_ended_a_container_is_found(log: str) -> None:
    assert find_exit_error(log.split("\n"), has_ended=True).strip('"') == "the end"


FOLDERS = (
    "runDirectory=/var/run/cilium libDirectory=/var/lib/cilium "
    "BPFDirectory=/var/lib/cilium/bpf StateDirectory=/var/run/cilium/state"
)
PROBE = (
    'error="detect support for FnSetRetval for program type CGroupSock: load program: invalid '
    'argument: 0: (85) call bpf_set_retval#187: R1 is not a scalar (2 line(s) omitted)"'
)
QUOTES = {
    "Cilium 1.20 on Linux 7.2": (
        f'level=fatal msg="failed to probe helper" {FOLDERS} {PROBE} progType=CGroupSock',
        f'"failed to probe helper" {PROBE}',
    ),
    "all fields fit": (
        'level=fatal msg="a b=c" d=e err="f g=h" i=j',
        '"a b=c" err="f g=h" d=e i=j',
    ),
    "an error without quotes": (
        "[PANIC][9] no maps a=b error=bad size=3",
        "no maps error=bad size=3 a=b",
    ),
    "JSON": (
        '{"time":"1","level":"fatal","msg":"no \\"x\\"","dev":"eth0","n":3,"error":"a, b"}',
        '"no \\"x\\"" error="a, b" dev="eth0" n=3',
    ),
    "JSON that the runtime has split": (
        '{"level":"fatal","msg":"a","error":"b c',
        '"a" error="b c',
    ),
    "JSON without a message": ('{"a":1}', '{"a":1}'),
    "a random token": ("Error: bad line k3x9qm.z8w3v5t6r1p7n2j4", "bad line ***"),
}


@pytest.mark.parametrize(("line", "quote"), QUOTES.values(), ids=QUOTES)
def test_error_is_quoted_before_other_fields(line: str, quote: str) -> None:
    assert find_exit_error([line], has_ended=True) == quote


def test_long_error_keeps_its_root_cause() -> None:
    line = f'level=fatal msg="start" error="{"while loading: " * 40}no such device" {FOLDERS}'
    quote = find_exit_error([line], has_ended=True)
    assert quote.startswith('"start" error="while loading')
    assert quote.endswith('no such device"')
    assert len(quote) <= 300


@pytest.mark.parametrize(
    ("more", "reason"),
    [
        ({}, "flanneld does not stay up, restarted 3 times in this boot"),
        (
            {"unit": "a.service"},
            "flanneld in a.service exits again and again, restarted 3 times in this boot",
        ),
    ],
)
def test_restarts_inside_are_not_reported_as_those_of_the_container_or_service(
    more: dict[str, str], reason: str
) -> None:
    young = agent("flanneld", age=20, restarts=3, is_restarted_inside=True, **more)
    old_pod = agent("flanneld", age=0)
    assert check_cni_agents(ITEM, cni("flannel", young, old_pod)).reasons == (reason,)
