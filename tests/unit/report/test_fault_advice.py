"""What `why` says and advises about a fault that no rollback can undo."""

from dataclasses import replace
from typing import Any

import pytest

from tests.unit.core.packages.changed_packages import row, run
from tests.unit.report.states import AT, GOOD, PROVEN, WISH, change, state, trial
from trialboot.core.status_enums import ChangeArea, Outcome, Phase
from trialboot.core.trial.state_types import Probation
from trialboot.core.verdict import Check, CheckAnswer, Verdict
from trialboot.records.node_object_records import DeliveredNodeState
from trialboot.report.advice.headline_and_advice import choose_most_urgent_status
from trialboot.report.layout.screen_layout import TerminalStyle, render_blocks
from trialboot.report.screens.why_screen import build_why_screen

FREE = DeliveredNodeState(desired=replace(WISH, boot="boot-1"), cordoned=False, foreign=False)
RESTART = "restart the CNI's agent"
DOWNGRADE = "repair the fault. No command is known for its suspects"
FORWARDING = "sysctl net.ipv4.ip_forward"


def why(failed: str, *rows: Any, broken: str = "b", verbose: bool = False, **other: Any) -> str:
    checks = (Check(name=failed, answer=CheckAnswer.FAIL, broken=(f"{failed[:-1]}: a",)),)
    verdict = Verdict(outcome=Outcome.WORSE, reasons=(f"{FORWARDING} is 0, was 1",), checks=checks)
    verdict = replace(
        verdict, elsewhere=failed == "resources", restarted=other.pop("restarted", ())
    )
    inputs = {"transactions": (run(*rows, time=AT),), "last_sound_start": AT, **other}
    found = state(trial(Phase.STEADY, judged=verdict, broken=broken), **inputs)
    blocks = build_why_screen(found, verbose=verbose).to_blocks()
    return " ".join(" ".join(render_blocks(blocks, TerminalStyle())).split())


@pytest.mark.parametrize("broken", ["at the boot", ""])
def test_likely_package_is_named_and_the_state_alone_gives_no_downgrade(broken: str) -> None:
    rows = (row("curl"), row("libudev1", source="systemd"), row("udev", source="systemd"))
    said = why("gateway", *rows, broken=broken)
    assert f"sound: systemd 1 → 2, likely curl 1 → 2 To do: {DOWNGRADE}" in said
    assert not any(word in said for word in ("apt", RESTART))


def test_fault_that_may_lie_elsewhere_still_points_to_a_likely_package() -> None:
    said = why("resources", row("nvidia-container-toolkit"), broken="")
    assert "To do: look for the cause in the cluster, or in the other packages" in said


def test_incomplete_list_says_so_and_gives_no_command() -> None:
    trimmed = replace(run(*(row(f"runc{n}") for n in range(8)), time=AT), changed=2000)
    said = why("node", transactions=(trimmed,))
    assert "and 2 more (--verbose) this list is incomplete: not all 2000 changes" in said
    assert "apt-get" not in said


@pytest.mark.parametrize(("broken", "todo"), [("b", DOWNGRADE), ("", "repair it")])
def test_package_that_does_not_fit_the_fault_is_listed_as_such(broken: str, todo: str) -> None:
    said = why("gateway", row("libc6"), broken=broken)
    assert f"none is known to cause such a fault: libc6 1 → 2 To do: {todo}" in said


def test_restart_is_advised_if_only_the_cnis_work_is_missing() -> None:
    said = why("roles", row("libc6"))
    assert f"To do: {RESTART}" in said
    assert "apt" not in said


def test_restart_of_networkd_comes_with_its_cure_and_blames_no_package() -> None:
    said = why("rules", row("cloud-init"), row("libssl3"), restarted=("systemd-networkd",))
    assert said.index("has restarted systemd-networkd") < said.index("cloud-init 1 → 2 libssl3")
    assert f"To do: {RESTART}" in said
    assert "trialboot doctor" in said
    assert not any(word in said for word in ("likely", "apt", "none is known"))


@pytest.mark.parametrize("failed", ["node", "resources"])
def test_restart_of_the_runtime_advises_a_reboot_and_calls_no_package_likely(failed: str) -> None:
    said = why(failed, row("libc6"), row("runc"), broken="", restarted=("containerd",))
    assert said.index("restarted containerd") < said.index("a reboot") < said.index("runc 1 → 2")
    assert not any(word in said for word in ("likely", "apt-mark", RESTART))


def test_foreseen_loss_of_a_setting_is_advised_instead_of_a_downgrade() -> None:
    foreseen = tuple(
        change(ChangeArea.SETTINGS, name, "1", "not set") for name in ("sysctl a", FORWARDING)
    )
    said = why("sysctls", row("systemd"), foreseen_settings=foreseen)
    assert f"setting {FORWARDING}: 1 → not set, as 'trialboot next' had foreseen packages" in said
    assert "add 'net.ipv4.ip_forward = 1' to /etc/sysctl.d/" in said
    assert "apt" not in said


@pytest.mark.parametrize(
    ("other", "words"),
    [
        ({"delivered": replace(FREE, cordoned=True), "desires_cordon": True}, "it stays cordoned"),
        ({"delivered": replace(FREE, cordoned=True, foreign=True)}, "it is cordoned"),
        ({"delivered": FREE}, "it is not cordoned cause"),
        ({"delivered": FREE, "desires_cordon": True}, "it is not cordoned cause"),
        ({"delivered": replace(FREE, is_overruled=True)}, "somebody has uncordoned it"),
        ({"delivered": replace(FREE, lacks_room=True)}, "it is not cordoned, because too few"),
        ({"desires_cordon": True, "waiting": True}, "the API server has not confirmed"),
        ({"delivered": FREE, "mode": "observe"}, "observe mode cordons nothing"),
    ],
)
def test_headline_says_whether_the_node_is_cordoned(other: dict[str, Any], words: str) -> None:
    assert f"this boot has broken the node; {words}" in why("node", **other)


def test_node_in_service_is_drained_before_its_reboot() -> None:
    said = why("roles", row("runc"), broken="", delivered=FREE)
    assert "cluster not cordoned" in said
    assert "drain this node, and reboot when 'trialboot may-reboot' agrees" in said


@pytest.mark.parametrize(("resets", "command"), [(2, ""), (3, "trialboot roll-back REASON")])
def test_reset_loop_on_probation_gets_the_advice_to_roll_back(resets: int, command: str) -> None:
    probation = Probation(blessed=GOOD, since=AT, abrupt_ends=resets)
    found = state(trial(Phase.STEADY, judged=PROVEN, probation=probation), next_boot=None)
    assert choose_most_urgent_status(found).command == command
