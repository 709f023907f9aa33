"""What the commands say in an 80-column terminal, in every phase: read as the person who is woken.

Each story plays a node through the real law and GRUB's own files, and has its text beside this
file. `make renew` writes the texts anew: read the difference before it is committed.
"""

import io
import json
import re
import shutil
import tempfile
from collections.abc import Callable, Mapping
from contextlib import redirect_stdout
from dataclasses import replace
from pathlib import Path
from typing import Any, Final

import pytest

from tests.fakes.kernel_images import kernel_image
from tests.unit import recorded
from tests.unit.core.checks.samples import baseline
from tests.unit.core.trial.faults import worse_by
from tests.unit.core.trial.incident import worse
from tests.unit.loaders.host_folder import UUID
from tests.unit.scenarios.node import NEW, OLD
from tests.unit.screens.life import Life, Load, life
from tests.unit.screens.reader import Terminal, as_nobody, terminal_of
from tests.unit.screens.steady_nodes import (
    armed_with_the_rest_of_a_failed_update,
    observed_update,
    rolled_back,
    set_up_as_in_the_readme,
    steady_after_the_readme,
    steady_with_somebodys_one_shot,
)
from tests.unit.screens.transcripts import COMMANDS, run, screens_of
from tests.unit.screens.verdicts import (
    BARE,
    ILL_POD,
    NO_PODS,
    SOUND,
    verdict_of,
    with_an_old_library,
    with_cilium,
)
from trialboot.cli import (  # noqa: F401  nobody may not load them
    arming,
    commands_without_daemon,
    configuration,
    contract,
    fleet,
    history,
    may_reboot,
    package_repair,
)
from trialboot.cli import commands as cli
from trialboot.cli.kured import decide_if_kured_should_reboot
from trialboot.cli.terminal import print_screen
from trialboot.cli.verdict_screen import render_verdict_screen
from trialboot.core.status_enums import BoardReportKind, Outcome, Phase
from trialboot.core.trial.events import Held, Recalled, Retried
from trialboot.core.trial.queries.next_reboot import is_reboot_of_no_use
from trialboot.core.trial.state_types import MAX_TIMELINE
from trialboot.core.trial.timeline_tags import TimelineTag
from trialboot.core.verdict import Verdict
from trialboot.host import records
from trialboot.package_rollout.failures.package_results import PackageFailure, PackageResults
from trialboot.records import fleet_records
from trialboot.records.baseline_records import BASELINES
from trialboot.records.handback_records import save_whether_forced
from trialboot.records.package_result_records import RESULTS
from trialboot.report.advice.status_with_advice import ROLL_BACK_IN_TURN
from trialboot.report.screens import why_screen  # noqa: F401  nobody may not load it

HERE: Final = Path(__file__).parent
WIDTH: Final = 80
FOR_EVERYBODY: Final = tuple(
    f"trialboot {verb}"
    for verb in ("status", "next", "why", "may-reboot", "fleet", "doctor", "config")
)
"""Commands that need no rights, though `doctor` sees more as root."""
BEFORE_THE_UPDATE: Final = 1_765_000_000
PROGRAMS: Final = "trialboot|systemctl|journalctl|dpkg|apt-get|apt-mark|dnf"
NARROW: Final = 50
HEIGHT: Final = 23
"""The lines of a console, without that of the prompt."""
PANIC: Final = (
    "BUG: kernel NULL pointer dereference, address: 0000000000000008",
    "Kernel panic - not syncing: Fatal exception in interrupt",
)
NO_ROUTES: Final = worse_by("no IPv4 route of protocol 17 is left, 2 before")
_REFUSED: Final = worse_by("no container of the pod network starts, 3 of its pods ran before")
NO_CONTAINERS: Final = replace(_REFUSED, checks=(replace(_REFUSED.checks[0], name="workloads"),))
CUT_OFF: Final = worse_by("the API server has not answered in this boot", elsewhere=True)

Story = Callable[[Path], Life]
STORIES: Final[dict[str, Story]] = {}


def story(make: Story) -> Story:
    """Take a story into the table; its name is that of its text."""
    STORIES[make.__name__] = make
    return make


