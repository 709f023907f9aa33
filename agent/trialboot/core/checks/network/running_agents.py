"""Checks that the network's services and processes, and the CNI's own agents, are running."""

import re
from collections.abc import Collection, Iterable, Sequence
from dataclasses import replace
from typing import Final

from trialboot.core.baseline.baseline import BaselineCni
from trialboot.core.baseline.line_patterns import line_matches_any_pattern
from trialboot.core.basic_host_facts import Unknown, empty_if_unknown
from trialboot.core.check_table import CheckName
from trialboot.core.sample.cni_profiles import (
    DECISIVE,
    HOLDERS,
    KERNEL_KEEPS,
    KUBELETS,
    PROFILES,
    PROGRAM_REFUSED,
    PROGRAMS,
    bpf_program_owner,
    detect_cni_profiles,
    is_same_image,
)
from trialboot.core.sample.kernel_refusals import (
    LASTING_SECONDS,
    QUIET_SECONDS,
    RepeatedKernelRefusal,
    select_refusal_quotes,
    strip_refusal_details,
)
from trialboot.core.sample.network_facts import (
    Cni,
    CniAgent,
    CniConfiguration,
    ProcessCount,
    Unit,
    UnitState,
)
from trialboot.core.text.pod_quotes import quote_for_root
from trialboot.core.verdict import BrokenItemFinding, Check, CheckAnswer, make_check

_REFUSED: Final = re.compile(r"\bprog(?:ram)? '?(\w+)'?: ")
"""The program that a refusal names, as Cilium's loader and libbpf write it."""
_REPLACED: Final = "another CNI is configured now"
_REMOVED: Final = "it has no pod on this node any more"
RESTARTS_THAT_PROVE: Final = 3
STEADY_SECONDS: Final = 30.0
"""How long each agent must have run. One that crashes early leaves an intact network behind."""
LOOPING_SECONDS: Final = 120.0
"""An agent younger than this, with `RESTARTS_THAT_PROVE` restarts or more, is in a crash loop."""


def is_unit_unhealthy(unit: Unit) -> bool:
    """Return whether a service does not run, or was restarted."""
    return unit.state is not UnitState.ACTIVE or unit.restarts > 0


def check_units_running(units: tuple[Unit, ...] | Unknown, refusals: Sequence[str]) -> Check:
    """Check that the services that the network depends on are running.

    `refusals` are their log lines from this boot that match `REFUSAL`. A decisive one is
    conclusive if a service is down after many restarts. A service that is merely not up yet fails
    only at the deadline. Refusals of a running service do not matter.
    """
    if isinstance(units, Unknown):
        return make_check(CheckName.UNITS, undecided=[f"services: {units.why}"])
    down = [unit for unit in units if unit.state is not UnitState.ACTIVE]
    reasons = [
        f"{unit.name} is {unit.state}{_format_restart_count_suffix(unit.restarts)}"
        for unit in down
    ]
    looping = any(unit.restarts >= RESTARTS_THAT_PROVE for unit in down)
    quotes = tuple(f"the kernel refused a program: {line}" for line in refusals if looping)
    is_refused = looping and any(DECISIVE.search(line) for line in refusals)
    return Check(
        name=CheckName.UNITS,
        answer=CheckAnswer.FAIL if reasons else CheckAnswer.PASS,
        reasons=(*quotes, *reasons),
        refusals=quotes,
        conclusive=is_refused,
        is_proof=is_refused,
        idle="" if units else "«verify.units» names no service",
    )


def check_processes_running(processes: tuple[ProcessCount, ...] | Unknown) -> Check:
    """Check that the processes named by the operator run, such as a CNI's agent in its pod."""
    if isinstance(processes, Unknown):
        return make_check(CheckName.PROCESSES, undecided=[f"processes: {processes.why}"])
    missing = [f"no process {process.name} runs" for process in processes if not process.count]
    idle = "" if processes else "«verify.processes» names none"
    return make_check(
        CheckName.PROCESSES, [BrokenItemFinding(line, line) for line in missing], idle=idle
    )


