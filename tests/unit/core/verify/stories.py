"""Stories of one boot each: what a node promised, what it shows, and the expected verdict.

The tables of the incidents and of the false alarms are made of these; the mutation test runs them
all again with each wrong rule of comparison.
"""

from collections.abc import Iterator
from dataclasses import dataclass

from tests.unit.core.verify.nodes import Node
from trialboot.core.facts import ApiServer, Unknown
from trialboot.core.verify.checks import (
    check_basic_network_health,
    compare_with_contract,
    find_missing_network_modules,
)
from trialboot.core.verify.judging import Sample, VerdictTimeLimits, judge_samples
from trialboot.core.verify.learned.contract import (
    NO_AMENDMENTS,
    Amendments,
    Contract,
    cni_promise_if_agents_stable,
    current_cni_promise,
    learn_contract,
    renew_contract,
    with_non_network_promises,
)
from trialboot.core.verify.network.reach import (
    check_api_server,
    excuse_control_plane_outage,
    mark_if_cause_may_be_external,
)
from trialboot.core.verify.network.running import (
    check_cni_agents,
    check_processes_running,
    check_units_running,
    find_refusals_of_missing_programs,
)
from trialboot.core.verify.sample.cni import SPLAT
from trialboot.core.verify.sample.facts import Observation
from trialboot.core.verify.verdict import Check, Verdict
from trialboot.core.words import Outcome

PATIENCE = VerdictTimeLimits(minimum_settle=60, settle=30, deadline=600)
TIMES = (10, 40, 59, 60, 100, 130, 570, 590, 599, 600, 720, 750)
"""Seconds at which a sample is taken."""
SOUND, WORSE, UNSURE = Outcome.SOUND, Outcome.WORSE, Outcome.UNSURE
USUAL = {SOUND: 60, WORSE: 600, UNSURE: 600}
"""When a boot that shows the same all along is judged."""


@dataclass(frozen=True, kw_only=True)
class Story:
    """One boot and its expected verdict, with every word of the reasons and of the notes."""

    learned: Node | None
    """The healthy node; None for a first boot."""
    shows: tuple[Node, ...]
    """The node at each of TIMES; the last one stays."""
    outcome: Outcome
    at: int = 0
    """When the verdict comes; 0 for the usual time of its outcome."""
    reasons: tuple[str, ...] = ()
    notes: tuple[str, ...] = ()
    missing: tuple[str, ...] = ()
    """Modules that are listed as missing."""
    splats: tuple[str, ...] = ()
    amendments: Amendments = NO_AMENDMENTS
    on_trial: bool = True
    earlier: Node | None = None
    """A healthy node from which something was learned before `learned` renewed it."""
    api: ApiServer | None = None
    """What is known of the API server in this boot; None where nobody asks it."""
    answered_before: bool = False
    elsewhere: bool = False
    """The verdict is worse, and says that the cause may lie outside this node."""


def same(learned: Node, *shows: Node, **more: object) -> Story:
    """Expect that this reboot is sound, without a word unless one is given."""
    return Story(learned=learned, shows=shows, outcome=SOUND, **more)  # type: ignore[arg-type]


def worse(learned: Node | None, shows: Node, *reasons: str, **more: object) -> Story:
    return Story(learned=learned, shows=(shows,), outcome=WORSE, reasons=reasons, **more)  # type: ignore[arg-type]


def unsure(learned: Node | None, shows: Node, *reasons: str, **more: object) -> Story:
    return Story(learned=learned, shows=(shows,), outcome=UNSURE, reasons=reasons, **more)  # type: ignore[arg-type]


@dataclass(frozen=True, kw_only=True)
class Told:
    """The verdict of a boot, and what is shown beside it."""

    outcome: Outcome | None
    at: int
    reasons: tuple[str, ...] = ()
    notes: tuple[str, ...] = ()
    missing: tuple[str, ...] = ()
    splats: tuple[str, ...] = ()
    elsewhere: bool = False