# --- steady -------------------------------------------------------------------------------------


@story
def steady_before_the_first_verdict(root: Path) -> Life:
    """trialboot was installed, and observes."""
    return life(root, arguments="")


@story
def steady_on_the_first_day(root: Path) -> Life:
    """Packages were upgraded in this boot, then trialboot was installed and armed."""
    node = life(root)
    for place in ("var/lib/trialboot", "run/trialboot"):
        for path in filter(Path.is_file, (root / place).rglob("*")):
            path.unlink()
    node.boots(OLD, boot=node.boot, started=BEFORE_THE_UPDATE)
    node.start_daemon()
    node.arm()
    node.judge(SOUND)
    return node


@story
def steady_in_observe_mode_with_a_change(root: Path) -> Life:
    """Nothing holds the new kernel back."""
    node = life(root, arguments="")
    node.judge(SOUND)
    _upgrade(node)
    return node


@story
def steady_with_a_known_good(root: Path) -> Life:
    return steady_after_the_readme(root)


@story
def steady_without_a_cni(root: Path) -> Life:
    """Most checks had nothing to look at."""
    node = life(root, arguments="")
    node.judge(verdict_of(BARE))
    return node


@story
def steady_after_a_trial_that_could_not_try_all(root: Path) -> Life:
    """The library of this host cannot open most objects of the CNI, and no pod came."""
    node = _on_trial(root)
    node.judge(verdict_of(NO_PODS, furnish=with_an_old_library))
    return node


@story
def steady_after_a_sound_trial(root: Path) -> Life:
    node = _on_trial(root)
    node.judge(SOUND)
    return node


@story
def steady_with_a_worse_network(root: Path) -> Life:
    """No change is to blame: nothing is rebooted."""
    node = steady_with_a_known_good(root)
    node.judge(worse())
    return node


@story
def steady_and_held(root: Path) -> Life:
    node = steady_with_a_known_good(root)
    at = node.host.timestamp()
    why = "the migration of the database runs until Monday"
    node.happens(Held(at=at, why=why, until="2026-12-22T06:00:00Z"))
    _upgrade(node)
    return node


@story
def steady_and_refused_by_a_pre_check(root: Path) -> Life:
    """linux-modules-extra of the next kernel is missing."""
    node = steady_with_a_known_good(root)
    node.install_kernel(NEW, without={"ice", "vxlan"})
    node.menu(NEW)
    node.observe_changes()
    return node


@story
def steady_on_what_somebody_picked(root: Path) -> Life:
    """A pre-check refuses the new kernel, and somebody boots it from the menu all the same."""
    node = steady_and_refused_by_a_pre_check(root)
    node.restart(picked=f"gnulinux-simple-{UUID}")
    node.judge(SOUND)
    return node


@story
def steady_and_refused_by_the_host(root: Path) -> Life:
    """The operator asks for more protection than this host has."""
    node = steady_with_a_known_good(root)
    node.configure('mode = "armed"\n[boot]\nleast_protection = "full"\n')
    _upgrade(node)
    return node


story(steady_with_somebodys_one_shot)
story(set_up_as_in_the_readme)


@story
def steady_and_the_next_boot_is_not_known(root: Path) -> Life:
    """Somebody deleted the kernel that the menu has on top."""
    node = steady_with_a_known_good(root)
    node.install_kernel(NEW)
    node.menu(NEW)
    node.remove(f"/boot/vmlinuz-{NEW}")
    node.observe_changes()
    return node


@story
def steady_with_a_damaged_known_good(root: Path) -> Life:
    """Somebody deleted a kept file, and the host's own kernel is another one by now."""
    node = steady_with_a_known_good(root)
    good = node.decision.trial.known_good
    assert good
    node.remove(f"/boot/trialboot/{good.fingerprint}/vmlinuz")
    node.remove(f"/boot/vmlinuz-{OLD}")
    node.observe_changes()
    return node


@story
def steady_without_a_record(root: Path) -> Life:
    """The record and its copy could not be read, and were set aside; then a new kernel came."""
    node = steady_with_a_known_good(root)
    node.write("/var/lib/trialboot/decision.json", "{")
    node.write("/var/lib/trialboot/copies/decision.json", "{")
    node.start_daemon()
    _upgrade(node)
    return node


