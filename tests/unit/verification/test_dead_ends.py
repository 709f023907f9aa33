"""Boots that lead nowhere end within three minutes, and those that are only slow stay sound."""

from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

import pytest

from tests.fakes.folder import write
from tests.unit.core.checks.cluster_views import down, left_over, pulling, view
from tests.unit.core.checks.nodes import cni, nic
from tests.unit.core.trial.samples import GOOD, NEW
from tests.unit.verification.simulated_node import (
    APP,
    K3S,
    PROXY,
    WELL,
    Moment,
    SimulatedNode,
    learned,
)
from trialboot.config import Config
from trialboot.core.basic_host_facts import ApiServerContact, Unknown
from trialboot.core.checks.network.pings import PingGroup
from trialboot.core.checks.verdict_from_samples import VerdictTimeLimits
from trialboot.core.status_enums import Outcome, Phase
from trialboot.core.trial.state_machine.second_trial import is_inconclusive_verdict
from trialboot.features.bundle.replay import replay_bundle
from trialboot.records import node_object_records
from trialboot.verification.judge_samples import verdict_time_limits_from_config

LATE_START = 45
"""When the verification begins if k3s never finishes starting."""
UP, AWAY = (ApiServerContact(address="api", answered=x, is_own=False) for x in (True, False))
NO_GATEWAY = "gateway 10.0.0.1 does not answer on eth0, it did before"

NO_API = Moment(replace(K3S, cluster=Unknown("no answer")), silent=tuple(PingGroup))
NO_ROUTER = replace(NO_API, node=NO_API.node.changed("gateways", answers=False))
MUTE = replace(NO_ROUTER, node=replace(NO_ROUTER.node, unanswered_links=("eth0",)))
REMEMBERED = replace(NO_API, node=replace(NO_API.node, unanswered_links=("eth0",)))
"""The gateway keeps asking for the node, so the kernel has its address."""
NO_CARRIER = replace(MUTE, node=MUTE.node.changed("links", "eth0", carrier=False))
NO_LEASE = replace(NO_API, node=replace(NO_API.node.less("routes", "* dev eth0 *"), gateways=()))


def with_pods(*pods, unready: str = "") -> Moment:
    return Moment(replace(K3S, cluster=replace(view(*pods), unready=unready)))


UNSTARTED = left_over(APP, "Unknown")
NO_SANDBOX = with_pods(left_over(PROXY, "Unknown"), UNSTARTED)
NO_CONTAINER = with_pods(PROXY, down(APP, "CreateContainerError", "apparmor_parser failed"))
NOT_READY = with_pods(PROXY, UNSTARTED, unready="cni plugin not initialized")


def in_turn(*steps: tuple[float, Moment]) -> Callable[[float], Moment]:
    """Return a boot that shows each moment until its time, and is well after the last."""
    return lambda at: next((moment for until, moment in steps if at < until), WELL)


@pytest.fixture
def node(tmp_path: Path) -> SimulatedNode:
    return learned(tmp_path, interval=10)


def test_shipped_settings_are_the_limits_that_count_as_not_raised() -> None:
    assert verdict_time_limits_from_config(Config().verify) == VerdictTimeLimits()


@pytest.mark.parametrize("shows", [MUTE, REMEMBERED], ids=["silent", "remembered"])
@pytest.mark.parametrize("api", [AWAY, replace(AWAY, is_own=True)], ids=["worker", "server"])
def test_card_that_cannot_send_fails_its_trial_inconclusively(
    node: SimulatedNode, api: ApiServerContact, shows: Moment
) -> None:
    node.boot(api=api, at=LATE_START)
    verdict = node.verify(shows)
    assert (node.trial.phase, node.clock.seconds) == (Phase.CONDEMNED, 165)
    assert (verdict.reasons[0], verdict.in_doubt, verdict.elsewhere) == (NO_GATEWAY, True, False)
    assert replay_bundle(node.last_bundle()) == verdict


def test_card_that_cannot_send_fails_the_trial_of_a_single_host(tmp_path: Path) -> None:
    node = learned(tmp_path, Moment(replace(K3S, cluster=None), pings=()), interval=10)
    write(tmp_path, "/etc/trialboot/trialboot.d/single.toml", "node.enabled = false\n")
    node.boot()
    verdict = node.verify(Moment(replace(MUTE.node, cluster=None), pings=()))
    assert (verdict.reasons, node.clock.seconds) == ((NO_GATEWAY,), 140)


