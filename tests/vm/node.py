"""A cluster node under test: a machine with trialboot installed, and its API server."""

from __future__ import annotations

import hashlib
import inspect
import json
import re
import shlex
import shutil
import sys
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any, NoReturn, TextIO

from tests.fakes.apiserver import ApiServer, Request
from tests.vm import bytecode, command, emulation, hosts
from tests.vm.errors import AgentGone, CommandFailed, InfrastructureError
from tests.vm.hosts import BASE, Host
from tests.vm.image import Image, cache, forget_old, kept
from tests.vm.machine import Hardware, Machine
from tests.vm.releases import NEXT, USUAL

REPOSITORY = Path(__file__).resolve().parents[2]
NODE = "node-a"
STATE = "/run/trialboot/state.json"
OWNERSHIP = "trialboot.io/cordoned"
KNOWN_GOOD = "trialboot-known-good"
CONFIGURATION = "/etc/trialboot/trialboot.toml"

# Short times: the guest is emulated, but a healthy one needs no more than this to settle.
CONFIG = """\
mode = "armed"

[verify]
minimum_settle_seconds = 20
settle_seconds = 8
deadline_seconds = 240
interval_seconds = 4
repeat_seconds = 600
units = ["testcni.service"]
"""

Say = Callable[[str], None]


