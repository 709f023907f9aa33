"""Services, processes and the CNI's agents: what is not up fails, what was refused is proven."""

from dataclasses import replace

import pytest

from trialboot.core.baseline.baseline import BaselineCni, identify_running_cni
from trialboot.core.basic_host_facts import Unknown, empty_if_unknown
from trialboot.core.checks.network.running_agents import (
    check_agents_without_baseline,
    check_cni_agents,
    check_processes_running,
    check_units_running,
    find_refusals_of_missing_programs,
    find_unreported_refusals,
    is_unit_unhealthy,
)
from trialboot.core.sample.cni_profiles import DECISIVE, REFUSAL
from trialboot.core.sample.kernel_refusals import find_repeated_kernel_refusals
from trialboot.core.sample.network_facts import (
    Cni,
    CniAgent,
    CniConfiguration,
    ProcessCount,
    Unit,
    UnitState,
)
from trialboot.core.verdict import Check, CheckAnswer

# --- services ---------------------------------------------------------------------------------

LINE = 'level=fatal msg="BPF program is too large. Processed 1000001 insn"'


def unit(state: UnitState = UnitState.ACTIVE, restarts: int = 0) -> Unit:
    return Unit(name="kubelet.service", state=state, restarts=restarts)


def ill(state: UnitState, often: str = "") -> str:
    return f"kubelet.service is {state}{often and f', restarted {often} in this boot'}"


REFUSED = f"the kernel refused a program: {LINE}"
MARK = "Extension MARK revision 0 not supported"
ACTIVATING, FAILED = UnitState.ACTIVATING, UnitState.FAILED
Found = tuple[CheckAnswer, tuple[str, ...], bool]
"""Answer, reasons, proof."""
UNITS: dict[str, tuple[tuple[Unit, ...] | Unknown, tuple[str, ...], Found]] = {
    "services that run": ((unit(), unit(restarts=2)), (), (CheckAnswer.PASS, (), False)),
    "not up": (
        (unit(), unit(ACTIVATING, 0)),
        (),
        (CheckAnswer.FAIL, (ill(ACTIVATING),), False),
    ),
    "not up again and again": (
        (unit(FAILED, 9),),
        (),
        (CheckAnswer.FAIL, (ill(FAILED, "9 times"),), False),
    ),
    "refused, two restarts, not up": (
        (unit(FAILED, 2),),
        (LINE,),
        (CheckAnswer.FAIL, (ill(FAILED, "2 times"),), False),
    ),
    "refused, three restarts, up": ((unit(restarts=3),), (LINE,), (CheckAnswer.PASS, (), False)),
    "refused, three restarts, not up, in words that prove nothing": (
        (unit(FAILED, 3),),
        ("failed to probe",),
        (
            CheckAnswer.FAIL,
            ("the kernel refused a program: failed to probe", ill(FAILED, "3 times")),
            False,
        ),
    ),
    "refused, three restarts, not up": (
        (unit(), unit(FAILED, 3)),
        (LINE,),
        (CheckAnswer.FAIL, (REFUSED, ill(FAILED, "3 times")), True),
    ),
    "cannot be asked": (
        Unknown("no bus"),
        (LINE,),
        (CheckAnswer.NO_VERDICT, ("services: no bus",), False),
    ),
}


@pytest.mark.parametrize(("units", "refusals", "found"), UNITS.values(), ids=UNITS)
def test_inactive_service_fails_conclusively_only_if_kernel_refused_a_program(
    units: tuple[Unit, ...] | Unknown, refusals: tuple[str, ...], found: Found
) -> None:
    check = check_units_running(units, refusals)
    assert (check.name, check.notes) == ("units", ())
    assert (check.answer, check.reasons, check.conclusive) == found


def test_unit_and_process_checks_are_idle_when_not_configured() -> None:
    assert check_units_running((), ()).idle == "«verify.units» names no service"
    assert check_processes_running(()).idle == "«verify.processes» names none"
    one = Unit(name="a.service", state=UnitState.ACTIVE, restarts=0)
    assert (
        check_units_running((one,), ()).idle,
        check_processes_running((ProcessCount(name="a", count=1),)).idle,
    ) == (
        "",
        "",
    )


