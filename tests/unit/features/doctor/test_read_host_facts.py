"""Doctor's look at a host: each part by itself, and nothing is remembered."""

import os
import shutil
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from tests.fakes import kubelet, pki
from tests.fakes.apiserver import ApiServer
from tests.fakes.folder import folder_host
from tests.fakes.kube_longhorn import run_longhorn_on
from tests.system.packages import STARTED_BY_BOOT
from tests.unit.boot_hosts import protected
from tests.unit.cli.shell import Shell
from tests.unit.core.trial.flat import flat_trial
from tests.unit.screens.verdicts import with_an_old_library, with_cilium
from tests.unit.workers.debian_host import OLD, Debian, debian
from trialboot.core import daemon_paths
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.errors import HostError
from trialboot.core.rollout.board import BoardMembership
from trialboot.core.status_enums import ProtectionLevel
from trialboot.core.trial.next_boot_summary import NextBoot
from trialboot.core.trial.state import Decision
from trialboot.features.doctor.read_host_facts import read_host_facts
from trialboot.features.doctor.rules.diagnosis import diagnose
from trialboot.features.doctor.rules.facts_and_rows import (
    BoardStatus,
    DiskSpace,
    DoctorFacts,
    KnownGoodFacts,
)
from trialboot.host import records
from trialboot.records import fleet_records, next_and_past_boot_records, trial_records
from trialboot.workers import snapshot
from trialboot.writers.boot_store import boot_sets
from trialboot.writers.boot_store.boot_sets import BootSetSources


def look(host: Debian) -> DoctorFacts:
    return read_host_facts(host.host)


def keep_what_runs(host: Debian, *, pinned: bool) -> None:
    snapshot.work(host.host)
    found: Any = records.load(host.host, next_and_past_boot_records.NEXT_BOOT, NextBoot)
    good = found.running.boot_set
    boot_sets.keep_boot_set(
        host.host,
        good,
        BootSetSources(
            kernel=f"/boot/vmlinuz-{OLD}",
            initrds=(f"/boot/initrd.img-{OLD}",),
            firmware="/lib/firmware",
        ),
    )
    trial = flat_trial(known_good=good, pinned=pinned)
    trial_records.save_decision(host.host, Decision(trial=trial))


def test_debian_host_is_examined_without_writing_state(tmp_path: Path) -> None:
    seen = look(debian(tmp_path))
    assert seen.as_root is True
    assert (seen.uncontrolled, seen.kept, seen.daemon) == ("", None, "")
    assert isinstance(seen.running, str)
    assert "panic=10" in seen.running
    assert seen.following == seen.running.partition(" ")[2]
    assert isinstance(seen.boot, DiskSpace)
    sizes = [f"boot/vmlinuz-{OLD}", f"boot/initrd.img-{OLD}"]
    assert seen.boot.needed == sum((tmp_path / name).stat().st_size for name in sizes)
    found = diagnose(seen)
    assert found.level is ProtectionLevel.PANIC_ONLY
    assert not (tmp_path / "var/lib/trialboot").exists()


def test_missing_entry_and_changed_files_of_known_good_are_detected(tmp_path: Path) -> None:
    host = debian(tmp_path)
    keep_what_runs(host, pinned=False)
    kept = look(host).kept
    assert isinstance(kept, KnownGoodFacts)
    assert (kept.release, kept.pinned, kept.damage) == (OLD, False, ())
    assert not kept.entry_has_booted
    keep_what_runs(host, pinned=True)
    kept = look(host).kept
    assert isinstance(kept, KnownGoodFacts)
    # It lies whole in the boot store, and no menu has its entry.
    assert kept.damage == ("the boot menu has no entry for the known-good any more",)
    (tmp_path / f"boot/trialboot/{kept.fingerprint}/vmlinuz").write_text("other")
    kept = look(host).kept
    assert isinstance(kept, KnownGoodFacts)
    assert isinstance(kept.damage, tuple)
    assert "vmlinuz has changed since it was kept" in kept.damage[0]


def test_known_good_damage_is_unknown_if_check_cannot_run(tmp_path: Path) -> None:
    host = debian(tmp_path)
    keep_what_runs(host, pinned=True)
    (tmp_path / "proc/version").unlink()
    kept = look(host).kept
    assert isinstance(kept, KnownGoodFacts)
    assert isinstance(kept.damage, Unknown)