class Guest(Machine):
    """A machine with trialboot on it, whatever its cluster is."""

    def __init__(self, image: Image, folder: Path, say: Say, name: str, **options: Any) -> None:
        """Make the machine; the options are those of `Machine`."""
        super().__init__(image, folder, **options)
        self.name, self.say = name, say
        self.good, self.newer = image.kernels[USUAL], image.kernels[NEXT]
        """The release of the first known-good, and the one that refuses the CNI's programs."""

    # --- what the guest says

    def command_line(self) -> str:
        return self.read("/proc/cmdline").strip()

    def state(self) -> Any:
        """The state file that people and tools read."""
        return json.loads(self.read(STATE))

    def record(self, path: str) -> Any:
        """What a record of trialboot's holds."""
        return json.loads(self.read(path))["value"]

    def decision(self) -> Any:
        """The decision on disk: the trial, and the actions that are still to do."""
        return self.record("/var/lib/trialboot/decision.json")

    def trial(self) -> Any:
        """The trial in the decision on disk."""
        return self.decision()["trial"]

    def trialboot(self, words: str, *, check: bool = True) -> str:
        return self.exec(f"trialboot {words}", check=check, timeout=900).stdout.strip()

    def show(self, words: str) -> str:
        """Repeat what trialboot answers to a person, and return it."""
        told = self.trialboot(f"{words} 2>&1")
        for line in told.splitlines():
            self.say(f"  {words}: {line}")
        return told

    def grubenv(self, block: str = "/boot/grub/grubenv") -> dict[str, str]:
        """An environment block, as GRUB's own tool reads it."""
        lines = self.exec(f"grub-editenv {block} list").stdout.splitlines()
        return dict(line.split("=", 1) for line in lines if "=" in line)

    def known_good_entry(self) -> dict[str, str]:
        """What GRUB's known-good entry is made from."""
        text = self.read("/boot/trialboot/known-good.sh")
        words = [word for word in shlex.split(text, comments=True) if "=" in word]
        return dict(word.split("=", 1) for word in words)

    def kept_initrd(self) -> str:
        """The digest of the initrd that GRUB's known-good entry takes."""
        return self.sha256(self.known_good_entry()["INITRDS"].split()[0])

    def default_release(self) -> str:
        """The release that GRUB's persistent default boots, from the loader's own files."""
        saved = self.grubenv().get("saved_entry", "")
        assert saved == KNOWN_GOOD, f"GRUB's default is «{saved}»"
        return self.known_good_entry()["RELEASE"]

    def once_kernel(self) -> str:
        """The kernel that GRUB's one-shot starts, by the loader's own files; empty without one."""
        entry = self.grubenv().get("next_entry", "")
        if not entry:
            return ""
        menu = self.read("/boot/grub/grub.cfg")
        body = menu[menu.index(f"'{entry.rpartition('>')[2]}'") :]
        return re.search(r"^\s*linux\s+(\S+)", body, re.MULTILINE)[1]  # type: ignore[index]  # a match or a failed test

    def starts_of(self, release: str) -> int:
        """How often the serial console saw this kernel start."""
        return self.serial().count(f"Linux version {release}")

    def log(self, boot: str, unit: str) -> str:
        """Return a unit's journal of one boot. Each line begins with its Unix time."""
        words = f"journalctl -b {boot.replace('-', '')} -u '{unit}' -o short-unix --no-pager"
        return self.exec(words).stdout

    def time_of_log_line(self, boot: str, unit: str, text: str) -> float:
        """Return the Unix time at which a unit first logged a text in a boot."""
        log = self.log(boot, unit)
        line = next((line for line in log.splitlines() if text in line), None)
        assert line, log
        return float(line.split()[0])

    # --- waiting for it

    def wait_state(
        self, what: str, good: Callable[[dict[str, Any]], object], timeout: float = 900.0
    ) -> dict[str, Any]:
        """Wait until the state file of this boot is as wanted."""

        def wanted() -> dict[str, Any] | None:
            state = self.state()
            return state if good(state) else None

        if found := self.wait_until(wanted, timeout):
            return found
        raise AssertionError(f"after {timeout:.0f} s not: {what}\n{self._evidence()}")

    def wait_phase(self, phase: str) -> dict[str, Any]:
        return self.wait_state(f"phase {phase}", lambda s: s["phase"] == phase)

    def wait_armed(self) -> dict[str, Any]:
        """Wait until a change is armed. The phase shows before the boot loader is set."""

        def is_armed(state: dict[str, Any]) -> bool:
            holds = state.get("may_reboot", {}).get("holds", ())  # early releases name none
            return state["phase"] == "armed" and "busy" not in holds

        return self.wait_state("a change is armed", is_armed)

    def wait_judged(self, phase: str = "") -> dict[str, Any]:
        """Wait until the boot that runs has its verdict, and is in this phase if one is named."""
        boot = self.boot_id()
        return self.wait_state(
            f"this boot is judged {phase}",
            lambda s: s["boot"] == boot and s["verdict"] and (not phase or s["phase"] == phase),
        )

    def wait_sound(self) -> None:
        """Wait until the boot that runs is judged sound."""
        boot = self.boot_id()
        self.wait_state(
            "this boot is judged sound",
            lambda s: s["boot"] == boot and s["verdict"] and s["verdict"]["outcome"] == "sound",
        )

    def wait_release(self, release: str, old_boot: str, timeout: float = 300.0) -> str:
        """Wait for another boot and check which kernel it runs; give its boot id."""
        boot = self.wait_reboot(old_boot, timeout)
        self.assert_runs(release)
        return boot

    def reboot_into(self, release: str, timeout: float = 300.0) -> str:
        """Reboot in order, and check which kernel comes up; give its boot id."""
        return self.wait_release(release, self.begin_reboot(), timeout)

    def assert_runs(self, release: str) -> None:
        """Check which kernel runs."""
        if self.release() != release:
            self.fail(f"{self.release()} runs, not {release}")

    def fail(self, why: str) -> NoReturn:
        """Fail the test, but for a kernel that the emulator itself broke: nobody's verdict.

        TCG with several threads may run code that another processor is patching: the kernel then
        dies of its own breakpoint, before any program runs. No story of ours does that.
        """
        said = self.serial()
        if "Oops: int3" in said:
            raise InfrastructureError(f"the emulator broke the kernel: {said[-3000:]}")
        raise AssertionError(f"{why}\n{said[-3000:]}")

    def _evidence(self) -> str:
        log = "journalctl -b --no-pager -n 60 -u 'trialboot*' -u testcni"
        try:
            return self.exec(
                f"cat {STATE}; systemctl --failed --no-legend; {log}", check=False
            ).stdout
        except (AgentGone, CommandFailed) as error:
            return f"the guest does not answer: {error}"

    # --- doing

    def apt(self, words: str) -> str:
        """Run apt-get as an administrator types it, who answers each question with yes."""
        return self.exec(f"DEBIAN_FRONTEND=noninteractive apt-get -y {words}", timeout=900).stdout

    def install(self, packages: str) -> str:
        return self.apt(f"install {packages}")

    def rebuild_initrd(self) -> None:
        """Do what a package has done on nearly every server since its last boot."""
        self.exec("update-initramfs -u -k $(uname -r)", timeout=900)
        self.say("a package has rebuilt the initrd since the boot")

    def install_trialboot(self, package: Path, words: str = "") -> None:
        self.say("installing the .deb with apt")
        if not self.exists(bytecode.PACKAGE_FOLDER):
            self._provide_bytecode(package)
        self.write("/root/trialboot.deb", package.read_bytes())
        self.install(f"-o Dpkg::Options::=--force-confold {words} /root/trialboot.deb")
        self.say("it is installed")

    def _provide_bytecode(self, package: Path) -> None:
        version = self.exec("readlink /usr/bin/python3").stdout.strip().removeprefix("python")
        if compiled := bytecode.compile_package(package, version):
            self.write("/run/bytecode.tar.gz", compiled)
            self.exec("tar -C / -xzf /run/bytecode.tar.gz && rm /run/bytecode.tar.gz")

    def arm(self, package: Path, settings: str = CONFIG) -> None:
        """Install the package with its settings in place, so that the daemon starts once."""
        self.exec(emulation.FAST_BOOTS)
        self.write(CONFIGURATION, settings)
        self.install_trialboot(package)
        self.exec("systemctl start trialbootd.service")

    def install_and_arm(self, package: Path) -> None:
        """Type the README's commands on a host whose only settings are shorter times."""
        self.exec(emulation.FAST_BOOTS)
        self.write(CONFIGURATION, CONFIG.removeprefix('mode = "armed"\n'))
        self.install_trialboot(package)
        self.show("arm")

    def set_up(self, package: Path) -> None:
        """Install the package, arm it, and wait until the running kernel is known-good."""
        self.arm(package)
        self.say("armed; the running kernel has to prove itself first")
        # The daemon writes the default settings only later. A host without a one-shot refuses.
        self.trialboot("arm", check=False)
        state = self.wait_state(
            "the running boot set is the pinned known-good",
            lambda s: s["pinned"] and s["phase"] == "steady" and not s["cluster"]["waiting"],
        )
        self.say(f"known-good: {state['known_good']['release']}")


