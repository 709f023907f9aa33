"""Drawn healthy clusters, which their administrators change between two boots.

No node ever has a fault of its own, so each cordon that outlasts a verdict is a false one. Nobody
runs a command of trialboot, so the differences from the baseline add up.
"""

import random
from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Final, TypeAlias

from tests.fleet import accidents, verdicts
from tests.fleet.agenda import DAY, HOUR, MINUTE
from tests.fleet.faults import Fault, Scene
from tests.fleet.hosts import Host, Update
from tests.fleet.rebooters import Rebooter
from tests.fleet.true_node import Outage, Setup
from tests.fleet.true_site import HARMLESS_ACCIDENTS, TrueSite, WorldResult
from trialboot.core.status_enums import Outcome, Phase
from trialboot.core.trial.state_types import AT_REST

LAWS: Final = ("cordon", "kured", "broken", "progress")
KURED, IN_TURN, AT_ONCE, POWER_CUT = REBOOTS = ("kured", "in turn", "at once", "power cut")
"""Only kured asks trialboot, and drains."""
_Change: TypeAlias = Callable[[Setup], Setup]


def _set(**values: Any) -> _Change:
    return lambda setup: replace(setup, **values)


def _remove(part: str, name: str) -> _Change:
    return lambda setup: replace(setup, **{part: getattr(setup, part) - {name}})


def _switch_mode(setup: Setup) -> Setup:
    return replace(setup, is_tunnelled=not setup.is_tunnelled)


def _switch_mode_at_rest(setup: Setup) -> Setup:
    return replace(_switch_mode(setup), has_unused_tunnel=setup.is_tunnelled)


_PARTS: Final = {
    "links": ("tunnel", "bridge", "macvlan", "storage"),
    "mounts": ("/data", "/shared"),
    "daemonsets": ("agent", "exporter", "kube-router", "device-plugin"),
}
OF_EACH_HOST: Final[Mapping[str, _Change]] = {
    "a new address": lambda setup: replace(setup, address=setup.address + 10),
    "a new gateway": lambda setup: replace(setup, gateway=255 - setup.gateway),
    "a routing rule is removed": _set(has_routing_rule=False),
    "another rp_filter": _set(rp_filter="0"),
    **{f"link {name} is removed": _remove("links", name) for name in _PARTS["links"]},
    **{f"{name} is removed from fstab": _remove("mounts", name) for name in _PARTS["mounts"]},
}
"""Changes of the hosts' files, which act at the next boot."""
OF_ALL_HOSTS: Final[Mapping[str, _Change]] = {
    "a new subnet": lambda setup: replace(setup, subnet=setup.subnet + 1),
    "another CNI mode": _switch_mode,
    "another CNI": lambda x: replace(x, cni="cilium" if x.cni == "flannel" else "flannel"),
}
"""Likewise, but changed and unchanged nodes cannot reach each other, so all reboot at once."""
OF_THE_CLUSTER: Final[Mapping[str, _Change]] = {
    "the CNI is restarted in another mode": _switch_mode_at_rest,
    **{f"DaemonSet {x} is deleted": _remove("daemonsets", x) for x in _PARTS["daemonsets"]},
}
"""Changes that act at once."""
CHANGES: Final = {**OF_EACH_HOST, **OF_ALL_HOSTS, **OF_THE_CLUSTER}


@dataclass(frozen=True, slots=True, kw_only=True)
class Round:
    """Some changes, and a reboot of all nodes."""

    reboot: str
    changes: tuple[str, ...] = ()
    pause: float = MINUTE
    """Seconds from the changes to the reboots."""
    outage: Outage | None = None
    """It begins with the changes, and lasts for half a day."""
    api_away: float = 0.0
    """For how long the API server is away from the first reboot on."""
    accident: str = ""
    """What the first boot meets."""
    has_kernel: bool = False


@dataclass(frozen=True, slots=True, kw_only=True)
class ChangingLayout:
    nodes: int
    setup: Setup
    rounds: tuple[Round, ...]
    servers: int = 0
    seed: int = 1


def draw_changing_layout(seed: int) -> ChangingLayout:
    dice = random.Random(f"changes {seed}")  # noqa: S311  it is no secret
    nodes = dice.choice((1, 2, 3, 3, 4, 5, 6))
    setup = first = Setup(
        is_k3s=dice.random() < 1 / 3,
        cni=dice.choice(("flannel", "flannel", "cilium")),
        is_tunnelled=dice.random() < 2 / 3,
        has_routing_rule=dice.random() < 1 / 2,
        always_pulls=dice.random() < 1 / 3,
        has_volumes=dice.random() < 1 / 2,
        **{
            part: frozenset(name for name in names if dice.random() < 1 / 2)
            for part, names in _PARTS.items()
        },
    )
    rounds = []
    for _ in range(2):
        rounds.append(_draw_round(dice, setup))
        for name in rounds[-1].changes:
            setup = CHANGES[name](setup)
    servers = dice.choice((0, 1, 3) if nodes >= 3 else (0, 1))
    return ChangingLayout(
        nodes=nodes, servers=servers, setup=first, rounds=tuple(rounds), seed=seed
    )


