"""promtool runs the alerts for upgrades and reboots that wait because of a package."""

import pytest

from tests.unit.packaging.alert_rules import assert_alert_counts


def wait(node, what, reason):
    labels = f'instance="{node}",what="{what}",reason="{reason}",package="systemd"'
    return f'trialboot_package_wait{{job="trialboot",{labels}}}'


def left_out(node, reason):
    labels = f'instance="{node}",what="upgrade",reason="{reason}",package="systemd"'
    return f'trialboot_package_left_out_timestamp_seconds{{job="trialboot",{labels}}}'


@pytest.mark.parametrize(
    ("alert", "samples", "firing"),
    [
        (
            "TrialbootPackageStopped",
            {
                wait("n1", "upgrade", "failed"): "1x20 stale",
                wait("n2", "reboot", "failed"): "1x9 stale",
            },
            {20: 0, 40: 1, 120: 0},
        ),
        ("TrialbootPackageStopped", {wait("n1", "upgrade", "turn"): "1x20"}, {60: 0}),
        (
            "TrialbootPackageStopped",
            {
                left_out("n1", "failed"): "60x20 stale",
                left_out("n1", "freed"): "_x21 60x20",
                wait("n2", "upgrade", "failed"): "1x20 stale",
            },
            {20: 0, 40: 1, 120: 0, 180: 0},
        ),
        ("TrialbootPackageStopped", {left_out("n1", "kept_back"): "60x20"}, {40: 1}),
        ("TrialbootPackageWaits", {wait("n1", "upgrade", "turn"): "1x300"}, {1400: 0, 1450: 1}),
    ],
)
def test_alert_names_the_package_once_for_the_cluster(tmp_path, alert, samples, firing):
    assert_alert_counts(tmp_path, f'alertname="{alert}",package="systemd"', samples, firing)


@pytest.mark.parametrize(("reason", "alerts"), [("turn", 1), ("failed", 0)])
def test_skipped_upgrade_alerts_unless_the_stopped_package_does(tmp_path, reason, alerts):
    skipped = 'trialboot_upgrade_skipped{job="trialboot",instance="n1"}'
    samples = {skipped: "1x20 0x20", wait("n1", "upgrade", reason): "1x20"}
    firing = {20: 0, 40: alerts, 120: 0}
    assert_alert_counts(tmp_path, 'alertname="TrialbootUpgradeSkipped"', samples, firing)
