"""The node worker publishes the summary of the trial on the Node, and removes it again."""

from dataclasses import replace
from typing import Any

import pytest

from tests.fakes.apiserver import ApiServer
from tests.fakes.folder import folder_host, write
from tests.unit.core.trial.flat import flat_replace
from tests.unit.features.fleet.rules.nodes import BLESSED, RECOVERED, WAITING
from trialboot.core.errors import ClusterAwayError
from trialboot.core.trial.state import Decision, Trial
from trialboot.core.trial.state_machine.node_object_updates import make_node_update_action
from trialboot.features.fleet.rules.overview.node_summary import (
    RETRY_ANNOTATION,
    SUMMARY_ANNOTATION,
    parse_summary,
)
from trialboot.host import records
from trialboot.host.host import Host
from trialboot.records import node_object_records, trial_records
from trialboot.records.request_records import RETRY_REQUEST
from trialboot.workers import node, uninstall

pytestmark = pytest.mark.usefixtures("compared")

AT = "2026-01-01T00:00:00Z"


@pytest.fixture
def host(host: Host, server: ApiServer) -> Host:
    server.date = "Thu, 01 Jan 2026 12:00:00 GMT"
    return folder_host(host.root)


def deliver(host: Host, trial: Trial, reason: str = "BootProven") -> None:
    write(host.root, "/proc/sys/kernel/random/boot_id", f"{trial.boot}\n")
    trial_records.save_decision(host, Decision(trial=trial))
    node_object_records.save_desired_state(
        host, make_node_update_action(trial, AT, reason, "words").desired
    )
    node.work(host)


def metadata(server: ApiServer) -> dict[str, Any]:
    return server.nodes["node-a"]["metadata"]


def conditions(server: ApiServer) -> set[str]:
    return {condition["type"] for condition in server.nodes["node-a"]["status"]["conditions"]}


def test_blessing_moves_kernel_release_from_waiting_label_to_known_good_label(
    host: Host, server: ApiServer
) -> None:
    deliver(host, WAITING)
    assert metadata(server)["labels"] == {
        "trialboot.io/phase": "armed",
        "trialboot.io/known-good": "6.1-good",
        "trialboot.io/waiting": "6.1-new",
    }
    deliver(host, BLESSED)
    assert metadata(server)["labels"] == {
        "trialboot.io/phase": "steady",
        "trialboot.io/known-good": "6.1-new",
    }


@pytest.mark.parametrize("release", ["6.12.57+deb13-cloud-amd64", "6.1.0+", "6.8~rc1." + "x" * 55])
def test_api_server_accepts_label_for_any_kernel_release(
    host: Host, server: ApiServer, release: str
) -> None:
    deliver(host, flat_replace(BLESSED, known_good=replace(BLESSED.known_good, release=release)))
    assert metadata(server)["labels"]["trialboot.io/known-good"].startswith(release[:3])
    assert parse_summary(metadata(server)["annotations"][SUMMARY_ANNOTATION]).known_good == release


def test_unchanged_summary_causes_only_one_get_request(host: Host, server: ApiServer) -> None:
    deliver(host, WAITING)
    server.log.clear()
    deliver(host, replace(WAITING, judged=BLESSED.judged))
    assert [request.method for request in server.log] == ["GET"]


def test_disarming_removes_labels_and_condition(host: Host, server: ApiServer) -> None:
    deliver(host, WAITING)
    deliver(host, BLESSED, "Observing")  # the boot loader could not be given back
    assert conditions(server) == {"Ready", "BootProven"}
    deliver(host, flat_replace(BLESSED, pinned=False), "Observing")
    assert metadata(server).keys().isdisjoint({"labels", "annotations"})
    assert conditions(server) == {"Ready"}
    server.log.clear()
    node.work(host)
    assert [request.method for request in server.log] == ["GET"]


def test_uninstall_removes_labels_and_condition_but_keeps_cordon(
    host: Host, server: ApiServer, capsys: pytest.CaptureFixture[str]
) -> None:
    deliver(host, Trial(boot=BLESSED.boot), "Stranded")
    uninstall.work(host)
    assert "labels" not in metadata(server)
    assert conditions(server) == {"Ready"}
    assert server.nodes["node-a"]["spec"] == {"unschedulable": True}
    assert "«kubectl uncordon node-a» ends that" in capsys.readouterr().err


def test_uninstall_succeeds_with_api_server_down(
    host: Host, server: ApiServer, capsys: pytest.CaptureFixture[str]
) -> None:
    deliver(host, Trial(boot=BLESSED.boot))
    server.refuse_connections()
    uninstall.work(host)
    assert "the Node may keep trialboot's labels" in capsys.readouterr().err


def test_uninstall_on_never_armed_node_sends_no_request(host: Host, server: ApiServer) -> None:
    uninstall.work(host)
    assert server.log == []


def test_label_update_is_retried_after_http_503_but_403_is_only_logged(
    host: Host, server: ApiServer, capsys: pytest.CaptureFixture[str]
) -> None:
    deliver(host, BLESSED)
    server.fail_next(403, method="PATCH")
    deliver(host, WAITING)
    assert "the Node's labels were not written" in capsys.readouterr().err
    server.fail_next(503, method="PATCH")
    with pytest.raises(ClusterAwayError, match="labels"):
        node.work(host)
    node.work(host)
    assert metadata(server)["labels"]["trialboot.io/phase"] == "armed"


def test_retry_annotation_takes_effect_only_while_its_token_matches_the_failure(
    host: Host, server: ApiServer
) -> None:
    deliver(host, RECOVERED)
    token = parse_summary(metadata(server)["annotations"][SUMMARY_ANNOTATION]).token
    server.change(
        "node-a", {"metadata": {"annotations": {RETRY_ANNOTATION: token}}}, "kubectl-patch"
    )
    node.work(host)
    assert host.exists(RETRY_REQUEST)
    records.remove(host, RETRY_REQUEST)
    deliver(host, replace(RECOVERED, forgiven_at=AT))  # it has failed once more
    assert not host.exists(RETRY_REQUEST)
    assert RETRY_ANNOTATION not in metadata(server)["annotations"]
