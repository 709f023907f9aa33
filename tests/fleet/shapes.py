"""Draws the applications of a world, in the shapes of real ones. The shares are assumed."""

import random
from collections.abc import Sequence
from functools import partial
from math import inf
from typing import Final

from tests.fleet.agenda import DAY, HOUR, MINUTE
from tests.fleet.hosts import Host
from tests.fleet.pods import CRASHES, App
from tests.fleet.site import Site

_EXITS: Final = ((50 * MINUTE, 137), (5 * HOUR, 137), (30 * HOUR, 1), (8 * MINUTE, 0))
"""The period and the exit code of applications that end now and then, on any kernel."""


def deploy_drawn_applications(site: Site, pool_size: int, dice: random.Random) -> None:
    """Draw the applications. A pool has one, with a pod on each node; else the database."""
    deploy = site.scheduler.deploy
    first = len(site.hosts) - pool_size
    general, pool = site.hosts[:first], site.hosts[first:]
    database = App("db", has_volume=True, is_sensitive=not pool)
    deploy(database, [dice.choice(general)], is_local=dice.random() < 1 / 2)
    for host in pool:
        host.pool = "dedicated"
    if pool:
        is_local = dice.random() < 2 / 3
        has_budget = len(pool) > 1 and dice.random() < 1 / 2
        app = App("dedicated", "dedicated", is_local, has_budget, is_sensitive=True)
        deploy(app, pool, is_local=is_local)
    for number in range(len(general) * dice.choice((1, 2, 3))):
        replicas = dice.choice((1, 1, 1, 2, 3))
        app = App(
            f"app-{number}",
            has_volume=dice.random() < 1 / 4,
            has_budget=min(replicas, len(general)) > 1 and dice.random() < 1 / 2,
            database=database if dice.random() < 1 / 3 else None,
        )
        deploy(app, (general[(number + n) % len(general)] for n in range(replicas)))
    for number in range(dice.choice((0, 0, 1, 2))):
        app = App(f"abandoned-{number}")
        deploy(app, [dice.choice(general)]).pods[0].trouble = CRASHES
    _draw_shapes(site, general, dice)
    if (period := dice.choice((3 * DAY, 9 * DAY, inf))) < inf:
        site.agenda.every(period, dice.uniform(0, period), site.release_an_application)


def _draw_shapes(site: Site, general: Sequence[Host], dice: random.Random) -> None:
    """Shape the deployed applications, and add some that only exist in a special shape."""
    scheduler, has_mesh = site.scheduler, dice.random() < 1 / 3
    has_pool = len(general) < len(site.hosts)
    if dice.random() < 1 / 5:
        app = scheduler.deploy(
            App("keda", is_sensitive=not has_pool, sleeps=True), [dice.choice(general)]
        )
        begin = dice.uniform(0, DAY)
        site.agenda.every(2 * DAY, begin, partial(scheduler.scale, app, 1))
        site.agenda.every(2 * DAY, begin + 8 * HOUR, partial(scheduler.scale, app, 0))
    for app in scheduler.apps:
        usual, custom = ("StatefulSet", "Cluster") if app.has_volume else ("ReplicaSet", "Rollout")
        app.owner = custom if dice.random() < 1 / 3 else usual
        app.has_sidecar = has_mesh and dice.random() < 2 / 3
        if app.pool and not app.has_budget and dice.random() < 1 / 2:
            app.is_task = True
            app.owner = "VirtualMachineInstance" if app.has_volume else "EphemeralRunner"
        elif dice.random() < 1 / 10:
            app.exit_period, app.exit_code = dice.choice(_EXITS)
        for pod in app.pods:
            pod.proxy = scheduler.proxy * app.has_sidecar
    if dice.random() < 1 / 6:
        vault = App("vault", has_volume=True, owner="StatefulSet", needs_person=True)
        vault.has_budget = len(general) >= 3
        scheduler.deploy(vault, general[: 3 if vault.has_budget else 1], is_local=True)
        site.ignored = ("application: ns/vault",)
