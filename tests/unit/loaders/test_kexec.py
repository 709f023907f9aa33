"""The one-shot that Linux carries, on a folder that looks like a BIOS host with all on RAID."""

import pytest

from tests.unit.answers import known, why_not
from tests.unit.loaders.asked import against, protection_of
from tests.unit.loaders.host_folder import OLD, SIMPLE, every_cut, reached
from tests.unit.loaders.kexec_host import ALL_ON_RAID, BLOCK, raid_alone
from tests.unit.loaders.own_block_host import MOUNTS
from trialboot.config import PATH as CONFIG
from trialboot.core.basic_host_facts import BootId
from trialboot.core.errors import LoaderError
from trialboot.core.menus.grub import format_environment, parse_environment
from trialboot.core.menus.menu import KEXEC, KNOWN_GOOD, OneShotCarrier
from trialboot.core.status_enums import ProtectionLevel
from trialboot.core.update.running_kernel import Kernel
from trialboot.loaders.one_shots.kexec import KexecCarrier

TRIAL = "0123456789abcdef"


def boot_once(grub):
    grub.boot_once(SIMPLE)


def started_by_kexec(token):
    line = f"BOOT_IMAGE=/vmlinuz ro trialboot.kexec={token}"
    return Kernel(release="6.12", version="", command_line=line, boot=BootId("b"), by_kexec=True)


def test_kexec_one_shot_is_stored_in_trial_env_not_grubenv(tmp_path):
    node, grub = raid_alone(tmp_path)
    before = (tmp_path / "boot/grub/grubenv").read_bytes()
    for _ in range(2):
        boot_once(grub)
    assert grub.state().carrier == OneShotCarrier(KEXEC, "/boot/grub")
    assert (tmp_path / "boot/grub/grubenv").read_bytes() == before
    assert b"next_entry" not in before
    assert parse_environment((tmp_path / BLOCK).read_bytes()) == {"trialboot_once": SIMPLE}
    assert reached(node) == SIMPLE


def test_kexec_one_shot_is_consumed_and_trial_is_recognized_by_its_token(tmp_path):
    node, grub = raid_alone(tmp_path)
    boot_once(grub)
    KexecCarrier(node.host).consume_one_shot(TRIAL)
    assert reached(node) == KNOWN_GOOD
    assert KexecCarrier(node.host).was_kernel_started_by_our_kexec(started_by_kexec(TRIAL)) is True
    assert (
        KexecCarrier(node.host).was_kernel_started_by_our_kexec(started_by_kexec("another"))
        is False
    )
    # Forgetting what does not wait leaves the token of the trial that runs.
    grub.clear_one_shot()
    assert KexecCarrier(node.host).was_kernel_started_by_our_kexec(started_by_kexec(TRIAL)) is True
    boot_once(grub)
    assert (
        KexecCarrier(node.host).was_kernel_started_by_our_kexec(started_by_kexec(TRIAL)) is False
    )


def test_boot_by_grub_or_manual_kexec_is_not_a_kexec_trial(tmp_path):
    node, _ = raid_alone(tmp_path)
    KexecCarrier(node.host).consume_one_shot(TRIAL)
    told = started_by_kexec(TRIAL)
    by_grub = Kernel(release="6.12", version="", command_line=told.command_line, boot=told.boot)
    by_hand = Kernel(release="6.12", version="", command_line="ro", boot=told.boot, by_kexec=True)
    assert KexecCarrier(node.host).was_kernel_started_by_our_kexec(by_grub) is False
    assert KexecCarrier(node.host).was_kernel_started_by_our_kexec(by_hand) is False


def test_kexec_trial_cannot_be_identified_if_trial_env_is_unreadable(tmp_path):
    node, _ = raid_alone(tmp_path)
    block = tmp_path / BLOCK
    block.parent.mkdir()
    block.mkdir()
    assert "not a file of 1024 bytes" in why_not(
        KexecCarrier(node.host).was_kernel_started_by_our_kexec(started_by_kexec(TRIAL))
    )
    block.rmdir()
    block.parent.rmdir()
    block.parent.symlink_to("trialboot")
    assert "levels of symbolic links" in why_not(
        KexecCarrier(node.host).was_kernel_started_by_our_kexec(started_by_kexec(TRIAL))
    )


