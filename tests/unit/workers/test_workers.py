"""The other workers: each leaves its result, or why it failed, in a file."""

import json
import os
import subprocess
import sys
from collections.abc import Callable
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

import pytest

from tests.unit.privileges import require_sys_admin
from tests.unit.report.states import state, trial
from tests.unit.workers.debian_host import BOOT, NEXT_BOOT, OLD, Debian, debian
from trialboot.core.basic_host_facts import BootId, Unknown
from trialboot.core.errors import HostError, StoreError
from trialboot.core.migrations.steps import SCHEMA
from trialboot.core.status_enums import Outcome, Phase
from trialboot.core.trial.events import Judgement
from trialboot.core.trial.next_boot_summary import NextBoot
from trialboot.core.update.host_snapshot import Snapshot
from trialboot.core.verdict import Verdict
from trialboot.features.load_test.load_test import MANIFEST
from trialboot.features.load_test.rules.result import KeptObjectsManifest, LoadTestResults
from trialboot.features.load_test.stored_load_test import RESULT
from trialboot.host import records
from trialboot.records import next_and_past_boot_records, node_object_records, verdict_records
from trialboot.records.snapshot_records import SNAPSHOT
from trialboot.report import state_file
from trialboot.workers import boot_check, keep_objects, load_test, node, render, snapshot
from trialboot.writers import hash_cache

AT = "2026-01-01T00:00:00Z"


# --- snapshot -----------------------------------------------------------------------------------


def test_snapshot_worker_stores_next_boot_and_full_snapshot(tmp_path: Path) -> None:
    host = debian(tmp_path).host
    snapshot.work(host)
    next_boot = records.load(host, next_and_past_boot_records.NEXT_BOOT, NextBoot)
    assert isinstance(next_boot, NextBoot)
    assert next_boot.boot == BOOT
    assert (tmp_path / "run/trialboot/outlook.json").stat().st_mode & 0o777 == 0o600
    taken = records.load(host, SNAPSHOT, Snapshot)
    assert isinstance(taken, Snapshot)
    assert not isinstance(taken.kernel, Unknown)
    assert taken.kernel.release == OLD


def test_next_boot_is_stored_even_if_state_directory_is_unwritable(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    host = debian(tmp_path).host
    for name in ("ran", "packages-seen", "snapshot", "content-cache"):
        (tmp_path / f"var/lib/trialboot/.{name}.json.draft").mkdir(parents=True)
    (tmp_path / "run/trialboot/unstored/.packages-seen.json.draft").mkdir(parents=True)
    snapshot.work(host)
    next_boot = records.load(host, next_and_past_boot_records.NEXT_BOOT, NextBoot)
    assert isinstance(next_boot, NextBoot)
    assert not isinstance(next_boot.running, Unknown)
    assert isinstance(next_boot.packages, Unknown)
    assert "packages-seen.json cannot be written" in next_boot.packages.why
    assert "snapshot.json cannot be written" in capsys.readouterr().err


def test_snapshot_worker_leaves_corrupt_decision_record_untouched(tmp_path: Path) -> None:
    host = debian(tmp_path)
    place = host.write("/var/lib/trialboot/decision.json", "{")
    snapshot.work(host.host)
    assert place.read_text() == "{"
    assert isinstance(
        records.load(host.host, next_and_past_boot_records.NEXT_BOOT, NextBoot), NextBoot
    )


def test_snapshot_worker_does_not_modify_boot_files(tmp_path: Path) -> None:
    host = debian(tmp_path)
    before = {p: p.read_bytes() for p in (tmp_path / "boot").rglob("*") if p.is_file()}
    snapshot.work(host.host)
    assert {p: p.read_bytes() for p in before} == before
    assert host.ran == []


STOPPED = """\
import sys
from pathlib import Path
from tests.fakes.folder import folder_host
from trialboot.workers import snapshot
snapshot.exit_on_sigterm()
snapshot.work(folder_host(Path(sys.argv[1])))
"""


def test_snapshot_worker_saves_hash_cache_on_sigterm(tmp_path: Path) -> None:
    """A disk that needs longer than the unit may take would never be read to the end."""
    machine = debian(tmp_path)
    machine.write("/run/reboot-required", "")
    last = tmp_path / "run/reboot-required.pkgs"
    os.mkfifo(last)
    path = {**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)}
    with subprocess.Popen([sys.executable, "-c", STOPPED, tmp_path], env=path) as worker:
        writer = -1
        while writer < 0:
            assert worker.poll() is None, "it waits where it reads what nobody writes"
            with suppress(OSError):
                writer = os.open(last, os.O_WRONLY | os.O_NONBLOCK)
        worker.terminate()
        os.close(writer)  # a signal that comes just before a read does not interrupt it
        assert worker.wait(timeout=60) == 1
    assert hash_cache.load(machine.host)
    assert records.load(machine.host, next_and_past_boot_records.NEXT_BOOT, NextBoot) is None


