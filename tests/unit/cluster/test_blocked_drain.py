"""The node worker names what blocks a drain, and never evicts or deletes a pod."""

from collections.abc import Iterator
from dataclasses import replace
from datetime import timedelta
from email.utils import format_datetime

import pytest

from tests.fakes.apiserver import ApiServer
from tests.fakes.folder import Clock, write
from tests.fakes.kube_answers import Refused, failure
from tests.fakes.kube_evictions import DisruptionBudget
from tests.unit.cluster.desired_states import PROVEN
from trialboot.cluster.api import ApiClient
from trialboot.cluster.blocked_drain import MAX_BLOCKERS, MAX_DRY_RUNS, find_drain_and_its_blockers
from trialboot.core.drain_blockers import DRAIN_PAUSE, Drain, DrainBlocker
from trialboot.core.errors import ClusterAwayError
from trialboot.core.timestamp import add_seconds
from trialboot.features.fleet.rules.parse_node_objects import parse_node
from trialboot.host.host import Host, utc_now
from trialboot.records import node_object_records
from trialboot.workers import node

SHORT = DisruptionBudget(app="web", needs=2, has=1)
WEB = DrainBlocker(
    namespace="default",
    pod="web-1",
    budget="keep-web",
    why="it needs 2 healthy pods and has 1 currently",
    is_ready=False,
    is_replaceable=True,
    is_among_broken=True,
)

pytestmark = pytest.mark.usefixtures("compared")


@pytest.fixture
def host(host: Host) -> Host:
    """The host, with a clock that stands still."""
    return replace(host, now=Clock().now)


@pytest.fixture(autouse=True)
def blocked(host: Host, server: ApiServer, request: pytest.FixtureRequest) -> Iterator[None]:
    """A node with a broken pod that its budget protects. Afterwards each pod is untouched."""
    request.getfixturevalue("compared")
    write(host.root, "/proc/sys/kernel/random/boot_id", f"{PROVEN.boot}\n")
    write(host.root, "/proc/uptime", "5000.00 0.00\n")
    node_object_records.save_desired_state(host, PROVEN)
    server.cluster.pods.add("web-1", "node-a")
    server.cluster.pods.set_budget("keep-web", SHORT)
    pass_minutes(server, 10)
    yield
    for sent in server.writes:
        assert "/pods" not in sent.path or sent.body["deleteOptions"] == {"dryRun": ["All"]}


def pass_minutes(server: ApiServer, minutes: int) -> None:
    """Let the server's answers come so long after all that the test does."""
    server.date = format_datetime(utc_now() + timedelta(minutes=minutes), usegmt=True)


def look(host: Host, before: Drain | None = None, **wants: bool) -> Drain | None:
    clock = Clock()
    patient = replace(host, sleep=clock.sleep, monotonic=clock.monotonic)
    with ApiClient(patient) as api:
        wants = {"wants_rollback": False, "has_update": False, **wants}
        return find_drain_and_its_blockers(
            host, api, api.get("/api/v1/nodes/node-a"), before, **wants
        )


def blockers_of_kureds_drain(host: Host, server: ApiServer) -> tuple[DrainBlocker, ...]:
    server.cordon_as("kured")
    return look(host).blockers


def test_budget_is_named_on_the_node_and_in_one_event_until_it_allows_the_eviction(host, server):
    server.cordon_as("kured")
    for _ in range(2):
        node.work(host)
    assert node_object_records.load_delivered_state(host).drain.blockers == (WEB,)
    assert parse_node(server.nodes["node-a"]).summary.blockers == (WEB,)
    (event,) = server.events
    assert (event["type"], event["reason"]) == ("Warning", "DrainBlocked")
    assert "budget keep-web protects default/web-1" in event["message"]
    assert "Run: kubectl -n default patch pdb keep-web " in event["message"]
    server.cluster.pods.set_budget("keep-web", replace(SHORT, always_allows=True))
    node.work(host)
    assert parse_node(server.nodes["node-a"]).summary.blockers == ()
    assert "deletionTimestamp" not in server.cluster.pods.found["web-1"]["metadata"]


def test_blockers_outlast_an_outage_but_not_a_reboot(host, server):
    server.cordon_as("kured")
    node.work(host)
    server.fail_next(503, path="eviction")
    node.work(host)
    assert node_object_records.load_delivered_state(host).drain.blockers == (WEB,)
    write(host.root, "/proc/sys/kernel/random/boot_id", "next\n")
    write(host.root, "/proc/uptime", "100.00 0.00\n")
    node_object_records.save_desired_state(host, replace(PROVEN, boot="next"))
    node.work(host)
    assert node_object_records.load_delivered_state(host).drain is None


