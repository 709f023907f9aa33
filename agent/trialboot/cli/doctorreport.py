"""Formats a diagnosis for people and for tools: the level first, then the worst rows."""

from collections.abc import Iterable
from typing import Any

from trialboot.core.doctor.diagnosis import Diagnosis
from trialboot.core.doctor.examined import DoctorRow, Severity
from trialboot.core.facts import Unknown


def json_of(diagnosis: Diagnosis) -> dict[str, Any]:
    """Return a diagnosis as plain JSON values."""
    return {
        "level": "unknown" if isinstance(diagnosis.level, Unknown) else str(diagnosis.level),
        "reasons": list(diagnosis.reasons),
        "notes": list(diagnosis.notes),
        "as_root": diagnosis.as_root,
        "rows": [
            {
                "subject": row.subject,
                "state": str(row.severity),
                "found": row.found,
                "remedy": row.remedy,
            }
            for row in diagnosis.rows
        ],
    }


def doctor_lines(diagnosis: Diagnosis) -> list[str]:
    """Return lines for the level and for each row, the worst first."""
    limits = [] if diagnosis.as_root else ["not run as root: some of it is not known (sudo)"]
    level = "not known" if isinstance(diagnosis.level, Unknown) else str(diagnosis.level)
    return [
        *limits,
        f"protection: {level}",
        *(f"  - {reason}" for reason in diagnosis.reasons),
        *(f"  note: {note}" for note in diagnosis.notes),
        *(line for severity in Severity for line in _lines_of(diagnosis, severity)),
    ]


def _lines_of(diagnosis: Diagnosis, severity: Severity) -> list[str]:
    rows = [row for row in diagnosis.rows if row.severity is severity]
    if not rows:
        return []
    if severity is Severity.FINE:
        return [f"{severity}: {', '.join(row.subject for row in rows)}"]
    return [f"{severity}:", *row_lines(rows)]


def row_lines(rows: Iterable[DoctorRow]) -> list[str]:
    """Return what each row has found, and its remedy."""
    lines = []
    for row in rows:
        lines.append(f"  {row.subject}: {row.found}")
        if row.remedy:
            lines.append(f"      → {row.remedy}")
    return lines
