"""One virtual machine of a test: its disks, its QEMU, its console, and a way to command it.

with Machine(image, folder, api_port=port) as machine:
    machine.boot()
    assert machine.release().startswith("6.12")
"""

from __future__ import annotations

import contextlib
import json
import re
import shlex
import shutil
import socket
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Literal, TypeVar

from tests.vm import command, emulation, qemu
from tests.vm.agent import Agent, Completed
from tests.vm.disklayout import ROOT_UUID
from tests.vm.errors import AgentGone, CommandFailed, InfrastructureError
from tests.vm.image import Image

Firmware = Literal["bios", "uefi", "secure"]
Thing = TypeVar("Thing")

# Variables that only the firmware itself may write, and SMM, in which it does.
_SECURE = (
    *("-machine", "smm=on", "-global", "driver=cfi.pflash01,property=secure,value=on"),
    *("-global", "ICH9-LPC.disable_s3=1"),
)

# With two, TCG may run code that the kernel is patching: a guest ended in «Oops: int3».
_ONE_PROCESSOR = ("-smp", "1")
# An idle machine boots in 15 to 35 s; one that other tests share took 157 s.
BOOT_SECONDS = 300.0
_VARIABLES = "variables.fd"
_FREE_SLOTS = 0x10
_MOST_BYTES = 1 << 20
"""What the guest's agent takes in one command."""
# Without a check whether the timer ticks: on a busy machine it may not have done so in time.
_DIRECT = "net.ifnames=0 mitigations=off norandmaps panic=5 no_timer_check"
# CSI and OSC sequences, then the rest of what moves a cursor.
_ESCAPES = re.compile(
    r"\x1b\[[0-9;?]*[ -/]*[@-~]|\x1b\][^\x07]*\x07|\x1b[=>()][0-9A-B]?|\x1b[a-zA-Z]",
)
_CONTROLS = re.compile(r"[\x00-\x08\x0b-\x1a\x7f]")


@dataclass(frozen=True)
class Extra:
    """One more disk. The guest knows it as /dev/disk/by-id/virtio-NAME."""

    name: str
    path: Path
    form: Literal["qcow2", "raw"] = "raw"
    read_only: bool = False

    def words(self, slot: int = _FREE_SLOTS) -> list[str]:
        """QEMU's words for it. Nothing on it outlives a crash of this machine.

        Firmware goes by the slots on the PCI bus: those of the disks that it boots come first.
        """
        how = f"file={self.path},format={self.form},if=none,id={self.name},cache=unsafe"
        how += ",readonly=on" if self.read_only else ""
        device = f"virtio-blk-pci,drive={self.name},serial={self.name},addr={slot:#x}"
        return ["-drive", how, "-device", device]


@dataclass(frozen=True, kw_only=True)
class Hardware:
    """What a machine has besides the disks that it boots."""

    firmware: Firmware = "bios"
    nvme: bool = False
    """The disks that it boots are NVMe ones, for which the guest's kernels need no initrd."""
    watchdog: bool = False
    """An i6300esb, which resets the machine; the guest's 6.1 has no driver for it."""
    serial_number: str = ""
    """The guest reads it in /sys/class/dmi/id/product_serial, in the initrd already."""
    extras: tuple[Extra, ...] = ()
    card: str = "virtio-net-pci"
    """QEMU's model of the network card."""
    memory_mib: int | None = None
    """None: as much as the image's board has."""

    def words(self) -> list[str]:
        """QEMU's words for all but the firmware."""
        slots = enumerate(self.extras, _FREE_SLOTS)
        words = [word for slot, extra in slots for word in extra.words(slot)]
        if self.memory_mib:
            words += ["-m", str(self.memory_mib)]
        if self.watchdog:
            words += ["-device", "i6300esb", "-action", "watchdog=reset"]
        if self.serial_number:
            words += ["-smbios", f"type=1,serial={self.serial_number}"]
        return words