def test_drain_counts_as_given_up_from_the_uncordon_until_its_blockers_are_gone(host, server):
    def is_given_up() -> bool:
        node.work(host)
        return node_object_records.was_drain_given_up(host)

    server.cordon_as("kured")
    assert not is_given_up()
    server.uncordon_as("kured")
    assert is_given_up()
    server.cluster.pods.set_budget("keep-web", replace(SHORT, has=2))
    assert not is_given_up()


def test_refusals_are_normal_early_in_a_drain(host, server):
    pass_minutes(server, 2)
    assert blockers_of_kureds_drain(host, server) == ()
    assert server.writes == []


def test_cordon_of_a_person_means_a_drain_only_before_a_rollback(host, server):
    assert look(host, wants_rollback=True) == Drain()
    server.cordon_as("kubectl-cordon")
    assert look(host, has_update=True) is None
    assert look(host, wants_rollback=True) == Drain(blockers=(WEB,))


def test_blockers_stay_known_after_kured_has_given_up_while_a_reboot_is_due(host, server):
    server.cluster.pods.add("web-2", "node-a")
    given_up = Drain(blockers=(WEB,), kured_at=host.timestamp())
    assert look(host, given_up) == given_up
    old = replace(given_up, kured_at=add_seconds(host.timestamp(), -DRAIN_PAUSE))
    assert (look(host, old, has_update=True), look(host, old)) == (old, None)
    server.cluster.pods.set_budget("keep-web", replace(SHORT, has=2))
    assert look(host, given_up) is None


def test_pods_that_a_drain_leaves_or_can_evict_are_no_blockers(host, server):
    pods = server.cluster.pods
    pods.add("web-agent", "node-a", owner="DaemonSet")
    pods.add("mail-1", "node-a")
    pods.report_ready("mail-1")
    assert blockers_of_kureds_drain(host, server) == (replace(WEB, is_among_broken=False),)


def test_healthy_last_replica_blocks_even_with_always_allow(host, server):
    server.cluster.pods.report_ready("web-1")
    server.cluster.pods.set_budget("keep-web", replace(SHORT, needs=1, always_allows=True))
    (found,) = blockers_of_kureds_drain(host, server)
    assert (found.budget, found.is_ready) == ("keep-web", True)


@pytest.mark.parametrize(
    ("shape", "is_replaceable"),
    [
        ({"owner": "StatefulSet"}, False),
        ({"volume": {"emptyDir": {}}}, False),
        ({"volume": {"persistentVolumeClaim": {"claimName": "data"}}}, True),
    ],
)
def test_pod_is_replaceable_only_if_it_loses_neither_data_nor_its_place(
    host, server, shape, is_replaceable
):
    server.cluster.pods.add("web-2", "node-a", **shape)
    assert blockers_of_kureds_drain(host, server)[1].is_replaceable is is_replaceable


def test_budget_without_a_status_is_named(host, server):
    server.cluster.pods.set_budget("keep-web", replace(SHORT, is_processed=False))
    (found,) = blockers_of_kureds_drain(host, server)
    assert (found.budget, found.why[:27]) == ("keep-web", "it is still being processed")


def test_two_budgets_for_one_pod_are_reported_in_the_words_of_the_server(host, server):
    server.cluster.pods.set_budget("another", SHORT)
    (found,) = blockers_of_kureds_drain(host, server)
    assert (found.budget, found.why[:26]) == ("", "This pod has more than one")


def test_pod_that_never_ends_is_a_blocker(host, server):
    server.cluster.pods.set_budget("keep-web", replace(SHORT, always_allows=True))
    server.cluster.pods.evict("web-1")
    (found,) = blockers_of_kureds_drain(host, server)
    assert (found.budget, found.why) == ("", "it is still terminating")


@pytest.mark.parametrize(
    ("answer", "whys"),
    [(failure(429, "a webhook denied it"), ["a webhook denied it"]), (Refused(404, {}), [])],
)
def test_denial_by_a_webhook_is_a_blocker_and_a_pod_that_has_gone_is_none(
    host, server, answer, whys
):
    server.fail_next(answer.status, path="eviction", answer=answer)
    assert [each.why for each in blockers_of_kureds_drain(host, server)] == whys


@pytest.mark.parametrize("status", [401, 429, 504])
def test_server_in_trouble_is_no_blocker(host, server, status):
    server.fail_next(status, path="eviction", times=99)
    with pytest.raises(ClusterAwayError):
        blockers_of_kureds_drain(host, server)


@pytest.mark.parametrize(("app", "requests"), [("web", MAX_BLOCKERS), ("mail", MAX_DRY_RUNS)])
def test_full_node_costs_few_requests(host, server, app, requests):
    for number in range(2, 30):
        server.cluster.pods.add(f"{app}-{number}", "node-a")
    blockers_of_kureds_drain(host, server)
    assert len(server.writes) == requests