STUCK = {
    "no sandbox": (NO_SANDBOX, "the container runtime starts no pod"),
    "no container": (NO_CONTAINER, "no container of the pod network starts"),
    "not Ready": (NOT_READY, "the Node is not Ready"),
}


@pytest.mark.parametrize("running", [GOOD, NEW], ids=["plain", "trial"])
@pytest.mark.parametrize(("shows", "cause"), STUCK.values(), ids=STUCK)
def test_node_that_starts_no_pod_is_out_of_service_after_two_minutes(
    node: SimulatedNode, shows: Moment, cause: str, running
) -> None:
    node.boot(running, api=UP)
    verdict = node.verify(shows)
    assert (node.trial.cordon, node.clock.seconds) == (True, 140)
    assert verdict.reasons[0].startswith(cause)
    assert is_inconclusive_verdict(verdict)
    assert replay_bundle(node.last_bundle()) == verdict


def test_node_that_turns_unready_at_rest_has_until_the_deadline(node: SimulatedNode) -> None:
    node.boot(GOOD, api=UP)
    node.verify()
    assert node.verify(in_turn((node.clock.seconds + 300, NOT_READY))).outcome is Outcome.SOUND


TWO_CARDS = Moment(K3S.with_card(nic("eth1", 2)))
SECOND_CARD_DOWN = Moment(TWO_CARDS.node.changed("links", "eth1", carrier=False))
BAD_FILE = 'e100 0000:00:02.0 eth1: Firmware "e100/d102e_ucode.bin" has wrong size 500'


def test_second_card_with_bad_firmware_fails_after_two_minutes(tmp_path: Path) -> None:
    node = learned(tmp_path, TWO_CARDS, interval=10)
    node.boot()
    verdict = node.verify(replace(SECOND_CARD_DOWN, kernel_errors=BAD_FILE))
    assert (verdict.kernel_errors, verdict.in_doubt) == ((BAD_FILE,), False)
    assert node.clock.seconds == 140
    assert replay_bundle(node.last_bundle()) == verdict


def test_bad_firmware_cordons_no_plain_boot_whose_cni_is_late(tmp_path: Path) -> None:
    node = learned(tmp_path, TWO_CARDS, interval=10)
    node.boot(GOOD, api=UP)
    shows = replace(SECOND_CARD_DOWN, kernel_errors=BAD_FILE)
    late = replace(shows, node=replace(shows.node, cni=cni("flannel")))
    verdict = node.verify(lambda at: late if at < 300 else shows)
    assert (verdict.outcome, node.trial.cordon) == (Outcome.WORSE, False)


def test_visible_work_beside_a_dead_end_still_doubles_the_deadline(tmp_path: Path) -> None:
    node = learned(tmp_path, TWO_CARDS, interval=10)
    write(tmp_path, "/etc/trialboot/trialboot.d/soon.toml", "verify.deadline_seconds = 100\n")
    node.boot()
    busy = replace(SECOND_CARD_DOWN.node, cluster=view(pulling(PROXY), APP))
    node.verify(Moment(busy, kernel_errors=BAD_FILE))
    assert node.clock.seconds == 200


def test_second_card_that_only_waits_for_its_switch_is_sound(tmp_path: Path) -> None:
    node = learned(tmp_path, TWO_CARDS, interval=10)
    node.boot()
    verdict = node.verify(lambda at: SECOND_CARD_DOWN if at < 400 else TWO_CARDS)
    assert verdict.outcome is Outcome.SOUND


def idle_link(at: float) -> Moment:
    """Return a node without its API server, whose gateway is confirmed only now and then."""
    return WELL if at > 400 else REMEMBERED if at % 40 >= 20 else NO_API