# --- render -------------------------------------------------------------------------------------


def test_render_worker_writes_world_readable_metrics_file(tmp_path: Path) -> None:
    host = debian(tmp_path).host
    state_file.write_state_and_login_message(host, state(trial(Phase.STEADY)))
    render.work(host)
    page = tmp_path / "run/trialboot/metrics.prom"
    assert 'trialboot_phase{phase="steady"} 1.0' in page.read_text()
    assert page.stat().st_mode & 0o777 == 0o644


def test_render_worker_without_state_file_fails_with_hint(tmp_path: Path) -> None:
    with pytest.raises(HostError, match="trialbootd writes it soon after its start"):
        render.work(debian(tmp_path).host)


# --- node ---------------------------------------------------------------------------------------


def test_node_worker_without_desired_state_does_nothing(tmp_path: Path) -> None:
    host = debian(tmp_path)
    node.work(host.host)
    assert (host.ran, host.called) == ([], [])


def test_node_worker_moves_corrupt_desired_state_aside(tmp_path: Path) -> None:
    host = debian(tmp_path)
    host.write(node_object_records.DESIRED, "{")
    with pytest.raises(StoreError, match=r"set aside as .*; the next verdict makes a new one"):
        node.work(host.host)
    left = [path.name for path in (tmp_path / "var/lib/trialboot").iterdir()]
    assert left == ["wish.json.unreadable-20260102T123015Z"]
    assert node_object_records.load_desired_state(host.host) is None


# --- the gate of boot-complete.target -----------------------------------------------------------


def judge(host: Debian, outcome: Outcome, boot: str = BOOT) -> None:
    verdict = Verdict(outcome=outcome, reasons=("eBPF a is missing", "b"))
    records.save(
        host.host, verdict_records.JUDGEMENT, Judgement(boot=BootId(boot), at=AT, verdict=verdict)
    )


def armed(root: Path) -> Debian:
    host = debian(root)
    host.write("/etc/trialboot/trialboot.toml", 'mode = "armed"\n')
    return host


def test_boot_check_passes_immediately_in_observe_mode(tmp_path: Path) -> None:
    host = debian(tmp_path)
    boot_check.work(host.host)
    assert host.clock == 0


def test_worse_boot_passes_boot_check_if_grub_requires_it_and_boot_counting_is_off(
    tmp_path: Path,
) -> None:
    host = armed(tmp_path)
    judge(host, Outcome.WORSE)
    unit = "/usr/lib/systemd/system/grub2-common.service"
    host.write(unit, "[Unit]\nAfter=sleep.target\n")
    with pytest.raises(HostError, match="this boot is worse"):
        boot_check.work(host.host)
    host.write(unit, "[Unit]\nAfter=boot-complete.target\nRequires=boot-complete.target\n")
    boot_check.work(host.host)
    counted = "LoaderBootCountPath-4a67b082-0a4c-41cf-b6c7-440b29bb8c4f"
    host.write(f"/sys/firmware/efi/efivars/{counted}", "")
    with pytest.raises(HostError, match="this boot is worse"):
        boot_check.work(host.host)


def test_boot_check_passes_on_sound_verdict(tmp_path: Path) -> None:
    host = armed(tmp_path)
    judge(host, Outcome.SOUND)
    boot_check.work(host.host)
    assert host.clock == 0


@pytest.mark.parametrize("outcome", [Outcome.WORSE, Outcome.UNSURE])
def test_boot_check_fails_with_reason_on_worse_or_unsure_verdict(
    tmp_path: Path, outcome: Outcome
) -> None:
    host = armed(tmp_path)
    judge(host, outcome)
    with pytest.raises(HostError, match=f"this boot is {outcome}: eBPF a is missing"):
        boot_check.work(host.host)


def spoil(host: Debian) -> None:
    host.write(verdict_records.JUDGEMENT, "{")


