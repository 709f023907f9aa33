"""Takes one node through the steps of upgrade.yml: prepare, install and reboot."""

from dataclasses import dataclass
from typing import Final

from . import package_manager
from .applications import Applications
from .drain import drain
from .errors import DrainFailedError, StopError
from .kubectl import Kubectl
from .node_state import NodeState
from .notes import Notes
from .progress import Progress, Records
from .reboot import reboot_until_judged
from .settings import Settings
from .shell import Shell
from .timestamps import format_local_time
from .trialboot_command import Answer, Reply, Trialboot
from .turns import Turns
from .url_check import does_url_answer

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
        own = self.progress
        return Turns(own.host, self.trialboot, self.settings, self.records, own.is_put_off)

    @property
    def _applications(self) -> Applications:
        return Applications(self.settings, self.shell, self.kubectl, self.progress, self.records)

    def prepare(self) -> None:
        """Look at the node and its updates, and wait for its turn to upgrade."""
        settings, progress = self.settings, self.progress
        self.look_at_node()
        if settings.url:
            self._try_url()
        if progress.is_put_off:
            return
        if settings.installs:
            progress.packages = package_manager.list_updates(self.shell)
            names = package_manager.describe_packages(progress.packages)
            self.shell.say(f"will get {names}" if names else "has nothing to install")
        # If the tags leave out the package manager, only trialboot knows what would be installed.
        if settings.takes_turn and (progress.packages or not settings.installs):
            progress.has_asked_to_upgrade = True
            self._turns.wait_to_upgrade()

    def install(self) -> None:
        """Install the node's updates, and wait until it may reboot, if it has to.

        The first node with new versions keeps its pods meanwhile, because a drain would hide what
        a package does to them. Each later one is drained first.
        """
        progress = self.progress
        is_first = progress.must_install and self._is_first_with_versions()
        if progress.must_install:
            self._install_packages(keeps_pods=is_first)
        if progress.has_asked_to_upgrade:
            self.trialboot.end_upgrade()
            progress.has_asked_to_upgrade = False
        self._judge_packages(reports=progress.has_installed and not progress.is_put_off)
        if is_first:
            self._watch_applications()
        if self.settings.reboots:
            self._decide_on_reboot()

    def reboot(self) -> None:
        """Reboot the node if it has to, and return it to service if it is unharmed."""
        if self.progress.must_reboot:
            self._drain_while_applications_work()
            # The drain may have moved pods to a node that has to run them for a while first.
            if self._accept(self._turns.wait_to_reboot(reserves=True)):
                self._reboot()
        self._finish()

    # --- prepare

    def look_at_node(self) -> None:
        """Note how the node is found, once it has its verdict."""
        progress = self.progress
        if (now := self.trialboot.read_state()) is None or now.is_in_trial or not now.outcome:
            self.shell.say("waits for trialboot's verdict")
        state = self._await_verdict()
        earlier = self._notes.recall_faults()
        progress.old_faults = [*state.faults] if earlier is None else earlier
        progress.is_changed |= earlier is not None
        progress.was_unharmed = state.is_unharmed(progress.old_faults)
        self.shell.say(f"runs {state.kernel}, and its verdict is {state.describe_verdict()}")
        if self.settings.drain:
            progress.node_name, progress.was_cordoned, _ = self.kubectl.find_node(state.boot)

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

    def _is_first_with_versions(self) -> bool:
        """Return whether the node's applications would be the first to meet a version."""
        watched = (each.packages for each in self.records.load_all() if each.was_watched)
        new = self.progress.packages.items() - {x for each in watched for x in each.items()}
        return self.settings.drain and bool(new) and self._applications.are_on_node()

    def _install_packages(self, *, keeps_pods: bool) -> None:
        if keeps_pods:  # what fails here may need these very versions
            self._applications.await_working(except_here=True)
        else:
            self._drain_while_applications_work()
        if self.progress.has_asked_to_upgrade:  # a stop or a pause may have come meanwhile
            self._turns.confirm_upgrade()
        if self.settings.drain:
            self._notes.ask_for_reboot()
        self._begin_change()
        self.shell.say("installs under its running pods" if keeps_pods else "installs")
        package_manager.install_updates(self.shell, self.settings.upgrade_log)
        self.progress.has_installed = True

    def _judge_packages(self, *, reports: bool) -> None:
        """Stop if the packages have harmed the node. An older fault may end with the reboot."""
        state = self._await_verdict()
        if reports:
            self.shell.say(f"has installed, and its verdict is {state.describe_verdict()}")
        if self.progress.was_unharmed and not state.is_unharmed(self.progress.old_faults):
            raise StopError(f"After its upgrade, its verdict is {state.describe_verdict()}")

    def _watch_applications(self) -> None:
        minutes = self.settings.patience * self.settings.short_pause / 60
        self.shell.say(f"is watched for {minutes:.0f} minutes, as the first with these versions")
        self._applications.await_working(watches=True)
        self._judge_packages(reports=False)
        self.progress.was_watched = True
        self.records.save(self.progress)

    def _decide_on_reboot(self) -> None:
        reply = self._turns.wait_until_reboot_is_safe()
        if reply.answer is Answer.NOT_SAFE:
            self.progress.lacks_fallback = self._is_reboot_wanted()
            if self.progress.lacks_fallback:
                self._accept(reply)
            return
        needs_reboot = self._needs_reboot()
        if needs_reboot and not self._turns.is_final(reply):
            reply = self._turns.wait_to_reboot(reserves=False, if_long=self._lend_to_pods)
            needs_reboot = self._needs_reboot()  # somebody may have rebooted it meanwhile
        if needs_reboot:
            self._accept(reply)
        else:
            self.progress.must_reboot = self.progress.is_put_off = False

    def _needs_reboot(self) -> bool:
        return self.trialboot.has_update() or self._is_reboot_wanted()

    def _is_reboot_wanted(self) -> bool:
        return self.settings.drain and self._notes.is_reboot_wanted()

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
            raise self._turns.blame_other_nodes(f"must not reboot: {reply.why}")
        progress.must_reboot = reply.answer is Answer.YES
        progress.is_put_off = reply.answer is Answer.SERVERS_WAIT
        progress.is_held_back = reply.answer is Answer.HELD_BACK
        if not progress.must_reboot:
            self.shell.say(f"is not rebooted now: {reply.why}")
        return progress.must_reboot

    # --- reboot

    def _reboot(self) -> None:
        state = self.reboot_until_judged()
        self.progress.has_rebooted = True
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
        is_in_service = not self.settings.drain or self.return_to_service()
        # If a cluster did not record the owner, the play would otherwise leave all nodes drained.
        if not (is_in_service or progress.was_cordoned):
            raise StopError("Somebody else has cordoned it meanwhile.")
        if progress.is_url_checked:
            self._check_url()
        if self.settings.drain and (progress.is_changed or progress.noted_applications):
            self._applications.await_working()
        # A reboot that is put off must be compared with how the node was at first.
        self._notes.forget(
            url=progress.is_url_checked and not progress.is_put_off,
            faults=progress.is_changed and not progress.is_put_off,
            applications=bool(progress.noted_applications),
        )
        progress.noted_applications = {}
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
        parts = ["rolled back" * progress.has_rolled_back, "upgraded" * progress.has_installed]
        if progress.is_put_off:
            start = state.waits_until and format_local_time(state.waits_until)
            parts.append(f"may reboot from {start or 'now'}")
        elif progress.lacks_fallback:
            parts.append("not rebooted")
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
        self.records.save(self.progress)
        return is_in_service

    def _drain_while_applications_work(self) -> None:
        """Drain the node, and wait until its pods work elsewhere.

        They may have gone to a node that has the new versions. If they fail there, this node must
        not get those versions too.
        """
        if not self.settings.drain:
            return
        if self.progress.is_drained:
            self.drain()
            return
        self._applications.await_working()
        try:
            self.drain()
        except DrainFailedError:  # a disruption budget may be waiting for pods that fail elsewhere
            self._applications.stop_if_failing()
            raise
        self._applications.await_working()

    def drain(self) -> None:
        """Cordon the node and evict its pods, if the play drains."""
        if not self.settings.drain:
            return
        if not self.progress.is_drained:
            self.shell.say("is being drained")
        self.progress.is_drained = True
        self.records.save(self.progress)  # the other nodes of the batch must not wait for its pods
        drain(self.kubectl, self.progress.node_name, self.settings)

    def reboot_until_judged(self) -> NodeState:
        """Reboot the node, and return its state once it is at rest again."""
        self._begin_change()
        self.shell.say("reboots")
        state = reboot_until_judged(self.shell, self.settings.reboot_command)
        self.progress.note_state(state)
        self.shell.say(f"the verdict on that boot is {state.describe_verdict()}")
        return state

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
