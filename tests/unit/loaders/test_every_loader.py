"""What each boot loader that trialboot writes does alike."""

from dataclasses import replace

import pytest

from tests.unit.boot_hosts import image_parts
from tests.unit.loaders.asked import against
from tests.unit.loaders.host_folder import every_cut
from tests.unit.loaders.machines import MAKERS, debian, fedora, systemd_boot, tree
from trialboot.core.errors import BootStoreError, LoaderError
from trialboot.core.menus.kept_boot_files import KeptBootFiles
from trialboot.core.menus.menu import KNOWN_GOOD, resolve_wanted_entry
from trialboot.loaders.detection import loader_for_menu
from trialboot.loaders.entry_checks import check_for_truncated_kernel
from trialboot.loaders.grub import Grub
from trialboot.loaders.grub_bls import GrubBls
from trialboot.loaders.known_good_file import KNOWN_GOOD_FILE
from trialboot.loaders.systemd_boot import SystemdBoot
from trialboot.writers.boot_store import boot_sets

every = pytest.mark.parametrize("make", MAKERS)


def with_own_default(make, root):
    """Make a host whose operator has made the older kernel the default."""
    machine = make(root, **({"host_default": "saved"} if make is debian else {}))
    machine.loader.make_default(machine.old)
    return machine


@every
def test_matching_loader_is_detected_and_other_loaders_refuse_to_act(tmp_path, make):
    machine = make(tmp_path)
    before = tree(tmp_path)
    assert loader_for_menu(machine.host, machine.loader.state()) == machine.loader
    for kind in {Grub, GrubBls, SystemdBoot} - {type(machine.loader)}:
        other = kind(machine.host)
        acts = [other.state, lambda other=other: other.make_default(machine.old)]
        acts += {Grub: [], GrubBls: [other.remove]}.get(kind, [other.remove, other.clear_one_shot])
        for act in acts:
            with pytest.raises(LoaderError, match=f"is {machine.loader.name}, not {kind.name}$"):
                act()
    assert tree(tmp_path) == before


@every
@pytest.mark.parametrize("has_own", [False, True])
def test_operations_are_idempotent_and_removal_restores_host(tmp_path, make, has_own):
    machine = with_own_default(make, tmp_path) if has_own else make(tmp_path)
    own, before = machine.old if has_own else machine.new, tree(tmp_path)
    for _ in range(2):
        loader = machine.pin()
        loader.boot_once(machine.new)
    assert machine.boots().id == machine.new
    for _ in range(2):
        loader.clear_one_shot()
    assert machine.boots().id == KNOWN_GOOD
    assert loader.state().known_good == machine.boot_set.fingerprint
    assert resolve_wanted_entry(loader.state()).entry.id == own
    for _ in range(2):
        loader.remove()
    assert (machine.boots().id, loader.state().known_good) == (own, "")
    boot_sets.delete_boot_set(machine.host, machine.boot_set.fingerprint)
    assert tree(tmp_path) == before


@every
@pytest.mark.parametrize("is_taken_again", [False, True])
def test_default_and_one_shot_set_by_operator_survive_removal(tmp_path, make, is_taken_again):
    machine = with_own_default(make, tmp_path)
    loader = machine.pin()
    loader.make_default(machine.new)
    if is_taken_again:
        loader.make_default(KNOWN_GOOD)
    assert resolve_wanted_entry(loader.state()).entry.id == machine.new
    loader.boot_once(machine.old)
    loader.remove()
    assert machine.boots().id == machine.old
    loader.clear_one_shot()
    assert machine.boots().id == machine.new


@every
def test_known_good_file_records_release_and_fingerprint(tmp_path, make):
    machine = make(tmp_path)
    machine.install()
    lines = machine.host.path(KNOWN_GOOD_FILE).read_text().splitlines()
    known = machine.boot_set
    assert {f"RELEASE={known.release}", f"FINGERPRINT={known.fingerprint}"} <= {*lines}


@every
def test_boot_store_refuses_to_delete_boot_set_used_by_known_good_entry(tmp_path, make):
    machine = make(tmp_path)
    machine.install()
    for _ in range(2):
        with pytest.raises(BootStoreError, match="known-good entry boots"):
            boot_sets.delete_boot_set(machine.host, machine.boot_set.fingerprint)
        machine.host.path(KNOWN_GOOD_FILE).unlink(missing_ok=True)