@story
def armed_with_half_installed_packages(root: Path) -> Life:
    """Somebody killed apt: it set up a new kernel, and had unpacked half of another package."""
    node = armed(root)
    states = {f"linux-image-{NEW}": "half-configured", "libc6": "half-installed"}
    rows = (f"Package: {name}\nStatus: install ok {state}\n" for name, state in states.items())
    node.write("/var/lib/dpkg/status", "\n".join(rows))
    node.observe_changes()
    return node


# --- a trial ------------------------------------------------------------------------------------


@story
def armed(root: Path) -> Life:
    node = set_up_as_in_the_readme(root)
    _upgrade(node)
    assert node.decision.trial.phase is Phase.ARMED
    return node


@story
def armed_and_first_of_its_fleet(root: Path) -> Life:
    """Nobody has tried the new kernel yet."""
    return _in_fleet(root)


@story
def armed_while_another_node_tries_it(root: Path) -> Life:
    node = _in_fleet(root)
    node.hears("worker-1", BoardReportKind.TRYING)
    return node


@story
def armed_after_it_failed_elsewhere(root: Path) -> Life:
    """Another kind of node has proven it, which is no proof for this one."""
    node = _in_fleet(root)
    node.hears(
        "worker-1",
        BoardReportKind.WORSE,
        why="cilium-agent: the kernel refused a programs programs",
    )
    node.hears("gpu-12", BoardReportKind.SOUND, node_group="3f9c0b1d22ae")
    return node


@story
def trial(root: Path) -> Life:
    return _on_trial(root)


@story
def trial_while_the_cni_starts(root: Path) -> Life:
    node = _on_trial(root)
    node.samples(45.0, worse().checks)
    return node


@story
def trial_that_is_failing(root: Path) -> Life:
    node = _on_trial(root)
    node.samples(134.0, worse().checks)
    return node


@story
def trial_that_is_passing(root: Path) -> Life:
    node = _on_trial(root)
    node.samples(50.0, SOUND.checks)
    return node


@story
def trial_that_stays_unsure(root: Path) -> Life:
    node = _on_trial(root)
    why = "the API server has not answered in this boot"
    node.judge(Verdict(outcome=Outcome.UNSURE, reasons=(why,)))
    return node


@story
def trial_whose_ill_pod_is_gone(root: Path) -> Life:
    """Its pod had no program, and somebody has deleted it."""
    node = _on_trial(root)
    node.judge(verdict_of(ILL_POD, ILL_POD, NO_PODS, furnish=with_cilium))
    return node


@story
def condemned_and_about_to_reboot(root: Path) -> Life:
    node = _on_trial(root)
    node.judge(worse())
    return node


@story
def condemned_and_back(root: Path) -> Life:
    """The known-good runs, and has no verdict yet."""
    node = condemned_and_about_to_reboot(root)
    node.restart()
    return node


@story
def recovered(root: Path) -> Life:
    node = condemned_and_back(root)
    node.judge(SOUND)
    return node


@story
def recovered_from_a_panic(root: Path) -> Life:
    """The candidate never came up: GRUB went back alone."""
    node = armed(root)
    node.restart(panics=True)
    node.judge(SOUND)
    return node


@story
def armed_after_a_retry(root: Path) -> Life:
    """Somebody has what failed here tried once more."""
    node = recovered_from_a_panic(root)
    node.happens(Retried(at=node.host.timestamp()))
    node.observe_changes()
    return node


@story
def stranded(root: Path) -> Life:
    """The known-good fails too."""
    node = condemned_and_back(root)
    node.judge(worse())
    return node


@story
def stranded_by_another_package(root: Path) -> Life:
    """iptables came with the kernel, and breaks the network of each boot."""
    node = set_up_as_in_the_readme(root)
    node.packages |= {"bash": "5.2.15-3", "iptables": "1.8.8-1", "linux-libc-dev": NEW}
    _upgrade(node)
    for _ in ("the candidate", "the known-good"):
        node.restart()
        node.judge(NO_ROUTES)
    return node


