"""Draws a host's updates from a seed, and knows what is really wrong with each part."""

import random
from collections.abc import Iterator
from dataclasses import dataclass, replace
from enum import Enum, auto
from itertools import count
from typing import Final

from tests.histories.files import LINK, PACKED, Files, find_paths, read_firmware

NIC, GPU, HBA, UNUSED = "ice", "i915", "qla", "iwlwifi"
"""Each has a firmware package. The HBA loads its first file that exists, the others all."""
_FIRST: Final = {NIC: ("ice.pkg",), GPU: ("dmc.bin",), HBA: ("qla-2.bin", "qla-1.bin")}


class Symptom(Enum):
    PANIC = auto()
    LOST_DEVICE = auto()
    """Without a word about the cause."""
    NAMED_FILE = auto()
    MISSING_FILE = auto()
    BROKEN_CNI = auto()
    INTENDED_LOSS = auto()
    """The kernel drops the driver of an idle card, and the operator accepts that."""


@dataclass(frozen=True, slots=True)
class Bug:
    """What a part does to a boot that loads it."""

    symptom: Symptom
    driver: str = NIC
    name: str = ""
    """The firmware that the driver has asked for."""
    chance: float = 1.0
    only_with: str = ""
    """Another part, or the CNI's image, without which it is harmless."""

    @property
    def always_fails(self) -> bool:
        is_accepted = self.symptom is Symptom.INTENDED_LOSS
        return self.chance == 1 and not self.only_with and not is_accepted


