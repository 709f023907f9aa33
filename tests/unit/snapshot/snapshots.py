"""Upgrades and reboots a host that is a folder, and reads the snapshot of its next boot."""

import time
from typing import Final

from tests.unit.core.trial.flat import flat_trial
from tests.unit.loaders.host_folder import UUID
from tests.unit.workers.debian_host import ARGUMENTS, NEW, NEXT_BOOT, OLD, Debian
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.boot_set import BootSet
from trialboot.core.menus.menu import BOOT_WORD
from trialboot.core.status_enums import ChangeArea
from trialboot.core.trial.next_boot_summary import NextBoot
from trialboot.core.trial.state import Trial
from trialboot.core.trial.state_types import BootSetWithEntry
from trialboot.features.rehearsal.snapshot_with_rehearsal import read_next_boot
from trialboot.snapshot import snapshot
from trialboot.writers import hash_cache
from trialboot.writers.boot_store import boot_sets
from trialboot.writers.boot_store.boot_sets import BootSetSources

ENTRY_OF_OLD: Final = f"gnulinux-advanced-{UUID}>gnulinux-{OLD}-advanced-{UUID}"


def upgrade(host: Debian) -> None:
    """Install another kernel, which GRUB starts from now on."""
    host.install_kernel(NEW)
    host.menu(NEW)


def look(host: Debian, trial: Trial | None = None) -> NextBoot:
    """Look as the worker does: with what was hashed before, and remembering what is hashed now."""
    cache = hash_cache.load(host.host)
    taken = snapshot.take_snapshot(host.host, cache)
    found = read_next_boot(host.host, trial or Trial(), taken, cache)
    hash_cache.save(host.host, cache)
    return found


def rows(next_boot: NextBoot) -> list[tuple[ChangeArea, str, str, str]]:
    assert not isinstance(next_boot.changes, Unknown), next_boot.changes.why
    return [(row.area, row.subject, row.before, row.after) for row in next_boot.changes]


def set_of(target: BootSetWithEntry | Unknown) -> BootSet:
    assert isinstance(target, BootSetWithEntry), target
    return target.boot_set


def why(part: object) -> str:
    assert isinstance(part, Unknown), part
    return part.why


def boot_after_all(host: Debian) -> None:
    """Boot in the next whole second: both /proc/stat and a tree tell no less."""
    started = int(max(p.stat().st_ctime for p in host.root.rglob("*") if p.exists())) + 1
    time.sleep(max(0.0, started + 1.02 - time.time()))
    host.boots(OLD, started=started)


def pinned(host: Debian, modules: str = "") -> tuple[BootSet, Trial]:
    """Keep what runs, and boot what was kept."""
    good = set_of(look(host).running)
    keep(host, good, modules=modules)
    return good, flat_trial(known_good=good, pinned=True)


def keep(host: Debian, boot_set: BootSet, release: str = OLD, modules: str = "") -> None:
    """Keep a boot set from the files that a kernel's packages have installed."""
    sources = BootSetSources(
        kernel=f"/boot/vmlinuz-{release}",
        initrds=(f"/boot/initrd.img-{release}",),
        firmware="/lib/firmware",
        modules=modules,
    )
    boot_sets.keep_boot_set(host.host, boot_set, sources)


def boot_kept(host: Debian, more: str = "", modules: str = "") -> tuple[BootSet, Trial]:
    """Keep what runs, and boot it by the entry of the known-good."""
    good, trial = pinned(host, modules)
    boot_known_good(host, good, more)
    return good, trial


def boot_known_good(host: Debian, good: BootSet, more: str = "") -> None:
    words = f"{ARGUMENTS} {BOOT_WORD}={good.fingerprint}{more}"
    line = f"BOOT_IMAGE=/trialboot/{good.fingerprint}/vmlinuz {words}"
    host.boots(OLD, boot=NEXT_BOOT, command_line=line)
