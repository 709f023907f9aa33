"""trialboot-boot-check.service: delays boot-complete.target until this boot is judged sound.

It only runs on hosts where something wants boot-complete.target.
"""

import sys

from trialboot.config import Mode, read_config
from trialboot.core.errors import HostError
from trialboot.core.status_enums import Outcome
from trialboot.core.trial.events import Judgement
from trialboot.host.host import Host
from trialboot.readers.boot_counting import (
    is_boot_counting_active,
    is_recordfail_tied_to_boot_complete,
)
from trialboot.records import verdict_records
from trialboot.workers import service

_PAUSE = 2.0


def work(host: Host) -> None:
    """Wait for the verdict on this boot, at most until the unit's time limit; fail if not sound.

    Observe mode changes nothing, so it delays nothing either. Nor does GRUB's `recordfail` wait:
    multi-user.target would wait with it, and so would units that the verdict needs.
    """
    if read_config(host).mode is Mode.OBSERVE:
        return
    if is_recordfail_tied_to_boot_complete(host) and not is_boot_counting_active(host):
        return
    boot = host.boot_id()
    while True:
        judgement = verdict_records.JUDGEMENT.load(host)
        if isinstance(judgement, Judgement) and judgement.boot == boot:
            break
        host.sleep(_PAUSE)
    verdict = judgement.verdict
    if verdict.outcome is not Outcome.SOUND:
        raise HostError(f"this boot is {verdict.outcome}: {verdict.reasons[0]}")


if __name__ == "__main__":
    sys.exit(service.run_worker_main("boot-check", work))
