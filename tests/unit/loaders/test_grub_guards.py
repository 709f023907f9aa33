"""What Debian's GRUB loader does when the menu or its own files are not as it left them."""

from dataclasses import replace

import pytest

from tests.unit.loaders.asked import against, protection_of
from tests.unit.loaders.disk import Disk, make_too_large
from tests.unit.loaders.host_folder import (
    OLD,
    PLAIN,
    SIMPLE,
    install,
    kept,
    make_node,
    pinned,
    reached,
)
from tests.unit.loaders.own_block_host import on_raid
from trialboot.core.errors import LoaderError
from trialboot.core.menus.menu import KNOWN_GOOD, MenuEntry
from trialboot.loaders import host_menu_backup
from trialboot.loaders.grub import Grub
from trialboot.loaders.grub_bls import GrubBls
from trialboot.loaders.grub_cfg import list_possible_menu_locales
from trialboot.loaders.known_good_file import (
    KNOWN_GOOD_FILE,
    format_known_good_file_for_grub,
    with_new_carrier_variables,
)
from trialboot.loaders.one_shots.kexec import KexecCarrier

CFG = "boot/grub/grub.cfg"
UNEVALUABLE = "set default=$cmdpath\n"
AMBIGUOUS = "010"
"""A default that versions of GRUB resolve differently."""


def test_loader_refuses_the_menu_of_another_loader(tmp_path):
    with pytest.raises(LoaderError, match="the boot loader is grub, not grub-bls"):
        GrubBls(make_node(tmp_path).host).state()


def test_entry_without_its_kernel_never_becomes_the_default(tmp_path):
    grub = Grub(make_node(tmp_path, host_default="saved").host)
    (tmp_path / "boot/vmlinuz-6.1.0-56-amd64").unlink()
    with pytest.raises(LoaderError, match="cannot boot"):
        grub.make_default(OLD)
    assert not (tmp_path / "boot/grub/grubenv").exists()
    (reason,) = against(grub, OLD)
    assert "cannot boot" in reason


def test_one_shot_is_cleared_even_if_menu_is_unreadable(tmp_path):
    grub = Grub(make_node(tmp_path).host)
    grub.boot_once(OLD)
    make_too_large(tmp_path / CFG)
    grub.clear_one_shot()
    assert "next_entry" not in grub.grubenv_block.read_variables()


def test_boot_once_clears_one_shot_of_other_carrier(tmp_path):
    node = make_node(tmp_path)
    KexecCarrier(node.host).write({"trialboot_once": SIMPLE})
    Grub(node.host).boot_once(OLD)
    assert KexecCarrier(node.host).read_one_shot_entry_or_raise() == ""


def test_one_shot_is_replaced_atomically(tmp_path, monkeypatch):
    disk, seen = Disk(monkeypatch), set()
    _, grub = on_raid(tmp_path)
    grub.boot_once(SIMPLE)
    disk.after_sync = lambda: seen.add(grub.state().once)
    grub.boot_once(OLD)
    assert seen == {SIMPLE, OLD}


def test_reinstall_keeps_pending_one_shot_if_carrier_is_unchanged(tmp_path):
    node, grub = on_raid(tmp_path)
    grub.boot_once(OLD)
    node.write(KNOWN_GOOD_FILE, f"{node.host.read_text(KNOWN_GOOD_FILE)}# older\n")
    install(node)
    assert reached(node) == OLD


def test_install_restores_known_good_entry_in_overwritten_menu(tmp_path):
    node = make_node(tmp_path)
    install(node)
    node.write(CFG, PLAIN)
    assert install(node).state().known_good == node.boot_set().fingerprint


def test_host_menu_backup_is_not_overwritten_by_menu_with_known_good_entry(tmp_path):
    node = make_node(tmp_path)
    install(node)
    node.host.path(KNOWN_GOOD_FILE).unlink()
    install(node)
    assert node.host.read_text(host_menu_backup.COPY) == PLAIN


def test_one_shot_is_set_even_if_known_good_sh_is_missing(tmp_path):
    node = make_node(tmp_path)
    grub = pinned(node)
    node.host.path(KNOWN_GOOD_FILE).unlink()
    grub.boot_once(OLD)
    assert reached(node) == OLD


def test_boot_once_does_not_regenerate_menu_if_it_has_no_known_good_entry(tmp_path):
    node = make_node(tmp_path)
    node.write(KNOWN_GOOD_FILE, "CARRIER=kexec:/boot/grub\n")
    Grub(node.host).boot_once(OLD)
    assert node.mkconfig.ran == []


def test_one_shot_is_not_written_to_grubenv_on_raid(tmp_path):
    """Without our entry the menu reads only grubenv: on RAID the candidate would boot for ever."""
    node, grub = on_raid(tmp_path)
    node.write(CFG, PLAIN)
    with pytest.raises(LoaderError, match="reads one-shots only from"):
        grub.boot_once(OLD)
    assert "next_entry" not in grub.grubenv_block.read_variables()


def test_unreadable_menu_is_regenerated_without_trying_other_locales(tmp_path):
    node = make_node(tmp_path)
    assert list_possible_menu_locales(node.host) == ()
    node.write("/etc/default/locale", "LANG=de_DE.UTF-8\n")
    make_too_large(tmp_path / CFG)
    install(node)
    assert node.mkconfig.ran.count("grub-mkconfig") == 1


def test_known_good_is_pinned_even_if_host_default_is_ambiguous(tmp_path):
    node = make_node(tmp_path, host_default=AMBIGUOUS)
    grub = pinned(node)
    assert reached(node) == KNOWN_GOOD
    assert not any("leaves out" in note for note in protection_of(grub).notes)


