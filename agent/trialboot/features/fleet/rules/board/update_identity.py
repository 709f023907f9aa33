"""Identifies an update and a node by values that are equal on all hosts with the same packages.

A fingerprint is unsuitable, because it covers the initrd and the modules that each host builds
itself, and the UUID of its root file system.
"""

import re
from collections.abc import Collection, Iterable
from typing import Final

from trialboot.core.baseline.baseline import Baseline, BaselineCni
from trialboot.core.basic_host_facts import Package, Unknown, empty_if_unknown
from trialboot.core.packages.initrd_packages import list_initrd_versions
from trialboot.core.packages.package_contents import PackageContents
from trialboot.core.update.changed_parts import list_changed_parts_outside_initrd, short_digest
from trialboot.core.update.host_snapshot import BootSetDetails
from trialboot.core.update.modules_and_devices import Interface, ModulesForDevice
from trialboot.core.update.name_changed_firmware import identify_changed_microcode
from trialboot.core.update.next_boot_change import Change
from trialboot.core.update.part import Part, PartKind
from trialboot.features.fleet.rules.board.board_format import (
    BYTES_BY_PART_KIND,
    MAX_PARTS_OF_A_KIND,
    json_size,
    replace_unprintable,
)

_DISK_OR_GPU: Final = re.compile(r"pci:(v\w{8}d\w{8})sv\w{8}sd\w{8}bc(01|03|12)sc(\w\w)", re.ASCII)
"""The modalias of a storage controller, a display controller or an accelerator."""
_NVME: Final = ("01", "08")


def identify_changed_parts(
    before: BootSetDetails,
    after: BootSetDetails,
    rows: Iterable[Change],
    packages: tuple[Package, ...] | Unknown = (),
    contents: Iterable[PackageContents] | Unknown = (),
) -> tuple[str, ...]:
    """Return what a boot set changes, sorted; empty only if it is the same as `before`.

    `before` and `after` must have their `build` set, and `rows` are the changes between them.
    `packages` are all installed packages, and `contents` what they ship. They identify the update
    if the only files that differ are built on each host.
    """
    if before.boot_set.fingerprint == after.boot_set.fingerprint:
        return ()
    kinds = list_changed_parts_outside_initrd(before, after, rows)
    parts = sorted(
        part
        for kind, found in kinds.items()
        for part in _collapse_to_digest_if_oversized(kind, found)
    )
    # New microcode alone also has the initrd's part: see `BoardUpdate`.
    parts = parts or [_identify_initrd_change(after, empty_if_unknown(packages), contents)]
    microcode = identify_changed_microcode(before, after)
    parts += _collapse_to_digest_if_oversized(PartKind.MICROCODE, microcode)
    return tuple(sorted(parts))


def compute_node_group_id(
    interfaces: Iterable[Interface] | Unknown,
    baseline: Baseline | None,
    label: str,
    machine: str = "",
    *,
    has_cni: bool = False,
) -> str:
    """Return an id shared by the nodes on which an update can be expected to behave the same.

    Such nodes have the same drivers of physical interfaces, CNI, operator's label, and `machine`,
    which is the architecture as in uname(2). The id is empty for a node that `has_cni` but no
    baseline yet, because it would change as soon as the baseline is learned.
    """
    if has_cni and baseline is None:
        return ""
    found = () if isinstance(interfaces, Unknown) else interfaces
    cni = baseline.cni if baseline else BaselineCni()
    return short_digest(
        (
            f"machine {machine}",
            f"label {label}",
            *sorted({f"driver {interface.driver}" for interface in found if interface.bus}),
            *sorted({f"plugin {name}" for name in cni.plugins}),
            *sorted({f"agent {agent} {image}" for agent, image in cni.images}),
        )
    )


def compute_hardware_id(
    processor: str | Unknown, devices: Iterable[ModulesForDevice] | Unknown
) -> str:
    """Return an id shared by nodes with the same processor model, disk controllers and GPUs.

    Each NVMe disk is its own controller. They count as one model, because vendors mix them.
    """
    aliases = () if isinstance(devices, Unknown) else (device.alias for device in devices)
    found = filter(None, map(_DISK_OR_GPU.match, aliases))
    models = {"nvme" if match.group(2, 3) == _NVME else match[1] for match in found}
    return short_digest(("" if isinstance(processor, Unknown) else processor, *sorted(models)))


# --- what differs -------------------------------------------------------------------------------


def _collapse_to_digest_if_oversized(kind: PartKind, found: Iterable[str]) -> list[str]:
    parts = sorted({replace_unprintable(part) for part in found})
    if (
        len(parts) <= MAX_PARTS_OF_A_KIND
        and sum(map(json_size, parts)) <= BYTES_BY_PART_KIND[kind]
    ):
        return parts
    return [str(Part(kind, version=short_digest(parts), merged=len(parts)))]


def _identify_initrd_change(
    after: BootSetDetails,
    packages: Collection[Package],
    contents: Iterable[PackageContents] | Unknown,
) -> str:
    """Name the locally built initrd by the packages from which it is built.

    If their hooks are not known, any may have one: no initrd inherits another's successes.
    """
    if isinstance(contents, Unknown):
        contents = (PackageContents(package=each, has_initrd_hook=True) for each in packages)
    makers = list_initrd_versions(packages, contents)
    release = replace_unprintable(after.boot_set.release)
    return str(Part(PartKind.INITRD, release, short_digest(makers)))
