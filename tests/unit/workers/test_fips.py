"""In FIPS mode the known-good passes the check of dracut's initrd, or is not made the default."""

import hashlib
import hmac
import json
from dataclasses import replace
from pathlib import Path

import pytest

from tests.fakes.folder import write
from tests.unit.boot_hosts import FEDORA_OLD
from tests.unit.loaders.machines import Machine, fedora, systemd_boot
from trialboot.core.errors import BootStoreError, LoaderError
from trialboot.core.trial.actions import Repair
from trialboot.core.update.file_tree import hash_file_tree
from trialboot.features.doctor.read_host_facts import read_host_facts
from trialboot.features.doctor.rules.diagnosis import arming_obstacles, diagnose
from trialboot.host.file_systems.hashes import MODULE_ENDINGS, hash_tree
from trialboot.workers import pin
from trialboot.writers.boot_store import boot_sets, kept_parts

BESIDE = f"/boot/.vmlinuz-{FEDORA_OLD}.hmac"
MODULES = f"/lib/modules/{FEDORA_OLD}"
IN_TREE = f"{MODULES}/.vmlinuz.hmac"
CHECKER = "/usr/bin/sha512hmac"


def digest(file: Path) -> str:
    return hmac.new(b"the distribution's key", file.read_bytes(), hashlib.sha512).hexdigest()


def with_fips(machine: Machine, *files: str, word: str = "fips=1") -> Machine:
    """Add an argument to the boot set, and HMAC files as the kernel's package has them."""
    host = machine.host
    kernel = host.path(machine.sources.kernel)
    for file in files:
        write(host.root, file, f"{digest(kernel)}  /boot/{kernel.name}\n")
    return replace(machine, boot_set=replace(machine.boot_set, command_line=f"ro {word}"))


@pytest.fixture
def machine(tmp_path: Path) -> Machine:
    made = fedora(tmp_path)
    write(tmp_path, f"{MODULES}/modules.dep", "")
    modules = hash_file_tree(hash_tree(made.host.path(MODULES), endings=MODULE_ENDINGS))
    return replace(
        made,
        boot_set=replace(made.boot_set, modules=modules),
        sources=replace(made.sources, modules=MODULES),
    )


def kept_hmac(machine: Machine) -> Path:
    return machine.host.path(machine.files.kernel).with_name(".vmlinuz.hmac")


def initrd_accepts(machine: Machine) -> bool:
    """Check the default's kernel as dracut's module `fips` does."""
    kernel = machine.host.path(f"/boot{machine.boots().kernel}")
    file = kernel.with_name(f".{kernel.name}.hmac")
    if not file.exists():
        return False
    stated, name = file.read_text().split()
    return kernel.parent / name == kernel and stated == digest(kernel)


def repair(machine: Machine) -> None:
    pin.perform_action(machine.host, machine.loader, Repair(machine.boot_set), {})


def fips_refusals(machine: Machine, words: str = "fips=1") -> list[str]:
    """Return the reasons about FIPS for which `arm` refuses in a boot with these arguments."""
    line = f"BOOT_IMAGE=(hd0,gpt2)/vmlinuz-{FEDORA_OLD} ro panic=10 {words}\n"
    write(machine.host.root, "/proc/cmdline", line)
    return [
        why for why in arming_obstacles(diagnose(read_host_facts(machine.host))) if "FIPS" in why
    ]


@pytest.mark.parametrize("file", [BESIDE, IN_TREE, CHECKER])
def test_arming_is_refused_until_the_hmac_is_intact(machine: Machine, file: str) -> None:
    write(machine.host.root, file, "")
    assert fips_refusals(machine, "fips=0") == []
    (why,) = fips_refusals(machine)
    assert f"no intact .vmlinuz-{FEDORA_OLD}.hmac; install that kernel's package again" in why
    with_fips(machine, IN_TREE)
    assert fips_refusals(machine) == []


def test_missing_hmac_does_not_block_arming_if_initrd_skips_fips_check(machine: Machine) -> None:
    assert fips_refusals(machine) == []
    write(machine.host.root, CHECKER, "")
    assert fips_refusals(machine, "fips=1 rd.fips.skipkernel") == []
    machine.host.path("/usr/bin/dracut").unlink()
    assert fips_refusals(machine) == []


