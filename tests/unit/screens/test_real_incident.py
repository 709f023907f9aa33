"""The screens of a real outage: Cilium 1.20 exits on Debian's Linux 7.2.

The verdicts and the CNI's images are replayed from the node's two bundles. The times, the packages
and the command lines are those of its records. Today's state machine decides the rest.
"""

import io
import re
from contextlib import redirect_stdout
from dataclasses import replace
from pathlib import Path
from typing import Final

from tests.fakes.folder import folder_host
from tests.unit import recorded
from tests.unit.core.checks.samples import boot_set
from tests.unit.report.states import next_boot, state
from trialboot.cli.replay import replay_command
from trialboot.core.checks.cni_version import describe_cni_version
from trialboot.core.packages.package_changes import PackageChange
from trialboot.core.packages.transaction import PackageRunState, Transaction
from trialboot.core.trial.events import Booted, Event, Judgement, SnapshotTaken
from trialboot.core.trial.state import Trial
from trialboot.core.trial.state_machine.transitions import step
from trialboot.core.trial.state_types import BootSetWithEntry, Pinned
from trialboot.core.trial.trial_settings import TrialSettings
from trialboot.core.update.suspects import compare_boot_sets
from trialboot.core.update.update import Update
from trialboot.features.bundle.bundle_file import Bundle, unpack_bundle
from trialboot.features.bundle.replay import replay_bundle
from trialboot.report.layout.screen_layout import TerminalStyle, render_blocks
from trialboot.report.screens.why_screen import build_why_screen

HERE: Final = Path(__file__).parent
BUNDLES: Final = HERE.parent / "features/bundle/recorded"
FAILED_FILE: Final = "worse/cilium-refused-by-7.2.json.gz"
FAILED, PASSED = (
    unpack_bundle((BUNDLES / name).read_bytes())
    for name in (FAILED_FILE, "sound/fixed-cilium-on-7.2.json.gz")
)
OLD, NEW = "6.12.122+deb12-cloud-amd64", "7.2.13+deb14-cloud-amd64"
GOOD: Final = BootSetWithEntry(
    entry="good", boot_set=replace(boot_set("a"), release=OLD, command_line="ro")
)
TRIED: Final = BootSetWithEntry(
    entry="new",
    boot_set=replace(boot_set("a"), release=NEW, kernel="b", command_line="ro panic=10"),
    summary=f"switches the kernel {OLD} → {NEW} and changes the kernel command line",
)
APT: Final = Transaction(
    key="1",
    manager="apt",
    boot="1",
    opened_at=1.0,
    time="2026-12-31T15:10:52Z",
    state=PackageRunState.CLOSED,
    command=f"apt-get install -y linux-image-{NEW}",
    changes=tuple(
        PackageChange(
            name=f"linux-{name}-{NEW}", architecture="amd64", before="", after="7.2.13-1"
        )
        for name in ("base", "binary", "image", "modules")
    ),
)


def images_of(bundle: Bundle) -> tuple[tuple[str, str], ...]:
    baseline = bundle.recording.expectations.known_baseline
    assert baseline
    return baseline.cni.images


def wanted_with(bundle: Bundle) -> BootSetWithEntry:
    cni = tuple(f"cni {agent} {image}" for agent, image in images_of(bundle))
    update = Update(parts=("argument panic=10", f"kernel {NEW} #1"), dependencies=cni)
    return replace(TRIED, update=update)


def at(clock: str) -> str:
    return f"2026-12-31T{clock}Z"


def after(trial: Trial, *events: Event) -> Trial:
    for event in events:
        trial = step(trial, event, TrialSettings(armed=True, second_trial=True)).trial
    return trial


def booted(clock: str, boot: str, running: BootSetWithEntry) -> Booted:
    return Booted(at=at(clock), boot=boot, running=running, once_pending=False)


RECOVERED: Final = after(
    Trial(pin=Pinned(GOOD.boot_set)),
    booted("14:46:00", "1", GOOD),
    SnapshotTaken(at=at("15:14:42"), wanted=wanted_with(FAILED), once=None),
    booted("15:21:38", "2", TRIED),
    Judgement(at=at("15:24:12"), boot="2", verdict=replay_bundle(FAILED)),
    booted("15:27:49", "3", GOOD),
    Judgement(at=at("15:33:00"), boot="3", verdict=replay_bundle(PASSED)),
)
ARMED: Final = after(
    RECOVERED, SnapshotTaken(at=at("15:46:00"), wanted=wanted_with(PASSED), once=None)
)


def why(trial: Trial, bundle: Bundle, *, verbose: bool = False) -> str:
    seen = next_boot(
        *compare_boot_sets(GOOD.boot_set, TRIED.boot_set),
        running=GOOD,
        wanted=wanted_with(bundle),
        cni=describe_cni_version(images_of(bundle)),
    )
    screen = build_why_screen(state(trial, next_boot=seen, transactions=(APT,)), verbose=verbose)
    return "\n".join(render_blocks(screen.to_blocks(), TerminalStyle(width=80))) + "\n"


def test_why_names_cilium_first_and_not_trialboots_own_argument() -> None:
    recorded.compare(HERE / "incident/recovered.txt", why(RECOVERED, FAILED))
    for verbose in (False, True):
        said = " ".join(why(RECOVERED, FAILED, verbose=verbose).split())
        assert f"To do: upgrade Cilium v1.20.1 to a version that supports {NEW};" in said
        assert "refuses 'bpf_set_retval as Cilium asks for it'" in said
        assert not re.search(r"panic=10|dpkg --remove|\(and \d+ more\)", said)


def test_why_leads_with_the_reason_for_the_new_trial() -> None:
    said = why(ARMED, PASSED)
    recorded.compare(HERE / "incident/armed_again.txt", said)
    assert said.splitlines()[2].endswith("a new trial with another image of cilium-agent")


def test_replay_of_the_bundle_gives_the_same_advice() -> None:
    with redirect_stdout(io.StringIO()) as screen:
        replay_command(folder_host(BUNDLES), bundle=f"/{FAILED_FILE}")
    said = screen.getvalue()
    assert said.endswith(f"To do: upgrade Cilium v1.20.1 to a version that supports {NEW}\n")
    assert "panic=10" not in said
