"""The parts of the daemon that start a trial or reboot."""

MODULES: tuple[str, ...] = ()
TESTS = ("tests/unit/daemon",)
EQUIVALENT: dict[str, str] = {}
