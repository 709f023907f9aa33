"""Stands in for systemd in the tests of the standstill worker."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field

from tests.unit.loaders.host_folder import Node
from trialboot.core.errors import HostError
from trialboot.loaders.grub import Grub

REBOOT = "systemctl --force reboot"


@dataclass
class Systemd:
    """Answers systemctl, and remembers what it was asked to do."""

    beside: Callable[..., str]
    properties: dict[str, str] = field(default_factory=dict)
    done: list[str] = field(default_factory=list)
    dead: bool = False

    def __call__(self, argv: Sequence[str], **options: object) -> str:
        if argv[0] != "systemctl":
            return self.beside(argv, **options)
        if self.dead:
            raise HostError("«systemctl» exited with 1")
        if argv[1] != "show":
            self.done.append(" ".join(argv))
            return ""
        if "--value" not in argv:
            names, unit_name = argv[2].partition("=")[2].split(","), argv[3]
            return "".join(f"{x}={self.properties.get(f'{x} {unit_name}', '')}\n" for x in names)
        name, *unit = [word for word in argv[2:] if word != "--value"]
        return self.properties.get(" ".join([name.partition("=")[2], *unit]), "") + "\n"


def line_of(node: Node, entry: str) -> str:
    """Give the command line that GRUB hands over for an entry."""
    found = next(known for known in Grub(node.host).state().entries if known.id == entry)
    return f"BOOT_IMAGE={found.kernel} {found.arguments}"
