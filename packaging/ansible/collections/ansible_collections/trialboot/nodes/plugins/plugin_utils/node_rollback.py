"""Gives a node the reboot for which its rollback waits."""

from .errors import StopError
from .node_upgrade import NodeUpgrade
from .trialboot_command import Answer


def roll_back_if_due(upgrade: NodeUpgrade) -> None:
    """Drain, reboot and uncordon a node if it waits for that, and it is its turn.

    It is drained although applications fail, because the rollback is their repair. Only a node
    that has given up its update on the board's word waits so, and the board keeps the quorum.
    Once a node has failed in this run, no other one is taken down beside it.
    """
    has_stopped = any(each.has_failed for each in upgrade.records.load_all())
    if has_stopped or not (upgrade.settings.reboots and _await_turn(upgrade)):
        return
    progress = upgrade.progress
    upgrade.shell.say("has given its update up, and gets the reboot that rolls it back")
    upgrade.look_at_node()
    upgrade.drain()
    if (reply := upgrade.trialboot.ask_for_reboot(reserves=True)).answer is not Answer.YES:
        raise StopError(f"It must not reboot for its rollback: {reply.why}")
    state = upgrade.reboot_until_judged()
    progress.has_rolled_back = True
    if not state.is_unharmed(progress.old_faults):
        raise StopError(f"After its rollback, its verdict is {state.describe_verdict()}")
    if upgrade.settings.drain:
        upgrade.return_to_service()
    progress.result = "rolled back"


def _await_turn(upgrade: NodeUpgrade) -> bool:
    """Wait for a short while, unless the turn is another node's: the play goes there first."""
    for number in upgrade.shell.poll():
        state = upgrade.trialboot.read_state()
        if not (state and state.wants_rollback):
            return False
        reply = upgrade.trialboot.ask_for_reboot(reserves=False)
        if reply.answer is Answer.YES:
            return True
        upgrade.progress.result = "waits for its rollback"
        if number == 0:
            upgrade.shell.say(f"may not roll back yet: {reply.why}")
        if state.nodes_rolling_back:
            break
    return False
