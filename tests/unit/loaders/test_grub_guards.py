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
from trialboot.core.loaders.menu import KNOWN_GOOD, MenuEntry
from trialboot.loaders import own_menu
from trialboot.loaders.grub import Grub
from trialboot.loaders.grub_bls import GrubBls
from trialboot.loaders.grub_cfg import possible_menu_locales
from trialboot.loaders.known_good_file import KNOWN_GOOD_FILE, format_for_grub, with_carrier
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


def test_one_shot_is_deleted_although_the_menu_is_unreadable(tmp_path):
    grub = Grub(make_node(tmp_path).host)
    grub.boot_once(OLD)
    make_too_large(tmp_path / CFG)
    grub.clear_one_shot()
    assert "next_entry" not in grub.block.values()


def test_one_shot_of_another_carrier_is_deleted(tmp_path):
    node = make_node(tmp_path)
    KexecCarrier(node.host).write({"trialboot_once": SIMPLE})
    Grub(node.host).boot_once(OLD)
    assert KexecCarrier(node.host).pending_entry() == ""


def test_one_shot_is_replaced_without_a_moment_in_which_there_is_none(tmp_path, monkeypatch):
    disk, seen = Disk(monkeypatch), set()
    _, grub = on_raid(tmp_path)
    grub.boot_once(SIMPLE)
    disk.after_sync = lambda: seen.add(grub.state().once)
    grub.boot_once(OLD)
    assert seen == {SIMPLE, OLD}


def test_regenerating_our_entry_keeps_the_one_shot_of_the_same_carrier(tmp_path):
    node, grub = on_raid(tmp_path)
    grub.boot_once(OLD)
    node.write(KNOWN_GOOD_FILE, f"{node.host.read_text(KNOWN_GOOD_FILE)}# older\n")
    install(node)
    assert reached(node) == OLD


def test_overwritten_menu_gets_our_entry_again(tmp_path):
    node = make_node(tmp_path)
    install(node)
    node.write(CFG, PLAIN)
    assert install(node).state().known_good == node.boot_set().fingerprint


def test_menu_with_our_entry_is_not_saved_as_the_hosts_own(tmp_path):
    node = make_node(tmp_path)
    install(node)
    node.host.path(KNOWN_GOOD_FILE).unlink()
    install(node)
    assert node.host.read_text(own_menu.COPY) == PLAIN


def test_one_shot_is_set_without_the_file_of_our_entry(tmp_path):
    node = make_node(tmp_path)
    grub = pinned(node)
    node.host.path(KNOWN_GOOD_FILE).unlink()
    grub.boot_once(OLD)
    assert reached(node) == OLD


def test_one_shot_does_not_regenerate_a_menu_without_our_entry(tmp_path):
    node = make_node(tmp_path)
    node.write(KNOWN_GOOD_FILE, "CARRIER=kexec:/boot/grub\n")
    Grub(node.host).boot_once(OLD)
    assert node.mkconfig.ran == []


def test_one_shot_is_not_put_where_grub_cannot_clear_it(tmp_path):
    """Without our entry the menu reads only grubenv: on RAID the candidate would boot for ever."""
    node, grub = on_raid(tmp_path)
    node.write(CFG, PLAIN)
    with pytest.raises(LoaderError, match="reads one-shots only from"):
        grub.boot_once(OLD)
    assert "next_entry" not in grub.block.values()


def test_unreadable_menu_is_regenerated_in_the_first_locale(tmp_path):
    node = make_node(tmp_path)
    assert possible_menu_locales(node.host) == ()
    node.write("/etc/default/locale", "LANG=de_DE.UTF-8\n")
    make_too_large(tmp_path / CFG)
    install(node)
    assert node.mkconfig.ran.count("grub-mkconfig") == 1


def test_host_with_an_ambiguous_default_gets_our_entry(tmp_path):
    node = make_node(tmp_path, host_default=AMBIGUOUS)
    grub = pinned(node)
    assert reached(node) == KNOWN_GOOD
    assert not any("leaves out" in note for note in protection_of(grub).notes)


def test_unevaluable_draft_is_refused(tmp_path):
    node = make_node(tmp_path, host_default=AMBIGUOUS)
    node.mkconfig.change = lambda text, _: text + UNEVALUABLE
    with pytest.raises(LoaderError, match="unevaluable"):
        install(node)


def test_draft_is_refused_if_the_default_would_name_no_entry(tmp_path):
    """The first entry has the same kernel, but only until the next upgrade."""
    node = make_node(tmp_path, host_default="by-hand")
    entry = "menuentry 'By hand' --id by-hand {\n\tlinux /vmlinuz-6.12.117-amd64 ro\n}\n"
    node.write(CFG, node.mkconfig.menu() + entry)
    with pytest.raises(LoaderError, match="it was edited by hand"):
        install(node)


