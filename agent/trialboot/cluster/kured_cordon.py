"""Removes the cordon that kured set for its reboot, which kured would do 30 to 90 seconds later.

After a reboot kured removes a cordon only if it has set it; after a failed drain it removes any.
The Node's field managers show whose it is: cordoning a node that is cordoned already sends no
request, and so changes no manager.
"""

from typing import Final

from trialboot.cluster.api import MERGE, ApiClient, Body, dict_or_empty, dicts_or_empty
from trialboot.core.timestamp import NEVER, Timestamp, parse_rfc3339_time, seconds_between

_MANAGER: Final = "kured"
MAX_AGE_SECONDS: Final = 3600.0
"""An older cordon may have outlived kured's lock. Somebody may rely on it, so kured decides."""


def remove_recent_kured_cordon(api: ApiClient, name: str, *, at_any_age: bool = False) -> bool:
    """Remove kured's recent cordon, and return whether there was one. Raises `ClusterError`.

    `at_any_age` is for a node that was broken: its repair may take longer than kured's lock lasts.
    """
    path = f"/api/v1/nodes/{name}"
    node = api.get(path)
    is_kureds = at_any_age and find_start_of_kured_cordon(node)
    if not (is_kureds or has_recent_kured_cordon(node, api.server_time())):
        return False
    version = dict_or_empty(node.get("metadata")).get("resourceVersion")
    patch: Body = {"metadata": {"resourceVersion": version}, "spec": {"unschedulable": None}}
    api.patch(path, patch, MERGE)
    return True


def has_recent_kured_cordon(node: Body, now: Timestamp) -> bool:
    """Return whether kured alone has cordoned a Node, and not long ago."""
    since = find_start_of_kured_cordon(node)
    return bool(since) and seconds_between(since, now) <= MAX_AGE_SECONDS


def find_start_of_kured_cordon(node: Body) -> Timestamp:
    """Return when kured cordoned a Node; empty unless that cordon is its alone."""
    is_kureds = [entry.get("manager") for entry in _list_cordon_managers(node)] == [_MANAGER]
    return find_start_of_cordon(node) if is_kureds else NEVER


def find_start_of_cordon(node: Body) -> Timestamp:
    """Return when whoever has cordoned a Node last wrote to it; empty without a cordon."""
    times = (parse_rfc3339_time(str(entry.get("time"))) for entry in _list_cordon_managers(node))
    return min(times, default=NEVER)


def _list_cordon_managers(node: Body) -> list[Body]:
    return [
        entry
        for entry in dicts_or_empty(dict_or_empty(node.get("metadata")).get("managedFields"))
        if "f:unschedulable" in dict_or_empty(dict_or_empty(entry.get("fieldsV1")).get("f:spec"))
    ]
