"""Sums up what a pod asks of the runtime, so that it can be compared with pods that have started.

The settings are read from the pod as it was admitted, because a policy can add a mistake without
changing the template's hash.
"""

import json
import re
from typing import Final

from trialboot.cluster.api import Body
from trialboot.core.formats.json_tables import dict_or_empty, dicts_or_empty
from trialboot.core.kubernetes.remembered_pods import digest_text

CONTAINER_LISTS: Final = ("initContainers", "containers")
_STORAGE: Final = frozenset({"persistentVolumeClaim", "ephemeral", "csi", "nfs", "iscsi", "fc"})
"""The sources of volumes that need a driver or a server."""
_ORDINARY_FIELDS: Final = frozenset(
    {*CONTAINER_LISTS, "ephemeralContainers", "volumes", "resources", "securityContext", "os"}
    | {"nodeName", "nodeSelector", "affinity", "tolerations", "topologySpreadConstraints"}
    | {"schedulerName", "schedulingGates", "priority", "priorityClassName", "preemptionPolicy"}
    | {"restartPolicy", "activeDeadlineSeconds", "terminationGracePeriodSeconds", "readinessGates"}
    | {"serviceAccount", "serviceAccountName", "automountServiceAccountToken", "imagePullSecrets"}
    | {"hostname", "subdomain", "hostAliases", "dnsPolicy", "dnsConfig", "enableServiceLinks"}
    | {"hostNetwork", "hostPID", "hostIPC", "shareProcessNamespace"}
)
"""The fields of a pod's spec that cannot break its sandbox, or whose parts are looked at below."""
_ORDINARY_SECURITY: Final = frozenset(
    {"runAsUser", "runAsNonRoot", "fsGroup", "fsGroupChangePolicy", "supplementalGroups"}
)
_ORDINARY_ANNOTATION: Final = re.compile(
    r"checksum|kubernetes\.io/config\.|(?:prometheus|(?:kubectl|batch)\.kubernetes)\.io/"
)
"""Neither a runtime nor a CNI reads these. Any other may be meant for one."""
_TINY_MEMORY: Final = re.compile(r"\d+m|\d{1,6}|\d{1,3}(?:k|Ki)|[1-5]Mi?")
"""A limit below what a runtime needs to start anything. «128m» is a common slip for «128Mi»."""
_PRIVATE_FIELDS: Final = frozenset({"env", "command", "args"})
"""A container's fields that may hold a password, or differ with each run of a Job."""
_TOKEN_VOLUME: Final = re.compile(r"kube-api-access-\w+")
"""Each pod gets another name for the volume of its service account."""


def has_storage_volume(spec: Body) -> bool:
    """Return whether a pod needs a volume from a storage driver or a server."""
    return any(_STORAGE.intersection(one) for one in dicts_or_empty(spec.get("volumes")))


def digest_template(spec: Body, *, owner: str, revision: str, sandbox: str) -> str:
    """Return a digest that the replicas of an application share, as do the runs of a CronJob."""
    containers = [
        {key: value for key, value in one.items() if key not in _PRIVATE_FIELDS}
        for part in CONTAINER_LISTS
        for one in dicts_or_empty(spec.get(part))
    ]
    # Each pod of a StatefulSet has claims of its own.
    volumes = [one for one in dicts_or_empty(spec.get("volumes")) if _STORAGE.isdisjoint(one)]
    return _digest([owner, revision, sandbox, spec.get("securityContext"), containers, volumes])


def digest_sandbox_settings(metadata: Body, spec: Body) -> str:
    """Return a digest of what may break a pod's sandbox; empty if it asks for an ordinary one.

    A pod's status never says why it has no sandbox. So any setting that is not known to be
    harmless may be the cause.
    """
    containers = dicts_or_empty(spec.get("containers"))
    resources = (dict_or_empty(one.get("resources")) for one in (spec, *containers))
    limits = (str(dict_or_empty(one.get("limits")).get("memory")) for one in resources)
    ports = (port for one in containers for port in dicts_or_empty(one.get("ports")))
    settings = [
        {key: value for key, value in spec.items() if key not in _ORDINARY_FIELDS},
        _select_unusual_security(dict_or_empty(spec.get("securityContext"))),
        _select_unusual_annotations(metadata),
        [limit for limit in limits if _TINY_MEMORY.fullmatch(limit)],
        [port for port in ports if port.get("hostPort") and not spec.get("hostNetwork")],
    ]
    return _digest(settings) if any(settings) else ""


def _select_unusual_security(context: Body) -> Body:
    """Return the settings that a runtime may reject, such as a group without a user."""
    ordinary = set(_ORDINARY_SECURITY)
    if "runAsUser" in context:
        ordinary.add("runAsGroup")
    if dict_or_empty(context.get("seccompProfile")).get("type") != "Localhost":
        ordinary.add("seccompProfile")
    return {key: value for key, value in context.items() if key not in ordinary and value != []}


def _select_unusual_annotations(metadata: Body) -> Body:
    """Return those that a pod was created with. A CNI adds its own once the sandbox is there."""
    writes = (
        dict_or_empty(x.get("fieldsV1")) for x in dicts_or_empty(metadata.get("managedFields"))
    )
    added = {
        key.removeprefix("f:")
        for fields in writes
        if "f:spec" not in fields
        for key in dict_or_empty(dict_or_empty(fields.get("f:metadata")).get("f:annotations"))
    }
    return {
        key: value
        for key, value in dict_or_empty(metadata.get("annotations")).items()
        if key not in added and not _ORDINARY_ANNOTATION.match(key)
    }


def _digest(settings: object) -> str:
    return digest_text(_TOKEN_VOLUME.sub("", json.dumps(settings, sort_keys=True)))
