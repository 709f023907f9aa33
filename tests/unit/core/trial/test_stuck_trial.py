"""A trial that stands still is left only where nothing speaks against it."""

from dataclasses import replace
from typing import Any

import pytest

from tests.unit.core.checks.samples import boot_set
from tests.unit.core.trial.flat import flat_replace
from tests.unit.core.trial.stalled_trial import GOOD, MENU, OLD, OTHER, OWN, TRIAL
from trialboot.core.basic_host_facts import BootId, EntryId, Unknown
from trialboot.core.menus.menu import KNOWN_GOOD, SYSTEMD_BOOT
from trialboot.core.status_enums import Phase
from trialboot.core.trial.execution.stuck_trial import StuckBootFacts, why_no_reboot_after_stall
from trialboot.core.trial.state_types import BootSetWithEntry
from trialboot.core.update.running_kernel import Kernel

KERNEL = Kernel(
    release="6.1-new", version="", command_line="BOOT_IMAGE=/vmlinuz ro", boot=BootId("b")
)
NOW = StuckBootFacts(
    armed=True,
    trial=TRIAL,
    kernel=KERNEL,
    menu=MENU,
    boot_next="",
    judged_here=False,
    came_up=False,
    by_kexec=False,
    password_asked=False,
)
KEPT = "BOOT_IMAGE=/trialboot/0123/vmlinuz"
NOT_KNOWN = "what runs is not known to be the candidate"


def with_line(words: str) -> Kernel:
    return replace(KERNEL, command_line=f"BOOT_IMAGE=/vmlinuz {words}")


@pytest.mark.parametrize("phase", [Phase.ARMED, Phase.TRIAL])
def test_stalled_trial_is_rolled_back(phase: Phase) -> None:
    assert why_no_reboot_after_stall(replace(NOW, trial=flat_replace(TRIAL, phase=phase))) == ""


def test_systemd_unit_argument_does_not_block_rollback_if_known_good_has_it_too() -> None:
    good = replace(GOOD, command_line="ro systemd.unit=node.target")
    own = replace(OWN, arguments=f"ro trialboot.boot={good.fingerprint}")
    now = replace(
        NOW,
        trial=flat_replace(TRIAL, known_good=good),
        kernel=with_line("ro systemd.unit=node.target"),
        menu=replace(MENU, entries=(own, replace(OTHER, arguments="ro systemd.unit=node.target"))),
    )
    assert why_no_reboot_after_stall(now) == ""
    assert "asks for it" in why_no_reboot_after_stall(replace(now, trial=TRIAL))


