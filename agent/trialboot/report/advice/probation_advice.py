"""Decides the situation of a node whose update is in doubt after it has passed its trial."""

from collections.abc import Iterator
from typing import Final

from trialboot.core.status_enums import Phase
from trialboot.report.advice.failing_work_advice import advise_on_failing_work
from trialboot.report.advice.status_with_advice import (
    ATTENTION,
    REBOOT_IN_TURN,
    RETRY,
    ROLL_BACK,
    ROLL_BACK_IN_TURN,
    StatusWithAdvice,
)
from trialboot.report.rows.common_screen_rows import (
    boot_set_display_name,
    label_after_drain,
    text_if_in_cluster,
)
from trialboot.report.state.monitoring_summary import has_excess_crashes_on_probation
from trialboot.report.state.next_boot import is_reboot_safe_but_not_a_trial
from trialboot.report.state.state_json_types import StateJson

_RESET_LOOP: Final = 3
"""So many ends without a shutdown get advice, before more of them roll the node back."""


def advise_on_probation(state: StateJson) -> Iterator[StatusWithAdvice]:
    """Yield what to do about a pending rollback, a failing soak, and crashes on probation."""
    back, label = boot_set_display_name(state, state["known_good"]), label_after_drain(state)
    drain = text_if_in_cluster(state, "drain this node and ")
    if text := state["wants_reboot"]:
        todo = f"{drain}reboot into {back}, unless a reboot daemon does that"
        if state["phase"] == Phase.ARMED:
            new = boot_set_display_name(state, state["candidate"])
            todo += f"; if it is this node's turn, that reboot tries {new} first"
        yield StatusWithAdvice(ATTENTION, text, todo, REBOOT_IN_TURN, label=label)
    yield from advise_on_failing_work(state)
    crashed, probation = has_excess_crashes_on_probation(state), state["probation"]
    is_looping = probation and probation["abrupt_ends"] >= _RESET_LOOP
    if (crashed or is_looping) and state["phase"] == Phase.STEADY:
        how = "has crashed" if crashed else "keeps ending without a shutdown"
        todo = (
            f"if the update caused it, {drain}roll back, which reboots at once. "
            f"If not, run «{RETRY}»"
        )
        # `roll-back` takes no turn. But a no that only concerns a later update would never end.
        asks = drain and not is_reboot_safe_but_not_a_trial(state)
        command = ROLL_BACK_IN_TURN if asks else ROLL_BACK
        yield StatusWithAdvice(ATTENTION, f"{back} {how} on probation", todo, command, label=label)
