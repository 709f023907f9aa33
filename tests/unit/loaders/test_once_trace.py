"""A one-shot that is gone was booted, or the firmware has lost it."""

from tests.unit.answers import known
from tests.unit.boot_hosts import EFIVARS, controlled_systemd_boot
from tests.unit.loaders.boot_next_host import grub_takes
from tests.unit.loaders.efi_host import arm, boot_next_node
from tests.unit.loaders.host_folder import SIMPLE, reached
from tests.unit.loaders.systemd_boot_host import NEW_ENTRY, install
from trialboot.core.menus.menu import KNOWN_GOOD, NOT_STARTED, resolve_next_boot_entry
from trialboot.core.menus.systemd_boot import LOADER_VENDOR
from trialboot.loaders.menu_files import read_menu
from trialboot.loaders.one_shots.carriers import why_one_shot_may_be_lost

LOST = "the firmware has lost the variable that was to boot it once"


def perhaps_lost(host, entry):
    menu = known(read_menu(host))
    return why_one_shot_may_be_lost(host, menu, entry)


def test_one_shot_consumed_by_systemd_boot_is_not_reported_as_lost(tmp_path):
    host = controlled_systemd_boot(tmp_path)
    loader = install(host)
    before = sorted(path.name for path in (host.root / EFIVARS[1:]).iterdir())
    loader.make_default(KNOWN_GOOD)
    loader.boot_once(NEW_ENTRY)
    (host.root / f"{EFIVARS}/LoaderEntryOneShot-{LOADER_VENDOR}".lstrip("/")).unlink()
    assert perhaps_lost(host.host, NEW_ENTRY) == ""
    assert perhaps_lost(host.host, "another") == LOST
    loader.clear_one_shot()
    assert perhaps_lost(host.host, NEW_ENTRY) == LOST
    loader.remove()
    assert sorted(path.name for path in (host.root / EFIVARS[1:]).iterdir()) == before


def test_one_shot_is_reported_as_lost_after_nvram_reverts(tmp_path):
    host = controlled_systemd_boot(tmp_path)
    loader = install(host)
    loader.make_default(KNOWN_GOOD)
    variables = host.root / EFIVARS[1:]
    before = {path: path.read_bytes() for path in variables.iterdir()}
    loader.boot_once(NEW_ENTRY)
    for path in variables.iterdir():
        path.unlink()
    for path, content in before.items():
        path.write_bytes(content)
    assert perhaps_lost(host.host, NEW_ENTRY) == LOST


def test_one_shot_is_reported_as_not_started_if_copy_of_grub_never_ran(tmp_path):
    node, firmware = boot_next_node(tmp_path)
    arm(node)
    firmware.start()
    assert perhaps_lost(node.host, SIMPLE) == NOT_STARTED
    menu = known(read_menu(node.host))
    default = resolve_next_boot_entry(menu)
    assert default.entry.id == KNOWN_GOOD, "nothing boots the candidate"


def test_one_shot_is_not_reported_as_lost_if_copy_of_grub_has_cleared_it(tmp_path):
    node, firmware = boot_next_node(tmp_path)
    arm(node)
    grub_takes(node)
    firmware.start()
    assert perhaps_lost(node.host, SIMPLE) == ""
    assert reached(node) == KNOWN_GOOD
