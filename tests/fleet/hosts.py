"""What is true of a simulated node and of a kernel, whatever trialboot believes."""

from dataclasses import dataclass, field

from tests.fleet import verdicts
from tests.fleet.agenda import MINUTE
from tests.fleet.faults import STARTS_NO_POD, Fault
from tests.fleet.node import Node
from tests.fleet.pods import Pod
from trialboot.core.trial.state_types import AT_REST
from trialboot.features.fleet.rules.soaks.soak import SoakObservation


@dataclass(eq=False)
class Update:
    """A kernel, and what has become of it."""

    number: int
    fault: Fault | None = None
    firmware: int = 0
    """The version of a firmware file that it is installed with."""
    ends_after: float = 0.0
    """The uptime at which it hangs or panics; 0: never."""
    kills_every: float = 17 * MINUTE
    """For `Fault.NOW_AND_THEN`."""
    at: float = 0.0
    trials: list["Host"] = field(default_factory=list)
    most_at_once: int = 0
    accidents: list[str] = field(default_factory=list)

    @property
    def parts(self) -> tuple[str, ...]:
        return f"firmware ice.pkg {self.firmware:012}", f"kernel 6.12.{self.number} #1 SMP"


@dataclass(eq=False, kw_only=True)
class Host:
    """What is true of a node, whatever trialboot believes."""

    name: str
    is_server: bool
    runs: Update
    proven: Update
    """The update that it ran when it was last at rest."""
    node: Node = field(init=False)
    menu: dict[str, Update] = field(default_factory=dict)
    faults: dict[Fault, float] = field(default_factory=dict)
    """When each fault ends."""
    faulty_since: float = 0.0
    """When a package last brought one of them."""
    learned: verdicts.Learned = ()
    judged_on: tuple[Update | None, Update | None] = (None, None)
    """The last two kernels that came up."""
    is_up: bool = False
    is_drained: bool = False
    pool: str = ""
    pods: list[Pod] = field(default_factory=list)
    agent_since: float | None = None
    """When the storage's agent started here; None while it has none."""
    has_load: bool = True
    """As its last verification was told."""
    observed: tuple[object, SoakObservation] | None = None
    """The last observation of its soak, after what it was made from."""
    looks: int = 0
    """Grows when its pods change, which cancels the verifications planned for the old ones."""
    epoch: int = 0
    """Grows when it goes down, which cancels what it was about to do."""
    is_verifying: bool = False

    @property
    def is_at_rest(self) -> bool:
        trial = self.node.trial
        return self.is_up and trial.phase in AT_REST and trial.judged is not None

    @property
    def is_in_service(self) -> bool:
        is_cordoned = self.is_drained or (self.node.trial.cordon and not self.node.lacks_room)
        return self.is_up and not is_cordoned

    @property
    def is_cut_off(self) -> bool:
        """Whether it reaches neither the API server nor a mirror."""
        return Fault.NO_UPLINK in self.faults or Fault.NO_NAMES in self.faults

    @property
    def runs_pods(self) -> bool:
        return self.is_up and STARTS_NO_POD.isdisjoint(self.faults)