@story
def broken_by_a_package(root: Path) -> Life:
    """No kernel has changed. runc starts no container after a reboot for libc."""
    node = steady_after_the_readme(root)
    for libc, runc in (("2.36-9", "1.1.5-1"), ("2.36-10", "1.3.2-1")):
        node.packages |= {"libc6": libc, "runc": runc}
        node.apt.listed += [("libc6", libc), ("runc", runc)]
        node.write_packages()
        node.observe_changes()
        node.restart()
        node.judge(SOUND if runc == "1.1.5-1" else NO_CONTAINERS)
    failure = PackageFailure(
        at=node.host.timestamp(),
        why="no container starts",
        suspects=("runc@1.3.2-1", "libc6@2.36-10"),
        losses=("containers start",),
        followed_boot=True,
    )
    RESULTS.save(node.host, PackageResults(failures=(failure,)))
    return node


@story
def stranded_in_another_way(root: Path) -> Life:
    node = condemned_and_back(root)
    node.judge(NO_ROUTES)
    return node


@story
def recovered_from_a_shared_fault(root: Path) -> Life:
    """Somebody has repaired the node."""
    node = stranded_by_another_package(root)
    node.judge(SOUND)
    return node


@story
def condemned_and_in_doubt(root: Path) -> Life:
    """The candidate is cut off from the API server, which may be down."""
    node = _on_trial(root)
    node.judge(CUT_OFF)
    return node


@story
def condemned_and_unsure_of_the_known_good(root: Path) -> Life:
    node = condemned_and_back(root)
    node.judge(Verdict(outcome=Outcome.UNSURE, reasons=("the routes could not be read",)))
    return node


@story
def recovered_while_the_control_plane_is_away(root: Path) -> Life:
    node = condemned_and_in_doubt(root)
    node.restart()
    node.judge(CUT_OFF)
    return node


@story
def recovered_after_the_control_plane_was_away(root: Path) -> Life:
    node = recovered_while_the_control_plane_is_away(root)
    node.judge(SOUND)
    return node


@story
def armed_while_another_node_has_a_shared_fault(root: Path) -> Life:
    node = _in_fleet(root)
    why = f"{TimelineTag.SAME_FAULT}: {NO_ROUTES.reasons[0]}"
    node.hears("worker-1", BoardReportKind.WORSE, why=why, shared=True)
    return node


@story
def armed_while_two_nodes_have_a_fault_from_elsewhere(root: Path) -> Life:
    node = _in_fleet(root)
    for name in ("worker-1", "worker-2"):
        node.hears(
            name,
            BoardReportKind.TRYING,
            why=f"{TimelineTag.SAME_FAULT}: DNS does not answer",
            shared=True,
        )
    return node


@story
def steady_after_a_failed_and_a_sound_trial(root: Path) -> Life:
    node = recovered(root)
    _install_fixed_build(node)
    node.restart()
    node.judge(SOUND)
    return node


@story
def recovered_until_its_second_trial(root: Path) -> Life:
    return rolled_back(root, CUT_OFF)


@story
def armed_for_a_second_trial(root: Path) -> Life:
    """Nobody has typed anything, nor rebooted the node."""
    node = recovered_until_its_second_trial(root)
    node.clock += 16 * 86400
    node.observe_changes()
    return node


story(armed_with_the_rest_of_a_failed_update)


# --- observe mode -------------------------------------------------------------------------------


@story
def observing_a_good_kernel(root: Path) -> Life:
    return observed_update(root, SOUND)


@story
def observing_a_bad_kernel(root: Path) -> Life:
    return observed_update(root, worse())


@story
def disarmed_after_a_rollback(root: Path) -> Life:
    node = recovered(root)
    node.disarm()
    return node


@story
def observing_after_a_rollback(root: Path) -> Life:
    node = recovered(root)
    save_whether_forced(node.host, is_forced=True)
    node.disarm()
    return node


# --- after a blessing ---------------------------------------------------------------------------


