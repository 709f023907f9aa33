"""Declares the record of the results of the operator's checks."""

from typing import Final

from trialboot.core.checks.operator_checks import OperatorCheck
from trialboot.core.daemon_paths import RUN
from trialboot.host.records import Record

OPERATOR_CHECKS: Final = Record(f"{RUN}/operator-checks.json", tuple[OperatorCheck, ...])
