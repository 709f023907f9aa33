"""Finds and removes the cordon that kured set for its reboot.

kured would remove it 30 to 90 seconds after its start, but never once its lock has expired. The
Node's field managers show whose it is: cordoning a node that is cordoned already sends no request,
and so changes no manager.
"""

from trialboot.cluster.api import MERGE, ApiClient, Body
from trialboot.cluster.cordon import KURED
from trialboot.core.formats.json_tables import dict_or_empty, dicts_or_empty
from trialboot.core.timestamp import NEVER, Timestamp, parse_rfc3339_time


def remove_kured_cordon(api: ApiClient, name: str) -> bool:
    """Remove kured's cordon, and return whether there was one. Raises `ClusterError`."""
    path = f"/api/v1/nodes/{name}"
    node = api.get(path)
    if not find_start_of_kured_cordon(node):
        return False
    version = dict_or_empty(node.get("metadata")).get("resourceVersion")
    patch: Body = {"metadata": {"resourceVersion": version}, "spec": {"unschedulable": None}}
    api.patch(path, patch, MERGE)
    return True


def find_start_of_kured_cordon(node: Body) -> Timestamp:
    """Return when kured cordoned a Node; empty unless that cordon is its alone."""
    is_kureds = [entry.get("manager") for entry in _list_cordon_managers(node)] == [KURED]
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