class Machine:
    """A machine that boots overlays of disks; what it writes is gone with its folder."""

    poll_seconds = 3.0
    """The pause in a wait. Each question takes a tenth of a second from an emulated guest."""
    enter: tuple[str, ...] = ()
    """Words before QEMU's command, to run it in another network namespace."""

    def __init__(
        self,
        image: Image,
        folder: Path,
        *,
        backing: Path | None = None,
        api_port: int | None = None,
        hardware: Hardware = Hardware(),
    ) -> None:
        """Boot the image's disk, or what another machine of the same image saved as ``backing``.

        The guest's 10.0.2.100:6443 leads to ``api_port`` of this host's 127.0.0.1.
        """
        self.image = image
        self.folder = folder
        self.hardware = hardware
        self._api_port = api_port
        self._process: subprocess.Popen[bytes] | None = None
        # The path of a socket may have 108 characters: folders of pytest are longer than that.
        self._sockets = Path(tempfile.mkdtemp(prefix="trialboot-"))
        self._agent = Agent(self._sockets / "agent", image.architecture.slowness)
        folder.mkdir(parents=True, exist_ok=True)
        backings = [image.disk] if backing is None else sorted(backing.glob("*.qcow2"))
        self.disks = [_overlay(disk, folder / disk.name) for disk in backings]
        if backing is not None and (backing / _VARIABLES).exists():
            shutil.copyfile(backing / _VARIABLES, self.variables)

    # --- life -----------------------------------------------------------------------------------

    def __enter__(self) -> Machine:  # noqa: PYI034 - Self came with Python 3.11
        return self

    def __exit__(self, *error: object) -> None:
        self.kill()
        shutil.rmtree(self._sockets, ignore_errors=True)

    def start(self, kernel: str | None = None, firmware: Firmware | None = None) -> None:
        """Switch the machine on: by its boot loader, or straight into the kernel of a series."""
        if self.running():
            raise InfrastructureError("the machine runs already: power_off() or kill() it first")
        words = [
            *self.enter,
            *self.image.board(),
            *(_ONE_PROCESSOR if self.image.accelerator() == "tcg" else ()),
            *self._disks(),
            *self.hardware.words(),
            *qemu.serial(self.serial_path),
            *self._lines(),
            *self._network(),
        ]
        if (kind := firmware or self.hardware.firmware) != "bios":
            words += self._uefi(secure=kind == "secure")
        if kernel is not None:
            words += self._direct(kernel)
        self._process = command.start(words, self.folder / "qemu.log")

    def boot(self, kernel: str | None = None) -> str:
        """Switch the machine on and wait for its agent; return the id of the boot."""
        self.start(kernel)
        self.wait_agent()
        return self.boot_id()

    def running(self) -> bool:
        """Say whether QEMU runs."""
        return self._process is not None and self._process.poll() is None

    def power_off(self) -> None:
        """Shut the guest down in order and wait for its end."""
        self._agent.shut_down()
        self.wait_off()

    def wait_off(self) -> None:
        """Wait until QEMU has ended."""
        if self._process is not None and not command.ended(self._process, self.patience(90)):
            raise InfrastructureError(f"the guest did not power off\n{self._tail()}")

    def kill(self) -> None:
        """Cut the power. What the guest had not flushed to its disk is lost."""
        if self._process is not None and self._process.poll() is None:
            self._process.kill()
            self._process.wait()

    def save(self, to: Path) -> Path:
        """Keep what a machine that was powered off boots from, as backing of other machines."""
        if self.running():
            raise InfrastructureError("save() copies disks at rest: power_off() first")
        to.mkdir(exist_ok=True)
        for disk in self.disks:
            command.output("cp", "--sparse=always", "--reflink=auto", disk, to, timeout=300)
        if self.variables.exists():
            shutil.copyfile(self.variables, to / _VARIABLES)
        return to

    @property
    def variables(self) -> Path:
        """The file of the UEFI variables, kept over reboots and restarts of this machine."""
        return self.folder / _VARIABLES

    # --- waiting --------------------------------------------------------------------------------

    def patience(self, seconds: float) -> float:
        """How long to wait for what a machine of the usual architecture does in this time."""
        return seconds * self.image.architecture.slowness

    def wait_until(self, good: Callable[[], Thing], seconds: float) -> Thing | None:
        """Wait until this gives something, and return it; None if it never does in this time.

        While the guest does not answer, it is on its way to another boot.
        """
        until = time.monotonic() + self.patience(seconds)
        while True:
            with contextlib.suppress(AgentGone, CommandFailed, ValueError):
                if found := good():
                    return found
            if not self.running():
                log = self.folder / "qemu.log"
                said = log.read_text(errors="replace")[-2000:].strip() if log.exists() else ""
                raise InfrastructureError(f"QEMU ended: {said or 'the guest powered off'}")
            if time.monotonic() > until:
                return None
            time.sleep(self.poll_seconds)

    def wait_agent(self, timeout: float = BOOT_SECONDS) -> None:
        """Wait until the guest's agent answers."""
        if not self.wait_until(self._agent.present, timeout):
            raise InfrastructureError(f"no agent after {timeout:.0f} s\n{self._tail()}")
        self._lengthen_time_slices()

    def _lengthen_time_slices(self) -> None:
        if self.image.accelerator() == "tcg":
            with contextlib.suppress(AgentGone, CommandFailed):  # this boot may be ending
                self.exec(emulation.LONG_TIME_SLICES, check=False)

    def wait_serial(self, text: str, timeout: float) -> None:
        """Wait until the serial console has said something."""
        said = self.wait_until(lambda: text in self.serial(), timeout)
        assert said, f"the console never said «{text}»"

    def boot_id(self) -> str:
        """The id of the guest's present boot."""
        return self.read("/proc/sys/kernel/random/boot_id").strip()

    def wait_reboot(self, old_boot_id: str, timeout: float = BOOT_SECONDS) -> str:
        """Wait for another boot than the one that is named, and return its id."""

        def another() -> str:
            now = self.boot_id() if self._agent.present() else old_boot_id
            return "" if now == old_boot_id else now

        if found := self.wait_until(another, timeout):
            self._lengthen_time_slices()
            return found
        raise InfrastructureError(f"no new boot after {timeout:.0f} s\n{self._tail()}")

    def begin_reboot(self) -> str:
        """Ask for a reboot in order and do not wait for it; return the boot id that is left."""
        before = self.boot_id()
        with contextlib.suppress(AgentGone, CommandFailed):  # the answer may never come
            self.exec("systemctl --no-block reboot", check=False)
        return before

    def reboot(self) -> str:
        """Reboot the guest in order and return the id of the new boot."""
        return self.wait_reboot(self.begin_reboot())

    # --- commanding -----------------------------------------------------------------------------

    def exec(
        self, line: str, *, given: bytes = b"", timeout: float = 120.0, check: bool = True
    ) -> Completed:
        """Run a shell command in the guest. Fails the test when it fails, unless told not to."""
        done = self._agent.run(line, given, self.patience(timeout))
        if check and done.code:
            raise CommandFailed(f"exit {done.code}: {line}\n{done.stdout}{done.stderr}")
        return done

    def release(self) -> str:
        """The release of the kernel that runs."""
        return self.read("/proc/sys/kernel/osrelease").strip()

    def read(self, path: str) -> str:
        """The text of a file in the guest."""
        return self._agent.read(path).decode(errors="replace")

    def write(self, path: str, content: bytes | str, mode: int = 0o644) -> None:
        """Write a file in the guest, its folders made where they are missing."""
        name = shlex.quote(path)
        given = content.encode() if isinstance(content, str) else content
        draft = f"{name}.draft"
        parts = [given[at : at + _MOST_BYTES] for at in range(0, len(given) or 1, _MOST_BYTES)]
        steps = [f'mkdir -p -- "$(dirname -- {name})" && cat > {draft}']
        steps += [f"cat >> {draft}"] * (len(parts) - 1)
        steps[-1] += f" && chmod {mode:o} {draft} && mv -f -- {draft} {name}"
        for step, part in zip(steps, parts, strict=True):
            self.exec(step, given=part)

    def exists(self, path: str) -> bool:
        """Say whether a path exists in the guest, dangling links included."""
        name = shlex.quote(path)
        return self.exec(f"test -e {name} || test -L {name}", check=False).code == 0

    def sha256(self, path: str) -> str:
        """The digest of a file in the guest."""
        return self.exec(f"sha256sum {path}").stdout.split()[0]

    def qmp(self, name: str, **arguments: object) -> Any:
        """Give QEMU itself an order."""
        with socket.socket(socket.AF_UNIX, socket.SOCK_STREAM) as line:
            line.settimeout(20)
            line.connect(str(self._sockets / "qmp"))
            with line.makefile("rw") as talk:
                json.loads(talk.readline())
                _order(talk, "qmp_capabilities", {})
                return _order(talk, name, arguments)

    # --- evidence -------------------------------------------------------------------------------

    @property
    def serial_path(self) -> Path:
        """The file that keeps the serial console of all boots."""
        return self.folder / "serial"

    def serial(self) -> str:
        """All that was said on the serial console, without what moves cursors."""
        if not self.serial_path.exists():
            return ""
        return plain(self.serial_path.read_bytes().decode(errors="replace"))

    def _tail(self) -> str:
        last = "\n".join(self.serial().splitlines()[-25:])
        return f"read {self.serial_path}, which ends:\n{last}"

    # --- the command line -----------------------------------------------------------------------

    def _disks(self) -> Iterator[str]:
        """The disks that it boots, in their order."""
        for number, disk in enumerate(self.disks):
            if self.hardware.nvme:
                yield from ("-drive", f"file={disk},format=qcow2,if=none,id=nvme{number}")
                yield from ("-device", f"nvme,drive=nvme{number},serial=nvme{number}")
            else:
                yield from qemu.disk(disk, "qcow2", "writeback")

    def _lines(self) -> list[str]:
        """The agent's line and QEMU's own."""
        return [
            *("-qmp", f"unix:{self._sockets}/qmp,server=on,wait=off"),
            *("-chardev", f"socket,id=agent,path={self._sockets}/agent,server=on,wait=off"),
            *("-device", "virtio-serial-pci"),
            *("-device", "virtserialport,chardev=agent,name=org.qemu.guest_agent.0"),
        ]

    def _network(self) -> list[str]:
        """A network that leads nowhere but to the test's API server."""
        net = "user,id=net,restrict=on"
        if self._api_port is not None:
            command.require("socat")
            # Its complaints would reach the guest as if the API server had sent them.
            target = f"socat -lf /dev/null STDIO TCP:127.0.0.1:{self._api_port}"
            net += f",guestfwd=tcp:10.0.2.100:6443-cmd:{target}"
        return ["-netdev", net, "-device", f"{self.hardware.card},netdev=net,romfile="]

    def _uefi(self, *, secure: bool) -> list[str]:
        """Boot by UEFI, with variables of this machine's own."""
        code, first = qemu.firmware(self.image.architecture, secure=secure)
        own = self.folder / "secure-variables.fd" if secure else self.variables
        if not own.exists():
            shutil.copyfile(first, own)
        return [
            *(_SECURE if secure else ()),
            *("-drive", f"if=pflash,format=raw,unit=0,readonly=on,file={code}"),
            *("-drive", f"if=pflash,format=raw,unit=1,file={own}"),
        ]

    def _direct(self, series: str) -> list[str]:
        console = f"console=tty0 console={self.image.architecture.console},115200"
        line = f"root=UUID={ROOT_UUID} ro {console} {_DIRECT}"
        return qemu.direct(self.image.kernel(series), self.image.initrd(series), line)


def _overlay(backing: Path, overlay: Path) -> Path:
    """Make an overlay of a disk where there is none yet."""
    if not overlay.exists():
        words = ("qemu-img", "create", "-q", "-f", "qcow2", "-F", "qcow2")
        command.output(*words, "-b", backing.absolute(), overlay)
    return overlay


def _order(talk: Any, name: str, arguments: dict[str, Any]) -> Any:
    talk.write(json.dumps({"execute": name, "arguments": arguments}) + "\n")
    talk.flush()
    # Events come between an order and its answer.
    for line in talk:
        reply = json.loads(line)
        if "error" in reply:
            raise InfrastructureError(f"QEMU refused {name}: {reply['error']['desc']}")
        if "return" in reply:
            return reply["return"]
    raise InfrastructureError(f"QEMU ended at {name}")


def plain(text: str) -> str:
    """Strip what a terminal would not show."""
    return _CONTROLS.sub("", _ESCAPES.sub("", text)).replace("\r", "")