def test_service_is_healthy_only_if_active_without_restarts() -> None:
    for state in UnitState:
        for restarts in (0, 1, 9):
            well = state is UnitState.ACTIVE and restarts == 0
            assert is_unit_unhealthy(unit(state, restarts)) == (not well)


@pytest.mark.parametrize(
    ("line", "decisive"),
    [
        (LINE, True),
        ("Verifier error: load program: argument list too long", True),
        ("program cil_from_netdev: load program: invalid argument", True),
        ("prog 'calico_sendmsg_v46': BPF program load failed: Invalid argument", True),
        ('iptables: unknown option "--set-mark"', True),
        ("Extension MARK revision 0 not supported, missing kernel module?", True),
        ("bpf_set_retval#187: R1 is not a scalar", True),
        ("program cil_from_netdev: load program: cannot allocate memory", False),
        ("Verifier error: program cil_to_host: load program: cannot allocate memory", False),
        (r'output="ip6tables-restore: unknown option \"--set-mark\""', True),
        ("Warning: Extension statistic revision 0 not supported, missing kernel module?", True),
        ("Couldn't load match `comment':No such file or directory", True),
        ("Error: Could not process rule: Operation not supported", True),
        ("ipset v7.11: Kernel and userspace incompatible: settype hash:ip", True),
        ("Kernel error received: set type not supported", True),
        ("load program: permission denied", False),
        ("failed to probe socket filter", False),
        ("Argument list too long", False),
        ("missing kernel module: xt_mark", False),
        ("bpf_set_retval is not supported", False),
    ],
)
def test_log_line_about_kernel_refusal_is_recognized_and_rated_decisive_or_not(
    line: str, *, decisive: bool
) -> None:
    assert REFUSAL.search(line)
    assert bool(DECISIVE.search(line)) is decisive


@pytest.mark.parametrize("line", ["", "level=info msg=ready", "context deadline exceeded"])
def test_ordinary_log_lines_do_not_match_refusal_pattern(line: str) -> None:
    assert not REFUSAL.search(line)


# --- programs that are missing because the kernel refused them -----------------------------------

FROM_POD = "program cil_from_container: load program: invalid argument"
TAIL_CALL = "program tail_nodeport_rev_dnat: load program: invalid argument"
BARE_PODS = ("pods: lxc*|skb|ingress|cil_from_container",)
NO_SENDMSG = ("role: cgroup:root|cgroup|udp4_sendmsg|calico_sendmsg_",)
V46 = "libbpf: prog 'calico_sendmsg_v46': BPF program load failed: Invalid argument"
MISSING: dict[str, tuple[str, str, tuple[str, ...], str, bool]] = {
    "the program that is missing": ("cilium-agent", FROM_POD, BARE_PODS, "pods", True),
    "one that it calls": ("cilium-agent", TAIL_CALL, BARE_PODS, "pods", True),
    "no name at all": ("cilium-agent", LINE, BARE_PODS, "roles", True),
    "one of two, in other words": (
        "cilium-agent", "Verifier error in cil_from_container",
        (*BARE_PODS, "role: dev:eth0|skb|ingress|cil_from_netdev"), "roles", True
    ),
    "the kernel has cut its name": ("calico-node", V46, NO_SENDMSG, "roles", True),
    "another one, which was taken later": (
        "cilium-agent", FROM_POD, ("role: dev:eth0|skb|ingress|cil_from_netdev",), "roles", False
    ),
    "the program that is missing, of a CNI that nobody knows": (
        "cilium-agent", "program tcni_from_nic: load program: invalid argument",
        ("role: dev:eth0|skb|ingress|tcni_from_nic",), "roles", True
    ),
    "another one of such a CNI": (
        "cilium-agent", "program tcni_to_nic: load program: invalid argument",
        ("role: dev:eth0|skb|ingress|tcni_from_nic",), "roles", False
    ),
    "words that prove nothing": ("cilium-agent", "failed to probe", BARE_PODS, "pods", False),
    "a refused rule": ("cilium-agent", MARK, BARE_PODS, "pods", False),
    "the program of another CNI": ("calico-node", LINE, BARE_PODS, "pods", False),
    "no program is missing": ("cilium-agent", LINE, ("link: eth0",), "links", False),
    "nothing is missing": ("cilium-agent", LINE, (), "roles", False),
}  # fmt: skip


