"""What a released version has left on a node opens whole, and keeps its values.

Its own code wrote the records (see `lives.py`). These are the files that are read again,
but for the cache of hashes.
"""

import json
import shutil
from pathlib import Path
from typing import Any, Final

import pytest

from tests.fakes.folder import folder_host
from tests.unit.released.lives import FOLDER, each, name_of
from tests.vm.released import RELEASES
from trialboot.core.baseline.baseline import Baseline
from trialboot.core.basic_host_facts import ApiServerContact, Package
from trialboot.core.checks.accepted_losses import AcceptedLoss, LastLostItems
from trialboot.core.checks.network.active_proof import ProofResult
from trialboot.core.checks.no_baseline_reason import NoBaselineReason
from trialboot.core.kubernetes.remembered_pods import KnownWorkloads
from trialboot.core.packages.node_versions import VersionSighting
from trialboot.core.packages.transaction import Transaction
from trialboot.core.record_codec import to_json_value as plain
from trialboot.core.rollout.board import BoardMembership, LastBoardAnswer, OneShotAwaitingTurn
from trialboot.core.rollout.may_reboot_polls import MayRebootPolls
from trialboot.core.sample.cluster_view import ClusterView
from trialboot.core.status_enums import Phase
from trialboot.core.trial.actions import Keep, PinKnownGood, UpdateNode
from trialboot.core.trial.desired_node_state import DesiredNodeState
from trialboot.core.trial.events import Judgement
from trialboot.core.trial.execution.observe_mode import ObservedBoots
from trialboot.core.trial.held_back_firmware import FirmwareFailure
from trialboot.core.trial.how_boots_ended import BootEnds
from trialboot.core.trial.next_boot_summary import NextBoot
from trialboot.core.trial.queries.boot_marker_evidence import PredictedBoot
from trialboot.core.trial.queries.downtime import Downtime
from trialboot.core.trial.queries.pending_update import PendingUpdate
from trialboot.core.trial.state import Decision
from trialboot.core.trial.state_machine.drill import DrillOrder
from trialboot.core.update.host_snapshot import BootedSet, StartedLoaderPrograms
from trialboot.core.update.used_modules import UsedModule
from trialboot.daemon.upgrade_turn import UpgradeTurnRecord
from trialboot.features.fleet.rules.polls.poll_state import PollState
from trialboot.features.fleet.rules.polls.storage_reads import VolumeReading
from trialboot.features.fleet.rules.soaks.soak_checks import SoakBaseline
from trialboot.features.fleet.rules.turns.turn_reservation import TurnReservation
from trialboot.features.history.rules.boots import PastBoot
from trialboot.features.load_test.rules.result import KeptObjectsManifest, LoadTestResults
from trialboot.features.notify.rules.notification import PendingDelivery, StateBehindNotifications
from trialboot.features.rehearsal.rules.result import RehearsalResult
from trialboot.host import records
from trialboot.package_rollout.failures.package_results import (
    PackageResults,
    UpgradeRequest,
)
from trialboot.package_rollout.stops.skipped_upgrade import SkippedUpgrade
from trialboot.package_rollout.stops.upgrade_stops import UpgradeStops
from trialboot.package_rollout.stops.waiting_packages import WaitingPackages
from trialboot.package_rollout.turn.turn_states import TurnState
from trialboot.package_rollout.turn.upgrade_turn import UpgradeTurn
from trialboot.records import node_object_records, trial_records
from trialboot.records.earlier_verification_records import UsualKernelErrors
from trialboot.records.migrations import FirmwareOfFailedUpdate
from trialboot.records.package_result_records import RESULTS, TURN
from trialboot.records.worker_trouble import Trouble

