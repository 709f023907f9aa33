"""The facts of a host on which doctor finds everything in order."""

from dataclasses import replace
from typing import Final

from tests.unit.report.states import PROVEN, observed
from trialboot.core.basic_host_facts import CrashRecorders, EntryId, Package, Unknown
from trialboot.core.boot_set import Fingerprint
from trialboot.core.formats.networkd_files import NetworkFile
from trialboot.core.menus.menu import KNOWN_GOOD, SAVED, Menu, MenuEntry
from trialboot.core.protection.protection_assessment import (
    ENVIRONMENT_BLOCK,
    ProtectionFacts,
    assess_protection,
)
from trialboot.core.sample.network_facts import INET, Route
from trialboot.core.trial.execution.observe_mode import OutcomeIfArmed
from trialboot.features.doctor.rules.facts_and_rows import (
    AptKernels,
    DiskSpace,
    DoctorFacts,
    GrubConfigFacts,
    KnownGoodFacts,
    LastDrill,
    MetricsSocket,
    NetworkdFacts,
    NetworkdNetwork,
    RunningNetworkd,
    WatchdogFacts,
)

GIB: Final = 1 << 30
WHY: Final = Unknown("it cannot be read")
GOOD: Final = KnownGoodFacts(fingerprint=Fingerprint("good"), release="6.1", pinned=True)
UPLINK: Final = NetworkFile(
    path="/run/systemd/network/10-netplan-up0.network",
    derives_broadcast=True,
    gateways=("192.0.2.1",),
)
CNI_ROUTE: Final = Route(
    family=INET,
    destination="10.244.1.0/24",
    table=254,
    link="up0",
    gateway="192.0.2.7",
    protocol=12,
    kind="unicast",
)
NETWORKD: Final = NetworkdFacts(
    version=(255, 4),
    is_set_by_us=True,
    files=(UPLINK,),
    has_cni=True,
    network=NetworkdNetwork(links={"up0": UPLINK}, routes=(CNI_ROUTE,)),
    running=RunningNetworkd(),
)
OURS: Final = MenuEntry(id=KNOWN_GOOD, title="trialboot: known-good", place=(0,))
HOSTS: Final = MenuEntry(id=EntryId("debian"), title="Debian", place=(1,))
ODD: Final = replace(HOSTS, title="Tuned", uncertainty="two of them")
MENU: Final = Menu(
    entries=(OURS, HOSTS),
    default_spec=SAVED,
    saved=KNOWN_GOOD,
    known_good="good",
    host_default="0",
)
BARE: Final = Menu(entries=(replace(HOSTS, place=(0,)),), default_spec="0")
GRUB: Final = GrubConfigFacts(
    script=True, before_ours=(), other_default=(), waits=False, password=False
)
SAFETY_FACTS: Final = ProtectionFacts(
    carrier=ENVIRONMENT_BLOCK,
    against_once=(),
    running="ro panic=10",
    following="ro panic=10",
    watchdogs=("iTCO_wdt",),
    watchdog_seconds=60.0,
    early_watchdog=True,
)
DOGS: Final = WatchdogFacts(
    identities=("iTCO_wdt",), runtime=60.0, reboot=600.0, early=True, asked_early=True
)
DRILLED: Final = LastDrill(
    at="2026-01-01T12:00:00Z", survived=True, text="this host survives a panic: back after 143 s"
)
LOOPBACK: Final = MetricsSocket(is_active=True, is_enabled=True, addresses=("127.0.0.1:9477",))


def kernels(
    running: str, *names: str, version: str = "1", held: tuple[str, ...] = ()
) -> AptKernels:
    """Return the kernel packages of a host with dpkg, by their names after «linux-image-»."""
    installed = (
        Package(name=f"linux-image-{name}", architecture="amd64", version=version)
        for name in names
    )
    return AptKernels(running=running, installed=tuple(installed), held=held)


WELL: Final = DoctorFacts(
    kernels=kernels("6.1.0-56-amd64", "6.1.0-56-amd64", "amd64"),
    metrics=LOOPBACK,
    keepers=CrashRecorders(pstore="erst"),
    as_root=True,
    menu=MENU,
    uncontrolled="",
    protection=assess_protection(SAFETY_FACTS),
    kept=GOOD,
    running="ro panic=10",
    following="ro panic=10",
    watchdogs=DOGS,
    grub=GRUB,
    lockups=(("softlockup_panic", 1),),
    boot=DiskSpace(free=GIB, needed=100 << 20),
    root=DiskSpace(free=GIB, needed=0),
    rescue=(),
    gate=True,
    autoremove="6.1",
    secure_boot=False,
    kexec=(),
    rpm=False,
    networkd=NETWORKD,
    verdict=PROVEN,
    observed=(observed(OutcomeIfArmed.KEEP),),
    daemon="",
    state_age=60.0,
    rehearses=True,
    drill=DRILLED,
)