@pytest.mark.parametrize("name", MISSING)
def test_kernel_refusal_is_cited_only_if_it_explains_missing_programs(name: str) -> None:
    agent, line, broken, check, explains = MISSING[name]
    cni = Cni(
        configuration=None, agents=tuple(replace(a, refusals=(line,)) for a in running(agent))
    )
    found = find_refusals_of_missing_programs(
        (Check(name=check, answer=CheckAnswer.FAIL, broken=broken),), cni
    )
    assert found == ((f"the kernel refused {agent}: ⟦{line}⟧",) if explains else ())


# --- an agent that stays up, and is refused ------------------------------------------------------

QUOTE = f"{MARK}, missing kernel module?"
CALICO_HERE = CniConfiguration(path="10.conflist", plugins=("calico",), digest="")
CLEAN = BaselineCni(
    plugins=("calico",), agents=("calico-node",), images=(("calico-node", "a@1"),), refusals=()
)
USUAL = replace(CLEAN, refusals=(("calico-node", MARK),))


def refused(*ago: float, image: str = "a@1", age: float = 500.0, restarts: int = 0) -> Cni:
    """Return a CNI whose agent has logged a refusal so many seconds ago."""
    streaks = find_repeated_kernel_refusals((seconds, QUOTE) for seconds in ago)
    agent = CniAgent(
        name="calico-node", age=age, restarts=restarts, image=image, refusals=(QUOTE,),
        streaks=streaks,
    )  # fmt: skip
    return Cni(configuration=CALICO_HERE, agents=(agent,))


KEEPS = Check(
    name="agents", answer=CheckAnswer.FAIL, broken=("agent: calico-node",), conclusive=True,
    reasons=(f"the kernel keeps refusing calico-node: ⟦{QUOTE}⟧",), may_recover=True,
    refusals=(f"the kernel keeps refusing calico-node: ⟦{QUOTE}⟧",),
)  # fmt: skip
JUST = Check(
    name="agents", answer=CheckAnswer.NO_VERDICT, may_recover=True,
    reasons=(f"the kernel has just refused calico-node: ⟦{QUOTE}⟧",),
)  # fmt: skip
ONCE = Check(name="agents", answer=CheckAnswer.PASS, notes=(f"calico-node once said: ⟦{QUOTE}⟧",))
STAYS_UP: dict[str, tuple[BaselineCni, Cni, Check]] = {
    "it goes on": (CLEAN, refused(0, 30, 55), KEEPS),
    "it has not lasted yet": (CLEAN, refused(0, 30, 54), JUST),
    "once, and a retry may still come": (CLEAN, refused(60), JUST),
    "once, and no more": (CLEAN, refused(61), ONCE),
    "for long, and then it recovered": (CLEAN, refused(61, 100, 150), ONCE),
    "twice, far apart": (CLEAN, refused(1, 400), JUST),
    "the last sound boot logged it too": (USUAL, refused(0, 60), ONCE),
    "that boot logged another": (
        replace(CLEAN, refusals=(("calico-node", "Verifier error"),)), refused(0, 60), KEEPS
    ),
    "another agent logged it": (
        replace(CLEAN, refusals=(("kube-proxy", MARK),)), refused(0, 60), KEEPS
    ),
    "the contract is too old to know": (replace(CLEAN, refusals=None), refused(0, 60), ONCE),
    "a new image": (CLEAN, refused(0, 60, image="a@2"), ONCE),
    "the same image from a mirror": (CLEAN, refused(0, 60, image="b@1"), KEEPS),
    "its image is not known": (CLEAN, refused(0, 60, image=""), KEEPS),
    "its image was not known": (
        replace(CLEAN, images=(("kube-proxy", "k@3"),)), refused(0, 60), KEEPS
    ),
    "another CNI is configured": (replace(CLEAN, plugins=("flannel",)), refused(0, 60), ONCE),
    "learned from the same log": (identify_running_cni(refused(0, 60)), refused(0, 60), ONCE),
}  # fmt: skip