RECORDS: Final = FOLDER / "0.1.0"
KINDS: Final[dict[str, Any]] = {
    "absence": Downtime,
    "accepted": tuple[AcceptedLoss, ...],
    "api-server": ApiServerContact,
    "behind": PendingUpdate,
    "boot-duration": float,
    "brought-firmware": tuple[FirmwareOfFailedUpdate, ...],
    "cluster-services": ClusterView,
    "cluster-size": int,
    "contracts": tuple[Baseline, ...],
    "counters": tuple[tuple[str, int], ...],
    "decision": Decision,
    "delivered": node_object_records.DeliveredNodeState,
    "drill": DrillOrder,
    "due-verdict": tuple[str, ...],
    "ends": BootEnds,
    "fleet-firmware": tuple[FirmwareFailure, ...],
    "foretold": PredictedBoot,
    "history": tuple[PastBoot, ...],
    "judgement": Judgement,
    "kept-boots": tuple[str, ...],
    "kernel-errors": UsualKernelErrors,
    "last-sound": Judgement,
    "load-test": LoadTestResults,
    "looked": PollState,
    "losses": LastLostItems,
    "next-unknown": str,
    "node-at-rest": str,
    "node-versions": tuple[Package, ...],
    "node-versions-seen": VersionSighting,
    "notified": StateBehindNotifications,
    "objects": KeptObjectsManifest,
    "observed": ObservedBoots,
    "outlook": NextBoot,
    "package-results": PackageResults,
    "package-waits": WaitingPackages,
    "packages": tuple[Package, ...],
    "packages-with-settings": tuple[Package, ...],
    "polled-node": str,
    "proof": ProofResult,
    "questions": MayRebootPolls,
    "ran": BootedSet,
    "reached": tuple[str, ...],
    "reboot-question": str,
    "rehearsal": RehearsalResult,
    "reservation": TurnReservation,
    "settled": float,
    "soak": SoakBaseline,
    "started": StartedLoaderPrograms,
    "transactions": tuple[Transaction, ...],
    "unlearned": NoBaselineReason,
    "upgrade-done": str,
    "upgrade-left-out": WaitingPackages,
    "upgrade-plan": tuple[str, ...],
    "upgrade-request": UpgradeRequest,
    "upgrade-skipped": SkippedUpgrade,
    "upgrade-stops": UpgradeStops,
    "upgrade-turn": UpgradeTurn,
    "used-modules": tuple[UsedModule, ...],
    "volumes": VolumeReading,
    "waiting": OneShotAwaitingTurn,
    "wish": DesiredNodeState,
    "work": KnownWorkloads,
}
PHASES: Final = {
    "armed": Phase.ARMED,
    "reserved": Phase.ARMED,
    "recovered": Phase.RECOVERED,
    "rolled-back": Phase.RECOVERED,
    "hung": Phase.RECOVERED,
    "in-doubt": Phase.RECOVERED,
    "unproven": Phase.RECOVERED,
    "failed-on-probation": Phase.CONDEMNED,
}
"""The phase of each part in which the node was not steady."""
UNUSED: Final = {
    *("Check.is_runtime_only", "Entry.blamed_before", "Leave.is_for_broken_nodes", "Trial.cures"),
    *("PackageFailure.likely", "PackageResults.passed_turn", "PackageResults.sound_since"),
}
FILES: Final = sorted(
    path
    for path in (*RECORDS.iterdir(), *FOLDER.glob("*/*/var/**/*"), *FOLDER.glob("*/*/run/**/*"))
    if path.is_file() and path.name != "state.json" and path.parent.name != "verdicts"
)
"""`test_other_files.py` reads the state file, the bundles, and what boot loaders need."""


def _kind_of(path: Path) -> Any:
    """Return what a record holds; a file that is not known here fails the test."""
    if path.parent.name == "notices":
        return PendingDelivery
    if path.name in {"fleet.json", "leave"}:
        return BoardMembership if "lib" in path.parts else LastBoardAnswer
    return Trouble if path.suffix == ".trouble" else KINDS[path.stem]


def without_unused_keys(stored: Any) -> Any:
    """Leave out what a migration drops. The turn takes two keys of the package results over."""
    if isinstance(stored, list):
        return list(map(without_unused_keys, stored))
    if not isinstance(stored, dict):
        return stored
    kept = (key for key in stored if f"{stored.get('is')}.{key}" not in UNUSED)
    return {key: without_unused_keys(stored[key]) for key in kept}