@pytest.mark.parametrize(
    "before",
    [lambda _: None, spoil, lambda host: judge(host, Outcome.WORSE, NEXT_BOOT)],
    ids=["none", "unreadable", "of another boot"],
)
def test_boot_check_waits_for_verdict_on_current_boot(
    tmp_path: Path, before: Callable[[Debian], None]
) -> None:
    host = armed(tmp_path)
    before(host)

    def sleep(seconds: float) -> None:
        host.clock += seconds
        if host.clock >= 6:
            judge(host, Outcome.SOUND)

    boot_check.work(replace(host.host, sleep=sleep))
    assert host.clock == 6


# --- the load test ------------------------------------------------------------------------------


def test_sound_boot_writes_bpf_object_manifest_even_if_empty(tmp_path: Path) -> None:
    require_sys_admin("to list the loaded programs")
    made = debian(tmp_path)
    judge(made, Outcome.SOUND)
    host = made.host
    keep_objects.work(host)
    found = records.load(host, MANIFEST, KeptObjectsManifest)
    assert isinstance(found, KeptObjectsManifest)
    assert (found.release, found.objects) == (OLD, ())
    assert (tmp_path / "var/lib/trialboot/objects.json").stat().st_mode & 0o777 == 0o600


@pytest.mark.parametrize("outcome", [Outcome.WORSE, Outcome.UNSURE])
def test_no_bpf_objects_are_kept_on_worse_or_unsure_verdict(
    tmp_path: Path, outcome: Outcome
) -> None:
    host = debian(tmp_path)
    judge(host, outcome)
    keep_objects.work(host.host)
    assert records.load(host.host, MANIFEST, KeptObjectsManifest) is None


def test_no_bpf_objects_are_kept_without_verdict_on_current_boot(tmp_path: Path) -> None:
    host = debian(tmp_path)
    keep_objects.work(host.host)
    judge(host, Outcome.SOUND, "another boot")
    keep_objects.work(host.host)
    assert records.load(host.host, MANIFEST, KeptObjectsManifest) is None


def test_load_test_worker_writes_world_readable_result(tmp_path: Path) -> None:
    host = debian(tmp_path).host
    load_test.work(host)
    found = records.load(host, RESULT, LoadTestResults)
    assert isinstance(found, LoadTestResults)
    assert (found.boot, found.release) == (BOOT, OLD)
    assert found.not_needed == "no compiled programs of a CNI are kept"
    assert (tmp_path / "run/trialboot/load-test.json").stat().st_mode & 0o777 == 0o644


# --- how a worker begins and ends ---------------------------------------------------------------

# A worker makes its own Host: the child has a root folder of its own, in namespaces of its own.
CHILD = """
import ctypes, os, sys
libc = ctypes.CDLL(None, use_errno=True)
if libc.unshare(0x00020000):
    print("no namespaces here"); sys.exit(77)
if libc.mount(b"none", b"/", None, 0x44000, None) or libc.mount(
    b"none", b"/run", b"tmpfs", 0, None
):
    print("no mounts here"); sys.exit(77)
from trialboot.core.errors import BootStoreFullError
from trialboot.workers import service
def work(host):
    if sys.argv[1]:
        raise BootStoreFullError(sys.argv[1], "/boot/trialboot", 7)
codes = []
codes.append(service.run_worker_main("pin", work))
left = "/run/trialboot/pin.trouble"
print(codes, open(left).read() if os.path.exists(left) else None)
def crash(host):
    raise SystemExit(os.path.exists(left))
try:
    service.run_worker_main("pin", crash)
except SystemExit as crashed:
    print("left over:", crashed.code)
sys.argv[1] = ""
codes.append(service.run_worker_main("pin", work))
print(codes, os.path.exists(left))
"""


@pytest.mark.host
@pytest.mark.skipif(os.getuid() != 0, reason="needs root for a mount namespace")
def test_failed_worker_stores_its_error_and_next_run_deletes_it() -> None:
    done = subprocess.run(
        [sys.executable, "-c", CHILD, "no room in /boot"],
        env={**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)},
        capture_output=True,
        text=True,
        check=False,
    )
    if done.returncode == 77:
        pytest.skip(done.stdout.strip())
    assert done.returncode == 0, done.stderr
    first, _, rest = done.stdout.partition(" ")
    record, _, last = rest.rpartition("\n\nleft over: False\n")
    assert first == "[74]"
    trouble = {
        "is": "Trouble",
        "kind": "VaultRoomError",
        "why": "no room in /boot",
        "place": "/boot/trialboot",
        "lacks": 7,
    }
    assert json.loads(record) == {"format": 1, "schema": SCHEMA, "value": trouble}
    assert last.strip() == "[74, 0] False"
    assert done.stderr.splitlines() == ["no room in /boot"]
