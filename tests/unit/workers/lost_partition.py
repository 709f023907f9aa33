"""Simulates a boot that cannot mount the partition that the last shutdown has seen."""

from tests.unit.loaders.host_folder import SIMPLE, Node
from trialboot.core.basic_host_facts import BootId, EntryId
from trialboot.core.boot_set import BootSet
from trialboot.core.trial.queries.boot_marker_evidence import PredictedBoot
from trialboot.snapshot.boot_marker_files import MARKS, save_predicted_boot_entry


def lose_boot_partition(node: Node, good: BootSet) -> None:
    """Record that /boot was a partition, with this known-good. The node has no such mount."""
    foretold = PredictedBoot(
        boot=BootId("before"),
        entry=EntryId(SIMPLE),
        once=True,
        behind=good.fingerprint,
        partitions=("/boot",),
    )
    save_predicted_boot_entry(node.host, foretold)
    node.write("/proc/sys/kernel/random/boot_id", "b\n")
    node.write(f"{MARKS}/b.mark", "end\n")
