"""Reads the table of «kubectl get nodes». The right to do so is optional."""

import http.client
from typing import Final
from urllib.parse import urlencode

from trialboot.cluster.api import AS_TABLE, ApiClient, Body, raise_for_status
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.errors import ClusterAwayError
from trialboot.core.formats.json_tables import dict_or_empty, dicts_or_empty

_ADDRESS_COLUMNS: Final = ("Internal-IP", "External-IP")
_ADDRESS_TYPES: Final = ("InternalIP", "ExternalIP")
_NO_ADDRESS: Final = "<none>"


def read_node_table(api: ApiClient, labels: str = "") -> Body | None:
    """Return the table; None without the right to list Nodes. Raises `ClusterError`.

    It comes from the server's cache, and a row is a small fraction of a Node. `labels` is a
    selector.
    """
    selector = labels and f"&{urlencode({'labelSelector': labels})}"
    answer = api.request("GET", f"/api/v1/nodes?{AS_TABLE}&resourceVersion=0{selector}")
    return None if answer.status == http.client.FORBIDDEN else raise_for_status(answer).body


def read_node_addresses(api: ApiClient, own: Body) -> tuple[str, ...]:
    """Return the addresses of the Node `own`, and of the others if it may. Raises `ClusterError`.

    The table has each Node's first address of a type, which is the one that Prometheus scrapes.
    """
    listed = dicts_or_empty(dict_or_empty(own.get("status")).get("addresses"))
    found = {str(x.get("address")) for x in listed if x.get("type") in _ADDRESS_TYPES}
    table = read_node_table(api)
    others = frozenset[str]() if table is None else parse_node_addresses(table)
    if isinstance(others, Unknown):
        raise ClusterAwayError(others.why)
    return tuple(sorted(found | others))


def parse_node_addresses(table: Body) -> frozenset[str] | Unknown:
    """Return the addresses in a table of Nodes."""
    try:
        columns = [column["name"] for column in table["columnDefinitions"]]
        places = [columns.index(name) for name in _ADDRESS_COLUMNS]
        cells = frozenset(str(row["cells"][x]) for row in table["rows"] for x in places)
    except (LookupError, TypeError, ValueError):
        return Unknown("the API server sent no table of Nodes")
    return cells - {_NO_ADDRESS}
