"""Active proof around its sockets: asked for, remembered, and not known where it failed."""

from datetime import datetime, timezone
from pathlib import Path
from typing import Any

import pytest

from trialboot.config import Config, Prove
from trialboot.core.errors import HostError
from trialboot.core.facts import Unknown
from trialboot.core.verify.ping_plan import PingOrder
from trialboot.core.verify.proof import Proof, Reach, proof_check
from trialboot.core.verify.verdict import CheckAnswer
from trialboot.host.door import Host
from trialboot.verify import proof as proving
from trialboot.writers import store

ASKED = Config(prove=Prove(enabled=True))
PROOF = Proof(
    pods=("lxc*",),
    reaches=(Reach(target="gateway", reached=True), Reach(target="b", reached=False, why="no")),
)


def refuse(*words: Any, **_: Any) -> Any:
    raise HostError(f"{words[3]} {words[4]}: no")


def test_who_wants_no_packets_gets_none(tmp_path: Path) -> None:
    (tmp_path / "run/systemd/system").mkdir(parents=True)
    silent = Config(prove=Prove(pings=False))
    assert proving.gather(Host(root=tmp_path), silent, PingOrder()) is None


def test_without_systemd_nothing_is_pinged(tmp_path: Path) -> None:
    assert proving.gather(Host(root=tmp_path), Config(), PingOrder()) is None


def test_a_proof_that_cannot_be_tried_is_not_known(tmp_path: Path) -> None:
    (tmp_path / "run/systemd/system").mkdir(parents=True)
    found = proving.gather(Host(root=tmp_path, call=refuse), ASKED, PingOrder())
    assert found == Unknown("StartUnit trialboot-prove.service: no")


def test_pings_that_nobody_asked_for_hold_no_boot_up(tmp_path: Path) -> None:
    (tmp_path / "run/systemd/system").mkdir(parents=True)
    found = proving.gather(Host(root=tmp_path, call=refuse), Config(), PingOrder())
    assert found == Proof(pods=(), untried="StartUnit trialboot-prove.service: no")
    assert proof_check(found, ("gateway",)).answer is CheckAnswer.PASS


def test_what_a_sound_boot_reached_is_kept(tmp_path: Path) -> None:
    host = Host(root=tmp_path)
    assert proving.reached_before(host) is None
    proving.remember(host, PROOF)
    assert proving.reached_before(host) == ("gateway",)
    proving.remember(host, Proof(pods=()))
    assert proving.reached_before(host) == ("gateway",)


@pytest.mark.parametrize("content", ["", "{", '{"format": 1, "value": [1]}'])
def test_a_record_that_cannot_be_read_is_set_aside_and_made_anew(
    tmp_path: Path, content: str
) -> None:
    host = Host(root=tmp_path, now=lambda: datetime(2026, 1, 2, tzinfo=timezone.utc))
    record = host.path(store.REACHED)
    record.parent.mkdir(parents=True)
    record.write_text(content)
    assert isinstance(proving.reached_before(host), Unknown)
    proving.remember(host, PROOF)
    assert proving.reached_before(host) == ("gateway",)
    (aside,) = record.parent.glob("reached.json.unreadable-*")
    assert aside.read_text() == content