def test_broken_host_hmac_does_not_block_arming_once_kernel_is_in_boot_store(
    machine: Machine,
) -> None:
    with_fips(machine, BESIDE).pin()
    write(machine.host.root, BESIDE, "")
    assert fips_refusals(machine) == []


def test_storing_boot_set_fails_if_required_hmac_is_missing(machine: Machine) -> None:
    write(machine.host.root, CHECKER, "")
    with pytest.raises(BootStoreError, match="would halt in FIPS mode"):
        with_fips(machine).pin()
    assert boot_sets.list_kept_fingerprints(machine.host) == ()


@pytest.mark.parametrize("file", [BESIDE, IN_TREE])
def test_kept_kernel_passes_dracut_fips_hmac_check(machine: Machine, file: str) -> None:
    machine = with_fips(machine, file)
    machine.pin()
    assert initrd_accepts(machine)


@pytest.mark.parametrize(("word", "files"), [("fips=0", [BESIDE]), ("fips=1", [])])
def test_hmac_is_not_stored_if_fips_is_off_or_host_has_no_hmac_file(
    machine: Machine, word: str, files: list[str]
) -> None:
    machine = with_fips(machine, *files, word=word)
    machine.pin()
    boot_sets.verify_kept_boot_set(machine.host, machine.boot_set.fingerprint)
    assert not kept_hmac(machine).exists()


def test_hmac_file_containing_only_a_hash_is_copied_unchanged(machine: Machine) -> None:
    write(machine.host.root, BESIDE, f"{'a' * 64}\n")
    machine = with_fips(machine)
    machine.pin()
    assert kept_hmac(machine).read_text() == f"{'a' * 64}\n"


@pytest.mark.parametrize("text", ["", "é"])
def test_boot_set_with_a_broken_hmac_is_not_kept(machine: Machine, text: str) -> None:
    write(machine.host.root, BESIDE, text)
    with pytest.raises(BootStoreError, match="would halt in FIPS mode"):
        with_fips(machine).pin()
    assert boot_sets.list_kept_fingerprints(machine.host) == ()


def test_corrupt_hmac_in_boot_store_is_repaired_without_kernel_package(
    machine: Machine,
) -> None:
    machine = with_fips(machine, BESIDE, IN_TREE)
    machine.pin()
    kept_hmac(machine).write_text(f"{'0' * 128}  vmlinuz\n")
    for path in (BESIDE, IN_TREE, machine.sources.kernel):
        machine.host.path(path).unlink()
    with pytest.raises(BootStoreError, match=r"\.vmlinuz\.hmac"):
        boot_sets.verify_kept_boot_set(machine.host, machine.boot_set.fingerprint)
    repair(machine)
    assert initrd_accepts(machine)


def test_repair_fails_if_hmac_is_missing_from_boot_store_and_host(machine: Machine) -> None:
    machine = with_fips(machine, BESIDE)
    machine.pin()
    kept_hmac(machine).unlink()
    machine.host.path(BESIDE).unlink()
    with pytest.raises(BootStoreError, match="would halt in FIPS mode"):
        repair(machine)


def test_repair_adds_hmac_to_known_good_kept_by_older_trialboot(machine: Machine) -> None:
    machine = with_fips(machine, BESIDE)
    machine.pin()
    kept_hmac(machine).unlink()
    manifest = (
        kept_parts.kept_boot_files_folder(machine.host, machine.boot_set.fingerprint)
        / "manifest.json"
    )
    values = json.loads(manifest.read_text())
    del values["hmac"]
    manifest.write_text(json.dumps(values))
    with pytest.raises(BootStoreError, match="would halt in FIPS mode"):
        boot_sets.verify_kept_boot_set(machine.host, machine.boot_set.fingerprint)
    repair(machine)
    assert initrd_accepts(machine)


def test_pinning_is_refused_in_fips_mode_with_systemd_boot_and_dracut(tmp_path: Path) -> None:
    machine = with_fips(systemd_boot(tmp_path))
    write(tmp_path, "/proc/cmdline", "ro fips=1\n")
    loader = machine.loader
    assert "FIPS" not in " ".join(loader.assess_host_protection(loader.state()).reasons)
    write(tmp_path, "/usr/bin/dracut", "")
    assert "FIPS" in " ".join(loader.assess_host_protection(loader.state()).reasons)
    with pytest.raises(LoaderError, match="FIPS"):
        machine.pin()
    assert not machine.entry.exists()
