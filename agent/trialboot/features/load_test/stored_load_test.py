"""Reads the stored result of this boot's load test. A verdict needs no loader for that."""

from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.daemon_paths import RUN
from trialboot.core.errors import HostError
from trialboot.core.update.running_kernel import Kernel
from trialboot.core.verdict import Check
from trialboot.features.load_test.bpf_object_store import MANIFEST
from trialboot.features.load_test.rules.result import (
    KeptObjectsManifest,
    LoadTestResults,
    judge_load_test,
)
from trialboot.host.host import Host
from trialboot.host.records import Record
from trialboot.readers import kernel

RESULT: Final = Record(f"{RUN}/load-test.json", LoadTestResults, mode=0o644)


def judge_stored_load_test(host: Host) -> Check:
    """Return the check of this boot, from what is kept and the result of its load test."""
    manifest, test = MANIFEST.load(host), RESULT.load(host)
    return judge_load_test(manifest, test, host.boot_id())


def read_running_kernel(host: Host) -> Kernel:
    """Return the kernel that runs. Raises `HostError`."""
    running = kernel.read_running_kernel_info(host)
    if isinstance(running, Unknown):
        raise HostError(f"the running kernel is not known: {running.why}")
    return running


def were_objects_tested_on_kernel(manifest: KeptObjectsManifest, running: Kernel) -> bool:
    """Return whether the objects were tried on this kernel."""
    return (manifest.release, manifest.version) == (running.release, running.version)
