"""The workers that write the boot loader or reboot."""

MODULES: tuple[str, ...] = ()
TESTS = ("tests/unit/workers",)
EQUIVALENT: dict[str, str] = {}