class Updates:
    """What the package manager and the operator do to the files of a host."""

    def __init__(self, seed: int) -> None:
        self._dice = dice = random.Random(f"updates {seed}")  # noqa: S311  it is no secret
        self._numbers = count(1)
        self._early = {driver for driver in _FIRST if dice.random() < 1 / 2}
        self._rebuilding = {driver for driver in (*_FIRST, UNUSED) if dice.random() < 1 / 2}
        self.bugs: dict[str, Bug] = {}
        self.image = "image 0"
        self.done: list[str] = []
        names = ("ice.pkg", "dmc.bin", "qla-1.bin", "wifi.bin")
        self.files = Files(
            drivers=_FIRST,
            installed={x: f"{x} 0" for x in names},
            in_initrd={},
            early=frozenset(self._early),
        )
        self._rebuild_initrd()
        if NIC in self._early - self._rebuilding and dice.random() < 1 / 2:
            self._write(NIC, "ice.pkg", is_bad=dice.random() < 1 / 2)  # before the host is armed

    def draw(self, *, is_bad: bool) -> None:
        """Make one package run of up to three changes. In a bad one, one or more have a bug."""
        dice = self._dice
        kinds = [self._kernel] * 3 + [self._firmware] * 4 + [self._microcode, self._argument]
        harmless = [self._unused, self._unused, self._cni, self._cni, self._repack]
        if dice.random() < 3 / 4:  # the operator has read «why»
            arguments = tuple(x for x in self.files.arguments if x not in self.bugs)
            self.files = replace(self.files, arguments=arguments)
        for number in range(dice.choice((1, 1, 2, 3))):
            has_bug = is_bad and (not number or dice.random() < 1 / 8)
            change = dice.choice(kinds if has_bug else kinds + harmless)
            self.done.append(f"{'bad' if has_bug else 'good'} {change.__name__[1:]}")
            change(is_bad=has_bug)

    def list_parts(self, files: Files) -> set[str]:
        """Return what a boot really loads."""
        firmware = (content or f"no {name}" for _, name, content in self._load_firmware(files))
        return {
            f"kernel {files.kernel}",
            f"microcode {files.microcode}",
            *files.arguments,
            *firmware,
        }

    def find_bugs(self, files: Files) -> dict[str, Bug]:
        """Return the parts that can fail a boot."""
        parts = self.list_parts(files) | {self.image, ""}
        bugs = {x: bug for x, bug in self.bugs.items() if x in parts and bug.only_with in parts}
        return bugs | {
            f"no {name}": Bug(Symptom.MISSING_FILE, driver, name)
            for driver, name, content in self._load_firmware(files)
            if not content
        }

    def _load_firmware(self, files: Files) -> Iterator[tuple[str, str, str]]:
        for driver, names in files.drivers.items():
            folder = files.in_initrd if driver in self._early else files.installed
            found = [(driver, name, read_firmware(folder, name)) for name in names]
            yield from [next((x for x in found if x[2]), found[-1])] if driver == HBA else found

    def _add_bug(self, part: str, bug: Bug, partner: str = "") -> None:
        variants = [*[bug] * 6, replace(bug, chance=1 / 2), replace(bug, only_with=partner)]
        self.bugs[part] = self._dice.choice(variants)

    def _rebuild_initrd(self) -> None:
        installed = self.files.installed
        names = (name for driver in self._early for name in self.files.drivers[driver])
        copies = {path: installed[path] for x in names for path in find_paths(installed, x)}
        self.files = replace(self.files, in_initrd=copies, initrd=str(next(self._numbers)))

    def _kernel(self, *, is_bad: bool) -> None:
        number, drivers = next(self._numbers), dict(self.files.drivers)
        if self._dice.random() < 1 / 4:
            drivers[GPU] = ("dmc.bin", f"guc-{number}.bin")
            self._write(GPU, drivers[GPU][-1], is_bad=False)
        self.files = replace(self.files, kernel=number, drivers=drivers)
        self._rebuild_initrd()
        part, dice = f"kernel {number}", self._dice.random()
        if is_bad and dice < 1 / 4:
            self.bugs[part] = Bug(Symptom.BROKEN_CNI, only_with=self.image)
        elif is_bad:
            symptom = self._dice.choice((Symptom.PANIC, Symptom.LOST_DEVICE, Symptom.BROKEN_CNI))
            partner = read_firmware(self.files.installed, "ice.pkg")
            self._add_bug(part, Bug(symptom), partner if symptom is Symptom.LOST_DEVICE else "")
        elif dice < 1 / 8:
            self.bugs[part] = Bug(Symptom.INTENDED_LOSS, "e100")

    def _draw_file(self) -> tuple[str, str]:
        driver = self._dice.choice((NIC, NIC, GPU, HBA))
        return driver, self._dice.choice(self.files.drivers[driver])

    def _firmware(self, *, is_bad: bool) -> None:
        driver, name = self._draw_file()
        if (is_bad or name == "qla-2.bin") and self._dice.random() < 1 / 8:
            self._store(driver, name, "")
        else:
            self._write(driver, name, is_bad=is_bad)

    def _write(self, driver: str, name: str, *, is_bad: bool) -> None:
        content = f"{name} {next(self._numbers)}"
        self._store(driver, name, content, is_in_place=self._dice.random() < 2 / 3)
        if is_bad:
            symptoms = (Symptom.NAMED_FILE, Symptom.NAMED_FILE, Symptom.LOST_DEVICE, Symptom.PANIC)
            bug = Bug(self._dice.choice(symptoms), driver, name)
            self._add_bug(content, bug, f"kernel {self.files.kernel}")

    def _repack(self, **_: bool) -> None:
        """Move a file behind a link, or compress it, without changing what the driver gets."""
        driver, name = self._draw_file()
        self._store(driver, name, read_firmware(self.files.installed, name))

    def _store(self, driver: str, name: str, content: str, *, is_in_place: bool = False) -> None:
        paths = find_paths(self.files.installed, name)
        installed = {path: x for path, x in self.files.installed.items() if path not in paths}
        if not (paths and is_in_place):
            suffix = self._dice.choice(("", "", PACKED))
            paths = [f"{name}{suffix}", f"{next(self._numbers)}-{name}{suffix}"]
            paths = paths[: self._dice.choice((1, 2))]
        if content:
            installed[paths[0]] = f"{LINK}{paths[-1]}"
            installed[paths[-1]] = content + PACKED * paths[-1].endswith(PACKED)
        self.files = replace(self.files, installed=installed)
        if driver in self._rebuilding:
            self._rebuild_initrd()

    def _unused(self, **_: bool) -> None:
        self._write(UNUSED, "wifi.bin", is_bad=False)

    def _microcode(self, *, is_bad: bool) -> None:
        self.files = replace(self.files, microcode=next(self._numbers))
        self._rebuild_initrd()
        if is_bad:
            self._add_bug(f"microcode {self.files.microcode}", Bug(Symptom.PANIC))

    def _argument(self, *, is_bad: bool) -> None:
        argument = f"option={next(self._numbers)}"
        self.files = replace(self.files, arguments=(*self.files.arguments, argument))
        if is_bad:
            self._add_bug(argument, Bug(self._dice.choice((Symptom.PANIC, Symptom.LOST_DEVICE))))

    def _cni(self, **_: bool) -> None:
        self.image = f"image {next(self._numbers)}"