@story
def steady_on_probation(root: Path) -> Life:
    node = _on_trial(root)
    node.probation_seconds = 7 * 86400.0
    node.judge(SOUND)
    node.observe_changes()
    return node


@story
def steady_after_a_crash_on_probation(root: Path) -> Life:
    node = steady_on_probation(root)
    node.crash(*PANIC)
    node.judge(SOUND)
    return node


@story
def recovered_from_two_crashes_on_probation(root: Path) -> Life:
    node = steady_after_a_crash_on_probation(root)
    node.crash(*PANIC)
    node.restart()
    node.judge(SOUND)
    return node


@story
def steady_and_recalled(root: Path) -> Life:
    """The board withdraws the kernel that runs."""
    node = steady_on_probation(root)
    good = node.decision.trial.known_good
    assert good
    why = "it corrupts NFS writes"
    node.happens(Recalled(at=node.host.timestamp(), fingerprint=good.fingerprint, why=why))
    node.observe_changes()
    return node


@story
def steady_after_the_reboot_of_a_recall(root: Path) -> Life:
    node = steady_and_recalled(root)
    node.restart()
    node.judge(SOUND)
    return node


def _in_fleet(root: Path) -> Life:
    node = set_up_as_in_the_readme(root)
    node.join()
    _upgrade(node)
    assert node.decision.trial.phase is Phase.ARMED
    return node


def _on_trial(root: Path) -> Life:
    node = armed(root)
    node.restart()
    assert node.decision.trial.phase is Phase.TRIAL
    return node


def _upgrade(node: Life) -> None:
    node.upgrade(NEW)
    node.observe_changes()


def _install_fixed_build(node: Life) -> None:
    """Arm another boot set with the new kernel, by a second package run."""
    node.upgrade(NEW)
    node.write(f"/boot/vmlinuz-{NEW}", kernel_image(NEW, "#2 SMP"))
    node.observe_changes()
    assert node.decision.trial.phase is Phase.ARMED


# --- the same node, when something is wrong with the daemon or with the reader ------------------

Variant = Callable[[Life], str]
VARIANTS: Final[dict[str, Variant]] = {}
ACTING: Final = ("retry", "hold --yes until Monday", "disarm")


def variant(make: Variant) -> Variant:
    """Take what somebody reads on a node that has gone back; its name is that of its text."""
    VARIANTS[make.__name__] = make
    return make


@variant
def daemon_is_down(node: Life) -> str:
    _kill_daemon(node)
    return "\n".join(run(node, command) for command in (*COMMANDS, *ACTING))


@variant
def daemon_is_down_for_its_configuration(node: Life) -> str:
    _kill_daemon(node)
    node.configure('mode = "armd"\n')
    commands = (*COMMANDS, "config", "config --check", *ACTING)
    return "\n".join(run(node, command) for command in commands)


@variant
def daemon_never_ran(node: Life) -> str:
    _kill_daemon(node)
    shutil.rmtree(node.root / "run/trialboot")
    return "\n".join(run(node, command) for command in COMMANDS[:4])


@variant
def daemon_is_about_to_start(node: Life) -> str:
    """It is early in a boot."""
    _kill_daemon(node)
    shutil.rmtree(node.root / "run/trialboot")
    node.starts_daemon = True
    return "\n".join(run(node, command) for command in COMMANDS[:4])


@variant
def reader_wants_all_details(node: Life) -> str:
    return "\n".join(run(node, f"{command} --verbose") for command in COMMANDS[:3])


@variant
def host_is_shutting_down(node: Life) -> str:
    """systemd has ended the daemon, and would not start it again."""
    _kill_daemon(node)
    node.stops_services = True
    return "\n".join(run(node, command) for command in ("status", "may-reboot", *ACTING))


@variant
def configuration_is_spoiled_while_the_daemon_runs(node: Life) -> str:
    node.configure('mode = "armd"\n')
    node.reload()
    return "\n".join(run(node, command) for command in ("status", "why", "config"))


@variant
def reader_is_not_root(node: Life) -> str:
    commands = (*COMMANDS, *ACTING, "report", "contract")
    with as_nobody():
        return "\n".join(run(node, command) for command in commands)


