"""Messages from the API server lose their secrets, but neither their names nor their meaning."""

import json
from collections.abc import Callable

import pytest

from tests.fakes.runtime_errors import (
    FAULTS_OF_NODE,
    MISSING_IN_IMAGE,
    MISTAKES_IN_POD,
    NAMED_FAULTS_OF_NODE,
    WRONG_CONTENT,
)
from trialboot.cluster.api import ApiResponse, Body, parse_body
from trialboot.cluster.parse_node_and_pods import (
    parse_never_restarting_pods,
    parse_node,
    parse_pods_that_should_run,
)
from trialboot.core.checks.pod_state import (
    is_refused,
    is_stopped_by_runtime,
    why_pod_blocked_externally,
)
from trialboot.core.sample.cluster_view import NodePod
from trialboot.core.text.safe_text import escape_for_screen

NODE = "cl1x9k2m7q4z8w3v5t6r"
POD = "w3v5t6r1p7n2j4x9k2m7q-0"
IMAGE = "registry.test/shop/auth:0c5x9k2m7q4z8w3v5t6r1p7n2j4h8g3f"
"""All three look like tokens."""
SECRETS = {
    "07401b.f395accd246ae52d": "{}",
    "z8w3v5t6r1p7n2j4k9m2x7q4": "refused\n{}\n",
    "Z8W3V5T6R1P7N2J4K9M2X7Q4": "bad line: {}",
    "hunter": 'parse "postgres://me:{0}": invalid port ":{0}" after host',
}


def list_pod(container: Body, key: str = "containerStatuses", policy: str = "Always") -> Body:
    spec = {"containers": [{"name": "main", "image": IMAGE}], "restartPolicy": policy}
    status = {key: [{"name": "main", **container}]}
    return {"items": [{"metadata": {"name": POD}, "spec": spec, "status": status}]}


def parse_waiting_pod(message: str, reason: str = "ErrImagePull") -> NodePod:
    listed = list_pod({"state": {"waiting": {"reason": reason, "message": message}}})
    return parse_pods_that_should_run(listed, NODE)[0]


def quote_waiting(text: str) -> str:
    return parse_waiting_pod(text).containers[0].message


def quote_reason(text: str) -> str:
    return parse_waiting_pod("", text).containers[0].trouble


def quote_crash_of_init_container(text: str) -> str:
    state = {"waiting": {"reason": "CrashLoopBackOff"}}
    crashed = {"state": state, "lastState": {"terminated": {"message": text}}}
    (pod,) = parse_pods_that_should_run(list_pod(crashed, "initContainerStatuses"), NODE)
    return pod.containers[0].message


def quote_end_of_task(text: str) -> str:
    listed = list_pod({"state": {"terminated": {"message": text}}}, policy="Never")
    return parse_never_restarting_pods(listed, NODE)[0].containers[0].message


def quote_node_condition(text: str) -> str:
    status = {"conditions": [{"type": "Ready", "status": "False", "message": text}]}
    return parse_node({"metadata": {"name": NODE}, "status": status}, "boot").unready


def quote_refusal(text: str) -> str:
    return ApiResponse(403, parse_body(json.dumps({"message": text}).encode())).message


def quote_proxy(text: str) -> str:
    return ApiResponse(502, parse_body(text.encode())).message


OF_PODS = (quote_waiting, quote_reason, quote_crash_of_init_container, quote_end_of_task)
QUOTES = (*OF_PODS, quote_node_condition, quote_refusal, quote_proxy)


@pytest.mark.parametrize("secret", SECRETS)
@pytest.mark.parametrize("quote", QUOTES)
def test_secret_is_masked_wherever_the_message_is_cut(
    quote: Callable[[str], str], secret: str
) -> None:
    text = SECRETS[secret].format(secret)
    assert "***" in quote(text)
    for length in range(0, 320, 7):
        for padded in (f"{'.' * length} {text}", f"{'.' * 300} {text} {'.' * length}"):
            assert [x for x in (secret[:5], secret[-5:]) if x in quote(padded)] == []


@pytest.mark.parametrize("quote", OF_PODS)
def test_pods_message_keeps_its_names_up_to_the_output(quote: Callable[[str], str]) -> None:
    text = f'{POD} on {NODE}: cannot pull image "{IMAGE}": sha256:{"0a1b" * 16}, v1.33.4+k3s1'
    assert escape_for_screen(quote(text)) == text


@pytest.mark.parametrize("quote", [quote_node_condition, quote_refusal])
@pytest.mark.parametrize("text", ['nodes "{}" not found', 'User "system:node:{}" cannot list'])
def test_message_keeps_the_nodes_name(quote: Callable[[str], str], text: str) -> None:
    assert quote(text.format(NODE)) == text.format(NODE)


@pytest.mark.parametrize(
    "message",
    [
        'secret "db1" not found',
        'secret "z8w3v5t6r1p7n2j4k9m2x7q4" not found',
        'configmap "db-password" not found',
        "couldn't find key password in Secret shop/db1",
    ],
)
def test_masked_pod_still_waits_for_its_configuration(message: str) -> None:
    assert why_pod_blocked_externally(parse_waiting_pod(message, "CreateContainerConfigError"))


@pytest.mark.parametrize(
    ("message", "is_runtimes_fault"),
    [
        ('exec: "reset-password": executable file not found in $PATH', False),
        ('exec: "/app --token=word": stat /app --token=word: no such file or directory', False),
        ("runc create failed: token=word: cannot apply cgroup configuration", True),
    ],
)
def test_masking_keeps_the_difference_between_a_bad_image_and_a_bad_runtime(
    message: str, *, is_runtimes_fault: bool
) -> None:
    assert is_refused(parse_waiting_pod(message, "StartError")) is is_runtimes_fault


def test_error_of_the_runtime_keeps_its_meaning_when_its_middle_is_cut() -> None:
    errors = FAULTS_OF_NODE | WRONG_CONTENT | MISTAKES_IN_POD
    pods = {name: parse_waiting_pod(message, "StartError") for name, message in errors.items()}
    assert {name for name, pod in pods.items() if is_stopped_by_runtime(pod, ())} == {
        *NAMED_FAULTS_OF_NODE
    }
    assert {name for name, pod in pods.items() if not is_refused(pod)} == {*WRONG_CONTENT}
    assert "…" in pods["subPath, runc 1.1"].containers[0].message


@pytest.mark.parametrize("length", range(40, 140, 7))
def test_missing_program_is_the_images_however_long_its_path_is(length: int) -> None:
    path = "/" + "x" * length
    message = MISSING_IN_IMAGE["runc 1.2, a path"].replace("/app/serve", path)
    assert not is_refused(parse_waiting_pod(message, "StartError"))
