"""Takes a snapshot with all readers. If a reader fails, its part is Unknown, never empty."""

from dataclasses import replace

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.update.host_snapshot import Snapshot
from trialboot.host.file_systems.hashes import Cache, Links
from trialboot.host.host import Host
from trialboot.readers import (
    boot_loader_programs,
    boot_time_settings,
    dkms,
    firmware_files,
    kernel,
    modules,
    packages,
    reboot_required_files,
    rpmdb,
    uefi_boot_next,
)
from trialboot.readers.hardware import inventory
from trialboot.snapshot.read_errors import try_read


def take_snapshot(host: Host, cache: Cache, links: Links | None = None) -> Snapshot:
    """Read all facts about a host except its network, which needs more privileges.

    New hashes are added to `cache`; `links` is passed to `hash_tree`.
    """
    taken_at = host.timestamp()
    running = kernel.read_running_kernel_info(host)
    database = packages.read_dpkg_database(host)
    installed = database.packages
    if not host.exists(packages.STATUS):
        by_rpm = rpmdb.read_rpm_packages(host)
        installed = by_rpm if isinstance(by_rpm, tuple) else installed
    by_uefi = host.exists("/sys/firmware/efi")
    read_programs = (
        boot_loader_programs.read_esp_programs
        if by_uefi
        else boot_loader_programs.read_bios_grub_programs
    )
    loaded = (
        running
        if isinstance(running, Unknown)
        else modules.read_loaded_modules(host, running.release, cache=cache)
    )
    return Snapshot(
        taken_at=taken_at,
        kernel=running,
        modules=loaded,
        firmware=try_read(lambda: firmware_files.read_firmware_tree(host, cache, links)),
        packages=installed,
        condition=replace(database.condition, unfinished=rpmdb.read_unfinished_transactions(host)),
        equipment=inventory.read_hardware_inventory(host),
        dkms=dkms.read_dkms_modules(host),
        settings=boot_time_settings.read_boot_time_settings(host),
        boot_next=uefi_boot_next.describe_efi_boot_next(host),
        programs=read_programs(host, cache),
        evidence=reboot_required_files.describe_reboot_flags_and_stray_args(host),
    )
