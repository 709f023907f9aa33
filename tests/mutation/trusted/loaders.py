"""The code that writes the boot loader, the records, or requests a reboot."""

MODULES: tuple[str, ...] = ()
TESTS = ("tests/unit/loaders", "tests/unit/writers")
EQUIVALENT: dict[str, str] = {}
