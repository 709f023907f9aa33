"""The host's own grub.cfg: its default means the same in a menu of ours, and it comes back."""

from dataclasses import replace

import pytest

from tests.unit.answers import known
from tests.unit.loaders.asked import against, protection_of
from tests.unit.loaders.host_folder import OLD, PLAIN, SIMPLE, kept, make_node
from trialboot.core.errors import LoaderError
from trialboot.core.menus.menu import KNOWN_GOOD, resolve_wanted_entry
from trialboot.core.status_enums import ProtectionLevel
from trialboot.loaders.grub import Grub
from trialboot.loaders.grub_cfg import find_menu_regeneration_obstacles
from trialboot.loaders.host_menu_backup import read_dropped_args_and_initrds
from trialboot.loaders.known_good_file import KNOWN_GOOD_FILE
from trialboot.loaders.menu_files import read_menu

CFG = "boot/grub/grub.cfg"
COPY = f"{CFG}.before-trialboot"
GERMAN = (
    ("Advanced options for Debian", "Erweiterte Optionen für Debian"),
    (", with Linux", ", mit Linux"),
)
TITLE = "Erweiterte Optionen für Debian GNU/Linux>Debian GNU/Linux, mit Linux 6.1.0-56-amd64"
NEWEST = TITLE.partition(">")[0]
NEW = OLD.replace("6.1.0-56", "6.12.117")
EXTRA = "menuentry 'By hand' --id by-hand {\n\tlinux /vmlinuz-6.1.0-56-amd64 ro\n}\n"


def in_german(text):
    for english, german in GERMAN:
        text = text.replace(english, german)
    return text


def is_german(words, *, on_text_console):
    """Whether gettext speaks German with these variables in grub-mkconfig."""
    values = dict(word.split("=", 1) for word in words)
    if on_text_console:  # /usr/sbin/grub-mkconfig: its scripts "behave in conformance with ascii"
        values["LANG"] = "C"
    locale = values["LC_ALL"] or values.get("LC_MESSAGES") or values.get("LANG") or "C"
    return locale != "C" and (values["LANGUAGE"] or locale).startswith("de")


def german_node(root, locale, default=TITLE, *, on_text_console=False):
    """A host whose default is a German title; update-grub was run in German."""
    node = make_node(root, host_default=default)

    def change(text, words):
        speaks = words and is_german(words, on_text_console=on_text_console)
        return in_german(text) if speaks else text

    node.mkconfig.change = change
    node.write(CFG, in_german(node.mkconfig.menu()))
    node.write("/etc/default/locale", locale)
    return node


def wanted(node):
    menu = known(read_menu(node.host))
    answer = known(resolve_wanted_entry(menu))
    return answer.entry.id


@pytest.mark.parametrize(
    "locale",
    [
        "LANG=de_DE.UTF-8\n",
        '#\n LANG="de_DE.UTF-8" \n',
        "export LANG='de_DE.UTF-8' # Deutsch\n",
        "LANG=en_US.UTF-8\nLC_MESSAGES=de_DE.UTF-8\n",
        "LANG=en_US.UTF-8\nLC_MESSAGES=en_US.UTF-8\nLC_ALL=de_DE.UTF-8\n",
        'LANG=en_US.UTF-8\nLANGUAGE="de_DE:de:en"\n',
    ],
)
def test_localized_default_title_selects_same_entry_after_install(tmp_path, locale):
    node = german_node(tmp_path, locale)
    before = (tmp_path / CFG).read_bytes()
    assert wanted(node) == OLD
    grub = Grub(node.host)
    grub.install(kept(node))
    grub.make_default(KNOWN_GOOD)
    assert grub.state().known_good
    assert wanted(node) == OLD
    grub.remove()
    assert (tmp_path / CFG).read_bytes() == before


@pytest.mark.parametrize("default", [f"{NEWEST}>0", NEWEST, "0"])
def test_regenerated_menu_uses_host_locale(tmp_path, default):
    """In another one the title would name nothing, and the first entry has the same kernel."""
    node = german_node(tmp_path, "LANG=de_DE.UTF-8\n", default)
    grub = Grub(node.host)
    grub.install(kept(node))
    (tmp_path / COPY).unlink()
    grub.remove()
    assert NEWEST in (tmp_path / CFG).read_text()
    assert wanted(node) == (SIMPLE if default == "0" else NEW)


def test_german_menu_on_text_console_stays_german(tmp_path):
    node = german_node(tmp_path, "LANG=de_DE.UTF-8\n", on_text_console=True)
    Grub(node.host).install(kept(node))
    assert wanted(node) == OLD
    assert NEWEST in (tmp_path / CFG).read_text()


