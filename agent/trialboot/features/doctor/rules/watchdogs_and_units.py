"""Judges the host for doctor: what turns a panic or a hang into a reset, and what acts then."""

import math
from shlex import quote
from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.protection.doctor_setting import DoctorSetting
from trialboot.core.protection.protection_assessment import (
    hardware_watchdog_obstacles,
    initrd_watchdog_obstacles,
    obstacles_to_reboot_after_panic,
    runtime_watchdog_obstacles,
)
from trialboot.core.update.needed_disk_space import FIRMWARE_TREES_KEPT
from trialboot.features.doctor.rules.facts_and_rows import (
    ALMOST_FULL,
    ARM,
    DoctorFacts,
    DoctorRow,
    KnownGoodFacts,
    Severity,
    command_that_sets,
    fine,
    format_mebibytes,
    lowers,
    note,
    unknown,
    warning,
)

_STALE_SECONDS: Final = 3600.0
"""The age in seconds at which the state file is stale. The daemon rewrites it after each verdict,
every ten minutes by default."""
_JUDGED_ELSEWHERE: Final = frozenset({
    "trialboot-standstill.service",
    "trialboot-late-start.timer",
    "trialboot-boot-check.service",
    "trialboot-metrics.socket",
})  # fmt: skip
"""The units that have rows of their own."""


def _row_from_problems(
    against: tuple[str, ...], good: str, remedy: str, fact: object
) -> DoctorRow:
    """Judge a fact by the reasons that `core.protection.protection_assessment` has against it."""
    if not against:
        return fine(good)
    judged = unknown if isinstance(fact, Unknown) else lowers
    return judged(against[0], remedy)


def check_panic_of_this_boot(host: DoctorFacts) -> DoctorRow:
    """Judge whether a panic of the running kernel ends in a reset. No trial depends on that."""
    against = obstacles_to_reboot_after_panic("running", host.running)
    return note(against[0]) if against else fine("panic= is set")


def check_panic_of_next_boot(host: DoctorFacts) -> DoctorRow:
    """Judge whether a panic in a trial ends in a reset. It is a risk if arming would not help."""
    is_risk = not host.accepts_panics
    if file := host.panic_is_off_by:
        text = f"{file} sets kernel.panic to 0: a panic waits for somebody"
        return lowers(text, f"delete kernel.panic from {file}", is_risk=is_risk)
    against = obstacles_to_reboot_after_panic("next", host.following)
    remedy = command_that_sets(host, DoctorSetting.PANIC)
    is_risk &= bool(against) and DoctorSetting.PANIC not in host.missing
    if host.is_unified_image:
        remedy = "add panic=10 to /etc/kernel/cmdline, and rebuild the unified kernel image"
    row = _row_from_problems(against, "panic= is set", remedy, host.following)
    return row._replace(is_risk=is_risk and row.severity is Severity.LOWERS)


def check_hardware_watchdog(host: DoctorFacts) -> DoctorRow:
    """Judge whether there is hardware that ends a hang."""
    identities = host.watchdogs.identities
    if driver := host.watchdogs.blacklisted:
        return lowers(
            f"its driver {driver} is blacklisted: a hang waits for somebody",
            _command_that_loads(driver, has_dracut=host.has_dracut),
            brief="its driver is blacklisted: see below",
            is_prominent=True,
            label="To load the watchdog's driver:",
        )
    good = "" if isinstance(identities, Unknown) else ", ".join(identities)
    remedy = (
        "enable it in the firmware's setup, if it has one, and load its driver "
        f"({host.architecture.watchdogs}); softdog does not count: see single-host.md"
    )
    row = _row_from_problems(hardware_watchdog_obstacles(identities), good, remedy, identities)
    return row._replace(brief="no hardware watchdog found")


def _command_that_loads(driver: str, *, has_dracut: bool) -> str:
    """Return how to load a driver now and in each boot. modules-load.d obeys a blacklist."""
    name = quote(driver)
    for_dracut = quote(f'force_drivers+=" {driver} "')
    keep = (
        f"echo {for_dracut} >>/etc/dracut.conf.d/watchdog.conf"
        if has_dracut
        else f"echo {name} >>/etc/initramfs-tools/modules"
    )
    return f"modprobe {name} && {keep} && {ARM}"


def check_runtime_watchdog(host: DoctorFacts) -> DoctorRow:
    """Judge whether systemd arms the watchdog. If not, an initrd does not arm it either."""
    dogs, seconds = host.watchdogs, host.watchdogs.runtime
    against = runtime_watchdog_obstacles(seconds)
    if against and dogs.claim:
        return lowers(f"off, because {dogs.claim}", brief=f"left alone: {dogs.claim}")
    good = "" if isinstance(seconds, Unknown) else _describe_timeout(seconds)
    remedy = command_that_sets(host, DoctorSetting.WATCHDOG)
    remedy = "systemctl daemon-reexec" if dogs.asked_runtime else remedy
    return _row_from_problems(against, good, _remedy_if_host_has_watchdog(host, remedy), seconds)


