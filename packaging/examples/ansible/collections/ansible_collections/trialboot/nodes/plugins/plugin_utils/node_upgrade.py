"""Takes one node through the steps of upgrade.yml: prepare, install and reboot."""

from dataclasses import dataclass
from typing import Final

from . import package_manager
from .errors import StopError
from .kubectl import Kubectl
from .node_state import NodeState
from .notes import Notes
from .progress import Progress, Records
from .reboot import reboot_until_judged
from .settings import Settings
from .shell import Shell
from .trialboot_command import Answer, Reply, Trialboot
from .turns import Turns
from .url_check import does_url_answer

_NAMED_PACKAGES: Final = 20
_HOW_TO_GO_ON: Final = (
    ". The node works, but lacks a route, rule, link or service on its known-good too. If that is "
    "intended, run the 'trialboot accept' that 'trialboot status' prints there on all nodes, so "
    "that no other one rolls back for it. Then run the play again."
)


@dataclass(frozen=True)
class NodeUpgrade:
    """One node in this run. Each step raises `StopError`, and `node_stop` then cleans up."""

    settings: Settings
    shell: Shell
    kubectl: Kubectl
    progress: Progress
    records: Records

    @property
    def trialboot(self) -> Trialboot:
        """The command on the node."""
        return Trialboot(self.shell)

    @property
    def _notes(self) -> Notes:
        return Notes(self.shell, self.settings, self.progress.host)

    @property
    def _turns(self) -> Turns:
        return Turns(self.trialboot, self.settings, self.records, self.progress.is_put_off)

    def prepare(self) -> None:
        """Look at the node and its updates, and wait for its turn to upgrade."""
        settings, progress = self.settings, self.progress
        state = self._look_at_node()
        if settings.drain:
            progress.node_name, progress.was_cordoned = self.kubectl.find_node(state.boot)
        if settings.url:
            self._try_url()
        if progress.is_put_off:
            return
        if settings.installs:
            progress.packages = package_manager.list_updates(self.shell)
            self.shell.say(_describe_packages(progress.packages))
        # If the tags leave out the package manager, only trialboot knows what would be installed.
        if settings.takes_turn and (progress.packages or not settings.installs):
            progress.has_asked_to_upgrade = True
            self._turns.wait_to_upgrade()

    def install(self) -> None:
        """Drain the node, install its updates, and wait until it may reboot, if it has to."""
        progress = self.progress
        if progress.must_install:
            self._install_packages()
        if progress.has_asked_to_upgrade:
            self.trialboot.end_upgrade()
            progress.has_asked_to_upgrade = False
        self._judge_packages()
        if self.settings.reboots:
            self._decide_on_reboot()

    def reboot(self) -> None:
        """Reboot the node if it has to, and return it to service if it is unharmed."""
        if self.progress.must_reboot:
            self._drain()
            # The drain may have moved pods to a node that has to run them for a while first.
            if self._accept(self._turns.wait_to_reboot(reserves=True)):
                self._reboot()
        self._finish()

    # --- prepare

    def _look_at_node(self) -> NodeState:
        progress = self.progress
        if (now := self.trialboot.read_state()) is None or now.is_in_trial or not now.outcome:
            self.shell.say("waits for trialboot's verdict")
        state = self._await_verdict()
        earlier = self._notes.recall_faults()
        progress.old_faults = [*state.faults] if earlier is None else earlier
        progress.is_changed |= earlier is not None
        progress.was_unharmed = state.is_unharmed(progress.old_faults)
        self.shell.say(f"runs {state.kernel}, and its verdict is {state.describe_verdict()}")
        return state

    def _try_url(self) -> None:
        if does_url_answer(self.settings.url, repeats=2, pause=1):
            self._notes.remember_url()
        self.progress.is_url_checked = self._notes.has_url_answered()
        if not self.progress.is_url_checked:
            self.shell.say(
                f"{self.settings.url} did not answer before the upgrade, so traffic into the "
                "node is not checked"
            )

    # --- install

    def _install_packages(self) -> None:
        self._drain()
        if self.progress.has_asked_to_upgrade:  # a stop or a pause may have come meanwhile
            self._turns.confirm_upgrade()
        if self.settings.drain:
            self._notes.ask_for_reboot()
        self._begin_change()
        self.shell.say("installs")
        package_manager.install_updates(self.shell, self.settings.upgrade_log)
        self.progress.has_installed = True

    def _judge_packages(self) -> None:
        """Stop if the packages have harmed the node. An older fault may end with the reboot."""
        state = self._await_verdict()
        if self.progress.has_installed and not self.progress.is_put_off:
            self.shell.say(f"has installed, and its verdict is {state.describe_verdict()}")
        if self.progress.was_unharmed and not state.is_unharmed(self.progress.old_faults):
            raise StopError(f"After its upgrade, its verdict is {state.describe_verdict()}")

    def _decide_on_reboot(self) -> None:
        reply = self._turns.wait_until_reboot_is_safe()
        needs_reboot = self._needs_reboot()
        if needs_reboot and not self._turns.is_final(reply):
            reply = self._turns.wait_to_reboot(reserves=False, if_long=self._lend_to_pods)
            needs_reboot = self._needs_reboot()  # somebody may have rebooted it meanwhile
        if needs_reboot:
            self._accept(reply)
        else:
            self.progress.must_reboot = self.progress.is_put_off = False

    def _needs_reboot(self) -> bool:
        has_update = self.trialboot.has_update()
        return has_update or (self.settings.drain and self._notes.is_reboot_wanted())

    def _lend_to_pods(self) -> None:
        """Uncordon a drained node for the rest of a long wait."""
        progress = self.progress
        if not (progress.is_drained or progress.was_cordoned):
            return
        if self._await_verdict().is_unharmed(progress.old_faults) and self.return_to_service():
            self.shell.say("takes pods again while it waits")

    def _accept(self, reply: Reply) -> bool:
        """Note the final answer on a reboot, and return whether it is a yes."""
        progress = self.progress
        if reply.answer is Answer.STOPPED:
            raise StopError(f"It must not reboot: {reply.why}")
        progress.must_reboot = reply.answer is Answer.YES
        progress.is_put_off = reply.answer is Answer.SERVERS_WAIT
        progress.is_held_back = reply.answer is Answer.HELD_BACK
        if not progress.must_reboot:
            self.shell.say(f"is not rebooted now: {reply.why}")
        return progress.must_reboot

    # --- reboot

    def _reboot(self) -> None:
        self._begin_change()
        self.shell.say("reboots")
        state = reboot_until_judged(self.shell, self.settings.reboot_command)
        self.progress.note_state(state)
        self.progress.has_rebooted = True
        self.shell.say(f"the verdict on that boot is {state.describe_verdict()}")
        if state.phase != "steady":
            hint = _HOW_TO_GO_ON if state.has_mere_loss else ""
            raise StopError(f"Its update has not passed: {state.meaning}{hint}")
        self.progress.old_faults = [*self.progress.old_faults, *state.harmless_faults_of_boot]

    def _finish(self) -> None:
        progress, state = self.progress, self._await_verdict()
        if state.phase not in {"steady", "armed"}:
            raise StopError(f"Its last update has failed: {state.meaning}")
        if not state.is_unharmed(progress.old_faults):
            raise StopError(f"Its verdict is {state.describe_verdict()}")
        is_in_service = not progress.node_name or self.return_to_service()
        # If a cluster did not record the owner, the play would otherwise leave all nodes drained.
        if not (is_in_service or progress.was_cordoned):
            raise StopError("Somebody else has cordoned it meanwhile.")
        if progress.is_url_checked:
            self._check_url()
        if not progress.is_put_off:  # its reboot must be compared with how it was at first
            self._notes.forget(url=progress.is_url_checked, faults=progress.is_changed)
        progress.result = self._describe_result(state, is_in_service=is_in_service)
        self.shell.say(progress.result)

    def _check_url(self) -> None:
        settings = self.settings
        if not does_url_answer(settings.url, settings.patience, settings.short_pause):
            self.progress.is_url_dead = True
            raise StopError(
                f"{settings.url} answered before, and no longer does. The node's own checks "
                f"cannot see that. If it is no fault, delete {settings.url_note} on the node."
            )

    def _describe_result(self, state: NodeState, *, is_in_service: bool) -> str:
        progress = self.progress
        parts = ["upgraded" if progress.has_installed else ""]
        if progress.is_put_off:
            parts.append(f"may reboot from {state.waits_until or 'now'}")
        elif progress.has_rebooted:
            parts.append("rebooted")
        elif progress.is_held_back:
            parts.append("holds its update back")
        if not any(parts):
            parts.append("nothing to do")
        parts.append(_describe_faults(state, has_rebooted=progress.has_rebooted))
        if not is_in_service:
            parts.append("stays under somebody else's cordon")
        if self.settings.url:
            parts.append("URL answers" if progress.is_url_checked else "URL not checked")
        return ", ".join(filter(None, parts))

    # --- what the steps share

    def return_to_service(self) -> bool:
        """Remove the play's own cordon, and return whether the node takes pods."""
        is_in_service = self.kubectl.remove_own_cordon(self.progress.node_name)
        self.progress.is_drained = False
        self.progress.was_cordoned &= not is_in_service
        return is_in_service

    def _drain(self) -> None:
        if not self.settings.drain:
            return
        if not self.progress.is_drained:
            self.shell.say("is being drained")
        self.progress.is_drained = True
        settings = self.settings
        self.kubectl.drain(self.progress.node_name, settings.drain_timeout, settings.drain_options)

    def _begin_change(self) -> None:
        self._notes.remember_faults(self.progress.old_faults)
        self.progress.is_changed = True

    def _await_verdict(self) -> NodeState:
        state = self.trialboot.await_verdict()
        self.progress.note_state(state)
        return state


def _describe_faults(state: NodeState, *, has_rebooted: bool) -> str:
    if state.known_losses or (state.has_mere_loss and has_rebooted):
        return "has a loss to restore or accept"
    return "keeps its old fault" if state.faults else ""


def _describe_packages(packages: list[str]) -> str:
    if not packages:
        return "has nothing to install"
    names, rest = packages[:_NAMED_PACKAGES], packages[_NAMED_PACKAGES:]
    return f"will get {', '.join(names)}" + f" and {len(rest)} more" * bool(rest)
