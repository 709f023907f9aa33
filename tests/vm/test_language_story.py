"""A GRUB menu in German whose default is a title: armed, upgraded, and given back in German."""

from __future__ import annotations

import io
import struct
import tarfile
from itertools import chain
from pathlib import Path

import pytest

from tests.vm import command, packages, stories
from tests.vm.node import Node

pytestmark = [pytest.mark.vm, pytest.mark.long]

GERMAN = "LC_ALL=de_DE.UTF-8"
MORE = "Erweiterte Optionen für Debian GNU/Linux"
WORDS = {
    "Advanced options for %s": "Erweiterte Optionen für %s",
    "%s, with Linux %s": "%s, mit Linux %s",
    "%s, with Linux %s (recovery mode)": "%s, mit Linux %s (Wiederherstellungsmodus)",
}
# For a serial terminal grub-mkconfig sets LANG to C, and leaves this.
SPEAK_GERMAN = f"""\
set -e
tar -C / -xzf /root/german.tar.gz
dpkg -i /root/gettext-base.deb
echo LANG=de_DE.UTF-8 > /etc/default/locale
sed -i 's,^GRUB_DEFAULT=.*,GRUB_DEFAULT="{MORE}>0",' /etc/default/grub
{GERMAN} update-grub
"""


def german(folder: Path) -> tuple[bytes, bytes]:
    """Give an archive with the German locale and the menu's words, and the package of gettext.

    GRUB's own catalogue of Debian 12 lacks them; that of Ubuntu's language packs has them.
    """
    parts = packages.download(folder, "locales", "gettext-base")
    gettext = next(part for part in parts if part.name.startswith("gettext-base"))
    for part in parts:
        command.output("dpkg-deb", "-x", part, folder)
    source, locale = f"I18NPATH={folder}/usr/share/i18n", folder / "de_DE.utf8"
    command.output("env", source, "localedef", "-i", "de_DE", "-f", "UTF-8", locale)
    (folder / "grub.mo").write_bytes(catalogue(WORDS))
    content = io.BytesIO()
    with tarfile.open(fileobj=content, mode="w:gz") as archive:
        archive.add(locale, "usr/lib/locale/de_DE.utf8")
        archive.add(folder / "grub.mo", "usr/share/locale/de/LC_MESSAGES/grub.mo")
    return content.getvalue(), gettext.read_bytes()


def catalogue(words: dict[str, str]) -> bytes:
    """Pack translations as gettext reads them: two tables of places, then the texts."""
    pairs = sorted({"": "Content-Type: text/plain; charset=UTF-8\n", **words}.items())
    columns = [[text.encode() for text in column] for column in zip(*pairs, strict=True)]
    count, at = len(pairs), 28 + 16 * len(pairs)
    tables, texts = b"", b""
    for text in chain(*columns):
        tables += struct.pack("<II", len(text), at + len(texts))
        texts += text + b"\0"
    head = struct.pack("<7I", 0x950412DE, 0, count, 28, 28 + 8 * count, 0, at)
    return head + tables + texts


def titles(node: Node) -> list[str]:
    """Give the titles of the menu, in its order."""
    lines = node.read("/boot/grub/grub.cfg").splitlines()
    items = (
        line.strip() for line in lines if line.strip().startswith(("menuentry '", "submenu '"))
    )
    return [item.split("'")[1] for item in items]


def test_german_grub_menu_stays_german_through_arm_trial_and_disarm(
    fresh: Node, package: Path, tmp_path: Path
) -> None:
    archive, gettext = german(tmp_path)
    fresh.write("/root/german.tar.gz", archive)
    fresh.write("/root/gettext-base.deb", gettext)
    fresh.exec(SPEAK_GERMAN, timeout=300)
    assert MORE in titles(fresh)
    fresh.say(f"the menu is in German, and its default is «{MORE}>0»")
    fresh.set_up(package)
    assert MORE in titles(fresh)
    assert fresh.state()["next"]["changes"] == []
    stories.repair_cni(fresh)
    line = f"{GERMAN} DEBIAN_FRONTEND=noninteractive apt-get install -y linux-image-{fresh.newer}"
    fresh.exec(line, timeout=900)
    assert fresh.wait_armed()["next"]["wanted"]["release"] == fresh.newer
    assert fresh.default_release() == fresh.good
    stories.reboot_into_trial(fresh)
    stories.wait_blessed(fresh)
    stories.disarm(fresh)
    menu = fresh.read("/boot/grub/grub.cfg")
    fresh.exec(f"{GERMAN} update-grub", timeout=300)
    assert menu == fresh.read("/boot/grub/grub.cfg")
    assert titles(fresh)[:2] == ["Debian GNU/Linux", MORE]
    fresh.reboot_into(fresh.newer)
    assert "trialboot.boot=" not in fresh.command_line()
    fresh.say("disarmed: the menu is the host's own, in German, and boots what its title names")