class Node(Guest):
    """One node and its cluster, which is a fake API server."""

    def __init__(
        self,
        image: Image,
        folder: Path,
        say: Say,
        backing: Path | None = None,
        hardware: Hardware = Hardware(),  # noqa: B008  frozen
        *,
        name: str = NODE,
        api: ApiServer | None = None,
    ) -> None:
        """Make a node with a cluster of its own, or in the cluster that ``api`` serves."""
        folder.mkdir(parents=True, exist_ok=True)
        self._has_own_api = api is None
        # The guest's way to the API server is part of QEMU's command line: it listens first.
        self.api = api or ApiServer(image.pki, log_file=folder / "api.log")
        if self._has_own_api:
            self.api.__enter__()
        self.api.add_node(name)
        super().__init__(
            image, folder, say, name, backing=backing, api_port=self.api.port, hardware=hardware
        )

    def __enter__(self) -> Node:  # noqa: PYI034  Self came with Python 3.11
        return self

    def __exit__(self, *error: object) -> None:
        super().__exit__(*error)
        if self._has_own_api:
            self.api.__exit__(None, None, None)

    # --- what the cluster says

    def in_cluster(self) -> Any:
        """The Node as the API server has it."""
        return self.api.nodes[self.name]

    def is_cordoned(self) -> bool:
        return self.in_cluster()["spec"].get("unschedulable") is True

    def ownership(self) -> Any:
        """Our own mark on the Node; empty if there is none."""
        notes = self.in_cluster()["metadata"].get("annotations") or {}
        return json.loads(notes.get(OWNERSHIP, "{}"))

    def condition(self) -> Any:
        """The condition BootProven; empty if there is none."""
        conditions = self.in_cluster()["status"]["conditions"]
        return next((c for c in conditions if c["type"] == "BootProven"), {})

    def events(self, reason: str) -> list[dict[str, Any]]:
        named = (e for e in self.api.events if e["involvedObject"]["name"] == self.name)
        return [e for e in named if e["reason"] == reason]

    def writes(self) -> list[Request]:
        return [r for r in self.api.writes if r.status < 300]

    def wait_cluster(self, what: str, good: Callable[[], object]) -> None:
        """Wait until the API server holds what is wanted."""
        if not self.wait_until(good, 240):
            seen = "\n".join(f"{r.method} {r.path} {r.status}" for r in self.api.log[-30:])
            raise AssertionError(f"the API server never saw: {what}\n{seen}\n{self.in_cluster()}")

    def wait_uncordoned(self) -> None:
        self.wait_cluster("no cordon", lambda: not self.is_cordoned())


