"""trialboot-keep-objects.service: keeps the CNI's compiled programs that this kernel loads."""

import sys

from trialboot.core.status_enums import Outcome
from trialboot.core.trial.events import Judgement
from trialboot.features.load_test.keep_cni_programs import keep_objects_for_load_test
from trialboot.host.host import Host
from trialboot.host.output import print_line
from trialboot.records import verdict_records
from trialboot.workers import service

_SECONDS = 240.0
"""Well within TimeoutStartSec of the unit."""


def work(host: Host) -> None:
    """Keep the programs if this boot is judged sound: only then are they known to work."""
    judgement = verdict_records.JUDGEMENT.load(host)
    if not isinstance(judgement, Judgement) or judgement.boot != host.boot_id():
        print_line("this boot has no verdict: nothing is kept")
        return
    if judgement.verdict.outcome is not Outcome.SOUND:
        print_line(f"this boot is {judgement.verdict.outcome}: nothing is kept")
        return
    manifest = keep_objects_for_load_test(host, seconds=_SECONDS)
    print_line(f"{len(manifest.objects)} objects are kept, tried on {manifest.release}")
    for sentence in manifest.left_out:
        print_line(f"left out: {sentence}")


if __name__ == "__main__":
    sys.exit(service.run_worker_main("keep-objects", work))