def expected(story: Story) -> Told:
    return Told(
        outcome=story.outcome,
        at=story.at or USUAL[story.outcome],
        reasons=story.reasons,
        notes=story.notes,
        missing=story.missing,
        splats=story.splats,
        elsewhere=story.elsewhere,
    )


def promise(node: Node) -> Contract:
    """Return the contract that is learned from a healthy node."""
    cni = cni_promise_if_agents_stable(node.cni)
    assert not isinstance(cni, Unknown), cni
    made = learn_contract(
        node.network,
        at="2026-01-01T00:00:00Z",
        boot="b0",
        kernel="6.1",
        cni=cni,
        modules=() if isinstance(node.modules, Unknown) else node.modules,
    )
    assert not isinstance(made, Unknown), made
    return with_non_network_promises(made, _observation(node), None)


def contract_of(story: Story) -> Contract | None:
    if story.learned is None:
        return None
    fresh = promise(story.learned)
    return (
        renew_contract(promise(story.earlier), fresh, story.amendments.pin)
        if story.earlier
        else fresh
    )


def checks_of(
    contract: Contract | None, node: Node, story: Story, young: frozenset[str]
) -> tuple[Check, ...]:
    """Return all checks of one sample."""
    running = (
        check_api_server(story.api, answered_before=story.answered_before),
        check_units_running(node.units, node.unit_refusals),
        check_processes_running(node.processes),
        *node.proof,
    )
    if contract is None:
        agents = check_cni_agents(current_cni_promise(node.cni), node.cni)
        return (check_basic_network_health(node.network), agents, *running)
    seen = _observation(node, young)
    compared, _ = compare_with_contract(contract, seen, story.amendments, on_trial=story.on_trial)
    return (*compared, *running)


def _observation(node: Node, young: frozenset[str] = frozenset()) -> Observation:
    return Observation(
        network=node.network,
        cni=node.cni,
        modules=node.modules,
        young=young,
        cluster=node.cluster,
        host=node.host,
    )


def _samples(story: Story, contract: Contract | None) -> Iterator[Sample]:
    before, known, shown = frozenset[str](), None, None
    checks: tuple[Check, ...] = ()
    for number, at in enumerate(TIMES):
        node = story.shows[min(number, len(story.shows) - 1)]
        names = frozenset(() if isinstance(node.links, Unknown) else (x.name for x in node.links))
        young = names - before if number else frozenset[str]()
        before |= names
        if node is not shown or young != known:
            checks = checks_of(contract, node, story, young)
        shown, known = node, young
        yield Sample(
            at=at, checks=checks, refusals=find_refusals_of_missing_programs(checks, node.cni)
        )


def told(story: Story) -> Told:
    """Judge the boot, sample by sample, until there is a verdict."""
    contract = contract_of(story)
    samples: list[Sample] = []
    for sample in _samples(story, contract):
        samples.append(sample)
        verdict = judge_samples(samples, PATIENCE)
        if verdict is not None:
            if contract:
                last = _observation(story.shows[-1])
                verdict = excuse_control_plane_outage(verdict, story.api, contract, last)
                verdict = mark_if_cause_may_be_external(verdict, story.api, contract, last)
            return _told(story, contract, verdict, int(sample.at))
    return Told(outcome=None, at=0)


def _told(story: Story, contract: Contract | None, verdict: Verdict, at: int) -> Told:
    last = story.shows[-1]
    reasons = verdict.reasons
    if verdict.outcome is SOUND:
        assert reasons == (f"all {len(verdict.checks)} checks passed",), reasons
        reasons = ()
    return Told(
        outcome=verdict.outcome,
        at=at,
        reasons=reasons,
        notes=tuple(note for check in verdict.checks for note in check.notes),
        missing=find_missing_network_modules(contract, last.modules) if contract else (),
        splats=tuple(line for line in last.kernel_log if SPLAT.search(line)),
        elsewhere=verdict.elsewhere,
    )