@pytest.mark.parametrize("name", STAYS_UP)
def test_new_kernel_refusal_fails_agent_check_only_while_it_repeats(name: str) -> None:
    learned_from, cni, check = STAYS_UP[name]
    assert check_cni_agents(learned_from, cni) == replace(
        check, is_proof=check.conclusive, stops_work=check.broken
    )


def test_crash_loop_is_not_conclusive_if_same_refusal_is_usual_on_sound_boots() -> None:
    looping = refused(0, age=5.0, restarts=3)
    new, usual = check_cni_agents(CLEAN, looping), check_cni_agents(USUAL, looping)
    assert (new.answer, new.conclusive) == (CheckAnswer.FAIL, True)
    assert (usual.answer, usual.conclusive) == (CheckAnswer.FAIL, False)
    assert check_cni_agents(replace(CLEAN, refusals=None), looping) == new


# --- a trial before which nothing was learned ----------------------------------------------------

CILIUM_HERE = CniConfiguration(path="05.conflist", plugins=("cilium-cni", "portmap"), digest="")
FLANNEL_HERE = replace(CILIUM_HERE, plugins=("flannel", "portmap"))


def running(*names: str) -> tuple[CniAgent, ...]:
    return tuple(CniAgent(name=name, age=9.0, restarts=0, image="") for name in names)


FIRST: dict[str, tuple[Cni, str]] = {
    "only the kubelet": (Cni(configuration=CILIUM_HERE, agents=running("kubelet")), "cilium"),
    "nothing at all": (Cni(configuration=CILIUM_HERE, agents=()), "cilium"),
    "flannel alone": (Cni(configuration=FLANNEL_HERE, agents=()), "flannel"),
    "its agent": (Cni(configuration=CILIUM_HERE, agents=running("kubelet", "cilium-agent")), ""),
    "k3s, which holds it": (Cni(configuration=FLANNEL_HERE, agents=running("k3s-agent")), ""),
    "a CNI that is not known": (
        Cni(configuration=replace(CILIUM_HERE, plugins=("somebody's",)), agents=()),
        "",
    ),
    "a bridge made by hand, which has no agent": (
        Cni(
            configuration=replace(CILIUM_HERE, plugins=("bridge", "portmap")),
            agents=running("kubelet"),
        ),
        "",
    ),
    "no CNI": (Cni(configuration=None, agents=()), ""),
    "a configuration that cannot be read": (Cni(configuration=Unknown("?"), agents=()), ""),
    "agents that cannot be read": (Cni(configuration=CILIUM_HERE, agents=Unknown("EPERM")), ""),
}


@pytest.mark.parametrize("name", FIRST)
def test_agent_of_known_cni_is_awaited_when_no_baseline_exists(name: str) -> None:
    cni, missing = FIRST[name]
    why = f"no agent of {missing} runs yet, and nothing was learned before"
    found = check_agents_without_baseline(cni)
    assert found.reasons == ((why,) if missing else ())
    assert found.waits == bool(missing)
    assert found.answer is (CheckAnswer.NO_VERDICT if missing else CheckAnswer.PASS)
    assert bool(found.idle) == (not empty_if_unknown(cni.agents))


def test_logged_refusal_is_listed_once_unless_a_reason_already_quotes_it() -> None:
    proxy = CniAgent(name="kube-proxy", age=99.0, restarts=0, image="", refusals=("old", "quoted"))
    cni = Cni(configuration=None, agents=(proxy, proxy))
    assert find_unreported_refusals(cni, ("no DNS", "it said: quoted")) == (("kube-proxy", "old"),)
