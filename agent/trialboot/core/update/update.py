"""Defines an update by what it changes, and by what its outcome may depend on."""

from collections.abc import Collection, Iterable
from dataclasses import dataclass
from typing import Final, TypeAlias

from trialboot.core.python_compat import TextEnum

MAX_VERSIONS: Final = 8
"""After failures with so many versions of one dependency, another version earns no trial."""
PlainNames: TypeAlias = tuple[tuple[str, str], ...]
"""Each compressed or linked firmware part, with its name if it were a plain file."""


class FailureDependency(TextEnum):
    """What a failure can depend on besides its suspects. It is written `KIND [NAME] VERSION`."""

    CNI = "cni"
    """The image of one of the CNI's agents."""
    PROGRAMS = "programs"
    """The CNI's eBPF programs. Another set counts once the kernel accepts it in a rehearsal."""
    KERNEL = "kernel"
    """The kernel's image and module files, and whether its initrd is complete."""
    INITRD = "initrd"
    DRIVER = "driver"
    """The installed firmware of one driver."""

    def select(self, dependencies: Iterable[str]) -> tuple[str, ...]:
        """Return the dependencies of this kind."""
        return tuple(each for each in dependencies if each.startswith(f"{self} "))


@dataclass(frozen=True, slots=True, kw_only=True)
class FirmwareRequest:
    """A name by which a driver asks for firmware, and by which the kernel logs it."""

    name: str
    parts: tuple[str, ...]
    """The changed links and files behind that name, before and after the update."""
    is_installed: bool = True


@dataclass(frozen=True, slots=True, kw_only=True)
class Update:
    """How a boot set differs from the known-good."""

    parts: tuple[str, ...]
    """Named as in `core/update/changed_parts.py`, and sorted."""
    requests: tuple[FirmwareRequest, ...] = ()
    """Those that are new, or that lead to a changed file."""
    dependencies: tuple[str, ...] = ()
    """The present version of each `FailureDependency` that is known."""
    plain_names: PlainNames = ()
    repacked: tuple[str, ...] = ()
    """The parts that only compress or move a file, so that its drivers get the same bytes."""


def dependency_name(dependency: str) -> str:
    """Return a dependency without its version."""
    return dependency.rpartition(" ")[0]


def find_changed_dependency(tried: Collection[str], present: Iterable[str]) -> str:
    """Return a present dependency of which only other versions were tried; or empty."""
    names = [*map(dependency_name, tried)]
    untried = (each for each in present if each not in tried)
    return next((x for x in untried if 0 < names.count(dependency_name(x)) < MAX_VERSIONS), "")