def _draw_round(dice: random.Random, setup: Setup) -> Round:
    possible = [name for name, change in CHANGES.items() if change(setup) != setup]
    changes = tuple(dice.sample(possible, dice.choice((0, 1, 1, 2, 3))))
    needs_all = not OF_ALL_HOSTS.keys().isdisjoint(changes)
    reboot = dice.choice((AT_ONCE, POWER_CUT) if needs_all else (KURED, *REBOOTS))
    late = (0, 0, 0, 9 * MINUTE, 18 * MINUTE, HOUR, 3 * HOUR)
    return Round(
        reboot=reboot,
        changes=changes,
        pause=dice.choice((MINUTE, HOUR)),
        outage=dice.choice(list(Outage)) if dice.random() < 1 / 2 else None,
        api_away=0 if reboot == KURED else dice.choice(late),
        accident=dice.choice(HARMLESS_ACCIDENTS) if dice.random() < 1 / 4 else "",
        has_kernel=reboot == KURED and dice.random() < 1 / 3,
    )


class ChangingWorld(TrueSite):
    """The course of one layout."""

    def __init__(self, layout: ChangingLayout, folder: Path) -> None:
        super().__init__(
            layout.seed, folder, layout.setup, nodes=layout.nodes, servers=layout.servers
        )
        self.layout = layout
        self._written = layout.setup
        """What each host has from its next boot on."""
        self._accident = ""
        self._boots = 0
        self._worse: set[tuple[Host, int]] = set()
        self._cordoned: set[tuple[Host, int]] = set()
        self.on_boot = self._begin_boot
        self.start_rebooter(Rebooter.KURED)

    def play(self) -> WorldResult:
        for one in self.layout.rounds:
            self._change(one)
            self.agenda.after(one.pause, partial(self._reboot_all, one))
            self.agenda.run_for(DAY)
        self.agenda.run_for(4 * DAY)
        for host in self.hosts:
            self._check_progress(host)
        return self.conclude({
            "boots": self._boots,
            "boots with a worse verdict": len(self._worse),
            "boots with a cordon": len(self._cordoned),
        })  # fmt: skip

    def _check_progress(self, host: Host) -> None:
        has_loss = any(
            one is not host and one.node.trial.judged.outcome is Outcome.WORSE
            for one in self.servers
        )
        if not host.is_in_service:
            self.break_law("progress", f"{host.name} stays out of service")
        elif not host.node.is_reboot_requested:
            return
        elif host.is_server and has_loss:  # it may be the link that etcd uses
            self.excuses.add("a server with a loss kept the other servers from rebooting")
        else:
            self.break_law("progress", f"kured never reboots {host.name}")

    def _change(self, one: Round) -> None:
        self.note("cluster", "; ".join((*one.changes, one.outage or "no outage")))
        for name in one.changes:
            self._written = CHANGES[name](self._written)
            if name in OF_THE_CLUSTER:
                self.setups = {host: CHANGES[name](old) for host, old in self.setups.items()}
        if one.outage:
            self.agenda.after(DAY / 2, partial(self._set_outages, frozenset()))
        self._set_outages(frozenset({one.outage} - {None}))

    def _set_outages(self, outages: frozenset[Outage]) -> None:
        self.outages = outages
        for host in self.hosts:
            self._stir(host)

    def _reboot_all(self, one: Round) -> None:
        self.note("cluster", f"reboots: {one.reboot}")
        self._accident = one.accident
        if one.api_away:
            self.away_until = self.agenda.seconds + one.api_away
            self.agenda.after(one.api_away, partial(self.changed, None))
        if one.has_kernel:
            self.release(Update(len(self.updates)), MINUTE)
        if one.reboot == IN_TURN:
            self.reboot_in_turn([*self.hosts], asks=False)
        for host in self.hosts:
            if one.reboot == KURED:
                host.node.is_reboot_requested = True
                self.changed(host)
            elif one.reboot == POWER_CUT:
                self.reset(host)
            elif one.reboot == AT_ONCE and host.is_up:
                self.reboot(host)

    def _begin_boot(self, host: Host) -> None:
        self._boots += 1
        self.setups[host] = replace(self._written, has_unused_tunnel=False)
        if name := self._accident:
            self.note(host.name, f"accident: {name}")
            self._accident = ""
            accidents.ACCIDENTS[name](self, host)
        if (seconds := self.away_until - self.agenda.seconds) > 0:  # no pod starts until then
            self.afflict(host, Fault.API_AWAY, seconds)
            self.afflict(host, Fault.NO_POD_NETWORK, seconds + self.random.uniform(30, 150))

    def _judge(self, host: Host, found: verdicts.Verified, scene: Scene) -> None:
        super()._judge(host, found, scene)
        trial, boot = host.node.trial, (host, host.epoch)
        if trial.judged is None or trial.phase not in {*AT_REST, Phase.STRANDED}:
            return
        how = f"{host.name}: {trial.broken or trial.judged.reasons[0]}"
        has_api = Fault.API_AWAY not in scene.faults
        if trial.judged.outcome is Outcome.WORSE:
            self._worse.add(boot)
        if trial.broken:
            self.count_cordon("broken", how, scene)
        if trial.cordon:  # also if too few nodes are in service for that
            self._cordoned.add(boot)
            self.count_cordon("cordon", how, scene)
        if host.is_drained and has_api and host.node.holds_kured():
            self._cordoned.add(boot)
            self.count_cordon("kured", how, scene)


def play_changing_layout(layout: ChangingLayout) -> tuple[WorldResult, str]:
    """Return the result of a world, and its trace."""
    with TemporaryDirectory(dir=verdicts.MEMORY) as folder:
        world = ChangingWorld(layout, Path(folder))
        return world.play(), world.trace()