SLOW_BOOTS = {
    "spanning tree or LACP needs 30 seconds": in_turn((20 + 30, MUTE)),
    "spanning tree or LACP needs 90 seconds": in_turn((20 + 90, MUTE), (20 + 150, NO_API)),
    "the carrier needs a minute before that": in_turn((80, NO_CARRIER), (80 + 90, MUTE)),
    "DHCP needs five minutes": in_turn((300, NO_LEASE)),
    "no API server for minutes": in_turn((400, NO_API)),
    "no API server, and an idle link": idle_link,
    "no API server and no router, but other nodes": in_turn((400, NO_ROUTER)),
    "no router": in_turn((400, Moment(K3S.changed("gateways", answers=False)))),
    "the kubelet backs off after an outage": in_turn((200, NO_API), (400, NO_SANDBOX)),
    "the first sandbox takes 100 seconds": in_turn((120, NO_SANDBOX)),
    "each step takes 100 seconds": in_turn((120, MUTE), (220, NOT_READY), (320, NO_SANDBOX)),
    "an image is pulled slowly": in_turn((500, with_pods(pulling(PROXY), UNSTARTED))),
    "the CNI's image is pulled slowly": in_turn(
        (500, with_pods(pulling(PROXY), UNSTARTED, unready="cni plugin not initialized"))
    ),
}


@pytest.mark.parametrize("running", [GOOD, NEW], ids=["plain", "trial"])
@pytest.mark.parametrize("shows", SLOW_BOOTS.values(), ids=SLOW_BOOTS)
def test_slow_boot_is_sound(node: SimulatedNode, shows, running) -> None:
    node.boot(running, api=AWAY)
    assert node.verify(shows).outcome is Outcome.SOUND


def test_kubelet_may_back_off_after_an_outage_that_outlasts_a_verdict(node: SimulatedNode) -> None:
    node.boot(GOOD, api=AWAY)
    assert node.verify(NO_API).outcome is not Outcome.SOUND
    assert node.verify(in_turn((node.clock.seconds + 200, NO_SANDBOX))).outcome is Outcome.SOUND


def test_gateway_that_ignores_pings_is_not_silent(tmp_path: Path) -> None:
    ignores = Moment(silent=(PingGroup.EGRESS,))
    node = learned(tmp_path, ignores, interval=10)
    node.boot(api=AWAY)
    assert node.verify(lambda at: NO_API if at < 400 else ignores).outcome is Outcome.SOUND


@pytest.mark.parametrize("running", [GOOD, NEW], ids=["plain", "trial"])
def test_switch_that_starts_slowly_after_a_power_cut_is_no_fault(
    node: SimulatedNode, running
) -> None:
    node.boot(running, api=AWAY)
    told = node_object_records.load_delivered_state(node.host)
    assert isinstance(told, node_object_records.DeliveredNodeState)
    without_shutdown = replace(told, desired=replace(told.desired, reason="BootProven"))
    node_object_records.save_delivered_state(node.host, without_shutdown)
    assert node.verify(in_turn((400, MUTE))).outcome is Outcome.SOUND


@pytest.mark.parametrize("slow", [MUTE, NO_SANDBOX], ids=["port", "emulated runtime"])
def test_node_that_was_slow_before_gets_half_as_long_again(
    node: SimulatedNode, slow: Moment
) -> None:
    node.boot(GOOD, api=UP)
    node.verify(in_turn((130, slow)))
    for seconds in (200, 300):
        node.boot(api=AWAY)
        assert node.verify(in_turn((seconds, slow))).outcome is Outcome.SOUND


def test_known_good_behind_a_slow_port_has_until_the_deadline(node: SimulatedNode) -> None:
    slow = in_turn((250, MUTE))
    node.boot(api=AWAY)
    assert node.verify(slow).in_doubt
    node.boot(GOOD, api=AWAY)
    assert node.verify(slow).outcome is Outcome.SOUND
    node.boot(api=AWAY)
    assert node.verify(slow).outcome is Outcome.SOUND


@pytest.mark.parametrize("slow", [MUTE, NO_SANDBOX], ids=["port", "runtime"])
@pytest.mark.parametrize(
    "setting", ["deadline_seconds = 900", "minimum_settle_seconds = 90", "settle_seconds = 60"]
)
def test_operator_who_has_raised_a_limit_keeps_the_whole_deadline(
    node: SimulatedNode, setting: str, slow: Moment
) -> None:
    write(node.host.root, "/etc/trialboot/trialboot.d/slow.toml", f"verify.{setting}\n")
    node.boot(api=AWAY)
    assert node.verify(in_turn((500, slow))).outcome is Outcome.SOUND