@pytest.mark.parametrize(
    ("change", "why"),
    [
        ({"armed": False}, "trialboot is not armed"),
        ({"armed": Unknown("unknown key: mod")}, "unknown key: mod"),
        ({"trial": None}, "there is no record: is /var a file system that is not mounted?"),
        ({"trial": Unknown("not JSON")}, "the record cannot be read: not JSON"),
        ({"trial": replace(TRIAL, report_only="set aside")}, "set aside"),
        ({"trial": flat_replace(TRIAL, candidate=None)}, "no trial is on"),
        ({"trial": flat_replace(TRIAL, pinned=False)}, "no trial is on"),
        ({"kernel": Unknown("/proc/version: gone")}, "/proc/version: gone"),
        (
            {"kernel": replace(KERNEL, command_line=f"{KEPT} ro trialboot.boot=0123")},
            "the known-good runs",
        ),
        (
            {"by_kexec": True},
            "this boot was started by kexec: it is no trial",
        ),
        ({"by_kexec": Unknown("trial.env: EIO")}, "trial.env: EIO"),
        (
            {"kernel": replace(KERNEL, release="6.1-old", command_line="BOOT_IMAGE=/old ro")},
            "«old» runs, which is not on trial",
        ),
        (
            {"kernel": with_line("ro nomodeset")},
            f"{NOT_KNOWN}: no entry of the menu boots /vmlinuz with these arguments",
        ),
        ({"judged_here": True}, "trialbootd runs: it judges this boot"),
        ({"came_up": True}, "this boot had come up: somebody asked for this mode"),
        ({"came_up": Unknown("systemctl: gone")}, "systemctl: gone"),
        ({"password_asked": True}, "a password is asked for: the boot waits for a human"),
        (
            {"at_work": "a file system check (e2fsck)"},
            "a file system check (e2fsck) is at work, and must not be cut off",
        ),
        ({"at_work": Unknown("/proc: EIO")}, "/proc: EIO"),
        ({"menu": Unknown("/boot is empty")}, "the boot loader cannot be read: /boot is empty"),
        ({"menu": replace(MENU, once="new")}, "«new» is to be booted once more"),
        ({"boot_next": "Boot0003 «x»"}, "«Boot0003 «x»» is to be booted once more"),
        ({"boot_next": Unknown("EFI variables: EIO")}, "EFI variables: EIO"),
        (
            {"menu": replace(MENU, saved="new")},
            "the boot loader's default, «new», is not the known-good",
        ),
        (
            {"trial": flat_replace(TRIAL, known_good=None)},
            "no trial is on",
        ),
        (
            {"menu": replace(MENU, entries=(replace(OWN, uncertainty="no kernel"),))},
            "saved default «trialboot-known-good» leads to «trialboot-known-good»: no kernel",
        ),
    ],
)
def test_any_failed_precondition_blocks_rollback_with_reason(
    change: dict[str, Any], why: str
) -> None:
    assert why_no_reboot_after_stall(replace(NOW, **change)) == why


def test_boot_menu_seen_at_last_shutdown_is_used_if_menu_is_unreadable() -> None:
    lost = replace(NOW, menu=Unknown("/boot is empty"), out_of_reach="")
    assert why_no_reboot_after_stall(lost) == ""
    assert (
        why_no_reboot_after_stall(replace(lost, out_of_reach="nobody looked")) == "nobody looked"
    )
    assert why_no_reboot_after_stall(replace(lost, armed=False)) == "trialboot is not armed"
    other = replace(KERNEL, release="6.1-old")
    assert (
        why_no_reboot_after_stall(replace(lost, kernel=other))
        == "the boot loader cannot be read: /boot is empty"
    )


@pytest.mark.parametrize("word", ["single", "emergency", "systemd.unit=rescue.target"])
def test_rescue_mode_requested_on_cmdline_blocks_rollback(word: str) -> None:
    now = replace(NOW, kernel=with_line(f"ro {word}"))
    assert why_no_reboot_after_stall(now) == f"«{word}» on the command line asks for it"


def test_candidate_with_inherited_trialboot_argument_is_rolled_back() -> None:
    """kernel-install copies the running command line into the next kernel's entry."""
    words = f"ro trialboot.boot={GOOD.fingerprint}"
    menu = replace(MENU, entries=(OWN, replace(OTHER, arguments=words), OLD))
    assert why_no_reboot_after_stall(replace(NOW, menu=menu, kernel=with_line(words))) == ""
    loader = replace(menu, loader=SYSTEMD_BOOT, default_spec=KNOWN_GOOD, booted="new")
    kernel = replace(KERNEL, command_line=f"initrd=\\initrd {words}")
    assert why_no_reboot_after_stall(replace(NOW, menu=loader, kernel=kernel)) == ""
    own = replace(loader, booted=KNOWN_GOOD)
    assert (
        why_no_reboot_after_stall(replace(NOW, menu=own, kernel=kernel)) == "the known-good runs"
    )


@pytest.mark.parametrize("phase", sorted(set(Phase) - {Phase.ARMED, Phase.TRIAL}))
def test_no_rollback_outside_armed_and_trial_phases(phase: Phase) -> None:
    assert (
        why_no_reboot_after_stall(replace(NOW, trial=flat_replace(TRIAL, phase=phase)))
        == "no trial is on"
    )


