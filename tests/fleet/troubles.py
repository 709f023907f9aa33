"""What goes wrong with applications on any kernel. Their owners repair them in their own time."""

from collections.abc import Callable, Mapping
from functools import partial
from typing import Final

from tests.fleet.agenda import DAY, HOUR, MINUTE
from tests.fleet.pods import CRASHES, NO_IMAGE, NO_SECRET, App
from tests.fleet.site import Site


def release_badly(site: Site) -> None:
    """Give up to three Deployments a revision that never works, until that is undone."""
    dice, scheduler = site.random, site.scheduler
    apps = [app for app in scheduler.apps if not app.has_volume]
    trouble, lasts = dice.choice((CRASHES, NO_IMAGE)), dice.choice((HOUR, 4 * HOUR, 2 * DAY))
    for app in dice.sample(apps, min(len(apps), dice.randint(1, 3))):
        site.agenda.after(lasts, partial(scheduler.delete, scheduler.add_broken_pod(app, trouble)))


def break_at_next_restart(trouble: str, site: Site) -> None:
    """Let an application run on, but fail in each pod that starts, until it is repaired."""
    app = site.random.choice(site.scheduler.apps)
    site.scheduler.set_trouble(app, trouble, site.agenda.seconds)
    site.agenda.after(site.random.choice((4 * HOUR, DAY, 3 * DAY)), partial(_repair, site, app))


def crash_now_and_then(site: Site) -> None:
    """Let an application run out of memory every 40 minutes, as under more traffic, for a time."""
    app = site.random.choice(site.scheduler.apps)
    site.scheduler.set_exits(app, 40 * MINUTE)
    lasts = site.random.choice((HOUR, 4 * HOUR, DAY))
    site.agenda.after(lasts, partial(site.scheduler.set_exits, app, 0.0))


def stop_database(site: Site) -> None:
    """Stop the database, and with it the applications that need it."""
    database = next(app for app in site.scheduler.apps if app.name == "db")
    site.scheduler.set_trouble(database, CRASHES)
    lasts = site.random.choice((20 * MINUTE, HOUR, 3 * HOUR))
    site.agenda.after(lasts, partial(_repair, site, database))


def _repair(site: Site, app: App) -> None:
    """Repair an application from outside, so that its revision stays."""
    site.scheduler.set_trouble(app, "")


TROUBLES: Final[Mapping[str, tuple[float, Callable[[Site], None]]]] = {
    "bad release": (1 / 2, release_badly),
    "database outage": (1 / 8, stop_database),
    "restart finds no image": (1 / 24, partial(break_at_next_restart, NO_IMAGE)),
    "restart finds no Secret": (1 / 24, partial(break_at_next_restart, NO_SECRET)),
    "restart crashes": (1 / 24, partial(break_at_next_restart, CRASHES)),
    "crashes now and then": (1 / 24, crash_now_and_then),
}
"""Each with the assumed chance that it begins while one rollout is under way."""
