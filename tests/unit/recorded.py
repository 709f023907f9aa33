"""Files that hold what the program says, and are written anew by the tests that compare them."""

import os
from pathlib import Path


def compare(file: Path, said: str) -> None:
    """Hold that a file says the same; with TRIALBOOT_RENEW=1 write it, and read the difference."""
    if os.environ.get("TRIALBOOT_RENEW"):
        file.write_text(said, encoding="utf-8")
    test = os.environ["PYTEST_CURRENT_TEST"].partition(" ")[0]
    assert said == file.read_text(encoding="utf-8"), f"make renew PLACE='{test}'"


def compare_block(page: Path, name: str, said: str) -> None:
    """Do the same for the lines of a page between `<!-- NAME:begin -->` and its end."""
    before, begin, rest = page.read_text(encoding="utf-8").partition(f"<!-- {name}:begin -->\n")
    _, end, after = rest.partition(f"<!-- {name}:end -->")
    compare(page, f"{before}{begin}{said}{end}{after}")