def check_cni_agents(
    item: BaselineCni,
    cni: Cni,
    pin: tuple[str, ...] = (),
    *,
    removed: Collection[str] = (),
    blocked: Collection[str] = (),
) -> Check:
    """Check that the CNI's agents run and stay up, and that the kernel did not refuse them.

    A decisive refusal is conclusive if its agent was restarted repeatedly and does not stay up. An
    agent that is merely not up yet fails at the deadline, or by `crash_loops`. One that is up has
    to show that it stays up, if need be beyond the deadline.

    An agent may also stay up and retry for ever. So a decisive refusal that is new in this boot
    leaves the check undecided until it ends, and is conclusive once it has lasted.

    A `removed` agent is excused like any DaemonSet. A `blocked` one fails for an outside cause.
    """
    if isinstance(cni.agents, Unknown):
        undecided = [f"CNI agents: {cni.agents.why}"] if item.agents else []
        return make_check(
            CheckName.AGENTS, undecided=undecided, idle=_why_agent_check_idle(item.agents)
        )
    replaced = _is_other_cni_configured(item, cni)
    failed, refused, unsettled, notes, proven = [], [], [], [], False
    services = {one.name for one in cni.agents if one.unit}
    # A kubelet that exits explains why the other agents do not run.
    for name in sorted(item.agents, key=lambda name: name not in services):
        subject = f"agent: {name}"
        processes = [agent for agent in cni.agents if agent.name == name]
        trouble = _why_agent_unhealthy(name, processes, _highest_restart_count(processes))
        ongoing = [] if replaced else _new_ongoing_refusals(item, processes)
        reasons, is_proven = _judge_refusals(item, name, processes, trouble, ongoing)
        if reasons:
            proven = proven or is_proven
            refused += [BrokenItemFinding(subject, reason) for reason in reasons]
            failed += [BrokenItemFinding(subject, trouble)] if trouble else []
            continue
        trouble = trouble and (_quote_exit_error(processes) or trouble)
        recent = select_refusal_quotes(one.quote for one in ongoing)
        unsettled += [f"the kernel has just refused {name}: {quote_for_root(x)}" for x in recent]
        excuse = _REPLACED if replaced else _REMOVED if name in removed and not processes else ""
        if trouble and excuse and not line_matches_any_pattern(subject, pin):
            notes.append(f"{trouble} ({excuse})")
        elif trouble:
            failed.append(BrokenItemFinding(subject, trouble))
        elif max((agent.age for agent in processes), default=STEADY_SECONDS) < STEADY_SECONDS:
            unsettled.append(f"{name} has just started")
        notes += [
            f"{name} once said: {quote_for_root(line)}"
            for line in _refusal_quotes(processes)
            if line not in recent
        ]
    idle, failed = _why_agent_check_idle(item.agents), [*refused, *failed]
    check = make_check(CheckName.AGENTS, failed, notes, unsettled, conclusive=proven, idle=idle)
    check = replace(check, refusals=check.reasons[: len(refused)], is_proof=proven)
    return _mark_kinds_of_failures(check, cni.agents, blocked)


def _mark_kinds_of_failures(
    check: Check, agents: Sequence[CniAgent], blocked: Collection[str]
) -> Check:
    """Mark which failures may end by themselves, which are clear, and which stop the work."""
    present = {one.name for one in agents}
    # A node needs only one kubelet: a k3s agent may have become a server.
    spare = set(KUBELETS) - present if present.intersection(KUBELETS) else ()
    excused = {f"agent: {name}" for name in (*blocked, *spare)}
    up = {f"agent: {one.name}" for one in agents if one.age > 0}
    exiting = {f"agent: {one.name}" for one in agents if one.unit and one.age < STEADY_SECONDS}
    return replace(
        check,
        may_recover=check.answer is not CheckAnswer.PASS and up.issuperset(check.broken),
        clear=tuple(subject for subject in check.broken if subject in exiting),
        stops_work=tuple(subject for subject in check.broken if subject not in excused),
    )