def test_english_menu_on_text_console_stays_english(tmp_path):
    node = german_node(tmp_path, "LANG=de_DE.UTF-8\n", "0", on_text_console=True)
    node.write(CFG, node.mkconfig.menu())
    Grub(node.host).install(kept(node))
    assert NEWEST not in (tmp_path / CFG).read_text()


def test_menu_locale_is_also_looked_up_in_etc_environment(tmp_path):
    """A login adds /etc/environment."""
    node = german_node(tmp_path, "LANG=en_US.UTF-8\n")
    node.write("/etc/environment", "PATH=/bin\nLC_ALL=de_DE.UTF-8\n")
    Grub(node.host).install(kept(node))
    assert wanted(node) == OLD


def test_install_is_refused_if_regenerated_menu_changes_default_kernel(tmp_path):
    node = german_node(tmp_path, "LANG=fr_FR.UTF-8\n")
    before = (tmp_path / CFG).read_bytes()
    with pytest.raises(LoaderError, match="boots another kernel than the present one"):
        Grub(node.host).install(kept(node))
    assert (tmp_path / CFG).read_bytes() == before
    assert not (tmp_path / COPY).exists()


def test_manual_grub_cfg_edits_are_reported_and_restored_on_removal(tmp_path):
    node = make_node(tmp_path)
    edited = (PLAIN + EXTRA).encode()
    (tmp_path / CFG).write_bytes(edited)
    grub = Grub(node.host)
    grub.install(kept(node))
    assert (tmp_path / COPY).read_bytes() == edited
    notes = grub.assess_host_protection(grub.state()).notes
    assert "which update-grub would not make" in notes[0]
    grub.boot_once(SIMPLE)
    for _ in range(2):
        grub.remove()
        assert (tmp_path / CFG).read_bytes() == edited
    assert not (tmp_path / COPY).exists()


BY_HAND = "mitigations=off intel_iommu=on"


@pytest.mark.parametrize(
    ("plain", "edited", "told"),
    [
        (" ro ", f" ro {BY_HAND} ", f"«{BY_HAND}»; write it to GRUB_CMDLINE_LINUX in"),
        (
            "initrd\t/",
            "initrd\t/microcode.img /",
            "«initrd /microcode.img»; write it to GRUB_EARLY_INITRD_LINUX_CUSTOM in",
        ),
        ("root=", "root=PARTUUID=x root=", ""),
    ],
)
def test_manual_additions_to_default_entry_are_reported_and_restored(
    tmp_path, plain, edited, told
):
    node = make_node(tmp_path)
    menu = PLAIN.replace(plain, edited)
    assert menu != PLAIN
    (tmp_path / CFG).write_text(menu)
    node.write("/boot/microcode.img", "microcode")
    grub = Grub(node.host)
    grub.install(kept(node))
    grub.make_default(KNOWN_GOOD)
    state = grub.state()
    notes = grub.assess_host_protection(state).notes
    assert (told in " ".join(notes), "leaves out" in " ".join(notes)) == (True, bool(told))
    answer = resolve_wanted_entry(state)
    assert bool(read_dropped_args_and_initrds(node.host, answer.entry)) == bool(told)
    assert (
        read_dropped_args_and_initrds(node.host, replace(answer.entry, kernel="/vmlinuz-newer"))
        == ()
    )
    grub.remove()
    assert (tmp_path / CFG).read_text() == menu
    assert read_dropped_args_and_initrds(node.host, answer.entry) == ()


def test_removal_installs_newer_menu_and_leaves_manual_edits_in_backup(tmp_path):
    """A kernel has come: the old menu does not have it. The edits are left in the copy."""
    node = make_node(tmp_path)
    edited = (PLAIN + EXTRA).encode()
    (tmp_path / CFG).write_bytes(edited)
    grub = Grub(node.host)
    grub.install(kept(node))
    newer = PLAIN + "# and a newer kernel\n"
    node.mkconfig.change = lambda text, _: newer if text == PLAIN else text
    grub.remove()
    assert (tmp_path / CFG).read_text() == newer
    assert (tmp_path / COPY).read_bytes() == edited


def notes_on_menu(grub):
    """Return the notes, without the one that depends on the file system of the test's folder."""
    notes = grub.assess_host_protection(grub.state()).notes
    return [note for note in notes if "could not be checkpointed" not in note]


