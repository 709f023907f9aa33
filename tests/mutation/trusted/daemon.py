"""The parts of the daemon that start a trial or reboot, and their rules."""

MODULES = (
    *(
        f"daemon.{name}"
        for name in ("verdict_handler", "perform_actions", "reboots", "settings", "trial")
    ),
    *(f"core.trial.execution.{name}" for name in ("action_order", "verdict_timing", "mode")),
)
TESTS = (
    *(
        f"tests/unit/daemon/test_{name}.py"
        for name in (
            "verdict_handler",
            "reboots",
            "records",
            "requests",
            "runner_pins",
            "runner_snapshots",
            "settings",
        )
    ),
    *(f"tests/unit/core/trial/test_{name}.py" for name in ("execution", "verdict_timing", "mode")),
)
EQUIVALENT = {
    "daemon.trial.TrialRunner._is_pin_needed: not self._is_performing -> True": (
        "resuming does nothing while the pin worker runs"
    ),
    "daemon.reboots.RollbackRebooter._is_cancelled_by_disarm: return False -> pass": (
        "None is false, too"
    ),
    "daemon.trial.TrialRunner._build_boot_store_failure_event: without not error.place": (
        "the trial ignores the free space of an event without a place"
    ),
}
