"""Defines the terms that records, the state file and screens have in common.

A command that only reads the state needs nothing else from the core.
"""

from typing import Final

from trialboot.core.python_compat import TextEnum

KNOWN_GOOD: Final = "trialboot-known-good"
"""The id of the known-good's entry in the boot menu."""
WAITS_FOR_BASELINE: Final = "it waits for this node's contract"
"""The prefix of an obstacle that disappears as soon as a baseline is learned."""
IN_VAIN: Final = (
    "two reboots had their turn and did not try it, so no further one is requested: "
    "«journalctl -b -1 -t trialboot-take» says why"
)
"""Why a node has stopped asking for reboots."""
NOT_LOOKED_AT: Final = "what changed last was not looked at yet: ask again in a moment"
"""Why the next-boot summary is outdated while a snapshot is due."""
SHOWN_DIGITS: Final = 12


class Phase(TextEnum):
    """The phases of a trial. They are written to disk by these names: never rename one."""

    STEADY = "steady"
    ARMED = "armed"
    TRIAL = "trial"
    CONDEMNED = "condemned"
    RECOVERED = "recovered"
    STRANDED = "stranded"


class Outcome(TextEnum):
    """The result of all checks of one boot."""

    SOUND = "sound"
    WORSE = "worse"
    UNSURE = "unsure"


class KnownGoodComparison(TextEnum):
    """What the known-good's boot shows about a failed trial. Never rename one: they are stored."""

    PENDING = "pending"
    """The known-good has no verdict yet."""
    DOUBTED = "doubted"
    """The known-good has no verdict yet, and the candidate's fault may lie elsewhere."""
    NODE = "node"
    """The known-good had the same fault, and it is on this node."""
    ELSEWHERE = "elsewhere"
    """The known-good has the same fault, and its cause may lie outside this node."""
    OVER = "over"
    """As `ELSEWHERE`, but the node has had a sound verdict since."""


SHARED: Final = frozenset(
    {KnownGoodComparison.NODE, KnownGoodComparison.ELSEWHERE, KnownGoodComparison.OVER}
)
"""The results with which a change is neither kept nor to blame."""


class ProtectionLevel(TextEnum):
    """Levels of protection. They are written to disk by these names: never rename one."""

    FULL = "full"
    """The boot loader clears the one-shot. A panic and a hang both end in a reset."""
    PANIC_ONLY = "panic-only"
    """A panic ends in a reset. A hang waits for a human, at least before systemd runs."""
    USERSPACE_ONLY = "userspace-only"
    """A reset boots the known-good, but neither a panic nor a hang causes a reset."""
    NONE = "none"
    """No one-shot can be relied on, so there are no trials."""


class ChangeArea(TextEnum):
    """The part of a boot that a change is in. Screens sort by risk first, then in this order."""

    LOADER = "loader"
    KERNEL = "kernel"
    MODULES = "modules"
    DRIVERS = "drivers"
    FIRMWARE = "firmware"
    INITRD = "initrd"
    MICROCODE = "microcode"
    COMMAND_LINE = "command_line"
    OPTIONS = "options"
    """Options of the kernel's configuration that CNIs need."""
    DKMS = "dkms"
    DEVICES = "devices"
    """Firmware that waits inside a device."""
    SETTINGS = "settings"
    REHEARSAL = "rehearsal"
    """What the next kernel did in a small virtual machine."""


class ChangeRisk(TextEnum):
    """How dangerous a change is for this host's network. Screens sort in this order."""

    DANGER = "danger"
    """Something that this host uses will be missing, or something else will boot."""
    CAUTION = "caution"
    """Something that this host uses will be different."""
    NOTICE = "notice"
    """This host is not known to use it."""


class RebootRefusal(TextEnum):
    """What all reasons against a reboot amount to. JSON uses these names: keep them."""

    NONE = ""
    HELD_BACK = "held_back"
    """A reboot is safe, but would not try the update."""
    TURN = "turn"
    """A reboot is safe, but other nodes go first."""
    OTHER = "other"


class BoardAnswer(TextEnum):
    """The fleet's answer to a node that would like to try its candidate."""

    GO = "go"
    WAIT = "wait"
    FAILED = "failed"
    """It has failed on another node."""
    AWAY = "away"
    """The fleet was not reached. This counts as a refusal."""
    OFF = "off"
    """This cluster has no board: each node decides for itself."""


class BoardReportKind(TextEnum):
    """What a node reports about a candidate. The board stores these names: never rename one."""

    NEXT = "next"
    """The node may be rebooted soon, and asks others to wait. This blocks no actual reboot."""
    TRYING = "trying"
    SOUND = "sound"
    WORSE = "worse"
    REFUSED = "refused"
    """A rehearsal refused it, without a boot. A `sound` from the same group outweighs this."""


def phase_display_name(name: str) -> str:
    """Return the name of a phase, or of the end of a boot, for display to people.

    JSON, metrics and records keep the released name.
    """
    return "failed" if name == Phase.CONDEMNED else str(name)


def short_fingerprint(fingerprint: str) -> str:
    """Return the first digits of a fingerprint, as screens show it."""
    return fingerprint[:SHOWN_DIGITS]


class Exposure(TextEnum):
    """How a version that has failed elsewhere concerns this node, the most urgent first."""

    UNBOOTED = "unbooted"
    PLANNED = "planned"
    POSSIBLE = "possible"
    """An older version is installed, and what an upgrade would install is not known."""
    BOOTED = "booted"
