"""What screens and metrics show of a failing soak, and of what a node does without."""

from dataclasses import replace

from tests.unit.features.fleet.rules.answers import GO
from tests.unit.packaging.fleet import HEALTHY, node, page, samples
from trialboot.report.advice.status_with_advice import ATTENTION
from trialboot.report.screens.status_screen import build_status_screen
from trialboot.report.screens.why_screen import build_why_screen


def metric(state, name):
    return samples(page(state, 0.0)).get((f"trialboot_{name}", ()))


def test_failing_soak_leads_status_and_why_despite_a_sound_verdict():
    """They do not name the kernel, because the update may be one of packages."""
    state = node(asked=replace(GO, soak_trouble="shop/db is not ready"))
    for screen in (build_status_screen(state), build_why_screen(state)):
        assert screen.headline.state == ATTENTION
        assert screen.headline.text == "unhealthy since an update: shop/db is not ready"
    assert [metric(each, "soak_failing") for each in (state, node(asked=GO), HEALTHY)] == [
        1,
        0,
        None,
    ]


def test_held_firmware_and_accepted_losses_are_counted():
    state = node(next_boot={"held_firmware": ("ice.pkg", "microcode")})
    state["losses"] = {"accepted": ["link: eth1"]}
    for name, count in (("firmware_held_back", 2), ("accepted_losses", 1)):
        assert (metric(state, name), metric(HEALTHY, name)) == (count, 0)


def test_only_a_spaced_offer_has_an_expiry():
    asked, name = replace(GO, at="1970-01-01T00:01:00Z"), "reboot_offer_expiry_timestamp_seconds"
    assert metric(node(asked=replace(asked, spacing=900)), name) == 60 + 330
    assert metric(node(asked=asked), name) is None
