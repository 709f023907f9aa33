"""The parts of the daemon that start a trial or reboot, and their rules."""

MODULES = (
    *(
        f"daemon.{name}"
        for name in (
            "verdict_handler",
            "perform_actions",
            "rollback_reboot",
            "current_config",
            "trial_runner",
            "shutdown_catch_up",
        )
    ),
    *(f"core.trial.execution.{name}" for name in ("action_order", "verdict_timing", "armed_mode")),
    "core.trial.execution.shutdown_catch_up",
)
TESTS = (
    *(
        f"tests/unit/daemon/test_{name}.py"
        for name in (
            "verdict_handler",
            "rollback_reboot",
            "records",
            "operator_requests",
            "runner_pins",
            "runner_snapshots",
            "current_config",
            "due_verdict",
            "node_upgrades",
            "shutdown_catch_up",
        )
    ),
    *(
        f"tests/unit/core/trial/test_{name}.py"
        for name in (
            "execution",
            "verdict_timing",
            "armed_mode",
            "shutdown_catch_up",
            "handback_delay",
        )
    ),
)
EQUIVALENT = {
    "daemon.shutdown_catch_up.ShutdownCatchUp._advance: return -> pass": "nothing follows it",
    "daemon.trial_runner.TrialRunner._is_pin_needed: not self._is_performing -> True": (
        "resuming does nothing while the pin worker runs"
    ),
    "daemon.rollback_reboot.RollbackRebooter._is_cancelled_by_disarm: return False -> pass": (
        "None is false, too"
    ),
    "daemon.trial_runner.TrialRunner._build_boot_store_failure_event: without not error.place": (
        "the trial ignores the free space of an event without a place"
    ),
}