def test_foreign_next_entry_in_unwritable_grubenv_is_ignored(tmp_path):
    """Somebody's grub-reboot, which the guard of 09_trialboot follows never, and keeps."""
    node, grub = raid_alone(tmp_path)
    block = tmp_path / "boot/grub/grubenv"
    words = known(parse_environment(block.read_bytes()))
    block.write_bytes(format_environment({**words, "next_entry": OLD}))
    assert (grub.state().once, reached(node)) == ("", KNOWN_GOOD)
    boot_once(grub)
    KexecCarrier(node.host).consume_one_shot(TRIAL)
    assert (grub.state().once, reached(node)) == ("", KNOWN_GOOD)


def test_protection_report_names_kexec_as_carrier(tmp_path):
    _, grub = raid_alone(tmp_path)
    found = protection_of(grub)
    assert (found.level, found.against_once) == (ProtectionLevel.PANIC_ONLY, ())
    assert found.carrier == "kexec at the next clean reboot, which resets no device"
    assert f"a candidate is booted once through {found.carrier}" in found.notes
    assert against(grub, SIMPLE) == ()


def test_other_usable_carrier_is_preferred_over_kexec(tmp_path):
    node, grub = raid_alone(tmp_path)
    boot_once(grub)
    node.write("/proc/self/mountinfo", MOUNTS)
    boot_once(grub)
    assert "own-block" in (tmp_path / "boot/trialboot/known-good.sh").read_text()
    # The other carrier's waits no more: one candidate is one start.
    assert not (tmp_path / BLOCK).exists()


def with_kexec_tools(node):
    node.write("/sbin/kexec", "")
    node.write("/etc/default/kexec", "LOAD_KEXEC=true\n")


@pytest.mark.parametrize(
    ("harm", "why"),
    [
        (lambda n: n.write(CONFIG, 'mode = "armed"\n'), "boot.by_kexec is not set"),
        (lambda n: n.write(CONFIG, "[boot]\nby_kexec = 1\n"), "whether kexec is allowed"),
        (lambda n: (n.root / "proc/sys/kernel/bootloader_type").unlink(), "only x86 kernels"),
        (lambda n: (n.root / "sys/kernel/kexec_loaded").unlink(), "has no kexec"),
        (lambda n: (n.root / "proc/sys/kernel/kexec_load_disabled").unlink(), "No such file"),
        (
            lambda n: n.write("/proc/sys/kernel/kexec_load_disabled", "1\n"),
            "kernel.kexec_load_disabled is set",
        ),
        (with_kexec_tools, "LOAD_KEXEC is on"),
        (lambda n: n.write("/proc/self/mountinfo", ""), "no mount holds /boot/grub"),
        (
            lambda n: n.write("/proc/self/mountinfo", ALL_ON_RAID.replace("md0 rw", "md0 ro")),
            "/ is mounted read-only",
        ),
    ],
)
def test_unusable_kexec_gives_reason_and_refuses_one_shot(tmp_path, harm, why):
    node, grub = raid_alone(tmp_path)
    harm(node)
    assert why in KexecCarrier(node.host).why_unusable()[0]
    with pytest.raises(LoaderError, match="no one-shot through kexec"):
        KexecCarrier(node.host).set(OLD)
    with pytest.raises(LoaderError):
        boot_once(grub)
    assert reached(node) == KNOWN_GOOD


def test_protection_report_suggests_enabling_kexec_if_no_other_carrier_works(tmp_path):
    node, grub = raid_alone(tmp_path)
    node.write(CONFIG, 'mode = "armed"\n')
    assert "so does boot.by_kexec = true in trialboot.toml" in protection_of(grub).reasons[1]


@pytest.mark.deep
def test_host_stays_bootable_if_power_fails_while_one_shot_is_set_or_consumed(tmp_path):
    for cut in every_cut(tmp_path):
        node, grub = raid_alone(cut.root)
        with cut.power():
            boot_once(grub)
            KexecCarrier(node.host).consume_one_shot(TRIAL)
        assert reached(node) in {KNOWN_GOOD, SIMPLE}
        boot_once(grub)
        assert reached(node) == SIMPLE
