"""Gives the applications of a drawn world the shapes of real ones. The shares are assumed."""

import random
from collections.abc import Sequence
from functools import partial
from typing import Final

from tests.fleet.agenda import DAY, HOUR, MINUTE
from tests.fleet.hosts import Host
from tests.fleet.pods import App
from tests.fleet.site import Site

_EXITS: Final = ((50 * MINUTE, 137), (5 * HOUR, 137), (30 * HOUR, 1), (8 * MINUTE, 0))
"""The period and the exit code of applications that end now and then, on any kernel."""


def draw_shapes(site: Site, general: Sequence[Host], dice: random.Random) -> None:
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
