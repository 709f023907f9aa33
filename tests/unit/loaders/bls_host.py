"""A host whose GRUB has boot entries, as on Fedora and RHEL."""

from tests.unit.boot_hosts import FEDORA_NEW, FEDORA_OLD, MACHINE
from tests.unit.loaders.machines import of_fedora
from trialboot.core.menus.grub import parse_environment

OLD = f"{MACHINE}-{FEDORA_OLD}"
NEW = f"{MACHINE}-{FEDORA_NEW}"


def install(host):
    return of_fedora(host).install()


def environment(host, path="boot/grub2/grubenv"):
    return parse_environment((host.root / path).read_bytes())