def _quote_exit_error(processes: Sequence[CniAgent]) -> str:
    """Return a container's own error as a reason; or empty."""
    restarted = (one for one in processes if one.error and one.restarts and not one.unit)
    return next((f"{x.name} keeps exiting: {quote_for_root(x.error)}" for x in restarted), "")


def describe_refusal(agent: str, line: str) -> str:
    """Return the finding that an agent has logged a refusal by the kernel."""
    return f"the kernel refused {agent}: {quote_for_root(line)}"


def _highest_restart_count(processes: Sequence[CniAgent]) -> int:
    return max((agent.restarts or 0 for agent in processes), default=0)


def _refusal_quotes(processes: Sequence[CniAgent]) -> list[str]:
    return [line for agent in processes for line in agent.refusals]


def _judge_refusals(
    item: BaselineCni,
    name: str,
    processes: Sequence[CniAgent],
    trouble: str,
    ongoing: Sequence[RepeatedKernelRefusal],
) -> tuple[list[str], bool]:
    """Return the reasons why refusals make an agent fail, and whether they are conclusive."""
    quotes = _refusal_quotes(processes)
    if trouble and quotes and _highest_restart_count(processes) >= RESTARTS_THAT_PROVE:
        harmless = {"", *_baseline_refusal_kinds(item, name)}
        is_new = any(strip_refusal_details(line) not in harmless for line in quotes)
        if is_new or not _quote_exit_error(processes):
            return [describe_refusal(name, line) for line in quotes], is_new
    lasting = select_refusal_quotes(one.quote for one in ongoing if one.lasted >= LASTING_SECONDS)
    return [f"the kernel keeps refusing {name}: {quote_for_root(x)}" for x in lasting], True


def _baseline_refusal_kinds(item: BaselineCni, name: str) -> set[str]:
    """Return the kinds of refusal that an agent logged on the last sound boot, too."""
    return {kind for agent, kind in item.refusals or () if agent == name}


def _new_ongoing_refusals(
    item: BaselineCni, processes: Sequence[CniAgent]
) -> list[RepeatedKernelRefusal]:
    """Return the refusals that an agent still logs, and did not log on the last sound boot.

    Nothing is known of that boot's log if its baseline is too old, or the agent has a new image.
    """
    if item.refusals is None:
        return []
    return [
        streak
        for agent in processes
        for streak in agent.streaks
        if streak.ago <= QUIET_SECONDS
        and streak.kind not in _baseline_refusal_kinds(item, agent.name)
        and not _has_new_image(item, agent)
    ]


def _has_new_image(item: BaselineCni, agent: CniAgent) -> bool:
    """Return whether an agent's image is known to differ from those in the baseline."""
    before = [image for name, image in item.images if name == agent.name]
    return bool(before and agent.image) and not any(is_same_image(x, agent.image) for x in before)


def _why_agent_check_idle(agents: Sequence[object]) -> str:
    return "" if agents else "no agent of a CNI is known here"


def find_refusals_of_missing_programs(checks: Sequence[Check], cni: Cni) -> tuple[str, ...]:
    """Return the kernel's refusals, from the agents' logs, of CNI programs that are missing.

    An agent may stay up although its programs are refused. A line that names only programs that
    are attached is ignored, because the kernel accepted them later.
    """
    # A program's subject ends with its name; no other subject looks like a program's name.
    missing = {subject.rpartition("|")[2] for check in checks for subject in check.broken}
    return tuple(
        describe_refusal(agent.name, line)
        for agent in empty_if_unknown(cni.agents)
        for line in agent.refusals
        if PROGRAM_REFUSED.search(line)
        and (
            _refusal_names_any_program(line, missing)
            or _may_explain_missing_programs(line, _programs_owned_by_agent(agent.name, missing))
        )
    )


