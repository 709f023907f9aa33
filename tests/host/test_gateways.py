"""A default gateway that nobody has talked to is asked for its MAC by a real kernel."""

import time

import pytest

from tests.host.conftest import Inside, sh
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.sample.network_facts import Gateway
from trialboot.host.host import Host
from trialboot.readers.links_and_routes import read_network, trigger_gateway_mac_resolution

pytestmark = pytest.mark.host

_NODE = """
mount -t tmpfs tmpfs /run
ip netns add gateway
ip link add eth0 type veth peer name lan0 netns gateway
ip -n gateway link set lan0 up
ip link set eth0 up
ip addr add 10.0.0.11/24 dev eth0
ip addr add fd00::11/64 dev eth0 nodad
ip route add default via 10.0.0.1
ip -6 route add default via fd00::1
ip route add default via 10.0.0.9 table 100
"""
_ANSWERS = """
ip -n gateway addr add 10.0.0.1/24 dev lan0
ip -n gateway addr add fd00::1/64 dev lan0 nodad
"""


def _gateways() -> tuple[Gateway, ...]:
    found = read_network(Host(), Unknown("not asked")).gateways
    assert isinstance(found, tuple), found
    return found


def _ask(commands: str) -> list[tuple[Gateway, ...]]:
    sh(commands)
    before = _gateways()
    trigger_gateway_mac_resolution(read_network(Host(), Unknown("not asked")))
    until = time.monotonic() + 5
    while time.monotonic() < until and not all(one.answers for one in _gateways()):
        time.sleep(0.05)
    return [before, _gateways()]


@pytest.mark.parametrize(("commands", "answers"), [(_NODE + _ANSWERS, True), (_NODE, False)])
def test_gateway_probe_detects_reachable_and_unreachable_gateways(
    inside: Inside, commands: str, answers
) -> None:
    before, after = inside(lambda: _ask(commands))
    assert before == ()
    assert after == (
        Gateway(link="eth0", address="10.0.0.1", answers=answers),
        Gateway(link="eth0", address="fd00::1", answers=answers),
    )


def _ask_again() -> tuple[Gateway, ...]:
    _ask(_NODE)
    return _ask(_ANSWERS)[-1]


def test_initially_unreachable_gateway_is_probed_again(inside: Inside) -> None:
    """As behind a switch whose port opens half a minute after the link is up."""
    assert [one.answers for one in inside(_ask_again)] == [True, True]


_REMEMBERED = """
ip -6 route delete default
ip neighbour replace 10.0.0.1 dev eth0 nud stale \
    lladdr "$(ip -n gateway -brief link show lan0 | grep -Eo '(..:){5}..')"
sysctl -q net.ipv4.neigh.eth0.delay_first_probe_time=0
"""
_CANNOT_SEND = "tc qdisc replace dev eth0 root pfifo limit 0\n"


def _ask_remembered_gateway(fault: str) -> list[tuple[str, ...]]:
    def unanswered() -> tuple[str, ...]:
        return read_network(Host(), Unknown("not asked")).unanswered_links

    sh(_NODE + _ANSWERS + fault + _REMEMBERED)
    before = unanswered()
    trigger_gateway_mac_resolution(read_network(Host(), Unknown("not asked")))
    until = time.monotonic() + 3
    while time.monotonic() < until and unanswered():
        time.sleep(0.05)
    return [before, unanswered()]


@pytest.mark.parametrize(("fault", "after"), [("", ()), (_CANNOT_SEND, ("eth0",))])
def test_remembered_gateway_answers_only_a_card_that_can_send(
    inside: Inside, fault: str, after: tuple[str, ...]
) -> None:
    assert inside(lambda: _ask_remembered_gateway(fault)) == [("eth0",), after]
