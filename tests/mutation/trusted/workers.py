"""The workers that write the boot loader or reboot, and their rules."""

MODULES = (
    "workers.pin",
    "workers.keep_boot_sets",
    "workers.take_turn",
    "workers.stage_kexec",
    "workers.standstill",
    "workers.drill",
    "workers.restore_host",
    "snapshot.update_awaiting_turn",
    "snapshot.rollback_safety",
    "snapshot.abandoned_trial",
    "core.trial.execution.failing_daemon",
    "core.rollout.one_shot_permission",
    "core.rollout.boot_loader_at_shutdown",
    "core.trial.execution.known_good_pinning",
    "core.trial.execution.package_removal",
    "core.trial.execution.rollback_check",
)
TESTS = (
    "tests/unit/core/rollout/test_one_shot_permission.py",
    "tests/unit/core/rollout/test_boot_loader_at_shutdown.py",
    "tests/unit/core/trial/test_known_good_pinning.py",
    "tests/unit/core/trial/test_package_removal.py",
    "tests/unit/core/trial/test_rollback_check.py",
    "tests/unit/snapshot/test_linked_modules.py",
    "tests/unit/snapshot/test_second_initrd.py",
    "tests/unit/core/trial/test_failing_daemon.py",
    "tests/unit/workers/test_abandoned_trial.py",
    "tests/unit/workers/test_downgrade.py",
    "tests/unit/workers/test_drill.py",
    "tests/unit/workers/test_drill_hardware.py",
    "tests/unit/workers/test_failed_firmware.py",
    "tests/unit/workers/test_giving_back.py",
    "tests/unit/workers/test_keep_boot_sets.py",
    "tests/unit/workers/test_lost_partition.py",
    "tests/unit/workers/test_pin.py",
    "tests/unit/workers/test_pin_guards.py",
    "tests/unit/workers/test_probation_workers.py",
    "tests/unit/workers/test_restore_host.py",
    "tests/unit/workers/test_stage_kexec.py",
    "tests/unit/workers/test_stage_kexec_guards.py",
    "tests/unit/workers/test_standstill.py",
    "tests/unit/workers/test_standstill_guards.py",
    "tests/unit/workers/test_take_turn.py",
    "tests/unit/workers/test_take_turn_guards.py",
    "tests/unit/workers/test_waiting.py",
    "tests/unit/workers/test_rollback_safety.py",
)
_NARROWS = "why_not_fail gives a reason in this case; the test only narrows a type"
_CHECKED = "missing_file has refused an entry with a missing file; the test only narrows a type"
EQUIVALENT = {
    "core.trial.execution.package_removal.decision_for_reinstall: without good is None": (
        "a pinned trial always has a default; the test only narrows a type"
    ),
    "workers.pin._remove_obsolete_candidate_entry: without kept_candidate_fingerprint(before)": (
        "it only saves reading the menu again"
    ),
    (
        "workers.pin._repair_known_good: boot_sets.verify_kept_boot_set(host, "
        "boot_set.fingerprint) -> pass (the 2th)"
    ): ("a second read: the files were checked by hash just before they were renamed into place"),
    "workers.pin._ensure_known_good_boots_next: failed -> True": (
        "an entry that was written has been read back"
    ),
    (
        "workers.keep_boot_sets.keep_menu_entry_files: boot_set.fingerprint in "
        "boot_sets.list_kept_fingerprints(host) -> True"
    ): ("verify refuses a boot set that is not kept, and that error is suppressed"),
    (
        "workers.keep_boot_sets._locate_or_unpack_kernel_and_initrds: "
        "isinstance(path, str) -> True"
    ): _CHECKED,
    (
        "workers.keep_boot_sets._locate_boot_set_parts_on_host: "
        "isinstance(devicetree, str) -> True"
    ): _CHECKED,
    "workers.keep_boot_sets._locate_boot_set_parts_on_host: without entry.devicetree": (
        "host_path finds no empty path"
    ),
    (
        "workers.take_turn._update_candidate_one_shot: turn.move is OneShotAction.STAY -> False"
    ): "it only saves a read",
    "workers.pin.work: cache != loaded -> True": "it only saves writing the same hashes again",
    (
        "core.rollout.boot_loader_at_shutdown.must_restore_default: "
        "without trial.known_good is not None"
    ): "a pinned trial always has a known-good",
    "core.rollout.boot_loader_at_shutdown.decision_for_present_known_good: without good": (
        "a pinned trial always has a known-good"
    ),
    (
        "core.rollout.boot_loader_at_shutdown.decision_for_present_known_good: "
        "without trial.probation"
    ): "only a probation has a guard; the test only narrows a type",
    (
        "workers.take_turn._pin_present_known_good: "
        "without (good := pinning.trial.known_good) is None"
    ): "a pinned trial always has a known-good",
    "workers.drill.work: without not isinstance(trial, Trial)": _NARROWS,
    "workers.drill.work: without not trial.drill": _NARROWS,
    "workers.drill.work: without not isinstance(order, DrillOrder)": _NARROWS,
    "snapshot.rollback_safety._is_default_an_intact_known_good: return False -> pass": (
        "boot_parts reads the same manifest next, and its error leads to the same result"
    ),
    (
        "snapshot.update_awaiting_turn.is_candidate_waiting: "
        "trial.phase is not Phase.ARMED -> False"
    ): ("it only saves reading three files: still_waits tests the phase too"),
}
