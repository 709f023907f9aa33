"""Stories of one boot each: what a node promised, what it shows, and the expected verdict.

The tables of the incidents and of the false alarms are made of these; the mutation test runs them
all again with each wrong rule of comparison.
"""

from collections.abc import Iterator
from dataclasses import dataclass

from tests.unit.core.checks.nodes import Node
from trialboot.core.baseline.baseline import (
    NO_AMENDMENTS,
    Baseline,
    BaselineAmendments,
    identify_cni_if_agents_stable,
    identify_running_cni,
    learn_baseline,
    renew_baseline,
    with_non_network_items,
)
from trialboot.core.basic_host_facts import ApiServerContact, Unknown
from trialboot.core.checks.compare_with_baseline import (
    check_basic_network_health,
    compare_with_baseline,
    find_missing_network_modules,
)
from trialboot.core.checks.network.gateway_and_api_server import (
    check_api_server,
    excuse_control_plane_outage,
    mark_if_cause_may_be_external,
)
from trialboot.core.checks.network.running_agents import (
    check_cni_agents,
    check_processes_running,
    check_units_running,
    find_refusals_of_missing_programs,
)
from trialboot.core.checks.verdict_from_samples import (
    SampledChecks,
    VerdictTimeLimits,
    judge_samples,
)
from trialboot.core.sample.cni_profiles import SPLAT
from trialboot.core.sample.network_facts import NodeSample
from trialboot.core.status_enums import Outcome
from trialboot.core.verdict import Check, Verdict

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
    amendments: BaselineAmendments = NO_AMENDMENTS
    on_trial: bool = True
    earlier: Node | None = None
    """A healthy node from which something was learned before `learned` renewed it."""
    api: ApiServerContact | None = None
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


def learned_from(node: Node) -> Baseline:
    """Return the baseline that is learned from a healthy node."""
    cni = identify_cni_if_agents_stable(node.cni)
    assert not isinstance(cni, Unknown), cni
    made = learn_baseline(
        node.network,
        at="2026-01-01T00:00:00Z",
        boot="b0",
        kernel="6.1",
        cni=cni,
        modules=() if isinstance(node.modules, Unknown) else node.modules,
    )
    assert not isinstance(made, Unknown), made
    return with_non_network_items(made, _observation(node), None)


def baseline_of(story: Story) -> Baseline | None:
    if story.learned is None:
        return None
    fresh = learned_from(story.learned)
    return (
        renew_baseline(learned_from(story.earlier), fresh, story.amendments.pin)
        if story.earlier
        else fresh
    )


def checks_of(
    baseline: Baseline | None, node: Node, story: Story, young: frozenset[str]
) -> tuple[Check, ...]:
    """Return all checks of one sample."""
    running = (
        check_api_server(story.api, answered_before=story.answered_before),
        check_units_running(node.units, node.unit_refusals),
        check_processes_running(node.processes),
        *node.proof,
    )
    if baseline is None:
        agents = check_cni_agents(identify_running_cni(node.cni), node.cni)
        return (check_basic_network_health(node.network), agents, *running)
    seen = _observation(node, young)
    compared, _ = compare_with_baseline(baseline, seen, story.amendments, on_trial=story.on_trial)
    return (*compared, *running)


def _observation(node: Node, young: frozenset[str] = frozenset()) -> NodeSample:
    return NodeSample(
        network=node.network,
        cni=node.cni,
        modules=node.modules,
        young=young,
        cluster=node.cluster,
        host=node.host,
    )


def _samples(story: Story, baseline: Baseline | None) -> Iterator[SampledChecks]:
    before, known, shown = frozenset[str](), None, None
    checks: tuple[Check, ...] = ()
    for number, at in enumerate(TIMES):
        node = story.shows[min(number, len(story.shows) - 1)]
        names = frozenset(() if isinstance(node.links, Unknown) else (x.name for x in node.links))
        young = names - before if number else frozenset[str]()
        before |= names
        if node is not shown or young != known:
            checks = checks_of(baseline, node, story, young)
        shown, known = node, young
        yield SampledChecks(
            at=at, checks=checks, refusals=find_refusals_of_missing_programs(checks, node.cni)
        )


def told(story: Story) -> Told:
    """Judge the boot, sample by sample, until there is a verdict."""
    baseline = baseline_of(story)
    samples: list[SampledChecks] = []
    for sample in _samples(story, baseline):
        samples.append(sample)
        verdict = judge_samples(samples, PATIENCE)
        if verdict is not None:
            if baseline:
                last = _observation(story.shows[-1])
                verdict = excuse_control_plane_outage(verdict, story.api, baseline, last)
                verdict = mark_if_cause_may_be_external(verdict, story.api, baseline, last)
            return _told(story, baseline, verdict, int(sample.at))
    return Told(outcome=None, at=0)


def _told(story: Story, baseline: Baseline | None, verdict: Verdict, at: int) -> Told:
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
        missing=find_missing_network_modules(baseline, last.modules) if baseline else (),
        splats=tuple(line for line in last.kernel_log if SPLAT.search(line)),
        elsewhere=verdict.elsewhere,
    )
