"""The code that writes the boot loader or the records, or requests a reboot."""

_LOADERS = (
    "detection", "entry_checks", "grub", "grub_bls", "grub_cfg", "copied_kernel_arguments",
    "interface", "known_good_file", "host_menu_backup", "panic_argument", "systemd_boot",
)  # fmt: skip
_CARRIERS = (
    "uefi_boot_next", "carriers", "efi_variable", "environment_block", "kexec", "failed_carriers",
    "env_block_on_partition", "raid_member", "second_env_block", "trial_env_file",
)  # fmt: skip
_SUBJECTS = (
    "next_and_past_boot", "fleet", "accepted_loss", "node_object", "package",
    "duration_and_counter", "trial", "verdict",
)  # fmt: skip
_SLOWER = "the same result, only slower"
_FOR_MYPY = "it only narrows a type for mypy"

MODULES = (
    *(f"loaders.{name}" for name in _LOADERS),
    *(f"loaders.one_shots.{name}" for name in _CARRIERS),
    "writers.reboot",
    *(f"records.{name}_records" for name in _SUBJECTS),
    "records.worker_trouble",
)
TESTS = ("tests/unit/loaders", "tests/unit/writers")
EQUIVALENT = {
    "loaders.grub.Grub._switch_to_preferred_carrier: has_changed -> True": _SLOWER,
    "loaders.grub.Grub._regenerate_menu: not fingerprint -> True": (
        "a draft with our entry never has the hash of the host's own menu, so it stays as it is"
    ),
    (
        "loaders.grub.Grub._require_unmodified_known_good_entry: isinstance(menu, Menu) -> True"
    ): _FOR_MYPY,
    (
        "loaders.copied_kernel_arguments._strip_arguments_from_entry_file: "
        "without isinstance(clean, Unknown)"
    ): _FOR_MYPY,
    (
        "loaders.copied_kernel_arguments._iter_warnings_for_ukis: not any((path_exists(host, "
        "f'{folder}/{_IMAGES}') for folder in ESP_OR_BOOT)) -> False"
    ): _SLOWER,
    (
        "loaders.one_shots.uefi_boot_next.BootNext._find_grub_image_and_partition: "
        "isinstance(current, int) -> True"
    ): _FOR_MYPY,
    (
        "loaders.one_shots.uefi_boot_next.BootNext._read_own_firmware_entries: without "
        "isinstance(o, LoadOption)"
    ): _FOR_MYPY,
    "loaders.one_shots.uefi_boot_next._have_same_content: without len(sizes) == 1": _SLOWER,
    "loaders.one_shots.environment_block._read_if_exists: return None -> pass": (
        "it returns None as well"
    ),
    (
        "loaders.one_shots.environment_block._read_backup: isinstance(text, Unknown) -> False"
    ): _FOR_MYPY,
    "loaders.one_shots.raid_member.RaidMemberCarrier.write: present -> True": (
        "`set` needs a serial number from udev, and `clear_one_shot` writes only a block that "
        "is present"
    ),
    "loaders.one_shots.raid_member._are_boot_sectors_readable: return False -> pass": (
        "None is false as well"
    ),
}
