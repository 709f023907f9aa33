"""What a boot loader will do next, read from its own files with nothing of trialboot's."""

from __future__ import annotations

from tests.vm.node import Node

_VARIABLES = "/sys/firmware/efi/efivars"
_LOADER = "4a67b082-0a4c-41cf-b6c7-440b29bb8c4f"
GLOBAL = "8be4df61-93ca-11d2-aa0d-00e098032b8c"
_BLOCKS = (
    "/boot/plain/trialboot/trial.env",
    "/boot/efi/trialboot/trial.env",
    "/boot/efi/EFI/trialboot/trial.env",
    "/boot/grub/trialboot/trial.env",
)
_ONCE = (f"LoaderEntryOneShot-{_LOADER}", f"BootNext-{GLOBAL}")


def pending(node: Node) -> dict[str, str]:
    """Everything that would boot something once: words of GRUB, firmware and systemd-boot."""
    found = {}
    for block in _BLOCKS:
        if node.exists(block) and (once := node.grubenv(block).get("trialboot_once")):
            found[block] = once
    found |= {
        device: once for device in _members(node) if (once := _in_boot_sectors(node, device))
    }
    if node.exists("/boot/grub/grubenv") and (once := node.grubenv().get("next_entry")):
        found["next_entry"] = once
    for name in _ONCE:
        if value := efi_variable(node, name):
            found[name.partition("-")[0]] = value
    return found


def _members(node: Node) -> list[str]:
    """The devices of all arrays."""
    names = node.exec("ls /sys/block/md*/md 2>/dev/null || true").stdout.split()
    return [f"/dev/{name.partition('-')[2]}" for name in names if name.startswith("dev-")]


def _in_boot_sectors(node: Node, device: str) -> str:
    """The one-shot in the 4 KiB before the metadata of a RAID member."""
    line = f"head -c 4096 {device} | tr '\\0' '\\n' | sed -n 's/^trialboot_once=//p'"
    return node.exec(line).stdout.strip()


def efi_variable(node: Node, name: str) -> str:
    """The text of an EFI variable, or its hexadecimal digits; empty where there is none."""
    path = f"{_VARIABLES}/{name}"
    if not node.exists(path):
        return ""
    # Four bytes of attributes come first.
    digits = node.exec(f"cat {path} | tail -c +5 | od -A n -v -t x1 | tr -d ' \\n'").stdout
    value = bytes.fromhex(digits)
    return value.decode("utf-16-le").rstrip("\0") if name.startswith("Loader") else digits


def next_entry(node: Node) -> bytes:
    """The firmware's entry that BootNext names, as it is in its variable."""
    number = int.from_bytes(bytes.fromhex(efi_variable(node, f"BootNext-{GLOBAL}")), "little")
    return bytes.fromhex(efi_variable(node, f"Boot{number:04X}-{GLOBAL}"))


def boot_order(node: Node) -> str:
    """The firmware's own order, which a trial must leave as it found it."""
    return efi_variable(node, f"BootOrder-{GLOBAL}")


def assert_default_is_whole(node: Node, release: str) -> None:
    """The default is our entry, of this release; its files are on disk and hash as recorded."""
    kernel, files, told = (_grub if node.exists("/boot/grub") else _systemd_boot)(node)
    assert told == release, f"the default boots {told}"
    for path in files:
        assert node.exists(path), f"the default names {path}, which is not there"
    assert node.sha256(kernel) == node.trial()["known_good"]["kernel"], f"{kernel} is another"


def _grub(node: Node) -> tuple[str, list[str], str]:
    release, values = node.default_release(), node.known_good_entry()
    return values["KERNEL"], [values["KERNEL"], *values["INITRDS"].split()], release


def _systemd_boot(node: Node) -> tuple[str, list[str], str]:
    default = efi_variable(node, f"LoaderEntryDefault-{_LOADER}")
    assert default, "systemd-boot has no default"
    lines = node.read(f"/boot/efi/loader/entries/{default}").splitlines()
    words = [line.split(None, 1) for line in lines if len(line.split(None, 1)) == 2]
    files = [f"/boot/efi{value}" for key, value in words if key in {"linux", "initrd"}]
    values = dict(words)
    assert "trialboot.boot=" in values["options"], f"the default {default} is not ours"
    return f"/boot/efi{values['linux']}", files, values["version"]