def test_generated_menu_is_refused_if_it_cannot_be_evaluated(tmp_path):
    node = make_node(tmp_path, host_default=AMBIGUOUS)
    node.mkconfig.change = lambda text, _: text + UNEVALUABLE
    with pytest.raises(LoaderError, match="unevaluable"):
        install(node)


def test_generated_menu_is_refused_if_default_entry_would_be_missing(tmp_path):
    """The first entry has the same kernel, but only until the next upgrade."""
    node = make_node(tmp_path, host_default="by-hand")
    entry = "menuentry 'By hand' --id by-hand {\n\tlinux /vmlinuz-6.12.117-amd64 ro\n}\n"
    node.write(CFG, node.mkconfig.menu() + entry)
    with pytest.raises(LoaderError, match="it was edited by hand"):
        install(node)


def test_generated_menu_without_known_good_entry_is_refused(tmp_path):
    node = make_node(tmp_path, change=lambda *_: PLAIN)
    with pytest.raises(LoaderError, match="wrote no known-good entry"):
        install(node)


def test_generated_menu_with_unbootable_known_good_entry_is_refused(tmp_path):
    with pytest.raises(LoaderError, match="cannot boot"):
        install(make_node(tmp_path, spoil=("/vmlinuz root", "/gone root")))


def test_removal_error_names_fingerprint_of_leftover_known_good_entry(tmp_path):
    node = make_node(tmp_path)
    grub = install(node)
    ours = (tmp_path / CFG).read_text()
    node.mkconfig.change = lambda *_: ours
    with pytest.raises(LoaderError, match=f"wrote {node.boot_set().fingerprint}, not none"):
        grub.remove()


@pytest.mark.parametrize("line", [UNEVALUABLE, f"# menuentry_id_option '{KNOWN_GOOD}'\n"])
def test_removal_accepts_extra_host_lines_in_regenerated_menu(tmp_path, line):
    node = make_node(tmp_path)
    grub = install(node)
    node.mkconfig.change = lambda text, _: text + line
    grub.remove()
    assert (tmp_path / CFG).read_text() == PLAIN + line


def test_protection_report_has_note_only_if_boot_folder_is_on_xfs_root(tmp_path, monkeypatch):
    Disk(monkeypatch)
    node = make_node(tmp_path)
    grub = pinned(node)
    assert protection_of(grub).notes == ()
    node.write("/proc/self/mountinfo", "1 0 8:2 / / rw - xfs /dev/sda2 rw\n")
    assert any("the log of xfs" in note for note in protection_of(grub).notes)


def test_known_good_sh_omits_device_tree_and_carrier_when_they_are_unset(tmp_path):
    script = format_known_good_file_for_grub(kept(make_node(tmp_path)))
    assert b"DEVICETREE" not in script
    assert (
        with_new_carrier_variables(
            with_new_carrier_variables(script, {"CARRIER": "kexec:/boot/grub"}), {}
        )
        == script
    )


# --- the copy of the host's own menu ------------------------------------------------------------

BARE = MenuEntry(id="a", title="a", place=(0,), kernel="/vmlinuz", initrds=("/initrd",))
EDITED = replace(BARE, initrds=("/microcode", "/initrd"), arguments="nosmt")


def test_only_args_and_initrds_missing_from_new_entry_are_listed_as_dropped():
    assert host_menu_backup.find_dropped_args_and_initrds(EDITED, EDITED) == ()
    assert host_menu_backup.find_dropped_args_and_initrds(EDITED, BARE) == (
        "/vmlinuz",
        "nosmt",
        "initrd /microcode",
    )


def test_dropped_args_and_initrds_are_reported_only_if_known_good_uses_them(tmp_path):
    node = make_node(tmp_path)
    (tmp_path / "boot/trialboot").mkdir()
    without = node.boot_set()
    good = replace(without, command_line="ro nosmt")
    host_menu_backup.save_host_menu_backup(
        node.host,
        PLAIN,
        good.fingerprint,
        host_menu_backup.find_dropped_args_and_initrds(EDITED, BARE),
    )
    assert host_menu_backup.read_dropped_args_and_initrds(node.host, BARE, good) == (
        "nosmt",
        "initrd /microcode",
    )
    assert host_menu_backup.read_dropped_args_and_initrds(node.host, EDITED, good) == ()
    assert (
        host_menu_backup.read_dropped_args_and_initrds(
            node.host, BARE, replace(good, modules="other")
        )
        == ()
    )
    host_menu_backup.save_host_menu_backup(
        node.host,
        PLAIN,
        without.fingerprint,
        host_menu_backup.find_dropped_args_and_initrds(EDITED, BARE),
    )
    assert host_menu_backup.read_dropped_args_and_initrds(node.host, BARE, without) == (
        "initrd /microcode",
    )
    host_menu_backup.save_host_menu_backup(node.host, PLAIN, good.fingerprint, ())
    assert not (tmp_path / "boot/trialboot/own-menu.lost").exists()


@pytest.mark.parametrize("made", [PLAIN, "without the edits"], ids=["unedited", "edited"])
def test_outdated_menu_backup_is_kept_only_if_menu_was_edited_by_hand(tmp_path, made):
    node = make_node(tmp_path)
    (tmp_path / "boot/trialboot").mkdir()
    assert host_menu_backup.was_host_menu_edited_by_hand(node.host) is False
    host_menu_backup.save_host_menu_backup(node.host, made, "", ())
    assert host_menu_backup.choose_menu_content_to_restore(node.host, made) == PLAIN.encode()
    node.write(CFG, "a newer menu")
    draft = node.write("/boot/grub/.grub.cfg.before-trialboot.draft", "half")
    for _ in range(2):
        host_menu_backup.delete_host_menu_backup(node.host)
        assert node.host.exists(host_menu_backup.COPY) is (made != PLAIN)
    assert not draft.exists()
