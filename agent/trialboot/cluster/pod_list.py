"""Lists pods with bounded memory.

The API server's cache has an index by node, but ignores a page size. Pages may make an older
server read all pods of the cluster from etcd, so they are used only for a list that is too large.
"""

from collections.abc import Iterator
from contextlib import suppress
from typing import Final
from urllib.parse import urlencode

from trialboot.cluster.api import ApiClient, Body, TooLargeError
from trialboot.core.errors import ClusterError
from trialboot.core.formats.json_tables import dict_or_empty

PAGE_SIZE: Final = 250
MAX_PODS: Final = 5000


def pods_path(selector: str) -> str:
    """Return the path of the pods that match a field selector."""
    return f"/api/v1/pods?{urlencode({'fieldSelector': selector})}"


def read_pod_list(api: ApiClient, selector: str) -> Body:
    """Return the pods that match a field selector, from the cache. Raises `TooLargeError`."""
    return _read_list(api, f"{pods_path(selector)}&resourceVersion=0")


def read_pod_pages(api: ApiClient, selector: str) -> Iterator[Body]:
    """Yield the pods that match a field selector, as one list or more. Raises `ClusterError`."""
    path, token = pods_path(selector), ""
    with suppress(TooLargeError):
        yield read_pod_list(api, selector)
        return
    for _ in range(MAX_PODS // PAGE_SIZE):
        page = _read_list(api, f"{path}&{urlencode({'limit': PAGE_SIZE, 'continue': token})}")
        yield page
        token = dict_or_empty(page.get("metadata")).get("continue", "")
        if not token:
            return
    raise ClusterError(f"this node has more than {MAX_PODS} pods: delete those that have ended")


def _read_list(api: ApiClient, path: str) -> Body:
    listed = api.get(path)
    if not isinstance(listed.get("items"), list):
        raise ClusterError("what answered under the API server's address sent no list of pods")
    return listed