@variant
def reader_is_not_root_and_the_daemon_is_down(node: Life) -> str:
    _kill_daemon(node)
    with as_nobody():
        return "\n".join(run(node, command) for command in (*COMMANDS, *ACTING))


@variant
def on_a_calm_evening(node: Life) -> str:
    """What does not depend on the phase."""
    records.save(node.host, BASELINES, (baseline(),))
    said = "\n".join(run(node, command) for command in ("contract", "config --check"))
    with redirect_stdout(Terminal()) as screen:
        print_screen(render_verdict_screen(worse()))
    return f"{said}\n$ trialboot verify\n{screen.getvalue()}"


def _kill_daemon(node: Life) -> None:
    (node.root / "sys/fs/cgroup/system.slice/trialbootd.service").rmdir()
    node.answers = False
    node.clock += 5 * 3600


# --- the texts ----------------------------------------------------------------------------------


def compare(name: str, said: str) -> None:
    assert tempfile.gettempdir() not in said, "lines would break elsewhere on a host"
    recorded.compare(HERE / f"{name}.txt", said)


def narrow_screens_of(node: Life) -> str:
    """Return status, next and why on a narrow terminal."""
    parts = []
    for command in COMMANDS[:3]:
        with terminal_of(NARROW) as terminal:
            parts.append(run(node, command, terminal))
    return "\n".join(parts)


def assert_fits(said: str, width: int = WIDTH) -> None:
    """Hold that nothing is wider than the terminal, but for a name or a command to paste."""
    for line in said.splitlines():
        is_command = line.startswith(("  apt-get install ", f"  {ROLL_BACK_IN_TURN}"))
        is_whole = len(line.split("  ")[-1].split()) == 1 or is_command
        assert len(line) <= width or is_whole, line
        assert not re.search(rf"'(sudo )?({PROGRAMS})( [^']*)?$", line), (
            f"a command is broken: {line}"
        )


@pytest.mark.parametrize("name", STORIES)
def test_screens_match_recorded_text_and_predict_next_boot_correctly(
    name: str, root: Path
) -> None:
    node = STORIES[name](root)
    said, narrow = screens_of(node, COMMANDS), narrow_screens_of(node)
    compare(name, f"{said}\nAt {NARROW} columns:\n\n{narrow}")
    assert_fits(said)
    assert_fits(narrow, NARROW)
    for command in COMMANDS[:3]:
        assert_reads_at_a_glance(run(node, command))
    assert_word_fits_exit_code(node)
    assert_quick_sentinel_is_right(node)
    for command in COMMANDS[:4]:
        assert_told_once(node.state(), run(node, command, io.StringIO()))
    node.go_down()
    assert_next_boot(node)
    assert_no_loop(node)
    with as_nobody():
        assert_helps_a_user(screens_of(node, COMMANDS))
    _kill_daemon(node)
    old = screens_of(node, COMMANDS)
    assert_fits(old)
    # What goes on by itself goes on where the daemon runs.
    assert set(re.findall(r"^(?:Run|More): .*", old, re.MULTILINE)) == {
        "Run: systemctl start trialbootd"
    }
    assert "do: nothing" not in old
    with as_nobody():
        assert_helps_a_user(screens_of(node, COMMANDS))


@pytest.mark.parametrize("name", VARIANTS)
def test_screens_for_stopped_daemon_or_non_root_user_match_recorded_text(
    name: str, root: Path
) -> None:
    said = VARIANTS[name](recovered(root))
    compare(name, said)
    assert_fits(said)
    if "not_root" in name:
        assert_helps_a_user(said)
    if "configuration" in name:
        assert not re.search(r"to do: '(sudo )?systemctl start", said)


def test_doctor_and_config_output_fit_terminal_width(root: Path) -> None:
    """Their texts change with each setting and subject, and are held where those are."""
    node = steady_with_a_known_good(root)
    for command in ("doctor", "config"):
        assert_fits(run(node, command))
        with as_nobody():
            assert_helps_a_user(run(node, command))