# --- refusals -----------------------------------------------------------------------------------


@every
def test_install_is_refused_if_boot_set_is_missing_from_boot_store(tmp_path, make):
    machine = make(tmp_path)
    gone = KeptBootFiles(boot_set=machine.boot_set, kernel="/boot/trialboot/gone/vmlinuz")
    before = tree(tmp_path)
    with pytest.raises(LoaderError, match="not kept"):
        machine.loader.install(gone)
    assert tree(tmp_path) == before


@pytest.mark.parametrize(
    ("make", "line", "why"),
    [
        (debian, '"', "cannot hand over"),
        (debian, "a\nlinux /evil", "cannot hand over"),
        (fedora, 'a "b', "cannot hand over"),
        (fedora, "a\nlinux /evil", "cannot hand over"),
        (fedora, "a $x", "versions of GRUB differ over «\\$»"),
        (systemd_boot, "a\nlinux /evil", "no boot entry can say"),
    ],
)
def test_unrepresentable_kernel_command_line_is_refused(tmp_path, make, line, why):
    machine = make(tmp_path)
    machine.install()
    files, before = machine.kept(), tree(tmp_path)
    with pytest.raises(LoaderError, match=why):
        machine.loader.install(replace(files, boot_set=replace(files.boot_set, command_line=line)))
    assert tree(tmp_path) == before


@every
def test_one_shot_for_nonexistent_entry_is_refused(tmp_path, make):
    with pytest.raises(LoaderError, match="no entry «gone»"):
        make(tmp_path).loader.boot_once("gone")


@every
@pytest.mark.parametrize("part", ["kernel", "initrd"])
def test_one_shot_for_entry_with_missing_file_is_refused(tmp_path, make, part):
    machine = make(tmp_path)
    file = machine.sources.kernel if part == "kernel" else machine.sources.initrds[0]
    machine.host.path(file).unlink()
    before = tree(tmp_path)
    with pytest.raises(LoaderError, match=r"cannot boot|no entry"):
        machine.loader.boot_once(machine.old)
    assert tree(tmp_path) == before


KERNEL = image_parts(setup=b"a" * 700, text=b"b" * 3000)


@every
def test_one_shot_for_truncated_kernel_is_refused(tmp_path, make):
    machine = make(tmp_path)
    kernel = machine.host.path(machine.sources.kernel)
    kernel.write_bytes(KERNEL)
    assert against(machine.loader, machine.old) == ()
    kernel.write_bytes(KERNEL[:-1])
    cut = f"was cut off: it has {len(KERNEL) - 1} of {len(KERNEL)} bytes"
    why = f"{machine.sources.kernel} {cut}; install its package again"
    assert against(machine.loader, machine.old) == (why,)
    with pytest.raises(LoaderError, match="was cut off"):
        machine.loader.boot_once(machine.old)


def test_truncation_check_skips_missing_or_unreadable_kernel(tmp_path):
    machine = fedora(tmp_path)
    menu = machine.loader.state()
    assert check_for_truncated_kernel(machine.host, menu, "gone") == ()
    entry = replace(menu.entries[0], kernel="/loader")
    assert (
        check_for_truncated_kernel(machine.host, replace(menu, entries=(entry,)), entry.id) == ()
    )


# --- power --------------------------------------------------------------------------------------


@pytest.mark.deep
@every
@pytest.mark.parametrize("has_own", [False, True])
def test_host_stays_bootable_if_power_fails_at_any_step(tmp_path, make, has_own):
    for cut in every_cut(tmp_path):
        machine = with_own_default(make, cut.root) if has_own else make(cut.root)
        before = tree(cut.root)
        with cut.power():
            try_and_give_back(machine)
        if cut.happened:
            machine.boots()
            for fingerprint in boot_sets.list_kept_fingerprints(machine.host):
                boot_sets.verify_kept_boot_set(machine.host, fingerprint)
            try_and_give_back(machine)
        assert tree(cut.root) == before


def try_and_give_back(machine):
    loader = machine.pin()
    loader.boot_once(machine.new)
    loader.clear_one_shot()
    loader.remove()
    boot_sets.delete_boot_set(machine.host, machine.boot_set.fingerprint)
