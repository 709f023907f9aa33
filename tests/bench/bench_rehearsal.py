"""What it costs to ask the next kernel: time, memory and the size of what it boots from.

On an emulated processor, with the objects of the test CNI. There are no figures without the
kernels of the test machines, which `make rehearse` fetches.
"""

import resource
import tempfile
import time
from pathlib import Path
from typing import Any

from tests.bench.cost import row
from tests.bpf.objects import build
from tests.vm import image as images
from tests.vm.image import Image
from tests.vm.rehearsal import machines
from tests.vm.rehearsing import RehearsingNode, kernel_of, make_node
from tests.vm.stories import BAD, GOOD
from trialboot.features.rehearsal.guest.initramfs_image import GuestContents, write_initramfs
from trialboot.features.rehearsal.rules.virtual_machine import GuestTestPlan
from trialboot.host.host import Host


def figures() -> list[dict[str, Any]]:
    """Rehearse a kernel that takes all: one guest, and one with the kernel's own initrd.

    Then one guest with the network of a node that has something of every common CNI.
    """
    if not list(images.cache().glob("image-*")):
        return []
    image = images.build()
    with tempfile.TemporaryDirectory(prefix="trialboot-") as folder:
        place = Path(folder)
        kernels = [kernel_of(image, series, place) for series in (GOOD, BAD)]
        node = make_node(place / "node", *kernels, image.initrd(GOOD).read_bytes())
        node.keep(cilium=build("cilium"))
        seconds, mebibytes = _measure(node)
        write_initramfs(
            Host(),
            f"{folder}/guest.cpio",
            GuestContents(plan=GuestTestPlan(nonce="", seconds=0), files={}),
        )
        size = (place / "guest.cpio").stat().st_size
        network = _measure_network(image, place)
    return [
        row("rehearsal.seconds", seconds, "s"),
        row("rehearsal.rss_mib", mebibytes, "MiB"),
        row("rehearsal.initramfs_mib", size / (1 << 20), "MiB"),
        *network,
    ]


def _measure_network(image: Image, place: Path) -> list[dict[str, Any]]:
    """Measure a guest that makes the whole network again."""
    tools = machines.fetch_tools(place)
    needs = machines.read_node(machines.unpack_kernel(image, GOOD, place), place, tools)
    wanted = machines.unpack_kernel(image, BAD, place)
    began = time.monotonic()
    machines.replay(wanted, place, tools, needs)
    seconds = time.monotonic() - began
    size = (place / "guest.cpio").stat().st_size / (1 << 20)
    return [
        row("rehearsal.seconds, with the whole network", seconds, "s"),
        row("rehearsal.rss_mib, with the whole network", _most_held(), "MiB"),
        row("rehearsal.initramfs_mib, with the whole network", size, "MiB"),
    ]


def _most_held() -> float:
    return resource.getrusage(resource.RUSAGE_CHILDREN).ru_maxrss / 1024


def _measure(node: RehearsingNode) -> tuple[float, float]:
    """Return the seconds of a rehearsal, and the most memory that one of its guests held."""
    began = time.monotonic()
    found = node.rehearse()
    assert found is not None, "there is a change"
    assert found.taken == 1, found
    return time.monotonic() - began, _most_held()