def test_menu_predating_trialboot_package_is_not_treated_as_edited(tmp_path):
    """Since then grub-mkconfig names our script, also while that writes nothing."""
    node, newer = make_node(tmp_path), ""
    named = "\n### BEGIN /etc/grub.d/09_trialboot ###\n### END /etc/grub.d/09_trialboot ###\n"
    node.mkconfig.change = lambda text, _: text + named + newer if text == PLAIN else text
    grub = Grub(node.host)
    grub.install(kept(node))
    assert notes_on_menu(grub) == []
    newer = "# and a newer kernel\n"
    grub.remove()
    assert newer in (tmp_path / CFG).read_text()
    assert not (tmp_path / COPY).exists()


def test_removal_regenerates_menu_when_no_backup_exists(tmp_path):
    node = make_node(tmp_path)
    grub = Grub(node.host)
    grub.install(kept(node))
    (tmp_path / COPY).unlink()
    assert notes_on_menu(grub) == []
    grub.remove()
    assert (tmp_path / CFG).read_text() == PLAIN


def test_failure_to_write_or_delete_menu_backup_raises_loader_error(tmp_path):
    node = make_node(tmp_path)
    grub = Grub(node.host)
    boot = kept(node)
    (tmp_path / COPY).mkdir()
    with pytest.raises(LoaderError, match="Is a directory"):
        grub.install(boot)
    (tmp_path / COPY).rmdir()
    grub.install(boot)
    (tmp_path / COPY).unlink()
    (tmp_path / COPY).mkdir()
    with pytest.raises(LoaderError, match="before-trialboot"):
        grub.remove()


# --- grub.cfg as a file: a hand-written one stays, and the latest change wins --------------------

DRAFT = "boot/grub/grub.cfg.trialboot"


def by_hand(node):
    menu = node.root / CFG
    menu.write_text(menu.read_text().partition("### BEGIN")[2])


def as_link(node):
    menu = node.root / CFG
    menu.rename(node.root / "boot/grub.cfg")
    menu.symlink_to("../grub.cfg")


@pytest.mark.parametrize(
    ("spoil", "why"),
    [(by_hand, "was not made by grub-mkconfig"), (as_link, "is a link")],
)
def test_hand_written_or_symlinked_grub_cfg_is_not_replaced(tmp_path, spoil, why):
    node = make_node(tmp_path)
    boot = kept(node)
    spoil(node)
    before = (tmp_path / CFG).read_bytes()
    grub = Grub(node.host)
    with pytest.raises(LoaderError, match=why):
        grub.install(boot)
    assert (tmp_path / CFG).read_bytes() == before
    assert not (tmp_path / "boot/trialboot/known-good.sh").exists()
    found = protection_of(grub)
    assert found.level is ProtectionLevel.NONE
    assert why in found.against_once[0]
    assert why in against(grub, SIMPLE)[0]
    grub.remove()
    assert (tmp_path / CFG).read_bytes() == before


def test_unreadable_grub_cfg_blocks_regeneration_but_missing_grub_cfg_does_not(tmp_path):
    node = make_node(tmp_path)
    (tmp_path / CFG).unlink()
    assert find_menu_regeneration_obstacles(node.host) == ()
    (tmp_path / CFG).mkdir()
    assert find_menu_regeneration_obstacles(node.host) == ("/boot/grub/grub.cfg: Is a directory",)


def overtaken(node, times):
    """Write the menu as somebody else's update-grub would, while ours is drafted."""
    drafted: list[str] = []

    def change(text, _):
        if node.host.exists(KNOWN_GOOD_FILE):
            drafted.append(text)
            if len(drafted) <= times:
                menu = node.root / CFG
                menu.write_text(f"{menu.read_text()}# kernel {len(drafted)}\n")
        return text

    node.mkconfig.change = change
    return node, drafted


def test_menu_generation_is_retried_after_concurrent_write(tmp_path):
    node, drafted = overtaken(make_node(tmp_path), 2)
    grub = Grub(node.host)
    assert grub.install(kept(node)) == KNOWN_GOOD
    assert len(drafted) == 3
    assert grub.state().known_good == node.boot_set().fingerprint
    assert not (tmp_path / DRAFT).exists()


def test_install_gives_up_after_three_concurrent_menu_writes(tmp_path):
    node, drafted = overtaken(make_node(tmp_path), 9)
    grub = Grub(node.host)
    with pytest.raises(LoaderError, match="is changed again and again by somebody else"):
        grub.install(kept(node))
    assert len(drafted) == 3
    assert (tmp_path / CFG).read_text().endswith("# kernel 3\n")
    assert not (tmp_path / DRAFT).exists()
    assert grub.state().known_good == ""


def test_missing_grub_cfg_is_created(tmp_path):
    node = make_node(tmp_path)
    boot = kept(node)
    (tmp_path / CFG).unlink()
    Grub(node.host).install(boot)
    assert (tmp_path / CFG).exists()