def test_candidate_with_trialboot_kexec_argument_is_rolled_back() -> None:
    assert (
        why_no_reboot_after_stall(replace(NOW, kernel=with_line("ro trialboot.kexec=0123"))) == ""
    )


def test_candidate_is_recognized_despite_earlier_duplicate_menu_entry() -> None:
    simple = replace(OTHER, id=EntryId("simple"), place=(3,))
    assert (
        why_no_reboot_after_stall(replace(NOW, menu=replace(MENU, entries=(OWN, simple, OTHER))))
        == ""
    )


def test_candidate_is_rolled_back_even_if_its_menu_entry_changed() -> None:
    menu = replace(MENU, entries=(OWN, replace(OTHER, arguments="ro quiet"), OLD))
    assert why_no_reboot_after_stall(replace(NOW, menu=menu)) == ""
    others = replace(KERNEL, release="6.1-other")
    assert NOT_KNOWN in why_no_reboot_after_stall(replace(NOW, menu=menu, kernel=others))


def test_stalled_boot_of_replaced_candidate_is_rolled_back() -> None:
    """The power went before the new one-shot was set, and the boot took the old one."""
    before = BootSetWithEntry(entry=EntryId("old"), boot_set=boot_set("before"))
    ran = replace(KERNEL, command_line="BOOT_IMAGE=/old ro")
    assert (
        why_no_reboot_after_stall(
            replace(NOW, trial=flat_replace(TRIAL, replaced=before), kernel=ran)
        )
        == ""
    )


def test_candidate_is_rolled_back_if_its_entry_now_boots_newer_kernel() -> None:
    """As «gnulinux-simple» is by a package run early in the candidate's own boot."""
    taken = replace(OTHER, kernel="/vmlinuz-newer")
    menu = replace(MENU, entries=(OWN, taken, replace(OTHER, id=EntryId("advanced>new"))))
    assert why_no_reboot_after_stall(replace(NOW, menu=menu)) == ""


def test_entry_reported_by_systemd_boot_identifies_boot_if_cmdlines_are_equal() -> None:
    """There all kernels have the same command line."""
    menu = replace(MENU, loader=SYSTEMD_BOOT, default_spec=KNOWN_GOOD)
    kernel = replace(KERNEL, command_line="initrd=\\initrd ro")
    taken = replace(NOW, kernel=kernel, menu=replace(menu, booted="new"))
    assert why_no_reboot_after_stall(taken) == ""
    other = replace(taken, menu=replace(menu, booted="old"))
    assert why_no_reboot_after_stall(other) == "«old» runs, which is not on trial"
    untold = replace(taken, menu=menu)
    assert why_no_reboot_after_stall(untold) == ""
    old = replace(kernel, release="6.1-old")
    assert "more than one entry" in why_no_reboot_after_stall(replace(untold, kernel=old))


ABANDONED = replace(NOW, is_abandoned=True, judged_here=True, came_up=True)
FAILED = flat_replace(TRIAL, phase=Phase.CONDEMNED)


@pytest.mark.parametrize(
    ("change", "why"),
    [
        ({}, ""),
        ({"trial": FAILED, "is_rollback_due": True}, ""),
        ({"trial": FAILED}, "no trial is on"),
        ({"trial": FAILED, "is_rollback_due": True, "is_abandoned": False}, "no trial is on"),
        ({"is_held": True}, "the operator holds this node"),
        ({"at_work": "dpkg"}, "dpkg is at work, and must not be cut off"),
        ({"by_kexec": True}, "this boot was started by kexec: it is no trial"),
        ({"is_rollback_due": True, "is_held": True}, "the operator holds this node"),
        ({"is_rollback_due": True, "trial": replace(FAILED, report_only="lost")}, "lost"),
        ({"is_rollback_due": True, "boot_next": "PXE"}, "«PXE» is to be booted once more"),
    ],
)
def test_abandoned_trial_is_left_although_it_has_come_up(change: dict[str, Any], why: str) -> None:
    assert why_no_reboot_after_stall(replace(ABANDONED, **change)) == why