def test_draft_without_our_entry_is_refused(tmp_path):
    node = make_node(tmp_path, change=lambda *_: PLAIN)
    with pytest.raises(LoaderError, match="wrote no known-good entry"):
        install(node)


def test_draft_whose_entry_cannot_boot_is_refused(tmp_path):
    with pytest.raises(LoaderError, match="cannot boot"):
        install(make_node(tmp_path, spoil=("/vmlinuz root", "/gone root")))


def test_leftover_entry_is_named_when_the_menu_is_restored(tmp_path):
    node = make_node(tmp_path)
    grub = install(node)
    ours = (tmp_path / CFG).read_text()
    node.mkconfig.change = lambda *_: ours
    with pytest.raises(LoaderError, match=f"wrote {node.boot_set().fingerprint}, not none"):
        grub.remove()


@pytest.mark.parametrize("line", [UNEVALUABLE, f"# menuentry_id_option '{KNOWN_GOOD}'\n"])
def test_hosts_own_lines_do_not_prevent_restoring_its_menu(tmp_path, line):
    node = make_node(tmp_path)
    grub = install(node)
    node.mkconfig.change = lambda text, _: text + line
    grub.remove()
    assert (tmp_path / CFG).read_text() == PLAIN + line


def test_only_note_on_a_plain_host_is_about_a_shared_xfs(tmp_path, monkeypatch):
    Disk(monkeypatch)
    node = make_node(tmp_path)
    grub = pinned(node)
    assert protection_of(grub).notes == ()
    node.write("/proc/self/mountinfo", "1 0 8:2 / / rw - xfs /dev/sda2 rw\n")
    assert any("the log of xfs" in note for note in protection_of(grub).notes)


def test_file_of_our_entry_has_one_carrier_and_no_empty_device_tree(tmp_path):
    script = format_for_grub(kept(make_node(tmp_path)))
    assert b"DEVICETREE" not in script
    assert with_carrier(with_carrier(script, {"CARRIER": "kexec:/boot/grub"}), {}) == script


# --- the copy of the host's own menu ------------------------------------------------------------

BARE = MenuEntry(id="a", title="a", place=(0,), kernel="/vmlinuz", initrds=("/initrd",))
EDITED = replace(BARE, initrds=("/microcode", "/initrd"), arguments="nosmt")


def test_only_items_missing_from_the_new_entry_count_as_dropped():
    assert own_menu.diff_dropped_items(EDITED, EDITED) == ()
    assert own_menu.diff_dropped_items(EDITED, BARE) == ("/vmlinuz", "nosmt", "initrd /microcode")


def test_dropped_items_are_reported_while_the_same_known_good_has_them(tmp_path):
    node = make_node(tmp_path)
    (tmp_path / "boot/trialboot").mkdir()
    without = node.boot_set()
    good = replace(without, command_line="ro nosmt")
    own_menu.save_backup(
        node.host, PLAIN, good.fingerprint, own_menu.diff_dropped_items(EDITED, BARE)
    )
    assert own_menu.read_dropped_items(node.host, BARE, good) == ("nosmt", "initrd /microcode")
    assert own_menu.read_dropped_items(node.host, EDITED, good) == ()
    assert own_menu.read_dropped_items(node.host, BARE, replace(good, modules="other")) == ()
    own_menu.save_backup(
        node.host, PLAIN, without.fingerprint, own_menu.diff_dropped_items(EDITED, BARE)
    )
    assert own_menu.read_dropped_items(node.host, BARE, without) == ("initrd /microcode",)
    own_menu.save_backup(node.host, PLAIN, good.fingerprint, ())
    assert not (tmp_path / "boot/trialboot/own-menu.lost").exists()


@pytest.mark.parametrize("made", [PLAIN, "without the edits"], ids=["unedited", "edited"])
def test_outdated_copy_is_kept_only_if_it_has_edits(tmp_path, made):
    node = make_node(tmp_path)
    (tmp_path / "boot/trialboot").mkdir()
    assert own_menu.was_edited_by_hand(node.host) is False
    own_menu.save_backup(node.host, made, "", ())
    assert own_menu.menu_to_restore(node.host, made) == PLAIN.encode()
    node.write(CFG, "a newer menu")
    draft = node.write("/boot/grub/.grub.cfg.before-trialboot.draft", "half")
    for _ in range(2):
        own_menu.delete_backup(node.host)
        assert node.host.exists(own_menu.COPY) is (made != PLAIN)
    assert not draft.exists()
