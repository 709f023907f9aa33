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
from tests.fleet.member import Member
from tests.fleet.site import Host, Update
from tests.fleet.worlds import Bug, Layout, World, draw_layout
from tests.unit.core.trial.samples import choice
from trialboot.core.boot_set import BootSet
from trialboot.core.gate.board import Asked
from trialboot.core.trial import failed_firmware as rules
from trialboot.core.trial.values import Choice
from trialboot.features.fleet.rules.failed_firmware import list_firmware_failures

FILE, MICROCODE = "firmware ice.pkg", "microcode 06-55-07"


@dataclass(frozen=True, slots=True)
class Package:
    """Version 1 of some firmware. Version 2 mends it, if it is bad."""

    subject: str
    is_bad: bool = True
    comes_alone: bool = False


class FirmwareMember(Member):
    """A node whose snapshots leave failed firmware behind, by the product's rules."""

    subject: str
    build: Callable[[int, int, str], Choice]
    """Returns this host's boot set with a kernel, a version of the firmware and an initrd."""
    own: Choice
    _brought: tuple[rules.BroughtFirmware, ...] = ()
    _elsewhere: tuple[rules.FirmwareFailure, ...] = ()

    def name_parts(self, boot_set: BootSet) -> tuple[str, str]:
        return f"{self.subject} {boot_set.firmware}", f"kernel {boot_set.release} #1 SMP"

    def poll(self, *, reserve: bool = False) -> Asked:
        asked = super().poll(reserve=reserve)
        if not self._api.is_away():
            now = self._agenda.timestamp()
            board = self._api.read(self._this_node(self._known()), now)
            found = list_firmware_failures(board, self.name, now)
            if found != self._elsewhere:
                self._elsewhere = found
                self._snapshot()
                self.wake()
        return asked

    def _kind(self):
        return super()._kind(), self._elsewhere

    def _is_waiting_for_news(self) -> bool:
        """Keep polling while firmware is left behind, because the board may end that."""
        return self.wanted == self.own and super()._is_waiting_for_news()

    def _snapshot(self) -> None:
        wanted = self.wanted = self._choose()
        self._menu[wanted.entry] = wanted
        self._parts[wanted.boot_set.fingerprint] = tuple(sorted(self.name_parts(wanted.boot_set)))
        super()._snapshot()

    def _choose(self) -> Choice:
        trial, good, own = self.trial, self.trial.known_good, self.own.boot_set
        if good is None or good.firmware == own.firmware:
            return self.own
        parts, is_alone = self.name_parts(own)[:1], rules.differs_only_in_firmware(good, own)
        seen = rules.BroughtFirmware(fingerprint=own.fingerprint, parts=parts, is_alone=is_alone)
        self._brought = rules.update_brought_firmware(self._brought, trial, [seen])
        failures = (*rules.list_own_failures(trial, self._brought), *self._elsewhere)
        used = frozenset(parts)
        installed = rules.InstalledFirmware(changed=used, used=used, cohort=self.like)
        chosen = rules.choose_parts_to_replace(failures, installed, good, own)
        if not chosen:
            return self.own
        rest = self.build(int(own.kernel), int(good.firmware), "with the kept firmware")
        is_worth = rules.is_rest_worth_a_trial(trial, chosen, installed, good, own)
        return rest if rest.boot_set == good or is_worth else self.own


class FirmwareWorld(World):
    """The course of one layout with a firmware package."""

    def __init__(self, layout: Layout, package: Package) -> None:
        self.package = package
        super().__init__(layout)

    def make_node(self, host: Host, like: str, go_back: Callable[[], None]) -> FirmwareMember:
        node = FirmwareMember(
            host.name,
            self.agenda,
            like=like,
            reboot=go_back,
            api=self.api,
            is_server=host.is_server,
            observe=partial(self._observe_soak, host),
        )
        node.subject, node.build = self.package.subject, partial(self._build, host)
        return node

    @staticmethod
    def _build(host: Host, kernel: int, firmware: int, initrd: str = "") -> Choice:
        plain = choice(f"{kernel}-{host.name}")
        names = {"release": f"6.12.{kernel}", "kernel": str(kernel), "firmware": str(firmware)}
        boot_set = replace(plain.boot_set, initrd=f"{host.name} {initrd}", **names)
        host.menu.setdefault(boot_set.fingerprint, Update(kernel, firmware=firmware))
        return replace(plain, entry=boot_set.fingerprint, boot_set=boot_set)

    def _unpack(self, host: Host, update: Update) -> Choice:
        own = host.node.own = self._build(host, update.number, update.firmware)
        host.node.installs(own, host.node.name_parts(own.boot_set))
        return own

    def has_installed(self, host: Host, update: Update) -> bool:
        return host.node.own == self._build(host, update.number, update.firmware)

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