def assert_reads_at_a_glance(said: str) -> None:
    """Hold that a screen fits a console, begins with a state word, and has one thing to type."""
    _, *lines = said.splitlines()
    assert len(lines) <= HEIGHT, said
    assert re.match(r"[A-Z][A-Z ]+: ", lines[0]), said
    assert sum(line.startswith(("Run:", "More:")) for line in lines) <= 1, said
    assert "armed" not in re.sub(r"mode +armed|an armed node|watchdog\s+is\s+armed", "", said), (
        said
    )


def assert_quick_sentinel_is_right(node: Life) -> None:
    """Hold that the sentinel's short answer is that of the whole command."""
    if is_reboot_of_no_use(node.decision.trial, node.next_boot):
        state = decide_if_kured_should_reboot(node.state(), is_requested=False)
        assert not state["may_reboot"]["answer"]


def assert_word_fits_exit_code(node: Life) -> None:
    """Hold that no screen calms a reader whom monitoring has woken."""
    said = run(node, "status --exit-code")
    word = said.splitlines()[1].partition(":")[0]
    if word in {"NEEDS YOU", "ATTENTION"}:
        assert re.search(r"^To do: (?!nothing)", said, re.MULTILINE), said
    if "[ends with" in said:
        assert word not in {"OK", "READY", "OBSERVING"}, said


def assert_helps_a_user(said: str) -> None:
    """Hold that each command that only root can use is told with sudo."""
    assert_fits(said)
    for words in re.findall(rf"(?:'|\n(?:Run|More): )((?:sudo )?(?:{PROGRAMS}) [^'\n]*)", said):
        assert words.startswith(("sudo ", *FOR_EVERYBODY)), words


def assert_told_once(state: Mapping[str, Any], said: str) -> None:
    """Hold that no reason stands twice on a screen; the story may tell how it came to it."""
    verdict, refused = state["verdict"] or {}, state["refused"] or {}
    reasons = {
        *verdict.get("reasons", ()),
        *refused.get("objections", ()),
        *refused.get("obstacles", ()),
        *state["next"]["unknown"],
        *state["next"]["damage"],
        *(reason for failed in state["condemned"] for reason in failed["reasons"]),
    }
    lines = [line for line in said.splitlines() if not re.match(r" *\d\d-\d\d \d\d:", line)]
    for reason in reasons:
        assert "\n".join(lines).count(reason) <= 1, reason


def assert_next_boot(node: Life) -> None:
    """Hold what `next` and `status` say of the next boot against what GRUB's files make of it."""
    told = run(node, "next", io.StringIO()).splitlines()[1].partition(": the next boot is ")[2]
    status = run(node, "status --verbose", io.StringIO())
    assert f"\n  next boot   {told}" in status
    claims = [(found, holds) for form, holds in CLAIMS.items() if (found := re.match(form, told))]
    assert len(claims) == 1, told
    (found, holds) = claims[0]
    assert holds(node, node.next_load(), found), (told, node.next_load())


def assert_no_loop(node: Life) -> None:
    """Hold that a reboot daemon reboots only for a boot that differs from this one."""
    changes = cli.main(["next", "--exit-code"], node.host) == 1
    if changes and cli.main(["may-reboot"], node.host) == 0:
        load, running = node.next_load(), (node.root / "proc/cmdline").read_text().split()[1:]
        assert (node.release_of(load), load.arguments.split()) != (node.running_release(), running)


def _is_known_good(node: Life, load: Load, found: re.Match[str]) -> bool:
    return load.kernel.startswith("/trialboot/") and node.release_of(load) == found[1]


def _is_switched(node: Life, load: Load, found: re.Match[str]) -> bool:
    is_kept = load.kernel.startswith("/trialboot/") and load.title != "trialboot: candidate"
    is_trial = found[2] != "without"
    return not is_kept and node.release_of(load) == found[1] and load.once == is_trial


