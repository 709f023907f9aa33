"""Implements `trialboot drill`: this host fails on purpose, and has to come back by itself."""

from functools import partial
from typing import Final

from trialboot.cli.daemon_client import call_daemon, raise_if_daemon_refuses, require_root
from trialboot.cli.may_reboot import confirm_and_reserve_turn
from trialboot.cli.terminal import print_message_to_stderr, require_confirmation
from trialboot.config import read_config
from trialboot.core.errors import HostError
from trialboot.core.menus.menu import KEXEC, Menu
from trialboot.core.status_enums import Phase, ProtectionLevel
from trialboot.core.trial.execution.drill_boot import drill_recovery_obstacles
from trialboot.core.trial.state_machine.drill import why_phase_forbids_drill
from trialboot.core.trial.state_types import DrillFault
from trialboot.host.host import Host
from trialboot.loaders import panic_and_watchdog_settings
from trialboot.loaders.menu_files import read_menu
from trialboot.report import state_file
from trialboot.report.state.state_json_types import StateJson, require_present
from trialboot.writers import reboot

PATIENCE: Final = 900.0
"""Seconds to wait until a drill is prepared."""
_PAUSE: Final = 1.0
_ENDS: Final = {
    DrillFault.PANIC: "panics",
    DrillFault.HANG: "hangs until the watchdog resets it",
    DrillFault.NETWORK: "loses its network until the verdict",
}
_DEFAULT_BOOT_SECONDS: Final = 60.0
"""Seconds that a boot of this host is assumed to take if its duration is unknown."""


def drill_command(host: Host, *, failure: str, yes: bool, call_off: bool) -> int:
    """Prepare a drill, and reboot for it. Raises `HostError` with the reason if that fails."""
    if call_off:
        return _cancel_drill(host)
    require_root()
    kind = DrillFault(failure)
    read = partial(state_file.read_state, host)
    state = confirm_and_reserve_turn(host, read(), read, reserve=False)
    if against := _why_drill_impossible(host, kind, state):
        raise HostError(f"no drill was started: {against}")
    raise_if_daemon_refuses(host, "drill", failure)
    _announce_drill(host, kind, state)
    if (fleet := state["fleet"]) and fleet["control_plane"]:
        print_message_to_stderr(
            "WARNING: a drill takes no turn. If another control plane node reboots meanwhile, "
            "etcd can lose its quorum: ask «trialboot may-reboot» first."
        )
    require_confirmation(yes=yes)
    call_daemon(host, "Drill", failure)
    try:
        _wait_until_drill_is_ready(host)
        reboot.request_reboot_from_logind(host)
    except (HostError, KeyboardInterrupt) as error:
        why = str(error) or "it was stopped"
        call_daemon(host, "CallOffDrill", why)
        raise HostError(f"the drill is called off: {why}") from error
    print_message_to_stderr("this host goes down now; «trialboot status» says how it went")
    return 0


def _cancel_drill(host: Host) -> int:
    """Cancel a pending drill, or end the boot in which a drill has cut off the network."""
    drill = state_file.read_state(host)["drill"]
    call_daemon(host, "CallOffDrill", "by the operator")
    if drill and drill["cut_off"]:
        print_message_to_stderr(
            "the drill is called off; this host reboots now, into its known-good"
        )
    else:
        print_message_to_stderr(
            "the drill is called off; «trialboot next» shows what the next boot does"
        )
    return 0


def _why_drill_impossible(host: Host, failure: DrillFault, state: StateJson) -> str:
    """Return why a drill is not possible now; the daemon may have further reasons."""
    if state["mode"] != "armed":
        return "this host is not armed: nothing would bring it back (trialboot arm)"
    if unsteady := why_phase_forbids_drill(Phase(state["phase"]), pinned=state["pinned"]):
        return unsteady
    if reasons := state["may_reboot"]["reasons"]:
        return str(reasons[0])
    protection = require_present(state["next"])["protection"]
    if protection["level"] in {ProtectionLevel.NONE, "unknown"}:
        return f"protection is {protection['level']}: {'; '.join(protection['reasons'])}"
    menu = read_menu(host)
    if isinstance(menu, Menu) and menu.carrier and menu.carrier.kind == KEXEC:
        return "trials are started by kexec here, and no boot loader would start the drill"
    reset = panic_and_watchdog_settings.read_reboot_on_failure_facts(
        host, panic_and_watchdog_settings.find_next_command_line(menu)
    )
    return "; ".join(drill_recovery_obstacles(failure, reset))


def _announce_drill(host: Host, failure: DrillFault, state: StateJson) -> None:
    """Print what will happen, and for how long the node is away."""
    good = require_present(state["known_good"])["release"]
    seconds = 2 * (state["boot_duration_seconds"] or _DEFAULT_BOOT_SECONDS)
    if failure is DrillFault.NETWORK:
        seconds += read_config(host).verify.deadline_seconds
    print_message_to_stderr(
        f"This host reboots now, and {_ENDS[failure]} on purpose while {good} starts. Then it has "
        "to come back by itself."
    )
    print_message_to_stderr(
        f"The node is away for two starts, about {max(2, round(seconds / 60))} minutes, and "
        "cordoned until it has passed its checks. It is not drained. If it does not come back, "
        "switch it off and on."
    )


def _wait_until_drill_is_ready(host: Host) -> None:
    """Wait until the boot loader is set for the drill. Raises `HostError` if it is not."""
    until, was_there = host.monotonic() + PATIENCE, False
    while host.monotonic() < until:
        state = state_file.read_state(host)
        waits = state["drill"]
        if waits and waits["ready"]:
            return
        if was_there and not waits:
            raise HostError(state["story"][-1]["text"] if state["story"] else "by the daemon")
        was_there = was_there or bool(waits)
        host.sleep(_PAUSE)
    raise HostError("the boot loader was not prepared in time: «trialboot status» may say why")