def assert_kept(stored: Any, read: Any) -> None:
    """All that was stored is there after reading; fields that are new since may come beside it."""
    if isinstance(stored, dict):
        for key, value in stored.items():
            assert_kept(value, read[key])
    elif isinstance(stored, list):
        assert len(read) == len(stored)
        for one, other in zip(stored, read, strict=True):
            assert_kept(one, other)
    else:
        assert read == stored


@pytest.mark.parametrize("path", FILES, ids=name_of)
def test_a_released_record_opens_whole(path: Path) -> None:
    record = records.load(folder_host(path.parent), f"/{path.name}", _kind_of(path))
    stored, read = json.loads(path.read_text())["value"], plain(record)
    assert_kept(without_unused_keys(stored), read)


@each("path", "*/var/lib/trialboot/upgrade-turn.json")
def test_turn_that_was_under_way_goes_on(path: Path, tmp_path: Path) -> None:
    shutil.copytree(path.parents[3], tmp_path, dirs_exist_ok=True)
    host = folder_host(tmp_path)
    turn = UpgradeTurnRecord(host).turn
    assert turn.state is (TurnState.VERIFYING if host.exists(RESULTS) else TurnState.GRANTED)
    assert_kept(json.loads(path.read_text())["value"], plain(turn))
    assert TURN.load(host) == UpgradeTurnRecord(host).turn == turn


def test_turn_that_0_9_0_has_deleted_does_not_come_back_from_its_copy(tmp_path: Path) -> None:
    shutil.copytree(FOLDER / "0.9.0/failed-packages", tmp_path, dirs_exist_ok=True)
    host = folder_host(tmp_path)
    host.path(TURN).unlink()
    assert UpgradeTurnRecord(host).turn is TURN.load(host) is None


def test_answer_opens_without_its_orders_and_its_note_on_a_budget(tmp_path: Path) -> None:
    released = FOLDER / "0.10.0/soaking/run/trialboot"
    stored = json.loads((released / "fleet.json").read_text())
    stored["value"] |= {
        "lacks_budget": True,
        "recall": {"is": "Recall", "fingerprint": "f", "part": "kernel 2"},
        "package_finding": {"is": "PackageFinding", "at": stored["value"]["at"]},
    }
    (tmp_path / "fleet.json").write_text(json.dumps(stored))
    found, other = (
        records.load(folder_host(x), "/fleet.json", LastBoardAnswer) for x in (tmp_path, released)
    )
    assert isinstance(found, LastBoardAnswer)
    assert found == other


def test_each_release_has_its_folder() -> None:
    assert {folder.name for folder in FOLDER.iterdir()} == RELEASES.keys()


def test_each_kind_of_record_is_there() -> None:
    assert KINDS.keys() - {path.stem for path in FILES} == set()


def test_the_released_decision_says_what_it_said_then() -> None:
    decision = records.load(folder_host(RECORDS), "/decision.json", Decision)
    assert isinstance(decision, Decision)
    trial = decision.trial
    assert (trial.phase, trial.pinned, decision.todo) == (Phase.RECOVERED, True, ())
    assert trial.known_good is not None
    assert trial.known_good.release.startswith("6.12")
    assert [failed.release[:1] for failed in trial.condemned] == ["7"]


@each("path", "*/var/lib/trialboot/decision.json")
def test_the_decision_says_in_which_phase_the_node_was(path: Path) -> None:
    part = path.parents[3]
    phase = PHASES.get(part.name, Phase.STEADY)
    trial = trial_records.read_trial(folder_host(part))
    assert (trial.phase, trial.pinned, trial.report_only) == (phase, True, "")


def test_a_decision_that_was_cut_short_still_has_its_actions() -> None:
    decision = trial_records.read_decision(folder_host(FOLDER / "0.3.0/first-verdict"))
    assert isinstance(decision, Decision)
    assert [type(action) for action in decision.todo] == [Keep, PinKnownGood, UpdateNode]