def _describe_timeout(seconds: float) -> str:
    return "after the device's own time" if math.isinf(seconds) else f"{seconds:.0f} s"


def _remedy_if_host_has_watchdog(host: DoctorFacts, command: str) -> str:
    """Return `command` if the host has a hardware watchdog, otherwise an empty string."""
    return "" if hardware_watchdog_obstacles(host.watchdogs.identities) else command


def check_initrd_watchdog(host: DoctorFacts) -> DoctorRow:
    """Judge whether a hang before systemd runs ends in a reset."""
    early = host.watchdogs.early
    against = initrd_watchdog_obstacles(early)
    if host.watchdogs.asked_early:
        rebuild = initrd_rebuild_command(has_dracut=host.has_dracut)
        row = _row_from_problems(against, "armed there", rebuild, early)
        return row._replace(brief="also in the initrd, once an update has rebuilt that")
    remedy = command_that_sets(host, DoctorSetting.WATCHDOG_IN_INITRD)
    return _row_from_problems(
        against, "armed there", _remedy_if_host_has_watchdog(host, remedy), early
    )


def initrd_rebuild_command(*, has_dracut: bool) -> str:
    """Return the command that rebuilds all initrds."""
    return "dracut -f --regenerate-all" if has_dracut else "update-initramfs -u -k all"


def check_reboot_watchdog(host: DoctorFacts) -> DoctorRow:
    """Judge whether a reboot that hangs ends in a reset."""
    seconds = host.watchdogs.reboot
    if isinstance(seconds, Unknown):
        return unknown(seconds.why)
    if seconds:
        return fine(_describe_timeout(seconds))
    text = "off: a roll-back whose shutdown hangs waits for somebody"
    return note(
        text, _remedy_if_host_has_watchdog(host, command_that_sets(host, DoctorSetting.WATCHDOG))
    )


def check_lockup_sysctls(host: DoctorFacts) -> DoctorRow | None:
    """Judge which lockups end in a panic. The operator decides that, so it is only a note."""
    off = [name for name, value in host.lockups if not value]
    if not host.lockups:
        return None
    if not off:
        return fine("each ends in a panic")
    text = f"{', '.join(off)} off: a CPU or task that hangs is only logged"
    lines = " ".join(f"kernel.{name}=1" for name in off)
    file = "/etc/sysctl.d/90-lockups.conf"
    return note(text, f"if you want that: printf '%s\\n' {lines} >{file}; sysctl --system")


def check_rollback_from_rescue_mode(host: DoctorFacts) -> DoctorRow:
    """Judge whether a trial that ends in emergency or rescue mode is still rolled back."""
    if isinstance(host.rescue, Unknown):
        return unknown(host.rescue.why)
    if host.rescue:
        text = f"{', '.join(host.rescue)} not enabled: a trial that ends there waits"
        remedy = _remedy_for_disabled_units(
            host, "trialboot-standstill.service trialboot-late-start.timer"
        )
        return lowers(text, remedy)
    return fine("a trial rolls back there")


def check_last_drill(host: DoctorFacts) -> DoctorRow | None:
    """Judge whether an armed host has shown that it comes back by itself."""
    if not isinstance(host.kept, KnownGoodFacts) or not host.kept.pinned:
        return None
    last = host.drill
    if last is None:
        text = "none yet: only its settings suggest that this host recovers by itself"
        return note(text, "trialboot drill panic, on a drained node: it reboots twice")
    text = f"{last.at[:10]}: {last.text}"
    if last.survived:
        return fine(text)
    return warning(text, "trialboot drill, once that is repaired")


def check_baseline_is_ready_for_trials(host: DoctorFacts) -> DoctorRow | None:
    """Judge whether a trial could be judged by this node's baseline."""
    if host.no_trial is None:
        return None
    if host.no_trial.ends_by_itself:
        until = host.no_trial.until and f" until {host.no_trial.until} at least"
        text = f"updates wait while this node's baseline is learned{until}"
        return note(text, is_prominent=True)
    if host.no_trial.why:
        return note(f"no update is tried yet: {host.no_trial.why}", is_prominent=True)
    return fine("a trial can be judged")


