"""Drawn clusters whose updates also bring a firmware file or microcode.

Either that has the bug, and stays installed while a good kernel comes; or it is innocent, and
comes with the bad kernels. Besides both laws of all worlds, the last version must arrive too.
"""

import random
from collections.abc import Callable
from dataclasses import dataclass, replace
from functools import partial

from tests.fleet.agenda import DAY, HOUR
from tests.fleet.faults import Fault
from tests.fleet.hosts import Host, Update
from tests.fleet.worlds import Bug, Layout, World, draw_layout
from tests.histories.files import Files
from tests.histories.snapshots import FilesMember
from trialboot.core import basic_host_facts
from trialboot.core.trial.state_types import BootSetWithEntry

FILE, MICROCODE = "firmware ice.pkg", "microcode 06-55-07"


@dataclass(frozen=True, slots=True)
class Package:
    """Version 1 of some firmware. Version 2 mends it, if it is bad."""

    subject: str
    is_bad: bool = True
    comes_alone: bool = False


class FirmwareMember(FilesMember):
    """A node that tells its host which update each menu entry boots."""

    host: Host

    def add_entry(self, files: Files) -> BootSetWithEntry:
        entry = super().add_entry(files)
        self.host.menu.setdefault(entry.entry, Update(files.kernel, firmware=_version(files)))
        return entry


def _version(files: Files) -> int:
    return files.microcode or int(files.installed["ice.pkg"])


class FirmwareWorld(World):
    """The course of one layout with a firmware package."""

    def __init__(self, layout: Layout, package: Package) -> None:
        self.package = package
        super().__init__(layout)

    def make_node(
        self, host: Host, node_group: str, go_back: Callable[[], None]
    ) -> FirmwareMember:
        node = FirmwareMember(
            host.name,
            self.agenda,
            node_group=node_group,
            reboot=go_back,
            api=self.api,
            is_server=host.is_server,
            observe=partial(self._observe_soak, host),
        )
        node.host = host
        return node

    def _unpack(self, host: Host, update: Update) -> BootSetWithEntry:
        is_file = self.package.subject == FILE
        files = Files(
            kernel=update.number,
            drivers={"ice": ("ice.pkg",)},
            installed={"ice.pkg": str(update.firmware * is_file)},
            in_initrd={},
            microcode=0 if is_file else update.firmware,
            initrd=f"{host.name} {update.number}",
        )
        host.node.packages = (
            basic_host_facts.Package(
                name="linux-firmware", architecture="all", version=str(update.firmware)
            ),
        )
        return host.node.unpacks(files)

    def has_installed(self, host: Host, update: Update) -> bool:
        return (host.node.own.kernel, _version(host.node.own)) == (update.number, update.firmware)

    def release(self, update: Update, spread: float) -> None:
        super().release(replace(update, firmware=update.firmware or 1), spread)

    def has_bug(self, update: Update) -> bool:
        return update.firmware == 1 if self.package.is_bad else super().has_bug(update)

    def run_bad_kernels(self) -> None:
        """Go on until bad firmware has shown: the kernel that it first fails with is lost."""
        if self.package.comes_alone:
            self.release(Update(0), 6 * HOUR)
            self.agenda.run_for(self.layout.period)
        super().run_bad_kernels()
        for _ in range(7 * (6 + self.layout.nodes)):
            if self.package.is_bad and not self.hit:
                self.agenda.run_for(DAY)

    def run_good_kernel(self) -> list[str]:
        """Return the hosts that the good kernel does not reach, or then the good firmware."""
        if lacking := super().run_good_kernel():
            return lacking
        version = 1 + self.package.is_bad
        self.release(Update(self.updates[-1].number, firmware=version), 6 * HOUR)
        lacking = self.run_until_all_have(lambda proven: proven.firmware == version)
        return [f"the firmware of {name}" for name in lacking]


def check_firmware_world(seed: int) -> list[str]:
    """Play a drawn layout. Bad firmware shows at once, and each bug in each boot that it can hit.

    A known-good that fails only now and then would be taken for bad firmware, as for any change.
    """
    dice = random.Random(f"firmware {seed}")  # noqa: S311  it is no secret
    layout, is_bad = draw_layout(seed), dice.random() < 2 / 3
    package = Package(dice.choice((FILE, MICROCODE)), is_bad, is_bad and dice.random() < 1 / 2)
    layout = replace(layout, bug=replace(layout.bug, chance=1))
    if is_bad:
        of_file = dice.choice((Fault.LOST_DRIVER, Fault.PEERS_SILENT))
        fault = of_file if package.subject == FILE else Fault.KILLS
        layout = replace(layout, bug=Bug(fault, only_in_zone=layout.bug.only_in_zone))
        if 1 < layout.kinds < layout.nodes:  # or each kind would lose a kernel to its hidden zone
            layout = replace(layout, is_zone_a_kind=True)
    return FirmwareWorld(layout, package).find_broken_laws()
