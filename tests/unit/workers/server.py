"""A node that lives through trials: snapshot, state machine and pin together."""

from tests.fakes import microcode
from tests.fakes.microcode import XEON, intel
from tests.unit.core.trial.samples import SOUND, WORSE
from tests.unit.loaders.host_folder import Mkconfig
from tests.unit.scenarios.node import MICROCODE, NEW, OLD, Node, furnish
from trialboot.core.formats.cpio_archive import build_archive
from trialboot.core.menus.menu import KNOWN_GOOD, resolve_next_boot_entry
from trialboot.core.status_enums import Phase
from trialboot.core.trial.events import Judgement, SnapshotTaken
from trialboot.core.trial.next_boot_summary import make_booted_event
from trialboot.core.trial.state_machine.transitions import step
from trialboot.core.trial.trial_settings import TrialSettings
from trialboot.loaders.grub import Grub
from trialboot.records import trial_records
from trialboot.workers import pin
from trialboot.writers.boot_store import file_layout, kept_parts

AT = "2026-01-02T12:30:15Z"
GOOD_ICE = "ice 1.3.30.0"


class Server(Node):
    """A node that lives through trials. GRUB's first own entry has the kernel `top`."""

    top, starts = OLD, 0

    def _run(self, argv, **_):
        return Mkconfig(self.root, change=lambda text, _: text.replace(NEW, self.top))(argv)

    def menu(self, release):
        self.top = release
        self.write("/boot/grub/grub.cfg", Mkconfig(self.root).menu().replace(NEW, release))

    def offer(self, release, content):
        archive = build_archive({MICROCODE: (0o644, content)}) if content else b""
        self.write(self.initrd.format(release), archive + b"the rest")

    @property
    def trial(self):
        return trial_records.read_trial(self.host)

    @property
    def next_entry(self):
        return resolve_next_boot_entry(Grub(self.host).state()).entry

    def tell(self, event):
        decision = step(self.trial, event, TrialSettings(armed=True, probation_seconds=86400))
        trial_records.save_decision(self.host, decision)
        pin.work(self.host)
        self.remember(decision.trial)

    def settle(self):
        for _ in range(2):  # the first snapshot may only end a guard
            seen = self.look()
            self.tell(SnapshotTaken(at=AT, wanted=seen.wanted, once=seen.once))
        return seen

    def restart(self, release, verdict=SOUND):
        entry = self.next_entry
        Grub(self.host).clear_one_shot()
        self.starts += 1
        line = f"BOOT_IMAGE={entry.kernel} {entry.arguments}"
        self.boots(release, boot=f"{self.starts:08}-1111-1111-1111-{1:012}", command_line=line)
        self.write("/proc/cpuinfo", microcode.cpuinfo())
        self.write("/run/trialboot/second-initrd-ran", "")
        self.tell(make_booted_event(self.look()))
        self.tell(Judgement(at=AT, boot=self.trial.boot, verdict=verdict))

    def fail_trial(self, release=OLD):
        self.settle()
        self.restart(release, WORSE)
        self.restart(OLD)
        self.settle()
        assert (self.trial.phase, self.next_entry.id) == (Phase.RECOVERED, KNOWN_GOOD)

    def install_next(self, content=intel(XEON, 1), **brought):  # noqa: B008  bytes
        super().install_next(**brought).offer(NEW, content)

    def kept_file(self, path):
        folder = file_layout.kept_firmware_path(self.trial.candidate.boot_set.fingerprint)
        return self.host.path(f"{folder}/{path}")

    def kept_initrds(self):
        return kept_parts.kept_initrd_paths(self.host, self.trial.candidate.boot_set)


def make_server(root, prepare=lambda _: None):
    server = furnish(Server(root), OLD)
    server.offer(OLD, intel(XEON, 1))
    prepare(server)
    server.menu(OLD)
    server.boots(OLD)
    server.arm()
    server.restart(OLD)
    return server