def check_rehearsal_support(host: DoctorFacts) -> DoctorRow | None:
    """Judge whether the next kernel can be rehearsed before it is booted."""
    if host.rehearses is None:
        return None
    if host.rehearses and host.untried:
        return note(f"the next kernel is rehearsed, but only in part: {host.untried}")
    if host.rehearses:
        return fine("the next kernel is rehearsed before a reboot")
    guest = host.architecture.guest
    if not guest.qemu:
        return note(f"off: not possible on {host.architecture.name} yet")
    if host.rpm:
        return note("off: QEMU is not installed")
    return note("off: QEMU is not installed (124 MB on Debian 12)", f"apt install {guest.package}")


def check_free_space_for_firmware(host: DoctorFacts) -> DoctorRow | None:
    """Judge whether firmware updates have room beside the kept versions; None without firmware.

    Kept files are hard links, so a package that replaces its files frees nothing.
    """
    space = host.firmware
    if isinstance(space, Unknown):
        return unknown(space.why)
    if space is None or not space.needed:
        return None
    wanted = max(space.needed, FIRMWARE_TREES_KEPT * space.needed - space.kept)
    free, needed, more = map(format_mebibytes, (space.free, space.needed, wanted))
    text = f"{free} free, the firmware takes {needed}, and its kept versions up to {more} more"
    if space.free < wanted:
        remedy = "enlarge the file system, or remove firmware packages that this host does not use"
        return warning(f"{text}: they can make a firmware update fail", remedy)
    return fine(text)


def check_free_space_in_state_dir(host: DoctorFacts) -> DoctorRow:
    """Judge whether there is room to store decisions."""
    if isinstance(host.root, Unknown):
        return unknown(host.root.why)
    text = f"{format_mebibytes(host.root.free)} free in /var/lib/trialboot"
    if host.root.free < ALMOST_FULL:
        return lowers(text, "make room: trialboot acts only after it has stored its decision")
    return fine(text)


def check_boot_complete_awaits_verdict(host: DoctorFacts) -> DoctorRow:
    """Judge whether boot-complete.target waits for the verdict: some boot loaders count tries."""
    if host.gate:
        return fine("waits for the verdict where boots are counted")
    text = "does not wait for the verdict: services that rely on it mark a boot as good too early"
    return note(text, _remedy_for_disabled_units(host, "trialboot-boot-check.service"))


def _remedy_for_disabled_units(host: DoctorFacts, units: str) -> str:
    """Return how to enable units. An installation by pip alone has none."""
    if host.has_units:
        return f"systemctl enable {units}"
    return "install trialboot's package; where there is none: trialboot install"


def check_apt_autoremove(host: DoctorFacts) -> DoctorRow | None:
    """Judge whether apt keeps the packages of the known-good."""
    kept = host.kept
    if host.autoremove is None or not isinstance(kept, KnownGoodFacts) or not kept.pinned:
        return None
    if isinstance(host.autoremove, Unknown):
        return unknown(host.autoremove.why)
    if host.autoremove == kept.release:
        return fine(f"apt keeps the packages of {kept.release}")
    text = f"apt may remove the packages of {kept.release}; trialboot keeps its files"
    return lowers(text, "systemctl restart trialbootd")


def check_daemon(host: DoctorFacts) -> DoctorRow:
    """Judge whether the daemon, which judges trials, is running."""
    if not host.daemon:
        return fine("trialbootd answers")
    text = f"trialbootd does not answer ({host.daemon}): no trial would be judged"
    if host.invalid:
        return lowers(text, f"correct the configuration first: {host.invalid}")
    return lowers(text, _remedy_for_disabled_units(host, "--now trialbootd.service"))


def check_units_enabled(host: DoctorFacts) -> DoctorRow | None:
    """Judge whether each boot starts our units: a preset may have left them disabled."""
    if not host.has_units or host.daemon:
        return None  # the row of the daemon says what to do first
    if names := [name for name in host.disabled if name not in _JUDGED_ELSEWHERE]:
        return lowers("some are not enabled", f"systemctl enable {' '.join(names)}")
    return fine("each boot starts them")


def check_installed_files_match_build(host: DoctorFacts) -> DoctorRow | None:
    """Judge whether units and hooks installed without a package match this build."""
    if host.is_current is None:
        return None
    if isinstance(host.is_current, Unknown):
        return unknown(host.is_current.why)
    if host.is_current:
        return fine("units and hooks are those of this build")
    return warning("units and hooks are those of another build", "trialboot install")


def check_state_file_age(host: DoctorFacts) -> DoctorRow:
    """Judge whether the state file, which other programs read, is fresh."""
    age, remedy = host.state_age, "systemctl status trialbootd"
    if isinstance(age, Unknown):
        return unknown(age.why, remedy)
    text = f"{age / 60:.0f} min old"
    return note(text, remedy) if age > _STALE_SECONDS else fine(text)
