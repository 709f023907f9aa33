"""The code that keeps, repairs and deletes the boot sets that the boot loader starts."""

_BOOT_STORE = (
    "boot_sets", "fips", "file_layout", "linked_modules", "manifest", "module_trees",
    "initrd_hard_links", "kept_parts", "intact_parts", "free_space", "second_initrd",
)  # fmt: skip

MODULES = tuple(f"writers.boot_store.{name}" for name in _BOOT_STORE)
TESTS = (
    "tests/unit/loaders/test_kept_devicetree.py",
    "tests/unit/snapshot/test_linked_modules.py",
    "tests/unit/snapshot/test_second_initrd.py",
    "tests/unit/workers/test_failed_firmware.py",
    "tests/unit/workers/test_unreadable_initrd.py",
    "tests/unit/writers/test_linked_modules.py",
    "tests/unit/writers/test_boot_store.py",
    "tests/unit/writers/test_boot_store_durability.py",
    "tests/unit/writers/test_boot_store_guards.py",
    "tests/unit/writers/test_boot_store_intact_parts.py",
)
_SLOWER = "the same result, only slower"
_NOT_FIPS = "it only saves hashing the kernel: needs_hmac tests the command line too"
_FOR_MYPY = "a part that was not found counts as lost before; it only narrows a type for mypy"
_FALSE = "None is false as well"
_ROOT = "an empty path is the root folder, which exists, and never has the hash of a kept tree"
_EQUIVALENT = {
    "boot_sets.keep_boot_set: fingerprint in list_kept_fingerprints(host) -> True": (
        "verify refuses a boot set that is not kept, and that error is suppressed"
    ),
    "fips.write_hmac_file: not is_fips_enabled(boot_set.command_line) -> False": _NOT_FIPS,
    "fips.why_fips_boot_would_halt: without not is_fips_enabled(boot_set.command_line)": _NOT_FIPS,
    (
        "linked_modules.replace_module_symlinks_in_draft: hash_file_tree("
        "resolve_symlinks_leaving_module_tree(host, source, tree, cache)) == added -> True"
    ): "verify_hashes compares the draft with this identity next, and refuses it either way",
    "module_trees.list_missing_module_files: without bool(missing)": _SLOWER,
    "module_trees._restore_whole_module_tree: remove_folder(draft) -> pass": (
        "delete_module_drafts has deleted it before"
    ),
    "module_trees._try_hard_link_file: above.is_relative_to(used) -> True": (
        "the folders above the tree exist, so none of them is created"
    ),
    "intact_parts.find_intact_copy_of_each_part: without ''": _FOR_MYPY,
    "intact_parts.find_intact_copy_of_each_part: without ()": _FOR_MYPY,
    "intact_parts.find_intact_copy_of_each_part: without '' (the 2th)": _FOR_MYPY,
    "intact_parts._file_has_hash: return False -> pass": _FALSE,
    "intact_parts._is_firmware_intact: without folder": _ROOT,
    "intact_parts._is_firmware_intact: folder -> True": _ROOT,
    "intact_parts._are_modules_intact: without bool(folder)": _ROOT,
    "intact_parts._are_modules_intact: return False -> pass": _FALSE,
    "second_initrd.compress_initrd_if_misaligned: without isinstance(kept, Unknown)": (
        "without a manifest nothing is misaligned; it only narrows a type for mypy"
    ),
}
EQUIVALENT = {f"writers.boot_store.{name}": why for name, why in _EQUIVALENT.items()}
