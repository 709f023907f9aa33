"""The simulated Prometheus fires the shipped alerts when the real one does."""

import pytest

from tests.fleet.alerts import OF_KERNELS, OF_PACKAGES, OF_VERDICTS, SCRAPE, Alerts, load_rules
from tests.fleet.promql import compile_query
from tests.unit.packaging.alert_rules import assert_alert_counts, rules
from trialboot.report.metrics import METRICS

NAMES = {rule.name for rule in load_rules()[0] if rule.waits is not None}
NODE = [("trialboot_info", {"running": "6.1"})]
CANDIDATE = ("trialboot_boot_set_info", {"state": "candidate", "release": "6.2"})
STATES = {
    "worse": [
        ("trialboot_verdict", {"outcome": "worse"}),
        ("trialboot_phase", {"phase": "armed"}),
    ],
    "unsure": [("trialboot_verdict", {"outcome": "unsure"})],
    "recovered": [("trialboot_phase", {"phase": "recovered"}), CANDIDATE],
    "second trial": [("trialboot_rolled_back", {}), ("trialboot_second_trial_pending", {})],
    "rest armed": [("trialboot_rolled_back", {})],
    "stranded": [("trialboot_phase", {"phase": "stranded"}), CANDIDATE],
    "rollback": [("trialboot_return_pending", {"reason": "unwell"})],
    "failed elsewhere": [("trialboot_fleet", {"answer": "failed"}), CANDIDATE],
    "stopped": [("trialboot_package_wait", {"reason": "failed", "package": "runc"})],
    "turn": [("trialboot_package_wait", {"reason": "turn", "package": "runc"})],
    "applications": [
        (one.name, dict.fromkeys(one.labels, "any"))
        for one in METRICS
        if "application" in one.name or one.name == "trialboot_soak_failing"
    ],
}
"""The series that are 1 on each of two nodes."""


@pytest.mark.parametrize("state", STATES)
def test_alerts_fire_in_the_same_minutes_as_with_promtool(tmp_path, state):
    page, samples = {}, {}
    for name, labels in (*NODE, *STATES[state]):
        for instance in ("n1", "n2"):
            pairs = {"instance": instance, **labels}.items()
            page.setdefault(name, {})[frozenset(pairs)] = 1.0
            text = ",".join(f'{key}="{value}"' for key, value in pairs)
            samples[f"{name}{{{text}}}"] = "1x30"
    alerts = Alerts()
    counts = {5 * step: len(alerts.evaluate(step * SCRAPE, page)) for step in range(25)}
    assert_alert_counts(tmp_path, f'alertname=~"{"|".join(NAMES)}"', samples, counts)


def test_each_alert_that_counts_is_shipped():
    assert OF_KERNELS | OF_PACKAGES | OF_VERDICTS <= NAMES <= rules().keys()


@pytest.mark.parametrize(
    "text", ["rate(up[5m])", "up + 1", 'label_replace(up, "a", "$1", "b", "")']
)
def test_query_that_is_not_understood_is_refused(text):
    with pytest.raises(ValueError, match=r"not supported|only set a constant"):
        compile_query(text)
