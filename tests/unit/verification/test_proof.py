"""Active proof around its sockets: asked for, remembered, and not known where it failed."""

from dataclasses import replace
from datetime import datetime, timezone
from pathlib import Path
from typing import Any

import pytest

from tests.fakes.folder import write
from tests.unit.core.checks.samples import NETWORK
from trialboot.config import Config, ProveConfig
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.checks.network.active_proof import (
    ProofResult,
    TargetResult,
    check_active_proof,
)
from trialboot.core.checks.network.ping_plan import PingRequest
from trialboot.core.errors import HostError
from trialboot.core.verdict import CheckAnswer
from trialboot.host.host import Host
from trialboot.records import ping_records
from trialboot.records.cluster_view_records import REACHED
from trialboot.verification import proof as proving

LAST_ANSWER = Config(prove=ProveConfig(enabled=True))
PROOF = ProofResult(
    pods=("lxc*",),
    reaches=(
        TargetResult(target="gateway", reached=True),
        TargetResult(target="b", reached=False, why="no"),
    ),
)


def refuse(*words: Any, **_: Any) -> Any:
    raise HostError(f"{words[3]} {words[4]}: no")


def test_nothing_is_sent_if_pings_are_disabled(tmp_path: Path) -> None:
    (tmp_path / "run/systemd/system").mkdir(parents=True)
    silent = Config(prove=ProveConfig(pings=False))
    assert (
        proving.run_proof_via_systemd_service(Host(root=tmp_path), silent, PingRequest()) is None
    )


def test_no_pings_are_sent_without_systemd(tmp_path: Path) -> None:
    assert (
        proving.run_proof_via_systemd_service(Host(root=tmp_path), Config(), PingRequest()) is None
    )


def test_active_proof_result_is_unknown_if_its_service_cannot_start(tmp_path: Path) -> None:
    (tmp_path / "run/systemd/system").mkdir(parents=True)
    found = proving.run_proof_via_systemd_service(
        Host(root=tmp_path, call=refuse), LAST_ANSWER, PingRequest()
    )
    assert found == Unknown("StartUnit trialboot-prove.service: no")


def test_proof_check_does_not_fail_if_ping_service_cannot_start(tmp_path: Path) -> None:
    (tmp_path / "run/systemd/system").mkdir(parents=True)
    found = proving.run_proof_via_systemd_service(
        Host(root=tmp_path, call=refuse), Config(), PingRequest()
    )
    assert found == ProofResult(pods=(), untried="StartUnit trialboot-prove.service: no")
    assert check_active_proof(found, ("gateway",)).answer is CheckAnswer.PASS


def test_proof_without_pods_does_not_erase_record_of_reached_targets(tmp_path: Path) -> None:
    host = Host(root=tmp_path)
    assert proving.load_reached_targets(host) is None
    proving.store_reached_targets(host, PROOF)
    assert proving.load_reached_targets(host) == ("gateway",)
    proving.store_reached_targets(host, ProofResult(pods=()))
    assert proving.load_reached_targets(host) == ("gateway",)


@pytest.mark.parametrize("content", ["", "{", '{"format": 1, "value": [1]}'])
def test_corrupt_record_of_reached_targets_is_moved_aside_and_rewritten(
    tmp_path: Path, content: str
) -> None:
    host = Host(root=tmp_path, now=lambda: datetime(2026, 1, 2, tzinfo=timezone.utc))
    record = host.path(REACHED)
    record.parent.mkdir(parents=True)
    record.write_text(content)
    assert isinstance(proving.load_reached_targets(host), Unknown)
    proving.store_reached_targets(host, PROOF)
    assert proving.load_reached_targets(host) == ("gateway",)
    (aside,) = record.parent.glob("reached.json.unreadable-*")
    assert aside.read_text() == content


def test_proof_runs_with_the_valid_settings_of_a_faulty_configuration(tmp_path: Path) -> None:
    write(tmp_path, "/etc/trialboot/trialboot.toml", 'mode = "ARMED"\n[prove]\npings = false\n')
    (tmp_path / "proc").mkdir()
    host = Host(root=tmp_path)
    proving.hand_network_over(host, replace(NETWORK, links=()))
    proving.run_proof_and_store_result(host)
    assert ping_records.PROOF.load(host) == ProofResult(pods=())


def test_service_gets_the_samples_links_but_not_its_routes(tmp_path: Path) -> None:
    (tmp_path / "run/systemd/system").mkdir(parents=True)
    host = Host(root=tmp_path, call=refuse)
    proving.run_proof_via_systemd_service(host, Config(), PingRequest(), NETWORK)
    handed = ping_records.PING_NETWORK.load(host)
    assert NETWORK.routes
    assert handed == replace(NETWORK, routes=(), rules=(), attachments=(), sysctls=())