CLAIMS: Final[Mapping[str, Callable[[Life, Load, re.Match[str]], bool]]] = {
    r"(\S+), the known-good(?:, unless .* passes its trial)?$": _is_known_good,
    r"(?:the changed )?(\S+), (once, as|without) a trial$": _is_switched,
    r"the same as this boot": lambda node, load, _: (
        node.release_of(load) == node.running_release()
    ),
    r"(\S+), which may differ from this boot$": lambda node, load, found: (
        node.release_of(load) == found[1]
    ),
    r"not known$": lambda node, _, __: node.decision.trial.running is None,
    r"the kept boot set$": lambda _, load, __: load.kernel.startswith("/trialboot/"),
    r"(.*), once$": lambda _, load, found: load.once and load.title == found[1],
    r"\S+, the known-good, which is damaged$": lambda node, load, _: (
        not (node.root / f"boot{load.kernel}").exists()
    ),
}
"""What the first line of `next` can claim, and whether GRUB's files make it true."""


def test_trialboot_next_shows_same_fleet_answer_with_or_without_the_now_flag(root: Path) -> None:
    node = armed_while_another_node_tries_it(root)
    records.save(node.host, fleet_records.LAST_ANSWER, node.asked())
    now, daemon = (run(node, command).splitlines()[1:] for command in ("next --now", "next"))
    assert now == daemon


@pytest.mark.parametrize(
    "make",
    [
        stranded,
        stranded_by_another_package,
        recovered_from_a_shared_fault,
        condemned_and_in_doubt,
        recovered_while_the_control_plane_is_away,
        recovered_after_the_control_plane_was_away,
    ],
)
def test_no_screen_blames_kernel_for_possibly_shared_fault(make: Story, root: Path) -> None:
    node = make(root)
    said = " ".join(screens_of(node, (*COMMANDS, "status --short")).split())
    for blame in (
        "apt-mark",
        "apt-get remove",
        "dpkg --remove",
        "has failed",
        f"{NEW} failed",
        "FAILED",
        "did not work",
    ):
        assert blame not in said


def test_why_screen_lists_only_packages_changed_since_last_sound_boot(root: Path) -> None:
    node = steady_with_a_known_good(root)
    node.packages["runc"] = "1.1.5"
    node.upgrade(NEW)
    node.observe_changes()
    node.restart()
    for _ in ("the trial", "the next check"):
        node.judge(SOUND)
    node.packages["iptables"] = "1.8.8-1"
    _install_fixed_build(node)
    for _ in ("the candidate", "the known-good"):
        node.restart()
        node.judge(NO_ROUTES)
    said = run(node, "why", io.StringIO())
    assert re.search(r"suspected of this fault:\s+iptables 1.8.8-1 \(new\), likely\n  \w", said)


def test_why_screen_hides_old_failure_reason_after_a_later_trial(root: Path) -> None:
    node = recovered(root)
    assert "the kernel refused a program" in run(node, "why")
    assert json.loads(run(node, "why --json").partition("\n")[2])["failure"]["release"] == NEW
    commands = ("why", "why --verbose", "status")
    _install_fixed_build(node)
    later = [run(node, command) for command in commands]
    node.restart()
    later += [run(node, command) for command in commands]
    node.judge(SOUND)
    later += [run(node, command) for command in commands]
    for said in later:
        assert not re.search("testcni|refused|cause|came with", said), said
    assert json.loads(run(node, "why --json").partition("\n")[2])["failure"] is None


def test_why_screen_still_shows_failure_cause_after_many_later_events(root: Path) -> None:
    node = recovered(root)
    for _ in range(MAX_TIMELINE):
        node.happens(Held(at=node.host.timestamp(), why="until Monday"))
    said = run(node, "why", io.StringIO())
    assert re.search(
        rf"{NEW} failed at .*\n\n  cause +the kernel refused a program", said, re.MULTILINE
    )


def test_verify_as_non_root_returns_unsure_and_suggests_sudo(root: Path) -> None:
    node = steady_with_a_known_good(root)
    records.save(node.host, BASELINES, (baseline(),))
    with as_nobody():
        said = run(node, "verify")
    assert said.startswith("$ trialboot verify\nUNSURE\n")
    assert said.endswith("'sudo trialboot verify'\n[ends with 2]\n")


def test_scenarios_and_recorded_text_files_match_one_to_one() -> None:
    assert {path.stem for path in HERE.glob("*.txt")} == {*STORIES, *VARIANTS}
