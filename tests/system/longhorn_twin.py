"""The fake API server's Longhorn, each of whose answers is compared with a real server's.

The real server gets definitions that accept any fields, and the rights of fleet.yaml.
"""

import copy
from contextlib import suppress
from typing import Any, Final

from tests.fakes.kube_answers import Asked, Body, Refused, Success
from tests.fakes.kube_longhorn import API, KINDS, NAMESPACE, Longhorn
from tests.system.twins import Real

_DEFINITIONS: Final = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
_BINDINGS: Final = "/apis/rbac.authorization.k8s.io/v1/clusterrolebindings"
_RIGHT: Final = "trialboot-longhorn"
_NODE: Final = "system:node:any"
_MAX_TRIES: Final = 20_000


class TwinLonghorn(Longhorn):
    """A fake Longhorn that a real server follows before each answer."""

    def __init__(self, real: Real) -> None:
        super().__init__()
        self._real = real
        self._binding = {**real.do("GET", f"{_BINDINGS}/{_RIGHT}"), "metadata": {"name": _RIGHT}}
        self._has_right = True
        self._there: dict[str, dict[str, Body]] = {}
        self.differences: list[str] = []

    def answer(self, node: str, asked: Asked) -> Success:
        self._follow()
        real = self._real.ask(f"system:node:{node}", "GET", asked.target)
        try:
            answer = super().answer(node, asked)
        except Refused as refused:
            self._compare(asked, (refused.status, refused.body), real)
            raise
        self._compare(asked, (answer.status, answer.body), real)
        return answer

    def remove(self) -> None:
        """Leave the real server as it was."""
        self.objects, self.may_be_read = {}, True
        self._follow()

    def _compare(self, asked: Asked, fake: tuple[int, Any], real: tuple[int, Any]) -> None:
        if _what_matters(*fake) != _what_matters(*real):
            self.differences.append(f"{asked.target}\n  the fake: {fake}\n  real:     {real}")

    def _follow(self) -> None:
        if self.objects != self._there:
            for resource in KINDS:
                self._follow_objects(resource)
            self._there = copy.deepcopy(self.objects)
        if self.may_be_read != self._has_right:
            self._has_right = self.may_be_read
            if self.may_be_read:
                self._real.do("POST", _BINDINGS, self._binding)
            else:
                self._real.do("DELETE", f"{_BINDINGS}/{_RIGHT}")
        for resource in KINDS:
            self._wait_for_cache(resource)

    def _follow_objects(self, resource: str) -> None:
        if not self.objects:
            self._real.do("DELETE", f"{_DEFINITIONS}/{resource}.longhorn.io")
            return
        path = f"{API}/namespaces/{NAMESPACE}/{resource}"
        if not self._there:
            with suppress(AssertionError):  # an earlier test has made it
                self._real.do("POST", "/api/v1/namespaces", {"metadata": {"name": NAMESPACE}})
            self._real.do("POST", _DEFINITIONS, _define(resource))
            assert any(self._list(resource)[0] == 200 for _ in range(_MAX_TRIES))
        self._real.do("DELETE", path)
        for one in self.objects[resource].values():
            self._real.do("POST", path, one)

    def _wait_for_cache(self, resource: str) -> None:
        """Wait until the server's caches of objects and rights have followed too."""
        asked = Asked(method="GET", path=f"{API}/{resource}", query={"resourceVersion": "0"})
        try:
            wanted = _what_matters(200, super().answer("any", asked).body)
        except Refused as refused:
            wanted = _what_matters(refused.status, refused.body)
        any(_what_matters(*self._list(resource)) == wanted for _ in range(_MAX_TRIES))

    def _list(self, resource: str) -> tuple[int, Any]:
        return self._real.ask(_NODE, "GET", f"{API}/{resource}?resourceVersion=0")


def _define(resource: str) -> Body:
    schema = {"type": "object", "x-kubernetes-preserve-unknown-fields": True}
    version = {"name": API.rpartition("/")[2], "served": True, "storage": True}
    return {
        "metadata": {"name": f"{resource}.longhorn.io"},
        "spec": {
            "group": "longhorn.io",
            "scope": "Namespaced",
            "names": {"plural": resource, "kind": KINDS[resource]},
            "versions": [{**version, "schema": {"openAPIV3Schema": schema}}],
        },
    }


def _what_matters(status: int, body: Any) -> Any:
    if status != 200:
        return status, body
    return body["kind"], [
        (one["metadata"]["name"], one["metadata"].get("labels", {}), one["spec"], one["status"])
        for one in body["items"]
    ]