def test_corrupt_decision_record_is_unknown_and_left_untouched(tmp_path: Path) -> None:
    host = debian(tmp_path)
    record = host.write("/var/lib/trialboot/decision.json", "garbage")
    assert isinstance(look(host).kept, Unknown)
    assert record.read_text() == "garbage"


def test_needed_boot_space_and_initrd_watchdog_are_unknown_if_initrd_is_missing(
    tmp_path: Path,
) -> None:
    host = debian(tmp_path)
    (tmp_path / f"boot/initrd.img-{OLD}").unlink()
    seen = look(host)
    assert isinstance(seen.boot, Unknown)
    assert isinstance(seen.watchdogs.early, Unknown)


def test_missing_boot_menu_makes_dependent_facts_unknown(tmp_path: Path) -> None:
    host = debian(tmp_path)
    shutil.rmtree(tmp_path / "boot/grub")
    seen = look(host)
    assert isinstance(seen.menu, Unknown)
    assert isinstance(seen.protection, Unknown)
    assert isinstance(seen.following, Unknown)
    assert isinstance(seen.watchdogs.early, Unknown)
    assert seen.grub is None


def test_state_file_age_and_unreachable_daemon_are_reported(tmp_path: Path) -> None:
    host = debian(tmp_path)
    assert isinstance(look(host).state_age, Unknown)
    state = host.write(daemon_paths.STATE_FILE, "{}")
    then = host.host.now().timestamp() - 90
    os.utime(state, (then, then))
    assert look(host).state_age == 90.0

    def nobody(*_: Any, **__: Any) -> Any:
        raise HostError("nobody has the name")

    seen = read_host_facts(folder_host(tmp_path, call=nobody))
    assert seen.daemon == "nobody has the name"
    assert isinstance(seen.watchdogs.runtime, Unknown)


def test_untestable_ebpf_objects_are_reported(tmp_path: Path) -> None:
    host = debian(tmp_path)
    assert look(host).untried == ""
    with_cilium(host.host)
    assert look(host).untried == ""
    with_an_old_library(host.host)
    assert look(host).untried.startswith("3 of 4 objects could not be tried: bpf_lxc.o, ")


def test_unit_without_wants_symlink_counts_as_disabled(tmp_path: Path) -> None:
    host = debian(tmp_path)
    source = Path(__file__).parents[4] / "systemd"
    for file in (*source.glob("trialboot*"), *source.glob("trialboot*/*.conf")):
        if file.is_file() and file.suffix != ".example":
            host.write(f"/usr/lib/systemd/system/{file.relative_to(source)}", file.read_text())
    assert set(look(host).disabled) == STARTED_BY_BOOT
    host.write("/etc/systemd/system/multi-user.target.wants/trialbootd.service", "")
    host.write("/usr/lib/systemd/system/sysinit.target.wants/trialboot-mark.service", "")
    enabled = {"trialbootd.service", "trialboot-mark.service"}
    assert set(look(host).disabled) == STARTED_BY_BOOT - enabled


# --- the rollout board ---------------------------------------------------------------------------


@pytest.fixture(scope="module")
def keys(tmp_path_factory: pytest.TempPathFactory) -> pki.PKI:
    return pki.make(tmp_path_factory.mktemp("pki"))


@pytest.fixture
def server(keys: pki.PKI) -> Iterator[ApiServer]:
    with ApiServer(keys) as api_server:
        api_server.add_node("node-a")
        yield api_server


@pytest.fixture
def node(tmp_path: Path, keys: pki.PKI, server: ApiServer) -> Debian:
    """Give a host with a kubelet's credential for the API server."""
    kubelet.install(tmp_path, keys, server.url)
    return debian(tmp_path)


def test_board_is_not_queried_without_kubelet_credential(tmp_path: Path) -> None:
    assert read_host_facts(debian(tmp_path).host).board is None


@pytest.mark.parametrize(
    "text", ["node.enabled = false", 'fleet.lock = "https://lock.example"', "mod = 1"]
)
def test_board_is_not_read_if_disabled_or_fleetlock_is_used_or_config_is_invalid(
    node: Debian, text: str
) -> None:
    node.write("/etc/trialboot/trialboot.toml", text)
    assert read_host_facts(node.host).board is None


