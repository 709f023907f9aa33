"""The manual names each reason for which an update waits, and the alert that ends a long wait."""

import re

from tests.fleet.agenda import DAY
from tests.fleet.kernel_series import behind_alert_after
from tests.manual import ROOT
from trialboot.core.trial.queries.pending_update import PendingUpdateReason

PAGE = (ROOT / "docs/operations/why-it-waits.md").read_text()


def test_each_reason_that_a_script_can_read_is_named():
    table = PAGE.partition("| reason | meaning |")[2].partition("\n\n")[0]
    assert sorted(re.findall(r"`(\w+)`", table)) == sorted(PendingUpdateReason)


def test_time_until_the_alert_is_that_of_its_rule():
    assert f"fires after {behind_alert_after() // DAY:.0f} days" in PAGE