# --- the package, and the disk that all stories begin with ---------------------------------------


def build_package(into: Path, checkout: Path = REPOSITORY) -> Path:
    """Build the .deb from a checkout, this one unless another is named."""
    said = command.output(checkout / "packaging" / "build-deb", into, timeout=900)
    return Path(said.strip().splitlines()[-1])


def kept_disk(
    name: str,
    image: Image,
    package: Path,
    say: Say,
    live: Callable[[Node], None],
    *,
    host: Host = BASE,
    begin: Path | None = None,
    recipe: str = "",
) -> Path:
    """Give the disk on which a node has lived so, powered off. It is kept in the cache.

    The node's life begins on the disk `begin`, or on the image's. The key has all that made it:
    image, package, configuration, the source of `live`, and the `recipe` for what that calls.
    """
    made_by = (image.folder.name.encode(), CONFIG.encode())
    key = hashlib.sha256(b"\0".join((package.read_bytes(), *made_by))).hexdigest()[:16]
    folder = cache() / f"disks-{key}"
    # Those of two builds on each image stay: another story may be running on one.
    forget_old((f for f in cache().glob("disks-*") if f != folder), keep=8)
    folder.mkdir(parents=True, exist_ok=True)

    def make(draft: Path) -> None:
        with Node(image, draft / "work", say, begin, host.hardware()) as node:
            live(node)
            node.power_off()
            node.save(draft)
        shutil.rmtree(draft / "work")

    life = hashlib.sha256((inspect.getsource(live) + recipe).encode()).hexdigest()[:8]
    return kept(folder / f"{name}-{life}", make)


def steady_disk(image: Image, package: Path, say: Say, host: Host = BASE) -> Path:
    """Give a disk with trialboot installed by apt, armed, and 6.12 earned as known-good."""

    def live(node: Node) -> None:
        say(f"booting the fresh {image.release.told} machine: {host.told}")
        node.boot()
        node.set_up(package)
        say("shutting it down: this disk is where each story begins")

    name = f"steady-{hosts.identity(host, image)}"
    begin = hosts.disks(host, image)
    return kept_disk(name, image, package, say, live, host=host, begin=begin)


def timeline(out: TextIO | None = None) -> Say:
    """Give a function that prints a line with the seconds since now."""
    began = time.monotonic()
    return lambda text: print(
        f"[{time.monotonic() - began:4.0f} s] {text}", file=out or sys.stderr, flush=True
    )