def test_board_is_detected_as_soon_as_configmap_exists(node: Debian, server: ApiServer) -> None:
    assert look(node).board == BoardStatus(seen=False)
    server.add_board()
    assert look(node).board == BoardStatus(seen=True, has_policies=True)
    assert server.writes == []
    assert not node.host.exists(daemon_paths.STATE)


def test_deleted_board_is_reported_missing_despite_stored_membership(
    node: Debian, server: ApiServer
) -> None:
    records.save(node.host, fleet_records.MEMBERSHIP, BoardMembership(seen=True))
    server.add_board()
    server.cluster.board = None
    assert look(node).board == BoardStatus(seen=False)


def test_invalid_board_settings_are_reported(node: Debian, server: ApiServer) -> None:
    server.add_board({"soak": "an hour"})
    board = look(node).board
    assert isinstance(board, BoardStatus)
    assert board.mistakes == (
        "soak: «an hour» is not a duration such as 1h30m, so one day is used",
    )


def test_unreachable_api_server_is_not_reported_as_missing_board(
    node: Debian, server: ApiServer
) -> None:
    server.refuse_connections()
    assert isinstance(look(node).board, Unknown)
    records.save(node.host, fleet_records.MEMBERSHIP, BoardMembership(seen=True))
    board = look(node).board
    assert isinstance(board, BoardStatus)
    assert "did not answer" in board.trouble


def test_node_that_runs_longhorn_is_warned_if_it_may_not_read_it(
    node: Debian, server: ApiServer
) -> None:
    server.add_board()
    server.cluster.longhorn.set_node("node-a")
    server.cluster.longhorn.may_be_read = False
    assert look(node).longhorn is None
    run_longhorn_on(node.host)
    (row,) = (row for row in diagnose(look(node)).rows if row.subject == "Longhorn")
    assert row.is_warning
    assert row.found.endswith("nodes have no right to list nodes.longhorn.io")
    server.cluster.longhorn.may_be_read = True
    assert look(node).longhorn == ""
    server.refuse_connections()
    assert isinstance(look(node).longhorn, Unknown)


def test_lost_read_access_to_known_board_is_reported(node: Debian) -> None:
    records.save(node.host, fleet_records.MEMBERSHIP, BoardMembership(seen=True))
    board = look(node).board
    assert isinstance(board, BoardStatus)
    assert "nodes have no right to read" in board.trouble


def test_corrupt_membership_record_makes_board_status_unknown(node: Debian) -> None:
    for path in (fleet_records.MEMBERSHIP, f"{daemon_paths.STATE}/copies/fleet.json"):
        node.write(path, "garbage")
    assert isinstance(look(node).board, Unknown)


def test_arm_command_reports_board_and_triggers_daemon_poll(
    tmp_path: Path, keys: pki.PKI, server: ApiServer
) -> None:
    shell = Shell(protected(tmp_path))
    kubelet.install(tmp_path, keys, server.url)
    server.add_board()
    assert shell.run("arm") == 0
    assert "fleet: the nodes take turns on the rollout board" in shell.err
    assert shell.asked == ["Reload", "LookAtBoard"]


def test_automatic_reboots_are_a_fault_only_in_a_cluster(node: Debian) -> None:
    node.host.path("/var/lib/dpkg/status").unlink(missing_ok=True)
    node.write("/etc/dnf/automatic.conf", "[commands]\napply_updates=yes\nreboot=when-needed\n")
    timer = node.host.path("/etc/systemd/system/timers.target.wants/dnf-automatic.timer")
    timer.parent.mkdir(parents=True, exist_ok=True)
    timer.symlink_to("/usr/lib/systemd/system/dnf-automatic.timer")
    (row,) = (row for row in diagnose(look(node)).rows if row.subject == "automatic reboots")
    assert row.is_warning
    assert row.remedy.startswith("set reboot to «never» in /etc/dnf/automatic.conf")
    node.write("/etc/trialboot/trialboot.toml", "node.enabled = false")
    assert look(node).automatic_reboot is None
