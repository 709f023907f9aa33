"""The node worker names what blocks a drain, and only reads pods."""

from dataclasses import replace
from datetime import timedelta
from email.utils import format_datetime

import pytest

from tests.fakes import kubelet
from tests.fakes.apiserver import ApiServer
from tests.fakes.folder import Clock, write
from tests.fakes.kube_answers import failure
from tests.fakes.kube_evictions import DisruptionBudget
from tests.unit.cluster.desired_states import PROVEN
from trialboot.cluster.api import ApiClient
from trialboot.cluster.blocked_drain import find_drain_and_its_blockers
from trialboot.core.errors import ClusterAwayError
from trialboot.core.kubernetes.drain_blockers import DRAIN_PAUSE, Drain, DrainBlocker
from trialboot.core.kubernetes.pods_in_drain import MAX_BLOCKERS
from trialboot.core.timestamp import add_seconds
from trialboot.features.fleet.rules.overview.parse_node_objects import parse_node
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
def blocked(host: Host, server: ApiServer, request: pytest.FixtureRequest) -> None:
    """A node with a broken pod that its budget protects."""
    request.getfixturevalue("compared")
    write(host.root, "/proc/sys/kernel/random/boot_id", f"{PROVEN.boot}\n")
    write(host.root, "/proc/uptime", "5000.00 0.00\n")
    node_object_records.save_desired_state(host, PROVEN)
    server.cluster.pods.add("web-1", "node-a")
    server.cluster.pods.set_budget("keep-web", SHORT)
    pass_minutes(server, 10)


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
    server.fail_next(503, path="poddisruptionbudgets")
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
    assert not any("/pod" in sent.path for sent in server.log)


def test_cordon_of_a_person_means_a_drain_only_before_a_rollback(host, server):
    assert look(host, wants_rollback=True) == Drain()
    server.cordon_as("kubectl-cordon")
    assert look(host, has_update=True) is None
    assert look(host, wants_rollback=True) == Drain(blockers=(WEB,))


def test_mere_cordon_is_no_drain(host, server):
    server.cluster.pods.add("mail-1", "node-a")
    server.cordon_as("kubectl-cordon")
    assert look(host, wants_rollback=True) == Drain()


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
    pods.set_budget("keep-mail", DisruptionBudget(app="mail", needs=1, has=2))
    assert blockers_of_kureds_drain(host, server) == (replace(WEB, is_among_broken=False),)


def test_healthy_last_replica_blocks_even_with_always_allow(host, server):
    server.cluster.pods.report_ready("web-1")
    server.cluster.pods.set_budget("keep-web", replace(SHORT, needs=1, always_allows=True))
    (found,) = blockers_of_kureds_drain(host, server)
    assert (found.budget, found.is_ready) == ("keep-web", True)


def test_budget_without_a_status_is_named(host, server):
    server.cluster.pods.set_budget("keep-web", replace(SHORT, is_processed=False))
    (found,) = blockers_of_kureds_drain(host, server)
    assert (found.budget, found.why[:27]) == ("keep-web", "it is still being processed")


def test_two_budgets_for_one_pod_block_its_eviction(host, server):
    server.cluster.pods.set_budget("another", SHORT)
    (found,) = blockers_of_kureds_drain(host, server)
    assert (found.budget, found.why[:20]) == ("", "2 disruption budgets")


def test_pod_that_never_ends_is_a_blocker(host, server):
    server.cluster.pods.set_budget("keep-web", replace(SHORT, always_allows=True))
    server.cluster.pods.evict("web-1")
    (found,) = blockers_of_kureds_drain(host, server)
    assert (found.budget, found.why) == ("", "it is still terminating")


def test_node_that_may_not_read_budgets_names_the_pod_and_still_gives_way(host, server):
    forbidden = failure(403, "poddisruptionbudgets.policy is forbidden")
    server.fail_next(403, path="poddisruptionbudgets", times=99, answer=forbidden)
    server.cordon_as("kured")
    node.work(host)
    (event,) = server.events
    assert "default/web-1 stays: its node may not read disruption budgets" in event["message"]
    server.uncordon_as("kured")
    node.work(host)
    assert node_object_records.was_drain_given_up(host)
    (found,) = parse_node(server.nodes["node-a"]).summary.blockers
    assert (found.pod, found.budget, found.is_unexplained) == ("web-1", "", True)


@pytest.mark.parametrize("status", [401, 429, 504])
def test_server_in_trouble_is_no_blocker(host, server, status):
    server.fail_next(status, path="poddisruptionbudgets", times=99)
    with pytest.raises(ClusterAwayError):
        blockers_of_kureds_drain(host, server)


def test_budgets_of_a_namespace_are_read_once(host, server):
    for number in range(2, 30):
        server.cluster.pods.add(f"web-{number}", "node-a")
    assert len(blockers_of_kureds_drain(host, server)) == MAX_BLOCKERS
    assert sum("poddisruptionbudgets" in sent.path for sent in server.log) == 1


@pytest.mark.parametrize(
    ("method", "path"),
    [("POST", "/eviction?dryRun=All"), ("DELETE", ""), ("PATCH", ""), ("PUT", "/status")],
)
def test_any_write_to_a_pod_fails_the_test_that_sent_it(tmp_path, keys, method, path):
    with (
        pytest.raises(AssertionError, match="only reads pods"),
        ApiServer(keys) as other,
        ApiClient(kubelet.install(tmp_path / "other", keys, other.url)) as api,
    ):
        api.request(method, f"/api/v1/namespaces/default/pods/web-1{path}", {})
