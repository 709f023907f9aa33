"""Runs before a removal of the package stops or changes anything, and may refuse it.

Only the exit code of `RemovalRefusedError` stops the removal, so a fault in this check does not.
"""

import sys

from trialboot.core.errors import RemovalRefusedError
from trialboot.host.host import Host
from trialboot.host.output import print_error
from trialboot.report.disarm_warning import require_safe_removal


def check_removal(host: Host) -> int:
    """Print why trialboot must stay, if it must; return the exit code. Writes no file."""
    try:
        require_safe_removal(host)
    except RemovalRefusedError as refusal:
        print_error(f"trialboot: {refusal}.")
        return refusal.exit_code
    return 0


if __name__ == "__main__":
    sys.exit(check_removal(Host()))
