"""The fleet's manifest gives nodes what trialboot uses, and no more.

A real API server applies it in `tests/system/test_api_server.py`.
"""

from pathlib import Path
from typing import Any, Final

import pytest
import yaml

from trialboot.cluster import longhorn
from trialboot.features.fleet.rules.board.board_format import (
    BOARD_NAME,
    MAX_ENTRY_BYTES,
    NAMESPACE,
    entry_key,
)

MANIFEST: Final = Path(__file__).parents[3] / "packaging/cluster/kubernetes/fleet.yaml"
RIGHTS: Final = {
    BOARD_NAME: {"apiGroups": [""], "resources": ["nodes"], "verbs": ["get", "list"]},
    "trialboot-disruption-budgets": {
        "apiGroups": ["policy"],
        "resources": ["poddisruptionbudgets"],
        "verbs": ["list"],
    },
    "trialboot-longhorn": {
        "apiGroups": [longhorn.GROUP],
        "resources": [*longhorn.RESOURCES],
        "verbs": ["list"],
    },
}


def every_object() -> list[Any]:
    return list(yaml.safe_load_all(MANIFEST.read_text(encoding="utf-8")))


def objects(name: str = BOARD_NAME) -> dict[str, Any]:
    """Give the namespace and the objects of one name by their kind, of which there is one each."""
    found = [each for each in every_object() if each["metadata"]["name"] in {name, NAMESPACE}]
    assert len({each["kind"] for each in found}) == len(found)
    return {each["kind"]: each for each in found}


def test_board_configmap_name_and_namespace_match_the_code() -> None:
    found = objects()
    board = found["ConfigMap"]["metadata"]
    assert (board["namespace"], board["name"]) == (NAMESPACE, BOARD_NAME)
    assert found["Namespace"]["metadata"]["name"] == NAMESPACE
    # What stands here would be written again with each `kubectl apply`, over the operator's word.
    assert found["ConfigMap"]["data"] == {}


def test_nodes_may_only_get_and_patch_the_rollout_board() -> None:
    found = objects()
    assert found["Role"]["rules"] == [
        {
            "apiGroups": [""],
            "resources": ["configmaps"],
            "resourceNames": [BOARD_NAME],
            "verbs": ["get", "patch"],
        }
    ]
    binding = found["RoleBinding"]
    assert [subject["name"] for subject in binding["subjects"]] == ["system:nodes"]
    assert binding["roleRef"]["name"] == found["Role"]["metadata"]["name"]
    assert {found[kind]["metadata"]["namespace"] for kind in ("Role", "RoleBinding")} == {
        NAMESPACE
    }


def test_admission_policy_matches_board_entry_key_and_size_limit() -> None:
    policy = objects()["ValidatingAdmissionPolicy"]["spec"]
    own = next(each["expression"] for each in policy["variables"] if each["name"] == "own")
    assert own.startswith(f"'{entry_key('')}' + ")
    longest = next(rule for rule in policy["validations"] if "characters" in rule["message"])
    assert str(MAX_ENTRY_BYTES) in longest["expression"]
    assert str(MAX_ENTRY_BYTES) in longest["message"]


def test_manifest_has_no_objects_but_the_board_and_the_known_rights() -> None:
    assert {each["metadata"]["name"] for each in every_object()} == {NAMESPACE, *RIGHTS}


@pytest.mark.parametrize("name", RIGHTS)
def test_nodes_may_only_read_outside_the_board(name: str) -> None:
    found = objects(name)
    role, binding = found["ClusterRole"], found["ClusterRoleBinding"]
    assert role["rules"] == [RIGHTS[name]]
    assert binding["subjects"] == objects()["RoleBinding"]["subjects"]
    assert binding["roleRef"]["name"] == role["metadata"]["name"]


def test_board_asks_flux_and_argo_cd_to_keep_what_others_wrote() -> None:
    assert objects()["ConfigMap"]["metadata"]["annotations"] == {
        "kustomize.toolkit.fluxcd.io/ssa": "merge",
        "argocd.argoproj.io/sync-options": "Replace=false",
    }
