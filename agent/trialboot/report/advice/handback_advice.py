"""Advises the operator of a disarmed host whose known-good is still the boot loader's default."""

from collections.abc import Iterator

from trialboot.report.advice.status_with_advice import (
    ATTENTION,
    FORCE_HANDBACK,
    NEEDS_YOU,
    StatusWithAdvice,
)
from trialboot.report.rows.common_screen_rows import boot_set_display_name, text_if_in_cluster
from trialboot.report.state.next_boot import is_same_boot_set
from trialboot.report.state.state_json_types import StateJson


def advise_on_leaving_failed_boot(state: StateJson) -> Iterator[StatusWithAdvice]:
    """Yield the situation of a host that was disarmed before its rollback."""
    running, next_boot = state["running"], state["next"]
    has_failed = any(is_same_boot_set(running, each) for each in state["condemned"])
    if state["delayed_handback"] and has_failed and next_boot and not next_boot["damage"]:
        name, good = (boot_set_display_name(state, x) for x in (running, state["known_good"]))
        drain = text_if_in_cluster(state, "drain this node and ")
        todo = f"{drain}reboot: the boot loader still starts {good}"
        yield _with_force(NEEDS_YOU, f"{name} has failed, and still runs", todo)


def advise_on_delayed_handback(state: StateJson) -> Iterator[StatusWithAdvice]:
    """Yield that the known-good stays the default, and what ends that."""
    if state["delayed_handback"]:
        good = boot_set_display_name(state, state["known_good"])
        todo = (
            "install a fix, or set a working kernel as this host's own default. The boot loader "
            "is then given back by itself"
        )
        yield _with_force(ATTENTION, f"observing, but {good} stays the default", todo)


def _with_force(word: str, text: str, todo: str) -> StatusWithAdvice:
    """Name the way out in words: it is no command to paste without a thought."""
    force = f"«{FORCE_HANDBACK}» gives it back now, so that what has failed boots again"
    return StatusWithAdvice(word, text, f"{todo}. {force}")
