"""Matches the operator's patterns against the lines of a baseline."""

from fnmatch import fnmatchcase


def line_matches_any_pattern(line: str, patterns: tuple[str, ...]) -> bool:
    """Return whether one of the operator's patterns matches this subject, or is its line.

    What follows the subject in a printed line is not compared, because values change.
    """
    printed = (f"{line}: ", f"{line} = ", f"{line}  (")
    return any(
        line == one or one.startswith(printed) or fnmatchcase(line, one) for one in patterns
    )
