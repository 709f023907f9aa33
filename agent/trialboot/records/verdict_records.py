"""Stores the results of the last verification."""

from typing import Final

from trialboot.core.checks.no_baseline_reason import NoBaselineReason
from trialboot.core.daemon_paths import RUN, STATE
from trialboot.core.errors import StoreError
from trialboot.core.trial.events import Judgement
from trialboot.host.files import reraise_oserror_as
from trialboot.host.host import Host
from trialboot.host.records import Record

JUDGEMENT: Final = Record(f"{RUN}/judgement.json", Judgement)
LAST_SOUND: Final = Record(f"{RUN}/last-sound.json", Judgement)
"""The last sound verdict of this boot."""
DUE_VERDICT: Final = Record(f"{RUN}/due-verdict.json", tuple[str, ...])
"""What fails so far, while a boot or a package run lacks its verdict. No file: none is due."""
UNLEARNED: Final = Record(f"{STATE}/unlearned.json", NoBaselineReason)
"""Why the last verification learned no baseline. No file: it learned one."""


@reraise_oserror_as(StoreError)
def delete_stored_verdict(host: Host) -> None:
    """Delete the stored judgement."""
    host.path(JUDGEMENT).unlink(missing_ok=True)
