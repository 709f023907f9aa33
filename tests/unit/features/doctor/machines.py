"""Hosts on which settings can be written: GRUB with a generated menu, and with boot entries."""

import subprocess
from collections.abc import Sequence
from pathlib import Path
from typing import Any, Final

from tests.unit.boot_hosts import FEDORA_OLD, MACHINE, controlled_fedora, protected
from tests.unit.cli.shell import Shell
from tests.unit.core.trial.flat import flat_trial
from tests.unit.loaders.host_folder import PLAIN
from tests.unit.loaders.machines import of_fedora
from trialboot.core.errors import HostError
from trialboot.core.formats.kernel_command_line import OUR_PANIC
from trialboot.core.protection.doctor_setting import DoctorSetting
from trialboot.core.trial.state import Decision
from trialboot.records import trial_records
from trialboot.writers.doctor_setting_files import DROP_INS

PANIC: Final = DROP_INS[DoctorSetting.PANIC].path
WATCHDOG: Final = DROP_INS[DoctorSetting.WATCHDOG].path
EARLY: Final = DROP_INS[DoctorSetting.WATCHDOG_IN_INITRD].path
METRICS: Final = DROP_INS[DoctorSetting.METRICS].path
UPGRADES: Final = DROP_INS[DoctorSetting.UPGRADES].path
BARE: Final = PLAIN.replace(" panic=10", "")
WITH_OURS: Final = PLAIN.replace("panic=10", OUR_PANIC)


class Machine(Shell):
    """A GRUB host whose grub-mkconfig runs the drop-in, and whose systemd can be reloaded."""

    obeys = True
    """Nothing replaces GRUB_CMDLINE_LINUX after our file."""
    arguments = ""
    """What the operator has in GRUB_CMDLINE_LINUX."""
    refuse = ""
    runtime = 0

    def __init__(self, root: Path) -> None:
        super().__init__(protected(root))
        self.ran: list[str] = []
        self.answers: dict[str, str] = {}
        """The output of other programs, by their names."""
        self.write("/boot/grub/grub.cfg", BARE)
        self.write("/proc/cmdline", "BOOT_IMAGE=/vmlinuz ro\n")

    def has(self, path: str) -> bool:
        return self.host.exists(path)

    def menu(self) -> str:
        return (self.root / "boot/grub/grub.cfg").read_text()

    def cli(self, *argv: str) -> int:
        return self.run("doctor", *argv)

    def set_arguments(self, arguments: str) -> None:
        self.arguments = f" {arguments}"
        self.write("/boot/grub/grub.cfg", self._make_menu())

    def _call(self, *words: Any, **options: Any) -> Any:
        if words[-1] == "RuntimeWatchdogUSec":
            return self.runtime
        return super()._call(*words, **options)

    def _run(self, argv: Sequence[str], **_: object) -> str:
        self.ran.append(argv[0])
        if argv[0] == self.refuse:
            raise HostError(f"«{argv[0]}» exited with 1")
        if argv[0] == "grub-mkconfig":
            self.write(argv[2], self._make_menu())
        if argv[-1] == "daemon-reload":
            self.runtime = 60_000_000 * self.has(WATCHDOG)
        return self.answers.get(argv[0], "")

    def _make_menu(self) -> str:
        ours = self.host.read_text(PANIC) if self.obeys and self.has(PANIC) else ""
        script = f'{ours}\nprintf %s "$GRUB_CMDLINE_LINUX"'
        variables = {"GRUB_CMDLINE_LINUX": self.arguments}
        line = subprocess.check_output(("/bin/sh", "-c", script), env=variables, text=True)
        return PLAIN.replace(" panic=10", line)

    def with_watchdog(self) -> None:
        self.write("/sys/class/watchdog/watchdog0/identity", "iTCO_wdt\n")
        self.write("/sys/class/watchdog/watchdog0/state", "inactive\n")
        (self.root / "run/systemd/system").mkdir(parents=True, exist_ok=True)


class Fedora(Shell):
    """An armed host with boot entries."""

    def __init__(self, root: Path) -> None:
        super().__init__(root)
        machine = of_fedora(controlled_fedora(root, "xfs", saved_entry=f"{MACHINE}-{FEDORA_OLD}"))
        machine.pin()
        trial = flat_trial(known_good=machine.boot_set, pinned=True)
        trial_records.save_decision(self.host, Decision(trial=trial))
        self.write("/usr/lib/sysimage/rpm/rpmdb.sqlite", "")
        self.write("/etc/kernel/cmdline", "root=/dev/mapper/fedora-root ro rhgb quiet \n")
        self.write("/etc/default/grub", 'GRUB_CMDLINE_LINUX="rhgb quiet"\nGRUB_DEFAULT=saved\n')

    def files(self) -> dict[str, str]:
        entries = (self.root / "boot/loader/entries").iterdir()
        paths = (*entries, self.root / "etc/default/grub", self.root / "etc/kernel/cmdline")
        return {path.name: path.read_text() for path in paths}
