"""What is armed on hosts of the tests: an older kernel, or a trial whose one-shot was taken."""

from pathlib import Path

from tests.unit.core.trial.flat import flat_trial
from tests.unit.loaders.host_folder import OLD, SIMPLE, Node, make_node
from trialboot.core.basic_host_facts import EntryId
from trialboot.core.boot_set import BootSet
from trialboot.core.menus.menu import Menu, ResolvedEntry, resolve_wanted_entry
from trialboot.core.status_enums import Phase
from trialboot.core.trial.actions import BootOnce, Keep, PinKnownGood
from trialboot.core.trial.state import Decision
from trialboot.core.trial.state_types import BootSetWithEntry
from trialboot.core.update.file_tree import hash_file_tree
from trialboot.host.file_systems.hashes import file_sha256, hash_tree
from trialboot.host.host import Host
from trialboot.loaders.grub import Grub
from trialboot.loaders.menu_files import menu_path_to_host_path, read_menu
from trialboot.records import trial_records
from trialboot.workers import pin


def menu_of(host: Host) -> Menu:
    menu = read_menu(host)
    assert isinstance(menu, Menu), menu
    return menu


def older_and_own(host: Host) -> tuple[BootSetWithEntry, EntryId]:
    """Return the older kernel of a menu, and the entry that the host would boot by itself."""
    menu = menu_of(host)
    own = resolve_wanted_entry(menu)
    assert isinstance(own, ResolvedEntry), own
    older = next(each for each in menu.entries if each.kernel not in {"", own.entry.kernel})
    places = [menu_path_to_host_path(host, path) for path in (older.kernel, *older.initrds)]
    kernel, initrd = (file_sha256(host.path(place)) for place in places if isinstance(place, str))
    boot_set = BootSet(
        release="6",
        kernel=kernel,
        initrd=initrd,
        modules="",
        firmware=hash_file_tree(hash_tree(host.path("/lib/firmware"))),
        command_line=older.arguments,
    )
    return BootSetWithEntry(entry=older.id, boot_set=boot_set), own.entry.id


def stand(root: Path) -> Node:
    """Arm a trial as the worker does it, and take the one-shot as GRUB does."""
    node = make_node(root)
    good, new = node.boot_set(), node.boot_set("6.12.117-amd64")
    trial = flat_trial(
        phase=Phase.ARMED,
        known_good=good,
        pinned=True,
        candidate=BootSetWithEntry(entry=EntryId(SIMPLE), boot_set=new),
    )
    arm = (Keep(good, EntryId(OLD)), PinKnownGood(good), BootOnce(EntryId(SIMPLE)))
    trial_records.save_decision(node.host, Decision(trial=trial, todo=arm))
    pin.work(node.host)
    Grub(node.host).clear_one_shot()
    trial_records.save_decision(node.host, Decision(trial=trial))
    node.write("/etc/trialboot/trialboot.toml", 'mode = "armed"\n')
    return node