def find_unreported_refusals(cni: Cni, reasons: Sequence[str]) -> tuple[tuple[str, str], ...]:
    """Return each agent and refusal that no reason quotes. An ended one may still explain."""
    logged = (
        (agent.name, line)
        for agent in empty_if_unknown(cni.agents)
        for line in agent.refusals
        if not any(line in reason for reason in reasons)
    )
    return tuple(dict.fromkeys(logged))


def _programs_owned_by_agent(agent: str, programs: Iterable[str]) -> set[str]:
    own = {profile.name for profile in PROFILES if agent in profile.agents}
    return {program for program in programs if bpf_program_owner(program) in own}


def _refusal_names_any_program(line: str, missing: set[str]) -> bool:
    """Return whether a refusal names one of these programs, whichever CNI they belong to."""
    refused = {name[:KERNEL_KEEPS] for name in _REFUSED.findall(line)}
    return any(program[:KERNEL_KEEPS] in refused for program in missing)


def _may_explain_missing_programs(line: str, missing: set[str]) -> bool:
    """Return whether a refusal may be why these programs are missing.

    The kernel truncates names, whereas the log has them in full.
    """
    named = {program[:KERNEL_KEEPS] for program in PROGRAMS if program in line}
    return bool(missing) and (
        not named or any(program[:KERNEL_KEEPS] in named for program in missing)
    )


def check_agents_without_baseline(cni: Cni) -> Check:
    """Check that the CNI has started at all, on a trial without a baseline.

    A default route appears early, so the check also waits for an agent of the configured CNI, if
    that CNI is known.
    """
    configured, agents = cni.configuration, cni.agents
    idle = _why_agent_check_idle(empty_if_unknown(agents))
    if not isinstance(configured, CniConfiguration) or isinstance(agents, Unknown):
        return make_check(CheckName.AGENTS, idle=idle)
    names = {agent.name for agent in agents}
    missing = [
        f"no agent of {profile.name} runs yet, and nothing was learned before"
        for profile in detect_cni_profiles(configured.plugins)
        if profile.agents and not names & {*profile.agents, *HOLDERS}
    ]
    return make_check(CheckName.AGENTS, undecided=missing, waits=True, idle=idle)


def _format_restart_count_suffix(restarts: int, what: str = "") -> str:
    """Return how often something was restarted, as the end of a sentence; empty if never."""
    times = "once" if restarts == 1 else f"{restarts} times"
    return f", {what}restarted {times} in this boot" if restarts else ""


def _why_agent_unhealthy(name: str, processes: Sequence[CniAgent], restarts: int) -> str:
    """Return what is wrong with an agent that does not run or stay up; empty for a healthy one."""
    for one in processes:
        if one.unit:
            said = one.error and f": {quote_for_root(one.error)}"
            who = f"{name} in {one.unit}" if one.is_restarted_inside else one.unit
            return f"{who} exits again and again{_format_restart_count_suffix(restarts)}{said}"
    ages = [agent.age for agent in processes if agent.age > 0]
    is_inside = any(one.is_restarted_inside for one in processes)
    often = _format_restart_count_suffix(restarts, "" if is_inside else "its container was ")
    if not ages:
        return f"{name} does not run, it did before{often}"
    if restarts >= RESTARTS_THAT_PROVE and max(ages) < LOOPING_SECONDS:
        return f"{name} does not stay up{often}"
    return ""


def _is_other_cni_configured(item: BaselineCni, cni: Cni) -> bool:
    """Return whether another CNI is configured. The first plugin decides; the rest are chained."""
    now = cni.configuration
    return (
        isinstance(now, CniConfiguration)
        and bool(item.plugins)
        and now.plugins[:1] != item.plugins[:1]
    )
